//! CI steps that compile and run tests.
//!
//! Each kind of test uses the profile that minimizes its build time plus run time:
//!
//! | kind | test binary | profile |
//! |---|---|---|
//! | ordinary, including the [slow ones](super::slow_tests) | all others | unoptimized |
//! | campaigns, exhaustive cases | `long` of a crate | optimized, with debug assertions and overflow checks |
//! | every protocol on slow links | `links` | the same |
//! | [real processes](super::processes) | `processes`, `servers` | unoptimized, starting the release binaries |

use std::collections::BTreeSet;
use std::num::NonZero;
use std::process::Command;
use std::{env, thread};

use super::slow_tests;
use crate::findings::{Findings, TestCounts};
use crate::scope::Scope;
use crate::shell::Priority;
use crate::workspace::{BENCHES, Package, Workspace, read};
use crate::{mutants, shell};

const BASELINE: &str =
    "--package clocks --no-default-features --lib --test dense --test agreement --test laws";

/// Returns Cargo argument lists that together cover every target. One list is not enough:
/// `--all-targets` omits the test binaries that have `test = false`, even if they are named
/// explicitly.
pub(super) fn all_targets(workspace: &Workspace) -> Vec<Vec<String>> {
    let skipped = skipped_tests(workspace.selected());
    let mut selections = vec![with(workspace.selection_with_benches(), &["--all-targets"])];
    if !skipped.is_empty() {
        selections.push(workspace.selection_with_benches().into_iter().chain(skipped).collect());
    }
    selections
}

/// Arguments that select the test binaries of these packages that have `test = false`.
pub(super) fn skipped_tests<'a>(packages: impl Iterator<Item = &'a Package>) -> Vec<String> {
    let targets = packages.flat_map(|package| &package.targets);
    let skipped = targets.filter(|target| target.is_test() && !target.test);
    let names: BTreeSet<&String> = skipped.map(|target| &target.name).collect();
    names.into_iter().map(|name| format!("--test={name}")).collect()
}

/// Appends arguments to a selection.
pub(super) fn with(mut selection: Vec<String>, arguments: &[&str]) -> Vec<String> {
    selection.extend(arguments.iter().map(|&argument| argument.to_owned()));
    selection
}

/// Enables huge pages for a Cargo command that only compiles. On Linux, they save about 5 % of the
/// compile time.
pub(super) fn with_huge_pages(mut command: Command) -> Command {
    if cfg!(target_os = "linux") {
        command.env("MALLOC_CONF", "thp:always,metadata_thp:always");
    }
    command
}

/// The test binaries that `cargo test` skips, with their profiles.
pub(crate) const PROGRAMS: [(&str, &str); 3] =
    [("links", "long"), ("long", "long"), ("processes", "release")];

/// The test runner: nextest if it is installed, otherwise `cargo test`.
pub(super) struct Runner {
    has_nextest: bool,
}

impl Runner {
    pub(super) fn find(workspace: &Workspace) -> Self {
        Self { has_nextest: shell::succeeds(workspace.cargo(&["nextest", "--version"])) }
    }

    pub(super) fn command(
        &self,
        workspace: &Workspace,
        profile: Option<&str>,
        selection: &[String],
    ) -> Command {
        // Keep the output of passing tests, which names the tools that they found: see `Tool`.
        let (arguments, option, last): (&[&str], _, &[&str]) = if self.has_nextest {
            let arguments = &["nextest", "run", "--no-fail-fast", "--no-tests=pass"];
            // The end of the output is shown when a test fails.
            let output = &["--success-output=immediate", "--failure-output=final"];
            (arguments, "--cargo-profile", output)
        } else {
            let arguments = &["test", "--no-fail-fast"];
            (arguments, "--profile", &["--", "--show-output"])
        };

        let mut command = workspace.cargo(arguments);
        command.args(profile.map(|profile| [option, profile]).into_iter().flatten());
        command.args(selection).args(last);
        command
    }
}

/// Builds the ordinary tests in a separate step, so that the output shows both times.
pub(super) fn compile(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let mut command = with_huge_pages(workspace.cargo(&["test", "--quiet", "--no-run"]));
    command.args(ordinary(workspace));
    findings.expect(shell::check(command));
    findings
}

