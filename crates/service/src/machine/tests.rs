//! Tests of the state machine, entry by entry.

mod export;
mod release;
mod replay;
mod tokens;
mod variants;

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::codec::{Bincode, Codec};
use transport::{NodeId, Recover};

use super::*;
use crate::entry::{Key, Open, Write};
use crate::{Service, codec};

const NODE: NodeId = NodeId(1);

/// Adds numbers. Its timer doubles the sum.
#[derive(Default, Deserialize, Serialize)]
struct Sum {
    sum: u64,
    timer: Option<Duration>,
}

impl Service for Sum {
    const VERSION: u32 = 2;
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, number: u64, context: Context) -> u64 {
        self.sum += number;
        self.timer = (number == 1_000).then_some(context.time + Duration::from_secs(60));
        self.sum
    }

    fn next_timer(&self) -> Option<Duration> {
        self.timer
    }

    fn on_timer(&mut self, _: Context) {
        (self.sum, self.timer) = (self.sum * 2, None);
    }
}

fn machine(build: Build) -> StateMachine {
    StateMachine::open(build, &Location::default(), false).unwrap()
}

struct Log {
    machine: StateMachine,
    time: Time,
}

impl Log {
    /// Entry 1 opens the session of `NODE`.
    fn new() -> Self {
        let mut log = Self { machine: machine(Build::of::<Sum>()), time: Time::ZERO };
        assert_eq!(log.open(0, 2), Outcome::Opened(1));
        log
    }

    fn apply(&mut self, action: Action) -> Option<Outcome> {
        let index = Index(self.machine.applied + 1);
        let outcome = self.machine.apply(index, &Entry::Stamped(self.time, action));
        self.machine.reached(index);
        outcome
    }

    fn open(&mut self, previous: u64, version: u32) -> Outcome {
        let open = Open { node: NODE, previous, version, address: "a:1".into() };
        self.apply(Action::Open(open)).unwrap()
    }

    fn write(&mut self, write: Write) -> Outcome {
        self.apply(Action::Write(write)).unwrap()
    }

    fn load(&mut self, snapshot: &[Entry]) {
        self.machine.clear();
        snapshot.iter().for_each(|part| self.machine.load(Index(100), part));
        self.machine.loaded(Index(100));
    }

    fn sum(&self) -> u64 {
        self.machine.state().downcast_ref::<Sum>().unwrap().sum
    }
}

fn add(sequence: u64, number: u64) -> Write {
    let command = codec::encode(&number).unwrap().into();
    Write {
        node: NODE,
        session: 1,
        sequence,
        ended_below: 0,
        key: None,
        required_version: 1,
        command,
    }
}

/// The table has room for two keys, for ten seconds each.
fn keyed(name: &str, sequence: u64) -> Write {
    let key = Key { name: name.into(), window: Duration::from_secs(10), table_bytes_max: 200 };
    Write { key: Some(key), ..add(sequence, 1) }
}

fn reply(sum: u64) -> Outcome {
    Outcome::Reply(codec::encode(&sum).unwrap().into())
}

#[test]
fn repeated_write_returns_first_reply() {
    let mut log = Log::new();
    let outcomes = [add(1, 5), add(0, 2), add(1, 5), add(0, 2)].map(|write| log.write(write));
    assert_eq!((outcomes, log.sum()), ([5, 7, 5, 7].map(reply), 7));
}

#[test]
fn finished_write_is_not_applied_again() {
    let mut log = Log::new();
    log.write(add(0, 5));
    log.write(Write { ended_below: 2, ..add(3, 1) });
    log.write(add(2, 1));
    assert_eq!(log.machine.tables.outcomes().count(), 2);
    assert_eq!((log.write(add(0, 5)), log.sum()), (Outcome::Skipped, 7));
}

