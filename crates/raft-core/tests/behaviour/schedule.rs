//! The snapshot schedule: when a snapshot is due, and how its chunks are paced.

use crate::common::{Raft, at, records};
use raft_core::compaction::SnapshotAction::{Begin, Continue, Rest};
use raft_core::compaction::SnapshotSchedule;
use raft_core::parts::Entries;
use raft_core::{Batch, Config, Event, Index, Refusal, Request, Term};
use transport::{NodeId, Recover, RequestId, Stored, Token};

const ENTRIES_MIN: u64 = 3;

fn commit(schedule: &mut SnapshotSchedule, entries: u64) {
    let batch = Batch::commands(Term(1), Index(1), 0..entries).unwrap();
    schedule.on_event(&Event::Committed(batch), Token::NONE);
}

/// A schedule whose first snapshot is due.
fn due() -> SnapshotSchedule {
    let mut schedule = SnapshotSchedule::new(ENTRIES_MIN, usize::MAX);
    commit(&mut schedule, ENTRIES_MIN - 1);
    assert_eq!(schedule.next_action(0), Rest);
    commit(&mut schedule, 1);
    assert_eq!(schedule.next_action(0), Begin);
    schedule
}

#[test]
fn next_chunk_waits_until_previous_is_durable() {
    let mut schedule = due();
    schedule.next_chunk(Index(3), vec![7_u64], false);
    assert_eq!(schedule.next_action(0), Rest, "the chunk has no record yet");

    schedule.on_event::<u64>(&Event::Snapshotted { id: RequestId(0) }, Token(5));
    for (durable, action) in [(4, Rest), (5, Continue), (6, Continue)] {
        schedule.durable(Token(durable));
        assert_eq!(schedule.next_action(0), action, "up to record {durable}");
    }

    let last = schedule.next_chunk(Index(9), vec![8_u64], true);
    assert!(matches!(last, Request::Snapshot { index: Index(3), .. }), "{last:?}");
    assert_eq!((schedule.next_action(0), schedule.counts()), (Rest, (1, 0)));
    schedule.request();
    assert_eq!(schedule.next_action(0), Begin);
}

#[test]
fn rejected_chunk_ends_its_snapshot() {
    for is_last in [false, true] {
        let mut schedule = due();
        let request = schedule.next_chunk(Index(3), vec![7_u64], is_last);
        let refused = Event::Refused { request, leader: None, refusal: Refusal::BadSnapshot };
        schedule.on_event(&refused, Token::NONE);

        commit(&mut schedule, ENTRIES_MIN);
        assert_eq!((schedule.next_action(0), schedule.counts()), (Begin, (0, 0)));
    }
}

#[test]
fn installed_snapshot_replaces_due_one() {
    let mut schedule = due();
    let commands = Entries::<u64>::new([]).unwrap();
    let restore = Event::Restore { position: at(1, 9), commands, is_first: true, is_last: true };
    schedule.on_event(&restore, Token::NONE);
    assert_eq!((schedule.next_action(0), schedule.counts()), (Rest, (0, 1)));
}

/// Raft would reject the snapshot until it has caught up with the application.
#[test]
fn recovered_entries_are_due_after_next_commit() {
    let config = Config::new(NodeId(1), [NodeId(1)]).unwrap().last_applied(Index(3));
    let stored = records(1, None, &[1, 1, 1]).into_iter().zip(1..);
    let stored = stored.map(|(record, token)| Stored { token: Token(token), record });
    let mut schedule = SnapshotSchedule::new(ENTRIES_MIN, usize::MAX);
    schedule.count_recovered(&Raft::recover(&config, stored.collect()).unwrap());

    assert_eq!(schedule.next_action(0), Rest);
    commit(&mut schedule, 1);
    assert_eq!(schedule.next_action(0), Begin);
}

#[test]
fn requested_snapshot_is_due_at_any_threshold() {
    let mut schedule = SnapshotSchedule::new(u64::MAX, 64 << 20);
    schedule.request();
    assert_eq!(schedule.next_action_scaled(1, 1_100), Begin);

    schedule.next_chunk(Index(3), vec![7_u64], true);
    assert_eq!(schedule.next_action_scaled(1, 1_100), Rest);
}

/// The state machine is persistent, so the first batch after a restart has a later index.
#[test]
fn restarts_without_counting_do_not_prevent_snapshots() {
    for (first, expected) in [(ENTRIES_MIN - 1, Rest), (ENTRIES_MIN, Begin)] {
        let mut schedule = SnapshotSchedule::new(ENTRIES_MIN, usize::MAX);
        let batch = Batch::commands(Term(1), Index(first), [7_u64]).unwrap();
        schedule.on_event(&Event::Committed(batch), Token::NONE);
        assert_eq!(schedule.next_action(0), expected);
    }
}
