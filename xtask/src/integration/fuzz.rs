//! The fuzz targets. They are a separate workspace, so nothing else notices if they stop compiling.

use std::env;
use std::process::Command;

use crate::lints::Lints;
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

/// Whether libFuzzer can be built.
pub(super) fn has_cpp_compiler() -> bool {
    let mut command = Command::new(env::var_os("CXX").unwrap_or_else(|| "c++".into()));
    command.arg("--version");
    shell::succeeds(command)
}

pub(super) fn lint(workspace: &Workspace) -> TaskResult {
    let mut command =
        workspace.cargo(&["clippy", "--quiet", "--manifest-path=xtask/fuzz/Cargo.toml"]);
    command.arg("--target-dir").arg(workspace.scratch().join("fuzz"));
    command.arg("--").args(Lints::of_clippy(workspace).flags());
    shell::show(command)
}
