//! Examples that compile when copied.
//!
//! Doctests and example programs see every dependency of their crate, but a user has only the
//! crates that its README installs. An example therefore reaches other crates through re-exports,
//! or names them in a comment that begins with [`DECLARATION`]. A Markdown page has no hidden lines,
//! because a git host shows them with their `#`.

use std::collections::BTreeSet;

use super::links::Texts;
use crate::markdown::{self, CodeBlock};
use crate::workspace::{Package, Workspace};

/// The libraries that users depend on directly.
const LIBRARIES: &[&str] = &[
    "cap-model",
    "clocks",
    "consistency",
    "crdt",
    "explorer",
    "paxos-core",
    "raft-core",
    "runtime",
    "service",
    "simulator",
    "snapshot",
    "stores",
    "transport",
];

/// The crates follow on the same line, in backticks, and before any features.
const DECLARATION: &str = "Also needs";

/// A Rust code block, or a file of an example program.
struct Example {
    /// One-based.
    first_line: usize,
    code: String,
}

pub(super) fn check(workspace: &Workspace, texts: &Texts) -> Vec<String> {
    let mut failures = Vec::new();
    for library in LIBRARIES {
        match workspace.package(library) {
            Some(package) => failures.extend(check_library(workspace, package, texts)),
            None => failures.push(format!("{}: there is no library {library}", file!())),
        }
    }
    failures
}

fn check_library(workspace: &Workspace, package: &Package, texts: &Texts) -> Vec<String> {
    let readme = texts.get(&format!("{}/README.md", workspace.relative_dir(package)));
    let readme = readme.map_or("", String::as_str);
    let dependencies = package.dependencies.iter().map(|dependency| dependency.name.as_str());
    let uninstalled: BTreeSet<_> = dependencies.filter(|name| !installs(readme, name)).collect();

    let mut failures = check_crate(workspace, package, texts, &uninstalled);

    // The examples of an internal part appear on its owner's pages. A hidden line in each gives the
    // part its owner's name, so the part may mention itself.
    let prefix = format!("{}-", package.name);
    let parts = uninstalled.iter().filter(|name| name.starts_with(&prefix));
    for part in parts.filter_map(|name| workspace.package(name)) {
        let others = uninstalled.iter().copied().filter(|name| *name != part.name).collect();
        failures.extend(check_crate(workspace, part, texts, &others));
    }
    failures
}

fn check_crate(
    workspace: &Workspace,
    package: &Package,
    texts: &Texts,
    uninstalled: &BTreeSet<&str>,
) -> Vec<String> {
    let dir = format!("{}/", workspace.relative_dir(package));
    let mut failures = Vec::new();
    for (file, text) in texts {
        if let Some(path) = file.strip_prefix(&dir)
            && workspace.is_file_of(package, file)
        {
            let found = violations(path, text, uninstalled);
            failures.extend(found.into_iter().map(|violation| format!("{file}: {violation}")));
        }
    }
    failures
}

/// Whether a `cargo add` command of the README names this crate, before any features.
fn installs(readme: &str, name: &str) -> bool {
    let mut commands = readme.lines().filter_map(|line| line.strip_prefix("$ cargo add "));
    commands.any(|command| {
        let words = command.split_whitespace();
        words.take_while(|word| !matches!(*word, "--features" | "#")).any(|word| word == name)
    })
}

/// Checks the file at `path` within its crate.
fn violations(path: &str, text: &str, uninstalled: &BTreeSet<&str>) -> Vec<String> {
    let mut violations = Vec::new();
    for example in examples(path, text) {
        let line = example.first_line;
        let roots = example.path_roots();
        for name in uninstalled {
            if roots.contains(name.replace('-', "_").as_str()) && !example.declares(name) {
                violations.push(format!(
                    "line {line}: the README does not install `{name}`; use a re-export, or add \
                     the comment \"{DECLARATION} the crate `{name}`.\""
                ));
            }
        }

        if path.ends_with(".md") && example.has_hidden_lines() {
            violations.push(format!("line {line}: the example has lines that only rustdoc hides"));
        }
    }
    violations
}

fn examples(path: &str, text: &str) -> Vec<Example> {
    if path.ends_with(".md") {
        rust_blocks(text)
    } else if !path.ends_with(".rs") {
        Vec::new()
    } else if path.starts_with("examples/") {
        vec![Example { first_line: 1, code: text.to_owned() }]
    } else {
        rust_blocks(&markdown::doc_comments(text))
    }
}

fn rust_blocks(page: &str) -> Vec<Example> {
    let blocks = markdown::code_blocks(page).into_iter().filter(CodeBlock::is_rust);
    blocks.map(|block| Example { first_line: block.line, code: block.code }).collect()
}

