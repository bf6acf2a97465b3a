//! Encoding errors: values that do not survive a serialization round trip.

use thiserror::Error;

/// A failed serialization round trip, as reported by [`Limits::verify`](crate::Limits::verify).
///
/// The codec of the crate `runtime` is bincode, which stores neither field names nor types. Some
/// serde attributes need both.
///
/// ```
/// let error = transport::environment::EncodingError::UnknownLength;
/// assert!(error.to_string().contains("serde(flatten)"));
/// ```
#[derive(Clone, Copy, Debug, Eq, Error, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum EncodingError {
    /// The type can be decoded only from a self-describing format.
    #[error(
        "its type needs a self-describing format, which bincode is not (`serde_json::Value`, `#[serde(tag)]`, `#[serde(untagged)]`)"
    )]
    NotSelfDescribing,
    /// The value contains a map or sequence of unknown length.
    #[error("bincode needs the length of each map and sequence in advance (`#[serde(flatten)]`)")]
    UnknownLength,
    /// Decoding rejects the encoded bytes, or reads different bytes than encoding wrote.
    #[error(
        "decoding does not read what encoding wrote (`skip_serializing_if`, `skip_serializing`, `skip_deserializing`, or a custom `Deserialize` that rejects the value)"
    )]
    Mismatch,
    /// The value is nested more deeply than the decoder accepts.
    #[error("it is nested too deeply to be decoded")]
    TooDeep,
    /// The `Serialize` implementation of the type returned an error.
    #[error("its `Serialize` implementation failed")]
    Unserializable,
}
