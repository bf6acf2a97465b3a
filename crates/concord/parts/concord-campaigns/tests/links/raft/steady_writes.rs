//! A follower returns from an outage while clients write, and while all nodes take snapshots.

use std::mem;
use std::time::Duration;

use raft_core::status::PeerState;
use raft_core::{Config, Index, Raft, Request, Role};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

use super::node::{Row, message_bytes};
use super::{FIRST_LEADER, LAGGING, MB, Verdict};

const IDS: [NodeId; 3] = [LAGGING, FIRST_LEADER, NodeId(2)];
const ROW_BYTES: usize = 50_000;
const KEPT_BYTES: usize = 16 << 20;
const IN_FLIGHT_BYTES: usize = 64 << 20;
const LOAD_PERCENT: u32 = 80;

#[derive(Clone, Copy, Debug)]
struct Case {
    shape: Shape,
    /// The heartbeat interval and the election timeout, in milliseconds.
    timeouts: [u64; 2],
    state_bytes: usize,
    /// The size of one command of a snapshot.
    key_bytes: usize,
    /// The growth of the log that makes a snapshot due.
    interval_bytes: usize,
}

impl Case {
    fn start(self) -> Network<Raft<Row>> {
        let [heartbeat, election] = self.timeouts.map(Duration::from_millis);
        // Each row is an append, and a long link holds more than the default window of those.
        let is_long = self.shape.latency > Duration::from_millis(20);
        let appends_max = if is_long { 256 } else { 64 };
        let config = |id| {
            Config::new(id, IDS)
                .unwrap()
                .appends_in_flight_max(appends_max)
                .unwrap()
                .timeouts(heartbeat, election)
                .unwrap()
        };
        let mut cluster = Cluster::new(IDS, config).start().unwrap();
        cluster.crash(LAGGING, 0).unwrap();
        cluster.wake(FIRST_LEADER).unwrap();
        cluster.deliver_all().unwrap();
        Network::on_links(cluster, self.shape, message_bytes)
    }

    /// Proposes one row, waits until the next is due, and takes the snapshots that are due.
    fn write(self, links: &mut Network<Raft<Row>>) {
        let id = RequestId(0);
        links.request(FIRST_LEADER, Request::Propose { id, command: Row(ROW_BYTES) }).unwrap();
        let copies = if self.shape.sharing == Sharing::Sender { 2 } else { 1 };
        links.run_for(self.shape.time_for(copies * ROW_BYTES) * 100 / LOAD_PERCENT);

        for node in IDS {
            links.take_events(node);
            let Some(raft) = links.process(node) else { continue };
            let index = raft.applied();
            let covered = raft.snapshot().map_or(Index(0), |it| it.position().index);
            if index.0 >= covered.0 + (self.interval_bytes / ROW_BYTES) as u64 {
                let commands = vec![Row(self.key_bytes); self.state_bytes / self.key_bytes];
                links
                    .request(node, Request::Snapshot { id, index, commands, is_last: true })
                    .unwrap();
            }
        }
    }

    fn catches_up(self) -> Verdict {
        // The follower returns shortly before a snapshot, so its first one is as old as possible.
        let mut links = self.start();
        let outage_bytes =
            (2 * KEPT_BYTES).next_multiple_of(self.interval_bytes) + self.interval_bytes;
        (10..outage_bytes / ROW_BYTES).for_each(|_| self.write(&mut links));
        links.start_again(LAGGING);

        // The backlog shrinks by a quarter of what is written.
        let backlog_bytes = 2 * self.state_bytes + self.interval_bytes + IN_FLIGHT_BYTES;
        let mut snapshot = None;
        for _ in 0..5 * backlog_bytes / ROW_BYTES {
            self.write(&mut links);
            let leader = links.running(FIRST_LEADER).unwrap();
            if leader.role() != Role::Leader {
                return Err("the leader was deposed".to_owned());
            }

            let status = leader.status();
            let retained = status.snapshot.unwrap().index.0 - status.first.previous().0;
            let has_compacted = mem::replace(&mut snapshot, status.snapshot) != status.snapshot;
            let is_streaming = status.peers[0].state == PeerState::Streaming;
            if has_compacted
                && is_streaming
                && retained as usize * ROW_BYTES > self.state_bytes + KEPT_BYTES
            {
                return Err(format!("{retained} entries are retained"));
            }
            if links.running(LAGGING).unwrap().log().last().index >= leader.commit_index() {
                return Ok(());
            }
        }
        Err("the follower still lags".to_owned())
    }
}

#[test]
fn follower_catches_up_under_steady_writes() {
    // The defaults of `raft-core` and `service`, and those of the server.
    const TIMEOUTS: [[u64; 2]; 2] = [[30, 150], [50, 500]];

    let mut failures = Vec::new();
    // On a slower shared link, the first chunk deposes a leader.
    let separate = [5, 20, 50, 100, 200, 400].map(|rate| Shape::new(Sharing::Separate, rate));
    for shape in separate.into_iter().chain([Shape::new(Sharing::Sender, 100)]) {
        for latency in [1, 20].map(Duration::from_millis) {
            let shape = Shape { latency, ..shape };
            for timeouts in TIMEOUTS {
                for megabytes in [[1, 64], [30, 30], [100, 100], [100, 10], [500, 500]] {
                    let [state_bytes, interval_bytes] = megabytes.map(|it| it * MB);
                    let case =
                        Case { shape, timeouts, state_bytes, key_bytes: ROW_BYTES, interval_bytes };
                    failures.extend(case.catches_up().err().map(|it| format!("{case:?}: {it}")));
                }
            }
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// Four chunks per round trip are slower than these writes.
#[test]
fn follower_catches_up_on_long_fast_link() {
    for latency in [55, 75].map(Duration::from_millis) {
        for interval_bytes in [30 * MB, 500 * MB, 570 * MB] {
            let shape = Shape { latency, ..Shape::new(Sharing::Separate, 400) };
            let case = Case {
                shape,
                timeouts: [50, 500],
                state_bytes: 500 * MB,
                key_bytes: ROW_BYTES,
                interval_bytes,
            };
            assert_eq!(case.catches_up(), Ok(()), "{case:?}");
        }
    }
}

#[test]
fn distant_follower_catches_up_with_small_keys() {
    for rate in [20, 100, 200, 400] {
        let shape =
            Shape { latency: Duration::from_millis(20), ..Shape::new(Sharing::Separate, rate) };
        let state_bytes = 100 * MB;
        let case = Case {
            shape,
            timeouts: [50, 500],
            state_bytes,
            key_bytes: 100,
            interval_bytes: state_bytes,
        };
        assert_eq!(case.catches_up(), Ok(()), "{case:?}");
    }
}
