//! `DUMP` and `RESTORE`: values in Redis' RDB serialization.
//!
//! `DUMP` writes the oldest encoding of each type, which Redis 5.0 and later accept. `RESTORE` also
//! reads the compact encodings of Redis 6 and 7: see `read`. Streams are in `stream/dump.rs`.

mod lists;
mod read;
mod ziplist;

pub(super) use lists::{Listpack, listpack};
pub(super) use read::{Reader, Text};

use std::borrow::Cow;

use super::buckets::Entry;
use super::keyspace::Keyspace;
use super::notifications::classes::GENERIC;
use super::stream::Stream;
use super::table::{CommandSpec, ONE, read as reader, write};
use super::{Args, Done, Error, SYNTAX, V3, is_keyword, number, stream, strings};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    reader("DUMP", 2, ONE, dump).since(V3),
    write("RESTORE", -4, ONE, restore).may_grow().since(V3).copies(),
];

const BAD_FOOTER: Error = "ERR DUMP payload version or checksum are wrong";
const BAD_DATA: Error = "ERR Bad data format";

/// The RDB version that `DUMP` writes (Redis 5.0), and the newest that `RESTORE` accepts (7.0).
const VERSION_WRITTEN: u16 = 9;
const VERSION_MAX: u16 = 10;

/// The RDB type bytes that `DUMP` writes.
const STRING: u8 = 0;
const LIST: u8 = 1;
const SET: u8 = 2;
const HASH: u8 = 4;
const SORTED_SET: u8 = 5;
/// The RDB opcode of a function library.
const LIBRARY: u8 = 245;

/// The maximum number of arguments per command when a restored value is inserted.
const ARGUMENTS_MAX: usize = 1_024;

fn dump(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    match keys.get(args[1]) {
        Some(entry) => {
            keys.charge_dump(entry)?;
            out.bulk(&payload(entry, keys.wall_ahead_ms()));
        }
        None => out.null(),
    }
    Ok(())
}

fn payload(entry: &Entry, wall_ahead_ms: i64) -> Vec<u8> {
    let (mut bytes, mut version) = (Vec::new(), VERSION_WRITTEN);
    if let Some(stream) = entry.of::<Stream>() {
        stream::dump::write(stream, wall_ahead_ms, &mut bytes);
        version = stream::dump::VERSION;
    } else if let Some(text) = entry.as_text() {
        bytes.push(STRING);
        write_text(text, &mut bytes);
    } else {
        let (arguments, len) = entry.arguments();
        let rdb_type = match entry.type_name() {
            "list" => LIST,
            "set" => SET,
            "hash" => HASH,
            _ => SORTED_SET,
        };
        bytes.push(rdb_type);
        write_len(len as u64, &mut bytes);
        if rdb_type == SORTED_SET {
            for [score, member] in arguments.as_chunks().0 {
                write_text(member, &mut bytes);
                let score = std::str::from_utf8(score).ok().and_then(|score| score.parse().ok());
                bytes.extend_from_slice(&f64::to_le_bytes(score.unwrap_or_default()));
            }
        } else {
            arguments.iter().for_each(|argument| write_text(argument, &mut bytes));
        }
    }
    append_footer(bytes, version)
}

/// Appends the version and the checksum.
fn append_footer(mut bytes: Vec<u8>, version: u16) -> Vec<u8> {
    bytes.extend_from_slice(&version.to_le_bytes());
    let sum = checksum(&bytes);
    bytes.extend_from_slice(&sum.to_le_bytes());
    bytes
}

/// Verifies and strips the version and the checksum.
fn strip_footer(payload: &[u8]) -> Result<&[u8], Error> {
    let (content, sum) = payload.split_last_chunk().ok_or(BAD_FOOTER)?;
    let version = content.last_chunk().map_or(u16::MAX, |version| u16::from_le_bytes(*version));
    if version > VERSION_MAX || checksum(content) != u64::from_le_bytes(*sum) {
        return Err(BAD_FOOTER);
    }
    Ok(&content[..content.len() - 2])
}

/// Encodes library sources as the reply to `FUNCTION DUMP`.
pub(super) fn libraries<'a>(texts: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for text in texts {
        bytes.push(LIBRARY);
        write_text(text, &mut bytes);
    }
    // Libraries were introduced in Redis 7.0.
    append_footer(bytes, VERSION_MAX)
}

/// Decodes the library sources in a `FUNCTION DUMP` payload.
pub(super) fn read_libraries(payload: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    read::libraries(strip_footer(payload)?).ok_or("ERR given type is not a function")
}

pub(super) fn write_len(len: u64, out: &mut Vec<u8>) {
    match len {
        0..64 => out.push(len as u8),
        64..16_384 => out.extend_from_slice(&(1 << 14 | len as u16).to_be_bytes()),
        16_384..=0xffff_ffff => {
            out.push(0x80);
            out.extend_from_slice(&(len as u32).to_be_bytes());
        }
        _ => {
            out.push(0x81);
            out.extend_from_slice(&len.to_be_bytes());
        }
    }
}

