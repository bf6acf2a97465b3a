//! Tests of the `udp` example: its write-ahead log, socket and event loop, with Raft and Paxos.

#![cfg(feature = "std")]

#[path = "../../examples/udp/log.rs"]
mod log;
#[path = "../../examples/udp/machine.rs"]
mod machine;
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
use transport::network::Envelope;
use transport::serde::de::DeserializeOwned;
use transport::serde::{Deserialize, Serialize};
use transport::{FinalEvent, NodeId, RequestId, Stored, Token, Transport};

use log::Log;
use socket::Socket;

const NODE: NodeId = NodeId(0);

fn stored(number: u64) -> Stored<String> {
    Stored { token: Token(number), record: format!("record {number}") }
}

/// Appends a record as a restarted node would, and returns the records that were there before.
fn reopen_and_append(path: &Path, number: u64) -> Vec<Stored<String>> {
    let (mut log, recovered) = Log::open(path, NODE).unwrap();
    log.append(&stored(number), None).unwrap();
    log.sync().unwrap();
    recovered.records
}

/// Writes a log of two records, and returns its bytes and the offset of the second record.
fn two_records(path: &Path) -> (Vec<u8>, usize) {
    fs::write(path, []).unwrap();
    reopen_and_append(path, 1);
    let second = fs::read(path).unwrap().len();
    reopen_and_append(path, 2);
    (fs::read(path).unwrap(), second)
}

#[test]
fn torn_write_is_truncated() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let (bytes, second) = two_records(&path);

    for end in second..bytes.len() {
        // A file system may also extend the file before the data arrives.
        let zeros = vec![0; end % 2 * 100];
        fs::write(&path, [&bytes[..end], &zeros].concat()).unwrap();
        let torn_bytes = Log::open::<String>(&path, NODE).unwrap().1.torn_bytes;
        assert_eq!(torn_bytes, end - second + zeros.len());
        assert_eq!(reopen_and_append(&path, 3), [stored(1)], "{end}");
        assert_eq!(Log::open(&path, NODE).unwrap().1.records, [stored(1), stored(3)], "{end}");
    }
}

#[test]
fn mid_log_corruption_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let (bytes, second) = two_records(&path);

    for index in 0..second {
        let mut damaged = bytes.clone();
        damaged[index] ^= 0x10;
        fs::write(&path, &damaged).unwrap();
        let error = Log::open::<String>(&path, NODE).err().expect("an error");
        assert_eq!(error.kind(), ErrorKind::InvalidData, "{index}");
        assert_eq!(fs::read(&path).unwrap(), damaged);
    }
}

#[test]
fn missing_locked_or_incompatible_log_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let kind = |path| Log::open::<bool>(path, NODE).err().map(|error| error.kind());
    assert_eq!(kind(&path), Some(ErrorKind::NotFound));

    two_records(&path);
    assert_eq!(kind(&path), Some(ErrorKind::InvalidData));
    let (_open, recovered) = Log::open::<String>(&path, NODE).unwrap();
    assert_eq!(recovered.records.len(), 2);
    assert_eq!(kind(&path), Some(ErrorKind::Other));
}

#[test]
fn foreign_file_is_rejected_and_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let (of_another_node, _) = two_records(&path);

    for bytes in [of_another_node, b"c".into(), b"some text\n".repeat(5_000), vec![0; 100]] {
        fs::write(&path, &bytes).unwrap();
        let error = Log::open::<String>(&path, NodeId(1)).err().expect("an error");
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        assert_eq!(fs::read(&path).unwrap(), bytes);
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    }
}

#[test]
fn checkpoint_deletes_only_obsolete_records() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let (bytes, _) = two_records(&path);
    fs::write(directory.path().join("log.compacting"), bytes.repeat(3)).unwrap();

    let (mut log, _) = Log::open::<String>(&path, NODE).unwrap();
    log.append(&stored(3), Some(Token(2))).unwrap();
    // Windows lets nobody read a locked file.
    drop(log);
    assert_eq!(fs::read(&path).unwrap(), bytes, "the checkpoint is not durable yet");

    let (mut log, _) = Log::open::<String>(&path, NODE).unwrap();
    log.append(&stored(3), Some(Token(2))).unwrap();
    for number in [4, 5] {
        log.append(&stored(number), None).unwrap();
        log.sync().unwrap();
    }
    assert!(Log::open::<String>(&path, NODE).is_err(), "the new file is locked too");

    drop(log);
    assert_eq!(reopen_and_append(&path, 6), [2, 3, 4, 5].map(stored));
}