#[test]
fn write_from_expired_session_is_rejected() {
    let mut log = Log::new();
    log.write(add(0, 5));
    assert_eq!(log.open(1, 2), Outcome::Opened(3));
    assert_eq!((log.write(add(0, 5)), log.sum()), (Outcome::SessionExpired, 5));
    assert_eq!(log.write(Write { session: 3, ..add(0, 1) }), reply(6));
    assert_eq!(log.machine.tables.outcome(&add(0, 5)), None);
}

#[test]
fn delayed_open_keeps_current_session() {
    let mut log = Log::new();
    assert_eq!(log.open(1, 1), Outcome::Opened(2));
    assert_eq!(log.open(0, 2), Outcome::OtherSession(2));
    assert_eq!(log.machine.tables.version_of(NODE), Some(1));
    log.apply(Action::Address(NODE, "b:2".into()));
    assert_eq!(log.machine.tables.addresses()[&NODE], "a:1");
}

#[test]
fn key_returns_first_reply_within_window() {
    let mut log = Log::new();
    assert_eq!(log.write(keyed("a", 0)), reply(1));
    log.time = Time::from_millis(9_999);
    assert_eq!(log.write(keyed("a", 1)), reply(1));
    log.time = Time::from_millis(10_000);
    assert_eq!(log.write(keyed("a", 2)), reply(2));
}

#[test]
fn key_of_another_command_is_rejected() {
    let mut log = Log::new();
    log.apply(Action::EntryVersion(4));
    assert_eq!(log.apply(Action::KeyedWrite(keyed("a", 0), 7)), Some(reply(1)));
    log.load(&log.machine.snapshot());

    let actions = [
        Action::KeyedWrite(keyed("a", 1), 8),
        Action::KeyedWriteIfKnown(keyed("a", 2), 8),
        Action::KeyedWrite(keyed("a", 3), 7),
        Action::KeyedWriteIfKnown(keyed("a", 4), 7),
    ];
    let expected = [Outcome::KeyReused, Outcome::KeyReused, reply(1), reply(1)];
    assert_eq!(actions.map(|action| log.apply(action).unwrap()), expected);

    log.time = Time::from_millis(10_000);
    let late_copy = log.apply(Action::KeyedWrite(keyed("a", 1), 8));
    assert_eq!((late_copy, log.sum()), (Some(Outcome::KeyReused), 1));
    assert_eq!(log.apply(Action::KeyedWrite(keyed("a", 5), 8)), Some(reply(2)));
}

#[test]
fn key_without_fingerprint_matches_any_command() {
    let mut log = Log::new();
    log.apply(Action::EntryVersion(3));
    log.write(keyed("a", 0));
    assert_eq!(log.write(Write { command: add(0, 9).command, ..keyed("a", 1) }), reply(1));

    log.apply(Action::EntryVersion(4));
    log.load(&log.machine.snapshot());
    for sequence in [2, 3] {
        assert_eq!(log.apply(Action::KeyedWrite(keyed("a", sequence), sequence)), Some(reply(1)));
    }
}

#[test]
fn full_table_rejects_only_new_keys() {
    let mut log = Log::new();
    let outcomes = [keyed("a", 0), keyed("b", 1), keyed("c", 2), keyed("a", 3), add(4, 1)];
    let expected = [reply(1), reply(2), Outcome::KeyTableFull, reply(1), reply(3)];
    assert_eq!(outcomes.map(|write| log.write(write)), expected);

    log.time = Time::from_millis(10_000);
    assert_eq!(
        log.write(keyed("c", 2)),
        Outcome::KeyTableFull,
        "a late copy of the rejected write"
    );
    assert_eq!(log.write(keyed("c", 5)), reply(4));
}

#[test]
fn entry_version_2_follows_leader_key_admission() {
    let mut log = Log::new();
    log.apply(Action::EntryVersion(2));
    let outcomes = [keyed("a", 0), keyed("b", 1), keyed("c", 2)].map(|write| log.write(write));
    assert_eq!(outcomes, [1, 2, 3].map(reply));

    let mut if_known = |write| log.apply(Action::WriteIfKnown(write)).unwrap();
    let outcomes = [keyed("c", 2), keyed("a", 3), keyed("d", 4)].map(&mut if_known);
    assert_eq!(outcomes, [reply(3), reply(1), Outcome::KeyTableFull]);
    assert_eq!((log.write(keyed("d", 4)), log.sum()), (Outcome::KeyTableFull, 3), "a late copy");
}

