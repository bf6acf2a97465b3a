//! Detection of the events of a Raft node that may trigger a fault.

use raft_core::{Index, Message, Position, Raft, Role, Term};
use transport::Effect;

/// The detector of one node, for [`simulator::Environment::triggers`].
#[derive(Clone, Copy, Default)]
pub(crate) struct RaftEvents(Option<Seen>);

/// The state of the node after its previous step.
#[derive(Clone, Copy)]
struct Seen {
    leads: Option<Term>,
    last: Position,
    members_since: Index,
}

impl RaftEvents {
    /// Names the event of a step in which the node has sent these messages.
    pub(crate) fn detect<'a, T: 'a>(
        &mut self,
        raft: &Raft<T>,
        mut sent: impl Iterator<Item = &'a Message<T>>,
    ) -> Option<&'static str> {
        let log = raft.log();
        let now = Seen {
            leads: (raft.role() == Role::Leader).then(|| raft.term()),
            last: log.last(),
            members_since: raft.members_since(),
        };
        let before = self.0.replace(now)?;

        let is_compacted = before.last.index < log.base().index;
        if now.leads.is_some() && now.leads != before.leads {
            Some("wins an election")
        } else if sent.any(|message| matches!(message, Message::TimeoutNow { .. })) {
            Some("starts a transfer")
        } else if !is_compacted && log.term_at(before.last.index) != Some(before.last.term) {
            Some("truncates its log")
        } else if now.members_since > before.members_since && now.leads.is_some() {
            Some("appends a membership entry")
        } else if now.members_since > before.members_since {
            Some("receives a membership entry")
        } else {
            None
        }
    }
}

/// The messages among the effects of a step.
pub(crate) fn sent<M, E, R>(effects: &[Effect<M, E, R>]) -> impl Iterator<Item = &M> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Send { message, .. } => Some(message),
        _ => None,
    })
}
