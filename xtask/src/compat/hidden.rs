//! The parts of a source file that `#[doc(hidden)]` removes from the documentation.
//!
//! This relies on the layout that rustfmt produces. An item that is not recognized counts as
//! documented, so its example is checked.

use std::ops::RangeInclusive;

const HIDDEN: &str = "#[doc(hidden)]";

/// The hidden items of a source file.
#[derive(Debug, Default)]
pub(super) struct Hidden<'a> {
    /// The line indexes of each item, with its comment, and of each `impl` of a hidden type.
    items: Vec<RangeInclusive<usize>>,
    /// The modules in other files, except those from which this file re-exports an item.
    pub(super) modules: Vec<&'a str>,
}

impl<'a> Hidden<'a> {
    pub(super) fn of(source: &'a str) -> Self {
        let lines: Vec<&str> = source.lines().collect();
        let mut hidden = Self::default();
        for attribute in (0..lines.len()).filter(|&index| lines[index].trim() == HIDDEN) {
            hidden.items.push(item_at(&lines, attribute));

            let declaration = lines[attribute..].iter().find(|line| !is_preamble(line));
            match words(declaration.unwrap_or(&""))[..] {
                ["pub", "mod", name] if !source.contains(&format!("pub use {name}::")) => {
                    hidden.modules.push(name);
                }
                ["pub", "struct" | "enum", name, ..] => {
                    let impls = (0..lines.len()).filter(|&index| is_impl_of(lines[index], name));
                    hidden.items.extend(impls.map(|index| item_at(&lines, index)));
                }
                _ => {}
            }
        }
        hidden
    }

    /// Whether a line, counted from 1, belongs to a hidden item.
    pub(super) fn contains(&self, line: usize) -> bool {
        self.items.iter().any(|item| item.contains(&(line - 1)))
    }
}

/// The lines of the item that has an attribute or its declaration at `index`.
fn item_at(lines: &[&str], index: usize) -> RangeInclusive<usize> {
    let preamble = lines[..index].iter().rev().take_while(|line| is_preamble(line)).count();

    let indentation = |line: &str| line.len() - line.trim_start().len();
    let is_last = |line: &&str| {
        indentation(line) <= indentation(lines[index])
            && !is_preamble(line)
            && line.ends_with(['}', ';', ','])
    };
    index - preamble..=index + lines[index..].iter().position(is_last).unwrap_or(0)
}

/// Whether the line is a documentation comment or an attribute.
fn is_preamble(line: &str) -> bool {
    ["///", "#["].iter().any(|prefix| line.trim_start().starts_with(prefix))
}

fn is_impl_of(line: &str, name: &str) -> bool {
    let words = words(line);
    words.first() == Some(&"impl") && words.contains(&name)
}

fn words(line: &str) -> Vec<&str> {
    line.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|it| !it.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "\
/// shown
impl Log {
    /// hidden
    #[doc(hidden)]
    /// hidden;
    pub fn compact(
        &self,
    ) {
    }
    /// shown
    pub fn len() {}
}

/// hidden
#[derive(Debug)]
#[doc(hidden)]
pub struct Old<P>(P);

impl<P> Old<P>
where
    P: Process,
{
    /// hidden
    pub fn new() {}
}

impl Older {
    /// shown
    pub fn new() {}
}
";

    #[test]
    fn hidden_item_covers_its_comment_and_its_methods() {
        let hidden = Hidden::of(SOURCE);
        for (number, line) in (1..).zip(SOURCE.lines()).filter(|(_, line)| line.contains("///")) {
            assert_eq!(hidden.contains(number), line.contains("hidden"), "line {number}");
        }
    }

    #[test]
    fn module_is_hidden_unless_it_is_reexported() {
        let source = "#[doc(hidden)]\npub mod a;\n#[doc(hidden)]\npub mod b;\npub use b::B;\n\
            pub mod c;\n";
        assert_eq!(Hidden::of(source).modules, ["a"]);
    }
}
