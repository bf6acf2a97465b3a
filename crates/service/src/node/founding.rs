//! Operator advice for cluster formation: remedies for the runtime's warnings, and detection of an
//! ignored restore.

use runtime::Origin;
use transport::Warning;

pub(super) const RESTORE_IGNORED: &str = "`Config::restore` is ignored, because the cluster exists and did not begin from this backup. To restore it, stop all nodes and empty their data directories";

/// The text of a warning, with the remedy in the options of this crate.
pub(super) fn with_remedy(warning: &Warning) -> String {
    match warning.kind {
        "cluster-id-unstated" => {
            let id = warning.message.rsplit(' ').next().unwrap_or_default();
            format!("{warning}: add `Config::cluster_id(NonZeroU64::new(0x{id}).unwrap())`")
        }
        "waiting-for-caller" => {
            format!("{warning}: see `Config::cluster_id` and `Config::by_name`")
        }
        "waiting-for-quorum" => format!(
            "{warning}. Start its members. If a majority is lost for good, save a survivor's data with `Node::force_recovery`. To restore a backup or begin anew, stop all nodes, empty their data directories, this one too, and start them without `Config::cluster_id`"
        ),
        _ => warning.to_string(),
    }
}

/// Whether the cluster is known not to have begun from the configured backup. The fingerprint of a
/// missing file is 0: it may have been deleted after its restore.
pub(super) const fn is_restore_ignored(fingerprint: u64, origin: Origin) -> bool {
    match origin {
        Origin::Empty => true,
        Origin::Backup(restored) => fingerprint != 0 && fingerprint != restored,
        _ => false,
    }
}
