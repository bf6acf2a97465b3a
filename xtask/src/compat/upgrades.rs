//! Upgrade tests from an earlier binary.

use std::path::Path;
use std::process::Command;

use crate::ci::ReleaseBinaries;
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

/// Stops all nodes, and so works from every release.
const DOCUMENTED: &str = "earlier_release::documented_upgrade_and_rollback_keep_writes";

/// Mix 0.1.7 with this release, which rejects it.
const REJECTED: [&str; 3] = [
    "earlier_release::upgrade_node_by_node_names_step_and_keeps_writes",
    "earlier_release::ctl_and_join_name_step_but_backup_works",
    "containers::stateful_set_upgrades_after_stalled_rollout",
];

/// Upgrades node by node without a failed request, which works from 0.2.0 on.
const ROLLING: &str = "upgrade::rolling_restart_fails_no_request";

/// Runs the upgrade tests that apply to the release of `binary`.
pub(super) fn run(workspace: &Workspace, binary: &Path) -> TaskResult {
    let at_binary = |error: std::io::Error| format!("{}: {error}", binary.display());
    let binary = binary.canonicalize().map_err(at_binary)?;
    let output = Command::new(&binary).arg("--version").output().map_err(at_binary)?;
    let text = String::from_utf8_lossy(&output.stdout);
    let version = text.split_whitespace().nth(1);
    let version = version.ok_or_else(|| format!("{} prints no version", binary.display()))?;

    eprintln!("     the release binaries ...");
    let mut command = ReleaseBinaries::build(workspace)?.cargo_test(workspace);
    command.args(["--", "--exact", "--include-ignored", "--nocapture"]).args(tests_for(version));
    command.env("CONCORD_OLD", binary);
    shell::show(command)
}

fn tests_for(version: &str) -> Vec<&'static str> {
    let mut tests = vec![DOCUMENTED];
    if version == "0.1.7" {
        tests.extend(REJECTED);
    } else if !version.starts_with("0.1.") {
        tests.push(ROLLING);
    }
    tests
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_gets_its_tests() {
        assert_eq!(tests_for("0.1.6"), [DOCUMENTED]);
        assert_eq!(tests_for("0.1.7")[1..], REJECTED);
        assert_eq!(tests_for("0.2.0"), [DOCUMENTED, ROLLING]);
    }

    #[test]
    fn upgrade_tests_exist() {
        let workspace = Workspace::load().unwrap();
        for test in [DOCUMENTED, ROLLING].into_iter().chain(REJECTED) {
            let (module, name) = test.split_once("::").unwrap();
            let file = format!("crates/concord-server/tests/servers/{module}.rs");
            let source = crate::workspace::read(&workspace.root.join(file)).unwrap();
            assert!(source.contains(&format!("fn {name}()")), "{test}");
        }
    }
}
