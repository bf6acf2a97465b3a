//! The steps that are cargo's own: format, lints, tests, examples, documentation.
//!
//! `benches` keeps its peers behind features, which are on in no step. Its feature `suite` is on.
//!
//! Tests are of three kinds, and each is built in the way that takes the least time in all:
//!
//! | kind | program | built |
//! |---|---|---|
//! | ordinary | all others | not optimised |
//! | campaigns, exhaustive cases | `long` of a crate | optimised, with debug assertions and overflow checks |
//! | servers, their clients, browsers | `processes` of `concord` | released, as its users have it |

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::findings::Findings;
use crate::shell;
use crate::workspace::{Package, Workspace, read};

const BASELINE: &str =
    "--package clocks --no-default-features --lib --test dense --test agreement --test laws";

pub(super) fn format(workspace: &Workspace) -> Findings {
    if !shell::works(workspace.cargo(&["fmt", "--version"])) {
        return idle("rustfmt: nothing checked the format");
    }
    let mut findings = Findings::default();
    findings.expect(shell::check(workspace.cargo(&["fmt", "--all", "--check"])));
    findings
}

/// Everything with all features, but for the programs that `cargo test` leaves out.
pub(super) fn clippy(workspace: &Workspace) -> Findings {
    let mut all = workspace.everything();
    all.push("--all-targets".to_owned());
    lint(workspace, &[all])
}

/// Those programs; and the libraries without features, for the code that features replace.
pub(super) fn clippy_of_the_rest(workspace: &Workspace) -> Findings {
    let mut programs = workspace.everything();
    programs
        .extend(PROGRAMS.iter().flat_map(|(name, _)| ["--test".to_owned(), (*name).to_owned()]));
    programs.extend(super::examples::PROCESS_TESTS.iter().map(|&test| test.to_owned()));
    let mut none = vec!["--lib".to_owned(), "--no-default-features".to_owned()];
    none.extend(workspace.libraries().map(|package| format!("--package={}", package.name)));
    lint(workspace, &[programs, none])
}

/// Where crates are checked and never become programs. Cargo lets one build at a time into a folder, and tests compile
/// meanwhile.
pub(super) fn checked(workspace: &Workspace) -> PathBuf {
    workspace.scratch().join("checked")
}

/// `cargo clippy -- -D warnings` is `cargo check` with a wrapper around the compiler, which gets these words. Under the same
/// wrapper the documentation reads the results of the lints. If a later release passes them on differently, the crates are
/// only checked once more.
const CLIPPY_ARGS: &str = "-D__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__";

fn clippy_driver() -> Option<PathBuf> {
    let mut command = Command::new("rustc");
    command.args(["--print", "sysroot"]);
    let run = shell::run_quietly(command, None).ok().filter(shell::Run::succeeded)?;
    let name = format!("clippy-driver{}", env::consts::EXE_SUFFIX);
    let driver = Path::new(run.output.trim()).join("bin").join(name);
    driver.is_file().then_some(driver)
}

/// Cargo for a command that runs no test. With huge pages the compiler's allocator saves it a twentieth of its time on Linux.
fn compiling(workspace: &Workspace, words: &[&str]) -> Command {
    let mut command = workspace.cargo(words);
    if cfg!(target_os = "linux") {
        command.env("MALLOC_CONF", "thp:always,metadata_thp:always");
    }
    command
}

fn lint(workspace: &Workspace, selections: &[Vec<String>]) -> Findings {
    if !shell::works(workspace.cargo(&["clippy", "--version"])) {
        return idle("clippy: no lint ran");
    }
    let mut findings = Findings::default();
    for selection in selections {
        let mut command = compiling(workspace, &["clippy", "--quiet"]);
        command.arg("--target-dir").arg(checked(workspace));
        command.args(selection).args(["--", "-D", "warnings"]);
        findings.expect(shell::check(command));
    }
    findings
}

/// The test programs that `cargo test` leaves out, and the profile of each.
pub(crate) const PROGRAMS: [(&str, &str); 2] = [("long", "long"), ("processes", "release")];

/// How this machine runs tests.
struct Runner {
    has_nextest: bool,
}

impl Runner {
    fn find(workspace: &Workspace, findings: &mut Findings) -> Self {
        let has_nextest = shell::works(workspace.cargo(&["nextest", "--version"]));
        if !has_nextest {
            findings.absent.push("cargo-nextest: the tests ran with cargo test instead".to_owned());
        }
        Self { has_nextest }
    }

    /// Runs the tests of `selection`; the output has what each test printed.
    fn run(
        &self,
        workspace: &Workspace,
        profile: Option<&str>,
        selection: &[String],
    ) -> Result<String, String> {
        let command = self.command(workspace, profile, selection);
        // Long tests run beside real servers, whose clients do not wait for ever.
        shell::check(if profile == Some("long") { shell::patient(command) } else { command })
    }

