//! Slow disks, crashes, timeouts and duplicates: each exposes a process that mishandles it.

use core::time::Duration;

use explorer::{Cause, Explored, Explorer, Requests, View};
use transport::{Context, Input, NodeId, Process, Time};

/// Counts requests, and responds with the count.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Counter {
    config: Config,
    count: u64,
    /// The deadline of a delayed response, if one is pending.
    respond_at: Option<Time>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Config {
    responds_early: bool,
    responds_late: bool,
    /// Passes each request on to another node.
    forwards: bool,
    /// Counts each request twice, in two records.
    doubles: bool,
}

const CORRECT: Config =
    Config { responds_early: false, responds_late: false, forwards: false, doubles: false };

impl Process for Counter {
    process_items! { Event = u64; deadline = respond_at; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) if self.config.forwards => cx.send(NodeId(1), ()),
            Input::Request(()) | Input::Message { .. } => {
                for _ in 0..=u8::from(self.config.doubles) {
                    self.count += 1;
                    cx.persist(());
                }
                if self.config.responds_late {
                    self.respond_at = Some(cx.now() + Duration::from_secs(1));
                } else if self.config.responds_early {
                    cx.emit_early(self.count);
                } else {
                    cx.emit(self.count);
                }
            }
            Input::Wake => {
                self.respond_at = None;
                cx.emit(self.count);
            }
            _ => {}
        }
    }
}

recover!(Counter, Config, |config, records| Self {
    config: *config,
    count: records.len() as u64,
    respond_at: None
});

/// Clients that track the highest acknowledged count.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Tracker {
    requests: Requests<()>,
    highest: u64,
}

impl explorer::Clients<Counter> for Tracker {
    fn offers(&self) -> Vec<(NodeId, ())> {
        self.requests.open().to_vec()
    }

    fn on_request(&mut self, index: usize) {
        explorer::Clients::<Counter>::on_request(&mut self.requests, index);
    }

    fn on_event(&mut self, _: NodeId, count: &u64) {
        self.highest = self.highest.max(*count);
    }
}

type Setup = fn(Explorer<Counter, Tracker>) -> Explorer<Counter, Tracker>;

fn tracker() -> Tracker {
    Tracker { requests: Requests::new([(NodeId(0), ()), (NodeId(0), ())]), highest: 0 }
}

fn keeps_acknowledged(view: &View<'_, Counter, Tracker>) -> bool {
    view.nodes().map(|(_, node)| node.count).sum::<u64>() >= view.clients().highest
}

fn explore(config: Config, setup: Setup) -> Explored<Counter> {
    let nodes = [0, 1].map(NodeId);
    let explorer = Explorer::new(nodes, |_| config, tracker())
        .always("no acknowledged increment is lost", keeps_acknowledged)
        .always("nothing is counted twice", |view| {
            let open = view.clients().requests.open().len() as u64;
            view.nodes().map(|(_, node)| node.count).sum::<u64>() <= 2 - open
        });
    setup(explorer).run().unwrap()
}

const CRASHES: Setup = |explorer| explorer.with_crashes(2);

#[test]
fn crash_before_fsync_exposes_early_response() {
    assert!(explore(CORRECT, CRASHES).holds());
    let early = Config { responds_early: true, ..CORRECT };
    assert!(explore(early, |explorer| explorer.with_crashes(2).with_fast_disks()).holds());
    assert!(explore(early, Explorer::with_slow_disks).holds(), "no node crashes");
    let violation = explore(early, CRASHES).violation.unwrap();
    assert_eq!(violation.rule, "no acknowledged increment is lost");
    assert!(matches!(violation.way[1].cause, Cause::Crashed { lost: 1, .. }));
    assert_eq!(violation.way.len(), 2);
}

#[test]
fn crash_always_has_slow_disks() {
    let explored = explore(CORRECT, |explorer| explorer.with_crashes(1).with_states_max(4));
    assert!(!explored.holds() && explored.to_string().ends_with("slow disks"), "{explored}");
}

#[test]
fn fsync_is_slow_without_crashes() {
    let model = || {
        Explorer::<Counter, _>::new([NodeId(0)], |_| CORRECT, tracker())
            .always("every count is acknowledged at once", |view| {
                view.nodes().all(|(_, node)| node.count == view.clients().highest)
            })
    };
    assert!(model().run().unwrap().violation.is_some());
    assert!(model().with_fast_disks().run().unwrap().holds());
}

#[test]
fn large_model_without_crashes_prints_fast_disks() {
    const SMALL: Setup = |explorer| explorer.with_states_max(4);
    let explored = explore(CORRECT, SMALL);
    assert!(explored.holds() && explored.to_string().ends_with("fast disks"), "{explored}");
    assert!(!explore(CORRECT, |explorer| SMALL(explorer).with_slow_disks()).holds());
}

#[test]
fn crashes_can_be_limited_to_some_nodes() {
    let early = Config { responds_early: true, ..CORRECT };
    let at = |node: u32| {
        let explorer = Explorer::<Counter, _>::new([0, 1].map(NodeId), |_| early, tracker());
        let explorer = explorer.with_crashes(2);
        let explorer = explorer.with_crashes_only_at([NodeId(node)]);
        explorer.always("no acknowledged increment is lost", keeps_acknowledged).run().unwrap()
    };
    assert!(at(0).violation.is_some() && at(1).holds());
}

#[test]
fn duplicate_message_exposes_double_counting() {
    let forwards = Config { forwards: true, ..CORRECT };
    assert!(explore(forwards, |explorer| explorer).holds());
    let violation = explore(forwards, |explorer| explorer.with_repeats(1)).violation.unwrap();
    assert_eq!(violation.rule, "nothing is counted twice");
    assert!(matches!(violation.way[1].cause, Cause::Repeated(_)));
}

#[test]
fn timeouts_respect_budget_and_node_filter() {
    let late = Config { responds_late: true, ..CORRECT };
    let receives = |count: u64, setup: Setup| {
        let explorer = Explorer::new([0, 1].map(NodeId), |_| late, tracker());
        let explorer = explorer.sometimes("the client receives the count", move |view| {
            view.clients().highest == count
        });
        setup(explorer).run().unwrap().never.is_empty()
    };
    assert!(!receives(1, |explorer| explorer.with_wakes(0)));
    assert!(receives(1, |explorer| explorer.with_wakes_only_at([NodeId(0)])));
    assert!(receives(2, |explorer| explorer.with_wakes(1)));
    assert!(!receives(1, |explorer| explorer.with_wakes_only_at([NodeId(1)])));
}

#[test]
fn crash_explores_every_record_prefix() {
    let doubles = Config { doubles: true, ..CORRECT };
    let requests = Requests::new([(NodeId(0), ())]);
    let mut explorer =
        Explorer::<Counter, _>::new([NodeId(0)], |_| doubles, requests).with_crashes(1);
    for left in 0..=2 {
        explorer = explorer.sometimes(format!("{left} records are left"), move |view| {
            let is_issued = view.clients().open().is_empty();
            is_issued && view.nodes().all(|(_, node)| node.count == left)
        });
    }
    let explored = explorer.run().unwrap();
    assert!(explored.holds(), "{explored:?}");
}

#[test]
fn fault_without_effect_adds_no_state() {
    let explorer = Explorer::<Counter, _>::new([NodeId(0)], |_| CORRECT, ()).with_crashes(3);
    assert_eq!(explorer.run().unwrap().counts.states, 1);
}
