//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use kv::{Ask, Command, Config, Event, Kv, Operation, Rejection, Reply, Request, SessionId};
use raft_core::{Index, Message, Record};
use testkit::fixture::{self, assert_unchanged, assert_variants};
use transport::codec::{Bincode, Codec};
use transport::driver::Now;
use transport::{Driver, Effect, NodeId, RequestId, Time};

#[test]
fn first_release_encodings_are_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<Command>>("message", stored);
    assert_unchanged::<Record<Command>>("record", stored);
}

/// A snapshot stores the last reply or rejection of each session.
#[test]
fn stored_variants_keep_their_indexes() {
    assert_variants::<Command>("Open Execute Load LoadSession OpenWithin ExecuteWithin");
    assert_variants::<Operation>("Put Append CompareAndSet Delete");
    assert_variants::<Reply>("Opened Written Mismatch Deleted Value Changed HandedOver");
    assert_variants::<Rejection>(
        "SessionClosed AlreadyAnswered SequenceGap SequenceZero AlreadyApplied KeyTooLong
         ValueTooLong OnlyInSnapshots",
    );
}

/// Logs have these bytes from 0.2.0 on. Never regenerate them.
#[test]
fn commands_with_limits_keep_their_format() {
    let decode = |bytes: &[u8]| Bincode.decode::<Command>(bytes).unwrap();
    assert_eq!(decode(&[4, 7]), Command::OpenWithin { sessions_max: 7 });

    let (session, operation) =
        (SessionId(Index(2)), Operation::Append { key: "k".into(), value: "v".into() });
    let append = Command::ExecuteWithin { session, sequence: 3, operation, value_bytes_max: 9 };
    assert_eq!(decode(&[5, 2, 3, 1, 1, b'k', 1, b'v', 9]), append);
}

const ID: NodeId = NodeId(0);

/// Long enough after the start for a sole voter to elect itself.
const NOW: Now = Now::simulated(Time::from_millis(1_000));

/// Makes all records durable, and returns the last event.
fn settle(node: &mut Driver<Kv>) -> Option<Event> {
    let mut last = None;
    while let Some(effect) = node.next_effect().unwrap() {
        match effect {
            Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                node.durable(token, NOW).unwrap();
            }
            Effect::Emit { event, .. } => last = Some(event),
            Effect::Send { .. } => unreachable!("the node has no peer"),
        }
    }
    last
}

fn sole_voter() -> Config {
    Config::new(raft_core::Config::new(ID, [ID]).unwrap())
}

/// Replays the log in a fixture. Returns a function that executes a request.
fn open(config: &Config, fixture: &str) -> impl FnMut(Ask) -> Result<Reply, Rejection> + use<> {
    let mut node = Driver::<Kv>::recover(ID, config, fixture::log("log", fixture), 0).unwrap();
    for time in [Now::simulated(Time::ZERO), NOW] {
        node.wake(time);
    }
    settle(&mut node);

    move |ask| {
        node.request(Request { id: RequestId(1), ask }, NOW).unwrap();
        node.wake(NOW);
        match settle(&mut node) {
            Some(Event::Done { reply, .. }) => Ok(reply),
            Some(Event::Rejected { rejection, .. }) => Err(rejection),
            other => panic!("unexpected response: {other:?}"),
        }
    }
}

#[test]
fn log_with_snapshot_keeps_keys_and_replies() {
    let config = sole_voter().value_bytes_max(8).unwrap();
    let mut call = open(&config, include_str!("../data/log-55605d8.txt"));

    // A retry gets the stored reply, and its operation is ignored.
    for (session, sequence, reply) in [
        (2, 1, Ok(Reply::Written)),
        (4, 1, Ok(Reply::Mismatch { actual: Some("12345".into()) })),
        (6, 1, Err(Rejection::ValueTooLong { bytes_max: 8 })),
        (8, 1, Ok(Reply::Deleted { existed: false })),
        (10, 3, Ok(Reply::Deleted { existed: true })),
        (12, 1, Ok(Reply::Written)),
    ] {
        let session = SessionId(Index(session));
        let operation = Operation::Delete { key: "a".into() };
        assert_eq!(call(Ask::Execute { session, sequence, operation }), reply, "{session}");
    }

    for (key, value) in [("a", Some("123456")), ("b", None), ("c", Some("3"))] {
        let value = value.map(Into::into);
        assert_eq!(call(Ask::Get { key: key.into() }), Ok(Reply::Value { value }), "{key}");
    }
}

/// The node now has the default limits, under which all three appends would succeed.
#[test]
fn entries_replay_with_their_own_limits() {
    let mut call = open(&sole_voter(), include_str!("../data/log-0.2.0.txt"));

    for (session, reply) in [
        (2, Err(Rejection::SessionClosed)),
        (3, Ok(Reply::Written)),
        (4, Err(Rejection::ValueTooLong { bytes_max: 8 })),
    ] {
        let session = SessionId(Index(session));
        let operation = Operation::Delete { key: "a".into() };
        assert_eq!(call(Ask::Execute { session, sequence: 1, operation }), reply, "{session}");
    }
    let value = Some("12345".into());
    assert_eq!(call(Ask::Get { key: "a".into() }), Ok(Reply::Value { value }));
}