    fn command(
        &self,
        workspace: &Workspace,
        profile: Option<&str>,
        selection: &[String],
    ) -> Command {
        // Tests print which tools they found here: see `TOOLS`.
        let (words, option, last): (&[&str], _, &[&str]) = if self.has_nextest {
            let words = &["nextest", "run", "--no-fail-fast", "--no-tests=pass"];
            // The end of the output is shown when a test fails.
            let output = &["--success-output=immediate", "--failure-output=final"];
            (words, "--cargo-profile", output)
        } else {
            let words = &["test", "--no-fail-fast"];
            (words, "--profile", &["--", "--show-output"])
        };
        let mut command = workspace.cargo(words);
        command.args(profile.map(|profile| [option, profile]).into_iter().flatten());
        command.args(selection).args(last);
        command
    }
}

/// The ordinary tests are built before they run, so that lints can be checked meanwhile.
pub(super) fn compile(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let mut command = compiling(workspace, &["test", "--quiet", "--no-run"]);
    command.args(ordinary(workspace));
    findings.expect(shell::check(command));
    findings
}

/// What has a harness: `cargo test` alone would also run examples and benchmarks.
fn ordinary(workspace: &Workspace) -> Vec<String> {
    let mut selection = workspace.everything();
    selection.extend(["--lib", "--bins", "--tests"].map(str::to_owned));
    selection
}

pub(super) fn tests(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let runner = Runner::find(workspace, &mut findings);
    judge(runner.run(workspace, None, &ordinary(workspace)), &TOOLS[..1], &mut findings);
    findings
}

/// With all features the clocks use every inner loop that this processor has. Without features they use the baseline alone.
pub(super) fn baseline(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let runner = Runner::find(workspace, &mut findings);
    let selection: Vec<String> = BASELINE.split(' ').map(str::to_owned).collect();
    judge(runner.run(workspace, None, &selection), &[], &mut findings);
    findings
}

/// The campaigns and exhaustive cases of each crate that has some.
pub(super) fn long_tests(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let runner = Runner::find(workspace, &mut findings);
    let outcome = runner.run(workspace, Some("long"), &long(workspace));
    judge(outcome, &TOOLS[1..2], &mut findings);
    findings
}

fn long(workspace: &Workspace) -> Vec<String> {
    let mut selection = vec!["--all-features".to_owned(), "--test=long".to_owned()];
    let has_some = |package: &&Package| package.targets.iter().any(|target| target.name == "long");
    let packages = workspace.packages.iter().filter(has_some);
    selection.extend(packages.map(|package| format!("--package={}", package.name)));
    selection
}

/// The tests marked `ignore`, which take minutes each: `cargo xtask integration` runs them. Each is shown as it ends.
pub(crate) fn ignored_tests(workspace: &Workspace) -> Result<bool, String> {
    let mut findings = Findings::default();
    let runner = Runner::find(workspace, &mut findings);
    findings.absent.iter().for_each(|tool| println!("ABSENT: {tool}"));
    let packages = with_ignored_tests(workspace)?;
    let mut have_passed = true;
    // Beside `--tests`, cargo disregards the name of a program.
    for programs in ["--tests", "--test=long"] {
        let mut selection = vec!["--all-features".to_owned(), programs.to_owned()];
        selection.extend(packages.iter().map(|name| format!("--package={name}")));
        let mut command = runner.command(workspace, Some("long"), &selection);
        command.arg(if runner.has_nextest { "--run-ignored=only" } else { "--ignored" });
        have_passed &= shell::show(command)?;
    }
    Ok(have_passed)
}

/// The tests of other packages need no optimised build.
fn with_ignored_tests(workspace: &Workspace) -> Result<BTreeSet<&str>, String> {
    let mut names = BTreeSet::new();
    for file in workspace.files()?.iter().filter(|file| file.ends_with(".rs")) {
        let path = workspace.root.join(file);
        if read(&path)?.lines().any(|line| line.trim_start().starts_with("#[ignore")) {
            let owners = workspace.packages.iter().filter(|it| path.starts_with(it.folder()));
            names.extend(owners.map(|package| package.name.as_str()));
        }
    }
    Ok(names)
}

/// With its default features `concord` is built already, by the README's first command.
pub(super) fn processes(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let runner = Runner::find(workspace, &mut findings);
    let selection = ["--package=concord", "--test=processes"].map(str::to_owned);
    judge(runner.run(workspace, Some("release"), &selection), &TOOLS[2..], &mut findings);
    findings
}

fn judge(outcome: Result<String, String>, tools: &[Tool], findings: &mut Findings) {
    match outcome {
        Ok(output) => {
            output.lines().filter_map(count).for_each(|count| findings.note(count));
            tools.iter().for_each(|tool| tool.find(&output, findings));
            findings.absent.extend(absent_tools(&output).into_iter().map(str::to_owned));
        }
        Err(failure) => findings.failures.push(failure),
    }
}

