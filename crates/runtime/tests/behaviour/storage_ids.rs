//! Integration tests of data directories that were lost, replaced, copied or written by an earlier
//! release.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use runtime::{Config, Error, Notice, Runtime, StoppedLog};
use testkit::sockets::{self, WAIT_MAX, listen};
use transport::codec::{Bincode, Framing};
use transport::{NodeId, Stored};

use crate::counter::{Counter, Record};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);

fn start(dir: &Path, id: NodeId, peer: (NodeId, SocketAddr)) -> Runtime<Counter> {
    Runtime::start(config(dir, id, peer), &vec![peer.0], |()| {}).unwrap()
}

fn config(dir: &Path, id: NodeId, (peer, address): (NodeId, SocketAddr)) -> Config {
    let dir = dir.join(id.to_string());
    let config = Config::new("test", id, dir, listen());
    config.peer(peer, address).segment_bytes(4_096)
}

#[track_caller]
fn wait(condition: impl Fn() -> bool) {
    sockets::wait("a condition", condition);
}

fn is_linked(node: &Runtime<Counter>) -> bool {
    let status = node.status();
    status.is_some_and(|status| status.links[0].down.is_none())
}

fn last_received(node: &Runtime<Counter>) -> Option<u64> {
    node.inspect(|process| process.last_received)
}

/// Two nodes. Node 2 has stored and sent two numbers, and was backed up and restarted in between.
struct Pair {
    dir: tempfile::TempDir,
    one: Runtime<Counter>,
    two: Runtime<Counter>,
}

impl Pair {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let dead_address = listen().local_addr().unwrap();
        let one = start(dir.path(), ONE, (TWO, dead_address));
        let two = start(dir.path(), TWO, (ONE, one.address()));
        let mut pair = Self { dir, one, two };
        pair.store(1);
        pair.two.stop().unwrap();
        copy(&pair.data_dir(), &pair.backup_dir());
        pair.two = pair.start_two();
        pair.store(2);
        pair.two.stop().unwrap();
        pair
    }

    fn store(&self, count: u64) {
        wait(|| is_linked(&self.two));
        self.two.request(count).unwrap();
        wait(|| last_received(&self.one) == Some(count));
    }

    fn start_two(&self) -> Runtime<Counter> {
        start(self.dir.path(), TWO, (ONE, self.one.address()))
    }

    fn data_dir(&self) -> std::path::PathBuf {
        self.dir.path().join(TWO.to_string())
    }

    fn backup_dir(&self) -> std::path::PathBuf {
        self.dir.path().join("copy")
    }
}

fn copy(source: &Path, target: &Path) {
    fs::create_dir_all(target).unwrap();
    for entry in fs::read_dir(source).unwrap() {
        let entry = entry.unwrap();
        let copy = target.join(entry.file_name());
        // Windows lets nobody read a running node's lock file, which is empty.
        if entry.file_name() == "lock" {
            fs::write(copy, "").unwrap();
        } else {
            fs::copy(entry.path(), copy).unwrap();
        }
    }
}

#[test]
fn lost_directory_is_reported_on_both_sides() {
    let mut pair = Pair::new();
    fs::remove_dir_all(pair.data_dir()).unwrap();
    pair.two = pair.start_two();
    let rejection = Error::OtherDirectory { node: TWO, peer: ONE };
    wait(|| !pair.two.is_running());
    assert_eq!(pair.two.stop(), Err(rejection.clone()));
    assert_eq!(pair.one.refusals(), [rejection]);
    assert_eq!(pair.one.refusals(), []);

    // The peer still rejects the node after restarting.
    let dead_address = listen().local_addr().unwrap();
    pair.one.stop().unwrap();
    pair.one = start(pair.dir.path(), ONE, (TWO, dead_address));
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::OtherDirectory { .. })));
}

#[test]
fn only_current_directory_copy_is_accepted() {
    let mut pair = Pair::new();
    // Restart, so that the handshake reports the second record to the peer.
    pair.two = pair.start_two();
    pair.store(3);
    pair.two.stop().unwrap();
    let current = pair.dir.path().join("present");
    copy(&pair.data_dir(), &current);

    fs::remove_dir_all(pair.data_dir()).unwrap();
    copy(&pair.backup_dir(), &pair.data_dir());
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::OldDirectory { .. })));

    fs::remove_dir_all(pair.data_dir()).unwrap();
    copy(&current, &pair.data_dir());
    pair.two = pair.start_two();
    pair.store(4);
}

