//! The invariant checks that run after every step of every test.

use std::collections::{BTreeMap, BTreeSet};

use paxos_core::invariants::{InvariantChecker, agreement, one_value_a_ballot};
use paxos_core::{Ballot, Event, Message, Proposal, Record};
use quorum::QuorumSystem;
use transport::cluster::{self, Monitor, Nodes};
use transport::{Envelope, NodeId, Stored};

use super::Node;
use super::clients::Clients;

/// Checks the exported invariants; that no message leaves a node before its disk holds the reported
/// state; that every request ends once, with a true result. It reads from the disks alone which
/// value is chosen.
pub(crate) struct Observer {
    pub(crate) checker: InvariantChecker<u64>,
    pub(crate) clients: Clients,
    /// The value that a write quorum of disks has accepted in one ballot.
    pub(crate) chosen: Option<u64>,
    /// The most records that were ever durable at once on a disk.
    pub(crate) longest_log: usize,
    quorums: QuorumSystem<NodeId>,
    /// The value of each ballot, and the nodes that ever had accepted it durably.
    acceptances: BTreeMap<Ballot, (u64, BTreeSet<NodeId>)>,
    /// The ballots whose owner lost its disk before they were chosen. Their acceptances are not
    /// counted any more.
    orphans: BTreeSet<Ballot>,
    durable: BTreeMap<NodeId, Durable>,
}

/// The state that a node would recover: the same fact as `Paxos::recover`, on a second path.
#[derive(Debug, Default)]
struct Durable {
    promised: Option<Ballot>,
    accepted: Option<Proposal<u64>>,
    decided: Option<u64>,
}

impl Observer {
    pub(crate) fn new(quorums: QuorumSystem<NodeId>) -> Self {
        Self {
            checker: InvariantChecker::new(),
            clients: Clients::default(),
            chosen: None,
            longest_log: 0,
            acceptances: BTreeMap::new(),
            orphans: BTreeSet::new(),
            durable: quorums.members().map(|&id| (id, Durable::default())).collect(),
            quorums,
        }
    }

    /// The values that any disk ever held.
    pub(crate) fn offered(&self) -> BTreeSet<u64> {
        self.acceptances.values().map(|(value, _)| *value).collect()
    }

    /// Counts a durable acceptance: this is what "chosen" means.
    fn accept(&mut self, id: NodeId, Proposal { ballot, value }: &Proposal<u64>) {
        let new = (*value, BTreeSet::new());
        let entry = self.acceptances.entry(*ballot).or_insert(new);
        assert_eq!(entry.0, *value, "two values in {ballot}");
        entry.1.insert(id);
        let is_quorum = self.quorums.is_write_quorum(|node| entry.1.contains(node));
        if is_quorum && !self.orphans.contains(ballot) {
            let first = *self.chosen.get_or_insert(*value);
            assert_eq!(first, *value, "two values are chosen");
        }
    }

    /// The disk of this node is lost, and the node is down.
    pub(crate) fn lose_disk(&mut self, id: NodeId) {
        self.durable.insert(id, Durable::default());
        let is_chosen =
            |by: &BTreeSet<NodeId>| self.quorums.is_write_quorum(|node| by.contains(node));
        let own = self.acceptances.iter().filter(|(ballot, _)| ballot.node == id);
        let open = own.filter(|(_, (_, by))| !is_chosen(by));
        self.orphans.extend(open.map(|(ballot, _)| *ballot));
    }
}

impl Monitor<Node> for Observer {
    fn stepped(&mut self, id: NodeId, nodes: &Nodes<Node>) {
        let node = &nodes[&id];
        let paxos = node.process().expect("it just stepped");
        self.checker.observe(paxos).unwrap();
        let live = || nodes.values().filter_map(cluster::Node::process);
        agreement(live()).unwrap();
        one_value_a_ballot(live()).unwrap();
        self.longest_log = self.longest_log.max(node.disk().durable().len());
    }