/// Any test may print a line `tool absent: …`, and do less. Several may miss the same tool.
fn absent_tools(output: &str) -> BTreeSet<&str> {
    output.lines().filter_map(|line| line.trim_start().strip_prefix("tool absent: ")).collect()
}

/// Some tests need a tool that is not everywhere, and do less without it. They print a line `NAME tested: …`, a line
/// `NAME absent: …`, or both.
struct Tool {
    name: &'static str,
    tested: &'static str,
    absent: &'static str,
}

const TOOLS: [Tool; 5] = [
    Tool {
        name: "kernels",
        tested: "kernels of the clocks",
        absent: "not in this processor, the tests ran the baseline instead",
    },
    Tool {
        name: "redis-server",
        tested: "replies of `redis-machine` beside redis-server",
        absent: "redis-server",
    },
    Tool { name: "browser", tested: "the report's page opened in", absent: "chromium" },
    Tool {
        name: "clients",
        tested: "clients of Redis",
        absent: "not tested against `concord serve`",
    },
    Tool {
        name: "applications",
        tested: "applications on `concord serve`",
        absent: "not tested on `concord serve`",
    },
];

impl Tool {
    /// A test that says neither did not run, which is a failure.
    fn find(&self, output: &str, findings: &mut Findings) {
        let told = |verdict: &str| {
            let start = format!("{} {verdict}: ", self.name);
            let mut lines = output.lines();
            lines.find_map(|line| line.trim_start().strip_prefix(&start))
        };
        let (tested, absent) = (told("tested"), told("absent"));
        if let Some(names) = tested {
            findings.note(format!("{}: {names}", self.tested));
        }
        if let Some(names) = absent {
            findings.absent.push(format!("{}: {names}", self.absent));
        }
        if tested.is_none() && absent.is_none() {
            let name = self.name;
            findings.failures.push(format!("no test printed which {name} it had"));
        }
    }
}

/// The counts in nextest's last line: `12 tests run: 12 passed, 0 skipped`.
fn count(line: &str) -> Option<&str> {
    let (_, count) = line.trim_start().strip_prefix("Summary")?.split_once("] ")?;
    Some(count.trim()).filter(|count| !count.starts_with("0 tests"))
}

pub(super) fn doctests(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let mut command = workspace.cargo(&["test", "--quiet", "--doc", "--no-fail-fast"]);
    command.args(workspace.everything());
    findings.expect(shell::check(command));
    findings
}

pub(super) fn docs(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let mut command = workspace.cargo(&["doc", "--quiet", "--no-deps"]);
    command.arg("--target-dir").arg(checked(workspace));
    // The same selection as for the lints: with another one, dependencies get other features and are read again.
    command.args(workspace.everything());
    command.env("RUSTDOCFLAGS", "-D warnings");
    if let Some(driver) = clippy_driver() {
        command.env("RUSTC_WORKSPACE_WRAPPER", driver).env("CLIPPY_ARGS", CLIPPY_ARGS);
    }
    findings.expect(shell::check(command));
    findings
}

fn idle(absent: &str) -> Findings {
    Findings { absent: vec![absent.to_owned()], idle: true, ..Findings::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_that_no_test_speaks_of_is_a_failure() {
        let output = "  PASS x\n    browser absent: no program of that name\n    kernels tested: AVX2, SSE4.2\n  redis-server tested: 7.0.15\n";
        let mut findings = Findings::default();
        TOOLS.iter().for_each(|tool| tool.find(output, &mut findings));
        let expected = "replies of `redis-machine` beside redis-server: 7.0.15";
        assert_eq!(findings.notes, ["kernels of the clocks: AVX2, SSE4.2", expected]);
        assert_eq!(findings.absent, ["chromium: no program of that name"]);
        let silent =
            ["clients", "applications"].map(|name| format!("no test printed which {name} it had"));
        assert_eq!(findings.failures, silent);
    }

    #[test]
    fn each_absent_tool_is_named_once_and_fails_nothing() {
        let output = "  tool absent: node: not installed\n  PASS x\n  tool absent: parallel: another program\n  tool absent: node: not installed\n";
        let mut findings = Findings::default();
        judge(Ok(output.to_owned()), &[], &mut findings);
        assert_eq!(findings.absent, ["node: not installed", "parallel: another program"]);
        assert_eq!(findings.verdict(), "PASS");
    }

    #[test]
    fn only_packages_with_ignored_tests_are_built_for_them() {
        let workspace = Workspace::load().unwrap();
        let names = with_ignored_tests(&workspace).unwrap();
        assert!(names.contains("consistency") && !names.contains("xtask"), "{names:?}");
    }

    #[test]
    fn an_empty_run_is_not_a_count() {
        let full = "     Summary [   0.2s] 12 tests run: 12 passed, 0 skipped";
        assert_eq!(count(full), Some("12 tests run: 12 passed, 0 skipped"));
        assert_eq!(count("     Summary [   0.0s] 0 tests run: 0 passed, 0 skipped"), None);
        assert_eq!(count("    Starting 12 tests"), None);
    }
}
