//! The local invariants that a debug build asserts after each step.
//!
//! No message, record or injected bug can break these, so a failure is a bug in this crate. The
//! simulator checks the others, such as one vote per term, and those that span nodes.

use super::{Raft, RoleState};
use crate::{Command, Index, Position, Term};

/// The values before a step that it may only advance.
pub(super) struct MonotonicState {
    term: Term,
    commit: Index,
    /// The last entry, if the node leads.
    leader_end: Option<Position>,
}

impl<T: Command> Raft<T> {
    pub(super) fn monotonic_state(&self) -> MonotonicState {
        MonotonicState {
            term: self.term,
            commit: self.commit,
            leader_end: matches!(self.role, RoleState::Leader(_)).then(|| self.log.last()),
        }
    }

    pub(super) fn assert_invariants(&self, before: &MonotonicState) {
        let base = self.log.base().index;
        let last = self.log.last().index;
        debug_assert!(self.commit <= last, "commit index is within the log");
        debug_assert!(self.applied <= self.commit, "applied index does not exceed commit index");
        debug_assert!(self.durability.index() <= last, "durable index is within the log");

        let after = self.monotonic_state();
        debug_assert!(after.term >= before.term, "term never decreases");
        debug_assert!(after.commit >= before.commit, "commit index never decreases");

        if let Some(end) = before.leader_end
            && after.leader_end.is_some()
        {
            debug_assert!(
                end.index <= base || self.log.term_at(end.index) == Some(end.term),
                "a leader never truncates its log"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use transport::{NodeId, Recover};

    use super::*;
    use crate::Config;

    #[test]
    #[should_panic = "commit index"]
    fn commit_index_beyond_log_is_detected() {
        let config = Config::new(NodeId(1), [NodeId(1)]).unwrap();
        let mut raft = Raft::<u64>::recover(&config, vec![]).unwrap();
        let before = raft.monotonic_state();
        raft.commit = Index(1);
        raft.assert_invariants(&before);
    }
}
