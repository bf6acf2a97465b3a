//! Properties, the ways a search ends, and invalid models.

use core::convert::Infallible;

use explorer::{Clients, Ended, ExploreError, Explorer, Network, Requests};
use transport::{Context, Effect, GateError, Input, NodeId, Process, Recover, Stored, Time, Token};

/// Passes the greatest number on that it has heard of.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Greatest {
    nodes: u32,
    value: u64,
}

impl Process for Greatest {
    type Message = u64;
    type Request = u64;
    type Event = u64;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Message { message: value, .. } | Input::Request(value) = input
            && value > self.value
        {
            self.value = value;
            (0..self.nodes).for_each(|node| cx.send(NodeId(node), value));
            cx.emit(value);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Greatest {
    type Config = u32;
    type Error = Infallible;

    fn recover(&nodes: &u32, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { nodes, value: 0 })
    }
}

type Numbers = Requests<u64>;

fn cluster(nodes: u32, values: &[u64]) -> Explorer<Greatest, Numbers> {
    let requests = (0..).zip(values).map(|(node, value)| (NodeId(node), *value));
    Explorer::new((0..nodes).map(NodeId), |_| nodes, Requests::new(requests))
}

fn greatest(nodes: u32, values: &[u64]) -> Explorer<Greatest, Numbers> {
    cluster(nodes, values).at_rest("all nodes have the greatest number", |view| {
        let mut values = view.nodes().map(|(_, node)| node.value);
        values.all(|value| value == 2)
    })
}

/// As before, with a rule that looks at the messages. So the search has all states of the links.
fn looking(nodes: u32) -> Explorer<Greatest, Numbers> {
    greatest(nodes, &[1, 2]).sometimes("all messages have arrived", |view| {
        view.clients().open().is_empty() && view.messages().count() == 0
    })
}

#[test]
fn a_search_that_ran_to_its_end_says_that_the_rules_hold() {
    let explored = looking(2).run().unwrap();
    assert!(explored.holds(), "{explored:?}");
    assert!(explored.counts.at_rest > 0 && explored.counts.steps > explored.counts.states as u64);
}

#[test]
fn a_lost_message_breaks_a_rule_about_the_end_after_the_fewest_steps() {
    let explored = greatest(2, &[2]).with_losses(1).run().unwrap();
    assert!(!explored.holds() && !explored.is_complete);
    let violation = explored.violation.unwrap();
    let expected = "broken after 2 steps: all nodes have the greatest number
  1. n0 is asked 2
    sends n0 2
    sends n1 2
    tells its client 2
  2. n1 never receives 2 from n0";
    assert_eq!(violation.to_string(), expected);
}

#[test]
fn a_rule_can_be_broken_before_anything_happens() {
    let broken = cluster(1, &[])
        .always("a number is there", |view| view.nodes().any(|(_, node)| node.value > 0));
    let violation = broken.run().unwrap().violation.unwrap();
    assert_eq!((violation.rule.as_str(), violation.way.len()), ("a number is there", 0));
}

#[test]
fn the_view_of_an_event_is_the_state_after_the_step() {
    let explored = cluster(2, &[1, 2])
        .every_event("the client hears the value of its node", |view, node, event| {
            view.process(node).map(|node| node.value) == Some(*event)
        })
        .run()
        .unwrap();
    assert!(explored.holds(), "{explored:?}");
}

#[test]
fn an_event_is_judged_even_if_it_leads_to_a_known_state() {
    for asks_once in [true, false] {
        let clients = Choice { asks_once, has_asked: false };
        let explorer = Explorer::<Echo, _>::new([NodeId(0)], |_| (), clients);
        let explorer = explorer.every_event("no answer is odd", |_, _, event| event % 2 == 0);
        let violation = explorer.run().unwrap().violation.unwrap();
        assert_eq!((violation.way.len(), &violation.way[0].events), (1, &vec![1]));
    }
}

/// Asks for 2 or for 1, once or again and again. What it asked makes no difference to what comes
/// next.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Choice {
    asks_once: bool,
    has_asked: bool,
}

impl Clients<Echo> for Choice {
    fn offers(&self) -> Vec<(NodeId, u64)> {
        let numbers = [2, 1].into_iter().filter(|_| !self.has_asked);
        numbers.map(|number| (NodeId(0), number)).collect()
    }

    fn asked(&mut self, _: usize) {
        self.has_asked = self.asks_once;
    }