/// Selects the targets with a test harness; plain `cargo test` would include others.
fn ordinary(workspace: &Workspace) -> Vec<String> {
    match &workspace.scope {
        Scope::Package(name) if name == BENCHES => with(workspace.selection(), &BENCHES_TESTS),
        _ => with(workspace.selection(), &["--tests"]),
    }
}

pub(super) fn tests(workspace: &Workspace) -> Findings {
    let has_clocks = workspace.selected().any(|package| package.name == "clocks");
    let tools: &[Tool] = if has_clocks { &[KERNELS] } else { &[] };
    let runner = Runner::find(workspace);
    if !matches!(workspace.scope, Scope::All) {
        return run_ordinary(workspace, &runner, &[], tools);
    }

    let filter = slow_tests::others(runner.has_nextest);
    let mut findings = run_ordinary(workspace, &runner, &filter, tools);
    let slow = slow_tests::names().count() as u64;
    if runner.has_nextest {
        // Nextest counts the tests that a filter rejects with the ignored ones.
        findings.tests.ignored = findings.tests.ignored.saturating_sub(slow);
    }
    findings.note(format!("{slow} more in the step slow-tests"));
    findings
}

/// Runs the ordinary tests that the step `tests` skips.
pub(super) fn slow(workspace: &Workspace) -> Findings {
    let runner = Runner::find(workspace);
    let mut findings = run_ordinary(workspace, &runner, &slow_tests::only(runner.has_nextest), &[]);
    findings.tests.ignored = 0;
    findings
}

/// Runs the ordinary tests that `filter` selects.
fn run_ordinary(
    workspace: &Workspace,
    runner: &Runner,
    filter: &[String],
    tools: &[Tool],
) -> Findings {
    let mut command = runner.command(workspace, None, &ordinary(workspace));

    // The tests wait for timers and sockets for a third of their time, so one per core would leave
    // cores idle.
    let threads = thread::available_parallelism().map_or(1, NonZero::get) * 3 / 2;
    for variable in ["NEXTEST_TEST_THREADS", "RUST_TEST_THREADS"] {
        if env::var_os(variable).is_none() {
            command.env(variable, threads.to_string());
        }
    }

    // A filter would fill a screen, and the command reproduces a failure without it.
    let line = shell::line(&command);
    command.args(filter);
    shell::run(command, None).map(|run| evaluate(run, &line, tools)).into()
}

/// Runs the tests that cover the selected crate from other packages or slow binaries.
pub(super) fn tests_elsewhere(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    for package in workspace.selected() {
        findings.absent.extend(slow_binaries(package));
        match mutants::tests_elsewhere(workspace, package) {
            Ok(selections) => {
                for selection in selections {
                    let mut command = workspace.cargo(&["test", "--quiet", "--no-fail-fast"]);
                    command.args(selection);
                    findings.expect(shell::check(command));
                }
            }
            Err(error) => findings.failures.push(error),
        }
    }
    findings
}

/// The test binaries that `ci --package` does not run in full, each with the command that does.
fn slow_binaries(package: &Package) -> Vec<String> {
    let commands = [
        ("links", "integration"),
        ("long", "ci --only long-tests"),
        ("processes", "ci --only processes"),
        ("servers", "ci --only servers"),
    ];
    let describe = |(name, task)| {
        format!("the tests in `{name}` that its mutants do not name: run `cargo xtask {task}`")
    };
    commands.into_iter().filter(|(name, _)| package.has_test(name)).map(describe).collect()
}

/// The targets of `benches` with tests. All have `test = false`.
const BENCHES_TESTS: [&str; 3] = ["--lib", "--bins", "--test=cpu_time"];

/// Runs the tests of `benches`, without the competing libraries.
pub(super) fn benches(workspace: &Workspace) -> Findings {
    let runner = Runner::find(workspace);
    let selection = if runner.has_nextest {
        with(workspace.selection_with_benches(), &["--filterset=package(=benches)"])
    } else {
        with(Vec::new(), &["--package=benches", "--features=suite"])
    };
    run_tests(runner.command(workspace, None, &with(selection, &BENCHES_TESTS)), &[])
}

