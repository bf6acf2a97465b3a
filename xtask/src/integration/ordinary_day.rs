//! The test of an ordinary day on real servers.
//!
//! It is selected by name, because the other ignored tests of its binary belong to other tasks.

use crate::ci::ReleaseBinaries;
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

const TEST: &str = "ordinary_day::ordinary_day_logs_only_true_warnings";

/// Runs the test on the release binary.
pub(super) fn run(workspace: &Workspace) -> TaskResult {
    let mut command = ReleaseBinaries::build(workspace)?.cargo_test(workspace);
    command.args(["--", "--exact", TEST, "--ignored"]);
    shell::show(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A filter that selects nothing would pass.
    #[test]
    fn ordinary_day_test_exists() {
        let workspace = Workspace::load().unwrap();
        let (module, name) = TEST.split_once("::").unwrap();
        let file = format!("crates/concord-server/tests/servers/{module}.rs");
        let source = crate::workspace::read(&workspace.root.join(file)).unwrap();
        assert!(source.contains(&format!("fn {name}()")));
    }
}
