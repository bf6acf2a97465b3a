//! The encoding of an optional ID as an integer, in which 0 stands for `None`.
//!
//! The file `identity`, the link protocol, the bootstrap by name and the public API use this
//! encoding. A serialized field selects it with `#[serde(with = "zero_as_none")]`.

use std::num::NonZeroU64;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The inverse of [`NonZeroU64::new`].
pub(super) const fn encode(value: Option<NonZeroU64>) -> u64 {
    match value {
        Some(value) => value.get(),
        None => 0,
    }
}

/// Converts a checksum or a random number to an ID. 0 becomes 1, or it would be decoded as `None`.
pub(super) fn at_least_one(value: u64) -> NonZeroU64 {
    NonZeroU64::new(value).unwrap_or(NonZeroU64::MIN)
}

pub(super) fn serialize<S: Serializer>(
    value: &Option<NonZeroU64>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    encode(*value).serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<NonZeroU64>, D::Error> {
    u64::deserialize(deserializer).map(NonZeroU64::new)
}