/// Tests the baseline kernel of `clocks`, which is the only one without features.
pub(super) fn baseline(workspace: &Workspace) -> Findings {
    let selection: Vec<String> = BASELINE.split(' ').map(str::to_owned).collect();
    run_tests(Runner::find(workspace).command(workspace, None, &selection), &[])
}

/// Runs the `long` test binary of each crate that has one.
pub(super) fn long_tests(workspace: &Workspace) -> Findings {
    let command = Runner::find(workspace).command(workspace, Some("long"), &long(workspace));
    // Long tests run alongside real servers, whose clients would otherwise time out.
    run_tests_at(Priority::Low, command, &[REDIS_SERVER])
}

fn long(workspace: &Workspace) -> Vec<String> {
    let mut selection = vec!["--all-features".to_owned(), "--test=long".to_owned()];
    let packages = workspace.packages.iter().filter(|package| package.has_test("long"));
    selection.extend(packages.map(|package| format!("--package={}", package.name)));
    selection
}

/// Runs the ignored tests for `cargo xtask integration`. Each takes minutes, so its result is
/// printed at once.
pub(crate) fn ignored_tests(workspace: &Workspace) -> Result<bool, String> {
    let runner = Runner::find(workspace);
    let packages = with_ignored_tests(workspace)?;
    let mut have_passed = true;
    // Cargo ignores `--test NAME` when it is combined with `--tests`, which omits examples too.
    for programs in ["--tests", "--test=long", "--example=raft_tokio"] {
        let mut selection = vec!["--all-features".to_owned(), programs.to_owned()];
        selection.extend(packages.iter().map(|name| format!("--package={name}")));
        let mut command = runner.command(workspace, Some("long"), &selection);
        command.arg(if runner.has_nextest { "--run-ignored=only" } else { "--ignored" });
        have_passed &= shell::show(command)?;
    }
    Ok(have_passed)
}

/// Runs every protocol on slow links, for `cargo xtask integration`.
pub(crate) fn slow_links(workspace: &Workspace) -> Result<bool, String> {
    let selection =
        with(Vec::new(), &["--package=stores", "--package=concord-campaigns", "--test=links"]);
    shell::show(Runner::find(workspace).command(workspace, Some("long"), &selection))
}

/// The packages with ignored tests; only these need an optimized build.
fn with_ignored_tests(workspace: &Workspace) -> Result<BTreeSet<&str>, String> {
    let mut names = BTreeSet::new();
    for file in workspace.files()?.iter().filter(|file| file.ends_with(".rs")) {
        let path = workspace.root.join(file);
        if read(&path)?.lines().any(|line| line.trim_start().starts_with("#[ignore")) {
            names.extend(workspace.package_of(file).map(|package| package.name.as_str()));
        }
    }
    Ok(names)
}

/// Runs tests, and reads their counts and the tools that they found from the output.
pub(super) fn run_tests(command: Command, tools: &[Tool]) -> Findings {
    run_tests_at(Priority::Normal, command, tools)
}

fn run_tests_at(priority: Priority, command: Command, tools: &[Tool]) -> Findings {
    let line = shell::line(&command);
    shell::run_at(priority, command, None).map(|run| evaluate(run, &line, tools)).into()
}

fn evaluate(run: shell::Run, line: &str, tools: &[Tool]) -> Findings {
    let mut findings = Findings {
        tests: TestCounts::parse(&run.output),
        absent: absent_tools(&run.output).into_iter().map(str::to_owned).collect(),
        ..Findings::default()
    };
    match run.checked(line) {
        Ok(output) => tools.iter().for_each(|tool| tool.find(&output, &mut findings)),
        Err(failure) => findings.failures.push(failure),
    }
    findings
}

/// The distinct tools that tests reported with a line `tool absent: …`.
fn absent_tools(output: &str) -> BTreeSet<&str> {
    output.lines().filter_map(|line| line.trim_start().strip_prefix("tool absent: ")).collect()
}

