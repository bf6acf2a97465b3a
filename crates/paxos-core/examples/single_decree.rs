//! Paxos by hand: three acceptors promise, two accept, and a later proposer must adopt the value.
//!
//! Run it with `cargo run -p paxos-core --example single_decree`.

use std::error::Error;

use paxos_core::transport::NodeId;
use paxos_core::{Acceptor, Ballot, Learner, Proposer, QuorumSystem};

fn main() -> Result<(), Box<dyn Error>> {
    let nodes = [0, 1, 2].map(NodeId);
    let quorums = QuorumSystem::majority(nodes)?;
    let mut acceptors = nodes.map(|node| (node, Acceptor::new()));
    let mut learner = Learner::new();

    // Phase 1: all three promise. A real acceptor persists each change before it responds.
    let first = Ballot::new(1, nodes[0]);
    let mut proposer = Proposer::new(first);
    for (node, acceptor) in &mut acceptors {
        acceptor.prepare(first)?;
        proposer.on_promise(*node, first, acceptor.accepted().cloned(), &quorums);
        println!("{node} promises {first}");
    }

    // Phase 2: nothing was accepted before, so the proposer may choose any value. Its request to n2
    // is lost.
    proposer.offer("tea").map_err(|_| "the proposer is not free")?;
    let proposal = proposer.proposal().ok_or("no proposal")?;
    for (node, acceptor) in &mut acceptors[..2] {
        acceptor.accept(proposal.clone())?;
        learner.on_accepted(*node, first, &proposal.value, &quorums);
        println!("{node} accepts {:?}; chosen: {:?}", proposal.value, learner.decided());
    }

    // Any later quorum includes an acceptor that has accepted that value.
    let second = Ballot::new(2, nodes[2]);
    let mut rival = Proposer::new(second);
    for (node, acceptor) in &mut acceptors[1..] {
        acceptor.prepare(second)?;
        rival.on_promise(*node, second, acceptor.accepted().cloned(), &quorums);
        println!("{node} promises {second}");
    }
    assert_eq!(rival.offer("coffee"), Err("coffee"));
    let adopted = rival.proposal().ok_or("no proposal")?.value;
    println!("{second} wanted \"coffee\", and must propose {adopted:?}");
    assert_eq!(learner.decided(), Some(&adopted));
    Ok(())
}
