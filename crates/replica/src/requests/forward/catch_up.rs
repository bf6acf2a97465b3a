//! Followers that are behind: their requests wait where a rejection is still certain.
//!
//! A follower computes its results itself. If it is far behind, they come late, or a snapshot skips
//! their entries. Only the leader sees what a follower's log lacks, and only the follower sees what
//! its machine has yet to apply. So both decide:
//!
//! | the follower | the leader | its [`Pace`] |
//! |---|---|---|
//! | lacks at most the leader's window of committed entries | accepts its requests | full |
//! | is being probed, or begins to catch up | holds them, for up to half a timeout | unchanged |
//! | lacks more, needs a snapshot, or reports a backlog (`lag`) while the leader has applied its log | responds with `Behind` | paused for [`PROBE_PAUSE`], and then single until a request is accepted |
//! | replays its log, loads a snapshot, or has awaited a position for half a timeout | | paused |
//! | has a full disk | accepts its requests, and sends their replies if it is behind | full |
//!
//! A follower that falls behind may still have accepted writes. The leader has sent their entries,
//! but a snapshot can overtake those on the link. So the follower does not complete a snapshot until
//! these writes have ended, or its state stops advancing. A request that is safe to repeat delays no
//! snapshot, because a further copy gets its result.
//!
//! # State
//!
//! Owns [`CatchUp`]. It also sets the pace of `admission`, rejects requests in `open`, and schedules
//! the `sweep`.

use core::time::Duration;

use raft_core::Message::{CatchUpChunk, InstallSnapshot};
use raft_core::status::Distance;
use transport::{Context, Process, Time, Token};

use crate::message::{Attempt, Origin, Resolution, Wire};
use crate::replica::ReplicaProcess;
use crate::requests::RETRY_DELAY;
use crate::requests::admission::Pace;
use crate::requests::open::{Open, Stage};
use crate::{Machine, Replica};

/// The time between a response `Behind` and the next request.
const PROBE_PAUSE: Duration = Duration::from_millis(50);

/// The leader's latest verdict that this node is behind.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct CatchUp {
    term: u64,
    /// The number of the last attempt before the first such verdict.
    attempts: u64,
    paused_until: Time,
}

impl CatchUp {
    /// Whether an attempt was made after the verdict.
    const fn precedes(self, attempt: &Attempt) -> bool {
        attempt.term == self.term && attempt.number > self.attempts
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Holds or rejects a parked request if its source is behind. Returns whether it did either.
    /// `command` is `None` for a read.
    pub(crate) fn awaits_source<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        command: Option<&M::Command>,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let Some(open @ &Open { origin: Origin::Peer(node, _), .. }) = self.open.get(ticket) else {
            return false;
        };
        let needs_reply = match self
            .raft
            .distance_of(node, self.open.admission.leader_window_bytes())
        {
            Some(Distance::Applying) if self.has_unapplied_entries() => false,
            Some(Distance::Near) | None => {
                if command.is_none() && self.raft.has_unsent_entries(node) {
                    self.call_raft(cx, |raft, cx| raft.send_log_to(node, cx));
                }
                false
            }
            _ if open.needs_reply => true,
            // The leader may need the address to reach that node.
            _ if M::is_follow_up(&open.ask) || command.is_some_and(M::records_address) => true,
            Some(Distance::Unknown) if open.deadline.is_some_and(|it| it.is_fresh(cx.now())) => {
                self.sweep.schedule_by(cx.now() + RETRY_DELAY);
                return true;
            }
            Some(_) => {
                self.complete(ticket, Resolution::Behind, Token::NONE, cx);
                return true;
            }
        };
        if let Some(open) = self.open.get_mut(ticket) {
            open.needs_reply = needs_reply;
        }
        false
    }

    /// Records the leader's verdict that this node is behind.
    #[cold]
    pub(crate) fn note_behind(&mut self, attempt: &Attempt, now: Time) {
        if attempt.term == self.raft.term().0 {
            let paused_until = now + PROBE_PAUSE;
            let earlier = self.forwarding.catch_up.filter(|it| it.term == attempt.term);
            let attempts = earlier.map_or(self.forwarding.sent.attempts(), |it| it.attempts);
            self.forwarding.catch_up = Some(CatchUp { term: attempt.term, attempts, paused_until });
        }
    }

    /// Records that the leader has accepted an attempt.
    #[inline]
    pub(crate) fn note_accepted(&mut self, attempt: &Attempt) {
        self.forwarding.catch_up.take_if(|it| it.precedes(attempt));
    }

    /// Whether this node asks the leader for replies, in case it is behind. With follower reads, the
    /// machine may rely on its own state after a reply.
    #[inline]
    pub(crate) fn asks_for_replies<P: Process>(&self, cx: &Context<'_, P>) -> bool {
        cx.is_disk_full() && !self.forwarding.reads_locally
    }

    /// Sets the pace at which this node forwards requests.
    #[inline]
    pub(crate) fn update_pace<P: Process>(&mut self, cx: &Context<'_, P>) {
        let may_be_behind = self.forwarding.catch_up.is_some()
            || self.results.awaited_since().is_some()
            || self.is_recovering();
        let may_be_behind = may_be_behind && !self.asks_for_replies(cx);
        self.open.admission.pace = if may_be_behind { self.pace(cx.now()) } else { Pace::Full };
    }

    #[cold]
    fn pace(&mut self, now: Time) -> Pace {
        self.forwarding.catch_up.take_if(|it| it.term < self.raft.term().0);
        let wait_max = self.timeouts.configured.request_timeout / 2;
        let is_late = self.results.awaited_since().is_some_and(|it| it + wait_max < now);

        match self.forwarding.catch_up {
            _ if is_late || self.is_recovering() => Pace::Paused,
            Some(CatchUp { paused_until, .. }) if now < paused_until => {
                self.sweep.schedule_by(paused_until);
                Pace::Paused
            }
            Some(_) => Pace::Single,
            None => Pace::Full,
        }
    }

    /// Whether a message would complete a snapshot that may skip the entry of a write. Its sender
    /// repeats it.
    #[inline]
    pub(crate) fn postpones(&self, message: &raft_core::Message<M::Command>, now: Time) -> bool {
        matches!(
            message,
            InstallSnapshot { is_last: true, .. } | CatchUpChunk { is_last: true, .. }
        ) && self.expects_entries(now)
    }

    #[cold]
    fn expects_entries(&self, now: Time) -> bool {
        let is_probe = |attempt| self.forwarding.catch_up.is_some_and(|it| it.precedes(attempt));
        self.is_advancing(now)
            && self.open.iter().filter(|it| !M::is_read(&it.ask)).any(|open| match open.stage() {
                Stage::Forwarded(attempt, _) => !is_probe(attempt) && !open.is_waiter(),
                stage => matches!(stage, Stage::Committed(_)),
            })
    }
}
