//! Model checking of one transfer of an external snapshot, in two parts. The exact state counts
//! detect any change of the protocol.

use std::time::Duration;

use expect_test::expect;
use explorer::{Explorer, Network, View};
use raft_core::invariants::agreement;
use raft_core::parts::Checkpoint;
use raft_core::{Config, Index, Members, Position, Record, Role, Term};
use transport::{NodeId, Token};

use crate::common::database::{Node, State};

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
const COMPACTED: Position = Position { term: Term(1), index: Index(3) };

fn receiver<'a>(view: &View<'a, Node, ()>) -> &'a Node {
    view.process(RECEIVER).unwrap()
}

/// Only two of three voters run, so nothing commits until the receiver has the sender's database.
fn pair() -> Explorer<Node, ()> {
    let voters = [0, 1, 2].map(NodeId);
    let checkpoint = Checkpoint {
        position: COMPACTED,
        members: Members::majority(voters).unwrap(),
        commands: Index(u64::MAX),
        term: Term(1),
        vote: None,
        log_from: Token(1),
    };
    let state = State { position: COMPACTED, rows: vec![2, 3] };
    // With rare heartbeats, the fourth timeout of a leader sends a probe.
    let config = |id| {
        let config = Config::new(id, voters).unwrap().append_entries_max(1).unwrap();
        config.heartbeat_interval(Duration::from_millis(100)).unwrap()
    };
    Explorer::<Node, ()>::new([SENDER, RECEIVER], config, ())
        .with_disk(SENDER, [(Some(Record::Checkpoint(checkpoint.into())), Some(state))])
        .with_pauses(0)
        .always("figure 3", |view| agreement(view.nodes().map(|(_, node)| &node.raft)) == Ok(()))
        .always("a database has the old state or the new one", |view| {
            view.nodes().all(|(_, Node { state, .. })| {
                *state == State::default() || state.position >= COMPACTED && state.rows == [2, 3]
            })
        })
        .always("no log is compacted past its database", |view| {
            view.nodes().all(|(_, node)| node.raft.log().base() <= node.state.position)
        })
        .sometimes("the state is installed", |view| receiver(view).raft.log().base() == COMPACTED)
}

fn states(explorer: Explorer<Node, ()>) -> usize {
    let explored = explorer.run().unwrap();
    assert!(explored.holds(), "{explored:?}");
    explored.counts.states
}

#[test]
fn transfer_is_safe_with_crash() {
    let explorer = pair()
        .with_network(Network::Fifo)
        .with_wakes(4)
        .with_wakes_only_at([SENDER])
        .with_crashes(1)
        .sometimes("the receiver restarts with the new state and the old log", |view| {
            let Node { state, raft, installed, .. } = receiver(view);
            (state.position, raft.log().last().index, *installed) == (COMPACTED, Index(0), 0)
        })
        .sometimes("a second view is opened", |view| view.process(SENDER).unwrap().opened == 2)
        .sometimes("an entry commits", |view| {
            view.process(SENDER).unwrap().raft.commit_index() > COMPACTED.index
        });
    expect!["76196"].assert_eq(&states(explorer).to_string());
}

#[test]
fn transfer_is_safe_with_reordering_and_loss() {
    let explorer =
        pair().with_wakes(4).with_wakes_only_at([SENDER]).with_losses(1).with_fast_disks();
    expect!["32839"].assert_eq(&states(explorer).to_string());
}

#[test]
fn catch_up_is_safe_with_crash() {
    let explorer = pair()
        .with_network(Network::Fifo)
        .with_wakes(3)
        .with_wakes_only_at([RECEIVER])
        .with_crashes(1)
        .sometimes("the receiver leads", |view| receiver(view).raft.role() == Role::Leader);
    expect!["6552"].assert_eq(&states(explorer).to_string());
}
