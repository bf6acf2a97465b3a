//! The traffic of forwarding: which requests are bulk.
//!
//! Ordinary messages share a queue with heartbeats and votes, and overtake bulk ones. So a small
//! request should be ordinary, or it waits for large ones. But a flood of small ones must not be, or
//! it causes an election.

use super::copies::MISSING_MAX;
use crate::requests::admission::Forwarded;

/// The ordinary traffic that may be ahead of a heartbeat: 21 ms at 100 Mbit/s.
const BURST_BYTES: usize = 256 << 10;

/// The largest ordinary message: 64 KiB, and the headers around it.
const ORDINARY_BYTES_MAX: usize = 65 << 10;

/// Whether a request of `bytes` is bulk, while these requests are in flight with it.
#[inline]
pub(crate) const fn is_bulk(bytes: usize, forwarded: Forwarded) -> bool {
    // The leader would drop a request as a copy if it were overtaken with so many others.
    forwarded.total >= MISSING_MAX
        || bytes > ORDINARY_BYTES_MAX
        || bytes * forwarded.in_class > BURST_BYTES
}
