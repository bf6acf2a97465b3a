//! Fencing of a diverged node: it stops serving and leading, and still votes and replicates.
//!
//! | what | at a diverged node |
//! |---|---|
//! | a client's command, blocked or new | rejected; administrative commands pass |
//! | a forwarded request | waits for the next leader (`service`) |
//! | messages for subscribers | dropped |
//! | its leadership | transferred. After [`HANDOVER_MAX`] it drops its followers' responses, and so steps down |
//! | votes for it, and `TimeoutNow` | dropped, so it wins no election |
//! | its snapshots | not sent, because they would spread its state. Its log is still served |
//!
//! Towards Raft the fence only loses messages, as any network may, so Raft's safety does not depend on it.

use std::time::Duration;

use raft_core::Message as Raft;
use transport::{Context, Input, NodeId, Time, Warning};

use crate::node::admin;
use crate::{Calls, Event, Message, Node, Refusal};

/// How long a diverged leader tries to transfer its leadership.
const HANDOVER_MAX: Duration = Duration::from_secs(1);

impl Node {
    /// Whether a diverged node must not act on this input. A request is then rejected.
    #[cold]
    pub(in crate::node) fn fences(&self, input: &Input<Self>, cx: &mut Context<'_, Self>) -> bool {
        match input {
            Input::Request(request) if !passes(&request.calls) => {
                cx.emit_early(Event::Refused { id: request.id, refusal: Refusal::Diverged });
                true
            }
            Input::Message { message: Message::Raft(message), .. } => match message {
                Raft::PreVoteReply { granted, .. } | Raft::VoteReply { granted, .. } => *granted,
                Raft::TimeoutNow { .. } => true,
                Raft::AppendReply { .. } | Raft::SnapshotReply { .. } => {
                    let is_over = |(term, end)| term == self.raft().term() && end <= cx.now();
                    self.routed.leads() && self.comparisons.handover.is_some_and(is_over)
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// Whether this node must not send a message.
    pub(in crate::node) const fn withholds(&self, message: &Message) -> bool {
        self.is_diverged() && matches!(message, Message::Raft(Raft::InstallSnapshot { .. }))
    }

    /// Logs the first withheld snapshot: the cluster may have no leader because of it.
    pub(in crate::node) fn warn_of_withholding(&mut self, to: NodeId, cx: &mut Context<'_, Self>) {
        if !std::mem::replace(&mut self.comparisons.has_withheld, true) {
            let text = format!(
                "node {} needs a snapshot, which this node withholds because it has diverged: start the missing members",
                to.0
            );
            cx.warn(Warning::new("snapshot-withheld", text));
        }
    }

    pub(super) fn hand_over_if_diverged(&mut self, now: Time) {
        if !self.is_diverged() || !self.routed.leads() {
            self.comparisons.handover = None;
            return;
        }
        let term = self.raft().term();
        if self.comparisons.handover.is_some_and(|(begun, _)| begun == term) {
            return;
        }
        self.comparisons.handover = Some((term, now + HANDOVER_MAX));
        // A named successor makes the request harmless if it reaches the next leader.
        if let Some(successor) = self.routed.successor() {
            self.blocked.submit_own(Calls::new([&["FAILOVER", &successor.0.to_string()][..]]));
        }
    }
}

/// Whether a request neither reads nor changes keys.
fn passes(calls: &Calls) -> bool {
    let name = calls.first_name();
    admin::is_order(calls) || matches!(name, Some(b"UNBLOCK" | b"ABANDON" | b"PART"))
}
