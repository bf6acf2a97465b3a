//! Rolling upgrade tests from an earlier binary.

use std::path::Path;

use crate::ci::ReleaseBinaries;
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

const TEST: &str = "upgrade::rolling_upgrade_keeps_data_in_any_order";

/// Runs the upgrade test. The binary must exist, because the test checks nothing without it.
pub(super) fn run(workspace: &Workspace, binary: &Path) -> TaskResult {
    let binary = binary.canonicalize().map_err(|error| format!("{}: {error}", binary.display()))?;
    eprintln!("     the release binaries ...");
    let mut command = ReleaseBinaries::build(workspace)?.cargo_test(workspace);
    command.args(["--", "--exact", TEST, "--ignored", "--nocapture"]);
    command.env("CONCORD_OLD", binary);
    shell::show(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_test_exists() {
        let workspace = Workspace::load().unwrap();
        let file = "crates/concord-server/tests/servers/upgrade.rs";
        let source = crate::workspace::read(&workspace.root.join(file)).unwrap();
        let name = TEST.rsplit("::").next().unwrap();
        assert!(source.contains(&format!("fn {name}()")));
    }
}