impl Example {
    /// The first segments of all paths, which are the only places for a crate's name.
    fn path_roots(&self) -> BTreeSet<&str> {
        let is_separator = |c: char| !c.is_alphanumeric() && c != '_' && c != ':';
        let code = self.code.lines().flat_map(code_fragments);

        let mut roots = BTreeSet::new();
        // In `use a::{b::C};`, the paths within the braces continue `a`.
        let mut group_depth = 0_usize;
        let mut previous = "";
        for token in code.flat_map(|line| line.split_inclusive(is_separator)) {
            let path = token.trim_end_matches(is_separator).trim_start_matches("::");
            if group_depth == 0 && (path.contains("::") || previous == "use ") {
                roots.extend(path.split("::").next());
            }

            if token.ends_with("::{") {
                group_depth += 1;
            } else if token.ends_with('}') {
                group_depth = group_depth.saturating_sub(1);
            }
            previous = token;
        }
        roots
    }

    fn declares(&self, name: &str) -> bool {
        let declarations = self.code.lines().filter_map(|line| line.split_once(DECLARATION));
        let mut crates = declarations.filter_map(|(_, needs)| needs.split("feature").next());
        crates.any(|crates| crates.contains(&format!("`{name}`")))
    }

    fn has_hidden_lines(&self) -> bool {
        self.code.lines().map(str::trim_start).any(|line| line.starts_with("# ") || line == "#")
    }
}

/// The parts of a line outside its string literals and its comment.
fn code_fragments(line: &str) -> Vec<&str> {
    let mut fragments = Vec::new();
    for fragment in line.split('"').step_by(2) {
        if let Some((code, _)) = fragment.split_once("//") {
            fragments.push(code);
            break;
        }
        fragments.push(fragment);
    }
    fragments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(path: &str, text: &str) -> Vec<String> {
        violations(path, text, &["paxos-core", "transport"].into())
    }

    #[test]
    fn uninstalled_crate_is_rejected_in_every_position() {
        let programs = [
            "use transport::NodeId;",
            "use transport as contract;",
            "use ::transport::NodeId;",
            "use {std::{fmt, io}, transport::NodeId};",
            "dial(\"http://a\", transport::NodeId(1));",
            "// Also needs the feature `transport`.\nuse transport::NodeId;",
            "use std::{fmt, io};\nuse paxos_core::{Config, Paxos};",
            "Ok::<(), transport::LimitError>(())",
            "// Also needs the crate `serde`.\nlet id = transport::NodeId(1);",
        ];
        for program in programs {
            assert_eq!(found("examples/a.rs", program).len(), 1, "{program}");
        }
    }

    #[test]
    fn re_exported_or_declared_crate_is_accepted() {
        let programs = [
            "use raft_core::transport::NodeId;",
            "println!(\"use transport\");",
            "use raft_core::{\n    parts::{Entries},\n    transport::NodeId,\n};",
            "let transport: u8 = 1; // Unlike `transport::NodeId`.",
            "// Also needs the crates `serde` and `paxos-core`.\nuse paxos_core::Paxos;",
        ];
        for program in programs {
            assert_eq!(found("examples/a.rs", program), [""; 0], "{program}");
        }
    }

    #[test]
    fn only_rust_blocks_of_pages_and_comments_are_checked() {
        let page = "```text\ntransport::A\n```\ntransport::B\n```rust,no_run\ntransport::C\n```";
        let source = "use transport::A;\n\n\n\n  /// ```\n  /// # use transport::B;\n  /// ```";
        for violations in [found("docs/a.md", page), found("src/a.rs", source)] {
            assert_eq!(violations.len(), 1, "{violations:?}");
            assert!(violations[0].starts_with("line 5: the README"), "{violations:?}");
        }
    }

    #[test]
    fn hidden_line_in_page_is_rejected() {
        assert_eq!(found("docs/a.md", "```rust\n# let x = 1;\n```").len(), 1);
        assert_eq!(found("docs/a.md", "# Title\n```rust\n#[test]\nfn f() {}\n```"), [""; 0]);
    }

    #[test]
    fn library_and_its_internal_parts_are_checked() {
        let example = "/// ```\n/// # use consistency_history as consistency;\n\
                       /// use objects::Value;\n/// ```";
        let workspace = Workspace::load().unwrap();
        let file = |name| {
            let dir = workspace.relative_dir(workspace.require(name).unwrap());
            (format!("{dir}/src/a.rs"), example.to_owned())
        };
        let texts = ["cap-model", "consistency-history", "diagram"].map(file).into();

        let failures = check(&workspace, &texts);
        let packages = failures.iter().filter_map(|failure| workspace.package_of(failure));
        let names: Vec<_> = packages.map(|package| &package.name).collect();
        assert_eq!(names, ["cap-model", "consistency-history"]);
    }

    #[test]
    fn feature_is_not_an_installed_crate() {
        let readme = "Uses clocks\n$ cargo add --git URL crdt --features serde\n$ cargo add mio";
        let installed = ["crdt", "mio", "serde", "clocks"].map(|name| installs(readme, name));
        assert_eq!(installed, [true, true, false, false]);
    }
}
