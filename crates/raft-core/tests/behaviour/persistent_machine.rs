//! A persistent state machine that commits each event separately, and restarts with
//! `Config::last_applied`.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Command, Config, Event, Index, Raft, Request};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

const COMPACTING: NodeId = NodeId(1);
const UNCOMPACTED: NodeId = NodeId(2);
const PERSISTENT: NodeId = NodeId(3);
const IDS: [NodeId; 3] = [COMPACTING, UNCOMPACTED, PERSISTENT];
const ROWS: u64 = 8;

/// Two rows fill a snapshot chunk.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Row(u64);

impl Command for Row {
    fn weight_bytes(&self) -> usize {
        500_000
    }
}

#[derive(Default)]
struct Database {
    /// A list, so that a row that is applied twice shows.
    rows: Vec<Row>,
    applied: Index,
    is_restoring: bool,
}

impl Database {
    /// One durable transaction, as the documentation of `last_applied` describes.
    fn commit(&mut self, event: &Event<Row>) {
        match event {
            Event::Committed(batch) => {
                self.rows.extend(batch.entries());
                self.applied = batch.last();
            }
            Event::Restore { position, commands, is_first, is_last } => {
                if *is_first {
                    self.rows.clear();
                }
                self.rows.extend(commands.batches().flat_map(|batch| batch.entries()));
                if *is_last {
                    self.applied = position.index;
                }
                self.is_restoring = !is_last;
            }
            _ => {}
        }
    }
}

fn config(id: NodeId) -> Config {
    Config::new(id, IDS).unwrap().kept_bytes_max(0)
}

struct Run {
    cluster: Cluster<Raft<Row>>,
    database: Database,
    events: VecDeque<Event<Row>>,
}

impl Run {
    /// The persistent node has three rows. It needs a snapshot of six, and two more entries.
    fn lagging() -> Self {
        let mut cluster = Cluster::new(IDS, config).start().unwrap();
        cluster.wake(COMPACTING).unwrap();
        cluster.settle().unwrap();

        let id = RequestId(0);
        for row in 1..=ROWS {
            cluster.request(COMPACTING, Request::Propose { id, command: Row(row) }).unwrap();
            cluster.run(Duration::from_millis(40)).unwrap();
            if row == 3 {
                cluster.partition(&[PERSISTENT]);
            } else if row == 6 {
                let commands = (1..=row).map(Row).collect();
                let index = Index(row + 1);
                let snapshot = Request::Snapshot { id, index, commands, is_last: true };
                cluster.request(COMPACTING, snapshot).unwrap();
            }
        }

        cluster.heal();
        cluster.sync_at_once(false);
        Self { cluster, database: Database::default(), events: VecDeque::new() }
    }

    fn unsynced(&self) -> usize {
        self.cluster.nodes()[&PERSISTENT].disk().unsynced()
    }

    /// Commits one event, or else syncs one record. So the database is as far ahead as it can be.
    fn step(&mut self) {
        loop {
            self.events.extend(self.cluster.take_events(PERSISTENT));
            if let Some(event) = self.events.pop_front() {
                return self.database.commit(&event);
            }
            if self.unsynced() > 0 {
                return self.cluster.sync_first(PERSISTENT, 1).unwrap();
            }
            self.cluster.run(Duration::from_millis(5)).unwrap();
        }
    }

    /// All nodes lose power, and keep `kept` unsynced records. Returns the final rows.
    fn crash_and_elect(mut self, kept: usize, leader: NodeId) -> Vec<Row> {
        let cluster = &mut self.cluster;
        IDS.into_iter().for_each(|id| cluster.crash(id, kept).unwrap());
        cluster.wire.clear();
        cluster.take_events(PERSISTENT);

        let resumed = config(PERSISTENT).last_applied(self.database.applied);
        cluster.configure(PERSISTENT, resumed).unwrap();
        cluster.sync_at_once(true);
        IDS.into_iter().for_each(|id| cluster.restart(id).unwrap());
        cluster.settle().unwrap();
        cluster.wake(leader).unwrap();
        cluster.deliver_all().unwrap();
        cluster.run(Duration::from_millis(200)).unwrap();

        cluster.events(PERSISTENT).iter().for_each(|event| self.database.commit(event));
        self.database.rows
    }
}

#[test]
fn database_survives_crash_at_any_event_and_record() {
    let all: Vec<Row> = (1..=ROWS).map(Row).collect();
    let run_for = |steps| {
        let mut run = Run::lagging();
        (0..steps).for_each(|_| run.step());
        run
    };

    let mut interrupted_restores = 0;
    for steps in 0.. {
        let run = run_for(steps);
        interrupted_restores += u32::from(run.database.is_restoring);
        for kept in 0..=run.unsynced() {
            // One leader sends a snapshot, and the other entries.
            for leader in [COMPACTING, UNCOMPACTED] {
                let rows = run_for(steps).crash_and_elect(kept, leader);
                assert_eq!(rows, all, "after {steps} steps, with {kept} records, under {leader}");
            }
        }
        if run.database.rows == all {
            break;
        }
    }
    assert!(interrupted_restores >= 2, "{interrupted_restores}");
}
