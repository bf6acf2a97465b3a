//! Conventions on files and text. Each rule is a function from text to its violations.
//!
//! | subject | rule |
//! |---|---|
//! | the top level | only the entries of [`TOP_LEVEL`] and dotfiles |
//! | a member | README and both licences; the workspace's lints; never published |
//! | a crate | is `crates/NAME` if it is a public library, and `crates/OWNER/parts/NAME` if it is internal |
//! | a library's `lib.rs` | only modules and re-exports; in the sans-IO layers, denies I/O and panics |
//! | a Rust file | has a module header and at most [`LINES_MAX`] lines; each lint exception has a reason; no `#[path]` leaves its crate |
//! | every text | no machine path, registry host, banner or to-do marker |
//! | a Markdown page | its links work on a git host and in rustdoc |
//! | the README of a crate | names only test files that exist; its first example is a complete program |
//! | an example of a library | uses only the crates that the README installs, or names the others |
//! | the top README | shows the [`COMMANDS`] that `.ci/run` runs |

mod examples;
pub(super) mod links;

use super::layers;
use crate::findings::Findings;
use crate::markdown;
use crate::workspace::{Package, Workspace, read};

const TOP_LEVEL: &[&str] = &["Cargo.lock", "Cargo.toml", "README.md", "benches", "crates", "xtask"];
const MEMBER_FILES: &[&str] = &["LICENSE-APACHE", "LICENSE-MIT", "README.md"];
const LINES_MAX: usize = 800;

/// Required attributes, matched after whitespace is removed.
const DENIED_IN_SANS_IO_LAYERS: &[&str] = &[
    "cfg_attr(not(test),deny(clippy::unwrap_used,clippy::expect_used,clippy::panic))",
    "deny(clippy::disallowed_methods,clippy::disallowed_types)",
];

/// Forbidden strings. Each is split in two, so that this file does not contain it.
const FORBIDDEN: &[(&str, &str)] = &[
    (concat!("/wo", "rk/"), "a machine-specific path"),
    (concat!("/tm", "p/"), "a machine-specific path"),
    (concat!("/ro", "ot/"), "a machine-specific path"),
    (concat!("/ho", "me/"), "a machine-specific path"),
    (concat!("/Us", "ers/"), "a machine-specific path"),
    (concat!("../sha", "red"), "a machine-specific path"),
    (concat!("crates", ".io"), "a registry host"),
    (concat!("TO", "DO"), "a to-do marker"),
    (concat!("FIX", "ME"), "a to-do marker"),
    (concat!("XX", "X"), "a to-do marker"),
    (concat!("=====", "==="), "a banner"),
];

const COMMANDS: &[&str] = &[
    "cargo run --bin demo",
    "cargo run -- sim --seeds 20",
    "cargo xtask ci",
    "cargo run --release -- sim",
];

pub(super) fn step(workspace: &Workspace) -> Findings {
    violations(workspace)
        .map(|(files, failures)| {
            let notes = vec![format!("{files} files")];
            Findings { failures, notes, ..Findings::default() }
        })
        .into()
}

fn violations(workspace: &Workspace) -> Result<(usize, Vec<String>), String> {
    let files = workspace.files()?;
    let mut violations = top_level(&files);
    for package in &workspace.packages {
        violations.extend(member(workspace, &files, package)?);
    }

    let mut texts = links::Texts::new();
    for name in &files {
        let bytes = std::fs::read(workspace.root.join(name)).unwrap_or_default();
        // Fixtures may be binary; rules are about text.
        texts.insert(name.clone(), std::str::from_utf8(&bytes).unwrap_or_default().to_owned());
        if let Ok(text) = std::str::from_utf8(&bytes) {
            let found = text_violations(workspace, name, text);
            violations.extend(found.into_iter().map(|violation| format!("{name}: {violation}")));
            if let Some(dir) =
                name.strip_suffix("README.md").filter(|name| name.starts_with("crates/"))
            {
                violations.extend(missing_tests(dir, text, &files));
                violations
                    .extend(first_example(text).map(|violation| format!("{name}: {violation}")));
            }
        }
    }

    violations.extend(links::check(workspace, &texts));
    violations.extend(examples::check(workspace, &texts));
    violations.extend(top_readme(&read(&workspace.root.join("README.md")).unwrap_or_default()));
    Ok((files.len(), violations))
}

