//! Serializes an HLC timestamp as sortable text: `#[serde(with = "clocks::as_sortable_text")]`.
//!
//! The text has a fixed width of 21 bytes, as `format!("{stamp:#}")` prints it. Use it where
//! timestamps are compared as strings: in JavaScript, in an SQL text column, in file names. The
//! shorter text of [`as_text`](crate::as_text) does not sort, because `"1020+10"` comes before
//! `"1020+2"`.
//!
//! Deserialization accepts both text forms and the number. Binary formats use the number.
//!
//! For an `Option<HlcStamp>`, use [`option`].
//!
//! ```
//! // Also needs the crates `serde` and `serde_json`, and the feature `serde`.
//! use clocks::HlcStamp;
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Row {
//!     #[serde(with = "clocks::as_sortable_text")]
//!     written: HlcStamp,
//! }
//!
//! let row = Row { written: HlcStamp::new(1_020, 2)? };
//! let json = serde_json::to_string(&row)?;
//! assert_eq!(json, r#"{"written":"000000000001020+00002"}"#);
//! assert_eq!(serde_json::from_str::<Row>(&json)?.written, row.written);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod option;

use serde::{Serialize, Serializer};

use crate::HlcStamp;
pub use crate::as_text::deserialize;

/// Serializes the timestamp as fixed-width text, or as a number in binary formats.
///
/// # Errors
///
/// Any error of the serializer.
pub fn serialize<S: Serializer>(stamp: &HlcStamp, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_str(&format_args!("{stamp:#}"))
    } else {
        stamp.serialize(serializer)
    }
}
