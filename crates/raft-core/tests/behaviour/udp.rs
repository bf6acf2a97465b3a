//! The parts of the example `udp`: its log survives any torn write, and its loop also runs Paxos.

#![cfg(feature = "std")]

#[path = "../../examples/udp/log.rs"]
mod log;
#[path = "../../examples/udp/node.rs"]
mod node;
#[path = "../../examples/udp/socket.rs"]
mod socket;

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use paxos_core::{Config, Event, Paxos, QuorumSystem, Refusal, Request, Value};
use transport::environment::EncodingError;
use transport::serde::de::DeserializeOwned;
use transport::serde::{Deserialize, Serialize};
use transport::{Ends, NodeId, RequestId, Stored, Token};

use log::Log;
use socket::Socket;

fn stored(number: u64) -> Stored<String> {
    Stored { token: Token(number), record: format!("record {number}") }
}

/// Appends a record as a restarted node would, and returns the records that were there before.
fn reopen_and_append(path: &Path, number: u64) -> Vec<Stored<String>> {
    let (mut log, records) = Log::open(path).unwrap();
    log.append(&stored(number)).unwrap();
    log.sync().unwrap();
    records
}

/// Writes a log of two records of equal length, and returns its bytes.
fn two_records(path: &Path) -> Vec<u8> {
    fs::write(path, []).unwrap();
    reopen_and_append(path, 1);
    reopen_and_append(path, 2);
    fs::read(path).unwrap()
}

#[test]
fn a_write_that_is_torn_at_any_byte_is_cut_off_and_the_log_continues() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let bytes = two_records(&path);

    for end in bytes.len() / 2..bytes.len() {
        // A file system may also extend the file before the data arrives.
        let zeros = vec![0; end % 2 * 100];
        fs::write(&path, [&bytes[..end], &zeros].concat()).unwrap();
        assert_eq!(reopen_and_append(&path, 3), [stored(1)], "{end}");
        assert_eq!(Log::open(&path).unwrap().1, [stored(1), stored(3)], "{end}");
    }
}

#[test]
fn damage_before_the_last_record_is_an_error_and_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let bytes = two_records(&path);

    for index in 0..bytes.len() / 2 {
        let mut damaged = bytes.clone();
        damaged[index] ^= 0x10;
        fs::write(&path, &damaged).unwrap();
        let error = Log::open::<String>(&path).err().expect("an error");
        assert_eq!(error.kind(), ErrorKind::InvalidData, "{index}");
        assert_eq!(fs::read(&path).unwrap(), damaged);
    }
}

#[test]
fn a_log_that_is_missing_in_use_or_of_another_protocol_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let kind = |path| Log::open::<bool>(path).err().map(|error| error.kind());
    assert_eq!(kind(&path), Some(ErrorKind::NotFound));

    two_records(&path);
    assert_eq!(kind(&path), Some(ErrorKind::InvalidData));
    let (_open, records) = Log::open::<String>(&path).unwrap();
    assert_eq!(records.len(), 2);
    assert_eq!(kind(&path), Some(ErrorKind::Other));
}

/// Starts three Paxos nodes from their logs, proposes `value` at one, and stops them after the
/// response.
fn propose<V>(directory: &Path, proposer: NodeId, value: V) -> Event<V>
where
    V: Value + DeserializeOwned + Serialize + Send + 'static,
{
    let ids = [0, 1, 2].map(NodeId);
    let sockets = ids.map(|id| (id, UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap()));
    let addresses = sockets.iter().map(|(id, socket)| (*id, socket.local_addr().unwrap()));
    let members: BTreeMap<_, _> = addresses.collect();

    let (sender, events) = mpsc::channel();
    let nodes = sockets.map(|(id, socket)| {
        let socket = Socket::new(id, socket, members.clone());
        let waker = socket.waker().unwrap();
        let config = Config::new(id, QuorumSystem::majority(ids).unwrap()).unwrap();
        let config = config.patience(Duration::from_secs(60));
        let path = directory.join(id.to_string());
        let (client, requests) = mpsc::channel();
        let sender = sender.clone();
        let on_event = move |event| sender.send(event).unwrap();
        let run = move || node::run::<Paxos<V>>(&config, &path, socket, &requests, on_event);
        (client, waker, thread::spawn(run))
    });

    let (client, waker, _) = &nodes[proposer.0 as usize];
    client.send(Request::Propose { id: RequestId(1), value }).unwrap();
    waker.wake_by_ref();
    let mut events = std::iter::from_fn(|| events.recv_timeout(Duration::from_secs(120)).ok());
    let response = events.find(|event| event.ends().is_some()).expect("a response");

    for (client, waker, thread) in nodes {
        drop(client);
        waker.wake();
        thread.join().unwrap().unwrap();
    }
    response
}

#[test]
fn the_same_loop_runs_paxos_which_keeps_the_size_limit_and_restarts_from_its_files() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    ["n0", "n1", "n2"].iter().for_each(|name| fs::write(directory.join(name), []).unwrap());

    let response = propose(directory, NodeId(0), "x".repeat(100_000));
    let Event::Refused { refusal: Refusal::TooLarge { bytes_max, .. }, .. } = response else {
        panic!("a value beyond a datagram is rejected");
    };

    let largest = "x".repeat(bytes_max);
    let decided = |is_own| Event::Decided { id: RequestId(1), value: largest.clone(), is_own };
    assert_eq!(propose(directory, NodeId(0), largest.clone()), decided(true));
    assert_eq!(propose(directory, NodeId(2), "too late".to_owned()), decided(false));
}

#[test]
fn a_value_that_would_stop_the_node_or_its_restart_is_rejected() {
    /// Its default weight ignores the text, and bincode cannot decode it without a text.
    #[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
    struct Note {
        #[serde(skip_serializing_if = "String::is_empty")]
        text: String,
    }
    impl Value for Note {}

    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    ["n0", "n1", "n2"].iter().for_each(|name| fs::write(directory.join(name), []).unwrap());
    let note = |bytes| Note { text: "x".repeat(bytes) };
    let rejection = |value| match propose(directory, NodeId(0), value) {
        Event::Refused { refusal, .. } => refusal,
        other => panic!("{other:?}"),
    };

    assert!(matches!(rejection(note(10_000)), Refusal::TooLarge { .. }));
    assert_eq!(rejection(note(0)), Refusal::Undecodable(EncodingError::Mismatch));
    let decided = Event::Decided { id: RequestId(1), value: note(1), is_own: true };
    assert_eq!(propose(directory, NodeId(0), note(1)), decided);
}
