//! Operator advice for cluster formation: remedies for the runtime's warnings, and detection of an
//! ignored restore.

use std::path::Path;

use runtime::{Origin, StoppedLog};
use transport::Warning;

pub(super) const RESTORE_IGNORED: &str = "`Config::restore` is ignored, because the cluster exists and did not begin from this backup. To restore it, stop all nodes and empty their data directories";

/// Appends a remedy to a runtime warning, in terms of this crate's configuration options.
pub(super) fn with_remedy(warning: &Warning, directory: &Path) -> String {
    match warning.kind {
        super::warnings::ID_UNSTATED => match StoppedLog::cluster_id_in(directory) {
            Ok(Some(id)) => {
                format!(
                    "{warning}: add `Config::cluster_id(NonZeroU64::new(0x{id:016x}).unwrap())`"
                )
            }
            _ => format!("{warning}: see `Config::cluster_id`"),
        },
        "segment-missing" => format!("{warning}. Take a backup now, with `Node::backup`"),
        "waiting-for-caller" => {
            format!("{warning}: see `Config::cluster_id` and `Config::by_name`")
        }
        "waiting-for-quorum" => format!(
            "{warning}. Start its members. If a majority is lost for good, save a survivor's data with `Node::force_recovery`. To restore a backup or begin anew, stop all nodes, empty their data directories, this one too, and start them without `Config::cluster_id`"
        ),
        _ => warning.to_string(),
    }
}

/// Whether the cluster definitely was not created from the configured backup. `fingerprint` is 0 if
/// the file is missing, which is normal if it was deleted after the restore.
pub(super) const fn is_restore_ignored(fingerprint: u64, origin: Origin) -> bool {
    match origin {
        Origin::Empty => true,
        Origin::Backup(restored) => fingerprint != 0 && fingerprint != restored,
        _ => false,
    }
}
