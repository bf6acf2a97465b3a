//! The traffic of forwarding: which requests are bulk.
//!
//! Ordinary messages share a queue with heartbeats and votes, and overtake bulk ones. So a small
//! request should be ordinary, or it waits for large ones. But a flood of small ones must not be, or
//! it causes an election.

use super::copies::MISSING_MAX;
use crate::message::Priority;
use crate::requests::admission::Forwarded;

/// The ordinary traffic that may be ahead of a heartbeat: 21 ms at 100 Mbit/s.
const BURST_BYTES: usize = 256 << 10;

/// The priority of a request of `bytes`, which is 0 if the environment does not measure it, while
/// these requests are in flight with it.
#[inline]
pub(crate) fn priority(bytes: usize, forwarded: Forwarded) -> Priority {
    let bytes_max = (BURST_BYTES / forwarded.in_class.max(1)).min(Priority::ORDINARY_BYTES_MAX);
    // The leader would drop a request as a copy if it were overtaken with so many others.
    if forwarded.total >= MISSING_MAX || bytes > bytes_max {
        return Priority::Bulk;
    }
    Priority::OrdinaryUpTo(bytes_max as u32)
}
