//! The parser for mutant files. Errors name the file, line, mutant and key.

use std::path::{Component, Path};

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::table::{Expected, Mutant, Test};
use crate::workspace::Package;

const KEYS: &[&str] = &["guard", "file", "find", "replace", "test", "package", "simulator"];
const SIMULATOR_KEYS: &[&str] = &["protocol", "nodes", "seeds"];

/// A data file of the crate `home`.
pub(super) struct Source<'a> {
    /// From the root of the workspace.
    pub(super) name: &'a str,
    pub(super) text: &'a str,
    /// The directory of `home`, relative to the workspace root.
    pub(super) folder: &'a str,
    pub(super) home: &'a Package,
    pub(super) packages: &'a [Package],
}

impl Source<'_> {
    /// The mutants in the order of the file, and an error for each that cannot be read.
    pub(super) fn mutants(&self) -> (Vec<Mutant>, Vec<String>) {
        // One syntax error causes others, so only the first is shown.
        let file = match DeTable::parse(self.text) {
            Ok(file) => file,
            Err(error) => return (Vec::new(), vec![self.refused(&error)]),
        };
        let mut entries: Vec<_> = file.get_ref().iter().collect();
        entries.sort_by_key(|(name, _)| name.span().start);
        let mut mutants = Vec::new();
        let mut errors = Vec::new();
        for (name, value) in entries {
            match self.mutant(name.get_ref(), name.span().start, value) {
                Ok(mutant) => mutants.push(mutant),
                Err(error) => errors.push(error),
            }
        }
        (mutants, errors)
    }

    /// Adds the offending text, which the TOML parser's message omits.
    fn refused(&self, error: &toml::de::Error) -> String {
        let at = error.span().unwrap_or_default().start;
        let before = self.text.get(..at).unwrap_or_default();
        let start = before.rfind('\n').map_or(0, |end| end + 1);
        let line = self.text[start..].lines().next().unwrap_or_default();
        format!("{}: {}: `{line}`", self.place(at), error.message())
    }

    fn mutant(
        &self,
        name: &str,
        at: usize,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Mutant, String> {
        let place = self.place(at);
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if !name.chars().all(is_plain) {
            return Err(format!(
                "{place}: {name}: a name has lower-case letters, digits and hyphens"
            ));
        }
        let fields = Fields::of(self, name.to_owned(), at, value, KEYS)?;
        let file = fields.text("file")?;
        let is_inside = |part: Component<'_>| matches!(part, Component::Normal(_));
        if !Path::new(file).components().all(is_inside) {
            return Err(fields.wrong("file", "expected a relative path inside the crate"));
        }
        let package = match fields.table.contains_key("package") {
            true => {
                let name = fields.text("package")?;
                let package = self.packages.iter().find(|package| package.name == name);
                package.ok_or_else(|| fields.wrong("package", "there is no such package"))?
            }
            false => self.home,
        };
        let test = Test::of(package, fields.text("test")?);
        Ok(Mutant {
            place,
            name: name.to_owned(),
            guard: fields.text("guard")?.to_owned(),
            file: format!("{}/{file}", self.folder),
            find: fields.text("find")?.to_owned(),
            replace: fields.any_text("replace")?.to_owned(),
            killed_by: test.map_err(|error| fields.wrong("test", &error))?,
            simulator: fields.simulator()?,
        })
    }

    /// File and line of a byte.
    fn place(&self, at: usize) -> String {
        let before = self.text.bytes().take(at);
        let line = 1 + before.filter(|byte| *byte == b'\n').count();
        format!("{}:{line}", self.name)
    }
}

/// A table whose keys are known.
struct Fields<'a> {
    source: &'a Source<'a>,
    /// The mutant, and the key whose value the table is.
    path: String,
    at: usize,
    table: &'a DeTable<'a>,
}

impl<'a> Fields<'a> {
    fn of(
        source: &'a Source<'a>,
        path: String,
        at: usize,
        value: &'a Spanned<DeValue<'a>>,
        keys: &[&str],
    ) -> Result<Self, String> {
        let Some(table) = value.get_ref().as_table() else {
            let place = source.place(at);
            return Err(format!("{place}: {path}: expected a table"));
        };
        let unknown = table.keys().find(|key| !keys.contains(&key.get_ref().as_ref()));
        if let Some(key) = unknown {
            return Err(format!(
                "{}: {path}: there is no key `{}`: the keys are {}",
                source.place(key.span().start),
                key.get_ref(),
                keys.join(", ")
            ));
        }
        Ok(Self { source, path, at, table })
    }

    /// An error about the value of `key`, or about its absence.
    fn wrong(&self, key: &str, message: &str) -> String {
        let at = self.table.get(key).map_or(self.at, |value| value.span().start);
        format!("{}: {}: {key}: {message}", self.source.place(at), self.path)
    }

