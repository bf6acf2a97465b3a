//! Mutant verdicts: runs the named test without the mutant, then with it.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use super::copy::Copy;
use super::table::{Mutant, Test, TestBinary};
use crate::shell::{self, Run};

/// The time limit of the named test.
const TEST_LIMIT: Duration = Duration::from_secs(60);

/// The limit of a test of real processes. It exceeds `testkit::process::TIMEOUT`, after which such
/// a test fails and stops its servers.
const PROCESS_TEST_LIMIT: Duration = Duration::from_secs(180);

/// The result of a mutant. All but `Killed` and `NotRun` are failures, with their evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Killed,
    Survived,
    /// The test passed, but skipped checks for lack of this tool.
    NotRun(String),
    /// The test failed, was missing or timed out on the unchanged source.
    NoBaseline(String),
    DoesNotApply(String),
    DoesNotCompile(String),
    TimedOut,
    /// The test binary exited without reporting that the test failed.
    Crashed(String),
}

impl Verdict {
    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Killed => "KILLED",
            Self::Survived => "SURVIVED",
            Self::NotRun(_) => "NOT RUN",
            Self::NoBaseline(_) => "NO BASELINE",
            Self::DoesNotApply(_) => "DOES NOT APPLY",
            Self::DoesNotCompile(_) => "DOES NOT COMPILE",
            Self::TimedOut => "TIMED OUT",
            Self::Crashed(_) => "CRASHED",
        }
    }

    pub(super) fn evidence(&self) -> Option<&str> {
        match self {
            Self::NotRun(evidence)
            | Self::NoBaseline(evidence)
            | Self::DoesNotApply(evidence)
            | Self::DoesNotCompile(evidence)
            | Self::Crashed(evidence) => Some(evidence),
            Self::Killed | Self::Survived | Self::TimedOut => None,
        }
    }
}

/// Runs the test on the unchanged source. Returns `None` if it passes, and otherwise a failure
/// verdict.
pub(super) fn baseline(copy: &Copy, test: &Test) -> Result<Option<Verdict>, String> {
    let evidence = match build(copy, test)? {
        Err(output) => output,
        Ok(program) => match classify(test, &program.run(test)?) {
            // A test that skips only some checks may still kill its mutant.
            Verdict::Survived | Verdict::NotRun(_) => return Ok(None),
            Verdict::Killed => "the test fails on the unchanged source".to_owned(),
            verdict => verdict.evidence().unwrap_or("the test timed out").to_owned(),
        },
    };
    Ok(Some(Verdict::NoBaseline(evidence)))
}

/// Runs the test with the mutant applied. Returns the verdict and the test's duration.
pub(super) fn kill(
    copy: &Copy,
    mutant: &Mutant,
    test: &Test,
) -> Result<(Verdict, Duration), String> {
    copy.with(mutant, || match build(copy, test)? {
        Err(output) => Ok((Verdict::DoesNotCompile(output), Duration::ZERO)),
        Ok(program) => {
            let run = program.run(test)?;
            Ok((classify(test, &run), run.elapsed))
        }
    })
    .or_else(|error| Ok((Verdict::DoesNotApply(error), Duration::ZERO)))
}

/// A built test binary, and the directory that cargo would run it in.
struct Program {
    path: PathBuf,
    dir: PathBuf,
}

impl Program {
    /// Runs the binary directly, not through Cargo, so that the timeout kills the test itself.
    fn run(&self, test: &Test) -> Result<Run, String> {
        let mut command = Command::new(&self.path);
        command.args([test.name.as_str(), "--exact", "--show-output"]).current_dir(&self.dir);
        command.env("CARGO_MANIFEST_DIR", &self.dir);

        let limit = match &test.binary {
            TestBinary::File(name) if name == "processes" || name == "servers" => {
                PROCESS_TEST_LIMIT
            }
            _ => TEST_LIMIT,
        };
        shell::run(command, Some(limit))
    }
}

/// Builds the test binary. The inner error holds the compiler's output.
fn build(copy: &Copy, test: &Test) -> Result<Result<Program, String>, String> {
    let mut command = copy.cargo(&["test", "--no-run", "--quiet", "--message-format=json"]);
    command.args(["--package", &test.package]).args(test.binary.arguments());
    command.arg(if test.package == "benches" {
        "--features=suite"
    } else {
        test.binary.features()
    });
    let run = shell::run(command, None)?;
    if !run.succeeded() {
        return Ok(Err(errors(&run.output)));
    }
    program(test, &run.output).map(Ok)
}

/// Finds the test binary in cargo's JSON messages.
fn program(test: &Test, messages: &str) -> Result<Program, String> {
    let target = match &test.binary {
        TestBinary::Lib => test.package.replace('-', "_"),
        TestBinary::Program => test.package.clone(),
        TestBinary::File(name) => name.clone(),
    };

    let messages = messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let found = messages.into_iter().find_map(|message| {
        let is_test = message.pointer("/profile/test")?.as_bool()?;
        let is_target = message.pointer("/target/name")?.as_str()? == target;
        let path = message.get("executable")?.as_str()?;
        let manifest = PathBuf::from(message.get("manifest_path")?.as_str()?);
        let dir = manifest.parent()?.to_path_buf();
        (is_test && is_target).then(|| Program { path: path.into(), dir })
    });
    found.ok_or_else(|| format!("cargo built no test binary for {test}"))
}

