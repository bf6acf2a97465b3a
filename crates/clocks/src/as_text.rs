//! Serializes an HLC timestamp as text, for JavaScript clients:
//! `#[serde(with = "clocks::as_text")]`.
//!
//! By default an [`HlcStamp`] is serialized as a number near 2^57. **JavaScript silently rounds
//! JSON numbers above 2^53**, so distinct timestamps can become equal. The text form, `"1020+1"`,
//! round-trips unchanged. **It does not sort**: if timestamps are compared as strings, use
//! [`as_sortable_text`](crate::as_sortable_text).
//!
//! Deserialization accepts both forms, with or without this module, so the two ends of a connection
//! can migrate separately. Binary formats use the number.
//!
//! For an `Option<HlcStamp>`, use [`option`].
//!
//! ```
//! // Also needs the crates `serde` and `serde_json`, and the feature `serde`.
//! use clocks::HlcStamp;
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Message {
//!     #[serde(with = "clocks::as_text")]
//!     sent: HlcStamp,
//! }
//!
//! let message = Message { sent: HlcStamp::new(1_020, 1)? };
//! assert_eq!(serde_json::to_string(&message)?, r#"{"sent":"1020+1"}"#);
//! let number: Message = serde_json::from_str(r#"{"sent":66846721}"#)?;
//! assert_eq!(number.sent, message.sent);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod option;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::HlcStamp;

/// Serializes the timestamp as its `Display` text, or as a number in binary formats.
///
/// ```
/// // Also needs the crate `serde_json`, and the feature `serde`.
/// let stamp = clocks::HlcStamp::new(1_020, 1)?;
/// assert_eq!(clocks::as_text::serialize(&stamp, serde_json::value::Serializer)?, "1020+1");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
///
/// Any error of the serializer.
pub fn serialize<S: Serializer>(stamp: &HlcStamp, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_str(stamp)
    } else {
        stamp.serialize(serializer)
    }
}

/// Deserializes a timestamp from text or a number.
///
/// ```
/// // Also needs the crate `serde_json`, and the feature `serde`.
/// let stamp = clocks::as_text::deserialize(serde_json::json!("1020+1"))?;
/// assert_eq!(stamp.physical_ms(), 1_020);
/// # Ok::<(), serde_json::Error>(())
/// ```
///
/// # Errors
///
/// Any error of the deserializer, or text that is not a timestamp.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<HlcStamp, D::Error> {
    HlcStamp::deserialize(deserializer)
}
