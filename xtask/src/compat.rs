//! Compatibility tests: programs written against an earlier commit keep compiling and passing.
//!
//! In a copy of the workspace, the integration tests, examples and Markdown pages of that commit
//! replace the current ones; the sources stay. A package's manifest gains the dependencies that
//! those tests had and it lacks. Each package is built with every feature that it had then.

mod amendments;
mod earlier;
mod examples;
mod exceptions;
mod metrics;
mod programs;
mod upgrades;

pub(crate) use examples::{programs as readme_programs, step};

use std::fs;
use std::path::PathBuf;

use crate::TaskResult;
use crate::ci::ReleaseBinaries;
use crate::mirror::{self, Files, mirror};
use crate::table::Table;
use crate::workspace::{EXAMPLES, Workspace, read};
use amendments::{AMENDMENTS, apply_amendments};
use earlier::{EarlierWorkspace, Member};
use exceptions::{Exception, exceptions, reconcile};
use programs::Tree;

/// The first release. Public items, flags and formats have been stable since then.
const FIRST_RELEASE: &str = "5f63ea6";

/// The newest release.
const NEWEST: &str = "5a864d74";

/// Puts the doctests of the earlier README into a module, so that they can be selected by name.
const README_MODULE: &str =
    "#[cfg(doctest)]\nmod earlier_readme {\n    #![doc = include_str!(\"../README.md\")]\n}\n";

/// `cargo xtask compat`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask compat --package quorum --package clocks")]
pub(crate) struct Args {
    /// The commit whose tests and README examples are run; by default the newest release.
    #[arg(default_value = NEWEST)]
    revision: String,
    /// Test only this package. Can be repeated.
    #[arg(long, value_name = "NAME")]
    package: Vec<String>,
    /// Only compile the tests and examples. Skips the README examples.
    #[arg(long)]
    no_run: bool,
    /// Only test rolling upgrades from this earlier `concord` binary, in every node order.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["revision", "package", "no_run"])]
    binary: Option<PathBuf>,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    if let Some(binary) = &args.binary {
        return upgrades::run(&workspace, binary);
    }

    let scratch = workspace.scratch().join("compat");
    let earlier = EarlierWorkspace::check_out(&workspace, &args.revision, &scratch)?;
    let members = selected(&earlier, &args.package)?;
    let binaries = if args.no_run { None } else { release_binaries(&workspace, &members)? };
    let tree = Tree { root: scratch.join("tree"), target: scratch.join("target"), binaries };
    mirror(&tree.root, &files(&workspace, &earlier)?)?;

    let mut table = Table::new(&["package", "compiled", "passed", "excepted", "broken"]);
    let mut failures = 0;
    for member in members {
        let mut outcome = if args.no_run {
            tree.check(member)?
        } else {
            tree.run(member, &tree.root.join(member.dir(&earlier.root)))?
        };
        if member.name == metrics::PACKAGE {
            outcome.breaks.extend(metrics::breaks(&earlier.root, &workspace.root)?);
        }

        let (unexpected, unused) =
            reconcile(&outcome.breaks, &exceptions(&member.name, &earlier.commit));
        for found in &unexpected {
            println!("BROKEN {}: {}\n{}\n", member.name, found.location, found.evidence);
        }

        // Report an unused exception only for the first release, because a later commit may already
        // have the updated test, and only if the test ran.
        let is_stale = |exception: &&Exception| {
            earlier.commit.starts_with(FIRST_RELEASE)
                && exception.is_in_first_release()
                && !(args.no_run && exception.is_test_failure())
        };
        let unused: Vec<_> = unused.iter().filter(is_stale).collect();
        for exception in &unused {
            let (location, reason) = (exception.location, exception.reason);
            println!("NOT NEEDED: the exception {}: {location} ({reason})\n", member.name);
        }
        failures += unexpected.len() + unused.len();

        table.row([
            member.name.clone(),
            outcome.compiled.to_string(),
            outcome.passed.to_string(),
            (outcome.breaks.len() - unexpected.len()).to_string(),
            unexpected.len().to_string(),
        ]);
    }

    print!("{table}");
    println!("rolling upgrades: NOT RUN without `--binary`");
    Ok(failures == 0)
}