/// `#[path]` attributes that leave the crate of the file `name`.
fn foreign_paths(workspace: &Workspace, name: &str, text: &str) -> Vec<String> {
    let depth = workspace.locate(name).map_or(0, |(_, path)| path.matches('/').count());
    // In an inline module, the path is resolved one directory deeper.
    let leaves = |line: &&str| {
        let inline = usize::from(line.starts_with(' '));
        line.trim_start().starts_with("#[path") && line.matches("../").count() > depth + inline
    };
    text.lines().filter(leaves).map(|line| format!("{} leaves the crate", line.trim())).collect()
}

fn top_level(files: &[String]) -> Vec<String> {
    let mut entries: Vec<_> = files.iter().filter_map(|name| name.split('/').next()).collect();
    entries.dedup();
    entries
        .into_iter()
        .filter(|entry| !entry.starts_with('.') && !TOP_LEVEL.contains(entry))
        .map(|entry| format!("{entry}: does not belong on the top level"))
        .collect()
}

fn member(
    workspace: &Workspace,
    files: &[String],
    package: &Package,
) -> Result<Vec<String>, String> {
    let dir = workspace.relative_dir(package);
    let manifest = read(&package.manifest_path)?;
    let mut violations: Vec<String> = MEMBER_FILES
        .iter()
        .map(|file| format!("{dir}/{file}"))
        .filter(|path| !files.contains(path))
        .map(|path| format!("{path}: is missing"))
        .collect();
    violations.extend(manifest_violations(&manifest, package.publish.as_deref()));
    violations.extend(misplacement(workspace, package).map(str::to_owned));

    if dir.starts_with("crates/")
        && let Some(library) = package.library()
    {
        let source = read(library)?;
        violations.extend(lib_rs_violations(&source));
        if layers::layer(&package.name).is_some_and(|layer| layer < layers::ENVIRONMENTS_LAYER) {
            violations.extend(denied_lints(&source));
        }
    }

    let named = |violation: String| format!("{}: {violation}", package.name);
    Ok(violations.into_iter().map(named).collect())
}

fn misplacement(workspace: &Workspace, package: &Package) -> Option<&'static str> {
    let dir = workspace.relative_dir(package);
    match dir.split('/').collect::<Vec<_>>()[..] {
        [.., name] if name != package.name => Some("the directory must have the package's name"),
        ["crates", _] if package.is_internal() => {
            Some("an internal crate belongs in crates/OWNER/parts")
        }
        ["crates", _, _, ..] if package.is_public_library() => {
            Some("a public library belongs directly in crates")
        }
        ["crates", owner, "parts", _] if workspace.package(owner).is_none() => {
            Some("its owner is not a crate")
        }
        _ => None,
    }
}

fn manifest_violations(manifest: &str, publish: Option<&[String]>) -> Vec<String> {
    let mut violations = Vec::new();
    let lints = manifest.split("\n[lints]").nth(1).map(str::trim_start);
    if !lints.is_some_and(|lints| lints.starts_with("workspace = true")) {
        violations.push("Cargo.toml does not inherit the workspace's lints".to_owned());
    }
    if publish.is_none_or(|registries| !registries.is_empty()) {
        violations.push("Cargo.toml does not disable publishing".to_owned());
    }
    violations
}

fn denied_lints(source: &str) -> Vec<String> {
    let dense: String = source.chars().filter(|c| !c.is_whitespace()).collect();
    let dense = dense.replace(",)", ")");
    DENIED_IN_SANS_IO_LAYERS
        .iter()
        .filter(|attribute| !dense.contains(&format!("#![{attribute}]")))
        .map(|attribute| format!("lib.rs of a sans-IO crate lacks #![{attribute}]"))
        .collect()
}

