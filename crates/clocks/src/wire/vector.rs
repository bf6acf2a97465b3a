//! Encoding of dense clocks: the epoch, the width, and each counter. An `ArrayClock` has only its
//! counters.

use alloc::vec::Vec;
use core::convert::identity;

use super::{Reader, Wire, leb128, write_count, write_u64};
use crate::counters::bound_of;
use crate::{ArrayClock, ClockError, VectorClock};

impl Wire for VectorClock {
    fn encode(&self, out: &mut Vec<u8>) {
        let counter_bytes = estimate_counter_bytes(self.as_slice());
        out.reserve(HEADER_BYTES.saturating_add(self.slots().saturating_mul(counter_bytes)));
        write_u64(self.epoch(), out);
        write_count(self.slots(), out);
        write_counters(self.as_slice(), counter_bytes, out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let epoch = input.u64()?;
        let slots = input.count(1, Self::SLOTS_MAX)?;
        Self::filled(epoch, slots, |counters| input.fill(counters, identity))
    }
}

impl<const N: usize> Wire for ArrayClock<N> {
    fn encode(&self, out: &mut Vec<u8>) {
        let counter_bytes = estimate_counter_bytes(self.as_array());
        out.reserve(N.saturating_mul(counter_bytes));
        write_counters(self.as_array(), counter_bytes, out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let mut counters = [0; N];
        input.fill(&mut counters, identity)?;
        Ok(Self::from_counters(counters))
    }
}

/// The capacity reserved for a typical epoch and width.
const HEADER_BYTES: usize = 6;

/// The encoded size of the largest counter, capped at 5 bytes because larger ones are rare.
fn estimate_counter_bytes(counters: &[u64]) -> usize {
    leb128::length(bound_of(counters)).min(5)
}

/// Appends the counters as LEB128. `counter_bytes` comes from [`estimate_counter_bytes`].
fn write_counters(counters: &[u64], counter_bytes: usize, out: &mut Vec<u8>) {
    if counter_bytes == 1 {
        // Fast path: every counter encodes as a single byte.
        out.extend(counters.iter().map(|&counter| counter as u8));
        return;
    }
    for &counter in counters {
        leb128::write(counter, out);
    }
}
