//! Fencing of a diverged node: it stops leading, and still votes and replicates.
//!
//! | what | at a fenced node |
//! |---|---|
//! | its leadership | transferred. After [`HANDOVER_MAX`] it drops its followers' responses, and so steps down |
//! | votes for it, and `TimeoutNow` | dropped, so it wins no election |
//! | its snapshots | not sent, because they would spread its state. Its log is still served |
//!
//! Towards Raft the fence only loses messages, as any network may, so Raft's safety does not depend on it.

use core::mem;
use core::time::Duration;

use raft_core::Message as Raft;
use transport::{Context, NodeId, Process, Time, Warning};

use super::Comparisons;
use crate::Message;

/// How long a diverged leader tries to transfer its leadership.
const HANDOVER_MAX: Duration = Duration::from_secs(1);

impl<D> Comparisons<D> {
    /// Whether the process must drop this incoming message.
    #[must_use]
    pub fn drops<C, Q, R>(
        &self,
        message: &Message<C, Q, R>,
        raft: &raft_core::Raft<C>,
        now: Time,
    ) -> bool {
        let (true, Message::Raft(message)) = (self.is_fenced, message) else {
            return false;
        };
        match message {
            Raft::PreVoteReply { granted, .. } | Raft::VoteReply { granted, .. } => *granted,
            Raft::TimeoutNow { .. } => true,
            Raft::AppendReply { .. } | Raft::SnapshotReply { .. } => {
                let is_over = |(term, end)| term == raft.term() && end <= now;
                leads(raft) && self.handover.is_some_and(is_over)
            }
            _ => false,
        }
    }

    /// Whether the process must not send this message. It warns of the first one, because the
    /// cluster may have no leader without it.
    #[inline]
    pub fn withholds<C, Q, R, P: Process>(
        &mut self,
        to: NodeId,
        message: &Message<C, Q, R>,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let withholds =
            self.is_fenced && matches!(message, Message::Raft(Raft::InstallSnapshot { .. }));
        if withholds && !mem::replace(&mut self.has_withheld, true) {
            let text = format_args!(
                "node {} needs a snapshot, which this node withholds because it has diverged: start the missing members",
                to.0
            );
            cx.warn(Warning::new("snapshot-withheld", text));
        }
        withholds
    }

    /// Whether a fenced leader must transfer its leadership now. It does so once in a term.
    pub(super) fn begin_handover<C>(&mut self, raft: &raft_core::Raft<C>, now: Time) -> bool {
        if !self.is_fenced || !leads(raft) {
            self.handover = None;
            return false;
        }
        if self.handover.is_some_and(|(begun, _)| begun == raft.term()) {
            return false;
        }
        self.handover = Some((raft.term(), now + HANDOVER_MAX));
        true
    }
}

fn leads<C>(raft: &raft_core::Raft<C>) -> bool {
    raft.leader() == Some(raft.config().id())
}
