//! CI steps that run rustfmt, clippy and rustdoc, under the [lint policy](crate::lints).

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, thread};

use super::cargo::{all_targets, with, with_huge_pages};
use crate::findings::Findings;
use crate::lints::Lints;
use crate::scope::Scope;
use crate::shell::{self, Priority};
use crate::workspace::Workspace;

/// Naming an example makes Cargo resolve the features of dev-dependencies too. All features are
/// then on, and the command shares its build with those that select tests.
const WITH_DEV_FEATURES: &str = "--example=vector_clock";

/// Clippy runs beside the tests, and holds Cargo's build lock throughout. The tests need that lock
/// only to start. If they miss this head start, the two steps merely run one after the other.
const TESTS_HEAD_START: Duration = Duration::from_secs(5);

/// Begins each change that rustfmt would make.
const FORMAT_DIFF: &str = "Diff in ";

pub(super) fn format(workspace: &Workspace) -> Findings {
    if !shell::succeeds(workspace.cargo(&["fmt", "--version"])) {
        return not_run(workspace, "rustfmt: formatting was not checked");
    }

    let mut command = workspace.cargo(&["fmt", "--check"]);
    match workspace.scope {
        Scope::All => command.arg("--all"),
        _ => command.args(workspace.selected().map(|package| format!("-p={}", package.name))),
    };
    command.args(["--", "--color=never"]);

    let lints = Lints::of_compiler(workspace);
    let line = shell::line(&command);
    let outcome = shell::run(command, None).and_then(|run| match lints {
        Lints::Advisory if has_only_diffs(&run.output) => Ok(run.output),
        _ => run.checked(&line),
    });
    findings(lints, [outcome])
}

/// Lints the libraries and programs. For one package, it lints all targets.
pub(super) fn clippy(workspace: &Workspace) -> Findings {
    if matches!(workspace.scope, Scope::Package(_)) {
        return lint(workspace, &all_targets(workspace));
    }

    thread::sleep(TESTS_HEAD_START);
    lint(workspace, &[with(workspace.selection(), &["--lib", "--bins", WITH_DEV_FEATURES])])
}

/// Lints the tests, examples and benchmarks, and the libraries without features.
pub(super) fn clippy_rest(workspace: &Workspace) -> Findings {
    let mut featureless = vec!["--lib".to_owned(), "--no-default-features".to_owned()];
    featureless.extend(workspace.libraries().map(|package| format!("--package={}", package.name)));

    let mut selections = all_targets(workspace);
    selections.push(featureless);
    lint(workspace, &selections)
}

fn lint(workspace: &Workspace, selections: &[Vec<String>]) -> Findings {
    if !shell::succeeds(workspace.cargo(&["clippy", "--version"])) {
        return not_run(workspace, "clippy: no lint ran");
    }

    let lints = Lints::of_clippy(workspace);
    let outcomes = selections.iter().map(|selection| {
        let mut command = with_huge_pages(workspace.cargo(&["clippy", "--quiet", "--keep-going"]));
        command.args(selection).arg("--").args(lints.flags());
        shell::check_at(Priority::Low, command)
    });
    findings(lints, outcomes)
}

pub(super) fn docs(workspace: &Workspace) -> Findings {
    let lints = Lints::of_compiler(workspace);
    // `--lib` includes the libraries that a plain `cargo doc` omits.
    let mut command = workspace.cargo(&["doc", "--quiet", "--no-deps", "--lib"]);
    command.args(workspace.selection_with_benches()).arg(WITH_DEV_FEATURES);
    command.env("RUSTDOCFLAGS", lints.flags().join(" "));

    // With the wrapper and arguments of `cargo clippy`, this reuses its build. The encoding of the
    // arguments is internal to clippy, so another version is not trusted to cap its lints.
    if lints == Lints::Enforced
        && let Some(driver) = clippy_driver()
    {
        let arguments = lints.flags().map(|flag| format!("{flag}__CLIPPY_HACKERY__")).concat();
        command.env("RUSTC_WORKSPACE_WRAPPER", driver).env("CLIPPY_ARGS", arguments);
    }
    findings(lints, [shell::check(command)])
}

fn clippy_driver() -> Option<PathBuf> {
    let mut command = Command::new("rustc");
    command.args(["--print", "sysroot"]);
    let run = shell::run_quietly(command, None).ok().filter(shell::Run::succeeded)?;
    let name = format!("clippy-driver{}", env::consts::EXE_SUFFIX);
    let driver = Path::new(run.output.trim()).join("bin").join(name);
    driver.is_file().then_some(driver)
}

/// Collects the failures of commands, and counts the warnings in the output of the others.
fn findings(lints: Lints, outcomes: impl IntoIterator<Item = Result<String, String>>) -> Findings {
    let mut findings =
        Findings { has_advisory_lints: lints == Lints::Advisory, ..Findings::default() };
    let is_warning = |line: &&str| line.starts_with("warning") || line.starts_with(FORMAT_DIFF);
    let mut warnings = 0;
    for outcome in outcomes {
        match outcome {
            Ok(output) => warnings += output.lines().filter(is_warning).count(),
            Err(failure) => findings.failures.push(failure),
        }
    }

    if findings.has_advisory_lints && warnings > 0 {
        findings.note(format!("advisory warnings: {warnings}"));
    }
    findings
}

/// Whether rustfmt would only reformat. It has the same exit code for a file that it cannot parse.
fn has_only_diffs(output: &str) -> bool {
    let is_error = |line: &str| line.starts_with("error") || line.starts_with("Error");
    output.contains(FORMAT_DIFF) && !output.lines().any(is_error)
}

fn not_run(workspace: &Workspace, absent: &str) -> Findings {
    if workspace.enforces_lints {
        return Err(format!("--enforce-lints needs {absent}")).into();
    }
    Findings { absent: vec![absent.to_owned()], is_skipped: true, ..Findings::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syntax_error_is_not_a_formatting_opinion() {
        let diff = "Diff in a.rs:1:\n-error( )\n+error()\n";
        assert!(has_only_diffs(diff));
        assert!(!has_only_diffs(&format!("{diff}error: this file contains an unclosed delimiter")));
        assert!(!has_only_diffs("`cargo metadata` exited with an error"));
    }

    #[test]
    fn enforced_lints_need_their_tool() {
        let mut workspace = Workspace::load().unwrap();
        assert_eq!(not_run(&workspace, "clippy").verdict(), "NOT RUN");
        workspace.enforces_lints = true;
        assert_eq!(not_run(&workspace, "clippy").verdict(), "FAIL");
    }
}
