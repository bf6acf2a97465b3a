//! The traffic of forwarding: which messages are bulk, and how long a reply is expected to be.
//!
//! Ordinary messages share a queue with heartbeats and votes, and overtake bulk ones. So a small
//! request should be ordinary, or it waits for large ones. But a flood of small ones must not be, or
//! it causes an election. The sender therefore gives each message an *allowance*: the size up to
//! which it is ordinary.
//!
//! | message | is ordinary |
//! |---|---|
//! | a request | up to 64 KiB, if as many of its size as are in flight in its size class fit into [`BURST_BYTES`] |
//! | a reply | up to 256 bytes; up to 64 KiB while such replies to its peer stay within [`BURST_BYTES`] and [`REPLY_NS_PER_BYTE`] |
//!
//! Replies need a rate, because the leader does not learn when they arrive.
//!
//! # State
//!
//! Owns [`ReplySizes`] and [`ReplyRates`], and changes nothing else.

use alloc::collections::BTreeMap;

use transport::{NodeId, Time};

use super::admission::Forwarded;
use super::copies::MISSING_MAX;
use super::window::SMALL_BYTES_MAX;
use crate::message::Allowance;

/// The ordinary traffic that may be ahead of a heartbeat: 21 ms at 100 Mbit/s.
const BURST_BYTES: usize = 256 << 10;

/// The sustained rate of ordinary replies: 32 Mbit/s.
const REPLY_NS_PER_BYTE: u64 = 250;

/// A reply of up to this size costs little more than the acknowledgement of a write.
const TINY_REPLY_BYTES: usize = 256;

/// The estimated size of a message without its request.
const HEADER_BYTES: usize = 64;

/// The most estimates of replies that a node keeps.
const GROUPS_MAX: usize = 256;

/// The allowance of a request that is in flight with these others.
#[inline]
pub(super) fn request_allowance(forwarded: Forwarded) -> Allowance {
    // The leader would drop a request as a copy if it were overtaken with so many others.
    if forwarded.total >= MISSING_MAX {
        return Allowance::NONE;
    }
    Allowance::up_to((BURST_BYTES / forwarded.in_class.max(1)).saturating_sub(HEADER_BYTES))
}

/// A token bucket for each peer, as the time until which its ordinary replies have used the rate.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct ReplyRates(BTreeMap<NodeId, Time>);

impl ReplyRates {
    /// The allowance of a response of `bytes`, which is 0 if the environment does not measure it.
    #[inline]
    pub(super) fn allowance(&mut self, to: NodeId, bytes: usize, now: Time) -> Allowance {
        let is_medium = bytes > TINY_REPLY_BYTES && bytes <= Allowance::BYTES_MAX + HEADER_BYTES;
        let bytes_max = if is_medium && self.take(to, bytes, now) { bytes } else { 0 };
        Allowance::up_to(bytes_max.max(TINY_REPLY_BYTES))
    }

    fn take(&mut self, to: NodeId, bytes: usize, now: Time) -> bool {
        if !self.0.contains_key(&to) {
            self.0.retain(|_, used_until| now < *used_until);
        }

        let used_until = self.0.entry(to).or_insert(now);
        let wanted = now.max(*used_until).plus_nanos(bytes as u64 * REPLY_NS_PER_BYTE);
        let fits = wanted <= now.plus_nanos(BURST_BYTES as u64 * REPLY_NS_PER_BYTE);
        if fits {
            *used_until = wanted;
        }
        fits
    }
}

/// The moving average of the replies to each group of similar requests. A forwarded request counts
/// it in its window, so that a follower does not ask for more than the link can bring back.
///
/// It has only the groups whose replies exceed the smallest size class.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct ReplySizes(BTreeMap<ReplyGroup, usize>);

/// The traits that requests with similar replies usually share.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(crate) struct ReplyGroup {
    request_bytes: u32,
    is_read: bool,
}

impl ReplyGroup {
    #[inline]
    pub(super) fn new(is_read: bool, request_bytes: usize) -> Self {
        Self { request_bytes: u32::try_from(request_bytes).unwrap_or(u32::MAX), is_read }
    }
}

impl ReplySizes {
    #[inline]
    pub(super) fn record(&mut self, group: ReplyGroup, bytes: usize) {
        if bytes <= SMALL_BYTES_MAX && self.0.is_empty() {
            return;
        }

        let average = self.0.remove(&group).map_or(bytes, |old| old - old / 4 + bytes / 4);
        if average > SMALL_BYTES_MAX {
            if self.0.len() == GROUPS_MAX {
                self.0.pop_last();
            }
            self.0.insert(group, average);
        }
    }

    /// The expected reply's charge against a window. It is less than its size, because a wrong
    /// estimate makes a request with a short reply wait, and the default window's 20 MiB of replies
    /// still fit into a send queue.
    #[inline]
    pub(super) fn charge_bytes(&self, group: ReplyGroup) -> usize {
        self.0.get(&group).map_or(0, |average| average / 5 * 2)
    }
}
