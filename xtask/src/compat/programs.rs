//! Builds and runs the earlier tests and examples of one package, and parses the output.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use super::earlier::Member;
use crate::ci::ReleaseBinaries;
use crate::shell::{self, Run};

/// The timeout of one test binary. The slowest takes two minutes on an idle machine.
const PROGRAM_LIMIT: Duration = Duration::from_secs(30 * 60);

/// The stack of a `long` test. Those assume an optimized build, whose frames are far smaller.
const UNOPTIMIZED_STACK_BYTES: usize = 16 << 20;

/// A copy of the workspace, and its target directory.
#[derive(Debug)]
pub(super) struct Tree {
    pub(super) root: PathBuf,
    pub(super) target: PathBuf,
    /// The programs that the tests start, if a selected package has tests of release builds.
    pub(super) binaries: Option<ReleaseBinaries>,
}

/// The compiled test binaries, by name.
type Programs<'a> = Vec<(&'a str, PathBuf)>;

/// The results for one package.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// The test and example programs that compile.
    pub(super) compiled: usize,
    /// The number of passed tests, including README examples.
    pub(super) passed: u64,
    pub(super) breaks: Vec<Break>,
}

/// A target that fails to compile, a test that fails, or a removed metric or warning kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Break {
    /// `program`, `program::path::of::test`, `README.md::(line 12)`, or the removed name.
    pub(super) location: String,
    /// The output of the compiler or the test.
    pub(super) evidence: String,
}

impl Tree {
    fn cargo(&self, arguments: &[&str], member: &Member) -> Command {
        let mut command = shell::cargo();
        command
            .args(arguments)
            .args(["--package", &member.name])
            .args(["--features", &member.features()])
            .current_dir(&self.root)
            .env("CARGO_TARGET_DIR", &self.target);
        if let Some(binaries) = &self.binaries {
            binaries.export_paths(&mut command);
        }
        command
    }

    /// Compiles the tests and examples of `member`, then runs the tests and the examples of its
    /// README.
    pub(super) fn run(&self, member: &Member, dir: &Path) -> Result<Outcome, String> {
        let (mut outcome, tests) = self.compile("build", member)?;
        for (name, path) in tests {
            eprintln!("     {}: {name} ...", member.name);
            let mut test = Command::new(path);
            test.current_dir(dir).env("CARGO_MANIFEST_DIR", dir);
            if name == "long" {
                test.env("RUST_MIN_STACK", UNOPTIMIZED_STACK_BYTES.to_string());
            } else if name == "links" {
                // These simulate so much traffic that an optimized build is worth its time.
                test = self.cargo(&["test", "--profile", "long", "--test", name], member);
            }
            let run = shell::run(test, Some(PROGRAM_LIMIT))?;
            outcome.add(&run, |test| format!("{name}::{test}"));
        }

        if !member.targets("lib").is_empty() {
            eprintln!("     {}: README.md ...", member.name);
            let mut readme = self.cargo(&["test", "--doc"], member);
            readme.args(["--", "earlier_readme"]);
            let run = shell::run(readme, None)?;
            // A test is named `crates/quorum/src/../README.md - earlier_readme (line 12)`.
            let line =
                |test: &str| test.rsplit("earlier_readme ").next().unwrap_or(test).to_owned();
            outcome.add(&run, |test| format!("README.md::{}", line(test)));
        }
        Ok(outcome)
    }

    /// Type-checks the tests and examples of `member`, without running them.
    pub(super) fn check(&self, member: &Member) -> Result<Outcome, String> {
        Ok(self.compile("check", member)?.0)
    }

    /// Runs the Cargo `subcommand`, `build` or `check`. Also returns the test binaries, if it links
    /// any.
    fn compile<'a>(
        &self,
        subcommand: &str,
        member: &'a Member,
    ) -> Result<(Outcome, Programs<'a>), String> {
        eprintln!("     {}: compiling ...", member.name);
        let (tests, examples) = (member.targets("test"), member.targets("example"));
        let tests = tests.into_iter().map(|name| ("test", name));
        let examples = examples.into_iter().map(|name| ("example", name));
        let targets: Vec<_> = tests.chain(examples).collect();
        let (mut outcome, mut programs) = (Outcome::default(), Programs::new());
        if targets.is_empty() {
            return Ok((outcome, programs));
        }

        let mut cargo =
            self.cargo(&[subcommand, "--keep-going", "--quiet", "--message-format=json"], member);
        for (kind, name) in &targets {
            cargo.args([&format!("--{kind}"), *name]);
        }
        let output = shell::run(cargo, None)?.output;

        for (kind, name) in targets {
            match program(kind, name, &output) {
                Ok(path) => {
                    outcome.compiled += 1;
                    programs.extend(path.filter(|_| kind == "test").map(|path| (name, path)));
                }
                Err(evidence) => outcome.breaks.push(Break { location: name.to_owned(), evidence }),
            }
        }
        Ok((outcome, programs))
    }
}

impl Outcome {
    /// Counts the passed tests, and records the failed ones. `location` qualifies a test name.
    fn add(&mut self, run: &Run, location: impl Fn(&str) -> String) {
        self.passed += passed(&run.output);
        if run.succeeded() {
            return;
        }

        let failed = failed(&run.output);
        if failed.is_empty() {
            let end = if run.status.is_none() { "(times out)" } else { "(crashes)" };
            self.breaks
                .push(Break { location: location(end), evidence: shell::tail(&run.output, 40) });
        }
        self.breaks.extend(failed.into_iter().map(|test| Break {
            location: location(test),
            evidence: test_output(test, &run.output),
        }));
    }
}

