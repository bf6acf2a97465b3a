//! Detection of the events of a Raft node that may trigger a fault.

use raft_core::compaction::Snapshot;
use raft_core::{Index, Message, Position, Raft, Role, Term};
use transport::{Effect, NodeId};

/// The event detector for one node, used in [`simulator::Environment::triggers`].
#[derive(Clone, Copy, Default)]
pub struct RaftEvents(Option<NodeState>);

/// The state of the node after its previous step.
#[derive(Clone, Copy)]
struct NodeState {
    leads: Option<Term>,
    last: Position,
    members_since: Index,
    snapshot: Option<Position>,
    is_receiving: bool,
    vote: Option<(Term, NodeId)>,
}

impl RaftEvents {
    /// Returns the name of the event, if any, that occurred in the node's last step, given the
    /// messages that it sent.
    pub fn detect<'a, T: 'a>(
        &mut self,
        raft: &Raft<T>,
        mut sent: impl Iterator<Item = &'a Message<T>>,
    ) -> Option<&'static str> {
        let log = raft.log();
        let now = NodeState {
            leads: (raft.role() == Role::Leader).then(|| raft.term()),
            last: log.last(),
            members_since: raft.members_since(),
            snapshot: raft.snapshot().map(Snapshot::position),
            is_receiving: raft.is_receiving_snapshot(),
            vote: raft.vote().map(|candidate| (raft.term(), candidate)),
        };
        let before = self.0.replace(now)?;

        let is_compacted = before.last.index < log.base().index;
        if now.leads.is_some() && now.leads != before.leads {
            Some("wins an election")
        } else if let Some(event) = sent.find_map(event_of) {
            Some(event)
        } else if !is_compacted && log.term_at(before.last.index) != Some(before.last.term) {
            Some("truncates its log")
        } else if now.members_since > before.members_since && now.leads.is_some() {
            Some("appends a membership entry")
        } else if now.members_since > before.members_since {
            Some("receives a membership entry")
        } else if now.snapshot != before.snapshot && now.snapshot > Some(before.last) {
            Some("installs a snapshot")
        } else if now.is_receiving && !before.is_receiving {
            Some("starts to receive a snapshot")
        } else if now.vote > before.vote {
            Some("votes")
        } else {
            None
        }
    }
}

/// The event that sending this message indicates, if any.
const fn event_of<T>(message: &Message<T>) -> Option<&'static str> {
    match message {
        Message::TimeoutNow { .. } => Some("starts a transfer"),
        Message::InstallSnapshot { is_last: false, .. }
        | Message::CatchUpChunk { is_last: false, .. } => Some("sends part of a snapshot"),
        _ => None,
    }
}

/// The messages among the effects of a step.
pub fn sent<M, E, R>(effects: &[Effect<M, E, R>]) -> impl Iterator<Item = &M> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Send { message, .. } => Some(message),
        _ => None,
    })
}
