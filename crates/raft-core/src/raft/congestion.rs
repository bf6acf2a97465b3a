//! Uplink congestion: a leader's transfer to one lagging peer delays its heartbeats to all.
//!
//! If a node's messages share one slow link, each new leader would lose its quorum during the first
//! chunks, and the transfer would start over forever. So a node that has lost its leadership in
//! this way becomes more patient, as a leader and as a follower. After a few terms, the patient
//! nodes keep one leader until the transfer ends.
//!
//! | state | event | to |
//! |---|---|---|
//! | none, measured | the node steps down while a large transfer is unacknowledged | suspected |
//! | none | the node leads, and a large chunk silences a lagging peer | measured |
//! | suspected, measured | a late response shows that its messages were delayed, not lost | measured: timeouts allow for that delay |
//! | suspected, measured | for [`CALM_TIMEOUTS`] election timeouts, it gets regular heartbeats, or leads without a transfer | none |
//!
//! # Invariants
//!
//! - The delay is at most what the size of the transfer explains, and `snapshot_transfer_timeout`.
//! - Reads and leases do not depend on it: they need an acknowledged heartbeat round.

use transport::Time;

use super::leader::Leadership;
use super::link_delay::transmit_ns_max;
use super::progress::{Mode, Progress};
use super::{Raft, RoleState};
use crate::config::nanos;
use crate::{Command, Term};

const CALM_TIMEOUTS: u64 = 4;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Congestion {
    /// Zero until it is measured.
    pub(super) delay_ns: u64,
    delay_ns_max: u64,
    /// The start of the silence that made the node step down.
    silent_since: Time,
    /// When the node last saw a sign of the transfer.
    late_at: Time,
}

impl<T: Command> Raft<T> {
    /// Notes the end of `leadership`, which this node held in `term`.
    pub(super) fn suspect_congestion(&mut self, leadership: &Leadership, term: Term, now: Time) {
        let Some(mut delay_ns_max) = self.transfer_delay_ns_max(leadership, term, now) else {
            return;
        };

        // If the link was fast until now, an outage is the more likely cause.
        let delay_ns = self.congestion.as_ref().map_or(0, |it| it.delay_ns);
        if leadership.peers.iter().filter_map(|peer| peer.slow_start).any(|it| it.has_grown()) {
            delay_ns_max = delay_ns_max.min(self.outlier_ns_max(delay_ns));
        }

        let congestion = Congestion {
            delay_ns,
            delay_ns_max,
            silent_since: earlier_by(now, self.leader_timeout_ns()),
            late_at: now,
        };
        self.congestion = Some(congestion.into());
    }

    /// Notes that a chunk has occupied this leader's link for `silence_ns`. If that is close to the
    /// election timeout, CheckQuorum would otherwise fail by chance, late in the transfer.
    pub(super) fn expect_congestion(&mut self, silence_ns: u64, now: Time) {
        let delay_ns = silence_ns.min(self.config.election_timeout_ns);
        let new = Congestion { delay_ns, delay_ns_max: delay_ns, silent_since: now, late_at: now };
        let congestion = self.congestion.get_or_insert_with(|| new.into());
        congestion.delay_ns = congestion.delay_ns.max(delay_ns);
        congestion.late_at = now;
    }

    /// Queues heartbeats directly behind a snapshot chunk, so that they arrive before the pre-votes
    /// that its silence provokes.
    pub(super) const fn heartbeat_after_chunk(&mut self, now: Time) {
        if let (Some(_), RoleState::Leader(leadership)) = (&self.congestion, &mut self.role) {
            leadership.heartbeat_due = now;
        }
    }

    /// Notes a response to an append or a heartbeat.
    #[inline]
    pub(super) fn measure_congestion(&mut self, now: Time) {
        if let Some(congestion) = &mut self.congestion
            && !matches!(self.role, RoleState::Leader(_))
        {
            let delay_ns = nanos(now.since(congestion.silent_since)).min(congestion.delay_ns_max);
            congestion.delay_ns = congestion.delay_ns.max(delay_ns);
            congestion.late_at = now;
        }
    }

    /// Ends the congestion if the transfer seems to be over. It is called before a node leads, for
    /// each CheckQuorum, and before a follower notes a message from its leader.
    #[cold]
    pub(super) fn expire_congestion(&mut self, now: Time) {
        let is_calm = match &self.role {
            RoleState::Leader(it) => self.transfer_delay_ns_max(it, self.term, now).is_none(),
            _ => {
                let gap_ns_max = self.config.heartbeat_interval_ns.saturating_mul(2);
                self.leader_contact.is_some_and(|contact| now <= contact.plus_nanos(gap_ns_max))
            }
        };

        let calm_ns = self.config.election_timeout_ns.saturating_mul(CALM_TIMEOUTS);
        if is_calm {
            self.congestion.take_if(|it| now >= it.late_at.plus_nanos(calm_ns));
        } else if let Some(congestion) = &mut self.congestion {
            congestion.late_at = now;
        }
    }

    /// The time at which a leader must have had an active quorum, to remain the leader `now`.
    pub(super) fn check_quorum_time(&self, now: Time) -> Time {
        earlier_by(now, self.allowance_ns())
    }

    /// How long the transfers to lagging peers may block the uplink. `None` if they cannot cause a
    /// timeout.
    fn transfer_delay_ns_max(&self, leadership: &Leadership, term: Term, now: Time) -> Option<u64> {
        // Entries of this term do not count: every busy leader has some in flight.
        let earlier_term = Term(term.0.saturating_sub(1));
        let inherited = self.log.last_index_at_most(earlier_term, self.log.last().index);

        // A peer that is down never acknowledges its window.
        let checked_at = self.check_quorum_time(now);
        let peers = leadership
            .peers
            .iter()
            .filter(|it| self.is_within_transfer_timeout(it.last_contact, checked_at));
        let transfers = peers
            .filter(|it| it.matched < inherited || matches!(it.mode, Mode::Installing(_)))
            .map(Progress::unacknowledged_bytes);
        let bytes = transfers.fold(0, usize::saturating_add);
        let delay_ns = transmit_ns_max(bytes).min(self.config.transfer_timeout_ns);
        (delay_ns >= self.config.election_timeout_ns).then_some(delay_ns)
    }
}

const fn earlier_by(time: Time, nanos: u64) -> Time {
    Time::from_nanos(time.as_nanos().saturating_sub(nanos))
}