    fn sent(&mut self, envelope: &Envelope<Message<u64>>, _: &Nodes<Node>) {
        assert_ne!(envelope.source, envelope.target, "no node writes to itself");
        let durable = &self.durable[&envelope.source];
        let has_promised = |ballot| durable.decided.is_some() || durable.promised >= Some(ballot);
        let accepted = durable.accepted.as_ref().map(|proposal| proposal.ballot);
        let has_accepted = |ballot| durable.decided.is_some() || accepted >= Some(ballot);
        match &envelope.message {
            Message::Prepare { ballot } => assert!(has_promised(*ballot), "{envelope:?}"),
            Message::Promise { ballot, accepted: claimed } => {
                assert!(has_promised(*ballot), "{envelope:?} before it is durable");
                let claimed = claimed.as_ref().map(|proposal| proposal.ballot);
                assert!(durable.decided.is_some() || accepted >= claimed, "{envelope:?}");
            }
            Message::Accept(Proposal { ballot, .. }) | Message::Accepted { ballot } => {
                assert!(has_accepted(*ballot), "{envelope:?} before it is durable");
            }
            Message::Refused { promised, .. } => assert!(has_promised(*promised), "{envelope:?}"),
            Message::Decided { value } => {
                assert_eq!(Some(*value), self.chosen, "{envelope:?} before it is chosen");
            }
            Message::Answer { has_accepted: false, .. } => {
                assert_eq!(accepted, None, "{envelope:?}")
            }
            Message::State { promised, accepted: claimed, .. } => {
                let claimed = claimed.as_ref().map(|proposal| proposal.ballot);
                assert!(
                    durable.decided.is_some()
                        || (durable.promised, accepted) >= (*promised, claimed),
                    "{envelope:?} before it is durable"
                );
            }
            Message::Rejoin { .. } => {
                assert_eq!((durable.promised, durable.decided), (None, None));
            }
            Message::Ask | Message::Question { .. } | Message::Answer { .. } => {}
        }
    }

    fn emitted(&mut self, id: NodeId, event: &Event<u64>, _: &Nodes<Node>) {
        self.clients.hear(id, event, self.chosen);
    }

    fn synced(&mut self, id: NodeId, stored: &Stored<Record<u64>>) {
        self.durable.entry(id).or_default().apply(&stored.record);
        match &stored.record {
            Record::Accepted(proposal) => self.accept(id, proposal),
            // Otherwise an earlier record accepted it, or the node took it over when it rejoined.
            Record::State { promised, accepted: Some(proposal) }
                if *promised == proposal.ballot =>
            {
                self.accept(id, proposal)
            }
            Record::State { .. } | Record::Promised(_) | Record::Decided(_) => {}
        }
    }

    fn crashed(&mut self, id: NodeId, _: &Nodes<Node>) {
        self.checker.forget(id);
        self.clients.crashed(id);
    }

    fn recovered(&mut self, id: NodeId, nodes: &Nodes<Node>) {
        let paxos = nodes[&id].process().expect("it just recovered");
        let durable = &self.durable[&id];
        assert_eq!(paxos.acceptor().promised(), durable.promised);
        assert_eq!(paxos.acceptor().accepted(), durable.accepted.as_ref());
        assert_eq!(paxos.decided(), durable.decided.as_ref());
    }
}

impl Durable {
    fn apply(&mut self, record: &Record<u64>) {
        match record.clone() {
            Record::Promised(ballot) => self.promised = Some(ballot),
            Record::Accepted(proposal) => {
                self.promised = Some(proposal.ballot);
                self.accepted = Some(proposal);
            }
            Record::State { promised, accepted } => {
                assert_eq!((self.promised <= Some(promised), self.decided), (true, None));
                (self.promised, self.accepted) = (Some(promised), accepted);
            }
            Record::Decided(value) => {
                *self = Self { decided: Some(value), ..Self::default() };
            }
        }
    }
}