#[test]
fn allow_lost_disks_accepts_empty_peer() {
    let mut pair = Pair::new();
    pair.one.stop().unwrap();
    let dead_address = listen().local_addr().unwrap();
    let config = config(pair.dir.path(), ONE, (TWO, dead_address)).allow_lost_disks();
    pair.one = Runtime::start(config, &vec![TWO], |()| {}).unwrap();
    fs::remove_dir_all(pair.data_dir()).unwrap();
    pair.two = pair.start_two();
    pair.store(1);
    assert_eq!(pair.one.refusals(), []);
}

#[test]
fn excluded_peer_cannot_rejoin() {
    let mut pair = Pair::new();
    pair.one.stop().unwrap();
    let dir = pair.dir.path().join(ONE.to_string());
    // Node 1 has a log even though it has stored no records.
    let (mut log, records) = StoppedLog::open::<Record>(dir).unwrap();
    assert_eq!((log.node(), log.cluster(), records.len()), (ONE, "test", 0));
    let (token, record) = (log.newest().next(), Record::Number(7));
    log.append(&[Stored { token, record }]).unwrap();
    log.exclude_peers(&[NodeId(3)]).unwrap();
    drop(log);

    let dead_address = listen().local_addr().unwrap();
    pair.one = start(pair.dir.path(), ONE, (TWO, dead_address));
    let stored = pair.one.inspect(|process| process.stored.clone());
    assert_eq!(stored, Some(vec![7]));

    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::GivenUp { .. })));

    // An excluded node that runs an earlier release, and has never connected before.
    let mut stream = TcpStream::connect(pair.one.address()).unwrap();
    let hello: Hello = (1, "test".into(), NodeId(3), ONE, 16 << 20);
    stream.write_all(&frame(&hello)).unwrap();
    assert_ne!(receive(&mut stream), frame(&0_u8), "excluded node was accepted");
}

#[test]
fn legacy_directory_opens_and_gets_storage_id() {
    let mut pair = Pair::new();
    pair.one.stop().unwrap();
    // Neither node has an identity yet.
    fs::remove_file(pair.dir.path().join("n1/identity")).unwrap();
    fs::remove_dir_all(pair.data_dir()).unwrap();
    fs::create_dir(pair.data_dir()).unwrap();
    let stored = include_bytes!("../data/stored-log.bin");
    fs::write(pair.data_dir().join("00000000000000000001.log"), stored).unwrap();

    let dead_address = listen().local_addr().unwrap();
    pair.one = start(pair.dir.path(), ONE, (TWO, dead_address));
    for count in 6..8 {
        pair.two = pair.start_two();
        pair.store(count);
        pair.two.stop().unwrap();
    }

    fs::remove_dir_all(pair.data_dir()).unwrap();
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::OtherDirectory { .. })));
}

#[test]
fn identity_format_0_opens() {
    let dir = tempfile::tempdir().unwrap();
    // Node 2 has storage ID 7. Its peer, node 1, has storage ID 9 and token 300.
    let known = (0_u8, 7_u64, vec![(ONE, 9_u64, 300_u64)]);
    let mut bytes = Vec::new();
    let framing = Framing::new(Bincode, 256);
    framing.encode(&known, &mut bytes).unwrap();
    assert_eq!(bytes, include_bytes!("../data/stored-identity.bin"));

    fs::create_dir(dir.path().join("n2")).unwrap();
    fs::write(dir.path().join("n2/identity"), &bytes).unwrap();
    let dead_address = listen().local_addr().unwrap();
    let two = start(dir.path(), TWO, (ONE, dead_address));
    let one = start(dir.path(), ONE, (TWO, two.address()));
    wait(|| !one.is_running());
    assert!(matches!(one.stop(), Err(Error::OtherDirectory { .. })));
}

/// The first frame of link version 1.
type Hello = (u32, String, NodeId, NodeId, u32);
/// The `Claim` frame (link version 4) of a process that reports no members.
const EMPTY_CLAIM: [u8; 8] = [0; 8];
const FRAMING: Framing<Bincode> = Framing::new(Bincode, 256);

fn frame<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    FRAMING.encode(value, &mut bytes).unwrap();
    bytes
}

