//! Link checker: Markdown links must work on a git host, and in rustdoc if a crate includes the
//! page.
//!
//! Rustdoc cannot follow a relative path. A page that it shows therefore uses reference links for
//! relative targets, and the including Rust file defines each label first, which takes precedence.

use std::collections::BTreeMap;

use crate::markdown::{Link, anchors, local_links};
use crate::workspace::Workspace;

/// The text of each file by its path from the root. Binary files are empty.
pub(super) type Texts = BTreeMap<String, String>;

pub(super) fn check(workspace: &Workspace, texts: &Texts) -> Vec<String> {
    let mut failures = Vec::new();
    for (name, text) in texts.iter().filter(|(name, _)| name.ends_with(".md")) {
        let includers = includers(workspace, name, texts);
        for link in local_links(text) {
            let in_rustdoc = || includers.iter().find_map(|it| in_rustdoc(&link, it, texts));
            if let Some(failure) = on_git_host(&link, name, texts).or_else(in_rustdoc) {
                failures.push(format!("{name}: line {}: {} {failure}", link.line, link.target));
            }
        }
    }
    failures
}

fn on_git_host(link: &Link, page: &str, texts: &Texts) -> Option<&'static str> {
    let (path, anchor) = link.target.split_once('#').unwrap_or((&link.target, ""));
    let path = if path.is_empty() { page.to_owned() } else { resolve(page, path) };
    let directory = if path.is_empty() { String::new() } else { format!("{path}/") };
    if !texts.contains_key(&path) && texts.keys().all(|name| !name.starts_with(&directory)) {
        return Some("does not exist");
    }
    let text = texts.get(&path).or_else(|| texts.get(&format!("{directory}README.md")));
    let has_anchor = text.is_some_and(|text| anchors(text).any(|own| own == anchor));
    (!anchor.is_empty() && !has_anchor).then_some("has no such heading")
}

fn in_rustdoc(link: &Link, includer: &str, texts: &Texts) -> Option<&'static str> {
    let defines = |name: &str| {
        let text = link.label.as_ref().zip(texts.get(name));
        text.is_some_and(|(label, text)| text.contains(&format!("[{label}]: ")))
    };
    let is_overridden = defines(includer)
        || included(includer, texts).any(|name| !name.ends_with(".md") && defines(&name));
    (!link.target.starts_with('#') && !is_overridden)
        .then_some("is broken in rustdoc: use a reference link that the Rust file defines first")
}

/// The Rust files of a page's crate that include it as documentation. The tools outside `crates`
/// have no rustdoc for users.
fn includers<'a>(workspace: &Workspace, page: &str, texts: &'a Texts) -> Vec<&'a str> {
    let Some(package) = workspace.package_of(page).filter(|_| page.starts_with("crates/")) else {
        return Vec::new();
    };

    let dir = format!("{}/src/", workspace.relative_dir(package));
    let sources = texts.keys().filter(|name| name.starts_with(&dir) && name.ends_with(".rs"));
    let includes = |name: &&String| included(name, texts).any(|path| path == page);
    sources.filter(includes).map(String::as_str).collect()
}

fn included<'a>(source: &'a str, texts: &'a Texts) -> impl Iterator<Item = String> + 'a {
    let calls = texts[source].split("doc = include_str!(\"").skip(1);
    calls.filter_map(move |rest| Some(resolve(source, rest.split_once('"')?.0)))
}

/// Resolves a path relative to `file` into a path from the repository root.
pub(crate) fn resolve(file: &str, relative: &str) -> String {
    let mut parts: Vec<&str> = file.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "" | "." => {}
            ".." if !parts.is_empty() => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failures(readme: &str, library: &str) -> Vec<String> {
        let files = [
            ("crates/kv/README.md", readme),
            ("crates/kv/docs/guide.md", "# Guide\n## The `Log`, in short\n"),
            ("crates/kv/src/lib.rs", library),
            ("crates/b/README.md", "# B\n"),
        ];
        check_files(&files)
    }

    fn check_files(files: &[(&str, &str)]) -> Vec<String> {
        let texts = files.iter().map(|(name, text)| (name.to_string(), text.to_string()));
        check(&Workspace::load().unwrap(), &texts.collect())
    }

    #[test]
    fn missing_file_or_heading_is_reported() {
        let good = "# A\n[x](docs/guide.md#the-log-in-short) [y](../b#b) [z](#a) `a[0](b)`\n";
        assert_eq!(failures(good, ""), Vec::<String>::new());
        assert_eq!(
            failures("[x](docs/gide.md)\n\n[y]: ../b#c\n[z](https://example.org/a)", ""),
            [
                "crates/kv/README.md: line 1: docs/gide.md does not exist",
                "crates/kv/README.md: line 3: ../b#c has no such heading"
            ]
        );
    }

    #[test]
    fn relative_link_in_rustdoc_requires_override() {
        let include = "#![doc = include_str!(\"../README.md\")]";
        let overridden = format!("//! [guide]: crate::docs::guide\n{include}");
        assert_eq!(failures("[guide]: docs/guide.md", &overridden), Vec::<String>::new());
        assert_eq!(failures("[guide]: docs/guide.md", include).len(), 1);
        assert_eq!(failures("[guide](docs/guide.md)", &overridden).len(), 1);
    }

    #[test]
    fn rustdoc_links_of_nested_crate_are_checked() {
        let failures = check_files(&[
            ("crates/consistency/parts/objects/README.md", "[source](src/lib.rs)"),
            (
                "crates/consistency/parts/objects/src/lib.rs",
                "#![doc = include_str!(\"../README.md\")]",
            ),
        ]);
        assert_eq!(failures.len(), 1);
        assert!(failures[0].contains("is broken in rustdoc"), "{failures:?}");
    }
}
