//! `cargo xtask fix`: applies clippy's suggestions and formats the workspace.

use crate::workspace::Workspace;
use crate::{TaskResult, shell};

/// `cargo xtask fix`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask fix")]
pub(crate) struct Args {}

pub(crate) fn run(_: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    eprintln!("Changing files: clippy's suggestions first, then the format. Look at `git diff`.");
    let mut clippy = workspace.cargo(&["clippy", "--fix", "--allow-dirty", "--allow-staged"]);
    clippy.args(["--workspace", "--all-targets"]);
    let applied = shell::show(clippy)?;
    let formatted = shell::show(workspace.cargo(&["fmt", "--all"]))?;
    Ok(applied && formatted)
}