fn receive(stream: &mut TcpStream) -> Vec<u8> {
    let mut bytes = vec![0; 9];
    stream.read_exact(&mut bytes).unwrap();
    bytes.resize(9 + usize::from(bytes[0]), 0);
    stream.read_exact(&mut bytes[9..]).unwrap();
    bytes
}

#[test]
fn old_link_versions_connect_in_both_directions() {
    let dir = tempfile::tempdir().unwrap();
    let old_peer = listen();
    let node = start(dir.path(), ONE, (TWO, old_peer.local_addr().unwrap()));

    // Respond like an earlier release: first with `OtherVersion`, and then with `Welcome`.
    for version in [1, 2, 3, 4] {
        let (mut stream, _) = old_peer.accept().unwrap();
        let hello: Hello = FRAMING.decode(&receive(&mut stream)).unwrap();
        assert_eq!(hello, (6, "test".into(), ONE, TWO, 16 << 20));
        (0..5).for_each(|_| drop(receive(&mut stream)));
        stream.write_all(&frame(&(1_u8, version))).unwrap();
        drop(stream);

        let (mut stream, _) = old_peer.accept().unwrap();
        let hello: Hello = FRAMING.decode(&receive(&mut stream)).unwrap();
        assert_eq!(hello, (version, "test".into(), ONE, TWO, 16 << 20));
        if version > 1 {
            let _introduction: (u64, u64) = FRAMING.decode(&receive(&mut stream)).unwrap();
        }
        stream.write_all(&frame(&0_u8)).unwrap();
        if version > 2 {
            assert_eq!(receive(&mut stream), frame(&1_u32), "supported cluster version");
            stream.write_all(&frame(&(0_u32, None::<(u64, u64)>))).unwrap();
        }
        if version > 3 {
            assert_eq!(receive(&mut stream), frame(&EMPTY_CLAIM));
            stream.write_all(&frame(&EMPTY_CLAIM)).unwrap();
        }

        wait(|| is_linked(&node));
        drop(stream);
        wait(|| !is_linked(&node));
    }

    for version in [1, 2, 3, 4] {
        let mut stream = TcpStream::connect(node.address()).unwrap();
        let hello: Hello = (version, "test".into(), TWO, ONE, 16 << 20);
        let mut greeting = frame(&hello);
        if version > 1 {
            greeting.extend(frame(&(7_u64, 0_u64)));
            greeting.extend((version > 2).then(|| frame(&0_u32)).into_iter().flatten());
            greeting.extend((version > 3).then(|| frame(&EMPTY_CLAIM)).into_iter().flatten());
            // The response is `Later` until the node has persisted the storage ID.
            while greet(&node, &greeting).1 == frame(&5_u8) {}
        }

        stream.write_all(&greeting).unwrap();
        assert_eq!(receive(&mut stream), frame(&0_u8));
        if version > 2 {
            // The node offers responses on this connection, and the peer accepts them.
            let reply: (u32, Option<(u64, u64)>) = FRAMING.decode(&receive(&mut stream)).unwrap();
            assert!(matches!(reply, (1, Some(_))), "{reply:?}");
            stream.write_all(&frame(&0_u8)).unwrap();
        }

        let count = u64::from(version) + 4;
        let message = (count, Vec::<u8>::new());
        let bytes = if version > 3 { frame(&(0_u8, 0_u64, message)) } else { frame(&message) };
        stream.write_all(&bytes).unwrap();
        wait(|| last_received(&node) == Some(count));
    }
}

/// Otherwise the first write at an upgraded follower is lost on its way to an old leader.
#[test]
fn messages_wait_during_fallback_to_version_4() {
    let dir = tempfile::tempdir().unwrap();
    let old_peer = listen();
    let node = start(dir.path(), ONE, (TWO, old_peer.local_addr().unwrap()));
    node.request(7).unwrap();

    // Until it is sent, the greeting counts as waiting too.
    let (mut stream, _) = old_peer.accept().unwrap();
    (0..6).for_each(|_| drop(receive(&mut stream)));
    wait(|| node.status().unwrap().links[0].waiting_bytes > 0);

    stream.write_all(&frame(&(1_u8, 4_u32))).unwrap();
    let (mut stream, _) = old_peer.accept().unwrap();
    (0..4).for_each(|_| drop(receive(&mut stream)));
    let welcome = [frame(&0_u8), frame(&(0_u32, None::<(u64, u64)>)), frame(&EMPTY_CLAIM)];
    stream.write_all(&welcome.concat()).unwrap();

    // A heartbeat would come first if the message had been dropped.
    let envelope = FRAMING.decode::<(u8, u64, (u64, Vec<u8>))>(&receive(&mut stream));
    assert_eq!(envelope.map(|(kind, _, message)| (kind, message)), Ok((0, (1, Vec::new()))));
}

