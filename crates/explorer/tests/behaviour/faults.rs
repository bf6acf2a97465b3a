//! Slow disks, crashes, timeouts and duplicates: each exposes a process that mishandles it.

use core::convert::Infallible;
use core::time::Duration;

use explorer::{Cause, Explored, Explorer, Requests, View};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

/// Counts requests, and says how many there were.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Counter {
    config: Config,
    count: u64,
    /// When it tells its client the count, if it has to.
    reminder: Option<Time>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Config {
    answers_early: bool,
    answers_late: bool,
    /// Passes each request on to another node.
    forwards: bool,
    /// Counts each request twice, in two records.
    doubles: bool,
}

const SOUND: Config =
    Config { answers_early: false, answers_late: false, forwards: false, doubles: false };

impl Process for Counter {
    type Message = ();
    type Request = ();
    type Event = u64;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) if self.config.forwards => cx.send(NodeId(1), ()),
            Input::Request(()) | Input::Message { .. } => {
                for _ in 0..=u8::from(self.config.doubles) {
                    self.count += 1;
                    cx.persist(());
                }
                if self.config.answers_late {
                    self.reminder = Some(cx.now() + Duration::from_secs(1));
                } else if self.config.answers_early {
                    cx.emit_early(self.count);
                } else {
                    cx.emit(self.count);
                }
            }
            Input::Wake => {
                self.reminder = None;
                cx.emit(self.count);
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.reminder
    }
}

impl Recover for Counter {
    type Config = Config;
    type Error = Infallible;

    fn recover(config: &Config, records: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { config: *config, count: records.len() as u64, reminder: None })
    }
}

/// The greatest number that a client has heard.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Memory {
    requests: Requests<()>,
    greatest: u64,
}

impl explorer::Clients<Counter> for Memory {
    fn offers(&self) -> Vec<(NodeId, ())> {
        self.requests.open().to_vec()
    }

    fn asked(&mut self, place: usize) {
        explorer::Clients::<Counter>::asked(&mut self.requests, place);
    }

    fn heard(&mut self, _: NodeId, count: &u64) {
        self.greatest = self.greatest.max(*count);
    }
}

type Setup = fn(Explorer<Counter, Memory>) -> Explorer<Counter, Memory>;

fn memory() -> Memory {
    Memory { requests: Requests::new([(NodeId(0), ()), (NodeId(0), ())]), greatest: 0 }
}

fn remembers(view: &View<'_, Counter, Memory>) -> bool {
    view.nodes().map(|(_, node)| node.count).sum::<u64>() >= view.clients().greatest
}

fn explore(config: Config, setup: Setup) -> Explored<Counter> {
    let nodes = [0, 1].map(NodeId);
    let explorer = Explorer::new(nodes, |_| config, memory())
        .always("no node forgets what it told", remembers)
        .always("nothing is counted twice", |view| {
            let open = view.clients().requests.open().len() as u64;
            view.nodes().map(|(_, node)| node.count).sum::<u64>() <= 2 - open
        });
    setup(explorer).run().unwrap()
}

const CRASHES: Setup = |explorer| explorer.with_slow_disks().with_crashes(2);

#[test]
fn a_crash_before_the_sync_finds_an_answer_that_came_too_early() {
    assert!(explore(SOUND, CRASHES).holds());
    let early = Config { answers_early: true, ..SOUND };
    assert!(explore(early, |explorer| explorer.with_crashes(2)).holds(), "the disks are fast");
    assert!(explore(early, Explorer::with_slow_disks).holds(), "no node crashes");
    let violation = explore(early, CRASHES).violation.unwrap();
    assert_eq!(violation.rule, "no node forgets what it told");
    assert!(matches!(violation.way[1].cause, Cause::Crashed { lost: 1, .. }));
    assert_eq!(violation.way.len(), 2);
}

#[test]
fn crashes_can_be_limited_to_some_nodes() {
    let early = Config { answers_early: true, ..SOUND };
    let at = |node: u32| {
        let explorer = Explorer::<Counter, _>::new([0, 1].map(NodeId), |_| early, memory());
        let explorer = explorer.with_slow_disks().with_crashes(2);
        let explorer = explorer.with_crashes_only_at([NodeId(node)]);
        explorer.always("no node forgets what it told", remembers).run().unwrap()
    };
    assert!(at(0).violation.is_some() && at(1).holds());
}

#[test]
fn a_message_that_arrives_twice_finds_a_request_that_counts_twice() {
    let forwards = Config { forwards: true, ..SOUND };
    assert!(explore(forwards, |explorer| explorer).holds());
    let violation = explore(forwards, |explorer| explorer.with_repeats(1)).violation.unwrap();
    assert_eq!(violation.rule, "nothing is counted twice");
    assert!(matches!(violation.way[1].cause, Cause::Repeated(_)));
}

#[test]
fn a_timer_runs_out_as_often_as_allowed() {
    let late = Config { answers_late: true, ..SOUND };
    let hears = |count: u64, wakes: u8, node: u32| {
        let explorer = Explorer::<Counter, _>::new([NodeId(0)], |_| late, memory())
            .with_wakes_only_at([NodeId(node)]);
        let explorer =
            explorer.sometimes("it hears the count", move |view| view.clients().greatest == count);
        explorer.with_wakes(wakes).run().unwrap().holds()
    };
    assert!(!hears(1, 0, 0) && hears(1, 1, 0) && hears(2, 1, 0));
    assert!(!hears(1, 1, 1), "another node");
}

#[test]
fn a_crash_keeps_every_first_part_of_the_records() {
    let doubles = Config { doubles: true, ..SOUND };
    let requests = Requests::new([(NodeId(0), ())]);
    let mut explorer = Explorer::<Counter, _>::new([NodeId(0)], |_| doubles, requests)
        .with_slow_disks()
        .with_crashes(1);
    for left in 0..=2 {
        explorer = explorer.sometimes(format!("{left} records are left"), move |view| {
            let is_asked = view.clients().open().is_empty();
            is_asked && view.nodes().all(|(_, node)| node.count == left)
        });
    }
    let explored = explorer.run().unwrap();
    assert!(explored.holds(), "{explored:?}");
}

#[test]
fn a_fault_that_changes_nothing_is_no_new_state() {
    let explorer = Explorer::<Counter, _>::new([NodeId(0)], |_| SOUND, ()).with_crashes(3);
    assert_eq!(explorer.run().unwrap().counts.states, 1);
}
