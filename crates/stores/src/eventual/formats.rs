//! Format prefixes of the CRDT store's values. The prefix determines a value's size limit, and
//! whether it can be purged.
//!
//! `typed/value.rs` describes the formats. The prefixes have no meaning in a store of opaque
//! values.

use super::Versions;

/// The prefix of a value that is within `value_bytes_max`, and descends from no reset.
#[cfg(feature = "codec")]
pub(super) const BASIC_PREFIX: [u8; 1] = [1];
/// The prefix of a value that descends from a reset, or exceeds `value_bytes_max`.
pub(super) const EXTENDED_PREFIX: [u8; 2] = [2, 0];
/// The prefix of a deleted value.
pub(super) const DELETED_PREFIX: [u8; 2] = [2, 1];

/// Whether the value's format allows it to be as large as the siblings of all members combined.
pub(super) fn may_be_oversized(value: &[u8]) -> bool {
    value.starts_with(&EXTENDED_PREFIX) || value.starts_with(&DELETED_PREFIX)
}

/// Whether the key has been written, and all its siblings are deleted values. This includes a
/// tombstone, which has none.
pub(super) fn is_deleted(versions: &Versions) -> bool {
    !versions.is_unwritten() && versions.values().all(|value| value.starts_with(&DELETED_PREFIX))
}

/// The kind of values that a store holds.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(super) enum ValueKind {
    /// Bytes that the store does not interpret.
    #[default]
    Opaque,
    /// Values of the CRDT store, each of which begins with one of the prefixes.
    Crdts,
}

impl ValueKind {
    /// Whether a purge may drop these versions.
    pub(super) fn is_deleted(self, versions: &Versions) -> bool {
        match self {
            Self::Opaque => versions.is_tombstone(),
            Self::Crdts => is_deleted(versions),
        }
    }
}
