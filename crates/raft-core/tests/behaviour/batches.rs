//! Batches: their comparison, their size in a message, and their overlap with a follower's log.

use std::hash::{BuildHasher, RandomState};

use crate::common::messages::{append, matched, verdict};
use crate::common::{Net, at, entry};
use raft_core::{Batch, Config, Index, Log, Message, Term};
use transport::NodeId;
use transport::codec::{Bincode, Codec};

/// A model checker would skip a state that it takes for a visited one.
#[test]
fn batches_are_equal_only_with_equal_entries() {
    let batch =
        |term, first, command| Batch::commands(Term(term), Index(first), [command]).unwrap();
    let slice = Batch::commands(Term(1), Index(1), [6_u64, 7]).unwrap().slice(Index(2), Index(2));
    assert_eq!(slice, Some(batch(1, 2, 7)));

    let hasher = RandomState::new();
    for other in [batch(2, 2, 7), batch(1, 3, 7), batch(1, 2, 8), Batch::blank(Term(1), Index(2))] {
        assert_ne!(batch(1, 2, 7), other);
        assert_ne!(hasher.hash_one(batch(1, 2, 7)), hasher.hash_one(other));
    }
}

/// No-op entries consist of a header alone, whose size depends on the term and the index.
#[test]
fn small_batches_fill_but_never_exceed_message() {
    const BYTES_MAX: usize = 2_000;
    for first_term in [1, 300, 70_000, 1 << 40] {
        let mut log = Log::<u64>::new();
        for index in 1..=1_000 {
            assert!(log.append(Batch::blank(Term(first_term + index / 10), Index(index))));
        }

        let message = Message::Append {
            term: Term(u64::MAX),
            previous: at(u64::MAX, u64::MAX),
            entries: log.chain_from(Index(1), usize::MAX, BYTES_MAX),
            commit: Index(u64::MAX),
            round: u64::MAX,
        };
        let mut bytes = Vec::new();
        Bincode.encode(&message, &mut bytes, usize::MAX).unwrap();
        assert!((BYTES_MAX - 100..=BYTES_MAX).contains(&bytes.len()), "{}", bytes.len());
    }
}

#[test]
fn limits_count_bytes_of_commands() {
    let batch = Batch::commands(Term(1), Index(1), vec![vec![0_u8; 300]; 3]).unwrap();
    assert_eq!(batch.beginning(usize::MAX, 600).len(), 2);

    let config = Config::new(NodeId(1), [NodeId(1)]).unwrap().command_bytes_max(300).unwrap();
    assert!(config.append_bytes_max(5_000).unwrap().frame_bytes_max() > 5_000);
}

/// The entries of `log` after `previous`, with one batch for each term.
fn batches_after(log: &[u64], previous: usize) -> Vec<Batch<u64>> {
    let entries: Vec<_> = log.iter().zip(1..).map(|(&term, index)| entry(term, index)).collect();
    let runs = entries[previous..].chunk_by(|a, b| a.term() == b.term());
    let merged = runs.map(|run| {
        let commands = run.iter().map(|it| it.entries()[0]);
        Batch::commands(run[0].term(), run[0].first(), commands).unwrap()
    });
    merged.collect()
}

/// Figure 2, AppendEntries, steps 3 and 4, wherever the logs diverge within a batch.
#[test]
fn overlapping_batch_replaces_only_conflicting_entries() {
    let logs: [&[u64]; 6] = [&[1], &[1, 1], &[1, 1, 1, 1], &[1, 2], &[1, 1, 2, 2], &[1, 1, 1, 3]];
    for (follower, leader) in logs.into_iter().flat_map(|a| logs.map(|b| (a, b))) {
        let shared = follower.iter().zip(leader).take_while(|(a, b)| a == b).count();
        let position =
            |index: usize| at(index.checked_sub(1).map_or(0, |it| leader[it]), index as u64);

        for previous in 0..=shared {
            let mut net = Net::with_logs(4, &[follower, leader, leader]);
            net.inject(1, 2, append(4, position(shared), &[], shared as u64));
            let request = append(4, position(previous), &batches_after(leader, previous), 0);

            assert_eq!(verdict(&net.inject(1, 2, request)), matched(leader.len() as u64));
            let expected = if shared == leader.len() { follower } else { leader };
            assert_eq!(net.log(1), expected, "{leader:?} after {previous} into {follower:?}");
        }
    }
}
