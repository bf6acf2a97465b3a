//! Installation of external snapshots: atomicity, and the receiver's behaviour while it installs.

use raft_core::compaction::{SnapshotReport, SnapshotTask};
use raft_core::parts::{Entries, ExternalOffset, SnapshotMetadata, SnapshotOffset};
use raft_core::{Batch, Index, Members, Position, Term};

use super::*;
use crate::common::database::State;
use crate::common::messages::in_catch_up;

/// Node 3 has stored all parts, and its paused database has a pending `Install` task.
fn installing() -> Net {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.work(THREE, 10);
    assert!(matches!(net.node(THREE).tasks.front(), Some(SnapshotTask::Install { .. })));
    net
}

/// Node 3 receives the log up to the row `last` from node 2, which leads term 9.
fn append(net: &mut Net, last: u64, commit: u64) {
    let rows = Batch::commands(Term(1), Index(2), 1..=last).unwrap();
    let entries = Entries::new([Batch::blank(Term(1), Index(1)), rows]).unwrap();
    let (term, previous, commit) = (Term(9), Position::default(), Index(commit));
    net.inject(THREE, TWO, Message::Append { term, previous, entries, commit, round: 0 }).unwrap();
}

#[test]
fn installation_is_atomic_across_crashes() {
    let mut seen = Vec::new();
    // Ten parts, the installation, and the fsyncs of the database and of the checkpoint.
    for crash_point in 0..=13 {
        let mut net = Net::lagging();
        let new = net.node(ONE).state.clone();
        net.begin_transfer();
        net.work(THREE, crash_point.min(10));
        net.sync_at_once(false);
        if crash_point > 10 {
            net.submit(THREE, Action::Work);
            (11..crash_point).for_each(|_| net.sync_first(THREE, 1).unwrap());
        }

        net.crash(THREE, 0).unwrap();
        net.restart(THREE).unwrap();
        let three = net.node(THREE);
        assert!(three.state == new || three.state == State::default(), "{:?}", three.state);
        let is_new = three.state == new;
        seen.push((is_new, three.raft.log().base() == new.position));

        net.converge();
        assert_eq!(net.node(THREE).installed, u64::from(!is_new), "no state is installed twice");
    }

    seen.dedup();
    assert_eq!(seen, [(false, false), (true, false), (true, true)]);
}

#[test]
fn ack_waits_for_durable_database_and_checkpoint() {
    let mut net = installing();
    let matched = |net: &Net| net.node(ONE).raft.status().peers[1].matched;
    net.sync_at_once(false);
    net.work(THREE, 1);
    for _ in 0..2 {
        net.run_ms(400);
        assert_eq!(matched(&net), Index(0));
        net.sync_first(THREE, 1).unwrap();
    }
    net.settle().unwrap();
    assert_eq!(matched(&net), Index(ROWS + 1));
}

#[test]
fn entries_are_delivered_after_installation() {
    let mut net = installing();
    net.partition(&[THREE]);
    append(&mut net, ROWS + 2, ROWS + 2);
    net.settle().unwrap();
    assert_eq!(net.node(THREE).state, State::default());
    net.work(THREE, 1);
    let three = net.node(THREE);
    assert_eq!(three.state.rows, (1..=ROWS + 1).collect::<Vec<_>>());
    assert_eq!(three.raft.log().last().index, Index(ROWS + 3));
}

#[test]
fn installing_node_does_not_campaign() {
    let mut net = installing();
    net.partition(&[THREE]);
    append(&mut net, ROWS, 0);
    net.run_ms(1_000);
    assert_eq!(net.node(THREE).raft.role(), Role::Follower);
    net.work(THREE, 1);
    net.run_ms(1_000);
    assert_eq!(net.node(THREE).raft.role(), Role::PreCandidate);
}

#[test]
fn replicated_entries_cancel_transfer() {
    for (stored, commit) in [(2, ROWS + 1), (9, 0)] {
        let mut net = Net::lagging();
        net.begin_transfer();
        net.work(THREE, stored);
        net.partition(&[THREE]);
        append(&mut net, ROWS, commit);
        net.submit(THREE, Action::Pause(false));
        let three = net.node(THREE);
        assert_eq!((three.installed, three.staged.len()), (0, 0));
        assert!(!three.raft.is_receiving_snapshot());
    }
}

#[test]
fn stale_leader_gets_no_ack() {
    let mut net = Net::lagging();
    net.begin_transfer();
    append(&mut net, 1, 0);
    net.submit(THREE, Action::Work);
    assert_eq!(net.take(THREE, ONE), []);
}

/// A message with the only part of a snapshot, or with one of its later parts.
fn part(term: u64, index: u64, previous: impl Into<SnapshotOffset>) -> Message<u64> {
    let position = Position { term: Term(1), index: Index(index) };
    let snapshot =
        Box::new(SnapshotMetadata { position, members: Members::majority(ALL).unwrap() });
    let commands = Entries::new([Batch::commands(Term(1), Index(1), [index]).unwrap()]).unwrap();
    let (term, previous) = (Term(term), previous.into());
    Message::InstallSnapshot { term, round: 0, snapshot, previous, commands, is_last: false }
}

/// The offset of the first part of an external snapshot.
const FIRST: ExternalOffset = ExternalOffset { transfer: 0, parts: 0 };

#[test]
fn delayed_first_part_keeps_staging_area() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.work(THREE, 1);
    net.submit(THREE, Action::Work);
    net.inject(THREE, ONE, part(1, 5, FIRST)).unwrap();
    net.converge();
    assert_eq!(net.node(ONE).opened, 1);
}

#[test]
fn catch_up_switches_source_only_after_timeout() {
    let mut net = Net::lagging();
    net.inject(THREE, ONE, in_catch_up(part(1, 5, FIRST))).unwrap();
    for (pause_ms, staged) in [(400, 5), (800, 6)] {
        net.run_ms(pause_ms);
        net.inject(THREE, TWO, in_catch_up(part(1, 6, FIRST))).unwrap();
        assert_eq!(net.node(THREE).staged, [staged]);
    }
}

#[test]
fn snapshot_kind_mismatch_is_rejected() {
    let mut net = Net::lagging();
    net.inject(THREE, ONE, part(1, 5, Index(0))).unwrap();
    assert_eq!(net.node(THREE).warnings, ["snapshot-kind-mismatch"]);

    let mut ordinary = Cluster::<crate::common::Raft>::new(ALL, config).start().unwrap();
    assert_eq!(ordinary.inject(THREE, ONE, part(1, 5, FIRST)).unwrap(), []);
    assert_eq!(ordinary.process(THREE).unwrap().ignored(), 1);
}

#[test]
fn unexpected_reports_and_offsets_are_ignored() {
    let mut net = Net::lagging();
    net.submit(THREE, Action::Report(SnapshotReport::Stored));
    net.begin_transfer();
    net.submit(THREE, Action::Report(SnapshotReport::Installed));
    assert_eq!(
        (net.node(THREE).raft.ignored(), net.node(THREE).raft.commit_index()),
        (2, Index(0))
    );

    net.submit(THREE, Action::Work);
    let [mut reply] = <[_; 1]>::try_from(net.take(THREE, ONE)).unwrap();
    let Message::SnapshotReply { held, .. } = &mut reply else { panic!() };
    *held = ExternalOffset { parts: 1 << 30, ..held.external().unwrap() }.into();
    assert_eq!(net.inject(ONE, THREE, reply).unwrap(), []);
    let last = ExternalOffset { transfer: u64::MAX, parts: u64::MAX };
    net.inject(THREE, ONE, part(1, ROWS + 1, last)).unwrap();
    net.converge();
}
