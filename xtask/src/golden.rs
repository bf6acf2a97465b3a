//! `cargo xtask golden`: rewrites the recorded results of tests, after an intended change.
//!
//! Tests record hashes, state counts, traces, transcripts and pictures with `expect-test`. This
//! task finds the modules of integration tests that import it, and runs them in its update mode.
//! Their other assertions still apply, so a violated property is never recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use crate::ci::PROGRAMS;
use crate::workspace::{SHARED_FEATURES, Workspace, read};
use crate::{TaskResult, shell};

/// `cargo xtask golden`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask golden --package raft-core")]
pub(crate) struct Args {
    /// Build and run only the tests of this package. Repeat the option for several.
    #[arg(long, short, value_name = "NAME")]
    package: Vec<String>,
}

/// A test module with recorded results.
#[derive(Debug, PartialEq, Eq)]
struct Module {
    package: String,
    binary: String,
    /// The prefix of the names of its tests; empty for the root of the binary.
    filter: String,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    let modules = select(find(&workspace)?, &args.package)?;

    // The alphabetical order matters: `pictures` embeds a file that `behaviour` writes.
    let mut binaries: BTreeMap<&str, Vec<&Module>> = BTreeMap::new();
    for module in &modules {
        binaries.entry(&module.binary).or_default().push(module);
    }

    let mut have_passed = true;
    for (binary, modules) in binaries {
        have_passed &= shell::show(update_command(&workspace, args, binary, &modules))?;
    }
    eprintln!("Review the changes with `git diff`.");
    Ok(have_passed)
}

fn find(workspace: &Workspace) -> Result<Vec<Module>, String> {
    let mut modules = Vec::new();
    for file in workspace.files()? {
        if let Some(module) = Module::of(workspace, &file)
            && read(&workspace.root.join(&file))?.contains("expect_test::")
        {
            modules.push(module);
        }
    }
    Ok(modules)
}

fn select(mut modules: Vec<Module>, packages: &[String]) -> Result<Vec<Module>, String> {
    let known: BTreeSet<&str> = modules.iter().map(|module| module.package.as_str()).collect();
    if let Some(name) = packages.iter().find(|name| !known.contains(name.as_str())) {
        let known = Vec::from_iter(known).join(", ");
        return Err(format!("{name} has no recorded results; these packages do: {known}"));
    }

    modules.retain(|module| packages.is_empty() || packages.contains(&module.package));
    Ok(modules)
}

/// Uses `cargo test`, because the processes of nextest would overwrite each other's edits.
fn update_command(
    workspace: &Workspace,
    args: &Args,
    binary: &str,
    modules: &[&Module],
) -> Command {
    let mut command = workspace.cargo(&["test", "--quiet", "--no-fail-fast", "--test", binary]);
    command.env("UPDATE_EXPECT", "1").env("CARGO_WORKSPACE_DIR", &workspace.root);

    let profile = PROGRAMS.iter().find(|(program, _)| *program == binary);
    command.args(profile.map(|(_, profile)| format!("--profile={profile}")));
    if args.package.is_empty() && profile.is_none() {
        command.args(workspace.selection());
    } else {
        let packages = modules.iter().map(|module| format!("--package={}", module.package));
        let features = if profile.is_some() { "--all-features" } else { SHARED_FEATURES };
        command.args(BTreeSet::from_iter(packages)).arg(features);
    }

    command.arg("--").args(modules.iter().map(|module| &module.filter));
    command
}

impl Module {
    /// The module in a file below a package's `tests`.
    fn of(workspace: &Workspace, file: &str) -> Option<Self> {
        let (package, path) = workspace.locate(file)?;
        let parts: Vec<&str> = path.strip_suffix(".rs")?.split('/').collect();
        let ["tests", binary, path @ ..] = parts.as_slice() else {
            return None;
        };

        let names = path.iter().filter(|name| !matches!(**name, "main" | "mod"));
        let filter = names.flat_map(|name| [*name, "::"]).collect();
        Some(Self { package: package.name.clone(), binary: (*binary).to_owned(), filter })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_gives_binary_and_filter() {
        let workspace = Workspace::load().unwrap();
        for (package, dir) in [("kv", "crates/kv"), ("objects", "crates/consistency/parts/objects")]
        {
            let module = |path| Module::of(&workspace, &format!("{dir}/{path}"));
            for (path, binary, filter) in [
                ("tests/long/strong/exhaustive.rs", "long", "strong::exhaustive::"),
                ("tests/long/strong/mod.rs", "long", "strong::"),
                ("tests/behaviour/main.rs", "behaviour", ""),
                ("tests/pictures.rs", "pictures", ""),
            ] {
                let module = module(path).unwrap();
                assert_eq!(
                    [module.package, module.binary, module.filter],
                    [package, binary, filter]
                );
            }
            assert_eq!(module("src/lib.rs"), None);
            assert_eq!(module("tests/data/election.txt"), None);
        }
    }

    #[test]
    fn package_without_recorded_results_is_rejected() {
        let module = |name: &str| Module {
            package: name.to_owned(),
            binary: "long".to_owned(),
            filter: String::new(),
        };
        let both = || vec![module("a"), module("b")];
        assert_eq!(select(both(), &[]), Ok(both()));
        assert_eq!(select(both(), &["b".to_owned()]), Ok(vec![module("b")]));
        assert!(select(both(), &["c".to_owned()]).unwrap_err().ends_with("a, b"));
    }
}
