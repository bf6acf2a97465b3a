//! An unwell minority under steady writes: commits continue, the leader stays within its documented
//! bounds, and each follower catches up once it is healed.

mod node;
mod site;

use std::time::Duration;

use replica::{Config, Event, Request};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId, Time};

use node::Table;
use site::{Site, TICK};

const LEADER: NodeId = NodeId(0);
const ROW_BYTES: usize = 20_000;
const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// A slow disk, link or machine manages a fifth of the writes.
const SLOW_ROW_TIME: Duration = Duration::from_millis(50);

/// The size of a snapshot, and so also the snapshot interval.
const STATE_ROWS: usize = 100;
const KEPT_ROWS: usize = 10;
const TRANSFER_LOG_ROWS: usize = 150;
const APPEND_ROWS: usize = 4;
const OPEN_ROWS: usize = 30;

/// The cap of a compaction, one interval, and what is written during the next snapshot.
const LOG_ROWS_MAX: usize = KEPT_ROWS + TRANSFER_LOG_ROWS + STATE_ROWS + 10;
/// A window of appends, and one of chunks.
const QUEUED_ROWS_MAX: usize = OPEN_ROWS + APPEND_ROWS + 4 * APPEND_ROWS;

/// The second follower falls ill in the middle of the first one's transfer.
const STAGGER: Duration = Duration::from_millis(3_300);
/// By then, over twenty times the cap has been written.
const HEALED: Duration = Duration::from_secs(45);
const END: Duration = Duration::from_secs(50);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    Down,
    Paused,
    RestartLoop,
    SlowDisk,
    SlowApply,
    SlowLink,
    FullDisk,
}

#[derive(Clone, Copy, Debug)]
struct Schedule {
    nodes: u32,
    /// The followers from 1 up to this one have the fault.
    unwell: u32,
    fault: Fault,
    /// Whether they are down until then, and so begin with a snapshot.
    has_outage: bool,
}

impl Schedule {
    fn ids(self) -> impl Iterator<Item = NodeId> + Clone {
        (0..self.nodes).map(NodeId)
    }

    fn fault(self, id: NodeId, now: Time) -> Option<Fault> {
        if id == LEADER || id.0 > self.unwell || now >= Time::ZERO + HEALED {
            None
        } else if now >= Time::ZERO + STAGGER * id.0 {
            Some(self.fault)
        } else {
            self.has_outage.then_some(Fault::Down)
        }
    }

    fn start(self) -> Site {
        let config = |id| {
            let raft = raft_core::Config::new(id, self.ids())
                .and_then(|raft| raft.append_bytes_max(APPEND_ROWS * ROW_BYTES))
                .and_then(|raft| raft.open_bytes_max(OPEN_ROWS * ROW_BYTES))
                .unwrap()
                .kept_bytes_max(KEPT_ROWS * ROW_BYTES)
                .transfer_log_bytes_max(TRANSFER_LOG_ROWS * ROW_BYTES);
            (Config::new(raft, Table::default()).snapshots(1_000, STATE_ROWS * ROW_BYTES), self)
        };
        let mut cluster = Cluster::new(self.ids(), config).start().unwrap();
        cluster.wake(LEADER).unwrap();
        cluster.settle().unwrap();
        Site::new(cluster, self)
    }

    fn check(self) -> Result<(), String> {
        let mut site = self.start();
        let mut writes = 0;
        while site.cluster.now() < Time::ZERO + END {
            writes += 1;
            write(&mut site, RequestId(writes))
                .map_err(|error| format!("write {writes}: {error}"))?;
        }

        for id in self.ids() {
            // The last commit index has not been announced yet.
            let total = site.node(id).replica.machine().total;
            if !(writes - 1..=writes).contains(&total) {
                return Err(format!("{id} has {total} of {writes} writes"));
            }

            let mut outrun =
                site.node(LEADER).warnings.iter().filter(|it| it.kind == "follower-outrun");
            let is_named = outrun.any(|warning| warning.to_string().contains(&format!("{id} ")));
            let is_slow = (1..=self.unwell).contains(&id.0)
                && !matches!(self.fault, Fault::Down | Fault::Paused);
            if is_named != is_slow {
                return Err(format!("{id} is named in a warning: {is_named}"));
            }
        }
        Ok(())
    }
}

/// Makes one write, which must be done before the next is due.
fn write(site: &mut Site, id: RequestId) -> Result<(), String> {
    site.cluster.request(LEADER, Request { id, ask: () }).unwrap();
    for _ in 0..WRITE_INTERVAL.as_millis() / TICK.as_millis() {
        site.tick();
        let log = site.node(LEADER).replica.raft().log();
        let log_rows = (log.last().index.0 - log.base().index.0) as usize;
        let queued_rows = site.queued_rows();
        if log_rows > LOG_ROWS_MAX || queued_rows > QUEUED_ROWS_MAX {
            return Err(format!("the log has {log_rows} rows, and a queue {queued_rows}"));
        }
    }

    let events = site.cluster.take_events(LEADER);
    if events.contains(&Event::Done { id, reply: () }) {
        Ok(())
    } else {
        Err(format!("not done: {events:?}"))
    }
}

// etcd-io/etcd#7964.
#[test]
#[ignore = "simulates 39 clusters for 50 s each"]
fn unwell_followers_leave_leader_within_bounds() {
    use Fault::{Down, FullDisk, Paused, RestartLoop, SlowApply, SlowDisk, SlowLink};

    let mut failures = Vec::new();
    for fault in [Down, Paused, RestartLoop, SlowDisk, SlowApply, SlowLink, FullDisk] {
        for (nodes, unwell) in [(3, 1), (5, 1), (5, 2)] {
            // A restart loop needs a transfer to die in.
            let outages: &[bool] = if fault == RestartLoop { &[true] } else { &[true, false] };
            for &has_outage in outages {
                let schedule = Schedule { nodes, unwell, fault, has_outage };
                failures
                    .extend(schedule.check().err().map(|error| format!("{schedule:?}: {error}")));
            }
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}
