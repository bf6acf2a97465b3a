//! Pauses of log time: a lease must not expire while its request waits behind a long step.
//!
//! A command gets its timestamp before it enters the log, and its client learns of the lease much
//! later if a node is busy in between. Requests that arrived seconds apart would each find the
//! previous lease expired, and all be granted the lock at one moment.
//!
//! | delayed work | detected by | log time |
//! |---|---|---|
//! | replies that this node has not sent, during its own long step | [`Context::busy_time`] | loses the length of the step beyond [`COUNTED_WAIT_MAX`] |
//! | the leader's commands, after a long step of the leader or its quorum | [`Replica::stalled`] | stays within [`COUNTED_WAIT_MAX`] of the oldest one, until an entry from after that step is applied |
//! | a reply, at a follower that is in a long step | a series of its keepalives | stays within [`COUNTED_WAIT_MAX`] of that command |
//!
//! The second row also covers the followers, which apply a slow command after their leader, and a
//! backlog of many short commands. [`COUNTED_WAIT_MAX`] keeps log time from stopping under
//! sustained load: it advances by that much for each pass through the backlog.
//!
//! A wait thus counts once at the leader and once at the follower, plus two heartbeat intervals to
//! detect a busy quorum. If a busy follower may hold a reply, the pause begins at its previous
//! response, and so includes a partition just before the step.
//!
//! A long step of the leader pauses log time even if no request waits. Other nodes learn of a pause
//! from the next command. If the leader changes before that, the pause is lost. After a pause, the
//! wall clock of `Machine::clock` is corrected before further requests are planned.
//!
//! # Invariants
//!
//! - A pause never sets the clock below a timestamp that this node has issued.
//! - The clock resumes from the end of a pause. Paused time is never added back.
//!
//! # State
//!
//! Owns [`Pauses`]. It also sets the `clock`.

use alloc::collections::BTreeMap;
use core::mem;
use core::time::Duration;

use raft_core::Index;
use transport::{Context, NodeId, Process, Time};

use super::clock::Anchor;
use super::{Replica, earlier};
use crate::Machine;

/// How much of a wait behind long steps counts as log time.
const COUNTED_WAIT_MAX: Duration = Duration::from_millis(100);

/// Keepalives that arrive closer together than this are duplicates.
const KEEPALIVE_GAP_MIN: Duration = Duration::from_millis(5);

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Pauses {
    /// The total time that this node had spent in long steps, as of the previous step.
    own_busy: Duration,
    /// The same for its leader, or for its quorum if it leads.
    peer_busy: Duration,
    /// Empty unless this node leads.
    leader: Waits,
}

/// The commands and replies that are delayed at a leader.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Waits {
    /// A lower bound on the timestamps of proposed but unapplied commands.
    oldest_stamp: Option<Time>,
    /// The first entry after the latest long step, if there has been one.
    stalled_to: Option<Index>,
    /// The latest write reply sent to each follower, kept until that follower is seen to be idle.
    replies: BTreeMap<NodeId, Reply>,
}

/// A reply that a follower may not have delivered to its client yet.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Reply {
    /// The log time of its command.
    stamp: Time,
    /// The monotonic time at which it was sent.
    sent: Time,
    keepalives: Keepalives,
}

/// The keepalives that a follower has sent since its last other message. A single one does not mean
/// that it is busy: an idle follower sends one whenever it accepts a leader.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Keepalives {
    None,
    /// It arrived at this time.
    One(Time),
    Series,
}

