//! Encoding of truncated vectors: the number of dropped entries, then the kept ones.

use alloc::vec::Vec;

use super::{Reader, Wire, WireActor, write_count};
use crate::specialized::Truncated;
use crate::{ClockError, Defect, VersionVector};

impl<A: WireActor> Wire for Truncated<A> {
    fn encode(&self, out: &mut Vec<u8>) {
        write_count(self.dropped(), out);
        self.kept().encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let dropped = input.u64()?;
        let kept = VersionVector::decode(input)?;
        Self::from_parts(kept, dropped).ok_or_else(|| input.malformed_before(Defect::TooMany))
    }
}