/// The socket of a single-node cluster.
fn lone_socket<M>() -> Socket<M> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let members = [(NODE, socket.local_addr().unwrap())].into();
    Socket::new(NODE, socket, members)
}

#[test]
fn wake_ups_do_not_delay_messages() {
    let mut socket = lone_socket::<u64>();
    let waker = socket.waker().unwrap();
    (0..10_000).for_each(|_| waker.wake_by_ref());
    let envelope = Envelope { source: NODE, target: NODE, message: 7 };
    socket.send(envelope.clone()).unwrap();

    // The flag and the one datagram can each end a wait.
    let received = (0..3).find_map(|_| socket.receive_timeout(Duration::from_secs(10)).unwrap());
    assert_eq!(received, Some(envelope));
}

/// Runs a single Raft node until it has committed `count` numbers. Returns all lines that it
/// restored or applied.
fn commit_numbers(path: &Path, count: u64) -> Vec<String> {
    use raft_core::{Batch, Config, Event, Raft, Request};

    let (client, requests) = mpsc::channel();
    let mut client = Some(client);
    let mut tail = machine::Tail::new();
    let mut lines = Vec::new();
    let on_event = |event: Event<String>| {
        match &event {
            Event::Leader { .. } => {
                let client = client.take().expect("only one election");
                for id in (1..=count).map(RequestId) {
                    client.send(Request::Propose { id, command: id.0.to_string() }).unwrap();
                }
            }
            Event::Committed(batch) => lines.extend_from_slice(batch.entries()),
            Event::Restore { commands, .. } => {
                lines.extend(commands.batches().flat_map(Batch::entries).cloned());
            }
            Event::Refused { refusal, .. } => panic!("{refusal}"),
            _ => {}
        }
        tail.on_event(&event)
    };

    let config = Config::new(NODE, [NODE]).unwrap().requests_max(2_000).unwrap();
    let config = config.disk_timeout(Duration::from_secs(120));
    node::run::<Raft<String>>(&config, path, lone_socket(), &requests, on_event).unwrap();
    lines
}

#[test]
fn released_log_opens_and_stays_bounded() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    fs::write(&path, include_bytes!("../data/udp-0.1.1.log")).unwrap();

    let mut lines = commit_numbers(&path, 30_000);
    assert_eq!(lines[..4], ["one", "two", "three", "1"]);
    assert_eq!(lines.len(), 30_003);
    assert!(fs::metadata(&path).unwrap().len() < 80_000, "the lines alone take 169 kB");

    let restarted = commit_numbers(&path, 1);
    lines.push("1".to_owned());
    assert!(restarted.len() > 100 && lines.ends_with(&restarted));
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
        let config = config.request_timeout(Duration::from_secs(60));
        let path = directory.join(id.to_string());
        let (client, requests) = mpsc::channel();
        let sender = sender.clone();
        let on_event = move |event| {
            sender.send(event).unwrap();
            None
        };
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
fn paxos_enforces_size_limit_and_recovers() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    ["n0", "n1", "n2"].iter().for_each(|name| fs::write(directory.join(name), []).unwrap());

    let response = propose(directory, NodeId(0), "x".repeat(100_000));
    let Event::Refused { refusal: Refusal::TooLarge { bytes_max, .. }, .. } = response else {
        panic!("a value larger than a datagram must be rejected");
    };

    let largest = "x".repeat(bytes_max);
    let decided = |is_own| Event::Decided { id: RequestId(1), value: largest.clone(), is_own };
    assert_eq!(propose(directory, NodeId(0), largest.clone()), decided(true));
    assert_eq!(propose(directory, NodeId(2), "too late".to_owned()), decided(false));
}

#[test]
fn oversized_or_undecodable_value_is_rejected() {
    /// Its weight ignores the text, and bincode cannot decode it if the text is empty.
    #[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
    struct Note {
        #[serde(skip_serializing_if = "String::is_empty")]
        text: String,
    }
    impl Value for Note {
        fn weight_bytes(&self) -> usize {
            1
        }
    }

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
