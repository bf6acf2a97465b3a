//! Lowers the limits on local writes to fit the environment's maximum message size.
//!
//! A key is sent with all its siblings, and each member may contribute as much as a local write
//! allows. So each member gets an equal share of a message. Only local writes are restricted:
//! versions from the log or from a peer are checked against the configured limits.

use transport::{LimitError, Limits};

use super::config::{DOT_BYTES_MAX, NUMBER_BYTES_MAX, OVERHEAD_BYTES};
use super::formats::ValueKind;
use super::truncation::{COMPARISON_BYTES_MIN, COMPARISON_KEYS_MIN};
use super::{Config, EventualStore};

/// The size limits on a local write.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct WriteLimits {
    /// The maximum length of a new key.
    pub(super) key_bytes_max: usize,
    /// The maximum number of siblings after the write.
    pub(super) siblings_max: usize,
    /// The size up to which a write may grow a value.
    pub(super) value_bytes_max: usize,
    /// The size limit for a CRDT that merges have grown beyond `value_bytes_max`. For opaque
    /// values, it equals `value_bytes_max`.
    pub(super) merged_bytes_max: usize,
}

impl Config {
    /// The fitted limits, or the configured ones until `fit` is called.
    pub(super) fn write_limits(&self) -> WriteLimits {
        let value_bytes_max = self.value_bytes_max;
        let (siblings_max, merged_bytes_max) = match self.values {
            ValueKind::Opaque => (self.siblings_max, value_bytes_max),
            // A CRDT write replaces all siblings with one value, which includes every member's
            // additions.
            ValueKind::Crdts => (1, value_bytes_max.saturating_mul(self.members().len())),
        };
        let key_bytes_max = self.key_bytes_max;
        let limits = WriteLimits { key_bytes_max, siblings_max, value_bytes_max, merged_bytes_max };
        self.fitted.unwrap_or(limits)
    }

    /// This configuration, with limits that keep every message and record within `bytes_max`. A
    /// limit is zero if nothing fits.
    fn within(&self, bytes_max: usize) -> Self {
        let mut config = self.clone();
        config.bytes_max = bytes_max;
        let mut writes = self.write_limits();

        // The smallest comparison must fit, or an exchange could make no progress.
        let key_room = bytes_max.saturating_sub(COMPARISON_BYTES_MIN) / COMPARISON_KEYS_MIN;
        writes.key_bytes_max = writes.key_bytes_max.min(key_room);

        // The frame sizes depend on `fitted`, so it is updated before each of them is computed.
        config.fitted = Some(writes);
        if config.frame_bytes_max() <= bytes_max {
            return config;
        }

        // A checkpoint also lists the members, and a key has a counter for each.
        let members = self.members().len();
        let list_bytes = members * NUMBER_BYTES_MAX;
        let room = bytes_max.saturating_sub(OVERHEAD_BYTES + list_bytes);

        // A page of small items can encode to twice its estimate.
        config.page_bytes_max = self.page_bytes_max.min(room / 2);

        // What one key and its clock leave is shared equally by the siblings of the members.
        let share =
            room.saturating_sub(OVERHEAD_BYTES + list_bytes + writes.key_bytes_max) / members;

        // Dots get the space that the values do not need, and at least a quarter of the share.
        let dots_room = share.saturating_sub(writes.value_bytes_max).max(share / 4);
        writes.siblings_max = writes.siblings_max.min(dots_room / DOT_BYTES_MAX).max(1);
        let value_room = share.saturating_sub(writes.siblings_max * DOT_BYTES_MAX);

        // Keep a value limit that already fits, even if it leaves less room for merged CRDTs.
        config.fitted = Some(writes);
        if config.frame_bytes_with(writes.value_bytes_max) > bytes_max {
            // A merged CRDT may contain the additions of every member, and must fit too.
            let merges = if self.values == ValueKind::Crdts { members } else { 1 };
            writes.value_bytes_max = writes.value_bytes_max.min(value_room / merges);
        }
        writes.merged_bytes_max =
            writes.merged_bytes_max.min(value_room).max(writes.value_bytes_max);
        config.fitted = Some(writes);
        config
    }

    /// The name of a limit that the application has set, and that `fitted` has lowered. A limit
    /// counts as set if it differs from its default.
    fn overridden_in(&self, fitted: &Self) -> Option<&'static str> {
        let mut defaults = Self::new(self.id(), [self.id()]).ok()?;
        defaults.values = self.values;
        let is_overridden = |limit: fn(&Self) -> usize| {
            let is_explicit = limit(self) != limit(&defaults);
            is_explicit && limit(fitted) < limit(self)
        };

        if is_overridden(|config| config.write_limits().value_bytes_max) {
            Some("value_bytes_max")
        } else if is_overridden(|config| config.write_limits().key_bytes_max) {
            Some("key_bytes_max")
        } else if is_overridden(|config| config.write_limits().siblings_max) {
            Some("siblings_max")
        } else if is_overridden(|config| config.page_bytes_max) {
            Some("page_bytes_max")
        } else {
            None
        }
    }
}

impl EventualStore {
    /// Implements [`transport::Process::fit`].
    pub(super) fn fit_to<R>(&mut self, limits: &Limits<R>) -> Result<(), LimitError> {
        let bytes_max = limits.bytes_max();
        let bytes = self.config.frame_bytes_with(self.config.value_bytes_max);
        let fitted = self.config.within(bytes_max);

        let writes = fitted.write_limits();
        if writes.key_bytes_max == 0 || writes.value_bytes_max == 0 {
            return Err(LimitError { limit: "value_bytes_max", bytes, bytes_max });
        }

        // If the application has set both conflicting limits, neither may silently win.
        if limits.is_chosen()
            && bytes > bytes_max
            && let Some(limit) = self.config.overridden_in(&fitted)
        {
            return Err(LimitError { limit, bytes, bytes_max });
        }

        // The log may come from an environment with a higher limit.
        let sizes = self.iter().map(|(key, versions)| {
            versions.values().map(|value| value.len()).fold(key.len(), usize::saturating_add)
        });
        if let Some(bytes) = sizes.max()
            && bytes > bytes_max
        {
            return Err(LimitError { limit: "a stored key", bytes, bytes_max });
        }

        self.config = fitted;
        Ok(())
    }
}
