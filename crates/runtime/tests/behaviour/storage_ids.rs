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
use crate::fake_peer::FakePeer;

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

const FRAMING: Framing<Bincode> = Framing::new(Bincode, 256);

fn frame<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    FRAMING.encode(value, &mut bytes).unwrap();
    bytes
}

/// Dials the node until it has stored the peer's storage ID, and accepts it.
fn link(peer: &mut FakePeer, node: &Runtime<Counter>) -> TcpStream {
    let mut stream = None;
    sockets::wait("the link", || {
        stream = peer.dial(node.address());
        stream.is_some()
    });
    stream.unwrap()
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
    let mut peer = FakePeer::new(NodeId(3));
    let mut stream = link(&mut peer, &node);

    // Activate cluster version 1. The node closes the link.
    node.request(1_011).unwrap();
    let until = Instant::now() + WAIT_MAX;
    while stream.read(&mut [0; 1_024]).is_ok_and(|count| count > 0) {
        assert!(Instant::now() < until, "the link is still open");
    }
    assert!(peer.dial(node.address()).is_none());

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

    let mut stream = link(&mut FakePeer::new(TWO), &node);
    let message = (7_u64, Vec::<u8>::new(), "a new field");
    stream.write_all(&frame(&(0_u8, 0_u64, message))).unwrap();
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
