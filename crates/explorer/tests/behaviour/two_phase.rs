//! Two-phase commit as in Gray and Lamport, *Consensus on transaction commit*. TLC and stateright
//! agree on the state counts of `TwoPhase.tla`, so they must match here. Their depth counts states,
//! whereas this crate's counts steps.

use std::collections::BTreeSet;

use explorer::{Clients, Explored, Explorer, Network};
use transport::{Context, Input, NodeId, Process};

const MANAGER: NodeId = NodeId(0);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Phase {
    Working,
    Prepared,
    Committed,
    Aborted,
}

/// A resource manager, or the transaction manager, which tracks the prepared resource managers.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Node {
    id: NodeId,
    resources: u32,
    phase: Phase,
    prepared: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Message {
    Prepared,
    Commit,
    Abort,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Action {
    Prepare,
    Commit,
    Abort,
}

impl Node {
    fn decide(&mut self, phase: Phase, message: Message, cx: &mut Context<'_, Self>) {
        self.phase = phase;
        (1..=self.resources).for_each(|resource| cx.send(NodeId(resource), message));
    }

    fn manage(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if self.phase != Phase::Working {
            return;
        }
        match input {
            Input::Message { from, .. } => {
                self.prepared.insert(from);
            }
            Input::Request(Action::Commit) if self.prepared.len() == self.resources as usize => {
                self.decide(Phase::Committed, Message::Commit, cx);
            }
            Input::Request(Action::Abort) => self.decide(Phase::Aborted, Message::Abort, cx),
            _ => {}
        }
    }
}

impl Process for Node {
    process_items! { Message = Message; Request = Action; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if self.id == MANAGER {
            return self.manage(input, cx);
        }
        match (input, self.phase) {
            (Input::Request(Action::Prepare), Phase::Working) => {
                self.phase = Phase::Prepared;
                cx.send(MANAGER, Message::Prepared);
            }
            (Input::Request(Action::Abort), Phase::Working) => self.phase = Phase::Aborted,
            (Input::Message { message, .. }, _) => {
                self.phase = match message {
                    Message::Commit => Phase::Committed,
                    _ => Phase::Aborted,
                }
            }
            _ => {}
        }
    }
}

recover!(Node, (NodeId, u32), |&(id, resources), _| Self {
    id,
    resources,
    phase: Phase::Working,
    prepared: BTreeSet::new()
});

/// Clients that keep every action of the specification enabled at all times.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct AllActions(u32);

impl Clients<Node> for AllActions {
    fn offers(&self) -> Vec<(NodeId, Action)> {
        let resources = (1..=self.0).map(NodeId);
        let actions = resources.flat_map(|node| [(node, Action::Prepare), (node, Action::Abort)]);
        actions.chain([(MANAGER, Action::Commit), (MANAGER, Action::Abort)]).collect()
    }

    fn on_request(&mut self, _: usize) {}

    fn on_event(&mut self, _: NodeId, (): &()) {}
}

fn explore(resources: u32) -> Explored<Node> {
    let nodes = (0..=resources).map(NodeId);
    Explorer::new(nodes, |id| (id, resources), AllActions(resources))
        .with_network(Network::Everlasting)
        .always("no node commits if another aborts", |view| {
            let phases: Vec<Phase> = view.nodes().map(|(_, node)| node.phase).collect();
            !(phases.contains(&Phase::Committed) && phases.contains(&Phase::Aborted))
        })
        .sometimes("all commit", |view| {
            view.nodes().all(|(_, node)| node.phase == Phase::Committed)
        })
        .run()
        .unwrap()
}

#[test]
fn state_counts_match_tlc_and_stateright() {
    for (resources, states, depth) in [(3, 288, 11), (5, 8_832, 17)] {
        let explored = explore(resources);
        assert!(explored.holds(), "{explored:?}");
        let counts = explored.counts;
        assert_eq!((counts.states, counts.depth + 1), (states, depth));
    }
}

/// `cargo test --release -p explorer --test behaviour -- --ignored`
#[test]
#[ignore = "takes seconds in a release build, but minutes in a debug build"]
fn state_count_matches_with_seven_resource_managers() {
    let explored = explore(7);
    assert_eq!((explored.counts.states, explored.counts.depth + 1), (296_448, 23));
}