/// Sends a greeting to the node. Returns the connection and the first response.
fn greet(node: &Runtime<Counter>, greeting: &[u8]) -> (TcpStream, Vec<u8>) {
    let mut stream = TcpStream::connect(node.address()).unwrap();
    stream.write_all(greeting).unwrap();
    let response = receive(&mut stream);
    (stream, response)
}

#[test]
fn unexpected_data_closes_one_way_link() {
    let dir = tempfile::tempdir().unwrap();
    let peer_listener = listen();
    let node = start(dir.path(), ONE, (TWO, peer_listener.local_addr().unwrap()));
    let (mut stream, _) = peer_listener.accept().unwrap();
    let _hello = receive(&mut stream);
    (0..2).for_each(|_| drop(receive(&mut stream)));
    let (claim, lineage) = (receive(&mut stream), receive(&mut stream));

    // `Welcome`, then a `Reply` with cluster version 0 that keeps the connection one-way.
    let reply = frame(&(0_u32, None::<(u64, u64)>));
    stream.write_all(&[frame(&0_u8), reply, claim, lineage].concat()).unwrap();
    wait(|| is_linked(&node));

    // The node may close the connection before the write completes.
    let _ = stream.write_all(&vec![0; 1 << 20]);
    wait(|| {
        let links = node.status().unwrap().links;
        links[0].down.as_deref() == Some("it sent unexpected data after its response")
    });
}

/// Starts node 2 without an address for node 1.
fn start_without_peers(dir: &Path) -> Runtime<Counter> {
    let config = Config::new("test", TWO, dir.join(TWO.to_string()), listen());
    Runtime::start(config.segment_bytes(4_096), &vec![ONE], |()| {}).unwrap()
}

/// The node waits for the excluded peer even though it has no address for it.
#[test]
fn second_recovered_node_exits_before_starting() {
    let pair = Pair::new();
    pair.one.stop().unwrap();
    for (node, other) in [(ONE, TWO), (TWO, ONE)] {
        let dir = pair.dir.path().join(node.to_string());
        let (mut log, _) = StoppedLog::open::<Record>(dir).unwrap();
        log.exclude_peers(&[other]).unwrap();
    }

    let two = start_without_peers(pair.dir.path());
    wait(|| two.awaited() == [ONE]);
    let _one = start(pair.dir.path(), ONE, (TWO, two.address()));
    wait(|| !two.is_running());
    assert!(!two.has_begun());
    assert_eq!(two.stop(), Err(Error::OtherSurvivor { node: TWO, peer: ONE }));
}

#[test]
fn node_without_peer_address_uses_inbound_link() {
    let dir = tempfile::tempdir().unwrap();
    let two = start_without_peers(dir.path());
    let one = start(dir.path(), ONE, (TWO, two.address()));
    wait(|| is_linked(&one));
    one.request(7).unwrap();
    wait(|| last_received(&two) == Some(1));

    for count in 1..100 {
        two.request(count).unwrap();
        wait(|| last_received(&one) == Some(count));
    }
    let status = two.status().unwrap();
    let links: Vec<_> = status.links.iter().map(|link| (link.peer, link.down.clone())).collect();
    assert_eq!((links, status.dropped), (vec![(ONE, None)], 0));

    // The dialled node's identity is checked too.
    two.stop().unwrap();
    fs::remove_dir_all(dir.path().join("n2")).unwrap();
    let two = start_without_peers(dir.path());
    one.connect(TWO, two.address());
    wait(|| !two.is_running());
    let rejection = Error::OtherDirectory { node: TWO, peer: ONE };
    assert_eq!((two.stop(), one.refusals()), (Err(rejection.clone()), vec![rejection]));
}

