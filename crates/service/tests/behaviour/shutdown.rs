//! A clean stop of an overloaded node, and of a whole cluster.

use std::task::{self, Waker};
use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use service::{Context, Error, Node, Reason, Service};

use crate::nodes::Cluster;

/// Counts its commands, and takes 40 ms for each.
#[derive(Default, Deserialize, Serialize)]
struct Slow(usize);

impl Service for Slow {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, _: String, _: Context) -> usize {
        thread::sleep(Duration::from_millis(40));
        self.0 += 1;
        self.0
    }
}

#[test]
fn started_writes_complete_and_waiting_ones_are_rejected() {
    let cluster = Cluster::new(1);
    let node = Node::<Slow>::start(cluster.config(0)).unwrap();
    node.write_blocking(String::new()).unwrap();

    // The window has room for 63 of them, which take 2.5 s.
    let mut writes: Vec<_> = (0..160).map(|_| Box::pin(node.write("x".repeat(200_000)))).collect();
    for write in &mut writes {
        assert!(write.as_mut().poll(&mut task::Context::from_waker(Waker::noop())).is_pending());
    }
    node.shutdown_blocking().unwrap();

    let results: Vec<_> = writes.into_iter().map(pollster::block_on).collect();
    let rejected = results.iter().filter(|it| **it == Err(Error::NotExecuted(Reason::Overloaded)));
    let (rejected, done) = (rejected.count(), results.iter().flatten().count());
    assert!(rejected > 0 && done + rejected == results.len(), "{results:?}");
    assert_eq!(results.iter().flatten().max(), Some(&(done + 1)));
}

/// In some rounds, the followers stop during the election that the leader's handover has begun.
#[test]
fn leader_does_not_wait_for_stopped_peers() {
    let cluster = Cluster::new(3);
    for _ in 0..4 {
        let nodes = [0, 1, 2].map(|id| Node::<Slow>::start(cluster.config(id)).unwrap());
        nodes.iter().for_each(|node| node.read_blocking(|_| ()).unwrap());

        let start = Instant::now();
        thread::scope(|threads| {
            for node in &nodes {
                threads.spawn(|| node.shutdown_blocking().unwrap());
            }
        });
        assert!(start.elapsed() < Duration::from_secs(2), "it waited for the grace period");
    }
}
