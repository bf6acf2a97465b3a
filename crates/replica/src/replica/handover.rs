//! Leadership handover by a leader that is about to stop, has diverged, or has a full disk. It
//! avoids failed requests and the wait for an election timeout.
//!
//! | phase | the node | next |
//! |---|---|---|
//! | paused | waits briefly after a rejected request; a new handover begins here without a wait | confirming |
//! | confirming | performs a quorum read, because the followers may still be applying a slow command | confirmed |
//! | confirmed | waits for the followers that are still in a long step: they would forward requests to it after it has stopped | transferring |
//! | transferring | transfers the leadership to its successor | draining; if that fails, paused before another successor, or done if only one was allowed |
//! | draining | responds to forwarded requests until its peers know the next leader, and no more arrive | done |
//!
//! The handover also ends after [`HANDOVER_MAX`], or if the node loses the leadership while
//! confirming. An *offer* is a handover that tries one voter once, as `full_disk` does. It lasts as
//! long as its transfer.
//!
//! # State
//!
//! Owns [`Handover`]. A handover that begins between steps also sets `wake_at`.

use core::cmp::Reverse;
use core::time::Duration;

use raft_core::Request;
use raft_core::status::Peer;
use transport::{Context, Input, NodeId, Time};

use super::effects::RaftResponse;
use super::{HANDOVER, Replica, ReplicaProcess, Routed, Timer};
use crate::Machine;
use crate::message::{Origin, Wire};
use crate::successor::is_ready;

/// The maximum duration of a handover, excluding long steps. Under overload, the quorum read and
/// the transfer each wait for a window of entries: 2 s at 50 Mbit/s.
const HANDOVER_MAX: Duration = Duration::from_secs(6);

/// How long the other nodes may take to learn of the next leader.
const DRAIN_PERIOD: Duration = Duration::from_millis(100);

/// The interval at which a handover checks its timers and retries rejected requests.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Handover {
    phase: Phase,
    /// Started in the first step of the handover, and restarted after waiting for busy followers.
    timer: Option<Timer>,
    target: Target,
}

/// The choice of the successor in the next attempt.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Target {
    /// The best voter, unless the caller has named one.
    First(Option<NodeId>),
    /// If possible, not the voter of the last attempt: it may have declined because of a full disk.
    After(Option<NodeId>),
    /// This voter, in a single attempt.
    Only(NodeId),
    /// That attempt has begun.
    Exhausted,
}

impl Handover {
    const fn new(target: Target) -> Self {
        Self { phase: Phase::Paused(Time::ZERO), timer: None, target }
    }

    /// Whether it tries one voter once.
    pub(super) const fn is_offer(&self) -> bool {
        matches!(self.target, Target::Only(_) | Target::Exhausted)
    }
}

/// The rows of the table above.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Phase {
    /// The next read begins at this time.
    Paused(Time),
    Confirming,
    /// The quorum has responded at this time.
    Confirmed(Time),
    Transferring,
    /// Since this time, a leader has been known, and no peer has sent a request or waited for one.
    Draining(Time),
}

impl<M: Machine> Routed<M> {
    /// Begins to hand the leadership over, if this node has it and another voter exists. Call it
    /// before a stop, and keep stepping the node while [`is_handing_over`](Self::is_handing_over).
    /// Requests are served meanwhile. It takes at most 6 s, excluding long steps at any member.
    pub fn hand_over(&mut self) {
        self.hand_over_to(None);
    }

