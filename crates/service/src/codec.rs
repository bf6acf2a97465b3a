//! CBOR encoding of commands, replies and states, with detection of unknown fields.
//!
//! serde ignores a field that a type does not have, so an old build would apply a different
//! command than a new one. [`decode`] therefore encodes the decoded value again, and reports a
//! value that has disappeared. Unlike a hook in the deserializer, this also sees fields inside
//! `#[serde(tag)]`, `untagged` and `flatten`.

mod digest;
pub(crate) use digest::Digester;

mod fields;
pub(crate) use fields::first_lost;

mod fingerprint;
pub(crate) use fingerprint::{DIGEST_DEFINITION, digest, fingerprint, pair, reply_fingerprint};

mod nulls;

mod shape;
pub(crate) use shape::Shape;

use std::io::{BufReader, BufWriter, Read, Write};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The maximum nesting depth of a command. A state may be deeper, so that it can contain any
/// command.
pub(crate) const COMMAND_DEPTH_MAX: usize = 128;
pub(crate) const STATE_DEPTH_MAX: usize = 256;

/// Encodes a value, and fails if it would decode to a different value.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    check(value)?;
    encode_unchecked(value)
}

/// Fails if the encoding of a value would decode to a different value.
pub(crate) fn check<T: Serialize>(value: &T) -> Result<(), String> {
    nulls::check(value).map_err(|error| error.to_string())
}

/// Encodes a value that may be large, without [`check`].
pub(crate) fn write<T: Serialize>(value: &T, writer: &mut dyn Write) -> Result<(), String> {
    let mut writer = BufWriter::new(writer);
    write_to(value, &mut writer)?;
    writer.flush().map_err(|error| error.to_string())
}

/// Decodes a state, and ignores unknown fields.
pub(crate) fn read<T: DeserializeOwned>(reader: &mut dyn Read) -> Result<T, String> {
    read_from(BufReader::new(reader), STATE_DEPTH_MAX)
}

fn encode_unchecked<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(128);
    write_to(value, &mut bytes)?;
    Ok(bytes)
}

fn write_to<T: Serialize>(value: &T, writer: impl Write) -> Result<(), String> {
    match ciborium::into_writer(value, writer) {
        Ok(()) => Ok(()),
        Err(ciborium::ser::Error::Value(cause)) => Err(cause),
        Err(ciborium::ser::Error::Io(error)) => Err(error.to_string()),
    }
}

/// Decodes a value, and fails if that drops or changes anything but a null field.
pub(crate) fn decode<T>(bytes: &[u8], depth_max: usize) -> Result<T, String>
where
    T: Serialize + DeserializeOwned,
{
    let value = decode_lenient(bytes, depth_max)?;
    let reencoded = encode_unchecked(&value)?;
    if reencoded != bytes
        && let Some(lost) = first_lost(bytes, &reencoded)?
    {
        return Err(lost);
    }
    Ok(value)
}

/// Decodes a value, and ignores unknown fields.
pub(crate) fn decode_lenient<T: DeserializeOwned>(
    bytes: &[u8],
    depth_max: usize,
) -> Result<T, String> {
    read_from(bytes, depth_max)
}

fn read_from<T: DeserializeOwned>(mut reader: impl Read, depth_max: usize) -> Result<T, String> {
    use ciborium::de::{Error, from_reader_with_recursion_limit};
    match from_reader_with_recursion_limit(&mut reader, depth_max) {
        Ok(value) if matches!(reader.read(&mut [0]), Ok(0)) => Ok(value),
        // The decoder leaves the surplus items of a tuple unread.
        Ok(_) => Err("unknown item in a tuple".to_owned()),
        Err(Error::Semantic(_, cause)) => Err(cause),
        Err(Error::RecursionLimitExceeded) => {
            Err(format!("it is nested more than {depth_max} deep"))
        }
        Err(Error::Io(_) | Error::Syntax(_)) => Err("it is not valid CBOR".to_owned()),
    }
}

#[cfg(test)]
mod tests;
