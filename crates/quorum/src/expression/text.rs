//! `Display` for expressions, in the syntax that the parser accepts.

use alloc::string::ToString;
use alloc::vec::Vec;
use core::fmt;

use super::Expression;
use crate::formula::{Kind, Step};

/// An item on the stack of pending output.
enum Piece {
    Text(&'static str),
    /// The subexpression that ends at this step, and the kind of its parent gate.
    Part(usize, Option<Kind>),
}

/// Writes `+` for any-of, `*` for all-of, and `choose(k, …)`, with minimal parentheses. A name is
/// quoted if it has characters other than letters, digits, `_`, `-` and `.`.
///
/// ```
/// use quorum::Expression;
/// let expression: Expression<String> = "((a))*(b+ c*d) + choose(1, e, f)".parse()?;
/// assert_eq!(expression.to_string(), "a*(b + c*d) + e + f");
/// # Ok::<(), quorum::ExpressionError>(())
/// ```
impl<N: fmt::Display> fmt::Display for Expression<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = self.formula.steps();
        let starts = self.formula.starts();

        let mut pieces = Vec::from([Piece::Part(steps.len().saturating_sub(1), None)]);
        while let Some(piece) = pieces.pop() {
            let (at, parent) = match piece {
                Piece::Text(text) => {
                    f.write_str(text)?;
                    continue;
                }
                Piece::Part(at, parent) => (at, parent),
            };

            match steps.get(at) {
                None => {}
                Some(Step::Node(index)) => {
                    if let Some(node) = self.nodes.get(usize::from(*index)) {
                        name(f, &node.to_string())?;
                    }
                }
                Some(&Step::Choose { needed, of }) => {
                    let kind = Kind::of(needed, of);
                    let needs_parentheses = kind == Kind::Any && parent == Some(Kind::All);
                    let separator = match kind {
                        Kind::Any => " + ",
                        Kind::All => "*",
                        Kind::Choose => ", ",
                    };

                    if kind == Kind::Choose {
                        write!(f, "choose({needed}, ")?;
                    } else if needs_parentheses {
                        f.write_str("(")?;
                    }
                    if kind == Kind::Choose || needs_parentheses {
                        pieces.push(Piece::Text(")"));
                    }

                    // Operands are pushed in reverse, so that they are popped in order.
                    let mut part = at.saturating_sub(1);
                    for position in (0..of).rev() {
                        pieces.push(Piece::Part(part, Some(kind)));
                        if position > 0 {
                            pieces.push(Piece::Text(separator));
                        }
                        part = starts.get(part).map_or(0, |start| start.saturating_sub(1));
                    }
                }
            }
        }
        Ok(())
    }
}

/// Writes a name, quoted if necessary with a quotation mark that it does not contain.
fn name(f: &mut fmt::Formatter<'_>, name: &str) -> fmt::Result {
    let is_plain = |symbol: char| symbol.is_alphanumeric() || "_-.".contains(symbol);
    if !name.is_empty() && name.chars().all(is_plain) {
        return f.write_str(name);
    }
    let quote = if name.contains('"') { '\'' } else { '"' };
    write!(f, "{quote}{name}{quote}")
}
