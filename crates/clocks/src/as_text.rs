//! A hybrid stamp as text, for JSON that JavaScript reads: `#[serde(with = "clocks::as_text")]`.
//!
//! An [`HlcStamp`] is a number near 2^57 by default. **JavaScript rounds a JSON number above 2^53**, without
//! an error: two stamps become equal, and the rounded one is a valid earlier stamp. As text, `"1020+1"`, it
//! comes back unchanged. **This text does not sort**: where stamps are compared as strings, use
//! [`as_sortable_text`](crate::as_sortable_text).
//!
//! Both forms are read, here and by default, so the two sides of a connection can change one after the other.
//! A binary format gets the number.
//!
//! ```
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

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::HlcStamp;

/// Writes the text that the stamp prints; a binary format gets the number.
///
/// ```
/// let stamp = clocks::HlcStamp::new(1_020, 1)?;
/// assert_eq!(clocks::as_text::serialize(&stamp, serde_json::value::Serializer)?, "1020+1");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
///
/// Those of the format.
pub fn serialize<S: Serializer>(stamp: &HlcStamp, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_str(stamp)
    } else {
        stamp.serialize(serializer)
    }
}

/// Reads the text or the number.
///
/// ```
/// let stamp = clocks::as_text::deserialize(serde_json::json!("1020+1"))?;
/// assert_eq!(stamp.physical_ms(), 1_020);
/// # Ok::<(), serde_json::Error>(())
/// ```
///
/// # Errors
///
/// Those of the format, and text that is no stamp.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<HlcStamp, D::Error> {
    HlcStamp::deserialize(deserializer)
}
