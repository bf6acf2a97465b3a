//! Static validation of mutants: each applies exactly once, and its test exists.
//!
//! The check searches the source text, because building every test takes minutes. The last segment
//! of a test path must be a function. The others, except `tests`, are modules. Only one of them has
//! to match the file, because macros also generate modules.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::apply;
use super::table::{Edit, Mutant, Test, TestBinary};
use crate::workspace::{Workspace, read};

/// Returns an error for each invalid mutant, with its location and the reason.
pub(super) fn validate(workspace: &Workspace, mutants: &[&Mutant]) -> Vec<String> {
    match Sources::of(workspace) {
        Ok(sources) => sources.validate(mutants),
        Err(why) => vec![why],
    }
}

/// Every Rust file of the workspace, with its text.
struct Sources {
    root: PathBuf,
    files: BTreeMap<PathBuf, String>,
}

impl Sources {
    fn of(workspace: &Workspace) -> Result<Self, String> {
        let root = workspace.root.clone();
        let names = workspace.files()?.into_iter();
        let paths = names.filter(|name| name.ends_with(".rs"));
        let paths = paths.map(|name| root.join(name));
        let files = paths.map(|path| read(&path).map(|text| (path, text)));
        let files = files.collect::<Result<_, String>>()?;
        Ok(Self { root, files })
    }

    fn validate(&self, mutants: &[&Mutant]) -> Vec<String> {
        let mut locations = BTreeMap::new();
        let mut errors = Vec::new();
        for mutant in mutants {
            let Mutant { location, name, .. } = mutant;
            let missing_test = mutant.killed_by.as_ref().filter(|test| !self.has_test(test));
            let error = match (locations.insert(name, location), missing_test) {
                (Some(first), _) => Some(format!("its name is taken by {first}")),
                (None, Some(test)) => Some(format!("there is no test {test}")),
                (None, None) => mutant.edits.iter().find_map(|edit| self.check_edit(edit)),
            };
            errors.extend(error.map(|reason| format!("{location}: {name}: {reason}")));
        }
        errors
    }

    fn check_edit(&self, edit: &Edit) -> Option<String> {
        match self.files.get(&self.root.join(&edit.file)) {
            Some(text) => apply::apply(edit, text).err(),
            None => Some(format!("there is no file {}", edit.file)),
        }
    }

    /// Whether the test exists at its path.
    fn has_test(&self, test: &Test) -> bool {
        let (modules, function) = test.name.rsplit_once("::").unwrap_or(("", &test.name));
        let modules = modules.split("::");
        let modules = modules.filter(|module| !["", "tests"].contains(module));
        let (root, file) = match &test.binary {
            TestBinary::Lib | TestBinary::Program => (test.dir.join("src"), None),
            TestBinary::File(name) => (test.dir.join("tests"), Some(name.as_str())),
        };

        // A test at the root of a test binary is in that binary's own file.
        let mut names: Vec<&str> = modules.collect();
        names.extend(file.filter(|_| names.is_empty()));

        let signature = format!("fn {function}(");
        let mut files =
            self.files.range(root.clone()..).take_while(|(path, _)| path.starts_with(&root));
        files.any(|(path, text)| {
            let stem = path.file_stem().unwrap_or_default();
            let parent = path.parent().and_then(Path::file_name);
            // `laws/main.rs` and `laws/tests.rs` belong to the module `laws`, and `laws/deep.rs` to
            // `deep`.
            let is_named_by_dir = ["main", "tests"].iter().any(|name| stem == *name);
            let is_called =
                |name: &str| stem == name || is_named_by_dir && parent == Some(name.as_ref());
            let is_in = |name: &&str| is_called(name) || text.contains(&format!("mod {name} {{"));
            (names.is_empty() || names.iter().any(is_in)) && text.contains(&signature)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::table::package;
    use super::*;

    fn sources(files: &[(&str, &str)]) -> Sources {
        let files = files.iter();
        Sources {
            root: PathBuf::new(),
            files: files.map(|(path, text)| (path.into(), (*text).to_owned())).collect(),
        }
    }

    #[test]
    fn test_lookup_requires_matching_module() {
        let sources = sources(&[
            ("a/tests/laws/main.rs", "fn of_all() {}"),
            ("a/tests/laws/deep.rs", "fn of_one() {}"),
            ("a/src/parse/tests.rs", "fn of_text() {}"),
            ("b/src/parse/tests.rs", "fn of_b() {}"),
        ]);
        let package = package("a", "bin", &["laws"]);
        let has_test = |path| sources.has_test(&Test::of(&package, path).unwrap());
        assert!(has_test("of_all"));
        assert!(has_test("deep::of_one"));
        assert!(has_test("parse::tests::of_text"));
        assert!(!has_test("of_one"));
        assert!(!has_test("other::of_one"));
        assert!(!has_test("deep::of_none"));
        assert!(!has_test("print::tests::of_text"));
        assert!(!has_test("parse::tests::of_b"));
    }

    #[test]
    fn errors_include_location_and_mutant_name() {
        let sources = sources(&[
            ("a/src/vote.rs", "if is_free {} if is_free {} if is_mine {}"),
            ("a/tests/laws.rs", "fn hold() {}"),
        ]);
        let package = package("a", "lib", &["laws"]);
        let mutant = |line: usize, name: &str, file: &str, find: &str, test: &str| Mutant {
            location: format!("mutants.toml:{line}"),
            name: name.to_owned(),
            guard: "a guard".to_owned(),
            edits: vec![Edit {
                file: file.to_owned(),
                find: find.to_owned(),
                replace: String::new(),
            }],
            killed_by: Some(Test::of(&package, test).unwrap()),
            simulator: None,
        };
        let mutants = [
            mutant(1, "good", "a/src/vote.rs", "is_mine", "hold"),
            mutant(2, "good", "a/src/vote.rs", "is_mine", "hold"),
            mutant(3, "twice", "a/src/vote.rs", "is_free", "hold"),
            mutant(4, "absent", "a/src/vote.rs", "is_lost", "hold"),
            mutant(5, "no-file", "a/src/votes.rs", "is_mine", "hold"),
            mutant(6, "no-test", "a/src/vote.rs", "is_mine", "holds"),
        ];

        let mutants: Vec<&Mutant> = mutants.iter().collect();
        let expected = [
            "mutants.toml:2: good: its name is taken by mutants.toml:1",
            "mutants.toml:3: twice: a/src/vote.rs contains `is_free` 2 times, not once",
            "mutants.toml:4: absent: a/src/vote.rs does not contain `is_lost`",
            "mutants.toml:5: no-file: there is no file a/src/votes.rs",
            "mutants.toml:6: no-test: there is no test a tests/laws holds",
        ];
        assert_eq!(sources.validate(&mutants), expected);
    }
}