    fn heard(&mut self, _: NodeId, _: &u64) {}
}

/// Answers a request with its number, and remembers nothing.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Echo;

impl Process for Echo {
    type Message = ();
    type Request = u64;
    type Event = u64;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(number) = input {
            cx.emit(number);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Echo {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self)
    }
}

#[test]
fn something_that_never_happens_is_named() {
    let explored = greatest(2, &[1, 2])
        .sometimes("both numbers are under way", |view| {
            let under_way = |value| view.messages().any(|letter| letter.message == value);
            under_way(1) && under_way(2)
        })
        .sometimes("a node has 3", |view| view.nodes().any(|(_, node)| node.value == 3))
        .run()
        .unwrap();
    assert!(explored.is_complete && explored.violation.is_none() && !explored.holds());
    assert_eq!(explored.never, ["a node has 3"]);
}

#[test]
fn a_search_that_was_ended_never_says_that_the_rules_hold() {
    let whole = looking(2).run().unwrap().counts;
    for states_max in [1, 2, 20, whole.states - 1] {
        let explored = looking(2).with_states_max(states_max).run().unwrap();
        assert!(!explored.holds() && explored.violation.is_none());
        assert_eq!(explored.counts.states, states_max);
    }
    let explored = looking(2).with_states_max(whole.states).run().unwrap();
    assert!(explored.holds());
    let explored = looking(3).run_while(|counts| counts.states < 4_000).unwrap();
    assert!(!explored.holds() && explored.counts.states >= 4_000);
}

/// A client that asks again as long as it has no answer.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Impatient {
    is_answered: bool,
}

impl Clients<Greatest> for Impatient {
    fn offers(&self) -> Vec<(NodeId, u64)> {
        let stranger = (NodeId(9), 7);
        let mut offers = vec![stranger];
        offers.extend((!self.is_answered).then_some((NodeId(0), 2)));
        offers
    }

    fn asked(&mut self, place: usize) {
        assert_eq!(place, 1, "a stranger was asked");
    }

    fn heard(&mut self, _: NodeId, _: &u64) {
        self.is_answered = true;
    }
}

#[test]
fn clients_decide_by_what_they_heard() {
    let clients = Impatient { is_answered: false };
    let explored = Explorer::<Greatest, _>::new([NodeId(0)], |_| 1, clients)
        .at_rest("the client has its answer", |view| view.clients().is_answered)
        .run()
        .unwrap();
    assert!(explored.holds(), "{explored:?}");
    // Before and after the request. The node ignores its own message.
    assert_eq!(explored.counts.states, 2);
}

#[test]
fn an_ignored_message_leaves_the_link_only_for_rules_that_look_at_messages() {
    let sees = |explorer: Explorer<Greatest, Numbers>| {
        let explored = explorer.run().unwrap();
        assert!(explored.holds(), "{explored:?}");
        explored.counts.states
    };
    let ignoring = sees(greatest(2, &[1, 2]));
    let looking = sees(looking(2));
    assert!(2 * ignoring < looking, "{ignoring} {looking}");
}

#[test]
fn a_search_that_was_ended_says_how_long_the_runs_are_that_hold() {
    let explored = looking(2).with_states_max(20).run().unwrap();
    assert_eq!(explored.ended, Ended::StatesMax);
    let steps = explored.steps_held;
    assert!(steps > 0 && steps < looking(2).run().unwrap().counts.depth);
    let expected = format!(
        "the search ended at the limit of 20 states: every run of up to {steps} steps holds"
    );
    assert_eq!(explored.doubts()[0], expected);
}

#[test]
fn networks_differ_in_what_they_can_do() {
    let states = |network| {
        // With everlasting messages, none is ever gone.
        let explored = greatest(2, &[1, 2]).with_network(network);
        let explored = explored.always("they are read", |view| view.messages().count() < 99);
        let explored = explored.run().unwrap();
        (explored.holds(), explored.counts.states)
    };
    let (fifo, unordered) = (states(Network::Fifo), states(Network::Unordered));
    assert!(fifo.0 && unordered.0 && fifo.1 < unordered.1, "{fifo:?} {unordered:?}");
    assert!(states(Network::Everlasting).0);
}

/// Breaks the contract, in the way that its configuration names.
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
fn a_cluster_that_cannot_be_explored_is_an_error_with_its_reason() {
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
    let refused = explore(&[node], "configuration").to_string();
    assert!(refused.starts_with("n4 does not recover: "), "{refused}");
}
