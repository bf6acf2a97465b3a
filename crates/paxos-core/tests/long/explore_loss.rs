//! Model checking of storage loss and the rejoin protocol. As in `explore.rs`, a message can be
//! delivered at any later time and any number of times, before and after the loss.
//!
//! Two reductions preserve all behaviours. A proposer receives its quorum of promises in one step,
//! because it does nothing before the last one. For the same reason, a response to a rejoining node
//! is delivered immediately.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};

use crate::common::{ballot, majority};
use paxos_core::{Acceptor, Ballot, Change, Mandate, Proposal, Proposer, Rejoin};
use quorum::QuorumSystem;
use transport::NodeId;

#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Letter {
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
struct World {
    acceptors: Vec<Acceptor<u8>>,
    letters: BTreeSet<Letter>,
    disks: Vec<Disk>,
    /// The values that the owner of a ballot can have found to be chosen.
    decided: BTreeSet<u8>,
}

struct Case {
    quorums: QuorumSystem<NodeId>,
    /// Each ballot proposes its index in this list. A node starts a ballot on its old or its new
    /// disk.
    ballots: Vec<(Ballot, Disk)>,
    /// The nodes that can lose their disks, each once.
    losers: Vec<NodeId>,
    /// The members whose state a returning node learns. All, unless a test shows why.
    asked: Vec<NodeId>,
}

struct Found {
    states: usize,
    /// The values that were decided in some state in which the node had rejoined.
    decided: BTreeSet<u8>,
    is_safe: bool,
}

impl Case {
    fn start(&self) -> World {
        World {
            acceptors: self.quorums.members().map(|_| Acceptor::new()).collect(),
            letters: BTreeSet::new(),
            disks: self.quorums.members().map(|_| Disk::Old).collect(),
            decided: BTreeSet::new(),
        }
    }

    /// Whether the owner of this ballot proposes in it now, or can begin to.
    fn is_alive(&self, world: &World, place: usize) -> bool {
        let (ballot, disk) = &self.ballots[place];
        world.disks[ballot.node.0 as usize] == *disk
    }

    /// The owner promises its ballot, and asks the others.
    fn begin(&self, world: &World, place: usize) -> Option<World> {
        let ballot = self.ballots[place].0;
        if world.letters.contains(&Letter::Prepare(ballot)) || !self.is_alive(world, place) {
            return None;
        }
        let mut world = self.to_acceptor(world, &Letter::Prepare(ballot), ballot.node)?;
        world.letters.insert(Letter::Prepare(ballot));
        Some(world)
    }

    /// The state after this message changed the acceptor, or produced a new response.
    fn to_acceptor(&self, world: &World, letter: &Letter, node: NodeId) -> Option<World> {
        if matches!(world.disks[node.0 as usize], Disk::Lost(_)) {
            return None;
        }
        let mut acceptor = world.acceptors[node.0 as usize].clone();
        let answer = match *letter {
            Letter::Prepare(ballot) => {
                let accepted = acceptor.accepted().map(|old| (old.ballot, old.value));
                let change = acceptor.prepare(ballot);
                // A repeated promise is the first one, which can arrive again.
                (change == Ok(Change::New)).then_some(Letter::Promise(node, ballot, accepted))?
            }
            Letter::Accept(ballot, value) => {
                let proposal = Proposal { ballot, value };
                let answer = Letter::Accepted(node, ballot, value);
                let change = acceptor.accept(proposal).ok()?;
                (change == Change::New || !world.letters.contains(&answer)).then_some(answer)?
            }
            Letter::Promise(..) | Letter::Accepted(..) => return None,
        };
        let mut world = world.clone();
        world.acceptors[node.0 as usize] = acceptor;
        world.letters.insert(answer);
        Some(world)
    }

    /// A proposer counts these two promises. It accepts its proposal itself before it offers it.
    fn offer(&self, world: &World, place: usize, promises: [&Letter; 2]) -> Option<World> {
        let ballot = self.ballots[place].0;
        let mut proposer = Proposer::new(ballot);
        let mut mandate = None;
        for promise in promises {
            let Letter::Promise(from, ballot, accepted) = promise else {
                return None;
            };
            let accepted = accepted.map(|(ballot, value)| Proposal { ballot, value });
            mandate = proposer.on_promise(*from, *ballot, accepted, &self.quorums);
        }
        if mandate? == Mandate::Free {
            proposer.offer(place as u8).unwrap();
        }
        let accept = Letter::Accept(ballot, proposer.proposal()?.value);
        let mut world = self.to_acceptor(world, &accept, ballot.node)?;
        world.letters.insert(accept);
        Some(world)
    }

    /// All ways in which the owner of this ballot can offer a value: once.
    fn offers(&self, world: &World, place: usize) -> Vec<World> {
        let ballot = self.ballots[place].0;
        let mut letters = world.letters.iter();
        let is_offer =
            |letter: &Letter| matches!(letter, Letter::Accept(other, _) if *other == ballot);
        if letters.any(is_offer) || !self.is_alive(world, place) {
            return Vec::new();
        }
        let is_promise =
            |letter: &&Letter| matches!(letter, Letter::Promise(_, other, _) if *other == ballot);
        let letters = || world.letters.iter().filter(is_promise);
        let pairs = letters().flat_map(|one| letters().map(move |other| [one, other]));
        let pairs = pairs.filter(|[one, other]| one < other);
        pairs.filter_map(|pair| self.offer(world, place, pair)).collect()
    }

