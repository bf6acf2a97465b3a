//! Recovery: records restore the durable state, and impossible records are rejected.

use crate::common::{Net, entry, records};
use quickcheck::{Arbitrary, Gen, QuickCheck};
use raft_core::{Batch, Config, ConfigError, Index, Log, Raft, Record, RecoverError, Role, Term};
use transport::environment::{Choose, Seeded};
use transport::{NodeId, Process, Recover, Stored, Token};

fn recover(records: Vec<Record<u64>>) -> Result<Raft<u64>, RecoverError> {
    let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap();
    let stored = |(offset, record)| Stored { token: Token(offset as u64 + 1), record };
    Raft::recover(&config, records.into_iter().enumerate().map(stored).collect())
}

fn ballot(term: u64, vote: Option<u32>) -> Record<u64> {
    Record::Ballot { term: Term(term), vote: vote.map(NodeId) }
}

fn batch(term: u64, first: u64, count: u64) -> Record<u64> {
    Record::Append(Batch::commands(Term(term), Index(first), 0..count).unwrap())
}

#[test]
fn empty_log_recovers_new_node() {
    let raft = recover(Vec::new()).unwrap();
    assert_eq!((raft.term(), raft.vote(), raft.role()), (Term(0), None, Role::Follower));
    assert_eq!((raft.log(), raft.commit_index()), (&Log::new(), Index(0)));
}

#[test]
fn recovery_restores_term_vote_and_log() {
    let raft = recover(records(4, Some(2), &[1, 1, 3])).unwrap();
    assert_eq!((raft.term(), raft.vote()), (Term(4), Some(NodeId(2))));
    assert_eq!(raft.log().term_at(Index(3)), Some(Term(3)));
    assert_eq!((raft.durable_index(), raft.commit_index()), (Index(3), Index(0)));
}

#[test]
fn overlapping_batch_truncates_log() {
    let written = vec![ballot(1, None), batch(1, 1, 5), ballot(2, None), batch(2, 3, 1)];
    let raft = recover(written).unwrap();
    assert_eq!(raft.log().last().index, Index(3));
    assert_eq!(raft.log().term_at(Index(2)), Some(Term(1)));
    assert_eq!(raft.log().term_at(Index(3)), Some(Term(2)));
}

#[test]
fn torn_tail_keeps_earlier_records() {
    let mut net = Net::new(3);
    net.elect(1);
    net.sync_at_once(false);
    for _ in 0..3 {
        net.propose(1);
        net.flush();
    }
    net.deliver_all();
    assert_eq!(net.disk(2).unsynced(), 3);
    net.crash(2, 1);
    net.restart(2);
    assert_eq!(net.log(2), [1, 1]);
}

#[test]
fn inconsistent_records_return_specific_errors() {
    let not_contiguous =
        |first, last| RecoverError::NotContiguous { first: Index(first), last: Index(last) };
    let back = |term| RecoverError::BallotWentBack { term: Term(term) };
    let future =
        |term, reached| RecoverError::FutureEntry { term: Term(term), reached: Term(reached) };
    let cases = [
        (vec![ballot(1, None), batch(1, 2, 1)], not_contiguous(2, 0)),
        (vec![ballot(1, None), batch(1, 1, 2), batch(1, 4, 1)], not_contiguous(4, 2)),
        (vec![ballot(2, None), batch(2, 1, 1), batch(1, 2, 1)], not_contiguous(2, 1)),
        (vec![ballot(3, None), ballot(2, None)], back(2)),
        (vec![ballot(3, Some(1)), ballot(3, Some(2))], back(3)),
        (vec![ballot(3, Some(1)), ballot(3, None)], back(3)),
        (vec![batch(1, 1, 1)], future(1, 0)),
        (vec![ballot(1, None), batch(2, 1, 1)], future(2, 1)),
    ];

    for (written, error) in cases {
        assert_eq!(recover(written.clone()).unwrap_err(), error, "{written:?}");
        assert!(!error.to_string().is_empty());
    }
}

