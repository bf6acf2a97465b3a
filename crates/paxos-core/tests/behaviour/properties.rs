//! Property tests of the acceptor, proposer and learner, with quickcheck and a fixed seed.

use paxos_core::{Acceptor, Ballot, Change, Learner, Mandate, Proposal, Proposer};
use quickcheck::{Gen, QuickCheck, Testable};
use quorum::QuorumSystem;
use transport::NodeId;

fn check<A: Testable>(property: A) {
    let generator = Gen::from_size_and_seed(30, 1);
    QuickCheck::new().tests(5_000).rng(generator).quickcheck(property);
}

fn ballot((round, node): (u8, u8)) -> Ballot {
    Ballot { round: u64::from(round % 6), node: NodeId(u32::from(node % 4)) }
}

#[test]
fn above_returns_lowest_higher_ballot_of_node() {
    fn property(round: u64, other: u32, node: u32) -> bool {
        let (other, node) = (NodeId(other % 5), NodeId(node % 5));
        let round = round % (Ballot::ROUND_MAX + 2);
        let other = Ballot { round, node: other };
        let Some(next) = Ballot::above(Some(other), node) else {
            let is_last = round == Ballot::ROUND_MAX && node <= other.node;
            return is_last || round > Ballot::ROUND_MAX;
        };

        let below = next.round.checked_sub(1).map(|round| Ballot { round, node });
        next > other
            && next.round <= Ballot::ROUND_MAX
            && next.node == node
            && below.is_none_or(|below| below <= other)
    }
    check(property as fn(u64, u32, u32) -> bool);
}

/// Whether this is a prepare or an accept request, and the raw round and node of its ballot.
type Request = (bool, (u8, u8));

/// The promise and the accepted ballot never decrease, and a duplicate request changes nothing.
#[test]
fn acceptor_state_is_monotonic() {
    fn property(requests: Vec<Request>) -> bool {
        let mut acceptor = Acceptor::new();
        requests.into_iter().all(|(is_prepare, raw)| {
            let before = acceptor.clone();
            let ballot = ballot(raw);
            // Like a correct proposer, use only one value per ballot.
            let value = raw.0 % 6 + 8 * (raw.1 % 4);
            let apply = |acceptor: &mut Acceptor<u8>| {
                if is_prepare {
                    acceptor.prepare(ballot).ok()
                } else {
                    acceptor.accept(Proposal { ballot, value }).ok()
                }
            };

            let change = apply(&mut acceptor);
            let accepted = |acceptor: &Acceptor<u8>| acceptor.accepted().map(|old| old.ballot);
            let is_monotonic = acceptor.promised() >= before.promised()
                && accepted(&acceptor) >= accepted(&before)
                && acceptor.promised() >= accepted(&acceptor);
            let is_new = (change == Some(Change::New)) == (acceptor != before);

            let after = acceptor.clone();
            let duplicate = apply(&mut acceptor);
            let is_repeated = change.is_none() || duplicate == Some(Change::Repeated);
            is_monotonic && is_new && is_repeated && acceptor == after
        })
    }
    check(property as fn(Vec<Request>) -> bool);
}

/// Only promises for the proposer's own ballot count, one per member.
#[test]
fn read_quorum_yields_exactly_one_mandate() {
    fn property(weights: Vec<u8>, responses: Vec<(u8, (u8, u8))>) -> bool {
        let weights = weights.into_iter().take(5).chain([1]);
        let members = (0..).map(NodeId).zip(weights.map(|weight| u64::from(weight % 4) + 1));
        let quorums = QuorumSystem::weighted(members.collect::<Vec<_>>()).unwrap();
        let own_ballot = ballot((3, 0));
        let mut proposer = Proposer::<u8>::new(own_ballot);
        let mut promised = Vec::new();
        let mut mandates = 0;

        responses.into_iter().all(|(from, reported)| {
            let (from, reported) = (
                NodeId(u32::from(from % 8)),
                if reported.1 % 2 == 0 { own_ballot } else { ballot(reported) },
            );
            let had_quorum = quorums.is_read_quorum(|node| promised.contains(node));
            if reported == own_ballot && quorums.contains(&from) {
                promised.push(from);
            }
            let has_quorum = quorums.is_read_quorum(|node| promised.contains(node));

            let mandate = proposer.on_promise(from, reported, None, &quorums);
            mandates += u32::from(mandate.is_some());
            (mandate == Some(Mandate::Free)) == (has_quorum && !had_quorum) && mandates <= 1
        })
    }
    check(property as fn(Vec<u8>, Vec<(u8, (u8, u8))>) -> bool);
}

#[test]
fn decision_requires_write_quorum_in_one_ballot() {
    fn property(responses: Vec<(u8, (u8, u8))>) -> bool {
        let quorums = QuorumSystem::flexible((0..5).map(NodeId), 2, 4).unwrap();
        let mut learner = Learner::new();
        let mut acceptances = Vec::new();
        responses.into_iter().all(|(from, reported)| {
            let (from, reported) =
                (NodeId(u32::from(from % 6)), ballot((reported.0 % 2, reported.1 % 2)));
            acceptances.push((from, reported));
            let is_chosen =
                quorums.is_write_quorum(|node| acceptances.contains(&(*node, reported)));
            let is_decided = learner.on_accepted(from, reported, &reported, &quorums);
            !is_decided || (is_chosen && learner.decided() == Some(&reported))
        })
    }
    check(property as fn(Vec<(u8, (u8, u8))>) -> bool);
}
