//! Mutant definitions: the source change, and the test that must detect it.

use std::fmt;
use std::path::PathBuf;

use serde::Deserialize;

use crate::ci::PROGRAMS;
use crate::workspace::Package;

/// A small change that removes one safety check.
#[derive(Debug)]
pub(super) struct Mutant {
    /// File and line of its data.
    pub(super) place: String,
    /// Lower-case words with hyphens.
    pub(super) name: String,
    /// The rule that no longer holds, with its source.
    pub(super) guard: String,
    /// At least one. The first is in the mutant's own crate.
    pub(super) edits: Vec<Edit>,
    /// Absent where only the campaign finds it.
    pub(super) killed_by: Option<Test>,
    /// Absent where no campaign finds it.
    pub(super) simulator: Option<Expected>,
}

/// A replacement of text that occurs once in its file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table")]
pub(super) struct Edit {
    /// From the root of the workspace.
    pub(super) file: String,
    pub(super) find: String,
    pub(super) replace: String,
}

/// A campaign reports a violation within this many seeds.
#[derive(Debug)]
pub(super) struct Expected {
    pub(super) protocol: String,
    pub(super) nodes: u64,
    pub(super) seeds_max: u64,
}

/// The test that must fail.
#[derive(Debug)]
pub(super) struct Test {
    pub(super) package: String,
    /// The package's directory.
    pub(super) folder: PathBuf,
    pub(super) place: Place,
    /// The name as the test binary prints it.
    pub(super) name: String,
}

/// One of a package's test binaries.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Place {
    Lib,
    Program,
    /// An integration test in `tests/`.
    File(String),
}

impl Test {
    /// Resolves a test path to its binary. A path with a `tests` module is a unit test. Any other
    /// path may begin with the name of its binary, and must do so unless that is the package's only
    /// ordinary integration test.
    pub(super) fn of(package: &Package, path: &str) -> Result<Self, String> {
        let test = |place, name: &str| Self {
            package: package.name.clone(),
            folder: package.folder().to_owned(),
            place,
            name: name.to_owned(),
        };
        let (modules, _) = path.rsplit_once("::").unwrap_or_default();
        if modules.split("::").any(|module| module == "tests") {
            let place = match package.library() {
                Some(_) => Place::Lib,
                None => Place::Program,
            };
            return Ok(test(place, path));
        }
        let targets = package.targets.iter();
        let programs: Vec<_> =
            targets.filter(|target| target.kind.iter().any(|kind| kind == "test")).collect();
        let is_program = |name: &str| programs.iter().any(|program| program.name == name);
        let named = path.split_once("::").filter(|(program, _)| is_program(program));
        let ordinary = programs.iter().filter(|program| program.test);
        let ordinary: Vec<&str> = ordinary.map(|program| program.name.as_str()).collect();
        match (named, ordinary.as_slice()) {
            (Some((program, name)), _) => Ok(test(Place::File(program.to_owned()), name)),
            (None, [only]) => Ok(test(Place::File((*only).to_owned()), path)),
            (None, []) => Err(format!("{} has no test binary", package.name)),
            (None, _) => Err(format!(
                "{path:?} must begin with a test binary of {}: {}",
                package.name,
                ordinary.join(", ")
            )),
        }
    }
}

impl Place {
    /// The cargo arguments that select this binary and its profile.
    pub(super) fn words(&self) -> Vec<&str> {
        match self {
            Self::Lib => vec!["--lib"],
            Self::Program => vec!["--bins"],
            Self::File(name) => {
                let profile = PROGRAMS.iter().find(|(program, _)| program == name);
                let profile = profile.map(|(_, profile)| ["--profile", profile]);
                ["--test", name].into_iter().chain(profile.into_iter().flatten()).collect()
            }
        }
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { package, name, .. } = self;
        match &self.place {
            Place::Lib | Place::Program => write!(f, "{package} {name}"),
            Place::File(file) => write!(f, "{package} tests/{file} {name}"),
        }
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, nodes, seeds_max } = self;
        write!(f, "{protocol}, {nodes} nodes, {seeds_max} seeds")
    }
}

/// A package with a library or a program, and these test programs.
#[cfg(test)]
pub(super) fn package(name: &str, kind: &str, programs: &[&str]) -> Package {
    let target = |kind: &str, name: &str| crate::workspace::Target {
        name: name.to_owned(),
        kind: vec![kind.to_owned()],
        src_path: "main.rs".into(),
        test: PROGRAMS.iter().all(|(program, _)| *program != name),
    };
    let programs = programs.iter().map(|program| target("test", program));
    Package {
        name: name.to_owned(),
        manifest_path: format!("{name}/Cargo.toml").into(),
        dependencies: Vec::new(),
        features: std::collections::BTreeMap::new(),
        targets: [target(kind, name)].into_iter().chain(programs).collect(),
        publish: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(package: &Package, path: &str) -> (Place, String) {
        let test = Test::of(package, path).unwrap();
        (test.place, test.name)
    }

    #[test]
    fn a_path_alone_names_a_test_of_the_only_program() {
        let one = package("a", "lib", &["main"]);
        let main = || Place::File("main".to_owned());
        assert_eq!(place(&one, "laws::hold"), (main(), "laws::hold".to_owned()));
        assert_eq!(place(&one, "main::hold"), (main(), "hold".to_owned()));
    }

    #[test]
    fn one_of_several_programs_is_named() {
        let two = package("a", "lib", &["laws", "traps"]);
        let laws = Place::File("laws".to_owned());
        assert_eq!(place(&two, "laws::deep::hold"), (laws, "deep::hold".to_owned()));
        let error = Test::of(&two, "deep::hold").unwrap_err();
        assert!(error.contains("laws, traps"), "{error}");
        assert!(Test::of(&package("a", "lib", &[]), "laws::hold").is_err());
    }

    #[test]
    fn a_long_test_is_named_with_its_program_and_built_in_its_profile() {
        let package = package("a", "lib", &["behaviour", "long"]);
        let (behaviour, _) = place(&package, "laws::hold");
        assert_eq!(behaviour.words(), ["--test", "behaviour"]);
        let (long, name) = place(&package, "long::random::five_nodes");
        assert_eq!(name, "random::five_nodes");
        assert_eq!(long.words(), ["--test", "long", "--profile", "long"]);
    }

    #[test]
    fn a_module_of_tests_belongs_to_the_library_or_else_to_the_program() {
        let path = "parse::tests::of_text";
        let library = package("a", "lib", &["laws"]);
        assert_eq!(place(&library, path), (Place::Lib, path.to_owned()));
        let program = package("a", "bin", &[]);
        assert_eq!(place(&program, path), (Place::Program, path.to_owned()));
    }
}
