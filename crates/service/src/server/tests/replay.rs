//! The replay check, at a node that restarts with a build that applies old commands differently.

use std::sync::Mutex;

use transport::codec::{Bincode, Codec};
use transport::environment::{Seeded, StepMonitor};

use super::comparison::Twice;
use super::*;

const NODE: NodeId = IDS[2];

impl Test {
    fn write_times(&mut self, count: u64) {
        for _ in 0..count {
            self.call(IDS[0], increment(false)).unwrap();
        }
        self.run(SECOND / 10);
    }

    fn prepare_stop(&mut self, node: NodeId) {
        self.call(node, Operation::StoreBaseline).unwrap();
    }

    /// The entry at which the replay check has halted the node.
    fn failed_replay(&self, node: NodeId) -> Option<u64> {
        match self.cluster.running(node).unwrap().machine().halt() {
            Some(Halt::Replay { index }) => Some(*index),
            _ => None,
        }
    }
}

fn alone<S: Service>() -> Settings {
    let raft = raft_core::Config::new(IDS[0], [IDS[0]]).unwrap();
    Settings { raft, ..settings::<S>(IDS[0]) }
}

#[test]
fn rollout_ends_at_first_node_whatever_its_version() {
    for changed in [settings::<Twice<1>>(NODE), settings::<Twice<2>>(NODE)] {
        let mut test = Test::new();
        test.write_times(3);
        test.prepare_stop(NODE);

        for _ in 0..2 {
            test.restart_with(changed.clone());
            assert!(test.failed_replay(NODE).is_some());
        }
        test.restart::<Old>(NODE);
        assert_eq!(test.call(NODE, Operation::Read(count())), Ok(3));
    }
}

#[test]
fn crashed_sole_node_is_checked_up_to_its_last_comparison() {
    let cluster = Cluster::<Server>::new([IDS[0]], |_| alone::<Old>()).start().unwrap();
    let mut test = Test { cluster, requests: 0 };
    test.write_times(3);
    test.run(61 * SECOND);

    test.restart_with(alone::<Twice<2>>());
    assert!(test.failed_replay(IDS[0]).is_some());
    test.restart_with(alone::<Old>());
    assert_eq!(test.call(IDS[0], increment(false)), Ok(4));
    assert_eq!(test.status(IDS[0]).version, 1);
}

#[test]
fn stop_before_replay_keeps_baseline() {
    let mut test = Test::new();
    test.write_times(3);
    test.prepare_stop(NODE);

    test.cluster.partition(&[NODE]);
    test.restart::<Twice<1>>(NODE);
    test.cluster.running(NODE).unwrap().machine().take_baseline();
    test.prepare_stop(NODE);
    test.cluster.heal();
    test.run(SECOND);
    assert!(test.failed_replay(NODE).is_some());
}

#[test]
fn replay_is_checked_between_snapshots() {
    fn compacting<S: Service>(id: NodeId) -> Settings {
        let mut settings = settings::<S>(id);
        settings.limits.snapshot_entries = 16;
        settings
    }

    let mut test = Test::led_by_first(compacting::<Old>);
    let mut failures = 0;
    for round in 1..=8 {
        test.write_times(5);
        test.prepare_stop(NODE);
        test.restart_with(compacting::<Twice<1>>(NODE));
        failures += u32::from(test.failed_replay(NODE).is_some());

        // This build has another version, so its replies are compared too.
        test.restart_with(compacting::<New>(NODE));
        assert_eq!(test.failed_replay(NODE), None);
        test.prepare_stop(NODE);
        test.restart_with(compacting::<Old>(NODE));
        assert_eq!(test.call(NODE, Operation::Read(count())), Ok(5 * round));
    }
    assert!(failures >= 6, "{failures}");
}

