//! Decoder for values in the RDB format.
//!
//! | type byte | encoding |
//! |---|---|
//! | 0 | a string |
//! | 1, 2, 4 | a list, a set, a hash: the element count, then strings |
//! | 3, 5 | a sorted set: members with scores as text, or as 8 bytes |
//! | 10, 12, 13 | a list, a sorted set and a hash as a `ziplist`; from cluster version 5 on |
//! | 11 | a set of integers |
//! | 14 | a quicklist of `ziplist` nodes; from cluster version 5 on |
//! | 16, 17 | a hash and a sorted set as a `listpack` |
//! | 18 | a quicklist of string or `listpack` nodes |
//! | 20 | a set as a `listpack` |

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::super::history::ClusterVersion;
use super::super::meter::{Meter, SEARCH};
use super::super::{VALUE_BYTES_MAX, saturated};
use super::lists::{self, ELEMENT};
use super::ziplist::ziplist;

/// The maximum total decompressed size of the strings in one value.
const BYTES_MAX: usize = 8 * VALUE_BYTES_MAX;

/// The cost in steps of converting a score to text.
const SCORE: u64 = 8;

pub(in super::super) type Text<'a> = Cow<'a, [u8]>;

/// Decodes a value into the command that creates it, and the arguments after the key. Returns
/// `None` if the bytes are invalid at this cluster version, or the meter is exhausted.
pub(super) fn value<'a>(
    content: &'a [u8],
    version: ClusterVersion,
    meter: &Meter,
) -> Option<(&'static str, Vec<Text<'a>>)> {
    let (&rdb_type, rest) = content.split_first()?;
    let mut reader = Reader::new(rest, meter);
    let is_exact = version.reads_padded_listpacks();
    let (name, mut arguments) = match rdb_type {
        0 => ("SET", vec![reader.text()?]),
        1 => ("RPUSH", reader.texts(1)?),
        2 => ("SADD", reader.texts(1)?),
        4 => ("HSET", reader.texts(2)?),
        3 | 5 => ("ZADD", reader.scored(rdb_type == 5)?),
        11 => ("SADD", lists::integers(&reader.text()?, meter)?),
        16 => ("HSET", lists::listpack(&reader.text()?, is_exact, meter)?),
        17 => ("ZADD", swapped(lists::listpack(&reader.text()?, is_exact, meter)?)),
        18 => ("RPUSH", reader.nodes(is_exact)?),
        20 => ("SADD", lists::listpack(&reader.text()?, is_exact, meter)?),
        _ if !version.restores_ziplists() => return None,
        10 => ("RPUSH", ziplist(&reader.text()?, meter)?),
        12 => ("ZADD", swapped(ziplist(&reader.text()?, meter)?)),
        13 => ("HSET", ziplist(&reader.text()?, meter)?),
        14 => ("RPUSH", reader.ziplist_nodes()?),
        _ => return None,
    };
    let width = if matches!(name, "HSET" | "ZADD") { 2 } else { 1 };
    if !reader.rest.is_empty() || arguments.is_empty() || arguments.len() % width != 0 {
        return None;
    }
    if version.validates_restored_values() {
        validate(name, &mut arguments, meter)?;
    }
    Some((name, arguments))
}

/// Rejects arguments that would make the command fail, and duplicate elements.
fn validate(name: &str, arguments: &mut [Text<'_>], meter: &Meter) -> Option<()> {
    if arguments.iter().any(|argument| argument.len() > VALUE_BYTES_MAX) {
        return None;
    }
    let (first, width) = match name {
        "SADD" => (0, 1),
        "HSET" => (0, 2),
        "ZADD" => (1, 2),
        _ => return Some(()),
    };
    meter.each(arguments.len(), SEARCH).ok()?;
    if name == "ZADD" {
        for text in arguments.iter_mut().step_by(2) {
            let score = std::str::from_utf8(text).ok()?.parse::<f64>().ok();
            *text = score_text(score.filter(|score| !score.is_nan())?);
        }
    }
    let mut names = BTreeSet::new();
    arguments[first..].iter().step_by(width).all(|name| names.insert(name)).then_some(())
}

fn score_text(score: f64) -> Text<'static> {
    Cow::Owned(format!("{score:e}").into_bytes())
}

/// Decodes the sources of function libraries.
pub(super) fn libraries(content: &[u8]) -> Option<Vec<Vec<u8>>> {
    let meter = Meter::default();
    let mut reader = Reader::new(content, &meter);
    let mut texts = Vec::new();
    while !reader.rest.is_empty() {
        if reader.array()? != [super::LIBRARY] {
            return None;
        }
        texts.push(reader.text()?.into_owned());
    }
    Some(texts)
}

