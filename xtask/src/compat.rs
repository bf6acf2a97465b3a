//! Compatibility tests: programs written against an earlier commit keep compiling and passing.
//!
//! In a copy of the workspace, the integration tests, examples and Markdown pages of that commit
//! replace the current ones; the sources stay. A package's manifest gains the dependencies that
//! those tests had and it lacks. Each package is built with every feature that it had then.

mod amendments;
mod earlier;
mod examples;
mod exceptions;
mod programs;
mod upgrades;

pub(crate) use examples::step;

use std::fs;
use std::path::PathBuf;

use crate::Answer;
use crate::mirror::{self, Files, mirror};
use crate::table::Table;
use crate::workspace::Workspace;
use amendments::{AMENDMENTS, amended};
use earlier::{Earlier, Member};
use exceptions::{Exception, exceptions, settle};
use programs::Tree;

/// The first release, from which on public items, flags and formats are stable.
const PROMISED: &str = "5f63ea6";

/// The newest release.
const NEWEST: &str = "a0a09a95";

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

pub(crate) fn run(args: &Args) -> Answer {
    let workspace = Workspace::load()?;
    if let Some(binary) = &args.binary {
        return upgrades::run(&workspace, binary);
    }
    let scratch = workspace.scratch().join("compat");
    let earlier = Earlier::check_out(&workspace, &args.revision, &scratch)?;
    let members = chosen(&earlier, &args.package)?;
    let tree = Tree { root: scratch.join("tree"), target: scratch.join("target") };
    mirror(&tree.root, &files(&workspace, &earlier)?)?;

    let mut table = Table::new(&["package", "compiled", "passed", "excepted", "broken"]);
    let mut failures = 0;
    for member in members {
        let outcome = if args.no_run {
            tree.check(member)?
        } else {
            tree.run(member, &tree.root.join(member.folder(&earlier.root)))?
        };
        let (open, idle) = settle(&outcome.breaks, &exceptions(&member.name, &earlier.commit));
        for found in &open {
            println!("BROKEN {}: {}\n{}\n", member.name, found.place, found.evidence);
        }
        // A later commit may have the improved test. A test that did not run tells nothing.
        let is_known = |exception: &&Exception| {
            earlier.commit.starts_with(PROMISED)
                && exception.is_of_the_first_release()
                && !(args.no_run && exception.is_of_a_test())
        };
        let idle: Vec<_> = idle.iter().filter(is_known).collect();
        for exception in &idle {
            let (place, reason) = (exception.place, exception.reason);
            println!("NOT NEEDED: the exception {}: {place} ({reason})\n", member.name);
        }
        failures += open.len() + idle.len();
        table.row([
            member.name.clone(),
            outcome.compiled.to_string(),
            outcome.passed.to_string(),
            (outcome.breaks.len() - open.len()).to_string(),
            open.len().to_string(),
        ]);
    }
    print!("{table}");
    println!("rolling upgrades: NOT RUN without `--binary`");
    Ok(failures == 0)
}

fn chosen<'a>(earlier: &'a Earlier, names: &[String]) -> Result<Vec<&'a Member>, String> {
    let members = &earlier.members;
    if let Some(name) = names.iter().find(|name| members.iter().all(|member| member.name != **name))
    {
        let known: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
        let known = known.join(", ");
        return Err(format!("{} has no package {name}; it has {known}", earlier.commit));
    }
    let chosen = members.iter().filter(|member| names.is_empty() || names.contains(&member.name));
    Ok(chosen.collect())
}

/// The current files, with the tests, examples and pages of the earlier commit.
fn files(workspace: &Workspace, earlier: &Earlier) -> Result<Files, String> {
    let is_promised = earlier.commit.starts_with(PROMISED);
    let amendments = if is_promised { AMENDMENTS } else { &[] };
    let mut files = mirror::files(workspace)?;
    // Tests read pages, and READMEs include other files, which may have moved since.
    for file in earlier.files.iter().filter(|it| it.ends_with(".md") || it.ends_with(".rs.txt")) {
        let bytes = fs::read(earlier.root.join(file));
        files.insert(file.clone(), bytes.map_err(|error| format!("{file}: {error}"))?);
    }
    for member in &earlier.members {
        let folder = member.folder(&earlier.root);
        let Some(today) = workspace.package(&member.name) else {
            continue;
        };
        // Today's manifest may name today's examples, and cargo rejects it without them.
        let examples = format!("{folder}/examples/");
        files.retain(|file, _| !is_program(file, &folder) || file.starts_with(&examples));
        for file in earlier.files.iter().filter(|file| is_program(file, &folder)) {
            let bytes = fs::read(earlier.root.join(file));
            let bytes = bytes.map_err(|error| format!("{file}: {error}"))?;
            files.insert(file.clone(), amended(file, bytes, amendments)?);
        }
        // It also names the test binaries with `test = false`, which an earlier commit may not have.
        for test in today.targets.iter().filter(|it| it.kind == ["test"] && !it.test) {
            let main = format!("{folder}/tests/{}/main.rs", test.name);
            let single_file = format!("{folder}/tests/{}.rs", test.name);
            if !files.contains_key(&single_file) {
                files.entry(main).or_insert_with(|| b"//! No tests.\n".to_vec());
            }
        }
        if let Some(library) = files.get_mut(&format!("{folder}/src/lib.rs")) {
            library.extend(README_MODULE.bytes());
        }
        if let Some(manifest) = files.get_mut(&format!("{folder}/Cargo.toml")) {
            let more = member.missing_dependencies(today, &earlier.root);
            manifest.extend(more.into_bytes());
        }
    }
    Ok(files)
}

/// Whether a file of the package in `folder` uses only its public API.
fn is_program(file: &str, folder: &str) -> bool {
    let inside = file.strip_prefix(folder).and_then(|file| file.strip_prefix('/'));
    inside.is_some_and(|file| {
        file == "README.md" || file.starts_with("tests/") || file.starts_with("examples/")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_examples_and_the_readme_are_programs_and_sources_are_not() {
        let folder = "crates/kv";
        for file in ["crates/kv/tests/a/b.rs", "crates/kv/examples/a.rs", "crates/kv/README.md"] {
            assert!(is_program(file, folder), "{file}");
        }
        for file in ["crates/kv/src/lib.rs", "crates/kv-more/README.md", "README.md"] {
            assert!(!is_program(file, folder), "{file}");
        }
    }
}
