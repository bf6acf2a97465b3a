//! Serializes an `Option<HlcStamp>` as [`as_sortable_text`](super) does a timestamp.
//!
//! Add `default` to accept a missing field, which `with` would otherwise require.
//!
//! ```
//! // Also needs the crates `serde` and `serde_json`, and the feature `serde`.
//! use clocks::HlcStamp;
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Row {
//!     #[serde(default, with = "clocks::as_sortable_text::option")]
//!     deleted: Option<HlcStamp>,
//! }
//!
//! let row = Row { deleted: Some(HlcStamp::new(1_020, 2)?) };
//! assert_eq!(serde_json::to_string(&row)?, r#"{"deleted":"000000000001020+00002"}"#);
//! assert_eq!(serde_json::from_str::<Row>("{}")?.deleted, None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use serde::{Serialize, Serializer};

use crate::HlcStamp;
pub use crate::as_text::option::deserialize;

/// Serializes a timestamp with [`super::serialize`], and `None` as usual.
///
/// # Errors
///
/// Any error of the serializer.
pub fn serialize<S: Serializer>(
    stamp: &Option<HlcStamp>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    #[serde(transparent)]
    struct Text(#[serde(serialize_with = "super::serialize")] HlcStamp);

    stamp.map(Text).serialize(serializer)
}
