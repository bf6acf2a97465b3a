//! A machine that knows nothing of long steps, on sockets: slow commands and reads, and commands that fail.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::{Index, Raft};
use replica::{Config, Event, Machine, Plan, Request};
use runtime::{Error, Notice, Unavailable};
use transport::{Ends, RequestId, Time};

use crate::served::{Node, PATIENCE, Site, raft, roles, wait};

/// A request from this number on is a read. The rest of the number is the milliseconds that it takes.
const READ: u64 = 1 << 20;
const PANICS: u64 = READ - 1;
/// Work that takes until it is released.
const HANGS: u64 = READ - 2;
/// Work that the watchdog notices, even if a busy machine delays it.
const SLOW: u64 = 2_000;

#[derive(Clone, Debug, Default)]
struct Sleeper {
    is_released: Arc<AtomicBool>,
    /// The index of the last command that was begun.
    begun: Arc<Mutex<u64>>,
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

    fn plan(&self, &ask: &u64, _: Time, _: &Raft<u64>) -> Plan<Self> {
        if ask >= READ { Plan::Read } else { Plan::Write(ask) }
    }
    fn apply(&mut self, index: Index, &command: &u64) -> Option<()> {
        *self.begun.lock().unwrap() = index.0;
        self.work(command);
        Some(())
    }
    fn read(&self, ask: &u64) {
        self.work(ask - READ);
    }
    fn snapshot(&self) -> Vec<u64> {
        Vec::new()
    }
    fn clear(&mut self) {}
}

/// The election timeout leaves room for a loaded machine.
fn config(id: u32, voters: &[u32], machine: &Sleeper) -> Config<Sleeper> {
    let timeout = Duration::from_millis(if voters.len() > 1 { 1_000 } else { 50 });
    Config::new(raft(id, voters).election_timeout(timeout).unwrap(), machine.clone())
}

fn submit(node: &Node<Sleeper>, asks: &[u64]) {
    for (id, &ask) in (1..).zip(asks) {
        node.runtime.request(Request { id: RequestId(id), ask }).unwrap();
    }
}

fn next_is_done(node: &Node<Sleeper>) -> bool {
    let mut events = std::iter::repeat_with(|| node.events.recv_timeout(PATIENCE).unwrap());
    matches!(events.find(|event| event.ends().is_some()), Some(Event::Done { .. }))
}

fn term(node: &Node<Sleeper>) -> u64 {
    node.runtime.inspect(|node| node.raft().term().0).unwrap()
}

fn warning(node: &Node<Sleeper>, kind: &str) -> String {
    loop {
        match node.notices.recv_timeout(PATIENCE).expect(kind) {
            Notice::Warning(warning) if warning.kind == kind => return warning.message,
            _ => {}
        }
    }
}

#[test]
fn a_slow_command_causes_no_election_and_other_clients_wait() {
    let (site, machine) = (Site::new(), Sleeper::default());
    let config = |id| config(id, &[1, 2, 3], &machine).patience(Duration::from_secs(2));
    let nodes = site.start([1, 2, 3].map(config), &[]);
    let [leader, follower] = roles(&nodes, &0);
    let before = term(leader);
    submit(leader, &[HANGS]);
    warning(leader, "long-step");
    assert_eq!(leader.runtime.inspect_within(Duration::ZERO, |_| ()), Err(Unavailable::Busy));

    // The step outlasts the election timeout and the patience of this request.
    submit(follower, &[0]);
    std::thread::sleep(Duration::from_millis(2_500));
    machine.is_released.store(true, Ordering::Relaxed);
    assert!(next_is_done(follower));
    assert!(next_is_done(leader));
    assert_eq!(nodes.each_ref().map(term), [before; 3]);
}

/// Whether all requests are answered while the last one, which shares a batch or a read round with them, holds the node.
fn is_answered_before_the_next(asks: &[u64]) -> bool {
    let (site, machine) = (Site::new(), Sleeper::default());
    let [node] = site.start([config(1, &[1], &machine)], &[]);
    node.done(&0);
    // The requests gather while the loop is held.
    let (release, held) = std::sync::mpsc::channel::<()>();
    let _ = node.runtime.inspect_within(Duration::ZERO, move |_| held.recv());
    submit(&node, asks);
    drop(release);
    let events = std::iter::from_fn(|| node.events.recv_timeout(PATIENCE / 2).ok());
    let done = events.filter(|it| matches!(it, Event::Done { .. })).take(asks.len() - 1).count();
    machine.is_released.store(true, Ordering::Relaxed);
    done == asks.len() - 1
}

#[test]
fn the_limit_holds_for_each_command_of_a_batch() {
    assert!(is_answered_before_the_next(&[SLOW, HANGS]));
}

#[test]
fn the_limit_holds_for_each_read_of_a_round() {
    // The first read has a round of its own.
    assert!(is_answered_before_the_next(&[READ, READ + SLOW, READ + HANGS]));
}

#[test]
fn an_entry_that_hangs_is_named_and_the_node_is_stuck_at_the_limit() {
    const STEP_LIMIT: Duration = Duration::from_secs(4);
    let (site, machine) = (Site::with_step_limit(STEP_LIMIT), Sleeper::default());
    let [node] = site.start([config(1, &[1], &machine)], &[]);
    submit(&node, &[HANGS]);
    let text = warning(&node, "step-beyond-limit");
    let (limit, index) = (STEP_LIMIT.as_secs(), machine.begun.lock().unwrap().to_string());
    assert!(text.contains(&format!("{limit} s, applying log entry {index}:")), "{text}");
    assert_eq!(node.runtime.status_within(Duration::ZERO), Err(Unavailable::Stuck));
    machine.is_released.store(true, Ordering::Relaxed);
    assert!(next_is_done(&node));
}

#[test]
fn an_entry_that_panics_is_named_also_when_the_log_is_replayed() {
    let (site, machine) = (Site::new(), Sleeper::default());
    for run in 0..2 {
        let [node] = site.start([config(1, &[1], &machine)], &[]);
        if run == 0 {
            submit(&node, &[0, 0, PANICS, 0]);
        }
        assert_eq!(warning(&node, "entry-failed"), "applying log entry 4 failed: out of order");
        assert_eq!(node.exit(), Error::Panicked { reason: "out of order".into() });
        assert_eq!((node.runtime.applying(), *machine.begun.lock().unwrap()), (Some(4), 4));
    }
}

#[test]
fn an_entry_during_whose_replay_a_node_was_killed_is_named_at_the_next_start() {
    let (site, machine) = (Site::new(), Sleeper::default());
    let start = || site.start([config(1, &[1], &machine)], &[]);
    let file = site.directory(1).join("applying");
    machine.is_released.store(true, Ordering::Relaxed);
    start()[0].done(&HANGS);
    machine.is_released.store(false, Ordering::Relaxed);
    let [node] = start();
    wait(|| std::fs::read_to_string(&file).is_ok_and(|text| text.trim() == "2"));
    // What a kill would leave at this moment.
    let left = std::fs::read(&file).unwrap();
    machine.is_released.store(true, Ordering::Relaxed);
    node.done(&0);
    assert!(!file.exists(), "the replay is over");
    drop(node);
    std::fs::write(&file, left).unwrap();
    let [node] = start();
    assert_eq!(
        warning(&node, "entry-aborted"),
        "the previous run exited while it applied log entry 2"
    );
}
