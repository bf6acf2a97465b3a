//! Deserialization of sequences with a length limit.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// A sequence of at most `MAX` items.
///
/// Decoding rejects a longer sequence as soon as its length is known, and allocates only for the
/// items actually received.
pub(crate) struct Bounded<T, const MAX: usize>(pub(crate) Vec<T>);

/// The maximum number of bytes preallocated for an untrusted length hint.
const CLAIMED_BYTES_MAX: usize = 512;

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for Bounded<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(BoundedVisitor(PhantomData))
    }
}

struct BoundedVisitor<T, const MAX: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for BoundedVisitor<T, MAX> {
    type Value = Bounded<T, MAX>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a sequence of at most {MAX} items")
    }

    fn visit_seq<S: SeqAccess<'de>>(self, mut sequence: S) -> Result<Self::Value, S::Error> {
        let claimed = sequence.size_hint().unwrap_or(0);
        if claimed > MAX {
            return Err(S::Error::invalid_length(claimed, &self));
        }

        let mut items = Vec::with_capacity(reserved::<T>(claimed));
        while let Some(item) = sequence.next_element()? {
            if items.len() == MAX {
                return Err(S::Error::invalid_length(items.len() + 1, &self));
            }
            items.push(item);
        }
        Ok(Bounded(items))
    }
}

/// The capacity to preallocate for an untrusted length hint: at most 512 bytes.
pub(super) fn reserved<T>(claimed: usize) -> usize {
    claimed.min(CLAIMED_BYTES_MAX / size_of::<T>().max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn length_hint_preallocates_at_most_512_bytes() {
        for claimed in [0, 65, 1000, usize::MAX] {
            assert!(reserved::<u64>(claimed) * 8 <= CLAIMED_BYTES_MAX);
            assert!(reserved::<[u64; 7]>(claimed) * 56 <= CLAIMED_BYTES_MAX);
            assert!(reserved::<()>(claimed) <= CLAIMED_BYTES_MAX);
        }
        assert_eq!(reserved::<u64>(5), 5, "a typical clock needs one allocation");
    }

    #[test]
    fn sequence_is_rejected_at_first_excess_item() {
        let read = |text| serde_json::from_str::<Bounded<u64, 3>>(text).map(|items| items.0);
        assert_eq!(read("[1,2,3]").unwrap(), [1, 2, 3]);

        // The input is truncated, so reading further would give an EOF error instead.
        let error = read("[1,2,3,4").unwrap_err();
        assert!(error.is_data(), "{error}");
    }
}