#[test]
fn leader_plans_nothing_below_minimum_entry_version() {
    let raft = Raft::recover(&raft_core::Config::new(NODE, [NODE]).unwrap(), Vec::new()).unwrap();
    let write = Call::Propose(Action::Write(add(0, 1)));
    for version in 1..=ENTRY_VERSION_MIN {
        let mut log = Log::new();
        log.apply(Action::EntryVersion(version));
        let machine = &log.machine;
        let is_below = version < ENTRY_VERSION_MIN;

        assert_eq!(matches!(machine.plan(&write, Time::ZERO, &raft), Plan::Wait), is_below);
        assert_eq!(machine.cluster_change(&Call::Remove(NODE)).is_none(), is_below);
        let raise = Entry::Stamped(Time::ZERO, Action::EntryVersion(ENTRY_VERSION_MIN));
        assert_eq!(machine.due().and_then(|now| machine.alarm(now)), is_below.then_some(raise));
    }
}

#[test]
fn id_reserved_under_entry_version_2_is_not_retired() {
    let mut log = Log::new();
    log.apply(Action::EntryVersion(2));
    assert_eq!(log.apply(Action::Reserve(3)), Some(Outcome::Reply(vec![4, 0, 0, 0].into())));
    log.apply(Action::EntryVersion(3));
    assert!(!log.machine.is_retired(NodeId(4)));
}

#[test]
fn halts_at_unsupported_entry_version() {
    let cause = "entry version 5 is in force, and this release of Concord supports 4";
    let halt = |index| Halt::Undecodable { index, cause: cause.to_owned() };
    let mut log = Log::new();
    log.apply(Action::EntryVersion(5));
    assert_eq!(log.machine.halt.take(), Some(halt(2)));

    let mut other = Log::new();
    other.load(&log.machine.snapshot());
    assert_eq!(other.machine.halt(), Some(&halt(100)));
}

/// Data directories and peers have these bytes. Never regenerate them.
#[test]
fn entry_version_2_keeps_its_format() {
    let mut log = Log::new();
    log.apply(Action::EntryVersion(2));
    let write = Write { command: transport::Bytes::default(), ..keyed("a", 3) };
    let actions = [Action::EntryVersion(2), Action::WriteIfKnown(write)];
    let mut bytes = Vec::new();
    Bincode.encode(&actions, &mut bytes, 1 << 16).unwrap();
    assert_eq!(bytes, b"\x07\x02\x08\x01\x01\x03\x00\x01\x01a\n\x00\xc8\x01\x00");
    assert!(codec::encode(&log.machine.tables).unwrap().ends_with(b"dkeys\x80mentry_version\x02"));
}

#[test]
fn only_entry_version_3_stores_retired_ids() {
    let endings: [(u32, &[u8]); 2] = [(2, b"version\x02"), (3, b"version\x03gretired\x81\x04")];
    for (version, ending) in endings {
        let mut log = Log::new();
        log.apply(Action::EntryVersion(version));
        log.machine.tables.retire(NodeId(4));
        assert!(codec::encode(&log.machine.tables).unwrap().ends_with(ending), "{version}");
    }
}

#[test]
fn retired_ids_are_bounded_and_stay_retired() {
    let mut tables = Tables::default();
    tables.raise_entry_version(3);
    (1..=2_000).for_each(|id| tables.retire(NodeId(id)));

    assert!(codec::encode(&tables).unwrap().len() < 4_000);
    assert!((1..=2_000).all(|id| tables.is_retired(NodeId(id))));
    assert_eq!(tables.reserve(3), Outcome::Reply(2_001_u32.to_le_bytes().to_vec().into()));
    assert!(!tables.for_new_cluster().is_retired(NodeId(1)));
}

