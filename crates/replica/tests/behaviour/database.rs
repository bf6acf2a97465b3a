//! Tests of the calls that a replica makes to its `Database`. Cluster-level tests are in the
//! `service` crate.

use raft_core::compaction::ViewId;
use raft_core::parts::Entries;
use raft_core::{Batch, Index, Message, Position, Raft, Term};
use replica::{Config, Database, DatabaseFailed, Event, Machine, Plan, Replica, Request};
use transport::cluster::Cluster;
use transport::{Input, RequestId, Time};

use crate::queue::IDS;

/// A mock database that records its commits. After command 0 is applied, commits fail.
#[derive(Clone, Debug, Default)]
struct Recorder {
    position: Position,
    commits: Vec<(u64, bool)>,
    is_broken: bool,
}

impl Machine for Recorder {
    type Request = u64;
    type Command = u64;
    type Reply = ();

    fn plan(&self, number: &u64, _: Time, _: &Raft<u64>) -> Plan<Self> {
        Plan::Write(*number)
    }
    fn apply(&mut self, _: Index, number: &u64) -> Option<()> {
        self.is_broken |= *number == 0;
        Some(())
    }
    fn read(&self, _: &u64) {}
    fn snapshot(&self) -> Vec<u64> {
        unreachable!("the database is the snapshot")
    }
    fn clear(&mut self) {}
    fn database(&mut self) -> Option<&mut dyn Database<u64>> {
        Some(self)
    }
}

impl Database<u64> for Recorder {
    fn position(&self) -> Position {
        self.position
    }
    fn commit(&mut self, position: Position, is_durable: bool) -> Result<(), DatabaseFailed> {
        self.position = position;
        self.commits.push((position.index.0, is_durable));
        if self.is_broken { Err(DatabaseFailed) } else { Ok(()) }
    }
    fn open_view(&mut self, _: ViewId) -> Result<(), DatabaseFailed> {
        Err(DatabaseFailed)
    }
    fn read_view(&mut self, _: ViewId) -> Result<(Vec<u64>, bool), DatabaseFailed> {
        Err(DatabaseFailed)
    }
    fn close_view(&mut self, _: ViewId) {}
    fn stage(&mut self, _: Position, _: &Entries<u64>) -> Result<(), DatabaseFailed> {
        Err(DatabaseFailed)
    }
    fn discard(&mut self) -> Result<(), DatabaseFailed> {
        Ok(())
    }
    fn install(&mut self, _: Position) -> Result<(), DatabaseFailed> {
        Err(DatabaseFailed)
    }
}

fn config(id: transport::NodeId, machine: Recorder) -> Config<Recorder> {
    Config::new(raft_core::Config::new(id, IDS).unwrap(), machine).snapshots(10, 1 << 20)
}

fn cluster() -> Cluster<Replica<Recorder>> {
    Cluster::new(IDS, |id| config(id, Recorder::default())).start().unwrap()
}

/// Delivers a committed entry to node 2.
fn append(cluster: &mut Cluster<Replica<Recorder>>, index: u64, number: u64) {
    let (term, commit) = (Term(1), Index(index));
    let previous = Position { term: Term(u64::from(index > 1)), index: Index(index - 1) };
    let entries = Entries::new(Batch::commands(term, commit, [number])).unwrap();
    let message = Message::Append { term, round: 1, previous, entries, commit };
    cluster.step(IDS[2], Input::Message { from: IDS[0], message }).unwrap();
}

#[test]
fn blocked_follower_accepts_bounded_entries() {
    let mut cluster = cluster();
    let last = |cluster: &Cluster<Replica<Recorder>>| {
        cluster.process(IDS[2]).unwrap().raft().log().last().index
    };

    // A new node applies nothing before its first fsync.
    (1..=100).for_each(|index| append(&mut cluster, index, 1));
    assert_eq!(last(&cluster), Index(11));

    cluster.sync(IDS[2]).unwrap();
    cluster.step(IDS[2], Input::Wake).unwrap();
    (12..=100).for_each(|index| append(&mut cluster, index, 1));
    assert_eq!(last(&cluster), Index(100));
}

#[test]
fn startup_makes_last_commit_durable() {
    let mut cluster = cluster();
    append(&mut cluster, 1, 1);
    cluster.sync(IDS[2]).unwrap();
    cluster.crash(IDS[2], usize::MAX).unwrap();

    // The database is ahead of the log, so the commit cannot come from a compaction.
    let position = Position { term: Term(1), index: Index(5) };
    cluster
        .configure(IDS[2], config(IDS[2], Recorder { position, ..Recorder::default() }))
        .unwrap();
    cluster.restart(IDS[2]).unwrap();
    assert_eq!(cluster.process(IDS[2]).unwrap().machine().commits, [(5, true)]);
}

#[test]
fn database_error_stops_replica() {
    let mut cluster = cluster();
    append(&mut cluster, 1, 0);
    cluster.sync(IDS[2]).unwrap();
    cluster.step(IDS[2], Input::Wake).unwrap();

    append(&mut cluster, 2, 1);
    cluster.request(IDS[2], Request { id: RequestId(1), ask: 1 }).unwrap();
    let node = cluster.process(IDS[2]).unwrap();
    assert!(node.has_failed());
    assert_eq!(node.machine().commits, [(1, false)]);
    let stopped = replica::Refusal::Raft(raft_core::Refusal::Stopped);
    let event = cluster.events(IDS[2]).last();
    assert!(matches!(event, Some(Event::Refused { refusal, .. }) if *refusal == stopped));
}
