//! Slow, hanging and panicking commands on `runtime`, with a state machine that has no special
//! support for long steps.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::{Index, Raft};
use replica::{Config, Event, Machine, Plan, Request};
use runtime::{Error, Notice, Unavailable};
use transport::{FinalEvent, RequestId, Time};

use crate::served::{Harness, Node, TIMEOUT, raft, roles, wait};

/// A request is a duration in milliseconds. Adding `READ` makes it a read instead of a write.
const READ: u64 = 1 << 20;
const PANICS: u64 = READ - 1;
/// A request that blocks until the test releases it.
const HANGS: u64 = READ - 2;
/// A duration that the watchdog detects even on a loaded test host.
const SLOW: u64 = 2_000;

#[derive(Clone, Debug, Default)]
struct Sleeper {
    is_released: Arc<AtomicBool>,
    /// The index of the last command that was begun.
    begun: Arc<Mutex<u64>>,
    plans: Arc<AtomicUsize>,
}

impl Sleeper {
    fn work(&self, work: u64) {
        match work {
            PANICS => panic!("out of order"),
            HANGS => wait(|| self.is_released.load(Ordering::Relaxed)),
            ms => std::thread::sleep(Duration::from_millis(ms)),
        }
    }
}

impl Machine for Sleeper {
    type Request = u64;
    type Command = u64;
    type Reply = ();

    fn plan(&self, &op: &u64, _: Time, _: &Raft<u64>) -> Plan<Self> {
        self.plans.fetch_add(1, Ordering::Relaxed);
        if op >= READ { Plan::Read } else { Plan::Write(op) }
    }
    fn apply(&mut self, index: Index, &command: &u64) -> Option<()> {
        *self.begun.lock().unwrap() = index.0;
        self.work(command);
        Some(())
    }
    fn read(&self, op: &u64) {
        self.work(op - READ);
    }
    fn snapshot(&self) -> Vec<u64> {
        Vec::new()
    }
    fn clear(&mut self) {}
}

/// The election timeout tolerates a loaded test host.
fn config(id: u32, voters: &[u32], machine: &Sleeper) -> Config<Sleeper> {
    let timeout = Duration::from_millis(if voters.len() > 1 { 1_000 } else { 50 });
    Config::new(raft(id, voters).election_timeout(timeout).unwrap(), machine.clone())
}

fn submit(node: &Node<Sleeper>, ops: &[u64]) {
    for (id, &op) in (1..).zip(ops) {
        node.runtime.request(Request { id: RequestId(id), ask: op }).unwrap();
    }
}

fn next_is_done(node: &Node<Sleeper>) -> bool {
    let mut events = std::iter::repeat_with(|| node.events.recv_timeout(TIMEOUT).unwrap());
    matches!(events.find(|event| event.ends().is_some()), Some(Event::Done { .. }))
}

fn term(node: &Node<Sleeper>) -> u64 {
    node.runtime.inspect(|node| node.raft().term().0).unwrap()
}

fn warning(node: &Node<Sleeper>, kind: &str) -> String {
    loop {
        match node.notices.recv_timeout(TIMEOUT).expect(kind) {
            Notice::Warning(warning) if warning.kind == kind => return warning.message,
            _ => {}
        }
    }
}

#[test]
fn slow_command_causes_no_election_or_timeout() {
    let (harness, machine) = (Harness::new(), Sleeper::default());
    let config = |id| config(id, &[1, 2, 3], &machine).request_timeout(Duration::from_secs(2));
    let nodes = harness.start([1, 2, 3].map(config), &[]);
    let [leader, follower] = roles(&nodes, &0);
    let before = term(leader);
    submit(leader, &[HANGS]);
    warning(leader, "long-step");
    assert_eq!(leader.runtime.inspect_within(Duration::ZERO, |_| ()), Err(Unavailable::Busy));

    // The step outlasts the election timeout and this request's timeout.
    submit(follower, &[0]);
    std::thread::sleep(Duration::from_millis(2_500));
    machine.is_released.store(true, Ordering::Relaxed);
    assert!(next_is_done(follower));
    assert!(next_is_done(leader));
    assert_eq!(nodes.each_ref().map(term), [before; 3]);
}

