//! Property checking, search termination, and invalid models.

use explorer::{Clients, ExploreError, Explorer, Network, Requests, StopReason};
use transport::environment::GateError;
use transport::{Context, Effect, Input, NodeId, Process, Recover, Stored, Time, Token};

/// Broadcasts the highest value that it has received.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct MaxGossip {
    nodes: u32,
    value: u64,
}

impl Process for MaxGossip {
    process_items! { Message = u64; Request = u64; Event = u64; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Message { message: value, .. } | Input::Request(value) = input
            && value > self.value
        {
            self.value = value;
            (0..self.nodes).for_each(|node| cx.send(NodeId(node), value));
            cx.emit(value);
        }
    }
}

recover!(MaxGossip, u32, |&nodes, _| Self { nodes, value: 0 });

type Numbers = Requests<u64>;

fn cluster(nodes: u32, values: &[u64]) -> Explorer<MaxGossip, Numbers> {
    let requests = (0..).zip(values).map(|(node, value)| (NodeId(node), *value));
    Explorer::new((0..nodes).map(NodeId), |_| nodes, Requests::new(requests))
}

fn converging(nodes: u32, values: &[u64]) -> Explorer<MaxGossip, Numbers> {
    cluster(nodes, values).at_rest("all nodes have the greatest number", |view| {
        let mut values = view.nodes().map(|(_, node)| node.value);
        values.all(|value| value == 2)
    })
}

/// Like `converging`, with a property that inspects messages, which disables the reductions.
fn inspecting(nodes: u32) -> Explorer<MaxGossip, Numbers> {
    converging(nodes, &[1, 2]).sometimes("all messages have arrived", |view| {
        view.clients().open().is_empty() && view.messages().count() == 0
    })
}

#[test]
fn complete_search_reports_that_properties_hold() {
    let explored = inspecting(2).run().unwrap();
    assert!(explored.holds(), "{explored:?}");
    assert!(explored.counts.at_rest > 0 && explored.counts.steps > explored.counts.states as u64);
}

#[test]
fn lost_message_yields_shortest_counterexample() {
    let explored = converging(2, &[2]).with_losses(1).run().unwrap();
    assert!(!explored.holds() && explored.stop_reason != StopReason::Complete);
    let violation = explored.violation.unwrap();
    let expected = "invariant broken after 2 steps: all nodes have the greatest number
  1. n0 receives request 2
    sends n0 2
    sends n1 2
    emits 2
  2. n1 never receives 2 from n0";
    assert_eq!(violation.to_string(), expected);
}

#[test]
fn initial_state_can_violate_invariant() {
    let broken = cluster(1, &[])
        .always("a value is set", |view| view.nodes().any(|(_, node)| node.value > 0));
    let violation = broken.run().unwrap().violation.unwrap();
    assert_eq!((violation.rule.as_str(), violation.way.len()), ("a value is set", 0));
}

#[test]
fn event_property_sees_state_after_step() {
    let explored = cluster(2, &[1, 2])
        .every_event("the event equals the node's value", |view, node, event| {
            view.process(node).map(|node| node.value) == Some(*event)
        })
        .run()
        .unwrap();
    assert!(explored.holds(), "{explored:?}");
}

#[test]
fn event_is_checked_when_successor_was_visited() {
    for is_one_shot in [true, false] {
        let clients = EchoClient { is_one_shot, is_done: false };
        let explorer = Explorer::<Echo, _>::new([NodeId(0)], |_| (), clients);
        let explorer = explorer.every_event("no response is odd", |_, _, event| event % 2 == 0);
        let violation = explorer.run().unwrap().violation.unwrap();
        assert_eq!((violation.way.len(), &violation.way[0].events), (1, &vec![1]));
    }
}

/// A client that requests 2 or 1, once or repeatedly. Both requests lead to the same state.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct EchoClient {
    is_one_shot: bool,
    is_done: bool,
}

impl Clients<Echo> for EchoClient {
    fn offers(&self) -> Vec<(NodeId, u64)> {
        let numbers = [2, 1].into_iter().filter(|_| !self.is_done);
        numbers.map(|number| (NodeId(0), number)).collect()
    }

    fn on_request(&mut self, _: usize) {
        self.is_done = self.is_one_shot;
    }

    fn on_event(&mut self, _: NodeId, _: &u64) {}
}

/// A stateless process that echoes each request.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Echo;

impl Process for Echo {
    process_items! { Request = u64; Event = u64; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(number) = input {
            cx.emit(number);
        }
    }
}

recover!(Echo, (), |(), _| Self);

#[test]
fn unreachable_sometimes_property_is_reported() {
    let explored = converging(2, &[1, 2])
        .sometimes("both numbers are in flight", |view| {
            let in_flight = |value| view.messages().any(|envelope| envelope.message == value);
            in_flight(1) && in_flight(2)
        })
        .sometimes("a node has 3", |view| view.nodes().any(|(_, node)| node.value == 3))
        .run()
        .unwrap();
    assert_eq!(explored.stop_reason, StopReason::Complete);
    assert!(explored.violation.is_none() && !explored.holds());
    assert_eq!(explored.never, ["a node has 3"]);
}

