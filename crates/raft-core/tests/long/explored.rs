//! Model checking of small clusters over FIFO links, with concurrent elections, a command and
//! crashes. The exact state counts detect any change of the protocol.

use expect_test::expect;
use explorer::{Explored, Explorer, Network, Requests};
use raft_core::invariants::agreement;
use raft_core::{Config, Index, Message, Raft, Request, Role};
use transport::network::Envelope;
use transport::{NodeId, RequestId};

type Cluster = Explorer<Raft<u64>, Requests<Request<u64>>>;

/// A cluster in which node 0 may receive the proposals at any time.
fn cluster(nodes: u32, proposals: u64) -> Cluster {
    let ids: Vec<NodeId> = (0..nodes).map(NodeId).collect();
    let members = ids.clone();
    let proposals = (0..proposals).map(|command| {
        let id = RequestId(command);
        (NodeId(0), Request::Propose { id, command })
    });
    let config = |id| Config::new(id, members.clone()).unwrap();
    Explorer::new(ids, config, Requests::new(proposals))
        .with_network(Network::Fifo)
        // `concord explore --protocol raft --pauses 1` covers long pauses.
        .with_pauses(0)
        .always("figure 3", |view| agreement(view.nodes().map(|(_, raft)| raft)) == Ok(()))
}

fn states(explored: &Explored<Raft<u64>>) -> usize {
    assert!(explored.holds(), "{explored:?}");
    explored.counts.states
}

#[test]
fn two_elections_are_safe() {
    let explored = cluster(3, 1)
        .with_wakes(2)
        .with_fast_disks()
        .sometimes("two nodes lead, in two terms", |view| {
            let leads = |(_, raft): &(NodeId, &Raft<u64>)| raft.role() == Role::Leader;
            view.nodes().filter(leads).count() == 2
        })
        .sometimes("all nodes know of the commit", |view| {
            view.nodes().all(|(_, raft)| raft.commit_index() >= Index(2))
        })
        .run()
        .unwrap();
    expect!["204465"].assert_eq(&states(&explored).to_string());
}

#[test]
fn crash_with_slow_disks_is_safe() {
    let explored = cluster(3, 1)
        .with_wakes(1)
        .with_crashes(1)
        .sometimes("a command is committed", |view| {
            view.nodes().any(|(_, raft)| raft.commit_index() >= Index(2))
        })
        .run()
        .unwrap();
    expect!["19227"].assert_eq(&states(&explored).to_string());
}

/// The node that had the command restarts as a follower, and the next candidate lacks the entry.
#[test]
fn log_catch_up_is_safe() {
    let explored = cluster(3, 1)
        .with_wakes(2)
        .with_crashes(1)
        .with_fast_disks()
        .sometimes("the second candidate fetches a command from a peer", |view| {
            let is_catch_up =
                |it: &Envelope<Message<u64>>| matches!(it.message, Message::CatchUpReply { .. });
            view.messages().any(is_catch_up)
        })
        .run()
        .unwrap();
    expect!["1803224"].assert_eq(&states(&explored).to_string());
}
