//! A non-recursive parser for quorum expressions.
//!
//! # Grammar
//!
//! ```text
//! sum     = product { "+" product }
//! product = part { "*" part }
//! part    = name | "(" sum ")" | "choose" "(" number "," sums ")"
//!         | number "of" "(" sums ")" | "majority" "(" sums ")"
//! sums    = sum { "," sum }
//! name    = one or more letters, digits, "_", "-" or "."
//!         | text in single or double quotes, without escapes
//! ```
//!
//! Whitespace is allowed between tokens. `choose` and `majority` are keywords only before `(`, and
//! a number is a threshold only before `of (`. Otherwise they are node names.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::Expression;
use crate::ExpressionError;
use crate::formula::{EXPRESSION_DEPTH_MAX, EXPRESSION_SIZE_MAX, Step};

/// A position in the source text of an expression.
///
/// ```
/// use quorum::{Expression, ExpressionError};
/// let error = "a +\n b c".parse::<Expression<String>>().unwrap_err();
/// let ExpressionError::Syntax { at, .. } = error else { unreachable!() };
/// assert_eq!((at.byte, at.line, at.column), (7, 2, 4));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Position {
    /// The byte offset, starting at 0.
    pub byte: usize,
    /// The line number, starting at 1.
    pub line: usize,
    /// The column in characters, starting at 1.
    pub column: usize,
}

impl Position {
    fn of(text: &str, byte: usize) -> Self {
        let before = text.get(..byte).unwrap_or(text);
        let line = before.rsplit('\n').next().unwrap_or(before);
        Self { byte, line: 1 + before.matches('\n').count(), column: 1 + line.chars().count() }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

/// The input that the parser expected at the position of a syntax error.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Expected {
    /// A node, an opening parenthesis or a `choose`.
    Part,
    /// The threshold of a `choose`.
    Number,
    /// The comma after the threshold.
    Comma,
    /// `+`, `*` or the end of the input.
    OperatorOrEnd,
    /// `+`, `*` or a closing parenthesis.
    OperatorOrClose,
    /// `+`, `*`, a comma or a closing parenthesis.
    OperatorCommaOrClose,
    /// The quotation mark that ends a name.
    Quote,
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Part => "a node or an opening parenthesis",
            Self::Number => "the number of operands to choose",
            Self::Comma => "a comma",
            Self::OperatorOrEnd => "'+', '*' or the end",
            Self::OperatorOrClose => "'+', '*' or a closing parenthesis",
            Self::OperatorCommaOrClose => "'+', '*', a comma or a closing parenthesis",
            Self::Quote => "the quotation mark that ends the name",
        })
    }
}

impl FromStr for Expression<String> {
    type Err = ExpressionError;

    fn from_str(text: &str) -> Result<Self, ExpressionError> {
        Self::parse_with(text, |name| Some(name.to_string()))
    }
}

impl<N: Clone + Ord> Expression<N> {
    /// Parses an expression such as `a*b + choose(2, c, d, e)`, resolving names with `node_of`.
    ///
    /// `*` binds tighter than `+`. A threshold can also be written `2 of (c, d, e)` or `majority(c,
    /// d, e)`. A name consists of letters, digits, `_`, `-` and `.`, or is quoted. O(text · log
    /// nodes).
    ///
    /// # Errors
    ///
    /// Syntax errors, unknown names and invalid thresholds are reported with their position. An
    /// exceeded size limit is reported without one.
    ///
    /// ```
    /// use quorum::Expression;
    /// let node_of = |name: &str| ["eu", "us"].iter().position(|zone| *zone == name);
    /// let expression = Expression::parse_with("eu*us", node_of)?;
    /// assert!(expression.nodes().eq(&[0, 1]));
    /// let majority: Expression<String> = "majority(a, b, '10.0.0.1:2379')".parse()?;
    /// assert_eq!(majority, r#"2 of (a, b, "10.0.0.1:2379")"#.parse()?);
    /// let error = Expression::parse_with("eu + asia", node_of).unwrap_err();
    /// assert_eq!(error.to_string(), r#"line 1, column 6: there is no node "asia""#);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn parse_with(
        text: &str,
        node_of: impl FnMut(&str) -> Option<N>,
    ) -> Result<Self, ExpressionError> {
        let mut parser = Parser {
            text,
            at: 0,
            names: Vec::new(),
            steps: Vec::new(),
            stack: Vec::from([Frame::new(Scope::Root)]),
        };
        parser.read(node_of)?;
        Self::from_steps(parser.names, parser.steps)
    }
}

