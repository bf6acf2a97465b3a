//! A node that stops or fails completes its open requests and notifies the application. See
//! hashicorp/raft#504.

use raft_core::{Index, Raft};
use replica::{Config, Machine, Plan, Request};
use runtime::{Error, Refused};
use transport::{FinalEvent, RequestId, RequestOutcome, Time};

use crate::served::{Harness, Node, raft, roles, wait};

const WAITS: u64 = 0;
const PANICS: u64 = 13;

#[derive(Clone, Debug)]
struct Fragile;

impl Machine for Fragile {
    type Request = u64;
    type Command = u64;
    type Reply = ();

    fn plan(&self, number: &u64, _: Time, _: &Raft<u64>) -> Plan<Self> {
        if *number == WAITS { Plan::Wait } else { Plan::Write(*number) }
    }
    fn apply(&mut self, _: Index, number: &u64) -> Option<()> {
        assert!(*number != PANICS, "an unlucky number");
        Some(())
    }
    fn read(&self, _: &u64) {}
    fn snapshot(&self) -> Vec<u64> {
        Vec::new()
    }
    fn clear(&mut self) {}
}

fn config(id: u32, voters: &[u32]) -> Config<Fragile> {
    Config::new(raft(id, voters), Fragile).request_timeout(crate::served::TIMEOUT)
}

fn submit(node: &Node<Fragile>, ops: &[u64]) {
    for (id, &op) in (1..).map(RequestId).zip(ops) {
        node.runtime.request(Request { id, ask: op }).unwrap();
    }
}

/// The final events of a node that has exited.
fn outcomes(node: &Node<Fragile>) -> Vec<(u64, RequestOutcome<()>)> {
    node.events.iter().filter_map(|event| Some((event.ends()?.0, event.outcome()?))).collect()
}

#[test]
fn stop_completes_requests_with_correct_outcome() {
    let harness = Harness::new();
    let nodes = harness.start([1, 2].map(|id| config(id, &[1, 2])), &[]);
    let [leader, follower] = roles(&nodes, &1);

    // Block the follower's thread, so that the write cannot commit.
    let (release, held) = std::sync::mpsc::channel::<()>();
    let (holds, is_held) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        let runtime = &follower.runtime;
        scope.spawn(|| runtime.inspect(move |_| holds.send(()).is_ok() && held.recv().is_ok()));
        is_held.recv().unwrap();
        submit(leader, &[WAITS, 1]);
        wait(|| leader.runtime.inspect(|node| node.open_len()) == Some(2));
        leader.runtime.stop().unwrap();
        drop(release);
    });

    assert_eq!(outcomes(leader), [(1, RequestOutcome::NotExecuted), (2, RequestOutcome::Unknown)]);
    let late = Request { id: RequestId(3), ask: 1 };
    assert_eq!(leader.runtime.request(late.clone()), Err(Refused::Stopped(late)));
}

#[test]
fn stop_rejects_queued_requests() {
    let harness = Harness::new();
    let [node] = harness.start([config(1, &[1, 2])], &[]);
    submit(&node, &[1, 2]);
    node.runtime.stop().unwrap();
    assert_eq!(
        outcomes(&node),
        [(1, RequestOutcome::NotExecuted), (2, RequestOutcome::NotExecuted)]
    );
}

#[test]
fn panic_completes_requests_and_reports_exit() {
    let harness = Harness::new();
    let [node] = harness.start([config(1, &[1])], &[]);
    submit(&node, &[PANICS]);
    assert_eq!(node.exit(), Error::Panicked { reason: "an unlucky number".into() });
    assert_eq!(outcomes(&node), [(1, RequestOutcome::Unknown)]);
}
