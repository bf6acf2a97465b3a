//! Mutant definitions: the source change, and the test that must detect it.

use std::fmt;
use std::path::PathBuf;

use serde::Deserialize;

use crate::ci::PROGRAMS;
use crate::workspace::Package;
use crate::workspace::SHARED_FEATURES;

/// A small change that removes one safety check.
#[derive(Debug)]
pub(super) struct Mutant {
    /// The file and line of the definition.
    pub(super) location: String,
    /// Lower-case words with hyphens.
    pub(super) name: String,
    /// The safety rule that the mutant violates, with its source.
    pub(super) guard: String,
    /// One or more edits. The first is in the mutant's own crate.
    pub(super) edits: Vec<Edit>,
    /// The test that detects the mutant, or `None` if only the campaign does.
    pub(super) killed_by: Option<Test>,
    /// The campaign that detects the mutant, if any.
    pub(super) simulator: Option<ExpectedDetection>,
}

/// A replacement of text that occurs once in its file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table")]
pub(super) struct Edit {
    /// The path, relative to the workspace root.
    pub(super) file: String,
    pub(super) find: String,
    pub(super) replace: String,
}

/// A simulation campaign that must report a violation within `seeds_max` seeds.
#[derive(Debug)]
pub(super) struct ExpectedDetection {
    pub(super) protocol: String,
    pub(super) nodes: u64,
    pub(super) seeds_max: u64,
}

/// The test that must fail.
#[derive(Debug)]
pub(super) struct Test {
    pub(super) package: String,
    /// The package's directory.
    pub(super) dir: PathBuf,
    pub(super) binary: TestBinary,
    /// The name as the test binary prints it.
    pub(super) name: String,
}

/// One of a package's test binaries.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum TestBinary {
    Lib,
    Program,
    /// An integration test in `tests/`.
    File(String),
}

impl Test {
    /// Resolves a test path to its binary. A path with a `tests` module is a unit test. Any other
    /// path begins with the name of its test binary. That name may be omitted if the binary is the
    /// package's only ordinary integration test.
    pub(super) fn of(package: &Package, path: &str) -> Result<Self, String> {
        let test = |binary, name: &str| Self {
            package: package.name.clone(),
            dir: package.dir().to_owned(),
            binary,
            name: name.to_owned(),
        };

        let (modules, _) = path.rsplit_once("::").unwrap_or_default();
        if modules.split("::").any(|module| module == "tests") {
            let binary = match package.library() {
                Some(_) => TestBinary::Lib,
                None => TestBinary::Program,
            };
            return Ok(test(binary, path));
        }

        let targets = package.targets.iter();
        let programs: Vec<_> = targets.filter(|target| target.is_test()).collect();
        let is_program = |name: &str| programs.iter().any(|program| program.name == name);
        let named = path.split_once("::").filter(|(program, _)| is_program(program));
        let ordinary = programs.iter().filter(|program| program.test);
        let ordinary: Vec<&str> = ordinary.map(|program| program.name.as_str()).collect();
        match (named, ordinary.as_slice()) {
            (Some((program, name)), _) => Ok(test(TestBinary::File(program.to_owned()), name)),
            (None, [only]) => Ok(test(TestBinary::File((*only).to_owned()), path)),
            (None, []) => Err(format!("{} has no test binary", package.name)),
            (None, _) => Err(format!(
                "{path:?} must begin with a test binary of {}: {}",
                package.name,
                ordinary.join(", ")
            )),
        }
    }
}

impl TestBinary {
    /// The cargo arguments that select this binary and its profile.
    pub(super) fn arguments(&self) -> Vec<&str> {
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

    /// The argument that enables all features of the binary's package. Unoptimized builds share
    /// their dependencies between packages; an optimized one would only gain dependencies.
    pub(super) fn features(&self) -> &'static str {
        if self.arguments().contains(&"--profile") { "--all-features" } else { SHARED_FEATURES }
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { package, name, .. } = self;
        match &self.binary {
            TestBinary::Lib | TestBinary::Program => write!(f, "{package} {name}"),
            TestBinary::File(file) => write!(f, "{package} tests/{file} {name}"),
        }
    }
}

impl fmt::Display for ExpectedDetection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, nodes, seeds_max } = self;
        write!(f, "{protocol}, {nodes} nodes, {seeds_max} seeds")
    }
}

/// Creates a package with one target of `kind`, and the given test binaries.
#[cfg(test)]
pub(super) fn package(name: &str, kind: &str, programs: &[&str]) -> Package {
    let target = |kind: &str, name: &str| {
        let test = PROGRAMS.iter().all(|(program, _)| *program != name);
        let json =
            serde_json::json!({"name": name, "kind": [kind], "src_path": "main.rs", "test": test});
        serde_json::from_value(json).unwrap()
    };
    let programs = programs.iter().map(|program| target("test", program));
    Package {
        name: name.to_owned(),
        description: None,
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

    fn resolve(package: &Package, path: &str) -> (TestBinary, String) {
        let test = Test::of(package, path).unwrap();
        (test.binary, test.name)
    }

    #[test]
    fn unprefixed_path_resolves_to_only_binary() {
        let one = package("a", "lib", &["main"]);
        let main = || TestBinary::File("main".to_owned());
        assert_eq!(resolve(&one, "laws::hold"), (main(), "laws::hold".to_owned()));
        assert_eq!(resolve(&one, "main::hold"), (main(), "hold".to_owned()));
    }

    #[test]
    fn multiple_binaries_require_prefix() {
        let two = package("a", "lib", &["laws", "traps"]);
        let laws = TestBinary::File("laws".to_owned());
        assert_eq!(resolve(&two, "laws::deep::hold"), (laws, "deep::hold".to_owned()));
        let error = Test::of(&two, "deep::hold").unwrap_err();
        assert!(error.contains("laws, traps"), "{error}");
        assert!(Test::of(&package("a", "lib", &[]), "laws::hold").is_err());
    }

    #[test]
    fn long_test_uses_long_profile() {
        let package = package("a", "lib", &["behaviour", "long"]);
        let (behaviour, _) = resolve(&package, "laws::hold");
        assert_eq!(behaviour.arguments(), ["--test", "behaviour"]);
        let (long, name) = resolve(&package, "long::random::five_nodes");
        assert_eq!(name, "random::five_nodes");
        assert_eq!(long.arguments(), ["--test", "long", "--profile", "long"]);
    }

    #[test]
    fn unit_test_resolves_to_lib_or_bin() {
        let path = "parse::tests::of_text";
        let library = package("a", "lib", &["laws"]);
        assert_eq!(resolve(&library, path), (TestBinary::Lib, path.to_owned()));
        let program = package("a", "bin", &[]);
        assert_eq!(resolve(&program, path), (TestBinary::Program, path.to_owned()));
    }
}