fn errors(messages: &str) -> String {
    let rendered: String = messages
        .lines()
        .filter_map(|line| match serde_json::from_str::<Value>(line) {
            Ok(message) => message.pointer("/message/rendered")?.as_str().map(str::to_owned),
            Err(_) => Some(format!("{line}\n")),
        })
        .collect();
    shell::tail(&rendered, 40)
}

/// Derives the verdict from the test binary's output for this test.
fn classify(test: &Test, run: &Run) -> Verdict {
    let Some(status) = run.status else {
        return Verdict::TimedOut;
    };
    let reports = |result: &str| {
        let line = format!("test {} ... {result}", test.name);
        run.output.lines().any(|printed| printed == line)
    };
    let fails = reports("FAILED") || is_in_failure_list(test, &run.output);
    match (status.success(), fails) {
        (false, true) => Verdict::Killed,
        (true, false) if run.output.contains("test result: ok. 1 passed") => {
            let absence = run.output.lines().find(|line| reports_absent_tool(line));
            absence.map_or(Verdict::Survived, |line| Verdict::NotRun(line.to_owned()))
        }
        (true, false) => Verdict::NoBaseline(format!("there is no test {test}")),
        _ => Verdict::Crashed(format!("{status}\n{}", shell::tail(&run.output, 40))),
    }
}

/// Matches `tool absent: …`, and the forms that name a kind of tool, such as `browser absent: …`.
fn reports_absent_tool(line: &str) -> bool {
    line.split_whitespace().nth(1) == Some("absent:")
}

/// Whether the final list of failures has the test. Its own output may have split its result line.
fn is_in_failure_list(test: &Test, output: &str) -> bool {
    let listed = format!("    {}", test.name);
    output.contains("\nfailures:\n")
        && output.contains("test result: FAILED. 0 passed; 1 failed")
        && output.lines().any(|line| line == listed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test() -> Test {
        Test {
            package: "transport".to_owned(),
            dir: "transport".into(),
            binary: TestBinary::Lib,
            name: "tests::a_send_waits".to_owned(),
        }
    }

    /// `rustc --version` succeeds and `rustc --no-such` fails: two exit statuses on any platform.
    fn finished_run(success: bool, output: &str) -> Run {
        let mut command = Command::new("rustc");
        command.arg(if success { "--version" } else { "--no-such" });
        let run = shell::run(command, None).unwrap();
        Run { output: output.to_owned(), ..run }
    }

    #[test]
    fn only_named_test_failure_kills_mutant() {
        let failed = "test tests::a_send_waits ... FAILED\n";
        assert_eq!(classify(&test(), &finished_run(false, failed)), Verdict::Killed);
        let other = "test tests::another ... FAILED\n";
        assert!(matches!(classify(&test(), &finished_run(false, other)), Verdict::Crashed(_)));
        let aborted = "fatal runtime error: stack overflow";
        assert!(matches!(classify(&test(), &finished_run(false, aborted)), Verdict::Crashed(_)));
    }

    #[test]
    fn failure_is_detected_despite_interleaved_output() {
        let output = "test tests::a_send_waits ... noise\nFAILED\n\nfailures:\n    \
                      tests::a_send_waits\n\ntest result: FAILED. 0 passed; 1 failed; 0 ignored\n";
        assert_eq!(classify(&test(), &finished_run(false, output)), Verdict::Killed);
    }

    #[test]
    fn passing_or_missing_test_does_not_kill() {
        let passed = "test tests::a_send_waits ... ok\n\ntest result: ok. 1 passed; 0 failed";
        assert_eq!(classify(&test(), &finished_run(true, passed)), Verdict::Survived);
        let empty = "running 0 tests\n\ntest result: ok. 0 passed; 0 failed";
        assert!(matches!(classify(&test(), &finished_run(true, empty)), Verdict::NoBaseline(_)));
    }

    #[test]
    fn test_without_its_tool_is_not_run() {
        for line in ["tool absent: unshare", "browser absent: no report was tested"] {
            let run = finished_run(true, &format!("{line}\n\ntest result: ok. 1 passed; 0 failed"));
            assert_eq!(classify(&test(), &run), Verdict::NotRun(line.to_owned()));
        }
    }

    #[test]
    fn timeout_does_not_kill_mutant() {
        let run = Run { status: None, output: String::new(), elapsed: TEST_LIMIT };
        assert_eq!(classify(&test(), &run), Verdict::TimedOut);
    }

    #[test]
    fn test_binary_is_found_in_cargo_messages() {
        let library = r#"{"target": {"name": "transport"}, "profile": {"test": false},
            "executable": null, "manifest_path": "/w/transport/Cargo.toml"}"#;
        let tests = r#"{"target": {"name": "transport"}, "profile": {"test": true},
            "executable": "/t/transport-1", "manifest_path": "/w/transport/Cargo.toml"}"#;
        let lines = [library, tests].map(|json| json.replace('\n', "")).join("\n");
        let program = program(&test(), &lines).unwrap();
        assert_eq!(program.path, PathBuf::from("/t/transport-1"));
        assert_eq!(program.dir, PathBuf::from("/w/transport"));
        assert!(super::program(&test(), "warning: nothing").is_err());
    }
}