fn lib_rs_violations(source: &str) -> Vec<String> {
    let words =
        ["fn ", "struct ", "enum ", "trait ", "impl ", "impl<", "const ", "static ", "type "];
    source
        .lines()
        .filter(|line| {
            let item = line.strip_prefix("pub ").unwrap_or(line);
            words.iter().any(|word| item.starts_with(word))
        })
        .map(|line| format!("lib.rs may contain only modules and re-exports, not `{line}`"))
        .collect()
}

fn text_violations(workspace: &Workspace, name: &str, text: &str) -> Vec<String> {
    let mut violations = Vec::new();
    if name != "Cargo.lock" && !name.contains("LICENSE") {
        violations.extend(forbidden_words(text));
    }
    if name.ends_with(".rs") {
        violations.extend(module_header(text));
        violations.extend(length(text));
        violations.extend(foreign_paths(workspace, name, text));
        violations.extend(missing_lint_reasons(text));
    }
    violations
}

/// Checks that the first example of a page can be pasted into `main.rs` unchanged.
fn first_example(page: &str) -> Option<&'static str> {
    let example = markdown::first_example(page)?;
    let is_hidden = |line: &str| line.starts_with("# ") || line == "#";
    if !example.contains("fn main()") {
        Some("the first example has no `fn main`")
    } else if example.lines().any(is_hidden) {
        Some("the first example has hidden lines, which only rustdoc hides")
    } else {
        None
    }
}

/// Reports test files that the README in `dir` mentions, but that exist in no crate.
fn missing_tests(dir: &str, page: &str, files: &[String]) -> Vec<String> {
    let words = page
        .split('`')
        .filter(|word| word.starts_with("tests/") && word.ends_with(".rs") && !word.contains('{'));
    let is_absent = |word: &&str| files.iter().all(|file| !file.ends_with(&format!("/{word}")));
    words.filter(is_absent).map(|word| format!("{dir}README.md: there is no {word}")).collect()
}

fn forbidden_words(text: &str) -> Vec<String> {
    let lines = text.lines().enumerate();
    let on_line = |(index, line): (usize, &str)| {
        let found = FORBIDDEN.iter().filter(|(word, _)| line.contains(word));
        found.map(|(word, what)| format!("line {}: {word:?} is {what}", index + 1)).next()
    };
    lines.filter_map(on_line).collect()
}

fn module_header(text: &str) -> Option<String> {
    let first = text.lines().next().unwrap_or_default();
    let has_header =
        first.starts_with("//!") || first.starts_with("#![") && first.contains("doc = ");
    (!has_header).then(|| "does not begin with a module header".to_owned())
}

fn length(text: &str) -> Option<String> {
    let lines = text.lines().count();
    (lines > LINES_MAX).then(|| format!("{lines} lines, {LINES_MAX} at most: split the file"))
}

/// Reports `allow` and `expect` attributes without a reason.
fn missing_lint_reasons(text: &str) -> Vec<String> {
    let mut violations = Vec::new();
    let mut line = 1;
    let mut rest = text;
    while let Some(start) = rest.find("#[").into_iter().chain(rest.find("#![")).min() {
        line += rest[..start].matches('\n').count();
        rest = &rest[start..];
        let attribute = leading_attribute(rest);
        let exception = ["allow(", "expect("].iter().any(|word| {
            attribute.contains(&format!("[{word}"))
                || (attribute.contains("[cfg_attr(") && attribute.contains(&format!(" {word}")))
        });
        if exception && !attribute.contains("reason = ") {
            violations.push(format!("line {line}: lint exception has no reason"));
        }
        rest = &rest[1..];
    }
    violations
}