#[test]
fn status_reports_one_way_legacy_link() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_without_peers(dir.path());
    let hello: Hello = (2, "test".into(), ONE, TWO, 16 << 20);
    let greeting = [frame(&hello), frame(&(7_u64, 0_u64))].concat();
    let mut greeted = greet(&node, &greeting);
    while greeted.1 == frame(&5_u8) {
        greeted = greet(&node, &greeting);
    }
    assert_eq!(greeted.1, frame(&0_u8));

    node.request(1).unwrap();
    wait(|| node.status().unwrap().dropped == 1);
    let link = node.status().unwrap().links.remove(0);
    assert_eq!(link.address, greeted.0.local_addr().unwrap());
    assert!(link.down.unwrap().contains("this node needs its address"));
}

/// Format 2 of the `identity` file: format number, storage ID, peers, cluster versions, cluster
/// identity and epochs.
type Identity = (u8, u64, Vec<(NodeId, u64, u64, u64)>, (u32, u32), (u64, u64), Vec<(u64, u64)>);

#[test]
fn unsupported_cluster_version_prevents_start() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("n2");
    let (sender, events) = std::sync::mpsc::channel();
    let identity = data_dir.join("identity");
    let rules = move || FRAMING.decode::<Identity>(&fs::read(&identity).unwrap()).unwrap().3;
    let written = rules.clone();
    let start = |handler: Box<dyn FnMut(()) + Send>| {
        let config = Config::new("test", TWO, &data_dir, listen()).segment_bytes(4_096);
        Runtime::<Counter>::start(config, &vec![], handler)
    };

    // The version must be in the file before any event is emitted.
    let node = start(Box::new(move |()| sender.send(written()).unwrap())).unwrap();
    assert_eq!(rules(), (0, 0));
    node.request(1_010).unwrap();
    assert_eq!(events.recv(), Ok((1, 0)));
    node.stop().unwrap();
    assert_eq!(rules(), (1, 0));

    // An unsupported version stops the node, and prevents its restart.
    let node = start(Box::new(|()| {})).unwrap();
    node.request(1_012).unwrap();
    wait(|| !node.is_running());
    let rejection = Error::ClusterVersion { needed: 2, known: 1 };
    assert_eq!(node.stop(), Err(rejection.clone()));
    assert_eq!(start(Box::new(|()| {})).map(drop), Err(rejection));
    assert_eq!(rules(), (1, 2));
}

#[test]
fn identity_format_2_opens() {
    let dir = tempfile::tempdir().unwrap();
    // Node 2 has storage ID 7. Its peer, node 1, has storage ID 9 and token 300 in epoch 11.
    let known: Identity = (2, 7, vec![(ONE, 9, 300, 11)], (1, 1), (5, 6), vec![(12, 0)]);
    let bytes = include_bytes!("../data/identity-with-epochs.bin");
    assert_eq!(frame(&known), bytes);

    let identity = dir.path().join("n2/identity");
    fs::create_dir(dir.path().join("n2")).unwrap();
    fs::write(&identity, bytes).unwrap();
    start_without_peers(dir.path()).stop().unwrap();
    let kept: Identity = FRAMING.decode(&fs::read(identity).unwrap()).unwrap();
    assert_eq!((kept.0, kept.1, kept.2, kept.3, kept.4), (2, 7, known.2, known.3, known.4));
}

#[test]
fn peers_lacking_cluster_version_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let old_peer = listen();
    let node = start(dir.path(), ONE, (TWO, old_peer.local_addr().unwrap()));
    let hello: Hello = (1, "test".into(), TWO, ONE, 16 << 20);
    let (mut stream, response) = greet(&node, &frame(&hello));
    assert_eq!(response, frame(&0_u8));

    // Activate cluster version 1.
    node.request(1_011).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0, "link is still open");
    assert_eq!(greet(&node, &frame(&hello)).1, frame(&(1_u8, 6_u32)), "expected `OtherVersion`");

    // The node does not fall back to a link version that lacks cluster versions.
    for _ in 0..2 {
        let (mut stream, _) = old_peer.accept().unwrap();
        let hello: Hello = FRAMING.decode(&receive(&mut stream)).unwrap();
        assert_eq!(hello.0, 6);
        (0..5).for_each(|_| drop(receive(&mut stream)));
        stream.write_all(&frame(&(1_u8, 2_u32))).unwrap();
    }

    // A peer with link version 3 that supports only cluster version 0.
    let hello: Hello = (3, "test".into(), TWO, ONE, 16 << 20);
    let greeting = [frame(&hello), frame(&(7_u64, 0_u64)), frame(&0_u32)].concat();
    assert_eq!(greet(&node, &greeting).1, frame(&(10_u8, 1_u32)));

    // A current node supports the version.
    let two = start(dir.path(), TWO, (ONE, node.address()));
    node.connect(TWO, two.address());
    wait(|| is_linked(&node) && is_linked(&two));
}

