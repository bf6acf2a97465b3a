//! Model checking of the three roles with message loss, duplication and reordering: at most one
//! value is chosen. The exact state counts are asserted, to detect any change of the protocol.

use core::convert::Infallible;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use explorer::{Explorer, Network, View};
use paxos_core::{Acceptor, Ballot, Learner, Mandate, Proposal, Proposer};
use quorum::QuorumSystem;
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

use crate::common::{ballot, majority};

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Letter {
    Prepare(Ballot),
    Promise(Ballot, Option<(Ballot, u8)>),
    Accept(Ballot, u8),
    Accepted(Ballot, u8),
}

/// Acceptors have the members' IDs. Each ballot has its own proposer, which proposes its index.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Role {
    Acceptor(Acceptor<u8>),
    Proposer { value: u8, proposer: Proposer<u8>, quorums: Rc<QuorumSystem<NodeId>> },
}

const PROPOSERS: u32 = 100;

impl Process for Role {
    type Message = Letter;
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (self, input) {
            // A prepare that is never delivered was never sent.
            (Self::Proposer { proposer, quorums, .. }, Input::Start) => {
                let ballot = proposer.ballot();
                let members = quorums.members();
                members.for_each(|&node| cx.send(node, Letter::Prepare(ballot)));
            }
            (Self::Acceptor(acceptor), Input::Message { from, message }) => match message {
                Letter::Prepare(ballot) if acceptor.prepare(ballot).is_ok() => {
                    let accepted = acceptor.accepted().map(|old| (old.ballot, old.value));
                    cx.send(from, Letter::Promise(ballot, accepted));
                }
                Letter::Accept(ballot, value)
                    if acceptor.accept(Proposal { ballot, value }).is_ok() =>
                {
                    cx.send(from, Letter::Accepted(ballot, value));
                }
                _ => {}
            },
            (
                Self::Proposer { value, proposer, quorums },
                Input::Message { from, message: Letter::Promise(ballot, accepted) },
            ) => {
                let accepted = accepted.map(|(ballot, value)| Proposal { ballot, value });
                let mandate = proposer.on_promise(from, ballot, accepted, quorums);
                if mandate == Some(Mandate::Free) {
                    proposer.offer(*value).unwrap();
                }
                if mandate.is_some() {
                    let Proposal { ballot, value } = *proposer.proposal().unwrap();
                    let members = quorums.members();
                    members.for_each(|&node| cx.send(node, Letter::Accept(ballot, value)));
                }
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Role {
    type Config = Self;
    type Error = Infallible;

    fn recover(role: &Self, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(role.clone())
    }
}

struct Found {
    states: usize,
    /// The values that were chosen in some state.
    chosen: BTreeSet<u8>,
    /// States in which acceptors hold different values.
    contested: usize,
}

/// The values that a write quorum accepted in one ballot.
fn chosen(view: &View<'_, Role, ()>, quorums: &QuorumSystem<NodeId>) -> BTreeSet<u8> {
    let mut votes: BTreeMap<Ballot, (u8, BTreeSet<NodeId>)> = BTreeMap::new();
    for letter in view.messages() {
        if let Letter::Accepted(ballot, value) = letter.message {
            let vote = votes.entry(ballot).or_insert((value, BTreeSet::new()));
            assert_eq!(vote.0, value, "one value a ballot");
            vote.1.insert(letter.source);
        }
    }
    let votes = votes.into_values();
    let chosen = votes.filter(|(_, who)| quorums.is_write_quorum(|node| who.contains(node)));
    chosen.map(|(value, _)| value).collect()
}

/// The decisions of a learner that receives the messages in this order, and in reverse.
fn learned(view: &View<'_, Role, ()>, quorums: &QuorumSystem<NodeId>) -> [Option<u8>; 2] {
    let mut letters: Vec<_> = view.messages().collect();
    [(); 2].map(|()| {
        let mut learner = Learner::new();
        for letter in &letters {
            if let Letter::Accepted(ballot, value) = letter.message {
                learner.on_accepted(letter.source, ballot, &value, quorums);
            }
        }
        letters.reverse();
        learner.decided().copied()
    })
}

/// Checks the invariants in every reachable state.
fn explore(quorums: QuorumSystem<NodeId>, ballots: &[Ballot]) -> Found {
    let (quorums, found) = (Rc::new(quorums), Rc::new(RefCell::new((BTreeSet::new(), 0))));
    let mut roles: BTreeMap<NodeId, Role> = BTreeMap::new();
    for &member in quorums.members() {
        roles.insert(member, Role::Acceptor(Acceptor::new()));
    }
    for (value, &ballot) in (0..).zip(ballots) {
        let role =
            Role::Proposer { value, proposer: Proposer::new(ballot), quorums: Rc::clone(&quorums) };
        roles.insert(NodeId(PROPOSERS + u32::from(value)), role);
    }
    let ids: Vec<NodeId> = roles.keys().copied().collect();
    let seen = Rc::clone(&found);
    let explored = Explorer::<Role, _>::new(ids, |id| roles[&id].clone(), ())
        .with_network(Network::Everlasting)
        .always("one value is chosen, and only that is learned", move |view| {
            let chosen = chosen(view, &quorums);
            let mut learned = learned(view, &quorums).into_iter().flatten();
            let holds = chosen.len() <= 1 && learned.all(|value| chosen.contains(&value));
            let accepted = view.nodes().filter_map(|(_, role)| match role {
                Role::Acceptor(acceptor) => Some(acceptor.accepted()?.value),
                Role::Proposer { .. } => None,
            });
            let mut seen = seen.borrow_mut();
            seen.1 += usize::from(accepted.collect::<BTreeSet<u8>>().len() > 1);
            seen.0.extend(chosen);
            holds
        })
        .run()
        .unwrap();
    assert!(explored.holds(), "{explored:?}");
    let (chosen, contested) = found.take();
    Found { states: explored.counts.states, chosen, contested }
}

#[test]
fn two_proposers_and_three_acceptors_never_choose_two_values() {
    let found = explore(majority(3), &[ballot(1, 0), ballot(1, 1)]);
    assert_eq!(found.chosen, BTreeSet::from([0, 1]), "either may win");
    assert_eq!((found.states, found.contested), (17_032, 384));
}

/// The second ballot of a node that tries again may carry another value: its first may have been
/// forgotten with a crash.
#[test]
fn three_ballots_and_two_acceptors_never_choose_two_values() {
    let found = explore(majority(2), &[ballot(1, 0), ballot(1, 1), ballot(2, 0)]);
    assert_eq!(found.chosen, BTreeSet::from([0, 1, 2]), "any may win");
    assert_eq!((found.states, found.contested), (4_913, 0));
}

/// One acceptance is enough where every promise is asked for, and the other way round.
#[test]
fn flexible_quorums_never_choose_two_values() {
    let members = || (0..3).map(NodeId);
    let ballots = [ballot(1, 0), ballot(1, 1)];
    let eager = explore(QuorumSystem::flexible(members(), 3, 1).unwrap(), &ballots);
    assert_eq!((eager.states, eager.chosen.len()), (2_809, 2));
    let cautious = explore(QuorumSystem::flexible(members(), 1, 3).unwrap(), &ballots);
    assert_eq!((cautious.states, cautious.chosen.len()), (49_015, 2));
}
