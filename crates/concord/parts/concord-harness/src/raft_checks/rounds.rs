//! The `echoed-round` check: a response may only echo a heartbeat round number from a request of
//! the same term.
//!
//! A leader confirms reads and renews its lease by the rounds in its followers' responses
//! (dissertation §6.4). Rounds start again in each term, so a round under the wrong term confirms a
//! read that began after the response was sent.

use raft_core::{Message, Term};
use simulator::Violation;
use transport::NodeId;
use transport::internal::SortedMap;

/// The rounds that have arrived, by leader and follower, in ascending order.
#[derive(Default)]
pub(super) struct Rounds(SortedMap<(NodeId, NodeId), Vec<(Term, u64)>>);

impl Rounds {
    pub(super) fn on_message<T>(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
    ) -> Result<(), Violation> {
        match *message {
            // Round zero confirms nothing.
            Message::AppendReply { round: 0, .. } | Message::SnapshotReply { round: 0, .. } => {}

            Message::Append { term, round, .. }
            | Message::AppendMembers { term, round, .. }
            | Message::InstallSnapshot { term, round, .. } => {
                let received = self.0.entry((from, to)).or_default();
                if let Err(position) = received.binary_search(&(term, round)) {
                    received.insert(position, (term, round));
                }
            }
            Message::AppendReply { term, round, .. }
            | Message::SnapshotReply { term, round, .. } => {
                let received = self.0.get(&(to, from));
                if received.is_none_or(|rounds| rounds.binary_search(&(term, round)).is_err()) {
                    let detail = format!(
                        "{from} confirms round {round} of {term} to {to}, but never received it"
                    );
                    return Err(Violation::new("echoed-round", detail));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