#[test]
fn message_tokens_reveal_old_copy() {
    let mut pair = Pair::new();
    pair.two = pair.start_two();
    copy(&pair.data_dir(), &pair.dir.path().join("running"));
    // The peer learns of these records from the messages sent after their fsync.
    pair.store(3);
    pair.store(4);
    pair.two.stop().unwrap();

    let dead_address = listen().local_addr().unwrap();
    for restarts_peer in [false, true] {
        if restarts_peer {
            pair.one.stop().unwrap();
            pair.one = start(pair.dir.path(), ONE, (TWO, dead_address));
        }
        fs::remove_dir_all(pair.data_dir()).unwrap();
        copy(&pair.dir.path().join("running"), &pair.data_dir());
        pair.two = pair.start_two();
        wait(|| !pair.two.is_running());
        assert_eq!(pair.two.stop(), Err(Error::OldDirectory { node: TWO, peer: ONE }));
    }
}

#[test]
fn link_status_reports_clock_offset() {
    let pair = Pair::new();
    let two = pair.start_two();
    let ahead = |node: &Runtime<Counter>| {
        let status = node.status()?;
        status.links.first()?.clock_ahead_ms
    };
    wait(|| ahead(&pair.one).is_some_and(|ahead| ahead.abs() < 1_000));
    assert_eq!(two.awaited(), []);
}

/// Starts node 2 in isolation `starts` times, and stores `count` numbers each time.
fn write_alone(pair: &Pair, starts: u64, count: u64) {
    for _ in 0..starts {
        let alone = start_without_peers(pair.dir.path());
        let before = alone.inspect(|process| process.stored.len()).unwrap();
        (0..count).for_each(|_| alone.request(0).unwrap());
        wait(|| alone.inspect(|process| process.stored.len()) == Some(before + count as usize));
        alone.stop().unwrap();
    }
}

#[test]
fn old_copy_is_rejected_despite_new_records() {
    // After many restarts, the peer has to request the epoch of the last record that it saw.
    for starts in [1, 8] {
        let mut pair = Pair::new();
        fs::remove_dir_all(pair.data_dir()).unwrap();
        copy(&pair.backup_dir(), &pair.data_dir());
        write_alone(&pair, starts, 100);
        pair.two = pair.start_two();
        wait(|| !pair.two.is_running() || is_linked(&pair.two));
        assert_eq!(pair.two.stop(), Err(Error::OldDirectory { node: TWO, peer: ONE }), "{starts}");
    }
}

#[test]
fn node_is_accepted_after_many_restarts() {
    let mut pair = Pair::new();
    write_alone(&pair, 8, 1);
    pair.two = pair.start_two();
    pair.store(11);
}

#[test]
fn restart_defers_messages_during_peer_check() {
    let pair = Pair::new();
    pair.one.stop().unwrap();
    // Node 2 accepts the connection, but does not respond.
    let (paused, begin) = (listen(), Instant::now());
    let one = start(pair.dir.path(), ONE, (TWO, paused.local_addr().unwrap()));
    let three = start(pair.dir.path(), NodeId(3), (ONE, one.address()));
    three.request(7).unwrap();
    wait(|| last_received(&one) == Some(1));
    assert!(begin.elapsed() >= Duration::from_secs(1), "{:?}", begin.elapsed());
}

#[test]
fn undecodable_message_raises_notice() {
    let dir = tempfile::tempdir().unwrap();
    let (sender, notices) = std::sync::mpsc::channel();
    let config = Config::new("test", ONE, dir.path(), listen()).segment_bytes(4_096);
    let config = config.on_notice(move |notice| {
        // A busy machine causes these at any time.
        if !matches!(&notice, Notice::Warning(warning) if warning.kind == "long-step") {
            drop(sender.send(notice));
        }
    });
    let node = Runtime::<Counter>::start(config, &vec![], |()| {}).unwrap();

    let hello: Hello = (1, "test".into(), TWO, ONE, 16 << 20);
    let (mut stream, _) = greet(&node, &frame(&hello));
    stream.write_all(&frame(&(7_u64, Vec::<u8>::new(), "a new field"))).unwrap();
    let reason = "12 trailing bytes".to_owned();
    let notice = notices.recv_timeout(WAIT_MAX);
    assert_eq!(notice, Ok(Notice::UndecodableMessage { peer: TWO, reason }));
    node.stop().unwrap();
    assert_eq!(notices.iter().collect::<Vec<_>>(), [Notice::Exited(Ok(()))]);
}