#[test]
fn incomplete_search_is_inconclusive() {
    let full = inspecting(2).run().unwrap().counts;
    for states_max in [1, 2, 20, full.states - 1] {
        let explored = inspecting(2).with_states_max(states_max).run().unwrap();
        assert!(!explored.holds() && explored.violation.is_none());
        assert_eq!(explored.counts.states, states_max);
    }
    let explored = inspecting(2).with_states_max(full.states).run().unwrap();
    assert!(explored.holds());
    let explored = inspecting(3).run_while(|counts| counts.states < 4_000).unwrap();
    assert!(!explored.holds() && explored.counts.states >= 4_000);
}

/// A client that retries until it receives a response.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct RetryingClient {
    has_response: bool,
}

impl Clients<MaxGossip> for RetryingClient {
    fn offers(&self) -> Vec<(NodeId, u64)> {
        let to_unknown_node = (NodeId(9), 7);
        let mut offers = vec![to_unknown_node];
        offers.extend((!self.has_response).then_some((NodeId(0), 2)));
        offers
    }

    fn on_request(&mut self, index: usize) {
        assert_eq!(index, 1, "a request was delivered to an unknown node");
    }

    fn on_event(&mut self, _: NodeId, _: &u64) {
        self.has_response = true;
    }
}

#[test]
fn events_change_enabled_requests() {
    let clients = RetryingClient { has_response: false };
    let explored = Explorer::<MaxGossip, _>::new([NodeId(0)], |_| 1, clients)
        .at_rest("the client has a response", |view| view.clients().has_response)
        .run()
        .unwrap();
    assert!(explored.violation.is_none(), "{explored:?}");
    assert_eq!(explored.doubts(), ["a request to the unknown node n9 was never delivered"]);
    // One state before the request and one after it. The node ignores its own message.
    assert_eq!(explored.counts.states, 2);
}

#[test]
fn inspecting_messages_disables_reduction() {
    let count_states = |explorer: Explorer<MaxGossip, Numbers>| {
        let explored = explorer.run().unwrap();
        assert!(explored.holds(), "{explored:?}");
        explored.counts.states
    };
    let reduced = count_states(converging(2, &[1, 2]));
    let unreduced = count_states(inspecting(2));
    assert!(2 * reduced < unreduced, "{reduced} {unreduced}");
}

#[test]
fn incomplete_search_reports_verified_depth() {
    let explored = inspecting(2).with_states_max(20).run().unwrap();
    assert_eq!(explored.stop_reason, StopReason::StatesMax);
    let steps = explored.steps_held;
    assert!(steps > 0 && steps < inspecting(2).run().unwrap().counts.depth);
    let expected = format!(
        "the search ended at the limit of 20 states: every run of up to {steps} steps holds"
    );
    assert_eq!(explored.doubts()[0], expected);
}

#[test]
fn fifo_network_has_fewer_states_than_unordered() {
    let states = |network| {
        // `Everlasting` never removes a message, so the property cannot require an empty network.
        let explored = converging(2, &[1, 2]).with_network(network);
        let explored =
            explored.always("messages are inspected", |view| view.messages().count() < 99);
        let explored = explored.run().unwrap();
        (explored.holds(), explored.counts.states)
    };
    let (fifo, unordered) = (states(Network::Fifo), states(Network::Unordered));
    assert!(fifo.0 && unordered.0 && fifo.1 < unordered.1, "{fifo:?} {unordered:?}");
    assert!(states(Network::Everlasting).0);
}

/// Violates the `Process` contract in the way that its configuration selects.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Faulty(&'static str);

impl Process for Faulty {
    type Message = ();
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, _: Input<Self>, cx: &mut Context<'_, Self>) {
        if self.0 == "token" {
            let token = Token(1);
            cx.forward(Effect::Persist { token, record: () });
            cx.forward(Effect::Persist { token, record: () });
        }
    }

    fn deadline(&self) -> Option<Time> {
        (self.0 == "deadline").then_some(Time::ZERO)
    }
}

impl Recover for Faulty {
    type Config = &'static str;
    type Error = core::fmt::Error;

    fn recover(fault: &&'static str, _: Vec<Stored<()>>) -> Result<Self, core::fmt::Error> {
        (*fault != "configuration").then_some(Self(fault)).ok_or(core::fmt::Error)
    }
}

#[test]
fn invalid_model_returns_specific_error() {
    let node = NodeId(4);
    let explore = |nodes: &[NodeId], fault| {
        Explorer::<Faulty, _>::new(nodes.iter().copied(), |_| fault, ()).run().unwrap_err()
    };
    assert_eq!(explore(&[], ""), ExploreError::NoNodes);
    assert_eq!(explore(&[node, NodeId(1), node], ""), ExploreError::SameName { node });
    let error = GateError::TokenTaken { token: Token(1), newest: Token(1) };
    assert_eq!(explore(&[node], "token"), ExploreError::Contract { node, error });
    assert!(
        matches!(explore(&[node], "deadline"), ExploreError::Restless { wakes, .. } if wakes > 1)
    );
    let rejected = explore(&[node], "configuration").to_string();
    assert!(rejected.starts_with("n4 does not recover: "), "{rejected}");
}
