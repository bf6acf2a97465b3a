//! Finds the tests that cover a crate from other packages or slow binaries, for `ci --package`.
//!
//! An internal crate is mostly tested through the crate that exposes it. Its mutants name those
//! tests, so no separate list can become outdated.

use std::collections::{BTreeMap, BTreeSet};

use super::files;
use super::table::{Test, TestBinary};
use crate::workspace::{Package, Workspace};

/// Arguments of `cargo test`. They run all ordinary tests of each other package that the mutants
/// of `package` name. Of a slow test binary, they run only the named tests.
pub(crate) fn tests_elsewhere(
    workspace: &Workspace,
    package: &Package,
) -> Result<Vec<Vec<String>>, String> {
    let (mutants, errors) = files::all(workspace);
    if !errors.is_empty() {
        return Err(errors.join("\n"));
    }
    let own = mutants
        .iter()
        .filter(|mutant| mutant.edits.iter().any(|edit| workspace.is_file_of(package, &edit.file)));

    let mut filters = BTreeMap::<Vec<&str>, BTreeSet<&str>>::new();
    let tests = own.filter_map(|mutant| mutant.killed_by.as_ref());
    for test in tests.filter(|test| test.package != package.name || !is_ordinary(workspace, test)) {
        let mut selection = vec!["--package", &test.package, test.binary.features()];
        if is_ordinary(workspace, test) {
            selection.extend(["--tests", "--"]);
            filters.entry(selection).or_default();
        } else {
            selection.extend(test.binary.arguments());
            selection.extend(["--", "--exact", "--include-ignored"]);
            filters.entry(selection).or_default().insert(&test.name);
        }
    }

    let commands = filters.into_iter().map(|(selection, names)| selection.into_iter().chain(names));
    Ok(commands.map(|arguments| arguments.map(str::to_owned).collect()).collect())
}

fn is_ordinary(workspace: &Workspace, test: &Test) -> bool {
    let TestBinary::File(name) = &test.binary else { return true };
    let mut targets = workspace.package(&test.package).into_iter().flat_map(|it| &it.targets);
    targets.any(|target| target.name == *name && target.test)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(name: &str) -> Vec<String> {
        let workspace = Workspace::load().unwrap();
        let commands = tests_elsewhere(&workspace, workspace.package(name).unwrap()).unwrap();
        commands.iter().map(|arguments| arguments.join(" ")).collect()
    }

    #[test]
    fn internal_crate_is_tested_through_its_facade() {
        let [long, ordinary] = commands("consistency-isolation").try_into().unwrap();
        assert_eq!(ordinary, "--package consistency --package=workspace-features --tests --");
        assert!(long.contains("--test long --profile long -- --exact"), "{long}");
        assert!(long.contains("::"), "{long}");
    }

    #[test]
    fn self_contained_crate_adds_nothing() {
        assert_eq!(commands("kv"), [""; 0]);
    }

    #[test]
    fn named_long_tests_of_the_crate_are_added() {
        let [long] = commands("clocks").try_into().unwrap();
        assert!(long.starts_with("--package clocks --all-features --test long"), "{long}");
        assert!(long.contains("::"), "{long}");
    }
}