#[test]
fn one_slow_command_does_not_limit_the_others() {
    let (harness, machine) = (Harness::new(), Sleeper::default());
    let config = config(1, &[1], &machine).request_timeout(Duration::from_secs(20));
    let [node] = harness.start([config], &[]);
    node.done(&0);

    let run_batch = |ops: &[u64]| {
        // Block the event loop, so that the requests are batched.
        let (release, held) = std::sync::mpsc::channel::<()>();
        let _ = node.runtime.inspect_within(Duration::ZERO, move |_| held.recv());
        submit(&node, ops);
        drop(release);
        assert!(ops.iter().all(|_| next_is_done(&node)));
    };
    run_batch(&[SLOW, 0]);

    // A request that has waited for room is planned twice.
    machine.plans.store(0, Ordering::Relaxed);
    run_batch(&[0; 50]);
    assert_eq!(machine.plans.load(Ordering::Relaxed), 50);
}

/// Whether the earlier requests complete while the last one, which is in the same batch or read
/// round, blocks the node.
fn earlier_requests_complete(ops: &[u64]) -> bool {
    let (harness, machine) = (Harness::new(), Sleeper::default());
    let [node] = harness.start([config(1, &[1], &machine)], &[]);
    node.done(&0);

    // Block the event loop, so that the requests are batched.
    let (release, held) = std::sync::mpsc::channel::<()>();
    let _ = node.runtime.inspect_within(Duration::ZERO, move |_| held.recv());
    submit(&node, ops);
    drop(release);

    let events = std::iter::from_fn(|| node.events.recv_timeout(TIMEOUT / 2).ok());
    let done = events.filter(|it| matches!(it, Event::Done { .. })).take(ops.len() - 1).count();
    machine.is_released.store(true, Ordering::Relaxed);
    done == ops.len() - 1
}

#[test]
fn step_yields_between_commands_of_batch() {
    assert!(earlier_requests_complete(&[SLOW, HANGS]));
}

#[test]
fn step_yields_between_reads_of_round() {
    // The first read starts a round alone. The other two share the next round.
    assert!(earlier_requests_complete(&[READ, READ + SLOW, READ + HANGS]));
}

#[test]
fn hanging_entry_is_reported_at_step_limit() {
    const STEP_LIMIT: Duration = Duration::from_secs(4);
    let (harness, machine) = (Harness::with_step_limit(STEP_LIMIT), Sleeper::default());
    let [node] = harness.start([config(1, &[1], &machine)], &[]);
    submit(&node, &[HANGS]);

    let text = warning(&node, "step-beyond-limit");
    let (limit, index) = (STEP_LIMIT.as_secs(), machine.begun.lock().unwrap().to_string());
    assert!(text.contains(&format!("{limit} s, applying log entry {index}:")), "{text}");
    assert_eq!(node.runtime.status_within(Duration::ZERO), Err(Unavailable::Stuck));
    machine.is_released.store(true, Ordering::Relaxed);
    assert!(next_is_done(&node));
}

#[test]
fn panicking_entry_is_reported_again_on_replay() {
    let (harness, machine) = (Harness::new(), Sleeper::default());
    for run in 0..2 {
        let [node] = harness.start([config(1, &[1], &machine)], &[]);
        if run == 0 {
            submit(&node, &[0, 0, PANICS, 0]);
        }
        assert_eq!(warning(&node, "entry-failed"), "applying log entry 4 failed: out of order");
        assert_eq!(node.exit(), Error::Panicked { reason: "out of order".into() });
        assert_eq!((node.runtime.applying(), *machine.begun.lock().unwrap()), (Some(4), 4));
    }
}

#[test]
fn entry_interrupted_during_replay_is_reported() {
    let (harness, machine) = (Harness::new(), Sleeper::default());
    let start = || harness.start([config(1, &[1], &machine)], &[]);
    let file = harness.directory(1).join("applying");
    machine.is_released.store(true, Ordering::Relaxed);
    start()[0].done(&HANGS);

    machine.is_released.store(false, Ordering::Relaxed);
    let [node] = start();
    wait(|| std::fs::read_to_string(&file).is_ok_and(|text| text.trim() == "2"));

    // Save the file as `kill -9` would leave it.
    let saved = std::fs::read(&file).unwrap();
    machine.is_released.store(true, Ordering::Relaxed);
    node.done(&0);
    assert!(!file.exists(), "the replay is over");
    drop(node);

    std::fs::write(&file, saved).unwrap();
    let [node] = start();
    assert_eq!(
        warning(&node, "entry-aborted"),
        "the previous run exited while it applied log entry 2"
    );
}
