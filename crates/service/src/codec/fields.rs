//! Comparison of two CBOR documents, to find the values that decoding has dropped.
//!
//! A document is taken as a multiset of values, each with its path: the text keys that lead to it.
//! Array positions are left out, so the order of a `HashMap` or `HashSet` makes no difference.
//!
//! A map entry whose value is null does not count. A new build writes one for a new `Option` field
//! before its version is in force.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem;

use ciborium_ll::{Decoder, Header, simple};

use super::STATE_DEPTH_MAX;

/// Describes the first value of `original` that `reencoded` does not have.
pub(crate) fn first_lost(original: &[u8], reencoded: &[u8]) -> Result<Option<String>, String> {
    // Fast path: usually only the order differs, which the digests show without building the
    // multiset.
    let digest = |bytes| {
        let mut sum = 0_u64;
        walk(bytes, &mut |value| sum = sum.wrapping_add(value.hash)).map(|()| sum)
    };
    if digest(original)? == digest(reencoded)? {
        return Ok(None);
    }

    let mut counts: HashMap<u64, usize> = HashMap::new();
    walk(reencoded, &mut |value| *counts.entry(value.hash).or_default() += 1)?;
    let mut lost = None;
    walk(original, &mut |value| match counts.get_mut(&value.hash) {
        Some(count) if *count > 0 => *count -= 1,
        _ => drop(lost.get_or_insert_with(|| value.describe())),
    })?;
    Ok(lost)
}

struct Value<'a> {
    path: &'a [&'a [u8]],
    /// The hash of the path and the value, without the items of a collection.
    hash: u64,
    is_field: bool,
}

impl Value<'_> {
    fn describe(&self) -> String {
        let path = String::from_utf8_lossy(&self.path.join(&b'.')).into_owned();
        match (self.is_field, path.is_empty()) {
            (true, _) => format!("unknown field `{path}`"),
            (false, false) => format!("unknown item in `{path}`"),
            (false, true) => "unknown item".to_owned(),
        }
    }
}

type Visit<'v> = dyn FnMut(Value<'_>) + 'v;

fn walk(bytes: &[u8], visit: &mut Visit<'_>) -> Result<(), String> {
    let mut walker = Walker { rest: bytes, path: Vec::new(), visit };
    walker.value(0, 0, false).ok_or_else(|| "it is not valid CBOR, or nested too deeply".to_owned())
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

struct Walker<'a, 'v> {
    rest: &'a [u8],
    path: Vec<&'a [u8]>,
    visit: &'v mut Visit<'v>,
}

impl<'a> Walker<'a, '_> {
    /// Visits the next value, and the values nested in it.
    fn value(&mut self, path_hash: u64, depth: usize, is_field: bool) -> Option<()> {
        if depth > 2 * STATE_DEPTH_MAX {
            return None;
        }

        let header = self.header()?;
        let (number, bytes): (u64, &[u8]) = match header {
            Header::Simple(simple::NULL) if is_field => return Some(()),
            Header::Simple(value) => (value.into(), &[]),
            Header::Positive(number) | Header::Negative(number) | Header::Tag(number) => {
                (number, &[])
            }
            Header::Float(number) => (number.to_bits(), &[]),
            Header::Bytes(len) | Header::Text(len) => (0, self.take(len?)?),
            Header::Array(_) | Header::Map(_) => (0, &[]),
            Header::Break => return None,
        };
        let hash = hash_of((path_hash, mem::discriminant(&header), number, bytes));
        (self.visit)(Value { path: &self.path, hash, is_field });

        match header {
            Header::Tag(_) => self.value(path_hash, depth + 1, false)?,
            Header::Array(mut len) => {
                while self.has_next(&mut len)? {
                    self.value(path_hash, depth + 1, false)?;
                }
            }
            Header::Map(mut len) => {
                while self.has_next(&mut len)? {
                    self.field(path_hash, depth + 1)?;
                }
            }
            _ => {}
        }
        Some(())
    }

    fn field(&mut self, parent: u64, depth: usize) -> Option<()> {
        let start = self.rest;
        let Header::Text(Some(len)) = self.header()? else {
            self.rest = start;
            self.value(parent, depth, false)?;
            return self.value(parent, depth, false);
        };
        let name = self.take(len)?;
        self.path.push(name);
        self.value(hash_of((parent, name)), depth, true)?;
        self.path.pop();
        Some(())
    }

    /// Whether a collection has another item. `len` is `None` if a break marks its end.
    fn has_next(&mut self, len: &mut Option<usize>) -> Option<bool> {
        if let Some(len) = len {
            let has_next = *len > 0;
            *len = len.saturating_sub(1);
            return Some(has_next);
        }
        let start = self.rest;
        let has_next = self.header()? != Header::Break;
        if has_next {
            self.rest = start;
        }
        Some(has_next)
    }

    fn header(&mut self) -> Option<Header> {
        Decoder::from(&mut self.rest).pull().ok()
    }

    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..len)
    }
}
