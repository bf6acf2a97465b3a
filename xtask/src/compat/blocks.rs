//! The Rust code blocks of Markdown pages and documentation comments, as rustdoc reads them.

use crate::markdown::{self, CodeBlock};

/// A Rust code block.
#[derive(Debug)]
pub(super) struct Block {
    /// The line of its opening fence, from 1.
    pub(super) line: usize,
    attributes: Vec<String>,
    /// The code, with its hidden lines.
    code: String,
}

/// What a program must do.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Expect {
    Success,
    Panic,
    /// It compiles, and is not run.
    Compiles,
    /// It does not compile. The block may state the error's code.
    CompileError(Option<String>),
}

impl Block {
    /// `None` if the block is ignored.
    pub(super) fn expect(&self) -> Option<Expect> {
        if self.has("ignore") {
            None
        } else if self.has("compile_fail") {
            let code = self.attributes.iter().find(|it| it.starts_with("E0"));
            Some(Expect::CompileError(code.cloned()))
        } else if self.has("no_run") {
            Some(Expect::Compiles)
        } else if self.has("should_panic") {
            Some(Expect::Panic)
        } else {
            Some(Expect::Success)
        }
    }

    /// The block as a source file with a `main`. Its lines keep their numbers, for the compiler's
    /// messages.
    pub(super) fn program(&self) -> String {
        let (before, after) = if self.has("test_harness") {
            ("", "fn main() {}")
        } else if self.code.contains("fn main(") {
            ("", "")
        } else if self.code.trim_end().ends_with("(())") {
            ("fn main() -> Result<(), impl core::fmt::Debug> {", "}")
        } else {
            ("fn main() {", "}")
        };
        format!("{}{before}\n{}{after}\n", "\n".repeat(self.line - 1), self.code)
    }

    fn has(&self, attribute: &str) -> bool {
        self.attributes.iter().any(|it| it == attribute)
    }
}

/// The Rust blocks of a Markdown page.
pub(super) fn of_page(page: &str) -> Vec<Block> {
    let blocks = markdown::code_blocks(page).into_iter().filter(CodeBlock::is_rust);
    let unhidden = blocks.map(|CodeBlock { line, attributes, code }| {
        let code = code.lines().map(|line| unhide(line) + "\n").collect();
        Block { line, attributes, code }
    });
    unhidden.collect()
}

/// The Rust blocks in the documentation comments of a source file.
pub(super) fn of_source(source: &str) -> Vec<Block> {
    of_page(&markdown::doc_comments(source))
}

/// The programs of a page that must succeed, with the lines of their opening fences.
pub(crate) fn readme_programs(page: &str) -> Vec<(usize, String)> {
    let blocks = of_page(page).into_iter().filter(|it| it.expect() == Some(Expect::Success));
    blocks.map(|block| (block.line, block.program())).collect()
}

/// Rustdoc compiles a line that begins with `# `, but does not show it. `##` escapes a `#`.
fn unhide(line: &str) -> String {
    match line.trim_start() {
        "#" => String::new(),
        escaped if escaped.starts_with("##") => line.replacen("##", "#", 1),
        trimmed => trimmed.strip_prefix("# ").unwrap_or(line).to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(info: &str, code: &str) -> String {
        of_page(&format!("```{info}\n{code}\n```"))[0].program()
    }

    #[test]
    fn rust_blocks_are_found_in_lists_quotes_and_any_fence() {
        let page = "```toml\na = 1\n```\n```rust\na\n```\n- item\n\n  ```\n  b\n  ```\n\
            > ~~~rust\n> c\n> ~~~\n\n````text\n```rust\n```\n````\n\n    d\n";
        let blocks = of_page(page);
        let found: Vec<_> = blocks.iter().map(|it| (it.line, it.code.as_str())).collect();
        assert_eq!(found, [(4, "a\n"), (9, "b\n"), (12, "c\n"), (21, "d\n")]);
    }

    #[test]
    fn attributes_decide_what_is_expected() {
        let expect = |info| of_page(&format!("```{info}\n```"))[0].expect();
        assert_eq!(expect(""), Some(Expect::Success));
        assert_eq!(expect("rust,ignore"), None);
        assert_eq!(expect("rust, no_run"), Some(Expect::Compiles));
        assert_eq!(expect("should_panic"), Some(Expect::Panic));
        assert_eq!(expect("compile_fail"), Some(Expect::CompileError(None)));
        assert_eq!(expect("compile_fail,E0308"), Some(Expect::CompileError(Some("E0308".into()))));
    }

    #[test]
    fn hidden_lines_are_compiled() {
        let code = "# use a;\n#\n#[test]\n  ## b";
        assert_eq!(program("", code), "fn main() {\nuse a;\n\n#[test]\n  # b\n}\n");
    }

    #[test]
    fn only_a_fragment_is_wrapped() {
        assert_eq!(program("rust", "fn main() {}"), "\nfn main() {}\n\n");
        assert_eq!(program("test_harness", "fn a() {}"), "\nfn a() {}\nfn main() {}\n");
        assert!(program("", "a()?;\n# Ok::<(), E>(())").starts_with("fn main() -> Result<"));
    }

    #[test]
    fn documentation_comments_keep_their_line_numbers() {
        let source = "//! ```\n//! a();\n//! ```\n// ```\nimpl A {\n    /// ```\n    /// b();\n    \
            /// ```\n    fn b() {}\n}\n";
        let blocks = of_source(source);
        assert_eq!(blocks.iter().map(|it| it.line).collect::<Vec<_>>(), [1, 6]);
        assert_eq!(blocks[1].program().lines().nth(6), Some("b();"));
    }
}
