//! The chunks of abandoned snapshots are discarded, and no others.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use crate::common::{at, members};
use raft_core::parts::{Entries, SnapshotMetadata};
use raft_core::{Batch, Config, Index, Message, Raft, Record, Request, Term};
use transport::environment::{Choose, Disk, Seeded, StepMonitor};
use transport::{
    Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time, Token,
};

#[derive(Default)]
struct Discards(RefCell<BTreeSet<Token>>);

impl StepMonitor for Discards {
    fn step_limit(&self) -> Duration {
        Duration::ZERO
    }

    fn discard(&self, records: &[Token]) {
        self.0.borrow_mut().extend(records);
    }
}

/// A follower whose storage forgets at a crash what was discarded.
struct Follower {
    raft: Raft<u64>,
    disk: Disk<Record<u64>>,
    discards: Discards,
}

fn recover(records: Vec<Stored<Record<u64>>>) -> Raft<u64> {
    let config = Config::new(NodeId(3), [1, 2, 3].map(NodeId)).unwrap();
    Raft::recover(&config, records).unwrap()
}

impl Follower {
    fn start(disk: Disk<Record<u64>>) -> Self {
        let raft = recover(disk.durable().to_vec());
        let mut follower = Self { raft, disk, discards: Discards::default() };
        follower.step(Input::Start);
        follower
    }

    fn step(&mut self, input: Input<Raft<u64>>) {
        let mut effects = Effects::resume(self.disk.durable_to());
        let mut choices = Seeded::new(1);
        let cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
        self.raft.step(input, &mut cx.with_intact_log(true).with_monitor(&self.discards));

        for effect in effects.drain() {
            match effect {
                Effect::Persist { token, record } => self.disk.append(token, record, None).unwrap(),
                Effect::Checkpoint { token, record, keep_from } => {
                    self.disk.append(token, record, Some(keep_from)).unwrap();
                }
                _ => {}
            }
        }
        if self.disk.start_sync() {
            let durable = self.disk.finish_sync();
            self.step(Input::Durable(durable));
        }
    }

    /// Receives the first `count` of the three chunks of a snapshot.
    fn receive(&mut self, term: u64, index: u64, count: u64) {
        for previous in (0..count).map(Index) {
            let commands = Batch::commands(Term(1), previous.next(), [term]).unwrap();
            let head =
                SnapshotMetadata { position: at(1, index), members: members(&[1, 2, 3], &[]) };
            let message = Message::InstallSnapshot {
                term: Term(term),
                round: 0,
                snapshot: Box::new(head),
                previous: previous.into(),
                commands: Entries::new([commands]).unwrap(),
                is_last: previous == Index(2),
            };
            self.step(Input::Message { from: NodeId(1), message });
        }
    }

    fn remaining(&self) -> Vec<Stored<Record<u64>>> {
        let discarded = self.discards.0.borrow();
        self.disk.durable().iter().filter(|it| !discarded.contains(&it.token)).cloned().collect()
    }

    fn chunks(&self) -> usize {
        self.remaining().iter().filter(|it| matches!(it.record, Record::Snapshot { .. })).count()
    }
}

#[test]
fn new_leader_discards_the_chunks_of_its_predecessor() {
    let mut follower = Follower::start(Disk::new());
    for term in 1..=10 {
        follower.receive(term, 50, 2);
        assert_eq!(follower.chunks(), 2);
    }
}

#[test]
fn start_discards_the_chunks_of_all_earlier_runs() {
    let mut follower = Follower::start(Disk::new());
    follower.receive(1, 20, 3);
    for _ in 0..10 {
        follower.receive(1, 50, 2);
        follower = Follower::start(follower.disk);
        assert_eq!(follower.chunks(), 3);
    }
}

#[test]
fn marker_of_wrapper_is_kept() {
    let commands = Batch::blank(Term(u64::MAX), Index(1));
    let mut disk = Disk::new();
    disk.append(Token(1), Record::Snapshot { position: at(u64::MAX, 7), commands }, None).unwrap();
    disk.crash(0);
    assert_eq!(Follower::start(disk).chunks(), 1);
}

#[test]
fn recovery_never_needs_a_discarded_chunk() {
    let mut choices = Seeded::new(156);
    let mut follower = Follower::start(Disk::new());
    let mut term = 1;
    for round in 1..2_000 {
        match choices.choose(6) {
            0 => follower = Follower::start(follower.disk),
            1 => term += 1,
            // An entry commits, and a local snapshot of it begins or ends.
            2 | 3 => {
                let last = follower.raft.log().last();
                let entry = Batch::commands(Term(1), last.index.next(), [round]).unwrap();
                let entries = if choices.choose(2) == 0 { vec![entry] } else { Vec::new() };
                let commit = last.index.0 + entries.len() as u64;
                let message = crate::common::messages::append(term, last, &entries, commit);
                follower.step(Input::Message { from: NodeId(1), message });

                let (id, index) = (RequestId(round), follower.raft.applied());
                let is_last = choices.choose(3) == 0;
                let commands = vec![round];
                follower.step(Input::Request(Request::Snapshot { id, index, commands, is_last }));
            }
            _ => {
                let index = follower.raft.commit_index().0 + choices.choose(3);
                follower.receive(term, index.max(1), 1 + choices.choose(3));
            }
        }

        let complete = recover(follower.disk.durable().to_vec());
        let compacted = recover(follower.remaining());
        assert_eq!(compacted.snapshot(), complete.snapshot(), "round {round}");
        assert_eq!(compacted.log(), complete.log(), "round {round}");
        assert_eq!((compacted.term(), compacted.vote()), (complete.term(), complete.vote()));
    }
}
