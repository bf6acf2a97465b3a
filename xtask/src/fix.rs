//! `cargo xtask fix`: applies clippy's suggestions and formats the workspace.

use crate::workspace::Workspace;
use crate::{TaskResult, shell};

/// `cargo xtask fix`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask fix")]
pub(crate) struct Args {}

pub(crate) fn run(_: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    eprintln!("Applying clippy's suggestions, then formatting. Review with `git diff`.");
    let mut clippy = workspace.cargo(&["clippy", "--fix", "--allow-dirty", "--allow-staged"]);
    clippy.args(["--workspace", "--all-targets"]);
    let applied = shell::show(clippy)?;
    let formatted = shell::show(workspace.cargo(&["fmt", "--all"]))?;
    Ok(applied && formatted)
}
