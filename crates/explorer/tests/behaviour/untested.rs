//! Models that do not test what they ask for: each is an error or inconclusive.

use explorer::{ExploreError, Explorer, Network, Requests};
use transport::{Context, Input, NodeId, Process};

/// Sends each request to node 1, which counts it. It has no timer, and at most an event at its start.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Node {
    greets: bool,
    count: u8,
}

impl Process for Node {
    process_items! {}

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start if self.greets => cx.emit(()),
            Input::Request(()) => cx.send(NodeId(1), ()),
            Input::Message { .. } => self.count += 1,
            _ => {}
        }
    }
}

recover!(Node, bool, |&greets, _| Self { greets, count: 0 });

type Model = Explorer<Node, Requests<()>>;

fn cluster(greets: bool, requests: usize) -> Model {
    Explorer::new([0, 1].map(NodeId), |_| greets, Requests::new(vec![(NodeId(0), ()); requests]))
}

fn counting(requests: usize) -> Model {
    let model = cluster(false, requests);
    model.always("at most one", |view| view.nodes().all(|(_, node)| node.count <= 1))
}

#[track_caller]
fn assert_doubt(model: Model, doubt: &str) {
    let explored = model.run().unwrap();
    assert!(explored.to_string().starts_with("unknown"), "{explored}");
    assert_eq!(explored.doubts(), [doubt]);
}

#[test]
fn model_without_property_is_inconclusive() {
    assert_doubt(cluster(false, 1), "the model has no property");
    assert!(counting(1).run().unwrap().holds());
}

#[test]
fn event_property_without_event_is_inconclusive() {
    let model = counting(1).every_event("false", |_, _, ()| false);
    assert_doubt(model, "not checked, because no event was emitted: false");
}

#[test]
fn event_of_first_step_is_checked() {
    let explore = |holds| cluster(true, 1).every_event("fixed", move |_, _, ()| holds).run();
    assert!(explore(false).unwrap().violation.unwrap().way.is_empty());
    assert!(explore(true).unwrap().holds());
}

#[test]
fn fault_without_occasion_is_inconclusive() {
    let no_timer = "timeouts were requested, but no node that may time out set a timer";
    assert_doubt(counting(1).with_wakes(1), no_timer);
    assert_doubt(counting(1).with_wakes_only_at([NodeId(0)]), no_timer);

    let no_message = "losses or duplicates were requested, but no message was sent";
    assert_doubt(counting(0).with_losses(1), no_message);
    assert_doubt(counting(0).with_repeats(1), no_message);
    assert!(counting(1).with_losses(1).run().unwrap().holds());
}

#[test]
fn impossible_fault_is_an_error() {
    let everlasting = || cluster(false, 0).with_network(Network::Everlasting).with_losses(1);
    let models = [
        ("with_repeats", counting(1).with_network(Network::Fifo).with_repeats(1)),
        ("with_losses", everlasting().at_rest("true", |_| true)),
        ("with_crashes_only_at", counting(1).with_crashes_only_at([NodeId(0)])),
        ("with_crashes_only_at", counting(1).with_crashes(1).with_crashes_only_at([])),
        ("with_wakes_only_at", counting(1).with_wakes(0).with_wakes_only_at([NodeId(0)])),
        ("with_wakes_only_at", counting(1).with_wakes_only_at([])),
    ];
    for (expected, model) in models {
        let error = model.run().unwrap_err();
        assert!(
            matches!(error, ExploreError::ImpossibleFault { option, .. } if option == expected),
            "{error}"
        );
    }
    assert!(everlasting().run().is_ok(), "a message that never arrives is a loss");
}

#[test]
fn fault_at_unknown_node_is_an_error() {
    let node = NodeId(7);
    let crashing = counting(1).with_crashes(1).with_crashes_only_at([NodeId(0), node]);
    for model in [crashing, counting(1).with_wakes_only_at([node])] {
        assert_eq!(model.run().unwrap_err(), ExploreError::Stranger { node });
    }
}