pub(super) fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_len(text.len() as u64, out);
    out.extend_from_slice(text);
}

/// CRC-64 with the Jones polynomial.
fn checksum(bytes: &[u8]) -> u64 {
    const TABLE: [u64; 256] = {
        let (mut table, mut byte) = ([0; 256], 0);
        while byte < 256 {
            let (mut sum, mut bit) = (byte as u64, 0);
            while bit < 8 {
                sum = if sum & 1 == 1 { sum >> 1 ^ 0x95ac_9329_ac4b_c9b5 } else { sum >> 1 };
                bit += 1;
            }
            table[byte] = sum;
            byte += 1;
        }
        table
    };
    bytes.iter().fold(0, |sum, byte| TABLE[(sum as u8 ^ byte) as usize] ^ sum >> 8)
}

/// `RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]`.
fn restore(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (key, payload) = (args[1], args[3]);
    let (mut replaces, mut is_relative, mut options) = (false, true, args[4..].iter());
    while let Some(option) = options.next() {
        let mut amount = |max, error| {
            let amount = number(options.next().ok_or(SYNTAX)?)?;
            if (0..=max).contains(&amount) { Ok(()) } else { Err(error) }
        };
        match () {
            () if is_keyword(option, "REPLACE") => replaces = true,
            () if is_keyword(option, "ABSTTL") => is_relative = false,
            () if is_keyword(option, "IDLETIME") => {
                amount(i64::MAX, "ERR Invalid IDLETIME value, must be >= 0")?;
            }
            () if is_keyword(option, "FREQ") => {
                amount(255, "ERR Invalid FREQ value, must be >= 0 and <= 255")?;
            }
            () => return Err(SYNTAX),
        }
    }

    if !replaces && keys.get(key).is_some() {
        return Err("BUSYKEY Target key name already exists.");
    }
    let ttl = number(args[2])?;
    if ttl < 0 {
        return Err("ERR Invalid TTL value, must be >= 0");
    }

    // The checksum takes about as long as storing the bytes.
    keys.meter.grow(payload.len())?;
    let value = Restored::read(strip_footer(payload)?, keys);
    // An exhausted meter also makes decoding fail, so report that error first.
    keys.meter.charge(0)?;
    let value = value.ok_or(BAD_DATA)?;
    let deadline = match ttl {
        0 => None,
        _ => Some(strings::deadline(ttl, 1, is_relative, keys)?),
    };

    let existed = keys.remove(key).is_some();
    if deadline.is_none_or(|deadline| keys.due_ms(deadline) > keys.now_ms()) {
        keys.without_events(|keys| match value {
            Restored::Stream(stream) => keys.put_value(key, *stream, None),
            Restored::Call(call) => add(keys, key, &call),
        });
        keys.meter.charge(0)?;
        if deadline.is_some() {
            keys.set_deadline(key, deadline);
        }
        keys.notify(GENERIC, "restore", key);
    } else if existed {
        keys.notify(GENERIC, "del", key);
    }
    out.ok();
    Ok(())
}

/// A decoded value.
enum Restored<'a> {
    Stream(Box<Stream>),
    /// The command that creates the value, and its arguments after the key.
    Call((&'static str, Vec<Text<'a>>)),
}

impl<'a> Restored<'a> {
    fn read(content: &'a [u8], keys: &Keyspace) -> Option<Self> {
        if keys.version().restores_streams() && stream::dump::RDB_TYPES.contains(content.first()?) {
            let stream =
                stream::dump::read(content, keys.wall_ahead_ms(), keys.version(), &keys.meter)?;
            return Some(Self::Stream(Box::new(stream)));
        }
        read::value(content, keys.version(), &keys.meter).map(Self::Call)
    }
}

/// Creates an absent key by executing the ordinary client command.
fn add(keys: &mut Keyspace, key: &[u8], (name, arguments): &(&str, Vec<Cow<'_, [u8]>>)) {
    let mut replies = Vec::new();
    for part in arguments.chunks(ARGUMENTS_MAX) {
        let arguments = part.iter().map(Cow::as_ref);
        let mut call: Vec<&[u8]> = [name.as_bytes(), key].into_iter().chain(arguments).collect();
        super::call(keys, &mut call, &mut Replies::new(&mut replies, 2));
        replies.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::{ClusterVersion, NEWEST};
    use super::super::meter::Meter;
    use super::*;

    quickcheck::quickcheck! {
        /// The checksum only detects accidental corruption, so the decoder must handle any input.
        fn arbitrary_bytes_decode_or_are_rejected(rdb_type: u8, bytes: Vec<u8>) -> bool {
            let content = [&[rdb_type % 21], &bytes[..]].concat();
            read::value(&content, ClusterVersion::new(NEWEST), &Meter::default()).is_none_or(|(_, arguments)| !arguments.is_empty())
        }
    }

    #[test]
    fn checksum_matches_redis() {
        // The check value in `crc64.c`.
        assert_eq!(checksum(b"123456789"), 0xe9c6_d914_c4b8_d9ca);
    }
}
