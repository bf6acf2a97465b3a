//! The limits on what a replica holds, which apply to versions from a peer or from the log.
//!
//! They allow what all members together may write, because rejecting a valid replicated write would
//! prevent convergence. `fit.rs` has the lower limits on a local write.

use super::formats::{self, ValueKind};
use super::{Config, Versions};

impl Config {
    /// Whether a replica with this configuration could hold these versions.
    pub(super) fn allows(&self, key: &[u8], versions: &Versions) -> bool {
        self.exceeded_limit(key, versions).is_none()
            && versions.is_well_formed(self.members().len())
    }

    /// The name of the limit that these versions exceed, if any.
    pub(super) fn exceeded_limit(&self, key: &[u8], versions: &Versions) -> Option<&'static str> {
        let siblings_max = self.siblings_max.saturating_mul(self.members().len());
        let bytes_max = |value: &[u8]| match self.values {
            // A merged CRDT may contain the additions of every member.
            ValueKind::Crdts if formats::may_be_oversized(value) => {
                self.value_bytes_max.saturating_mul(self.members().len())
            }
            _ => self.value_bytes_max,
        };

        let mut values = versions.values();
        if key.len() > self.key_bytes_max {
            Some("key_bytes_max")
        } else if versions.siblings().len() > siblings_max {
            Some("siblings_max")
        } else if values.any(|value| value.len() > bytes_max(value)) {
            Some("value_bytes_max")
        } else {
            None
        }
    }

    /// The maximum number of keys on a replica.
    pub(super) fn all_keys_max(&self) -> usize {
        self.capacity_per_member().saturating_mul(self.members().len())
    }

    /// The table capacity per member. Each member writes at most `keys_max` keys, and as many
    /// purged tombstones can reappear from a peer that has not yet completed the purge.
    pub(super) const fn capacity_per_member(&self) -> usize {
        self.keys_max.saturating_mul(2)
    }
}