    /// Messages without further effect would only distinguish equivalent states.
    fn tidy(&self, world: &mut World) {
        for place in 0..self.ballots.len() {
            let ballot = self.ballots[place].0;
            let is_alive = self.is_alive(world, place);
            let mut letters = world.letters.iter();
            let is_offered = letters
                .any(|letter| matches!(letter, Letter::Accept(other, _) if *other == ballot));
            world.letters.retain(|letter| match letter {
                Letter::Promise(_, other, _) => *other != ballot || (is_alive && !is_offered),
                Letter::Accepted(_, other, _) => *other != ballot || is_alive,
                Letter::Prepare(_) | Letter::Accept(..) => true,
            });
        }
    }

    fn lose(&self, world: &World, node: NodeId) -> Option<World> {
        let place = node.0 as usize;
        if world.disks[place] != Disk::Old {
            return None;
        }
        let mut world = world.clone();
        world.acceptors[place] = Acceptor::new();
        world.disks[place] = Disk::Lost(Rejoin::new(node, 0));
        Some(world)
    }

    /// A member tells a returning node its state.
    fn tell(&self, world: &World, from: NodeId, to: NodeId) -> Option<World> {
        let (source, target) = (from.0 as usize, to.0 as usize);
        if matches!(world.disks[source], Disk::Lost(_)) {
            return None;
        }
        let mut world = world.clone();
        let Disk::Lost(rejoin) = &mut world.disks[target] else {
            return None;
        };
        let told = &world.acceptors[source];
        let is_asked = self.asked.contains(&from);
        let promised = told.promised().filter(|_| is_asked);
        let accepted = told.accepted().cloned().filter(|_| is_asked);
        if let Some(acceptor) = rejoin.on_state(from, 0, promised, accepted, &self.quorums) {
            world.acceptors[target] = acceptor;
            world.disks[target] = Disk::New;
        }
        Some(world)
    }

    /// Adds the values that the owner of a ballot can find to be chosen.
    fn decide(&self, world: &mut World) {
        let mut votes: BTreeMap<Ballot, (u8, BTreeSet<NodeId>)> = BTreeMap::new();
        for letter in &world.letters {
            if let Letter::Accepted(from, ballot, value) = letter {
                let vote = votes.entry(*ballot).or_insert((*value, BTreeSet::new()));
                assert_eq!(vote.0, *value, "one value a ballot");
                vote.1.insert(*from);
            }
        }
        for (value, by) in votes.into_values() {
            if self.quorums.is_write_quorum(|node| by.contains(node)) {
                world.decided.insert(value);
            }
        }
    }

    fn nexts(&self, world: &World) -> Vec<World> {
        let nodes = || self.quorums.members().copied();
        let mut nexts = Vec::new();
        for place in 0..self.ballots.len() {
            nexts.extend(self.begin(world, place));
            nexts.extend(self.offers(world, place));
        }
        let losers = || self.losers.iter().copied();
        for loser in losers() {
            nexts.extend(self.lose(world, loser));
            nexts.extend(nodes().filter_map(|node| self.tell(world, node, loser)));
        }
        for letter in &world.letters {
            nexts.extend(nodes().filter_map(|node| self.to_acceptor(world, letter, node)));
        }
        for next in &mut nexts {
            self.tidy(next);
            self.decide(next);
        }
        nexts
    }

    fn explore(&self) -> Found {
        let start = self.start();
        let mut seen = HashSet::from([start.clone()]);
        let mut queue = VecDeque::from([start]);
        let (mut decided, mut is_safe) = (BTreeSet::new(), true);
        while let Some(world) = queue.pop_front() {
            is_safe &= world.decided.len() <= 1;
            if self.losers.iter().all(|node| world.disks[node.0 as usize] == Disk::New) {
                decided.extend(&world.decided);
            }
            for next in self.nexts(&world) {
                if !seen.contains(&next) {
                    seen.insert(next.clone());
                    queue.push_back(next);
                }
            }
        }
        Found { states: seen.len(), decided, is_safe }
    }
}

fn explore(losers: &[u32], ballots: &[(Ballot, Disk)], asked: &[u32]) -> Found {
    let nodes = |ids: &[u32]| ids.iter().map(|&id| NodeId(id)).collect();
    let case = Case {
        quorums: majority(3),
        ballots: ballots.to_vec(),
        losers: nodes(losers),
        asked: nodes(asked),
    };
    case.explore()
}

#[test]
fn an_acceptor_that_rejoins_never_lets_two_values_be_decided() {
    let old = |round, node| (ballot(round, node), Disk::Old);
    let found = explore(&[2], &[old(1, 0), old(1, 1), old(2, 0)], &[0, 1, 2]);
    assert!(found.is_safe);
    assert_eq!((found.states, found.decided.len()), (9_481, 3));
}

#[test]
fn a_proposer_that_rejoins_never_lets_two_values_be_decided() {
    let old = |round, node| (ballot(round, node), Disk::Old);
    let ballots = [old(1, 0), old(1, 1), (ballot(2, 0), Disk::New), old(2, 1)];
    let found = explore(&[0], &ballots, &[0, 1, 2]);
    assert!(found.is_safe);
    assert_eq!((found.states, found.decided.len()), (19_139, 4));
}

#[test]
fn two_nodes_that_rejoin_never_let_two_values_be_decided() {
    let ballots = [(ballot(1, 0), Disk::Old), (ballot(1, 1), Disk::Old), (ballot(2, 0), Disk::New)];
    let found = explore(&[0, 2], &ballots, &[0, 1, 2]);
    assert!(found.is_safe);
    assert_eq!((found.states, found.decided.len()), (12_207, 3));
}

/// The state of a read quorum, the returning node with one other, does not suffice.
#[test]
fn a_node_that_catches_up_from_a_quorum_lets_two_values_be_decided() {
    let ballots = [(ballot(1, 0), Disk::Old), (ballot(1, 1), Disk::Old)];
    assert!(!explore(&[2], &ballots, &[0]).is_safe);
}