/// The attribute that `text` starts with, up to its closing bracket.
fn leading_attribute(text: &str) -> &str {
    let mut depth = 0_usize;
    for (index, c) in text.char_indices() {
        match c {
            '[' => depth += 1,
            ']' if depth == 1 => return &text[..index],
            ']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    text
}

fn top_readme(readme: &str) -> Vec<String> {
    let missing = COMMANDS.iter().filter(|command| !readme.contains(**command));
    missing.map(|command| format!("README.md does not show `{command}`")).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn strings(names: &[&str]) -> Vec<String> {
        names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn path_attribute_leaving_crate_is_rejected() {
        let workspace = Workspace::load().unwrap();
        for dir in ["crates/kv", "crates/consistency/parts/objects"] {
            let file = format!("{dir}/tests/long/main.rs");
            let count =
                |path| foreign_paths(&workspace, &file, &format!("#[path = \"{path}\"]")).len();
            assert_eq!([count("../../src/a.rs"), count("../../../b/tests/a.rs")], [0, 1], "{dir}");
        }
    }

    #[test]
    fn misplaced_crate_is_rejected() {
        let workspace = Workspace::load().unwrap();
        let is_accepted = |name: &str, parent: &str| {
            let mut package = workspace.require(name).unwrap().clone();
            package.manifest_path = workspace.root.join(format!("{parent}/{name}/Cargo.toml"));
            misplacement(&workspace, &package).is_none()
        };

        assert!(is_accepted("clocks", "crates"));
        assert!(!is_accepted("clocks", "crates/consistency/parts"));
        assert!(is_accepted("objects", "crates/consistency/parts"));
        assert!(!is_accepted("objects", "crates"));
        assert!(!is_accepted("objects", "crates/checkers/parts"));
    }

    #[test]
    fn unknown_top_level_entry_is_rejected() {
        let files = ["Cargo.toml", "crates/kv/src/lib.rs", "docs/guide.md", "docs/other.md"];
        let violations = top_level(&strings(&files));
        assert_eq!(violations, ["docs: does not belong on the top level"]);
        assert!(top_level(&strings(&[".ci/run", "README.md", "xtask/src/main.rs"])).is_empty());
    }

    #[test]
    fn missing_file_or_misnamed_directory_is_rejected() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR"));
        let package = |name: &str| Package {
            name: name.to_owned(),
            description: None,
            manifest_path: dir.join("Cargo.toml"),
            dependencies: Vec::new(),
            features: std::collections::BTreeMap::new(),
            targets: Vec::new(),
            publish: Some(Vec::new()),
        };
        let workspace = Workspace::load().unwrap();
        let complete: Vec<_> = MEMBER_FILES.iter().map(|file| format!("xtask/{file}")).collect();
        let found = |files: &[String], name| member(&workspace, files, &package(name)).unwrap();

        assert_eq!(found(&complete, "xtask"), Vec::<String>::new());
        assert_eq!(found(&complete[1..], "xtask"), ["xtask: xtask/LICENSE-APACHE: is missing"]);
        assert_eq!(
            found(&complete, "ytask"),
            ["ytask: the directory must have the package's name"]
        );
    }

    #[test]
    fn manifest_must_be_unpublished_and_inherit_lints() {
        let good = "[package]\n\n[lints]\nworkspace = true\n";
        assert!(manifest_violations(good, Some(&[])).is_empty());
        assert_eq!(manifest_violations(good, None).len(), 1);
        assert_eq!(manifest_violations("[package]\n", Some(&[])).len(), 1);
        assert_eq!(manifest_violations("[package]\n[lints]\nrust = 1", Some(&[])).len(), 1);
    }

    #[test]
    fn sans_io_crate_must_deny_lints() {
        let good = "#![cfg_attr(\n    not(test),\n    deny(clippy::unwrap_used, \
                    clippy::expect_used, clippy::panic),\n)]\n\
                    #![deny(clippy::disallowed_methods, clippy::disallowed_types)]\n";
        assert_eq!(denied_lints(good), Vec::<String>::new());
        assert_eq!(denied_lints(&good.replace(", clippy::panic", "")).len(), 1);
        assert_eq!(denied_lints("").len(), 2);
    }

    #[test]
    fn item_in_lib_rs_is_rejected() {
        assert!(
            lib_rs_violations("mod a;\npub use a::{A};\n#[cfg(test)]\nmod tests;\n").is_empty()
        );
        assert_eq!(lib_rs_violations("mod a;\npub fn f() {}\n").len(), 1);
        assert_eq!(lib_rs_violations("struct S;\n").len(), 1);
    }

    #[test]
    fn forbidden_words_are_reported_with_line() {
        for (word, _) in FORBIDDEN {
            let violations = forbidden_words(&format!("fine\nsee {word}x\n"));
            assert_eq!(violations.len(), 1, "{word}");
            assert!(violations[0].starts_with("line 2"), "{}", violations[0]);
        }
        assert!(forbidden_words("a client session works").is_empty());
    }

    #[test]
    fn incomplete_first_example_is_rejected() {
        let page =
            |code: &str| format!("# A crate\n\n```rust\n{code}```\n\n```rust\nlet x = 1;\n```\n");
        assert_eq!(first_example(&page("#[test]\nfn f() {}\nfn main() {}\n")), None);
        assert_eq!(first_example("no example"), None);
        for code in ["let x = 1;\n", "fn main() {\n# let data = 1;\n}\n"] {
            assert!(first_example(&page(code)).is_some(), "{code}");
        }
    }

    #[test]
    fn reference_to_missing_test_is_rejected() {
        let files = strings(&["crates/a/tests/laws.rs", "crates/b/tests/tls.rs"]);
        let page = "| holds | `tests/laws.rs`; `tests/tls.rs` of `b`; `tests/lost.rs` |";
        let violations = missing_tests("crates/a/", page, &files);
        assert_eq!(violations, ["crates/a/README.md: there is no tests/lost.rs"]);
    }

    #[test]
    fn missing_module_header_is_rejected() {
        assert!(module_header("//! Why.\nfn f() {}").is_none());
        assert!(module_header("#![doc = include_str!(\"../README.md\")]").is_none());
        assert!(module_header("fn f() {}").is_some());
    }

    #[test]
    fn oversized_file_is_rejected() {
        assert!(length(&"x\n".repeat(LINES_MAX)).is_none());
        assert!(length(&"x\n".repeat(LINES_MAX + 1)).is_some());
    }

    #[test]
    fn lint_exception_without_reason_is_rejected() {
        // Build the attributes at run time, so that this file passes the check.
        let attribute = |inner: &str| format!("//! Why.\n#[{inner}]\nfn f() {{}}\n");
        let rejected = [
            attribute("allow(dead_code)"),
            attribute("expect(\n    dead_code\n)"),
            attribute("cfg_attr(test, allow(dead_code))"),
            attribute("derive(Debug)]\n#[expect(dead_code)"),
            attribute("expect(dead_code)").replace("#[", "#!["),
        ];
        for text in rejected {
            assert_eq!(missing_lint_reasons(&text).len(), 1, "{text}");
        }

        let accepted = [
            attribute("allow(dead_code, reason = \"used on one platform\")"),
            attribute("derive(Clone)"),
            attribute("doc = \"expect(1)\""),
        ];
        for text in accepted {
            assert!(missing_lint_reasons(&text).is_empty(), "{text}");
        }
    }

    #[test]
    fn lint_exception_is_reported_with_line() {
        let text = format!("//! Why.\n#[derive(Debug)]\n\n#[{}]\n", "allow(x)");
        assert_eq!(missing_lint_reasons(&text), ["line 4: lint exception has no reason"]);
    }

    #[test]
    fn top_readme_must_show_all_commands() {
        let page = format!("```sh\n{}\n```", COMMANDS.join("\n"));
        assert!(top_readme(&page).is_empty());
        assert_eq!(top_readme(&page.replace("xtask ci", "xtask")).len(), 1);
    }
}