#[test]
fn dialled_peer_is_checked_for_rollback() {
    let mut pair = Pair::new();
    fs::remove_dir_all(pair.data_dir()).unwrap();
    copy(&pair.backup_dir(), &pair.data_dir());
    // The old copy has a wrong address for node 1, so only node 1 can connect.
    pair.two = start(pair.dir.path(), TWO, (ONE, listen().local_addr().unwrap()));
    pair.one.connect(TWO, pair.two.address());
    wait(|| !pair.two.is_running());
    assert_eq!(pair.two.stop(), Err(Error::OldDirectory { node: TWO, peer: ONE }));
}

#[test]
fn undiallable_peer_is_reached_over_inbound_link() {
    let dir = tempfile::tempdir().unwrap();
    let dead_address = listen().local_addr().unwrap();
    let one = start(dir.path(), ONE, (TWO, dead_address));
    let two = start(dir.path(), TWO, (ONE, one.address()));
    two.request(7).unwrap();
    wait(|| last_received(&one) == Some(1));

    one.request(7).unwrap();
    wait(|| last_received(&two) == Some(1));
    one.disconnect(TWO);
    one.request(7).unwrap();
    wait(|| last_received(&two) == Some(2));
}

#[test]
fn duplicate_node_waits_and_both_sides_warn() {
    let dir = tempfile::tempdir().unwrap();
    let (sender, warnings) = std::sync::mpsc::channel();
    let start = |dir: &Path, id, peer: (NodeId, SocketAddr)| {
        let sender = sender.clone();
        let config = config(dir, id, peer).on_notice(move |notice| {
            if let Notice::Warning(warning) = notice
                && warning.kind != "long-step"
            {
                let _ = sender.send(format!("{}: {warning}", warning.kind));
            }
        });
        Runtime::<Counter>::start(config, &vec![peer.0], |()| {}).unwrap()
    };

    let one = start(dir.path(), ONE, (TWO, listen().local_addr().unwrap()));
    let two = start(dir.path(), TWO, (ONE, one.address()));
    wait(|| is_linked(&two));
    let copies = dir.path().join("copies");
    copy(&dir.path().join("n2"), &copies.join("n2"));
    two.request(1).unwrap();
    wait(|| last_received(&one) == Some(1));

    let second = start(&copies, TWO, (ONE, one.address()));
    let mut texts = [(); 2].map(|()| warnings.recv_timeout(WAIT_MAX).unwrap());
    texts.sort();
    assert!(texts[0].starts_with("duplicate-node: another process runs as node 2"), "{texts:?}");
    assert!(texts[1].starts_with("duplicate-node: two processes run as node 2"), "{texts:?}");
    assert!(second.is_running() && !is_linked(&second) && is_linked(&two));

    two.stop().unwrap();
    wait(|| !second.is_running());
    assert_eq!(second.stop(), Err(Error::OldDirectory { node: TWO, peer: ONE }));
}

#[test]
fn emptied_open_segment_stops_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = start_without_peers(dir.path());
    fs::write(dir.path().join("n2/00000000000000000001.log"), "").unwrap();
    wait(|| node.status().is_none());
    assert_eq!(node.stop(), Err(Error::Deleted));
}

// Windows cannot rename a directory that contains an open file.
#[cfg(unix)]
#[test]
fn deleted_data_directory_stops_node() {
    // If the directory is a mount point, only its content disappears.
    for keeps_directory in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let (node, data_dir) = (start_without_peers(dir.path()), dir.path().join("n2"));
        if keeps_directory {
            fs::remove_file(data_dir.join("00000000000000000001.log")).unwrap();
        } else {
            fs::rename(data_dir, dir.path().join("elsewhere")).unwrap();
        }
        wait(|| node.status().is_none());
        assert_eq!(node.stop(), Err(Error::Deleted));
    }
}