/// Parses Cargo's JSON messages for a target. Returns its executable, if one was linked, or the
/// compiler's errors.
fn program(kind: &str, name: &str, output: &str) -> Result<Option<PathBuf>, String> {
    let messages: Vec<Value> =
        output.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    // A library may have the same name.
    let is_own = |message: &&Value| {
        let text = |pointer| message.pointer(pointer).and_then(Value::as_str);
        text("/target/name") == Some(name) && text("/target/kind/0") == Some(kind)
    };
    let own = messages.iter().filter(is_own);
    if let Some(artifact) = own.clone().find(|message| message.get("executable").is_some()) {
        return Ok(artifact["executable"].as_str().map(PathBuf::from));
    }

    let error = |message: &Value| {
        let is_error = message.pointer("/message/level")?.as_str()? == "error";
        let text = message.pointer("/message/rendered")?.as_str()?;
        is_error.then(|| text.to_owned())
    };
    let mut errors: String = own.filter_map(error).collect();
    if errors.is_empty() {
        // A dependency failed to compile, or Cargo did not start.
        errors = messages.iter().filter_map(error).collect();
        let plain = output.lines().filter(|line| !line.starts_with('{'));
        errors.extend(plain.map(|line| format!("{line}\n")));
    }
    Err(shell::tail(&errors, 150))
}

/// Sums the passed tests over all result lines; doctests print several.
fn passed(output: &str) -> u64 {
    let results = output.lines().filter_map(|line| {
        let (_, counts) = line.strip_prefix("test result: ")?.split_once(". ")?;
        counts.split_once(" passed")?.0.parse::<u64>().ok()
    });
    results.sum()
}

/// The test names in the harness's final lists of failures.
fn failed(output: &str) -> Vec<&str> {
    let lists = output.split("\nfailures:\n").skip(1);
    let names = lists.flat_map(|list| {
        let lines = list.lines().take_while(|line| line.starts_with("    "));
        lines.map(str::trim_start)
    });
    names.collect()
}

/// The tail of a failed test's output, and the location of its panic.
fn test_output(test: &str, output: &str) -> String {
    let text = output.split_once(&format!("---- {test} stdout ----\n"));
    let text = text.map_or("", |(_, text)| text);
    let end = text.find("\n---- ").or_else(|| text.find("\nfailures:\n"));
    let text = text[..end.unwrap_or(text.len())].trim_end();
    let tail = shell::tail(text, 40);
    match text.lines().rfind(|line| line.contains(" panicked at ")) {
        Some(location) if !tail.contains(location) => format!("{location}\n{tail}"),
        _ => tail,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "\
running 3 tests
test laws::one ... ok
test laws::two ... FAILED
test three ... FAILED

failures:

---- laws::two stdout ----
left: 1
right: 2

---- three stdout ----
no such name

failures:
    laws::two
    three

test result: FAILED. 1 passed; 2 failed; 0 ignored; 0 measured; 0 filtered out
";

    #[test]
    fn failures_are_parsed_with_their_output() {
        assert_eq!(passed(OUTPUT), 1);
        assert_eq!(failed(OUTPUT), ["laws::two", "three"]);
        assert_eq!(test_output("laws::two", OUTPUT), "left: 1\nright: 2");
        assert_eq!(test_output("three", OUTPUT), "no such name");
    }

    #[test]
    fn long_panic_message_keeps_its_location() {
        let location = "thread 'one' panicked at tests/laws.rs:3:5:";
        for lines in [1, 100] {
            let output = format!("---- one stdout ----\n{location}\n{}", "text\n".repeat(lines));
            assert_eq!(test_output("one", &output).matches(location).count(), 1, "{lines}");
        }
    }

    #[test]
    fn crashed_test_binary_is_a_break() {
        let mut command = Command::new("rustc");
        command.arg("--no-such");
        let mut outcome = Outcome::default();
        let run = shell::run(command, None).unwrap();
        outcome.add(&run, |test| format!("laws::{test}"));
        assert_eq!(outcome.breaks[0].location, "laws::(crashes)");
        assert_ne!(outcome.breaks[0].evidence, "");
    }

    #[test]
    fn program_returns_executable_or_compiler_errors() {
        let output = r#"error: could not compile
{"target": {"name": "x", "kind": ["lib"]}, "executable": null}
{"target": {"name": "laws", "kind": ["test"]}, "executable": "/t/laws-1"}
{"target": {"name": "checked", "kind": ["test"]}, "executable": null}
{"target": {"name": "x", "kind": ["test"]}, "message": {"level": "warning", "rendered": "unused"}}
{"target": {"name": "x", "kind": ["test"]}, "message": {"level": "error", "rendered": "no `Y`"}}
"#;
        let program = |name| program("test", name, output);
        assert_eq!(program("laws"), Ok(Some("/t/laws-1".into())));
        assert_eq!(program("checked"), Ok(None));
        assert_eq!(program("x"), Err("no `Y`".to_owned()));
        let other = program("needs-x").unwrap_err();
        assert!(other.contains("no `Y`") && other.contains("could not compile"));
    }
}