#[test]
fn command_is_rejected_before_its_version() {
    let mut log = Log::new();
    let new = |sequence| Write { required_version: 2, ..add(sequence, 1) };
    assert_eq!(log.write(Write { command: "?".into(), ..new(0) }), Outcome::Version(1));
    assert_eq!(log.apply(Action::Upgrade(2)), Some(Outcome::Done));
    assert_eq!([new(0), new(1)].map(|write| log.write(write)), [Outcome::Version(1), reply(1)]);
}

#[test]
fn cluster_version_never_exceeds_session_version() {
    let mut log = Log::new();
    assert_eq!(log.open(1, 1), Outcome::Opened(2));
    assert_eq!((log.apply(Action::Upgrade(2)), log.machine.cluster_version()), (None, 1));
    assert_eq!(log.open(2, 2), Outcome::Opened(4));
    assert_eq!(
        (log.apply(Action::Upgrade(2)), log.machine.cluster_version()),
        (Some(Outcome::Done), 2)
    );
    assert_eq!(log.open(4, 1), Outcome::Version(2));
}

#[test]
fn halts_at_unsupported_cluster_version() {
    let halt = Some(&Halt::Version { in_force: 3, supported: 2 });
    let mut log = Log::new();
    log.open(1, 3);
    log.apply(Action::Upgrade(3));
    assert_eq!(log.machine.halt(), halt);

    log.machine.halt = None;
    let mut other = Log::new();
    other.load(&log.machine.snapshot());
    assert_eq!(other.machine.halt(), halt);
}

#[test]
fn halted_machine_neither_applies_nor_snapshots() {
    let mut log = Log::new();
    let earlier = log.machine.snapshot();
    log.write(add(0, 5));
    log.write(Write { command: codec::encode(&"five").unwrap().into(), ..add(1, 0) });
    assert_eq!(log.write(add(2, 1)), Outcome::Skipped);
    log.load(&earlier);
    assert!(matches!(log.machine.halt(), Some(Halt::Undecodable { index: 3, .. })));
    assert_eq!((log.sum(), log.machine.applied), (5, 2));
    assert_eq!(log.machine.next_chunk(true), Some((vec![Entry::NoSnapshot], true)));
}

#[test]
fn snapshot_restores_state_and_tables() {
    let mut log = Log::new();
    log.time = Time::from_millis(7);
    log.write(keyed("a", 0));
    log.apply(Action::Upgrade(2));
    log.apply(Action::EntryVersion(2));

    let mut restored = Log::new();
    restored.write(add(0, 9));
    restored.load(&log.machine.snapshot());
    assert_eq!((&restored.machine.tables, restored.sum()), (&log.machine.tables, 1));
}

#[test]
fn snapshot_with_unknown_field_is_rejected() {
    let mut log = Log::new();
    log.write(add(0, 5));
    let state = codec::encode(&serde_json::json!({ "sum": 6, "fees": 1 })).unwrap();
    log.load(&[log.machine.snapshot().remove(0), Entry::State(state.into())]);
    let cause = "in its snapshot: unknown field `fees`".to_owned();
    assert_eq!(
        (log.machine.halt(), log.sum()),
        (Some(&Halt::Undecodable { index: 100, cause }), 5)
    );
}

#[test]
fn due_timer_fires_before_command() {
    let mut log = Log::new();
    log.apply(Action::EntryVersion(ENTRY_VERSION_MIN));
    log.write(add(0, 1_000));
    assert_eq!(log.machine.due(), Some(Time::ZERO + TICK_INTERVAL));

    log.time = Time::from_millis(59_999);
    log.apply(Action::Tick);
    assert_eq!((log.sum(), log.machine.due()), (1_000, Some(Time::from_millis(60_000))));

    log.time = Time::from_millis(60_000);
    assert_eq!((log.write(add(1, 1)), log.machine.due()), (reply(2_001), None));
    assert!(!log.machine.is_timer_stuck());

    log.time = Time::ZERO;
    log.apply(Action::Tick);
    assert_eq!(log.machine.time(), Some(Time::from_millis(60_000)));
}

