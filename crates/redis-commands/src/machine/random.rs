//! Random sampling of the elements of a value.
//!
//! The random numbers of a write are derived from its log entry, so all nodes choose the same
//! elements: see [`Keyspace::draw`].

use std::collections::BTreeSet;

use super::keyspace::Keyspace;
use super::meter::SEARCH;
use super::{Error, number, saturated};

/// Elements that may come again have so many bytes together at most.
const REPEATED_BYTES_MAX: usize = 64 << 20;
/// And there are so many of them at most.
const REPEATED_MAX: u64 = 1 << 20;

/// A count of elements. A negative one allows repetitions.
pub(super) fn count(argument: &[u8]) -> Result<i64, Error> {
    let count = number(argument)?;
    if count == i64::MIN {
        return Err(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        );
    }
    Ok(count)
}

/// So many elements of `len`, which `get` returns with their bytes. A negative count allows repetitions.
pub(super) fn elements<T>(
    keys: &Keyspace,
    count: i64,
    len: usize,
    get: impl Fn(usize) -> (T, usize),
) -> Result<Vec<T>, Error> {
    if count >= 0 {
        return Ok(places(keys, saturated(count as u64), len)?
            .into_iter()
            .map(|place| get(place).0)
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

/// So many different places below `len`, or all, in their order.
pub(super) fn places(keys: &Keyspace, count: usize, len: usize) -> Result<BTreeSet<usize>, Error> {
    keys.meter.each(count.min(len), 2 * SEARCH)?;
    let mut places = BTreeSet::new();
    // Robert Floyd's algorithm: one draw for each place.
    for last in len - count.min(len)..len {
        let place = keys.draw(last + 1);
        if !places.insert(place) {
            places.insert(last);
        }
    }
    Ok(places)
}
