//! Field paths of CBOR documents: which fields one has and another lacks.
//!
//! A path is the list of text keys that lead to a value. Array positions and other keys are left
//! out, so the iteration order of a `HashMap` or `HashSet` makes no difference.
//!
//! Empty values (null, false, zero, empty text, an empty array, and a map of empty values) are
//! never reported. A new build writes them for a new field before its version is in force.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use ciborium_ll::{Decoder, Header, simple};

use super::STATE_DEPTH_MAX;

/// The path of the first non-empty value in `original` that `kept` does not have.
pub(super) fn first_lost(original: &[u8], kept: &[u8]) -> Result<Option<String>, String> {
    let mut paths = HashSet::new();
    walk(kept, &mut |_, hash, _| {
        paths.insert(hash);
    })?;
    let mut lost = None;
    walk(original, &mut |path, hash, is_empty| {
        if lost.is_none() && !is_empty && !paths.contains(&hash) {
            lost = Some(String::from_utf8_lossy(&path.join(&b'.')).into_owned());
        }
    })?;
    Ok(lost)
}

/// Receives the path of a value, the hash of that path, and whether the value is empty.
type Visit<'v> = dyn FnMut(&[&[u8]], u64, bool) + 'v;

fn walk(bytes: &[u8], visit: &mut Visit<'_>) -> Result<(), String> {
    let mut walker = Walker { rest: bytes, path: Vec::new(), visit };
    walker.value(0, 0).ok_or_else(|| "it is not valid CBOR, or nested too deeply".to_owned())
}

struct Walker<'a, 'v> {
    rest: &'a [u8],
    path: Vec<&'a [u8]>,
    visit: &'v mut Visit<'v>,
}

impl<'a> Walker<'a, '_> {
    fn value(&mut self, hash: u64, depth: usize) -> Option<()> {
        if depth > 2 * STATE_DEPTH_MAX {
            return None;
        }
        let is_empty = match self.header()? {
            Header::Positive(number) => number == 0,
            Header::Negative(_) => false,
            Header::Float(number) => number == 0.0,
            Header::Simple(value) => matches!(value, simple::NULL | simple::FALSE),
            Header::Bytes(len) | Header::Text(len) => self.take(len?)?.is_empty(),
            Header::Tag(_) => return self.value(hash, depth + 1),
            Header::Array(mut len) => {
                let mut is_empty = true;
                while self.has_next(&mut len)? {
                    is_empty = false;
                    self.value(hash, depth + 1)?;
                }
                is_empty
            }
            Header::Map(mut len) => {
                while self.has_next(&mut len)? {
                    self.field(hash, depth + 1)?;
                }
                true
            }
            Header::Break => return None,
        };
        (self.visit)(&self.path, hash, is_empty);
        Some(())
    }

    fn field(&mut self, parent: u64, depth: usize) -> Option<()> {
        let start = self.rest;
        let Header::Text(Some(len)) = self.header()? else {
            self.rest = start;
            self.value(parent, depth)?;
            return self.value(parent, depth);
        };
        let name = self.take(len)?;
        let mut hasher = DefaultHasher::new();
        (parent, name).hash(&mut hasher);
        self.path.push(name);
        self.value(hasher.finish(), depth)?;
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
