//! Chunk groups: a wider snapshot window for an outrun peer.
//!
//! The log is retained only for a transfer that is faster than the writes, and four chunks do not
//! fill a long link. So for an outrun peer, a *group* of chunks counts as one in that window.
//!
//! | event | the bytes of a group |
//! |---|---|
//! | the transfer begins, or resumes after a loss | `append_bytes_max` |
//! | a group is acknowledged within two thirds of an election timeout | grow by that much, at most once per round trip |
//! | a group takes longer than an election timeout | are halved |
//!
//! The election timeout is well above a round trip, so a late response means that chunks are queued
//! for a slow link or disk. A wider window would only lengthen that queue.

use transport::Time;

use super::install::IN_FLIGHT_MAX;
use crate::{Config, Index};

/// The most chunks in a group, however small they are.
pub(super) const GROUP_CHUNKS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct ChunkGroups {
    /// The bytes of a group, as a multiple of `append_bytes_max`. At least one.
    pub(super) width: usize,
    timed: Option<TimedGroup>,
}

/// The group whose acknowledgement decides the next width.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct TimedGroup {
    last: Index,
    sent_at: Time,
}

impl ChunkGroups {
    pub(super) const INITIAL: Self = Self { width: 1, timed: None };

    /// Notes that a group with the commands up to `last` was sent.
    pub(super) fn sent(&mut self, last: Index, now: Time) {
        self.timed.get_or_insert(TimedGroup { last, sent_at: now });
    }

    /// Notes that the peer has stored the commands up to `held`.
    pub(super) fn on_response(&mut self, held: Index, now: Time, config: &Config) {
        let Some(TimedGroup { sent_at, .. }) = self.timed.take_if(|group| group.last <= held)
        else {
            return;
        };
        if now <= sent_at.plus_nanos(config.election_timeout_ns / 3 * 2) {
            self.width = width_max(config).min(self.width + 1);
        } else if now > sent_at.plus_nanos(config.election_timeout_ns) {
            self.width = self.width.div_ceil(2);
        }
    }
}

/// Keeps the chunks within half the window of appends, for which an environment sizes its queues.
/// `runtime` gives chunks half of a link's queue.
fn width_max(config: &Config) -> usize {
    let appends_max =
        config.appends_in_flight_max.min(config.open_bytes_max / config.append_bytes_max.max(1));
    (appends_max / 2 / IN_FLIGHT_MAX).clamp(1, GROUP_CHUNKS_MAX)
}
