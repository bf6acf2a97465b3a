//! Random sampling of the elements of a value.
//!
//! The random numbers of a write are derived from its log entry, so all nodes choose the same
//! elements: see [`Keyspace::draw`].

use std::collections::BTreeSet;

use super::keyspace::Keyspace;
use super::meter::SEARCH;
use super::{Error, number, saturated};

/// The maximum total size of a sample with replacement.
const REPEATED_BYTES_MAX: usize = 64 << 20;
/// The maximum number of elements in a sample with replacement.
const REPEATED_MAX: u64 = 1 << 20;

/// Parses a sample size. A negative size allows repetitions.
pub(super) fn count(argument: &[u8]) -> Result<i64, Error> {
    let count = number(argument)?;
    if count == i64::MIN {
        return Err(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        );
    }
    Ok(count)
}

/// Samples `count` of `len` elements, with replacement if `count` is negative. `get` returns the
/// element at an index and its size in bytes.
pub(super) fn elements<T>(
    keys: &Keyspace,
    count: i64,
    len: usize,
    get: impl Fn(usize) -> (T, usize),
) -> Result<Vec<T>, Error> {
    if count >= 0 {
        return Ok(indices(keys, saturated(count as u64), len)?
            .into_iter()
            .map(|index| get(index).0)
            .collect());
    }
    let mut bytes = 0;
    if count.unsigned_abs() > REPEATED_MAX {
        return Err(TOO_MANY);
    }
    keys.meter.charge(count.unsigned_abs() * SEARCH)?;
    let drawn = (0..count.unsigned_abs()).map(|_| {
        let (element, element_bytes) = get(keys.draw(len));
        bytes += element_bytes;
        if bytes > REPEATED_BYTES_MAX { Err(TOO_MANY) } else { Ok(element) }
    });
    drawn.collect()
}

const TOO_MANY: Error = "ERR value is out of range: too many repetitions for one reply";

/// Samples `min(count, len)` distinct indices below `len`.
pub(super) fn indices(keys: &Keyspace, count: usize, len: usize) -> Result<BTreeSet<usize>, Error> {
    keys.meter.each(count.min(len), 2 * SEARCH)?;
    let mut indices = BTreeSet::new();
    // Robert Floyd's algorithm: one random number per index.
    for last in len - count.min(len)..len {
        let index = keys.draw(last + 1);
        if !indices.insert(index) {
            indices.insert(last);
        }
    }
    Ok(indices)
}
