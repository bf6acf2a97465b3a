//! Packed messages of 2 to 7 slots, compiled without loops for each width.
//!
//! At these sizes, the calls and checks of the general code cost more than the counters. This code
//! handles only equal widths, an epoch of one byte, and counters below 2^32. For anything else it
//! changes nothing and returns `None`, so the general code remains the only source of errors.

use alloc::vec::Vec;

use super::VectorClock;
use crate::counters::bound_of;
use crate::kernel::{self, LINE, narrow, widen};
use crate::wire::packed::{SHORT_HEADER_BYTES, short_header};

/// The result of a merge that this module has handled.
pub(super) struct Merged {
    pub(super) has_changed: bool,
}

/// Calls the method with the clock's width as its constant parameter.
macro_rules! by_width {
    ($clock:ident.$method:ident $arguments:tt) => {
        match $clock.slots() {
            // A wide clock pays for one comparison.
            LINE.. => None,
            2 => $clock.$method::<2> $arguments,
            3 => $clock.$method::<3> $arguments,
            4 => $clock.$method::<4> $arguments,
            5 => $clock.$method::<5> $arguments,
            6 => $clock.$method::<6> $arguments,
            7 => $clock.$method::<7> $arguments,
            _ => None,
        }
    };
}

impl VectorClock {
    #[inline(always)]
    pub(super) fn encode_small(&self, out: &mut Vec<u8>) -> Option<()> {
        by_width!(self.encode_slots(out))
    }

    #[inline(always)]
    pub(super) fn join_small(&mut self, bytes: &[u8]) -> Option<Merged> {
        by_width!(self.join_slots(bytes))
    }

    /// [`join_small`](Self::join_small), if a tick of `own_slot` cannot fail afterwards. That depends
    /// only on this clock, because the counters of the message are small.
    #[inline(always)]
    pub(super) fn join_small_before_tick(
        &mut self,
        own_slot: usize,
        bytes: &[u8],
    ) -> Option<Merged> {
        if self.slots() >= LINE || own_slot >= self.slots() {
            return None;
        }
        let own = self.counters.inline()?[own_slot];
        if own < u64::MAX { self.join_small(bytes) } else { None }
    }

    #[inline(never)]
    fn encode_slots<const N: usize>(&self, out: &mut Vec<u8>) -> Option<()> {
        let counters = self.counters.inline()?.first_chunk::<N>()?;
        match bound_of(counters) {
            0x1_0000..=0xffff_ffff => write::<N, 4>(self.epoch, counters, out),
            0x100..=0xffff => write::<N, 2>(self.epoch, counters, out),
            0..=0xff => write::<N, 1>(self.epoch, counters, out),
            _ => None,
        }
    }

    #[inline(never)]
    fn join_slots<const N: usize>(&mut self, bytes: &[u8]) -> Option<Merged> {
        let own = self.counters.inline_mut()?.first_chunk_mut::<N>()?;
        join::<N, 4>(self.epoch, own, bytes)
            .or_else(|| join::<N, 2>(self.epoch, own, bytes))
            .or_else(|| join::<N, 1>(self.epoch, own, bytes))
    }
}

#[inline(always)]
fn write<const N: usize, const SIZE: usize>(
    epoch: u64,
    counters: &[u64; N],
    out: &mut Vec<u8>,
) -> Option<()> {
    // Growing the buffer is left to the general code, so that this function makes no call.
    let length = SHORT_HEADER_BYTES + N * SIZE;
    if out.capacity() - out.len() < length {
        return None;
    }

    let mut bytes = [0; SHORT_HEADER_BYTES + LINE * size_of::<u32>()];
    let (header, body) = bytes.split_first_chunk_mut()?;
    *header = short_header(epoch, N, SIZE)?;
    for slot in 0..N {
        body[slot * SIZE..][..SIZE].copy_from_slice(&narrow::<SIZE>(counters[slot]));
    }
    out.extend_from_slice(&bytes[..length]);
    Some(())
}

#[inline(always)]
fn join<const N: usize, const SIZE: usize>(
    epoch: u64,
    own: &mut [u64; N],
    bytes: &[u8],
) -> Option<Merged> {
    let (header, body) = bytes.split_first_chunk()?;
    if body.len() != N * SIZE || *header != short_header(epoch, N, SIZE)? {
        return None;
    }

    let mut other = [0; N];
    for (counter, &packed) in other.iter_mut().zip(body.as_chunks::<SIZE>().0) {
        *counter = widen(packed);
    }

    // In a canonical encoding, half the size would be too small.
    let is_canonical = SIZE == 1 || bound_of(&other) >> (4 * SIZE) != 0;
    is_canonical.then(|| Merged { has_changed: kernel::join_array(own, &other) })
}