    /// As [`hand_over`](Self::hand_over), but tries the `preferred` voter first.
    pub fn hand_over_to(&mut self, preferred: Option<NodeId>) {
        if let Some(handover) = &mut self.handover {
            // An offer would give up after one voter, so it becomes a full handover.
            if handover.is_offer() {
                handover.target = Target::First(preferred);
                handover.timer = None;
            }
        } else if self.successor().is_some() {
            self.handover = Some(Handover::new(Target::First(preferred)));
            self.wake_at = Some(Time::ZERO);
        }
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether a [handover](Routed::hand_over) is in progress.
    #[must_use]
    pub const fn is_handing_over(&self) -> bool {
        self.handover.is_some()
    }

    /// Begins a handover that tries one voter once.
    pub(super) const fn offer_leadership(&mut self, voter: NodeId) {
        self.handover = Some(Handover::new(Target::Only(voter)));
    }

    /// Prolongs the draining phase, because further requests may be under way behind this one.
    pub(crate) const fn note_late_forward(&mut self, now: Time) {
        if let Some(Handover { phase: Phase::Draining(since), .. }) = &mut self.handover {
            *since = now;
        }
    }

    /// Handles Raft's confirmation or rejection of the handover's request.
    pub(super) fn on_handover_response(&mut self, response: RaftResponse, now: Time) {
        if let Some(Handover { phase, .. }) = &mut self.handover {
            *phase = match (*phase, response) {
                (Phase::Confirming, RaftResponse::Confirmed) => Phase::Confirmed(now),
                (Phase::Confirming | Phase::Transferring, RaftResponse::Rejected) => {
                    Phase::Paused(now + POLL_INTERVAL)
                }
                (unchanged, _) => unchanged,
            };
        }
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Takes the next step of a handover.
    #[cold]
    pub(super) fn advance_handover<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        // The handover is taken out, so every `return` that does not put it back ends it.
        let Some(Handover { phase, timer, mut target }) = self.handover.take() else {
            return;
        };

        // The wait for busy followers has its own limit, and the timer restarts after it.
        if let Phase::Confirmed(since) = phase
            && cx.now() < since + cx.step_limit()
            && self.has_busy_follower(cx.now())
        {
            self.handover = Some(Handover { phase, timer: None, target });
            return;
        }

        let timer = timer.unwrap_or_else(|| self.start_timer(cx));
        // An offer outlasts the timer. Raft ends its transfer by itself, and would reject the
        // next offers until then.
        let awaits_offer = target == Target::Exhausted && phase == Phase::Transferring;
        if !awaits_offer && self.has_expired(timer, HANDOVER_MAX, cx) {
            return;
        }

        let now = cx.now();
        let (phase, request) = match phase {
            Phase::Draining(_) if self.has_waiting_peers() => (Phase::Draining(now), None),
            Phase::Draining(since) if since + DRAIN_PERIOD <= now => return,
            Phase::Draining(_) => (phase, None),
            Phase::Transferring if !self.leads() => (Phase::Draining(now), None),
            _ if !self.leads() => return,
            Phase::Paused(until) if until <= now => {
                (Phase::Confirming, Some(Request::Read { id: HANDOVER }))
            }
            Phase::Confirmed(_) => {
                let to = match target {
                    Target::First(preferred) => preferred.or_else(|| self.successor()),
                    Target::After(last) => {
                        self.other_successor(last, now).or_else(|| self.successor())
                    }
                    Target::Only(voter) => Some(voter),
                    Target::Exhausted => return,
                };
                // Raft would choose a voter that has diverged since the handover began.
                if to.is_none() {
                    return;
                }
                target = if matches!(target, Target::Only(_)) {
                    Target::Exhausted
                } else {
                    Target::After(to)
                };
                (Phase::Transferring, Some(Request::Transfer { id: HANDOVER, to }))
            }
            Phase::Paused(_) | Phase::Confirming | Phase::Transferring => (phase, None),
        };

        self.handover = Some(Handover { phase, timer: Some(timer), target });
        if let Some(request) = request {
            self.step_raft(Input::Request(request), cx);
        }
    }

    /// The next responsive and caught-up voter after `last`, in the cyclic order of their IDs. One
    /// with a backlog is the last resort.
    fn other_successor(&self, last: Option<NodeId>, now: Time) -> Option<NodeId> {
        let rank = |peer: &Peer| (!peer.has_backlog, Some(peer.id) > last, Reverse(peer.id));
        self.successor_by(|peer| is_ready(&self.raft, peer, now).then_some(rank(peer)))
    }

    fn has_busy_follower(&self, now: Time) -> bool {
        self.raft.status().peers.iter().any(|peer| self.raft.is_peer_busy(peer.id, now))
    }

    /// Whether peers may still depend on this node: it knows no new leader, or owes a response.
    fn has_waiting_peers(&self) -> bool {
        self.raft.leader().is_none()
            || self.open.iter().any(|open| matches!(open.origin, Origin::Peer(..)))
    }
}
