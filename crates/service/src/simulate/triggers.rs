//! Fault triggers: the events after which the simulator may isolate, pause or crash a node.

use raft_core::{Index, Position, Term};
use transport::Effect;
use transport::environment::EffectOf;

use crate::server::Server;

/// The Raft state of a node, as observed after its previous step.
#[derive(Clone, Copy)]
struct Observation {
    leader_term: Option<Term>,
    members_since: Index,
    last: Position,
}

pub(super) fn detector()
-> impl FnMut(&Server, &[EffectOf<Server>]) -> Option<&'static str> + Clone + Send + Sync {
    let mut seen = None;
    move |server, effects| {
        let raft = server.raft();
        let now = Observation {
            leader_term: (raft.leader() == Some(raft.config().id())).then(|| raft.term()),
            members_since: raft.members_since(),
            last: raft.log().last(),
        };
        let before: Observation = seen.replace(now)?;

        let is_compacted = before.last.index < raft.log().base().index;
        if now.leader_term.is_some() && now.leader_term != before.leader_term {
            Some("wins an election")
        } else if effects.iter().any(hands_over) {
            Some("starts a transfer")
        } else if now.members_since > before.members_since {
            Some("appends a membership entry")
        } else if !is_compacted && raft.log().term_at(before.last.index) != Some(before.last.term) {
            Some("truncates its log")
        } else {
            None
        }
    }
}

const fn hands_over(effect: &EffectOf<Server>) -> bool {
    use raft_core::Message::TimeoutNow;

    matches!(effect, Effect::Send { message: replica::Message::Raft(TimeoutNow { .. }), .. })
}
