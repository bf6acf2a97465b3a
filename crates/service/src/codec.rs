//! CBOR encoding of commands, replies and states, with detection of unknown fields.
//!
//! serde ignores a field that a type does not have, so an old build would apply a different
//! command than a new one. [`decode`] therefore encodes the decoded value again, and reports a
//! field that has disappeared. Unlike a hook in the deserializer, this also sees fields inside
//! `#[serde(tag)]`, `untagged` and `flatten`.

mod fields;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The deepest nesting of a command. A state may be deeper, so that it can contain any command.
pub(crate) const COMMAND_DEPTH_MAX: usize = 128;
pub(crate) const STATE_DEPTH_MAX: usize = 256;

pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(128);
    match ciborium::into_writer(value, &mut bytes) {
        Ok(()) => Ok(bytes),
        Err(ciborium::ser::Error::Value(cause)) => Err(cause),
        Err(ciborium::ser::Error::Io(error)) => Err(error.to_string()),
    }
}

/// Decodes a value, and fails if that drops a field with a non-empty value.
pub(crate) fn decode<T>(bytes: &[u8], depth_max: usize) -> Result<T, String>
where
    T: Serialize + DeserializeOwned,
{
    let value = decode_lenient(bytes, depth_max)?;
    let kept = encode(&value)?;
    if kept != bytes
        && let Some(field) = fields::first_lost(bytes, &kept)?
    {
        return Err(format!("unknown field `{field}`"));
    }
    Ok(value)
}

/// Decodes a value, and ignores unknown fields.
pub(crate) fn decode_lenient<T: DeserializeOwned>(
    bytes: &[u8],
    depth_max: usize,
) -> Result<T, String> {
    use ciborium::de::Error;
    ciborium::de::from_reader_with_recursion_limit(bytes, depth_max).map_err(|error| match error {
        Error::Semantic(_, cause) => cause,
        Error::RecursionLimitExceeded => format!("it is nested more than {depth_max} deep"),
        Error::Io(_) | Error::Syntax(_) => "it is not valid CBOR".to_owned(),
    })
}

#[cfg(test)]
mod tests;