/// Data directories and peers have these bytes. Never regenerate them.
#[test]
fn entries_calls_and_snapshots_keep_their_format() {
    let mut log = Log::new();
    log.write(keyed("a", 0));

    let open = Open { node: NODE, previous: 7, version: 2, address: "a:1".into() };
    let actions = [
        Action::Write(keyed("a", 3)),
        Action::Tick,
        Action::Open(open),
        Action::Address(NODE, "b:2".into()),
        Action::Forget(NODE),
        Action::Upgrade(2),
    ];
    let entries =
        (actions.map(|it| Entry::Stamped(Time::from_nanos(9), it)), Entry::Supports(NODE, 2));
    let calls = [
        Call::Propose(Action::Tick),
        Call::Supports(NODE, 2),
        Call::Barrier,
        Call::AddLearner(NODE),
        Call::Promote(NODE),
        Call::Remove(NODE),
        Call::StepDown(NODE),
    ];
    let outcomes = [
        Outcome::Done,
        reply(1),
        Outcome::Unencodable("a".into()),
        Outcome::Version(1),
        Outcome::KeyTableFull,
        Outcome::SessionExpired,
        Outcome::Opened(1),
        Outcome::OtherSession(1),
        Outcome::Invalid("a".into()),
        Outcome::Skipped,
    ];

    let mut bytes = Vec::new();
    Bincode
        .encode(&(entries, calls, outcomes, log.machine.snapshot()), &mut bytes, 1 << 16)
        .unwrap();
    assert_eq!(
        bytes.escape_ascii().to_string(),
        include_str!("../../tests/data/format.txt").trim_end()
    );
}

#[test]
fn changed_type_keeps_stored_value_or_halts() {
    #[derive(Default, Deserialize, Serialize)]
    struct Field<T> {
        value: T,
    }

    impl<T: Default + Serialize + DeserializeOwned + Send + 'static> Service for Field<T> {
        type Command = T;
        type Reply = ();

        fn apply(&mut self, value: T, _: Context) {
            self.value = value;
        }
    }

    /// Whether a build with the type `New` accepts the value: in a command, and in a snapshot.
    fn opens<Old, New>(value: Old) -> [bool; 2]
    where
        Old: Serialize,
        Field<Old>: Service,
        Field<New>: Service,
    {
        let [mut old, mut replaying, mut loading] =
            [Build::of::<Field<Old>>(), Build::of::<Field<New>>(), Build::of::<Field<New>>()]
                .map(|build| Log { machine: machine(build), time: Time::ZERO });
        for log in [&mut old, &mut replaying] {
            log.open(0, 1);
            log.write(Write { command: codec::encode(&value).unwrap().into(), ..add(0, 0) });
        }
        loading.load(&old.machine.snapshot());
        [replaying, loading].map(|log| log.machine.halt().is_none())
    }

    assert_eq!(opens::<u32, u64>(300), [true; 2]);
    assert_eq!(opens::<u32, Option<u32>>(300), [true; 2]);

    assert_eq!(opens::<u32, u8>(300), [false; 2]);
    assert_eq!(opens::<i32, u32>(-1), [false; 2]);
    assert_eq!(opens::<u64, f64>(u64::MAX), [false; 2]);
    assert_eq!(opens::<f64, f32>(0.1), [false; 2]);
    assert_eq!(opens::<Option<u8>, u8>(None), [false; 2]);
    assert_eq!(opens::<String, Vec<u8>>("a".into()), [false; 2]);
    assert_eq!(opens::<Vec<u8>, BTreeSet<u8>>(vec![1, 1]), [false; 2]);
    assert_eq!(opens::<Sum, Field<Option<u64>>>(Sum { sum: 1, timer: None }), [false; 2]);
}
