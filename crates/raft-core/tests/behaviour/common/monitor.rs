//! The invariant checks that run after every step of every test.

use std::collections::BTreeMap;

use raft_core::invariants::{InvariantChecker, election_safety};
use raft_core::parts::AppendResult;
use raft_core::{Event, Index, Members, Message, Position, Record, Term};
use transport::cluster::{Monitor, Node, Nodes};
use transport::network::Envelope;
use transport::{NodeId, Stored};

use super::Raft;
use super::clients::Clients;

/// The durable state of a node, computed from its records independently of `Raft::recover`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Durable {
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    /// The last entry that a snapshot contains.
    pub(crate) base: u64,
    /// The term and the command of each entry after it.
    pub(crate) log: Vec<(Term, Option<u64>)>,
}

impl Durable {
    /// Reads records in the order in which they were written.
    pub(crate) fn read<'a>(records: impl IntoIterator<Item = &'a Record<u64>>) -> Self {
        let mut durable = Self::default();
        for record in records {
            durable.apply(record);
        }
        durable
    }

    fn apply(&mut self, record: &Record<u64>) {
        match record {
            Record::Founding(_) => {}
            Record::Ballot { term, vote } => (self.term, self.vote) = (*term, *vote),
            Record::Append(batch) => {
                self.truncate_from(batch.first());
                for index in batch.first().0..=batch.last().0 {
                    let command = batch.command(Index(index)).copied();
                    self.log.push((batch.term(), command));
                }
            }
            Record::Members { position, .. } => {
                self.truncate_from(position.index);
                self.log.push((position.term, None));
            }
            Record::Snapshot { .. } => {}
            Record::Checkpoint(checkpoint) => {
                (self.term, self.vote) = (checkpoint.term, checkpoint.vote);
                let position = checkpoint.position;
                // The retained records may begin right after the snapshot.
                let is_next = self.base == position.index.0;
                if is_next || self.term_at(position.index) == Some(position.term) {
                    self.log.drain(..(position.index.0 - self.base) as usize);
                } else {
                    self.log.clear();
                }
                self.base = position.index.0;
            }
        }
    }

    /// Deletes the entries from `first` on. After a checkpoint, the records may start at any index.
    fn truncate_from(&mut self, first: Index) {
        let offset = (first.0 - 1).checked_sub(self.base);
        match offset.filter(|&offset| offset <= self.log.len() as u64) {
            Some(offset) => self.log.truncate(offset as usize),
            None => {
                self.base = first.0 - 1;
                self.log.clear();
            }
        }
    }

    pub(crate) fn last(&self) -> u64 {
        self.base + self.log.len() as u64
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        let offset = index.0.checked_sub(self.base)?.checked_sub(1)?;
        self.log.get(offset as usize).map(|entry| entry.0)
    }

    fn holds(&self, entry: Position) -> bool {
        self.base >= entry.index.0 || self.term_at(entry.index) == Some(entry.term)
    }
}

/// Checks the exported invariants, and that messages report only durable state, entries are
/// delivered in order, every request completes once, and no read is stale.
#[derive(Debug, Default)]
pub(crate) struct SafetyMonitor {
    pub(crate) checker: InvariantChecker<u64>,
    pub(crate) clients: Clients,
    pub(crate) durable: BTreeMap<NodeId, Durable>,
    /// The last entry that each node has delivered since its last start.
    applied: BTreeMap<NodeId, Index>,
    /// The state of each node's application: all commands that it applied.
    pub(crate) states: BTreeMap<NodeId, Vec<u64>>,
}

fn process(nodes: &Nodes<Raft>, node: NodeId) -> &Raft {
    nodes[&node].process().expect("a live node")
}

impl Monitor<Raft> for SafetyMonitor {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Raft>) {
        let raft = process(nodes, node);
        self.checker.observe(raft).unwrap();
        election_safety(nodes.values().filter_map(Node::process)).unwrap();

