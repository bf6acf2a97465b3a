//! The CI step `examples`: builds and runs every example that terminates.
//!
//! The build has the profile and features of the ordinary tests, so it reuses their libraries.
//! Cargo puts all examples of a workspace into one directory, so their names must differ.
//!
//! The step also runs the tests that start examples as real processes, which share this build.
//!
//! An example must print something and succeed within 5 minutes, unless [`NOT_RUN`] lists it.

use std::process::{Command, Stdio};
use std::time::Duration;

use crate::findings::Findings;
use crate::shell;
use crate::workspace::{EXAMPLES, Package, Workspace, read};

/// The package and the name of an example.
type Example<'a> = (&'a str, &'a str);

/// Examples that are only linted: a server, and a benchmark that simulates five hours.
const NOT_RUN: &[Example<'static>] = &[("redis-machine", "serve"), ("simulator", "ping")];

/// The tests of [`EXAMPLES`], which the ordinary test run omits.
const TESTS: [&str; 3] = ["--test=ledger", "--example=store", "--example=raft_tokio"];

/// The files that recommend examples to a new user.
const FIRST_TEXTS: [&str; 2] = ["README.md", "crates/concord/parts/concord-demo/src/main.rs"];

const LIMIT: Duration = Duration::from_secs(300);

pub(super) fn step(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let all = examples(workspace.packages.iter());
    let texts: Result<String, _> =
        FIRST_TEXTS.iter().map(|file| read(&workspace.root.join(file))).collect();
    findings.expect(texts.and_then(|texts| check_names(&all, NOT_RUN, &texts)));

    let mut examples = examples(workspace.selected());
    examples.retain(|example| !NOT_RUN.contains(example));
    if examples.is_empty() {
        findings.note("no examples");
        return findings;
    }

    let mut build = workspace.cargo(&["build", "--quiet"]);
    build.args(workspace.selection());
    build.args(examples.iter().map(|(_, name)| format!("--example={name}")));
    if let Err(failure) = shell::check(build) {
        findings.failures.push(failure);
        return findings;
    }

    for &(package, name) in &examples {
        let mut program = Command::new(workspace.program("debug/examples", name));
        program.current_dir(&workspace.root).stdin(Stdio::null());
        let outcome = shell::run(program, Some(LIMIT)).and_then(|run| check_run(&run));
        findings.expect(outcome.map_err(|error| format!("example {name} of {package} {error}")));
    }

    if workspace.selected().any(|package| package.name == EXAMPLES) {
        let mut tests = workspace.cargo(&["test", "--quiet"]);
        tests.args(workspace.selection()).args(TESTS);
        findings.expect(shell::check(tests));
    }
    findings.note(format!("{} examples", examples.len()));
    findings
}

fn examples<'a>(packages: impl Iterator<Item = &'a Package>) -> Vec<Example<'a>> {
    let mut examples = Vec::new();
    for package in packages {
        let targets = package.targets.iter().filter(|target| target.is_example());
        examples.extend(targets.map(|target| (package.name.as_str(), target.name.as_str())));
    }
    examples
}

/// Checks that names are unique, and that every skipped example and every one that `text` runs
/// exists.
fn check_names(
    examples: &[Example<'_>],
    skipped: &[Example<'_>],
    text: &str,
) -> Result<(), String> {
    for (index, (package, name)) in examples.iter().enumerate() {
        if let Some((other, _)) = examples[..index].iter().find(|(_, other)| other == name) {
            return Err(format!("{other} and {package} both have an example {name}"));
        }
    }

    let words: Vec<&str> = text.split([' ', '`', '\n']).collect();
    for words in words.windows(3) {
        if let ["run", "--example", name] = *words
            && examples.iter().all(|(_, other)| *other != name)
        {
            return Err(format!("there is no example {name}"));
        }
    }

    let shown = words.windows(4).filter_map(|words| match *words {
        ["-p", package, "--example", name] => Some((package, name)),
        _ => None,
    });
    match shown.chain(skipped.iter().copied()).find(|example| !examples.contains(example)) {
        Some((package, name)) => Err(format!("{package} has no example {name}")),
        None => Ok(()),
    }
}

fn check_run(run: &shell::Run) -> Result<(), String> {
    match run.status {
        None => Err(format!("did not exit within {} s", LIMIT.as_secs())),
        Some(status) if !status.success() => {
            Err(format!("failed with {status}:\n{}", shell::tail(&run.output, 40)))
        }
        Some(_) if run.output.trim().is_empty() => Err("printed nothing".to_owned()),
        Some(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_and_unknown_names_are_reported() {
        let examples = [("a", "one"), ("b", "two")];
        let readme = "| `cargo run -p a --example one` |\ncargo run -p b --example two\n";
        assert_eq!(check_names(&examples, &[("b", "two")], readme), Ok(()));
        let unknown = Err("b has no example two".to_owned());
        assert_eq!(check_names(&examples[..1], &[], readme), unknown);
        assert_eq!(check_names(&examples[..1], &[("b", "two")], ""), unknown);
        let unknown = Err("there is no example three".to_owned());
        assert_eq!(check_names(&examples, &[], "`cargo run --example three`"), unknown);
        assert_eq!(check_names(&examples, &[], "`cargo run --example two`"), Ok(()));
        let duplicate = Err("a and b both have an example one".to_owned());
        assert_eq!(check_names(&[("a", "one"), ("b", "one")], &[], ""), duplicate);
    }

    #[test]
    fn example_must_exit_successfully_with_output() {
        let rustc = |argument| {
            let mut command = Command::new("rustc");
            command.arg(argument);
            shell::run(command, None).unwrap()
        };
        assert_eq!(check_run(&rustc("--version")), Ok(()));
        assert!(check_run(&rustc("--no-such-option")).unwrap_err().starts_with("failed"));
        assert!(check_run(&shell::Run { status: None, ..rustc("--version") }).is_err());
        assert!(check_run(&shell::Run { output: String::new(), ..rustc("--version") }).is_err());
    }
}
