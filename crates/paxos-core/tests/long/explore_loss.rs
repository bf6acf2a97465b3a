//! Model checking of storage loss and the rejoin protocol. As in `explore.rs`, a message can be
//! delivered at any later time and any number of times, before and after the loss.
//!
//! Two reductions preserve all behaviours. A proposer receives its quorum of promises in one step,
//! because it does nothing before the last one. For the same reason, a response to a rejoining node
//! is delivered immediately.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};

use crate::common::{ballot, majority};
use expect_test::expect;
use paxos_core::{Acceptor, Ballot, Change, Mandate, Proposal, Proposer, Rejoin};
use quorum::QuorumSystem;
use transport::NodeId;

#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Message {
    Prepare(Ballot),
    Promise(NodeId, Ballot, Option<(Ballot, u8)>),
    Accept(Ballot, u8),
    Accepted(NodeId, Ballot, u8),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Disk {
    Old,
    Lost(Rejoin<u8>),
    New,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct State {
    acceptors: Vec<Acceptor<u8>>,
    messages: BTreeSet<Message>,
    disks: Vec<Disk>,
    /// The values that some proposer could have learned.
    decided: BTreeSet<u8>,
}

struct Model {
    quorums: QuorumSystem<NodeId>,
    /// Each ballot proposes its index in this list. A node starts a ballot on its old or its new
    /// disk.
    ballots: Vec<(Ballot, Disk)>,
    /// The nodes that can lose their disks, each once.
    faulty_nodes: Vec<NodeId>,
    /// The members whose state a rejoining node copies. The real protocol consults all of them.
    consulted: Vec<NodeId>,
}

struct Report {
    states: usize,
    /// The values that were decided in some state in which the node had rejoined.
    decided: BTreeSet<u8>,
    is_safe: bool,
}

impl Model {
    fn start(&self) -> State {
        State {
            acceptors: self.quorums.members().map(|_| Acceptor::new()).collect(),
            messages: BTreeSet::new(),
            disks: self.quorums.members().map(|_| Disk::Old).collect(),
            decided: BTreeSet::new(),
        }
    }

    /// Whether the ballot's owner is running on the disk to which this ballot belongs.
    fn is_active(&self, state: &State, index: usize) -> bool {
        let (ballot, disk) = &self.ballots[index];
        state.disks[ballot.node.0 as usize] == *disk
    }

    /// Phase 1a: the owner promises its own ballot and sends the prepare request.
    fn start_ballot(&self, state: &State, index: usize) -> Option<State> {
        let ballot = self.ballots[index].0;
        if state.messages.contains(&Message::Prepare(ballot)) || !self.is_active(state, index) {
            return None;
        }
        let mut state = self.deliver(state, &Message::Prepare(ballot), ballot.node)?;
        state.messages.insert(Message::Prepare(ballot));
        Some(state)
    }

    /// Delivers a request to an acceptor. Returns `None` unless that changes the acceptor or
    /// produces a new response.
    fn deliver(&self, state: &State, message: &Message, node: NodeId) -> Option<State> {
        if matches!(state.disks[node.0 as usize], Disk::Lost(_)) {
            return None;
        }

        let mut acceptor = state.acceptors[node.0 as usize].clone();
        let response = match *message {
            Message::Prepare(ballot) => {
                let accepted = acceptor.accepted().map(|old| (old.ballot, old.value));
                let change = acceptor.prepare(ballot);
                // A duplicate needs no new response, because the first promise can be redelivered.
                (change == Ok(Change::New)).then_some(Message::Promise(node, ballot, accepted))?
            }
            Message::Accept(ballot, value) => {
                let proposal = Proposal { ballot, value };
                let response = Message::Accepted(node, ballot, value);
                let change = acceptor.accept(proposal).ok()?;
                (change == Change::New || !state.messages.contains(&response))
                    .then_some(response)?
            }
            Message::Promise(..) | Message::Accepted(..) => return None,
        };

        let mut state = state.clone();
        state.acceptors[node.0 as usize] = acceptor;
        state.messages.insert(response);
        Some(state)
    }

    /// Phase 2a: the proposer counts these two promises, accepts its own proposal, and sends it.
    fn propose(&self, state: &State, index: usize, promises: [&Message; 2]) -> Option<State> {
        let ballot = self.ballots[index].0;
        let mut proposer = Proposer::new(ballot);
        let mut mandate = None;
        for promise in promises {
            let Message::Promise(from, ballot, accepted) = promise else {
                return None;
            };
            let accepted = accepted.map(|(ballot, value)| Proposal { ballot, value });
            mandate = proposer.on_promise(*from, *ballot, accepted, &self.quorums);
        }

        if mandate? == Mandate::Free {
            proposer.offer(index as u8).unwrap();
        }
        let accept = Message::Accept(ballot, proposer.proposal()?.value);
        let mut state = self.deliver(state, &accept, ballot.node)?;
        state.messages.insert(accept);
        Some(state)
    }

    /// The successor states for every pair of promises, unless the ballot already has a proposal.
    fn proposals(&self, state: &State, index: usize) -> Vec<State> {
        let ballot = self.ballots[index].0;
        let mut messages = state.messages.iter();
        let is_accept =
            |message: &Message| matches!(message, Message::Accept(other, _) if *other == ballot);
        if messages.any(is_accept) || !self.is_active(state, index) {
            return Vec::new();
        }

        let is_promise = |message: &&Message| matches!(message, Message::Promise(_, other, _) if *other == ballot);
        let messages = || state.messages.iter().filter(is_promise);
        let pairs = messages().flat_map(|one| messages().map(move |other| [one, other]));
        let pairs = pairs.filter(|[one, other]| one < other);
        pairs.filter_map(|pair| self.propose(state, index, pair)).collect()
    }

    /// Drops messages that can have no further effect, and would only distinguish equivalent
    /// states.
    fn drop_obsolete_messages(&self, state: &mut State) {
        for index in 0..self.ballots.len() {
            let ballot = self.ballots[index].0;
            let is_active = self.is_active(state, index);
            let mut messages = state.messages.iter();
            let is_proposed = messages
                .any(|message| matches!(message, Message::Accept(other, _) if *other == ballot));
            state.messages.retain(|message| match message {
                Message::Promise(_, other, _) => *other != ballot || (is_active && !is_proposed),
                Message::Accepted(_, other, _) => *other != ballot || is_active,
                Message::Prepare(_) | Message::Accept(..) => true,
            });
        }
    }

    fn lose_disk(&self, state: &State, node: NodeId) -> Option<State> {
        let index = node.0 as usize;
        if state.disks[index] != Disk::Old {
            return None;
        }
        let mut state = state.clone();
        state.acceptors[index] = Acceptor::new();
        state.disks[index] = Disk::Lost(Rejoin::new(node, 0));
        Some(state)
    }

    /// Sends the state of a member to a rejoining node.
    fn transfer_state(&self, state: &State, from: NodeId, to: NodeId) -> Option<State> {
        let (source, target) = (from.0 as usize, to.0 as usize);
        if matches!(state.disks[source], Disk::Lost(_)) {
            return None;
        }

        let mut state = state.clone();
        let Disk::Lost(rejoin) = &mut state.disks[target] else {
            return None;
        };

        let peer = &state.acceptors[source];
        let is_consulted = self.consulted.contains(&from);
        let promised = peer.promised().filter(|_| is_consulted);
        let accepted = peer.accepted().cloned().filter(|_| is_consulted);
        if let Some(acceptor) = rejoin.on_state(from, 0, promised, accepted, &self.quorums) {
            state.acceptors[target] = acceptor;
            state.disks[target] = Disk::New;
        }
        Some(state)
    }

    /// Records the values that a proposer could learn in this state.
    fn decide(&self, state: &mut State) {
        let mut votes: BTreeMap<Ballot, (u8, BTreeSet<NodeId>)> = BTreeMap::new();
        for message in &state.messages {
            if let Message::Accepted(from, ballot, value) = message {
                let vote = votes.entry(*ballot).or_insert((*value, BTreeSet::new()));
                assert_eq!(vote.0, *value, "two values in one ballot");
                vote.1.insert(*from);
            }
        }

        for (value, voters) in votes.into_values() {
            if self.quorums.is_write_quorum(|node| voters.contains(node)) {
                state.decided.insert(value);
            }
        }
    }

    fn successors(&self, state: &State) -> Vec<State> {
        let nodes = || self.quorums.members().copied();
        let mut successors = Vec::new();
        for index in 0..self.ballots.len() {
            successors.extend(self.start_ballot(state, index));
            successors.extend(self.proposals(state, index));
        }

        let faulty_nodes = || self.faulty_nodes.iter().copied();
        for faulty in faulty_nodes() {
            successors.extend(self.lose_disk(state, faulty));
            successors.extend(nodes().filter_map(|node| self.transfer_state(state, node, faulty)));
        }

        for message in &state.messages {
            successors.extend(nodes().filter_map(|node| self.deliver(state, message, node)));
        }

        for next in &mut successors {
            self.drop_obsolete_messages(next);
            self.decide(next);
        }
        successors
    }

    fn explore(&self) -> Report {
        let start = self.start();
        let mut seen = HashSet::from([start.clone()]);
        let mut queue = VecDeque::from([start]);
        let (mut decided, mut is_safe) = (BTreeSet::new(), true);

        while let Some(state) = queue.pop_front() {
            is_safe &= state.decided.len() <= 1;
            if self.faulty_nodes.iter().all(|node| state.disks[node.0 as usize] == Disk::New) {
                decided.extend(&state.decided);
            }
            for next in self.successors(&state) {
                if !seen.contains(&next) {
                    seen.insert(next.clone());
                    queue.push_back(next);
                }
            }
        }

        Report { states: seen.len(), decided, is_safe }
    }
}

fn explore(faulty_nodes: &[u32], ballots: &[(Ballot, Disk)], consulted: &[u32]) -> Report {
    let nodes = |ids: &[u32]| ids.iter().map(|&id| NodeId(id)).collect();
    let model = Model {
        quorums: majority(3),
        ballots: ballots.to_vec(),
        faulty_nodes: nodes(faulty_nodes),
        consulted: nodes(consulted),
    };
    model.explore()
}

#[test]
fn acceptor_rejoin_preserves_agreement() {
    let old = |round, node| (ballot(round, node), Disk::Old);
    let report = explore(&[2], &[old(1, 0), old(1, 1), old(2, 0)], &[0, 1, 2]);
    assert!(report.is_safe);
    assert_eq!(report.decided.len(), 3);
    expect!["9481"].assert_eq(&report.states.to_string());
}

#[test]
fn proposer_rejoin_preserves_agreement() {
    let old = |round, node| (ballot(round, node), Disk::Old);
    let ballots = [old(1, 0), old(1, 1), (ballot(2, 0), Disk::New), old(2, 1)];
    let report = explore(&[0], &ballots, &[0, 1, 2]);
    assert!(report.is_safe);
    assert_eq!(report.decided.len(), 4);
    expect!["19139"].assert_eq(&report.states.to_string());
}

#[test]
fn two_rejoins_preserve_agreement() {
    let ballots = [(ballot(1, 0), Disk::Old), (ballot(1, 1), Disk::Old), (ballot(2, 0), Disk::New)];
    let report = explore(&[0, 2], &ballots, &[0, 1, 2]);
    assert!(report.is_safe);
    assert_eq!(report.decided.len(), 3);
    expect!["12207"].assert_eq(&report.states.to_string());
}

/// The rejoining node and one peer form a read quorum, but their state is not sufficient.
#[test]
fn rejoin_from_quorum_only_violates_agreement() {
    let ballots = [(ballot(1, 0), Disk::Old), (ballot(1, 1), Disk::Old)];
    assert!(!explore(&[2], &ballots, &[0]).is_safe);
}