fn selected<'a>(
    earlier: &'a EarlierWorkspace,
    names: &[String],
) -> Result<Vec<&'a Member>, String> {
    let members = &earlier.members;
    if let Some(name) = names.iter().find(|name| members.iter().all(|member| member.name != **name))
    {
        let known: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
        let known = known.join(", ");
        return Err(format!("{} has no package {name}; it has {known}", earlier.commit));
    }
    let selected = members.iter().filter(|member| names.is_empty() || names.contains(&member.name));
    Ok(selected.collect())
}

/// Builds the current release binaries, if one of the earlier tests was written for such a build.
fn release_binaries(
    workspace: &Workspace,
    members: &[&Member],
) -> Result<Option<ReleaseBinaries>, String> {
    let mut tests = members.iter().flat_map(|member| member.targets("test"));
    if !tests.any(|name| matches!(name, "processes" | "servers")) {
        return Ok(None);
    }

    eprintln!("     the release binaries ...");
    ReleaseBinaries::build(workspace).map(Some)
}

/// The current files, with the tests, examples and pages of the earlier commit.
fn files(workspace: &Workspace, earlier: &EarlierWorkspace) -> Result<Files, String> {
    let is_first_release = earlier.commit.starts_with(FIRST_RELEASE);
    let amendments = if is_first_release { AMENDMENTS } else { &[] };
    let mut files = mirror::files(workspace)?;
    // Tests read pages, and READMEs include other files, which may have moved since.
    let pages = earlier.files.iter().filter(|it| it.ends_with(".md") || it.ends_with(".rs.txt"));
    for file in pages.filter(|page| *page != metrics::PAGE) {
        let bytes = fs::read(earlier.root.join(file));
        files.insert(file.clone(), bytes.map_err(|error| format!("{file}: {error}"))?);
    }

    for member in &earlier.members {
        let dir = member.dir(&earlier.root);
        let Some(current) = workspace.package(&member.name) else {
            continue;
        };

        // The current manifest may list the current examples, and Cargo fails if they are missing.
        let examples = format!("{dir}/examples/");
        files.retain(|file, _| !is_program(file, &dir) || file.starts_with(&examples));
        for file in earlier.files.iter().filter(|file| is_program(file, &dir)) {
            let bytes = fs::read(earlier.root.join(file));
            let bytes = bytes.map_err(|error| format!("{file}: {error}"))?;
            files.insert(file.clone(), apply_amendments(file, bytes, amendments)?);
        }

        // The manifest also lists test binaries with `test = false`, which an earlier commit may
        // lack.
        for test in current.targets.iter().filter(|it| it.kind == ["test"] && !it.test) {
            let main = format!("{dir}/tests/{}/main.rs", test.name);
            let single_file = format!("{dir}/tests/{}.rs", test.name);
            if !files.contains_key(&single_file) {
                files.entry(main).or_insert_with(|| b"//! No tests.\n".to_vec());
            }
        }

        if let Some(library) = files.get_mut(&format!("{dir}/src/lib.rs")) {
            library.extend(README_MODULE.bytes());
        }
        if let Some(manifest) = files.get_mut(&format!("{dir}/Cargo.toml")) {
            if member.name == EXAMPLES {
                // The package has no sources of its own, and its programs need their version of redb.
                *manifest = read(&earlier.root.join(&dir).join("Cargo.toml"))?.into_bytes();
            } else {
                manifest.extend(member.missing_dependencies(current, &earlier.root).into_bytes());
            }
        }
    }
    Ok(files)
}

/// Whether a file of the package in `dir` uses only its public API.
fn is_program(file: &str, dir: &str) -> bool {
    let inside = file.strip_prefix(dir).and_then(|file| file.strip_prefix('/'));
    inside.is_some_and(|file| {
        file == "README.md" || file.starts_with("tests/") || file.starts_with("examples/")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_tests_examples_and_readme() {
        let dir = "crates/kv";
        for file in ["crates/kv/tests/a/b.rs", "crates/kv/examples/a.rs", "crates/kv/README.md"] {
            assert!(is_program(file, dir), "{file}");
        }
        for file in ["crates/kv/src/lib.rs", "crates/kv-more/README.md", "README.md"] {
            assert!(!is_program(file, dir), "{file}");
        }
    }
}