    fn get(&self, key: &str) -> Result<&DeValue<'a>, String> {
        let value = self.table.get(key).map(Spanned::get_ref);
        value.ok_or_else(|| self.wrong(key, "this key is missing"))
    }

    fn any_text(&self, key: &str) -> Result<&str, String> {
        let text = self.get(key)?.as_str();
        text.ok_or_else(|| self.wrong(key, "expected a string"))
    }

    fn text(&self, key: &str) -> Result<&str, String> {
        match self.any_text(key)? {
            "" => Err(self.wrong(key, "expected a non-empty string")),
            text => Ok(text),
        }
    }

    fn count(&self, key: &str) -> Result<u64, String> {
        let number = self.get(key)?.as_integer();
        let number = number.and_then(|n| u64::from_str_radix(n.as_str(), n.radix()).ok());
        let count = number.filter(|count| *count > 0);
        count.ok_or_else(|| self.wrong(key, "expected a positive integer"))
    }

    fn simulator(&self) -> Result<Option<Expected>, String> {
        let Some(value) = self.table.get("simulator") else {
            return Ok(None);
        };
        let path = format!("{}: simulator", self.path);
        let fields = Fields::of(self.source, path, value.span().start, value, SIMULATOR_KEYS)?;
        Ok(Some(Expected {
            protocol: fields.text("protocol")?.to_owned(),
            nodes: fields.count("nodes")?,
            seeds_max: fields.count("seeds")?,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::table::{Place, package};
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
            folder: "crates/a",
            home: &packages[0],
            packages: &packages,
        };
        source.mutants()
    }

    /// Changes the good file once. The only error begins with this line, and mentions the rest.
    #[track_caller]
    fn refused(find: &str, replace: &str, line: usize, mentioned: &[&str]) {
        assert!(GOOD.contains(find), "{find}");
        let (_, errors) = read(&GOOD.replacen(find, replace, 1));
        let [error] = errors.as_slice() else {
            panic!("not one error: {errors:#?}");
        };
        let place = format!("crates/a/tests/mutants.toml:{line}: ");
        assert!(error.starts_with(&place), "{error}");
        for word in mentioned {
            assert!(error.contains(word), "{word:?} is not in {error}");
        }
    }

    #[test]
    fn mutants_keep_the_order_of_the_file_and_their_texts() {
        let (mutants, errors) = read(GOOD);
        assert_eq!(errors, Vec::<String>::new());
        let [first, second] = mutants.as_slice() else {
            panic!("{mutants:#?}");
        };
        assert_eq!(first.name, "votes-twice");
        assert_eq!(first.place, "crates/a/tests/mutants.toml:2");
        assert_eq!(first.file, "crates/a/src/vote.rs");
        assert_eq!(first.find, "    if self.has_voted() {\n");
        assert_eq!(first.replace, "");
        assert_eq!(first.killed_by.place, Place::File("main".to_owned()));
        let expected = first.simulator.as_ref().unwrap().to_string();
        assert_eq!(expected, "raft, 5 nodes, 2000 seeds");
        assert_eq!(second.name, "asks-nobody");
        assert_eq!(second.killed_by.package, "other");
        assert_eq!(second.killed_by.place, Place::Program);
        assert!(second.simulator.is_none());
    }

    #[test]
    fn a_misspelt_key_is_named_with_all_that_there_are() {
        refused("find =", "fnd =", 5, &["votes-twice", "`fnd`", "guard, file, find"]);
        refused("nodes =", "node =", 10, &["votes-twice: simulator", "`node`", "nodes"]);
    }

    #[test]
    fn a_missing_key_is_named() {
        refused("guard = \"one vote a term\"\n", "", 2, &["votes-twice: guard: ", "missing"]);
        refused(", seeds = 2_000", "", 10, &["simulator: seeds: ", "missing"]);
    }

    #[test]
    fn a_name_that_stands_twice_is_refused() {
        refused("[asks-nobody]", "[votes-twice]", 12, &["duplicate", "votes-twice"]);
        refused("[asks-nobody]", "[Asks_Nobody]", 12, &["Asks_Nobody", "lower-case"]);
    }

    #[test]
    fn a_value_of_the_wrong_kind_is_refused() {
        refused("\"one vote a term\"", "7", 3, &["votes-twice: guard", "a string"]);
        refused("\"one vote a term\"", "\"\"", 3, &["votes-twice: guard", "non-empty"]);
        refused("2_000", "0", 10, &["simulator: seeds", "positive integer"]);
        refused("2_000", "\"many\"", 10, &["simulator: seeds", "positive integer"]);
        refused("{ protocol = \"raft\", nodes = 5, seeds = 2_000 }", "true", 10, &["a table"]);
        refused("\n[votes-twice]", "votes = 1\n[votes-twice]", 1, &["votes", "a table"]);
    }

    #[test]
    fn a_package_that_does_not_exist_is_refused() {
        refused("\"other\"", "\"another\"", 18, &["asks-nobody: package", "no such package"]);
    }

    #[test]
    fn a_file_outside_the_crate_is_refused() {
        for path in ["../b/src/vote.rs", "/vote.rs"] {
            refused("src/vote.rs", path, 4, &["votes-twice: file", "inside the crate"]);
        }
    }

    #[test]
    fn text_that_is_not_toml_is_refused_at_its_line() {
        refused("[asks-nobody]", "[asks-nobody", 12, &["asks-nobody"]);
        refused("'if false {'", "if false {", 16, &["if false"]);
    }
}
