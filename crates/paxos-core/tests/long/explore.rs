//! Model checking of the three roles with message loss, duplication and reordering: at most one
//! value is chosen. The exact state counts are asserted, to detect any change of the protocol.

use core::convert::Infallible;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use expect_test::expect;
use explorer::{Explorer, Network, View};
use paxos_core::{Acceptor, Ballot, Learner, Mandate, Proposal, Proposer};
use quorum::QuorumSystem;
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

use crate::common::{ballot, majority};

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Message {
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

const FIRST_PROPOSER_ID: u32 = 100;

impl Process for Role {
    type Message = Message;
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (self, input) {
            // Sending at the start loses no behaviour, because a prepare request need not be
            // delivered.
            (Self::Proposer { proposer, quorums, .. }, Input::Start) => {
                let ballot = proposer.ballot();
                let members = quorums.members();
                members.for_each(|&node| cx.send(node, Message::Prepare(ballot)));
            }
            (Self::Acceptor(acceptor), Input::Message { from, message }) => match message {
                Message::Prepare(ballot) if acceptor.prepare(ballot).is_ok() => {
                    let accepted = acceptor.accepted().map(|old| (old.ballot, old.value));
                    cx.send(from, Message::Promise(ballot, accepted));
                }
                Message::Accept(ballot, value)
                    if acceptor.accept(Proposal { ballot, value }).is_ok() =>
                {
                    cx.send(from, Message::Accepted(ballot, value));
                }
                _ => {}
            },
            (
                Self::Proposer { value, proposer, quorums },
                Input::Message { from, message: Message::Promise(ballot, accepted) },
            ) => {
                let accepted = accepted.map(|(ballot, value)| Proposal { ballot, value });
                let mandate = proposer.on_promise(from, ballot, accepted, quorums);
                if mandate == Some(Mandate::Free) {
                    proposer.offer(*value).unwrap();
                }

                if mandate.is_some() {
                    let Proposal { ballot, value } = *proposer.proposal().unwrap();
                    let members = quorums.members();
                    members.for_each(|&node| cx.send(node, Message::Accept(ballot, value)));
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

struct Report {
    states: usize,
    /// The values that were chosen in some state.
    chosen: BTreeSet<u8>,
    /// The number of states in which acceptors hold different values.
    contested: usize,
}

/// The values that a write quorum accepted in one ballot.
fn chosen(view: &View<'_, Role, ()>, quorums: &QuorumSystem<NodeId>) -> BTreeSet<u8> {
    let mut votes: BTreeMap<Ballot, (u8, BTreeSet<NodeId>)> = BTreeMap::new();
    for envelope in view.messages() {
        if let Message::Accepted(ballot, value) = envelope.message {
            let vote = votes.entry(ballot).or_insert((value, BTreeSet::new()));
            assert_eq!(vote.0, value, "two values in one ballot");
            vote.1.insert(envelope.source);
        }
    }

    let votes = votes.into_values();
    let chosen = votes.filter(|(_, voters)| quorums.is_write_quorum(|node| voters.contains(node)));
    chosen.map(|(value, _)| value).collect()
}

/// The decisions of two learners, which receive the messages in opposite orders.
fn learned(view: &View<'_, Role, ()>, quorums: &QuorumSystem<NodeId>) -> [Option<u8>; 2] {
    let mut envelopes: Vec<_> = view.messages().collect();
    [(); 2].map(|()| {
        let mut learner = Learner::new();
        for envelope in &envelopes {
            if let Message::Accepted(ballot, value) = envelope.message {
                learner.on_accepted(envelope.source, ballot, &value, quorums);
            }
        }
        envelopes.reverse();
        learner.decided().copied()
    })
}

/// Checks the invariants in every reachable state.
fn explore(quorums: QuorumSystem<NodeId>, ballots: &[Ballot]) -> Report {
    let (quorums, report) = (Rc::new(quorums), Rc::new(RefCell::new((BTreeSet::new(), 0))));
    let mut roles: BTreeMap<NodeId, Role> = BTreeMap::new();
    for &member in quorums.members() {
        roles.insert(member, Role::Acceptor(Acceptor::new()));
    }
    for (value, &ballot) in (0..).zip(ballots) {
        let role =
            Role::Proposer { value, proposer: Proposer::new(ballot), quorums: Rc::clone(&quorums) };
        roles.insert(NodeId(FIRST_PROPOSER_ID + u32::from(value)), role);
    }

    let ids: Vec<NodeId> = roles.keys().copied().collect();
    let seen = Rc::clone(&report);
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
    let (chosen, contested) = report.take();
    Report { states: explored.counts.states, chosen, contested }
}

#[test]
fn agreement_with_two_ballots_three_acceptors() {
    let report = explore(majority(3), &[ballot(1, 0), ballot(1, 1)]);
    assert_eq!(report.chosen, BTreeSet::from([0, 1]), "each value must be chosen in some state");
    assert!(report.contested > 0);
    expect!["384"].assert_eq(&report.contested.to_string());
    expect!["17032"].assert_eq(&report.states.to_string());
}

/// A node's second ballot may carry a different value, because a crash may have erased the first.
#[test]
fn agreement_with_three_ballots_two_acceptors() {
    let report = explore(majority(2), &[ballot(1, 0), ballot(1, 1), ballot(2, 0)]);
    assert_eq!(report.chosen, BTreeSet::from([0, 1, 2]), "each value must be chosen in some state");
    assert_eq!(report.contested, 0);
    expect!["4913"].assert_eq(&report.states.to_string());
}

/// One acceptance is enough if phase 1 needs all acceptors, and vice versa.
#[test]
fn agreement_with_flexible_quorums() {
    let members = || (0..3).map(NodeId);
    let ballots = [ballot(1, 0), ballot(1, 1)];
    let write_one = explore(QuorumSystem::flexible(members(), 3, 1).unwrap(), &ballots);
    assert_eq!(write_one.chosen.len(), 2);
    expect!["2809"].assert_eq(&write_one.states.to_string());
    let write_all = explore(QuorumSystem::flexible(members(), 1, 3).unwrap(), &ballots);
    assert_eq!(write_all.chosen.len(), 2);
    expect!["49015"].assert_eq(&write_all.states.to_string());
}