/// Swaps each member with its score, because `ZADD` takes the score first.
fn swapped(mut pairs: Vec<Text<'_>>) -> Vec<Text<'_>> {
    pairs.as_chunks_mut::<2>().0.iter_mut().for_each(|pair| pair.swap(0, 1));
    pairs
}

/// A cursor over an encoded value.
pub(in super::super) struct Reader<'a, 'm> {
    rest: &'a [u8],
    /// The total number of bytes decompressed so far.
    unpacked: usize,
    /// Charged before each allocation. When it is exhausted, every read fails.
    pub(in super::super) meter: &'m Meter,
}

impl<'a, 'm> Reader<'a, 'm> {
    pub(in super::super) const fn new(rest: &'a [u8], meter: &'m Meter) -> Self {
        Self { rest, unpacked: 0, meter }
    }

    pub(in super::super) const fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Reads a length-encoded integer.
    pub(in super::super) fn number(&mut self) -> Option<u64> {
        self.long_len()?.ok()
    }

    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(len)?;
        self.rest = rest;
        Some(taken)
    }

    pub(in super::super) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    /// Reads a length, or `Err` with the ID of a special encoding.
    fn len(&mut self) -> Option<Result<usize, u8>> {
        Some(self.long_len()?.map(saturated))
    }

    fn long_len(&mut self) -> Option<Result<u64, u8>> {
        let [first] = self.array()?;
        Some(match first >> 6 {
            0 => Ok(first.into()),
            1 => Ok(u64::from(first & 63) << 8 | u64::from(self.array::<1>()?[0])),
            2 if first == 0x80 => Ok(u32::from_be_bytes(self.array()?).into()),
            2 if first == 0x81 => Ok(u64::from_be_bytes(self.array()?)),
            3 => Err(first & 63),
            _ => return None,
        })
    }

    pub(in super::super) fn text(&mut self) -> Option<Text<'a>> {
        self.meter.charge(ELEMENT).ok()?;
        let number = match self.len()? {
            Ok(len) => return self.take(len).map(Cow::Borrowed),
            Err(0) => i32::from(i8::from_le_bytes(self.array()?)),
            Err(1) => i32::from(i16::from_le_bytes(self.array()?)),
            Err(2) => i32::from_le_bytes(self.array()?),
            Err(3) => {
                let (packed, len) = (self.len()?.ok()?, self.len()?.ok()?);
                self.unpacked = self.unpacked.checked_add(len).filter(|&all| all <= BYTES_MAX)?;
                self.meter.grow(len).ok()?;
                return lists::unpack(self.take(packed)?, len).map(Cow::Owned);
            }
            Err(_) => return None,
        };
        Some(Cow::Owned(number.to_string().into_bytes()))
    }

    /// Reads a count, and then that many elements of `width` strings each.
    fn texts(&mut self, width: usize) -> Option<Vec<Text<'a>>> {
        let count = self.number()?.checked_mul(width as u64)?;
        (0..count).map(|_| self.text()).collect()
    }

    /// The scores and members of a sorted set.
    fn scored(&mut self, is_binary: bool) -> Option<Vec<Text<'a>>> {
        let mut pairs = Vec::new();
        for _ in 0..self.len()?.ok()? {
            let member = self.text()?;
            let score = if is_binary {
                self.meter.charge(SCORE).ok()?;
                score_text(f64::from_le_bytes(self.array()?))
            } else {
                match self.array()? {
                    [253] => return None,
                    [254] => Cow::Borrowed(&b"inf"[..]),
                    [255] => Cow::Borrowed(&b"-inf"[..]),
                    [len] => Cow::Borrowed(self.take(len.into())?),
                }
            };
            pairs.extend([score, member]);
        }
        Some(pairs)
    }

    /// Reads a quicklist of `ziplist` nodes.
    fn ziplist_nodes(&mut self) -> Option<Vec<Text<'a>>> {
        let mut elements = Vec::new();
        for _ in 0..self.len()?.ok()? {
            elements.extend(ziplist(&self.text()?, self.meter)?);
        }
        Some(elements)
    }

    /// Reads a quicklist of string or `listpack` nodes.
    fn nodes(&mut self, is_exact: bool) -> Option<Vec<Text<'a>>> {
        let mut elements = Vec::new();
        for _ in 0..self.len()?.ok()? {
            let kind = self.len()?.ok()?;
            let node = self.text()?;
            match kind {
                1 => elements.push(node),
                2 => elements.extend(lists::listpack(&node, is_exact, self.meter)?),
                _ => return None,
            }
        }
        Some(elements)
    }
}
