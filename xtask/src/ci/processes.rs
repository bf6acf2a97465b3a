//! Tests of real processes, on the release binaries that `dist` ships.
//!
//! The test binaries themselves are unoptimized, and share their libraries with the ordinary tests.
//! They read the paths of the release binaries from the environment when they are compiled.

use std::path::PathBuf;
use std::process::Command;

use super::cargo::{BROWSER, Runner, SERVER_TOOLS, Tool, run_tests, with};
use crate::campaign::{Profile, build};
use crate::dist;
use crate::findings::Findings;
use crate::workspace::Workspace;

/// The release binaries.
#[derive(Debug)]
pub(crate) struct ReleaseBinaries {
    concord: PathBuf,
    server: PathBuf,
}

impl ReleaseBinaries {
    pub(crate) fn build(workspace: &Workspace) -> Result<Self, String> {
        let concord = build(workspace, Profile::Release)?.path().to_owned();
        Ok(Self { concord, server: dist::build_server(workspace)? })
    }

    /// `cargo test` for the test binary `servers`.
    pub(crate) fn cargo_test(&self, workspace: &Workspace) -> Command {
        let mut command = workspace.cargo(&["test", "--test=servers"]);
        command.args(workspace.selection());
        self.export_paths(&mut command);
        command
    }

    /// Makes the tests that `command` compiles use these binaries.
    pub(crate) fn export_paths(&self, command: &mut Command) {
        command.env("TEST_CONCORD", &self.concord).env("TEST_CONCORD_SERVER", &self.server);
    }
}

/// The CI step `processes`.
pub(super) fn concord_step(workspace: &Workspace) -> Findings {
    run(workspace, "--test=processes", &[BROWSER]).into()
}

/// The CI step `servers`.
pub(super) fn server_step(workspace: &Workspace) -> Findings {
    run(workspace, "--test=servers", &SERVER_TOOLS).into()
}

fn run(workspace: &Workspace, target: &str, tools: &[Tool]) -> Result<Findings, String> {
    let runner = Runner::find(workspace);
    let mut command = runner.command(workspace, None, &with(workspace.selection(), &[target]));
    ReleaseBinaries::build(workspace)?.export_paths(&mut command);
    Ok(run_tests(command, tools))
}
