//! The lint policy: whether the opinions of clippy, rustfmt and rustdoc fail a task.
//!
//! Each Rust release adds and changes lints, so the sources can satisfy only a known version.
//!
//! | the tool | its lints | a compile error |
//! |---|---|---|
//! | belongs to [`ENFORCED_RUST`], or `--enforce-lints` is set | fail | fails |
//! | has another version | are advisory, even those that deny by default | fails |

use std::env;
use std::process::Command;

use crate::shell;
use crate::workspace::Workspace;

/// The Rust version whose lints are enforced. A test compares the workflows' images with it.
pub(crate) const ENFORCED_RUST: &str = "1.100";

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Lints {
    Enforced,
    Advisory,
}

impl Lints {
    /// The policy for clippy, which need not have the compiler's version.
    pub(crate) fn of_clippy(workspace: &Workspace) -> Self {
        Self::of(workspace, workspace.cargo(&["clippy"]))
    }

    /// The policy for rustc, rustdoc and rustfmt. The version of rustfmt names no Rust release.
    pub(crate) fn of_compiler(workspace: &Workspace) -> Self {
        Self::of(workspace, Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into())))
    }

    fn of(workspace: &Workspace, mut tool: Command) -> Self {
        tool.arg("--version");
        let is_enforced = workspace.enforces_lints
            || shell::run_quietly(tool, None).is_ok_and(|run| is_enforced_version(&run.output));
        if is_enforced { Self::Enforced } else { Self::Advisory }
    }

    /// The arguments for clippy and rustdoc.
    pub(crate) const fn flags(self) -> [&'static str; 2] {
        match self {
            Self::Enforced => ["-D", "warnings"],
            Self::Advisory => ["--cap-lints", "warn"],
        }
    }
}

/// Reads the output of `--version`. The clippy of Rust 1.N has the version 0.1.N.
fn is_enforced_version(output: &str) -> bool {
    let version = output.split_whitespace().nth(1).unwrap_or_default();
    let rust = version.strip_prefix("0.").unwrap_or(version);
    let is_prerelease = version.contains('-');
    rust.split('.').take(2).eq(ENFORCED_RUST.split('.')) && !is_prerelease
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::{read, write};

    #[test]
    fn only_the_named_version_is_enforced() {
        let is_enforced = |output: &str| is_enforced_version(&output.replace('V', ENFORCED_RUST));
        for output in ["clippy 0.V (598 2026-04-14)", "clippy 0.V\n", "rustc V.0", "rustc V.1 (a)"]
        {
            assert!(is_enforced(output), "{output}");
        }
        for output in ["clippy 0.1.89", "clippy 0.V0", "rustc 1.9.0", "rustc V.0-nightly", ""] {
            assert!(!is_enforced(output), "{output}");
        }
    }

    #[test]
    fn flag_enforces_an_unknown_version() {
        let mut workspace = Workspace::load().unwrap();
        assert_eq!(Lints::of(&workspace, Command::new("no-such-tool")), Lints::Advisory);
        workspace.enforces_lints = true;
        assert_eq!(Lints::of(&workspace, Command::new("no-such-tool")), Lints::Enforced);
    }

    #[test]
    fn advisory_lints_fail_only_on_compile_errors() {
        let directory = Workspace::load().unwrap().scratch().join("test-lints");
        for (body, expected) in [
            ("", [true, true]),
            ("let unused = 1;", [false, true]),
            ("let _denied_by_default = 256_u8;", [false, true]),
            ("missing();", [false, false]),
        ] {
            write(&directory.join("main.rs"), format!("fn main() {{ {body} }}").as_bytes())
                .unwrap();
            let passes = [Lints::Enforced, Lints::Advisory].map(|lints| {
                let mut rustc = Command::new("rustc");
                rustc.args(["--emit=metadata", "main.rs"]).args(lints.flags());
                rustc.current_dir(&directory);
                shell::succeeds(rustc)
            });
            assert_eq!(passes, expected, "{body}");
        }
    }

    #[test]
    fn merge_checks_enforce_the_named_version() {
        let root = Workspace::load().unwrap().root;
        let workflow = read(&root.join(".github/workflows/ci.yml")).unwrap();
        let (lint_jobs, _) = workflow.split_once("\n  native:").unwrap();
        let weekly = read(&root.join(".github/workflows/weekly.yml")).unwrap();
        for jobs in [lint_jobs, &weekly] {
            assert!(jobs.contains(&format!("image: rust:{ENFORCED_RUST}-bookworm\n")));
        }

        for script in [lint_jobs, &read(&root.join(".ci/run")).unwrap()] {
            let commands = script.lines().filter(|line| !line.trim_start().starts_with('#'));
            let lints = |line: &&str| {
                line.contains("xtask ci") && (!line.contains("--only") || line.contains("clippy"))
            };
            let linting: Vec<&str> = commands.filter(lints).collect();
            assert!(linting.len() >= 2, "{script}");
            assert!(linting.iter().all(|line| line.contains("--enforce-lints")), "{linting:?}");
        }
    }
}