impl<M: Machine, W> Replica<M, W> {
    /// Subtracts the time that requests have waited from the clock, at the start of each step.
    #[inline]
    pub(super) fn pause_clock<P: Process>(&mut self, cx: &Context<'_, P>) {
        let Some(Anchor { log_time: base, set_at }) = self.clock.anchor() else {
            return;
        };
        let own_step = growth(&mut self.pauses.own_busy, cx.busy_time());
        let peer_step = growth(&mut self.pauses.peer_busy, self.raft.peer_busy_time());

        // The second and third rows of the table: waiting work limits how far the clock advances.
        let limit = if self.leads() {
            if !own_step.is_zero() || !peer_step.is_zero() {
                self.pauses.leader.stalled_to = Some(self.raft.log().last().index.next());
            }
            self.oldest_waiting(cx.now()).map(|stamp| base.max(stamp + COUNTED_WAIT_MAX))
        } else {
            self.pauses.leader = Waits::default();
            None
        };

        // The first row: most of this node's own long step does not count.
        let elapsed = cx.now().since(set_at);
        let counted = elapsed.saturating_sub(own_step.saturating_sub(COUNTED_WAIT_MAX));
        let time = (base + counted).min(limit.unwrap_or(Time::MAX));
        debug_assert!(time >= base, "a pause never sets the clock back");
        if time < base + elapsed {
            self.clock.set(time, cx.now());
        }
    }

    /// The timestamp of the oldest command whose client waits for a long step.
    fn oldest_waiting(&mut self, now: Time) -> Option<Time> {
        let is_idle = self.applier.reached() >= self.raft.log().last().index
            && !self.raft.has_buffered_proposals();
        let is_stalled = self.is_stalled();
        let waits = &mut self.pauses.leader;

        // Commands are applied in the order of their timestamps, so no unapplied one is older than
        // the machine's time.
        if is_idle {
            waits.oldest_stamp = None;
        } else if waits.oldest_stamp.is_some() {
            waits.oldest_stamp = waits.oldest_stamp.max(self.machine.time());
        }
        let oldest_command = if is_stalled { waits.oldest_stamp } else { None };

        let undelivered = waits.replies.iter().filter(|(peer, reply)| {
            reply.keepalives == Keepalives::Series && self.raft.is_peer_busy(**peer, now)
        });
        let oldest_reply = undelivered.map(|(_, reply)| reply.stamp).min();
        earlier(oldest_command, oldest_reply)
    }

    /// Records that a command with this timestamp is about to be proposed.
    pub(crate) fn note_stamp<P: Process>(&mut self, stamp: Time, cx: &Context<'_, P>) {
        if self.clock.is_in_use() {
            // A pause never goes below the clock's last setting, and so not below this timestamp.
            self.clock.set(stamp, cx.now());
            self.pauses.leader.oldest_stamp.get_or_insert(stamp);
        }
    }

    /// Records that the reply to the last applied command is being sent to a follower.
    pub(crate) fn note_reply(&mut self, follower: NodeId, now: Time) {
        if let Some(stamp) = self.machine.time() {
            let replies = &mut self.pauses.leader.replies;
            let keepalives =
                replies.get(&follower).map_or(Keepalives::None, |reply| reply.keepalives);
            replies.insert(follower, Reply { stamp, sent: now, keepalives });
        }
    }

    /// Records a Raft message from a follower. A follower that is idle some time after a reply was
    /// sent has delivered that reply.
    #[inline]
    pub(crate) fn note_message(&mut self, follower: NodeId, is_keepalive: bool, now: Time) {
        let replies = &mut self.pauses.leader.replies;
        let Some(reply) = replies.get_mut(&follower) else {
            return;
        };

        // Raft counts a follower as busy until a later response, whatever else it sends meanwhile.
        if is_keepalive && self.raft.is_peer_busy(follower, now) {
            reply.keepalives = match reply.keepalives {
                Keepalives::None => Keepalives::One(now),
                Keepalives::One(first) if now < first + KEEPALIVE_GAP_MIN => Keepalives::One(first),
                Keepalives::One(_) | Keepalives::Series => Keepalives::Series,
            };
        } else if reply.sent + COUNTED_WAIT_MAX <= now {
            replies.remove(&follower);
        } else {
            reply.keepalives = Keepalives::None;
        }
    }

    /// Whether this leader has applied no entry from after the latest long step. This is unrelated
    /// to a stalled disk.
    pub(super) fn is_stalled(&self) -> bool {
        self.pauses.leader.stalled_to.is_some_and(|index| self.applier.reached() < index)
    }
}

/// Updates `seen` to `total`, and returns the increase.
fn growth(seen: &mut Duration, total: Duration) -> Duration {
    total.saturating_sub(mem::replace(seen, total))
}
