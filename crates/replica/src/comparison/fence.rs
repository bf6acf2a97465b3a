//! Fencing of a diverged node: it stops leading, but still votes and replicates.
//!
//! | of a fenced node | fate |
//! |---|---|
//! | its leadership | transferred. After [`HANDOVER_MAX`] it drops its followers' responses, and so steps down |
//! | votes for it, and `TimeoutNow` | dropped, so it wins no election |
//! | its snapshots | withheld, because they would spread its state. Its log is still served |
//!
//! If all voters have diverged, one of them may lead: only a new comparison can clear their
//! verdicts.
//!
//! To Raft, the fence looks like message loss, so it cannot affect Raft's safety.
//!
//! # State
//!
//! Owns the `has_withheld` and `handover` of [`Comparisons`], and changes nothing else.

use alloc::vec::Vec;
use core::time::Duration;

use raft_core::Message as Raft;
use raft_core::Term;
use raft_core::status::Peer;
use transport::{Context, NodeId, Process, Time, Warning};

use super::{Comparisons, Verdict, peers};
use crate::{Message, successor};

/// How long a diverged leader tries to transfer its leadership.
const HANDOVER_MAX: Duration = Duration::from_secs(1);

/// A diverged leader's attempt to transfer its leadership.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handover {
    /// The term that it led.
    term: Term,
    /// When it gives up, and steps down.
    end: Time,
}

impl<D> Comparisons<D> {
    /// Whether the process must drop this incoming message.
    #[must_use]
    pub fn drops<C, Q, R>(
        &self,
        message: &Message<C, Q, R>,
        raft: &raft_core::Raft<C>,
        now: Time,
    ) -> bool {
        if !self.must_not_lead(raft) {
            return false;
        }
        let Message::Raft(message) = message else {
            return false;
        };

        match message {
            Raft::PreVoteReply { granted, .. } | Raft::VoteReply { granted, .. } => *granted,
            Raft::TimeoutNow { .. } => true,
            // Without responses, the leader loses its quorum and steps down.
            Raft::AppendReply { .. } | Raft::SnapshotReply { .. } | Raft::Keepalive { .. } => {
                let is_over = |Handover { term, end }| term == raft.term() && end <= now;
                leads(raft) && self.handover.is_some_and(is_over)
            }
            _ => false,
        }
    }

    /// Whether the process must not send this message. Warns about the first withheld snapshot,
    /// because the cluster may be unable to elect a leader without it.
    #[inline]
    pub fn withholds<C, Q, R, P: Process>(
        &mut self,
        to: NodeId,
        message: &Message<C, Q, R>,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let withholds = self.diverged_at.is_some()
            && matches!(message, Message::Raft(message) if message.is_snapshot_chunk());

        if withholds && !self.has_withheld {
            self.has_withheld = true;
            let text = format_args!(
                "node {} needs a snapshot, which this node withholds because it has diverged: start the missing members",
                to.0
            );
            cx.warn(Warning::new("snapshot-withheld", text));
        }
        withholds
    }

    /// Makes the next withheld snapshot warn again, once another node leads.
    pub(super) fn review_withholding<C>(&mut self, raft: &raft_core::Raft<C>) {
        if raft.leader().is_some() && !leads(raft) {
            self.has_withheld = false;
        }
    }

    /// Selects the leader's successor: a responsive voter that has all committed entries and has
    /// not diverged. A voter without a verdict is the second choice, because it may have loaded
    /// this node's snapshot.
    pub(super) fn successor<C>(&self, raft: &raft_core::Raft<C>, now: Time) -> Option<NodeId> {
        let verdict = |node| self.table.verdict_of(node);
        let rank = |peer: &Peer| {
            successor::is_ready(raft, peer, now).then(|| verdict(peer.id) == Verdict::Agrees)
        };
        successor::choose(raft, |node| verdict(node) == Verdict::Diverged, rank)
    }

    /// Whether a diverged node must transfer its leadership now. It tries once in its term.
    pub(super) fn begin_handover<C>(&mut self, raft: &raft_core::Raft<C>, now: Time) -> bool {
        let is_due = self.must_not_lead(raft)
            && leads(raft)
            && self.handover.is_none_or(|Handover { term, .. }| term != raft.term());
        if is_due {
            self.handover = Some(Handover { term: raft.term(), end: now + HANDOVER_MAX });
        }
        is_due
    }

    /// Whether this node is fenced, and another voter may lead instead.
    fn must_not_lead<C>(&self, raft: &raft_core::Raft<C>) -> bool {
        let may_lead = |node| self.table.verdict_of(node) != Verdict::Diverged;
        self.diverged_at.is_some() && other_voters(raft).into_iter().any(may_lead)
    }
}

fn other_voters<C>(raft: &raft_core::Raft<C>) -> Vec<NodeId> {
    let mut ids = peers(raft);
    ids.retain(|id| raft.members().is_some_and(|members| members.is_voter(*id)));
    ids
}

fn leads<C>(raft: &raft_core::Raft<C>) -> bool {
    raft.leader() == Some(raft.config().id())
}
