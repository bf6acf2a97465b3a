//! The release check: `ctl` and `serve --join` reject a server of a release before 0.2.0.
//!
//! Only `ctl backup` skips the check, because a backup precedes an upgrade.

use std::collections::BTreeMap;
use std::io::{self, Error, ErrorKind};

use super::client::{Client, info};

/// Fails if the server is a node of a release before 0.2.0.
pub(crate) fn check(client: &mut Client) -> io::Result<()> {
    check_info(&info(client)?)
}

/// Like [`check`], for the fields of `INFO`. A server that is not a node passes, so that the caller
/// can say so.
pub(super) fn check_info(info: &BTreeMap<String, String>) -> io::Result<()> {
    if info.contains_key("raft_leader_id") && !info.contains_key("concord_version") {
        return Err(too_old());
    }
    Ok(())
}

pub(super) fn too_old() -> Error {
    Error::new(
        ErrorKind::Unsupported,
        "it runs a release before 0.2.0. Use the program of that release, or upgrade: stop all \
         nodes, copy their data directories, and start this release on the originals",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ctl::retry::is_transient;

    #[test]
    fn only_node_without_version_is_rejected() {
        let check = |names: &[&str]| {
            check_info(&names.iter().map(|&name| (name.to_owned(), String::new())).collect())
        };
        assert!(check(&["raft_leader_id", "concord_version"]).is_ok());
        assert!(check(&["redis_version"]).is_ok());

        let error = check(&["raft_leader_id"]).unwrap_err();
        assert!(error.to_string().contains("stop all nodes") && !is_transient(&error));
    }
}