/// The syntactic context of the sum (`a + b`) that is being parsed.
#[derive(Clone, Copy)]
enum Scope {
    Root,
    Parenthesis,
    /// A threshold gate that starts at byte `from`. Without `needed`, it is a majority.
    Choose {
        from: usize,
        needed: Option<u64>,
    },
}

/// The parser state of an open scope. It counts the scope's arguments, the products in the current
/// sum, and the *parts* (factors) in the current product.
struct Frame {
    scope: Scope,
    arguments: u16,
    products: u16,
    parts: u16,
}

impl Frame {
    const fn new(scope: Scope) -> Self {
        Self { scope, arguments: 0, products: 0, parts: 0 }
    }
}

struct Parser<'a, N> {
    text: &'a str,
    at: usize,
    names: Vec<N>,
    steps: Vec<Step>,
    stack: Vec<Frame>,
}

impl<N> Parser<'_, N> {
    fn read(&mut self, mut node_of: impl FnMut(&str) -> Option<N>) -> Result<(), ExpressionError> {
        loop {
            if !self.part(&mut node_of)? {
                continue;
            }

            // After a part: close the sums that end here, up to the next operator.
            while !self.operator()? {
                if self.stack.is_empty() {
                    return Ok(());
                }
            }
        }
    }

    /// Reads a node, or opens a sum. Returns whether the part is complete.
    fn part(
        &mut self,
        node_of: &mut impl FnMut(&str) -> Option<N>,
    ) -> Result<bool, ExpressionError> {
        if self.consume('(') {
            self.open_scope(Scope::Parenthesis)?;
            return Ok(false);
        }

        self.skip_whitespace();
        let from = self.at;
        if let Some(name) = self.quoted()? {
            return self.node(from, name, node_of);
        }

        let name = self.word();
        if name.is_empty() {
            return Err(self.expected(Expected::Part));
        }

        // Keywords are not reserved, so the next token decides between a gate and a node name.
        if name == "majority" && self.consume('(') {
            self.open_scope(Scope::Choose { from, needed: None })?;
            return Ok(false);
        }

        if let Ok(needed) = name.parse()
            && self.consume_of()
        {
            let needed = Some(needed);
            self.open_scope(Scope::Choose { from, needed })?;
            return Ok(false);
        }

        if name == "choose" && self.consume('(') {
            self.skip_whitespace();
            let digits = self.at;
            let Ok(needed) = self.word().parse() else {
                self.at = digits;
                return Err(self.expected(Expected::Number));
            };
            if !self.consume(',') {
                return Err(self.expected(Expected::Comma));
            }
            let needed = Some(needed);
            self.open_scope(Scope::Choose { from, needed })?;
            return Ok(false);
        }

        self.node(from, name, node_of)
    }

    /// Resolves `name` and adds its node. Returns `true`, because this completes a part.
    fn node(
        &mut self,
        from: usize,
        name: &str,
        node_of: &mut impl FnMut(&str) -> Option<N>,
    ) -> Result<bool, ExpressionError> {
        let Some(node) = node_of(name) else {
            let (at, name) = (Position::of(self.text, from), name.to_string());
            return Err(ExpressionError::UnknownNode { at, name });
        };

        let index = self.names.len() as u16;
        self.names.push(node);
        self.push_step(Step::Node(index))?;
        Ok(true)
    }

    /// Reads the operator after a part, and returns whether another part must follow. `false` means
    /// that the input ended, or that a scope closed and now counts as a part of its parent.
    fn operator(&mut self) -> Result<bool, ExpressionError> {
        let Some(frame) = self.stack.last_mut() else {
            return Ok(false);
        };

        frame.parts = frame.parts.saturating_add(1);
        if self.consume('*') {
            return Ok(true);
        }

        self.close_product()?;
        if self.consume('+') {
            return Ok(true);
        }

        // The sum ends here, and its scope determines which delimiter may follow.
        self.close_sum()?;
        self.skip_whitespace();
        let expected = match self.stack.last().map(|frame| frame.scope) {
            None | Some(Scope::Root) if self.at == self.text.len() => {
                self.stack.pop();
                return Ok(false);
            }
            None | Some(Scope::Root) => Expected::OperatorOrEnd,
            Some(Scope::Parenthesis) if self.consume(')') => {
                self.stack.pop();
                return Ok(false);
            }
            Some(Scope::Parenthesis) => Expected::OperatorOrClose,
            Some(Scope::Choose { from, needed }) => {
                if self.consume(',') {
                    return Ok(true);
                }
                if self.consume(')') {
                    self.close_choose(from, needed)?;
                    return Ok(false);
                }
                Expected::OperatorCommaOrClose
            }
        };
        Err(self.expected(expected))
    }

    fn open_scope(&mut self, scope: Scope) -> Result<(), ExpressionError> {
        let depth = self.stack.len();
        if depth > EXPRESSION_DEPTH_MAX {
            return Err(ExpressionError::TooDeep { depth });
        }
        self.stack.push(Frame::new(scope));
        Ok(())
    }

    fn close_product(&mut self) -> Result<(), ExpressionError> {
        let Some(frame) = self.stack.last_mut() else {
            return Ok(());
        };
        let of = core::mem::take(&mut frame.parts);
        frame.products = frame.products.saturating_add(1);
        self.gate(of, of)
    }

    fn close_sum(&mut self) -> Result<(), ExpressionError> {
        let Some(frame) = self.stack.last_mut() else {
            return Ok(());
        };
        let of = core::mem::take(&mut frame.products);
        frame.arguments = frame.arguments.saturating_add(1);
        self.gate(1, of)
    }

    fn close_choose(&mut self, from: usize, needed: Option<u64>) -> Result<(), ExpressionError> {
        let of = self.stack.pop().map_or(0, |frame| frame.arguments);
        let needed = needed.unwrap_or_else(|| u64::from(of) / 2 + 1);
        match u16::try_from(needed) {
            Ok(needed) if (1..=of).contains(&needed) => self.gate(needed, of),
            _ => {
                let at = Some(Position::of(self.text, from));
                let of = of.into();
                Err(ExpressionError::OutOfReach { at, needed, of })
            }
        }
    }

    fn gate(&mut self, needed: u16, of: u16) -> Result<(), ExpressionError> {
        match of {
            1 => Ok(()),
            _ => self.push_step(Step::Choose { needed, of }),
        }
    }

    fn push_step(&mut self, step: Step) -> Result<(), ExpressionError> {
        self.steps.push(step);
        match self.steps.len() {
            size if size > EXPRESSION_SIZE_MAX => Err(ExpressionError::TooLarge { size }),
            _ => Ok(()),
        }
    }

    fn rest(&self) -> &str {
        self.text.get(self.at..).unwrap_or("")
    }

    fn skip_whitespace(&mut self) {
        let rest = self.rest();
        self.at += rest.len() - rest.trim_start().len();
    }

    /// Consumes `symbol` if it is the next character after any whitespace.
    fn consume(&mut self, symbol: char) -> bool {
        self.skip_whitespace();
        let is_next = self.rest().starts_with(symbol);
        self.at += if is_next { symbol.len_utf8() } else { 0 };
        is_next
    }

    fn expected(&self, expected: Expected) -> ExpressionError {
        ExpressionError::Syntax {
            at: Position::of(self.text, self.at),
            expected,
            found: self.rest().chars().next(),
        }
    }
}

