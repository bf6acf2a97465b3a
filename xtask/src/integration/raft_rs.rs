//! The example of the guide "Testing an existing library". CI does not build it, because it needs
//! raft-rs.

use std::fs;
use std::process::Command;

use crate::bench::RAFT_RS_EXAMPLE;
use crate::lints::Lints;
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

const MISTAKES: [&str; 3] = ["ack-before-fsync", "unconfirmed-reads", "unreported-snapshots"];

/// The exit code after a violation whose minimized run fails too.
const VIOLATED: i32 = 1;

/// Lints and runs the example. The correct adapter must hold, and each mistake must be drawn.
pub(super) fn check(workspace: &Workspace) -> TaskResult {
    let mut lint = cargo(workspace, "clippy");
    lint.args(Lints::of_clippy(workspace).flags());
    if !shell::show(lint)? || !shell::show(cargo(workspace, "run"))? {
        return Ok(false);
    }

    let directory = workspace.scratch().join(RAFT_RS_EXAMPLE);
    // The reports of an earlier run must not count.
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory).map_err(|error| format!("{}: {error}", directory.display()))?;

    for mistake in MISTAKES {
        let report = directory.join(mistake).with_extension("html");
        let mut command = cargo(workspace, "run");
        command.arg(format!("--{mistake}")).arg("--report").arg(&report);

        let run = shell::run(command, None)?;
        if run.status.and_then(|status| status.code()) != Some(VIOLATED) || !report.is_file() {
            let output = shell::tail(&run.output, 20);
            return Err(format!("{RAFT_RS_EXAMPLE} --{mistake} drew no violation:\n{output}"));
        }
    }
    Ok(true)
}

fn cargo(workspace: &Workspace, subcommand: &str) -> Command {
    let mut command = workspace.cargo(&[subcommand, "--quiet", "--profile=long"]);
    command.args(["--package=benches", "--features=raft-rs", "--bin", RAFT_RS_EXAMPLE, "--"]);
    command
}