/// An optional tool, without which some tests skip checks. Those tests print a line
/// `NAME tested: …`, a line `NAME absent: …`, or both.
pub(super) struct Tool {
    name: &'static str,
    tested: &'static str,
    absent: &'static str,
}

const KERNELS: Tool = Tool {
    name: "kernels",
    tested: "clock kernels",
    absent: "clock kernels that this processor lacks",
};

const REDIS_SERVER: Tool = Tool {
    name: "redis-server",
    tested: "replies of `redis-machine` compared with redis-server",
    absent: "redis-server",
};

pub(super) const BROWSER: Tool =
    Tool { name: "browser", tested: "HTML report opened in", absent: "chromium" };

/// The tools of the test binary `servers`.
pub(super) const SERVER_TOOLS: [Tool; 2] = [
    Tool { name: "clients", tested: "Redis clients", absent: "not tested against the server" },
    Tool {
        name: "applications",
        tested: "applications on the server",
        absent: "not tested on the server",
    },
];

impl Tool {
    /// Records whether the tests found the tool. If they printed neither line, the tests did not
    /// run, which is a failure.
    fn find(&self, output: &str, findings: &mut Findings) {
        let reported = |verdict: &str| {
            let start = format!("{} {verdict}: ", self.name);
            let mut lines = output.lines();
            lines.find_map(|line| line.trim_start().strip_prefix(&start))
        };
        let (tested, absent) = (reported("tested"), reported("absent"));

        if let Some(names) = tested {
            findings.note(format!("{}: {names}", self.tested));
        }
        if let Some(names) = absent {
            findings.absent.push(format!("{}: {names}", self.absent));
        }
        if tested.is_none() && absent.is_none() {
            let name = self.name;
            findings.failures.push(format!("no test reported which {name} it used"));
        }
    }
}

pub(super) fn doctests(workspace: &Workspace) -> Findings {
    if workspace.selected().all(|package| package.library().is_none()) {
        return Findings { notes: vec!["no library".to_owned()], ..Findings::default() };
    }
    let mut command = workspace.cargo(&["test", "--quiet", "--doc", "--no-fail-fast"]);
    command.args(workspace.selection_with_benches());
    run_tests(command, &[])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreported_tool_is_a_failure() {
        let output = "  PASS x\n    browser absent: no program of that name\n    kernels tested: AVX2, SSE4.2\n  redis-server tested: 7.0.15\n";
        let mut findings = Findings::default();
        for tool in [KERNELS, REDIS_SERVER, BROWSER].iter().chain(&SERVER_TOOLS) {
            tool.find(output, &mut findings);
        }

        let expected = "replies of `redis-machine` compared with redis-server: 7.0.15";
        assert_eq!(findings.notes, ["clock kernels: AVX2, SSE4.2", expected]);
        assert_eq!(findings.absent, ["chromium: no program of that name"]);
        let silent = ["clients", "applications"]
            .map(|name| format!("no test reported which {name} it used"));
        assert_eq!(findings.failures, silent);
    }

    #[test]
    fn every_slow_binary_is_listed_as_skipped() {
        let workspace = Workspace::load().unwrap();
        // The step `examples` runs the tests of the second.
        let is_run = |package: &Package| [BENCHES, "service-examples"].contains(&&*package.name);
        for package in workspace.packages.iter().filter(|package| !is_run(package)) {
            let skipped = skipped_tests(std::iter::once(package));
            assert_eq!(slow_binaries(package).len(), skipped.len(), "{}", package.name);
        }
    }

    #[test]
    fn absent_tools_are_deduplicated() {
        let output = "  tool absent: node: not installed\n  PASS x\n  tool absent: parallel: another program\n  tool absent: node: not installed\n";
        let expected = ["node: not installed", "parallel: another program"];
        assert_eq!(absent_tools(output), expected.into());
    }

    #[test]
    fn finds_only_packages_with_ignored_tests() {
        let workspace = Workspace::load().unwrap();
        let names = with_ignored_tests(&workspace).unwrap();
        assert!(names.contains("consistency") && !names.contains("xtask"), "{names:?}");
    }
}