impl<'a, N> Parser<'a, N> {
    /// Consumes a quoted name, if there is one.
    fn quoted(&mut self) -> Result<Option<&'a str>, ExpressionError> {
        let rest = self.text.get(self.at..).unwrap_or("");
        let Some(quote) = rest.chars().next().filter(|symbol| ['"', '\''].contains(symbol)) else {
            return Ok(None);
        };

        self.at += quote.len_utf8();
        let rest = rest.get(quote.len_utf8()..).unwrap_or("");
        let Some(end) = rest.find(quote) else {
            self.at = self.text.len();
            return Err(self.expected(Expected::Quote));
        };
        if end == 0 {
            return Err(self.expected(Expected::Part));
        }

        self.at += end + quote.len_utf8();
        Ok(rest.get(..end))
    }

    /// Consumes `of` and an opening parenthesis, if both come next.
    fn consume_of(&mut self) -> bool {
        let before = self.at;
        self.skip_whitespace();
        let is_next = self.word() == "of" && self.consume('(');
        if !is_next {
            self.at = before;
        }
        is_next
    }

    /// Consumes an unquoted name or a number. The result is empty if there is none.
    fn word(&mut self) -> &'a str {
        let rest = self.text.get(self.at..).unwrap_or("");
        let is_delimiter = |symbol: char| !(symbol.is_alphanumeric() || "_-.".contains(symbol));
        let end = rest.find(is_delimiter).unwrap_or(rest.len());
        self.at += end;
        rest.get(..end).unwrap_or("")
    }
}
