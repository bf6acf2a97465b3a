//! Checks on the votes and acknowledgements on which a leader relies.
//!
//! | rule | holds if |
//! |---|---|
//! | `acknowledged-is-durable` | the disk has each entry that a node acknowledges, or counts as durable |
//! | `vote-is-durable` | the disk has each vote that a node grants |
//! | `acknowledged-is-kept` | a follower keeps the entries that it has acknowledged in its current term, also across a restart |

use raft_core::parts::AppendResult;
use raft_core::{Command, Log, Message, Position, Raft, Record, Role, Term};
use simulator::{Cluster, Simulated, Violation};
use transport::NodeId;
use transport::internal::SortedMap;

use crate::disks::recover;

#[derive(Default)]
pub(super) struct Acknowledgements(SortedMap<NodeId, Claims>);

/// The latest claims of one node about its log.
#[derive(Default)]
struct Claims {
    /// The term of its latest acknowledgement, and the entry that it covered.
    acknowledged: (Term, Position),
    /// The last entry that it counts as durable.
    durable: Position,
}

impl Acknowledgements {
    /// Records and checks an acknowledgement when it reaches the leader.
    pub(super) fn on_message<P: Simulated<Record = Record<T>>, T: Command>(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
        raft_of: fn(&P) -> &Raft<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        if let &Message::VoteReply { term, granted: true } = message {
            return check_vote(from, to, term, raft_of, cluster);
        }

        let &Message::AppendReply { term, verdict: AppendResult::Matched { index }, .. } = message
        else {
            return Ok(());
        };
        let leader = cluster.process(to).map(raft_of);
        let leader = leader.filter(|raft| raft.role() == Role::Leader && raft.term() == term);
        let Some(entry_term) = leader.and_then(|raft| raft.log().term_at(index)) else {
            return Ok(());
        };

        let entry = Position { term: entry_term, index };
        let claims = self.0.entry(from).or_default();
        if (term, entry) <= claims.acknowledged {
            return Ok(());
        }
        claims.acknowledged = (term, entry);

        // The leader of a later term may have replaced the entry meanwhile.
        let is_current = cluster.process(from).is_some_and(|it| raft_of(it).term() == term);
        if is_current && !is_on_disk(from, entry, raft_of, cluster) {
            let detail = format!("{from} acknowledged {entry} to {to}, but its disk lacks it");
            return Err(Violation::new("acknowledged-is-durable", detail));
        }
        Ok(())
    }

    pub(super) fn after_step<P: Simulated<Record = Record<T>>, T: Command>(
        &mut self,
        raft: &Raft<T>,
        raft_of: fn(&P) -> &Raft<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        let node = raft.config().id();
        let claims = self.0.entry(node).or_default();

        let (term, entry) = claims.acknowledged;
        if raft.term() == term && !contains(raft.log(), entry) {
            let last = raft.log().last();
            let detail = format!(
                "{node} acknowledged {entry} in {term}, and lost it: its log ends at {last}"
            );
            return Err(Violation::new("acknowledged-is-kept", detail));
        }

        // The last entry of a snapshot is left out, because it may not have been in this log.
        let index = raft.durable_index();
        let term = raft.log().term_at(index).filter(|_| index > raft.log().base().index);
        if let Some(entry) = term.map(|term| Position { term, index })
            && entry != std::mem::replace(&mut claims.durable, entry)
            && !is_on_disk(node, entry, raft_of, cluster)
        {
            let detail = format!("{node} counts {entry} as durable, but its disk lacks it");
            return Err(Violation::new("acknowledged-is-durable", detail));
        }
        Ok(())
    }
}

/// Checks that a voter would recover the vote that it has granted, unless its term has ended.
fn check_vote<P: Simulated<Record = Record<T>>, T: Command>(
    voter: NodeId,
    candidate: NodeId,
    term: Term,
    raft_of: fn(&P) -> &Raft<T>,
    cluster: &Cluster<'_, P>,
) -> Result<(), Violation> {
    let granted = (term, Some(candidate));
    let has_vote = |process: &P| (raft_of(process).term(), raft_of(process).vote()) == granted;

    // Usually one of the latest records has the vote, which saves a recovery.
    let mut records = cluster.durable(voter).iter().rev();
    if !cluster.process(voter).is_some_and(has_vote)
        || records
            .any(|it| matches!(it.record, Record::Ballot { term, vote } if (term, vote) == granted))
        || recover(voter, cluster).ok().as_ref().is_none_or(has_vote)
    {
        return Ok(());
    }
    let detail = format!("{voter} voted for {candidate} in {term}, but its disk lacks that vote");
    Err(Violation::new("vote-is-durable", detail))
}

/// Whether the log has this entry, or a snapshot that covers it.
fn contains<T>(log: &Log<T>, entry: Position) -> bool {
    entry.index < log.base().index || log.term_at(entry.index) == Some(entry.term)
}

/// Whether the node would recover this entry if it crashed now.
fn is_on_disk<P: Simulated<Record = Record<T>>, T: Command>(
    node: NodeId,
    entry: Position,
    raft_of: fn(&P) -> &Raft<T>,
    cluster: &Cluster<'_, P>,
) -> bool {
    // Usually one of the latest records has the entry, which saves a recovery.
    let mut spans = cluster.durable(node).iter().rev().filter_map(|it| match &it.record {
        Record::Append(batch) => Some((batch.term(), batch.first()..=batch.last())),
        Record::Members { position, .. } => Some((position.term, position.index..=position.index)),
        _ => None,
    });
    let latest = spans.find(|(_, indexes)| *indexes.start() <= entry.index);
    if latest.is_some_and(|(term, indexes)| term == entry.term && indexes.contains(&entry.index)) {
        return true;
    }

    // Another rule reports a node that cannot recover.
    recover(node, cluster).ok().is_none_or(|process| contains(raft_of(&process).log(), entry))
}
