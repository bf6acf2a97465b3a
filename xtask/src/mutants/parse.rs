//! The parser for mutant files. Errors name the file and the line.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::{Component, Path};

use serde::Deserialize;
use toml::Spanned;

use super::table::{Edit, ExpectedDetection, Mutant, Test};
use crate::workspace::Package;

/// A mutant as it is written. `xtask/README.md` explains the keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table")]
struct Entry {
    guard: Spanned<String>,
    file: Spanned<String>,
    find: Spanned<String>,
    replace: String,
    #[serde(default)]
    also: Vec<Edit>,
    test: Option<Spanned<String>>,
    package: Option<Spanned<String>>,
    simulator: Option<Simulation>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table")]
struct Simulation {
    protocol: String,
    nodes: NonZeroU64,
    seeds: NonZeroU64,
}

/// A mutant file of the crate `owner`.
pub(super) struct Source<'a> {
    /// The path, relative to the workspace root.
    pub(super) name: &'a str,
    pub(super) text: &'a str,
    /// The directory of `owner`, relative to the workspace root.
    pub(super) dir: &'a str,
    pub(super) owner: &'a Package,
    pub(super) packages: &'a [Package],
}

impl Source<'_> {
    /// The mutants in the order of the file, and an error for each that cannot be read.
    pub(super) fn mutants(&self) -> (Vec<Mutant>, Vec<String>) {
        let entries: BTreeMap<Spanned<String>, Entry> = match toml::from_str(self.text) {
            Ok(entries) => entries,
            Err(error) => return (Vec::new(), vec![self.toml_error(&error)]),
        };
        let mut entries: Vec<_> = entries.into_iter().collect();
        entries.sort_by_key(|(name, _)| name.span().start);

        let mut mutants = Vec::new();
        let mut errors = Vec::new();
        for (name, entry) in entries {
            match self.mutant(&name, entry) {
                Ok(mutant) => mutants.push(mutant),
                Err(error) => errors.push(error),
            }
        }
        (mutants, errors)
    }

    /// Adds the offending text, which the TOML parser's message omits.
    fn toml_error(&self, error: &toml::de::Error) -> String {
        let offset = error.span().unwrap_or_default().start;
        let before = self.text.get(..offset).unwrap_or_default();
        let start = before.rfind('\n').map_or(0, |end| end + 1);
        let line = self.text[start..].lines().next().unwrap_or_default();
        format!("{}: {}: `{line}`", self.location(offset), error.message())
    }

    fn mutant(&self, name: &Spanned<String>, entry: Entry) -> Result<Mutant, String> {
        let invalid = |key: &str, value: &Spanned<String>, message: &str| {
            format!("{}: {name}: {key}: {message}", self.location(value.span().start))
        };

        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if !name.get_ref().chars().all(is_plain) {
            return Err(invalid("name", name, "expected lower-case letters, digits and hyphens"));
        }
        for (key, text) in [("guard", &entry.guard), ("file", &entry.file), ("find", &entry.find)] {
            if text.get_ref().is_empty() {
                return Err(invalid(key, text, "expected a non-empty string"));
            }
        }
        let is_inside = |part: Component<'_>| matches!(part, Component::Normal(_));
        if !Path::new(entry.file.get_ref()).components().all(is_inside) {
            return Err(invalid("file", &entry.file, "expected a relative path inside the crate"));
        }

        let package = match &entry.package {
            None => self.owner,
            Some(wanted) => {
                let found = self.packages.iter().find(|it| it.name == *wanted.get_ref());
                found.ok_or_else(|| invalid("package", wanted, "there is no such package"))?
            }
        };
        let resolve = |path: &Spanned<String>| {
            Test::of(package, path.get_ref()).map_err(|error| invalid("test", path, &error))
        };
        let killed_by = entry.test.as_ref().map(resolve).transpose()?;
        if killed_by.is_none() && entry.simulator.is_none() {
            return Err(invalid("test", name, "expected a `test`, a `simulator`, or both"));
        }

        let file = format!("{}/{}", self.dir, entry.file.get_ref());
        let first = Edit { file, find: entry.find.into_inner(), replace: entry.replace };
        Ok(Mutant {
            location: self.location(name.span().start),
            name: name.get_ref().clone(),
            guard: entry.guard.into_inner(),
            edits: [first].into_iter().chain(entry.also).collect(),
            killed_by,
            simulator: entry.simulator.map(|simulation| ExpectedDetection {
                protocol: simulation.protocol,
                nodes: simulation.nodes.get(),
                seeds_max: simulation.seeds.get(),
            }),
        })
    }

    /// Formats the file name and line number of a byte offset.
    fn location(&self, offset: usize) -> String {
        let before = self.text.bytes().take(offset);
        let line = 1 + before.filter(|byte| *byte == b'\n').count();
        format!("{}:{line}", self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::super::table::{TestBinary, package};
    use super::*;

    const GOOD: &str = r#"
[votes-twice]
guard = "one vote a term"
file = "src/vote.rs"
find = '''
    if self.has_voted() {
'''
replace = ""
test = "paper::one_vote"
simulator = { protocol = "raft", nodes = 5, seeds = 2_000 }

[asks-nobody]
guard = "a majority decides"
file = "src/vote.rs"
find = 'if votes < majority {'
replace = 'if false {'
test = "parse::tests::of_text"
package = "other"
"#;

    fn read(text: &str) -> (Vec<Mutant>, Vec<String>) {
        let packages = [package("a", "lib", &["main"]), package("other", "bin", &[])];
        let source = Source {
            name: "crates/a/tests/mutants.toml",
            text,
            dir: "crates/a",
            owner: &packages[0],
            packages: &packages,
        };
        source.mutants()
    }

    /// Applies one replacement to [`GOOD`], and asserts that it causes exactly one error, at
    /// `line`, which contains all of `mentioned`.
    #[track_caller]
    fn assert_rejected(find: &str, replace: &str, line: usize, mentioned: &[&str]) {
        assert!(GOOD.contains(find), "{find}");
        let (_, errors) = read(&GOOD.replacen(find, replace, 1));
        let [error] = errors.as_slice() else {
            panic!("expected exactly one error: {errors:#?}");
        };
        let location = format!("crates/a/tests/mutants.toml:{line}: ");
        assert!(error.starts_with(&location), "{error}");
        for word in mentioned {
            assert!(error.contains(word), "{word:?} is not in {error}");
        }
    }

    #[test]
    fn further_edits_follow_the_first() {
        let also = r#"also = [{ file = "crates/b/src/lib.rs", find = "a", replace = "b" }]"#;
        let (mutants, _) = read(&format!("{GOOD}{also}"));
        let files: Vec<&str> = mutants[1].edits.iter().map(|edit| edit.file.as_str()).collect();
        assert_eq!(files, ["crates/a/src/vote.rs", "crates/b/src/lib.rs"]);
    }

    #[test]
    fn valid_file_parses_in_order() {
        let (mutants, errors) = read(GOOD);
        assert_eq!(errors, Vec::<String>::new());
        let [first, second] = mutants.as_slice() else {
            panic!("{mutants:#?}");
        };

        assert_eq!(first.name, "votes-twice");
        assert_eq!(first.location, "crates/a/tests/mutants.toml:2");
        assert_eq!(first.edits[0].file, "crates/a/src/vote.rs");
        assert_eq!(first.edits[0].find, "    if self.has_voted() {\n");
        assert_eq!(first.edits[0].replace, "");
        assert_eq!(first.killed_by.as_ref().unwrap().binary, TestBinary::File("main".to_owned()));
        let expected = first.simulator.as_ref().unwrap().to_string();
        assert_eq!(expected, "raft, 5 nodes, 2000 seeds");

        assert_eq!(second.name, "asks-nobody");
        let test = second.killed_by.as_ref().unwrap();
        assert_eq!(test.package, "other");
        assert_eq!(test.binary, TestBinary::Program);
        assert!(second.simulator.is_none());
    }

    #[test]
    fn unknown_key_error_lists_valid_keys() {
        assert_rejected("find =", "fnd =", 5, &["`fnd`", "`guard`, `file`, `find`"]);
        assert_rejected("nodes =", "node =", 10, &["`node`", "`nodes`"]);
    }

    #[test]
    fn missing_key_is_reported() {
        assert_rejected(
            "guard = \"one vote a term\"\n",
            "",
            2,
            &["votes-twice", "missing field `guard`"],
        );
        assert_rejected(", seeds = 2_000", "", 10, &["missing field `seeds`"]);
    }

    #[test]
    fn mutant_requires_test_or_campaign() {
        let (mutants, errors) = read(&GOOD.replace("test = \"paper::one_vote\"\n", ""));
        assert_eq!(errors, Vec::<String>::new());
        assert!(mutants[0].killed_by.is_none());

        assert_rejected(
            "test = \"parse::tests::of_text\"\n",
            "",
            12,
            &["asks-nobody", "`simulator`"],
        );
    }

    #[test]
    fn duplicate_or_invalid_name_is_rejected() {
        assert_rejected("[asks-nobody]", "[votes-twice]", 12, &["duplicate", "votes-twice"]);
        assert_rejected("[asks-nobody]", "[Asks_Nobody]", 12, &["Asks_Nobody", "lower-case"]);
    }

    #[test]
    fn invalid_value_is_rejected() {
        assert_rejected("\"one vote a term\"", "7", 3, &["guard = 7", "a string"]);
        assert_rejected("\"one vote a term\"", "\"\"", 3, &["votes-twice: guard", "non-empty"]);
        assert_rejected("2_000", "0", 10, &["seeds = ", "nonzero"]);
        assert_rejected("2_000", "\"many\"", 10, &["seeds = ", "nonzero"]);
        assert_rejected(
            "{ protocol = \"raft\", nodes = 5, seeds = 2_000 }",
            "true",
            10,
            &["a table"],
        );
        assert_rejected("\n[votes-twice]", "votes = 1\n[votes-twice]", 1, &["votes", "a table"]);
    }

    #[test]
    fn unknown_package_is_rejected() {
        assert_rejected(
            "\"other\"",
            "\"another\"",
            18,
            &["asks-nobody: package", "no such package"],
        );
    }

    #[test]
    fn file_outside_crate_is_rejected() {
        for path in ["../b/src/vote.rs", "/vote.rs"] {
            assert_rejected("src/vote.rs", path, 4, &["votes-twice: file", "inside the crate"]);
        }
    }

    #[test]
    fn syntax_error_reports_its_line() {
        assert_rejected("[asks-nobody]", "[asks-nobody", 12, &["asks-nobody"]);
        assert_rejected("'if false {'", "if false {", 16, &["if false"]);
    }
}