#[test]
fn stale_read_waits_for_check() {
    let mut test = Test::new();
    test.write_times(3);

    // The replay stays short of a baseline that is far ahead.
    let ahead = serde_json::json!({ "index": 1_000, "version": 1, "replies": [] });
    let ahead = codec::decode_lenient(&codec::encode(&ahead).unwrap(), 9).unwrap();
    test.cluster.running(NODE).unwrap().machine().replay.borrow_mut().expect(Some(ahead), None);
    let read = test.call(NODE, Operation::ReadStale(count()));
    assert_eq!(read, Err(Error::NotExecuted(Reason::Timeout)));
}

#[test]
fn start_does_not_discard_baseline() {
    #[derive(Debug, Default)]
    struct Discards(Mutex<Vec<Token>>);

    impl StepMonitor for Discards {
        fn step_limit(&self) -> Duration {
            SECOND
        }

        fn discard(&self, records: &[Token]) {
            self.0.lock().unwrap().extend(records);
        }
    }

    let mut test = Test::new();
    test.write_times(3);
    test.prepare_stop(NODE);
    test.run(SECOND);
    let log = test.cluster.nodes()[&NODE].disk().durable().to_vec();
    let last = log.last().unwrap().token;
    let mut server = Server::recover(&settings::<Old>(NODE), log).unwrap();
    assert!(server.stored_baseline.is_some());

    let (discards, mut choices) = (Discards::default(), Seeded::new(0));
    let mut effects = Effects::resume(last);
    let cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    server.step(Input::Start, &mut cx.with_monitor(&discards));
    assert_eq!(*discards.0.lock().unwrap(), []);
}

#[test]
fn acceptance_covers_one_baseline() {
    let mut test = Test::new();
    test.write_times(3);
    test.prepare_stop(NODE);
    test.restart::<Twice<1>>(NODE);
    let accepted = test.failed_replay(NODE);

    let accepting = |mut settings: Settings| {
        settings.limits.accepted_replay = accepted;
        settings
    };
    test.restart_with(accepting(settings::<Twice<1>>(NODE)));
    assert!(test.status(NODE).is_ready && test.failed_replay(NODE).is_none());

    test.prepare_stop(NODE);
    test.restart_with(accepting(settings::<Old>(NODE)));
    assert!(test.failed_replay(NODE) > accepted);
}

/// Logs have these bytes from 0.2.0 on. Never regenerate them.
#[test]
fn baseline_keeps_its_format() {
    let bytes = b"\xa5eindex\x09gversion\x01greplies\x81\x82\x00\x07fcustom\x05estate\x82\x06\x81\x82\x01\x02";
    let position = raft_core::Position { term: Term(u64::MAX - 1), index: Index(1) };
    let entry = Entry::State(bytes.to_vec().into());
    let commands = raft_core::Batch::commands(position.term, Index(1), [entry]).unwrap();

    let mut baseline = None;
    recover_baseline(&mut baseline, &Record::Snapshot { position, commands });
    assert_eq!(codec::encode(&baseline.unwrap()).unwrap(), bytes);
}

/// Logs have these bytes from 0.2.0 on. Never regenerate them.
#[test]
fn revoked_baseline_keeps_its_format() {
    let stored =
        b"\x03\xfd\xfe\xff\xff\xff\xff\xff\xff\xff\x01\xfd\xfe\xff\xff\xff\xff\xff\xff\xff\x01\x00";
    let mut written = Vec::new();
    Bincode.encode(&baseline::encode(None), &mut written, stored.len()).unwrap();
    assert_eq!(written, stored);

    let mut test = Test::new();
    test.write_times(3);
    test.prepare_stop(NODE);
    test.run(SECOND);
    let mut log = test.cluster.nodes()[&NODE].disk().durable().to_vec();
    let is_checked = |log| {
        let server = Server::recover(&settings::<Old>(NODE), log).unwrap();
        server.machine().replay.borrow().baseline().is_some()
    };
    assert!(is_checked(log.clone()));
    let token = log.last().unwrap().token.next();
    log.push(Stored { token, record: Bincode.decode(stored).unwrap() });
    assert!(!is_checked(log));
}