        let last = self.checker.committed().last();
        if raft.commit_index() == last.index && last.index > Index(0) {
            let holds = |id: &NodeId| self.durable.get(id).is_some_and(|it| it.holds(last));
            let systems = [raft.members_at(last.index), raft.members()];
            let is_held = |members: &Members| members.voters().is_write_quorum(holds);
            assert!(
                systems.into_iter().flatten().any(is_held),
                "the committed entry {last} is not durable on a quorum"
            );
        }

        let applied = self.applied.get(&node).copied().unwrap_or_default();
        assert_eq!(applied, raft.applied(), "applied index must match the delivered entries");
    }

    /// Checks that a message reports only durable state. Figure 2: "updated on stable storage
    /// before responding".
    fn sent(&mut self, envelope: &Envelope<Message<u64>>, _: &Nodes<Raft>) {
        let Envelope { source, target, message } = envelope;
        assert_ne!(source, target, "node sent a message to itself");

        let none = Durable::default();
        let durable = self.durable.get(source).unwrap_or(&none);
        let term = message.term();
        let voted = |candidate| {
            durable.term > term || (durable.term, durable.vote) == (term, Some(candidate))
        };
        match message {
            Message::PreVote { .. } | Message::PreVoteReply { granted: true, .. } => return,
            Message::Vote { .. } | Message::TransferVote { .. } => {
                assert!(voted(*source), "{envelope:?}");
            }
            Message::VoteReply { granted: true, .. } => {
                assert!(voted(*target), "{envelope:?} before the vote is durable");
            }
            Message::AppendReply { verdict: AppendResult::Matched { index }, .. } => {
                let stored = durable.term > term || durable.last() >= index.0;
                assert!(stored, "{envelope:?} before the entries are durable");
            }
            _ => {}
        }
        assert!(durable.term >= term, "{envelope:?} before the term is durable");
    }

    fn emitted(&mut self, node: NodeId, event: &Event<u64>, nodes: &Nodes<Raft>) {
        self.checker.observe(process(nodes, node)).unwrap();
        let applied = self.applied.entry(node).or_default();
        let state = self.states.entry(node).or_default();
        match event {
            Event::Committed(batch) => {
                assert_eq!(batch.first(), applied.next(), "entries must be delivered in order");
                *applied = batch.last();
                state.extend(batch.entries());
            }
            Event::Restore { position, commands, is_first, is_last } => {
                if *is_first {
                    state.clear();
                }
                state.extend(commands.batches().flat_map(|batch| batch.entries()));
                if *is_last {
                    *applied = position.index;
                    let log = self.checker.committed().batches().iter();
                    let before = log.take_while(|batch| batch.first() <= position.index);
                    let before = before.filter_map(|it| it.slice(Index(1), position.index));
                    let all: Vec<u64> = before.flat_map(|it| it.entries().to_vec()).collect();
                    assert_eq!(*state, all, "snapshot must equal the log up to {position}");
                }
            }
            _ => {}
        }

        self.clients.on_event(node.0, event, *applied, &self.checker);
    }

    fn synced(&mut self, node: NodeId, stored: &Stored<Record<u64>>) {
        self.durable.entry(node).or_default().apply(&stored.record);
    }

    fn crashed(&mut self, node: NodeId, _: &Nodes<Raft>) {
        self.applied.remove(&node);
        self.states.remove(&node);
        self.checker.forget(node);
        self.clients.crashed(node.0);
    }

    fn recovered(&mut self, node: NodeId, nodes: &Nodes<Raft>) {
        let raft = process(nodes, node);
        let mut records = nodes[&node].disk().durable().to_vec();
        records.sort_by_key(|stored| stored.token);
        let durable = Durable::read(records.iter().map(|stored| &stored.record));

        // Compaction must not delete records that are still needed.
        assert_eq!(&durable, self.durable.entry(node).or_default());
        assert_eq!((raft.term(), raft.vote()), (durable.term, durable.vote));
        assert_eq!(raft.log().base().index.0, durable.base);
        assert_eq!(raft.log().last().index.0, durable.last());
        for (offset, &(term, command)) in durable.log.iter().enumerate() {
            let index = Index(durable.base + offset as u64 + 1);
            assert_eq!(raft.log().term_at(index), Some(term));
            assert_eq!(raft.log().command(index), Some(command.as_ref()));
        }
    }
}