#[test]
fn invalid_config_is_rejected() {
    let three = || Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap();
    let ms = std::time::Duration::from_millis;

    let id = NodeId(4);
    assert_eq!(Config::new(id, [1, 2].map(NodeId)), Err(ConfigError::NotAVoter { id }));
    let id = NodeId(2);
    assert_eq!(Config::new(id, [2, 1, 2].map(NodeId)), Err(ConfigError::RepeatedVoter { id }));
    let many = Config::new(NodeId(1), (1..=65).map(NodeId));
    assert_eq!(many, Err(ConfigError::TooManyVoters { count: 65 }));

    let timing = three().heartbeat_interval(ms(150));
    assert!(matches!(timing, Err(ConfigError::Timing { .. })));
    assert!(three().heartbeat_interval(ms(0)).is_err());
    assert!(three().election_timeout(ms(30)).is_err());

    let field = "requests_max";
    assert_eq!(three().requests_max(0), Err(ConfigError::ZeroLimit { field }));
    assert!(three().append_entries_max(0).is_err());
    assert!(three().append_bytes_max(0).is_err());
    assert!(three().appends_in_flight_max(0).is_err());

    let wrapped = RecoverError::from(ConfigError::NotAVoter { id });
    assert!(wrapped.to_string().contains("n2"));
}

/// An arbitrary record, as from a corrupt or foreign disk.
#[derive(Clone, Debug)]
struct AnyRecord(Record<u64>);

impl Arbitrary for AnyRecord {
    fn arbitrary(g: &mut Gen) -> Self {
        let number = |g: &mut Gen| match u8::arbitrary(g) {
            0 => u64::MAX,
            other => u64::from(other % 5),
        };
        let (term, first) = (Term(number(g)), Index(number(g)));
        Self(match u8::arbitrary(g) % 4 {
            0 => Record::Ballot { term, vote: bool::arbitrary(g).then_some(NodeId(2)) },
            1 => Record::Append(Batch::blank(term, first)),
            _ => {
                let commands = 0..number(g).min(4);
                let batch = Batch::commands(term, first, commands);
                batch.map_or(ballot(1, None), Record::Append)
            }
        })
    }
}

#[test]
fn random_records_never_panic() {
    fn property(written: Vec<AnyRecord>) -> bool {
        let written = written.into_iter().map(|any| any.0).collect();
        let Ok(raft) = recover(written) else {
            return true;
        };
        let log = raft.log();
        let indexes = 1..=log.last().index.0;
        let terms: Vec<_> = indexes.map(|index| log.term_at(Index(index))).collect();
        terms.is_sorted() && terms.iter().all(Option::is_some)
    }

    QuickCheck::new()
        .tests(20_000)
        .rng(Gen::from_size_and_seed(8, 1))
        .quickcheck(property as fn(Vec<AnyRecord>) -> bool);
}

/// Crashes each node at every step of a run. `Net::restart` compares the recovered node with an
/// independent reading of its disk.
#[test]
fn recovery_matches_disk_at_every_step() {
    for crash_at in 0..120 {
        for victim in 1..=3 {
            let mut net = Net::seeded(3, 5, |config| config, |_| Vec::new());
            net.sync_at_once(false);
            let mut random = Seeded::new(9);
            for step in 0..120 {
                match random.choose(6) {
                    0 => net.tick(),
                    1 => net.sync(random.choose(3) as u32 + 1),
                    2 if net.leader().is_some() => drop(net.propose(net.leader().unwrap())),
                    _ if !net.wire.is_empty() => net.deliver(0),
                    _ => net.tick(),
                }
                if step == crash_at {
                    net.crash(victim, random.choose(3) as usize);
                    net.restart(victim);
                }
            }
            net.check_end();
        }
    }
}

#[test]
fn no_timer_runs_before_start() {
    let raft = recover(vec![ballot(1, None), Record::Append(entry(1, 1))]).unwrap();
    assert_eq!(raft.deadline(), Some(transport::Time::MAX));
    assert_eq!(raft.leader(), None);
}

#[test]
fn only_streaming_recovery_rejects_late_checkpoint() {
    let config = Config::new(NodeId(1), [NodeId(1)]).unwrap();
    let position = raft_core::Position { term: Term(1), index: Index(5) };
    let checkpoint = raft_core::parts::Checkpoint {
        position,
        members: raft_core::Members::new(config.quorum_system().clone()).unwrap(),
        commands: Index(1),
        term: Term(2),
        vote: Some(NodeId(1)),
        log_from: Token(9),
    };
    let commands = Batch::commands(Term(1), Index(1), [7_u64]).unwrap();
    let records = vec![
        Stored { token: Token(7), record: Record::Snapshot { position, commands } },
        Stored { token: Token(8), record: Record::Checkpoint(Box::new(checkpoint)) },
    ];

    let streamed = Raft::recover_from(&config, &mut records.clone().into_iter());
    assert_eq!(streamed.unwrap_err(), RecoverError::LateCheckpoint { token: Token(8) });
    let raft = Raft::recover(&config, records).unwrap();
    assert_eq!(
        (raft.term(), raft.vote(), raft.commit_index()),
        (Term(2), Some(NodeId(1)), Index(5))
    );
}
