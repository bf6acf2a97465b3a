//! Data directories that were lost, replaced, copied or made by an earlier build.

use std::convert::Infallible;
use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use runtime::{Config, Error, Notice, Runtime, StoppedLog};
use testkit::sockets::{self, PATIENCE, listen};
use transport::{Bincode, Context, Framing, Input, NodeId, Process, Recover, Rules, Stored, Time};

/// Stores each number of its clients, and sends its peers how many it has.
struct Counter {
    peers: Vec<NodeId>,
    stored: Vec<u64>,
    heard: u64,
    rules: Rules,
}

impl Process for Counter {
    type Message = (u64, Vec<u8>);
    type Request = u64;
    type Event = ();
    type Record = Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Message { message, .. } => self.heard = message.0,
            // The rules that it has told its peers that it knows, and those in force.
            Input::Request(number @ 1_000..) => {
                let (stated, begun) = ((number / 10 % 10) as u32, (number % 10) as u32);
                self.rules = Rules { stated, begun };
                cx.emit(());
            }
            Input::Request(number) => {
                self.stored.push(number);
                cx.persist(Record::Number(number));
                let count = self.stored.len() as u64;
                let peers = self.peers.iter();
                peers.for_each(|&peer| cx.send(peer, (count, Vec::new())));
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn rules(&self) -> Rules {
        self.rules
    }

    const RULES: u32 = 1;
}

/// The records of `tests/data/stored-log.bin`.
#[derive(Clone, Debug, PartialEq, serde::Deserialize, serde::Serialize)]
enum Record {
    Number(u64),
}

impl Recover for Counter {
    type Config = Vec<NodeId>;
    type Error = Infallible;

    fn recover(peers: &Vec<NodeId>, records: Vec<Stored<Record>>) -> Result<Self, Infallible> {
        let number = |stored: Stored<Record>| match stored.record {
            Record::Number(number) => number,
        };
        Ok(Self {
            peers: peers.clone(),
            stored: records.into_iter().map(number).collect(),
            heard: 0,
            rules: Rules::default(),
        })
    }
}

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);

fn start(folder: &Path, id: NodeId, peer: (NodeId, SocketAddr)) -> Runtime<Counter> {
    Runtime::start(config(folder, id, peer), &vec![peer.0], |()| {}).unwrap()
}

fn config(folder: &Path, id: NodeId, (peer, address): (NodeId, SocketAddr)) -> Config {
    let folder = folder.join(id.to_string());
    let config = Config::new("test", id, folder, listen());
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

fn heard(node: &Runtime<Counter>) -> Option<u64> {
    node.inspect(|process| process.heard)
}

/// Two nodes; the second one has stored and sent two numbers, with a start between them.
struct Pair {
    folder: tempfile::TempDir,
    one: Runtime<Counter>,
    two: Runtime<Counter>,
}

impl Pair {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let nowhere = listen().local_addr().unwrap();
        let one = start(folder.path(), ONE, (TWO, nowhere));
        let two = start(folder.path(), TWO, (ONE, one.address()));
        let mut pair = Self { folder, one, two };
        pair.store(1);
        pair.two.stop().unwrap();
        copy(&pair.home(), &pair.copied());
        pair.two = pair.start_two();
        pair.store(2);
        pair.two.stop().unwrap();
        pair
    }

    fn store(&self, count: u64) {
        wait(|| is_linked(&self.two));
        self.two.request(count).unwrap();
        wait(|| heard(&self.one) == Some(count));
    }

    fn start_two(&self) -> Runtime<Counter> {
        start(self.folder.path(), TWO, (ONE, self.one.address()))
    }

    fn home(&self) -> std::path::PathBuf {
        self.folder.path().join(TWO.to_string())
    }

    fn copied(&self) -> std::path::PathBuf {
        self.folder.path().join("copy")
    }
}

fn copy(source: &Path, target: &Path) {
    fs::create_dir_all(target).unwrap();
    for entry in fs::read_dir(source).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), target.join(entry.file_name())).unwrap();
    }
}

#[test]
fn a_node_without_its_folder_is_refused_and_both_sides_say_why() {
    let mut pair = Pair::new();
    fs::remove_dir_all(pair.home()).unwrap();
    pair.two = pair.start_two();
    let refusal = Error::OtherFolder { node: TWO, peer: ONE };
    wait(|| !pair.two.is_running());
    assert_eq!(pair.two.stop(), Err(refusal.clone()));
    assert_eq!(pair.one.refusals(), [refusal]);
    assert_eq!(pair.one.refusals(), []);

    // The peer remembers it after a start of its own.
    let nowhere = listen().local_addr().unwrap();
    pair.one.stop().unwrap();
    pair.one = start(pair.folder.path(), ONE, (TWO, nowhere));
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::OtherFolder { .. })));
}

#[test]
fn an_old_copy_of_a_folder_is_refused_and_a_present_one_accepted() {
    let mut pair = Pair::new();
    // A start makes the second record known: peers learn of records at handshakes.
    pair.two = pair.start_two();
    pair.store(3);
    pair.two.stop().unwrap();
    let present = pair.folder.path().join("present");
    copy(&pair.home(), &present);
    fs::remove_dir_all(pair.home()).unwrap();
    copy(&pair.copied(), &pair.home());
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::OldFolder { .. })));

    fs::remove_dir_all(pair.home()).unwrap();
    copy(&present, &pair.home());
    pair.two = pair.start_two();
    pair.store(4);
}

#[test]
fn a_protocol_can_allow_lost_disks() {
    let mut pair = Pair::new();
    pair.one.stop().unwrap();
    let nowhere = listen().local_addr().unwrap();
    let config = config(pair.folder.path(), ONE, (TWO, nowhere)).allow_lost_disks();
    pair.one = Runtime::start(config, &vec![TWO], |()| {}).unwrap();
    fs::remove_dir_all(pair.home()).unwrap();
    pair.two = pair.start_two();
    pair.store(1);
    assert_eq!(pair.one.refusals(), []);
}

#[test]
fn a_peer_that_was_given_up_does_not_come_back() {
    let mut pair = Pair::new();
    pair.one.stop().unwrap();
    let folder = pair.folder.path().join(ONE.to_string());
    // The first node has stored nothing, and still has a log.
    let (mut log, records) = StoppedLog::open::<Record>(folder).unwrap();
    assert_eq!((log.node(), log.cluster(), records.len()), (ONE, "test", 0));
    let (token, record) = (log.newest().next(), Record::Number(7));
    log.append(&[Stored { token, record }]).unwrap();
    log.give_up_peers_and(&[NodeId(3)]).unwrap();
    drop(log);

    let nowhere = listen().local_addr().unwrap();
    pair.one = start(pair.folder.path(), ONE, (TWO, nowhere));
    let stored = pair.one.inspect(|process| process.stored.clone());
    assert_eq!(stored, Some(vec![7]));
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::GivenUp { .. })));

    // A node of an earlier build, which this node has never met.
    let mut stream = TcpStream::connect(pair.one.address()).unwrap();
    let hello: Hello = (1, "test".into(), NodeId(3), ONE, 16 << 20);
    stream.write_all(&frame(&hello)).unwrap();
    assert_ne!(receive(&mut stream), frame(&0_u8), "no welcome");
}

#[test]
fn a_folder_of_an_earlier_build_opens_and_is_known_from_then_on() {
    let mut pair = Pair::new();
    pair.one.stop().unwrap();
    // Neither node has an identity yet.
    fs::remove_file(pair.folder.path().join("n1/identity")).unwrap();
    fs::remove_dir_all(pair.home()).unwrap();
    fs::create_dir(pair.home()).unwrap();
    let stored = include_bytes!("data/stored-log.bin");
    fs::write(pair.home().join("00000000000000000001.log"), stored).unwrap();
    let nowhere = listen().local_addr().unwrap();
    pair.one = start(pair.folder.path(), ONE, (TWO, nowhere));
    for count in 6..8 {
        pair.two = pair.start_two();
        pair.store(count);
        pair.two.stop().unwrap();
    }
    fs::remove_dir_all(pair.home()).unwrap();
    pair.two = pair.start_two();
    wait(|| !pair.two.is_running());
    assert!(matches!(pair.two.stop(), Err(Error::OtherFolder { .. })));
}

#[test]
fn an_identity_of_today_opens() {
    let folder = tempfile::tempdir().unwrap();
    // Node 2 with the life 7, and its peer 1 with the life 9 and the token 300.
    let known = (0_u8, 7_u64, vec![(ONE, 9_u64, 300_u64)]);
    let mut bytes = Vec::new();
    let framing = Framing::new(Bincode, 256);
    framing.encode(&known, &mut bytes).unwrap();
    assert_eq!(bytes, include_bytes!("data/stored-identity.bin"));
    fs::create_dir(folder.path().join("n2")).unwrap();
    fs::write(folder.path().join("n2/identity"), &bytes).unwrap();
    let nowhere = listen().local_addr().unwrap();
    let two = start(folder.path(), TWO, (ONE, nowhere));
    let one = start(folder.path(), ONE, (TWO, two.address()));
    wait(|| !one.is_running());
    assert!(matches!(one.stop(), Err(Error::OtherFolder { .. })));
}

/// The first frame of version 1 of the links.
type Hello = (u32, String, NodeId, NodeId, u32);
/// The claim of version 4 for a process that names no members.
const SILENT: [u8; 8] = [0; 8];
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
fn nodes_of_an_earlier_build_connect_in_both_directions() {
    let folder = tempfile::tempdir().unwrap();
    let earlier = listen();
    let node = start(folder.path(), ONE, (TWO, earlier.local_addr().unwrap()));

    // It answers as its build does: with its version, and then with a welcome.
    for version in [1, 2, 3, 4] {
        let (mut stream, _) = earlier.accept().unwrap();
        let hello: Hello = FRAMING.decode(&receive(&mut stream)).unwrap();
        assert_eq!(hello, (6, "test".into(), ONE, TWO, 16 << 20));
        (0..5).for_each(|_| drop(receive(&mut stream)));
        stream.write_all(&frame(&(1_u8, version))).unwrap();
        drop(stream);
        let (mut stream, _) = earlier.accept().unwrap();
        let hello: Hello = FRAMING.decode(&receive(&mut stream)).unwrap();
        assert_eq!(hello, (version, "test".into(), ONE, TWO, 16 << 20));
        if version > 1 {
            let _introduction: (u64, u64) = FRAMING.decode(&receive(&mut stream)).unwrap();
        }
        stream.write_all(&frame(&0_u8)).unwrap();
        if version > 2 {
            assert_eq!(receive(&mut stream), frame(&1_u32), "the rules that it knows");
            stream.write_all(&frame(&(0_u32, None::<(u64, u64)>))).unwrap();
        }
        if version > 3 {
            assert_eq!(receive(&mut stream), frame(&SILENT));
            stream.write_all(&frame(&SILENT)).unwrap();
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
            greeting.extend((version > 3).then(|| frame(&SILENT)).into_iter().flatten());
            // Its life is kept first.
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
        wait(|| heard(&node) == Some(count));
    }
}

/// Otherwise the first write at an upgraded follower is lost on its way to an old leader.
#[test]
fn messages_wait_while_a_link_falls_back_to_version_4() {
    let folder = tempfile::tempdir().unwrap();
    let earlier = listen();
    let node = start(folder.path(), ONE, (TWO, earlier.local_addr().unwrap()));
    node.request(7).unwrap();
    wait(|| node.status().unwrap().links[0].waiting_bytes > 0);

    let (mut stream, _) = earlier.accept().unwrap();
    (0..6).for_each(|_| drop(receive(&mut stream)));
    stream.write_all(&frame(&(1_u8, 4_u32))).unwrap();
    let (mut stream, _) = earlier.accept().unwrap();
    (0..4).for_each(|_| drop(receive(&mut stream)));
    let welcome = [frame(&0_u8), frame(&(0_u32, None::<(u64, u64)>)), frame(&SILENT)];
    stream.write_all(&welcome.concat()).unwrap();
    // A pulse would come first if the message had been dropped.
    let parcel = FRAMING.decode::<(u8, u64, (u64, Vec<u8>))>(&receive(&mut stream));
    assert_eq!(parcel.map(|(kind, _, message)| (kind, message)), Ok((0, (1, Vec::new()))));
}

/// A connection on which a node has said something, and its first answer.
fn greet(node: &Runtime<Counter>, greeting: &[u8]) -> (TcpStream, Vec<u8>) {
    let mut stream = TcpStream::connect(node.address()).unwrap();
    stream.write_all(greeting).unwrap();
    let answer = receive(&mut stream);
    (stream, answer)
}

#[test]
fn a_peer_that_talks_where_it_should_listen_costs_a_bounded_buffer() {
    let folder = tempfile::tempdir().unwrap();
    let chatty = listen();
    let node = start(folder.path(), ONE, (TWO, chatty.local_addr().unwrap()));
    let (mut stream, _) = chatty.accept().unwrap();
    let _hello = receive(&mut stream);
    (0..2).for_each(|_| drop(receive(&mut stream)));
    let (claim, lineage) = (receive(&mut stream), receive(&mut stream));
    // It welcomes the node, knows no rules, and has a link of its own.
    let reply = frame(&(0_u32, None::<(u64, u64)>));
    stream.write_all(&[frame(&0_u8), reply, claim, lineage].concat()).unwrap();
    wait(|| is_linked(&node));
    // The node may close the connection before it has arrived.
    let _ = stream.write_all(&vec![0; 1 << 20]);
    wait(|| {
        let links = node.status().unwrap().links;
        links[0].down.as_deref() == Some("it sends more than an answer")
    });
}

/// The second node has no address of the first one.
fn start_unaddressed(folder: &Path) -> Runtime<Counter> {
    let config = Config::new("test", TWO, folder.join(TWO.to_string()), listen());
    Runtime::start(config.segment_bytes(4_096), &vec![ONE], |()| {}).unwrap()
}

#[test]
fn of_two_survivors_one_ends_before_it_begins_although_it_has_no_address_for_the_other() {
    let pair = Pair::new();
    pair.one.stop().unwrap();
    for (node, other) in [(ONE, TWO), (TWO, ONE)] {
        let folder = pair.folder.path().join(node.to_string());
        let (mut log, _) = StoppedLog::open::<Record>(folder).unwrap();
        log.give_up_peers_and(&[other]).unwrap();
    }
    let two = start_unaddressed(pair.folder.path());
    wait(|| two.awaited() == [ONE]);
    let _one = start(pair.folder.path(), ONE, (TWO, two.address()));
    wait(|| !two.is_running());
    assert!(!two.has_begun());
    assert_eq!(two.stop(), Err(Error::OtherSurvivor { node: TWO, peer: ONE }));
}

#[test]
fn a_node_without_the_address_of_its_peer_answers_on_the_link_that_it_hears() {
    let folder = tempfile::tempdir().unwrap();
    let two = start_unaddressed(folder.path());
    let one = start(folder.path(), ONE, (TWO, two.address()));
    wait(|| is_linked(&one));
    one.request(7).unwrap();
    wait(|| heard(&two) == Some(1));
    for count in 1..100 {
        two.request(count).unwrap();
        wait(|| heard(&one) == Some(count));
    }
    let status = two.status().unwrap();
    let links: Vec<_> = status.links.iter().map(|link| (link.peer, link.down.clone())).collect();
    assert_eq!((links, status.dropped), (vec![(ONE, None)], 0));

    // It is judged as if it had dialled.
    two.stop().unwrap();
    fs::remove_dir_all(folder.path().join("n2")).unwrap();
    let two = start_unaddressed(folder.path());
    one.connect(TWO, two.address());
    wait(|| !two.is_running());
    let refusal = Error::OtherFolder { node: TWO, peer: ONE };
    assert_eq!((two.stop(), one.refusals()), (Err(refusal.clone()), vec![refusal]));
}

#[test]
fn a_peer_of_an_earlier_build_hears_no_answers_and_the_status_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_unaddressed(folder.path());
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

/// Format 2 of the file `identity`: the own life, the peers, the rules, the cluster and the epochs.
type Identity = (u8, u64, Vec<(NodeId, u64, u64, u64)>, (u32, u32), (u64, u64), Vec<(u64, u64)>);

#[test]
fn a_folder_that_needs_rules_opens_with_no_build_that_does_not_know_them() {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path().join("n2");
    let (sender, events) = std::sync::mpsc::channel();
    let identity = home.join("identity");
    let rules = move || FRAMING.decode::<Identity>(&fs::read(&identity).unwrap()).unwrap().3;
    let written = rules.clone();
    let start = |handler: Box<dyn FnMut(()) + Send>| {
        let config = Config::new("test", TWO, &home, listen()).segment_bytes(4_096);
        Runtime::<Counter>::start(config, &vec![], handler)
    };
    // The file has the number before anybody hears of the rules.
    let node = start(Box::new(move |()| sender.send(written()).unwrap())).unwrap();
    assert_eq!(rules(), (0, 0));
    node.request(1_010).unwrap();
    assert_eq!(events.recv(), Ok((1, 0)));
    node.stop().unwrap();
    assert_eq!(rules(), (1, 0));

    // A process that meets rules which it does not know ends, and so does its next start.
    let node = start(Box::new(|()| {})).unwrap();
    node.request(1_012).unwrap();
    wait(|| !node.is_running());
    let refusal = Error::Rules { needed: 2, known: 1 };
    assert_eq!(node.stop(), Err(refusal.clone()));
    assert_eq!(start(Box::new(|()| {})).map(drop), Err(refusal));
    assert_eq!(rules(), (1, 2));
}

#[test]
fn an_identity_with_epochs_opens() {
    let folder = tempfile::tempdir().unwrap();
    // Node 2 with the life 7, and its peer 1 with the life 9 and the token 300 of the epoch 11.
    let known: Identity = (2, 7, vec![(ONE, 9, 300, 11)], (1, 1), (5, 6), vec![(12, 0)]);
    let bytes = include_bytes!("data/identity-with-epochs.bin");
    assert_eq!(frame(&known), bytes);
    let identity = folder.path().join("n2/identity");
    fs::create_dir(folder.path().join("n2")).unwrap();
    fs::write(&identity, bytes).unwrap();
    start_unaddressed(folder.path()).stop().unwrap();
    let kept: Identity = FRAMING.decode(&fs::read(identity).unwrap()).unwrap();
    assert_eq!((kept.0, kept.1, kept.2, kept.3, kept.4), (2, 7, known.2, known.3, known.4));
}

#[test]
fn peers_that_do_not_know_the_rules_in_force_are_refused_and_cut_off() {
    let folder = tempfile::tempdir().unwrap();
    let earlier = listen();
    let node = start(folder.path(), ONE, (TWO, earlier.local_addr().unwrap()));
    let hello: Hello = (1, "test".into(), TWO, ONE, 16 << 20);
    let (mut stream, answer) = greet(&node, &frame(&hello));
    assert_eq!(answer, frame(&0_u8));
    // The rules 1 are in force.
    node.request(1_011).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0, "the link is closed");
    assert_eq!(greet(&node, &frame(&hello)).1, frame(&(1_u8, 6_u32)), "it speaks version 6");

    // The node dials with no version that has no rules either.
    for _ in 0..2 {
        let (mut stream, _) = earlier.accept().unwrap();
        let hello: Hello = FRAMING.decode(&receive(&mut stream)).unwrap();
        assert_eq!(hello.0, 6);
        (0..5).for_each(|_| drop(receive(&mut stream)));
        stream.write_all(&frame(&(1_u8, 2_u32))).unwrap();
    }

    // One of version 3 that knows too little.
    let hello: Hello = (3, "test".into(), TWO, ONE, 16 << 20);
    let greeting = [frame(&hello), frame(&(7_u64, 0_u64)), frame(&0_u32)].concat();
    assert_eq!(greet(&node, &greeting).1, frame(&(10_u8, 1_u32)));

    // Today's nodes know them.
    let two = start(folder.path(), TWO, (ONE, node.address()));
    node.connect(TWO, two.address());
    wait(|| is_linked(&node) && is_linked(&two));
}

#[test]
fn an_old_copy_is_refused_by_a_peer_that_heard_of_later_records() {
    let mut pair = Pair::new();
    pair.two = pair.start_two();
    copy(&pair.home(), &pair.folder.path().join("running"));
    // Its peer learns of these records with the messages that wait for them.
    pair.store(3);
    pair.store(4);
    pair.two.stop().unwrap();
    let nowhere = listen().local_addr().unwrap();
    for is_new in [false, true] {
        if is_new {
            pair.one.stop().unwrap();
            pair.one = start(pair.folder.path(), ONE, (TWO, nowhere));
        }
        fs::remove_dir_all(pair.home()).unwrap();
        copy(&pair.folder.path().join("running"), &pair.home());
        pair.two = pair.start_two();
        wait(|| !pair.two.is_running());
        assert_eq!(pair.two.stop(), Err(Error::OldFolder { node: TWO, peer: ONE }));
    }
}

#[test]
fn clocks_are_compared_over_the_links() {
    let pair = Pair::new();
    let two = pair.start_two();
    let ahead = |node: &Runtime<Counter>| {
        let status = node.status()?;
        status.links.first()?.clock_ahead_ms
    };
    wait(|| ahead(&pair.one).is_some_and(|ahead| ahead.abs() < 1_000));
    assert_eq!(two.awaited(), []);
}

/// The second node stores `count` numbers in each of `starts` starts, while it reaches nobody.
fn write_alone(pair: &Pair, starts: u64, count: u64) {
    for _ in 0..starts {
        let alone = start_unaddressed(pair.folder.path());
        let before = alone.inspect(|process| process.stored.len()).unwrap();
        (0..count).for_each(|_| alone.request(0).unwrap());
        wait(|| alone.inspect(|process| process.stored.len()) == Some(before + count as usize));
        alone.stop().unwrap();
    }
}

#[test]
fn an_old_copy_is_refused_although_it_has_written_more_records_since() {
    // After many starts, the peer has to ask for the epoch of the record that it knows.
    for starts in [1, 8] {
        let mut pair = Pair::new();
        fs::remove_dir_all(pair.home()).unwrap();
        copy(&pair.copied(), &pair.home());
        write_alone(&pair, starts, 100);
        pair.two = pair.start_two();
        wait(|| !pair.two.is_running() || is_linked(&pair.two));
        assert_eq!(pair.two.stop(), Err(Error::OldFolder { node: TWO, peer: ONE }), "{starts}");
    }
}

#[test]
fn a_node_that_has_restarted_often_since_its_peer_heard_of_it_is_welcome() {
    let mut pair = Pair::new();
    write_alone(&pair, 8, 1);
    pair.two = pair.start_two();
    pair.store(11);
}

#[test]
fn a_restarted_node_takes_no_message_while_it_checks_a_peer_that_it_knows() {
    let pair = Pair::new();
    pair.one.stop().unwrap();
    // The second node accepts the connection, and does not answer.
    let (paused, begin) = (listen(), Instant::now());
    let one = start(pair.folder.path(), ONE, (TWO, paused.local_addr().unwrap()));
    let three = start(pair.folder.path(), NodeId(3), (ONE, one.address()));
    three.request(7).unwrap();
    wait(|| heard(&one) == Some(1));
    assert!(begin.elapsed() >= Duration::from_secs(1), "{:?}", begin.elapsed());
}

#[test]
fn a_link_that_closes_on_a_message_that_cannot_be_decoded_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let (sender, notices) = std::sync::mpsc::channel();
    let config = Config::new("test", ONE, folder.path(), listen()).segment_bytes(4_096);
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
    let notice = notices.recv_timeout(PATIENCE);
    assert_eq!(notice, Ok(Notice::UndecodableMessage { peer: TWO, reason }));
    node.stop().unwrap();
    assert_eq!(notices.iter().collect::<Vec<_>>(), [Notice::Exited(Ok(()))]);
}

#[test]
fn a_node_checks_the_peer_that_it_dials() {
    let mut pair = Pair::new();
    fs::remove_dir_all(pair.home()).unwrap();
    copy(&pair.copied(), &pair.home());
    // The old copy has a wrong address for the first node, and so never greets it.
    pair.two = start(pair.folder.path(), TWO, (ONE, listen().local_addr().unwrap()));
    pair.one.connect(TWO, pair.two.address());
    wait(|| !pair.two.is_running());
    assert_eq!(pair.two.stop(), Err(Error::OldFolder { node: TWO, peer: ONE }));
}

#[test]
fn a_node_responds_on_the_connection_of_a_peer_that_it_cannot_dial() {
    let folder = tempfile::tempdir().unwrap();
    let nowhere = listen().local_addr().unwrap();
    let one = start(folder.path(), ONE, (TWO, nowhere));
    let two = start(folder.path(), TWO, (ONE, one.address()));
    two.request(7).unwrap();
    wait(|| heard(&one) == Some(1));

    one.request(7).unwrap();
    wait(|| heard(&two) == Some(1));
    one.disconnect(TWO);
    one.request(7).unwrap();
    wait(|| heard(&two) == Some(2));
}

#[test]
fn a_copy_of_a_running_node_waits_and_both_sides_warn() {
    let folder = tempfile::tempdir().unwrap();
    let (sender, warnings) = std::sync::mpsc::channel();
    let start = |folder: &Path, id, peer: (NodeId, SocketAddr)| {
        let sender = sender.clone();
        let config = config(folder, id, peer).on_notice(move |notice| {
            if let Notice::Warning(warning) = notice
                && warning.kind != "long-step"
            {
                let _ = sender.send(format!("{}: {warning}", warning.kind));
            }
        });
        Runtime::<Counter>::start(config, &vec![peer.0], |()| {}).unwrap()
    };
    let one = start(folder.path(), ONE, (TWO, listen().local_addr().unwrap()));
    let two = start(folder.path(), TWO, (ONE, one.address()));
    wait(|| is_linked(&two));
    let copies = folder.path().join("copies");
    copy(&folder.path().join("n2"), &copies.join("n2"));
    two.request(1).unwrap();
    wait(|| heard(&one) == Some(1));

    let second = start(&copies, TWO, (ONE, one.address()));
    let mut texts = [(); 2].map(|()| warnings.recv_timeout(PATIENCE).unwrap());
    texts.sort();
    assert!(texts[0].starts_with("duplicate-node: another process runs as node 2"), "{texts:?}");
    assert!(texts[1].starts_with("duplicate-node: two processes run as node 2"), "{texts:?}");
    assert!(second.is_running() && !is_linked(&second) && is_linked(&two));
    two.stop().unwrap();
    wait(|| !second.is_running());
    assert_eq!(second.stop(), Err(Error::OldFolder { node: TWO, peer: ONE }));
}

#[test]
fn a_node_exits_when_its_data_directory_is_deleted() {
    // The mount point of a volume stays.
    for keeps_directory in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let (node, home) = (start_unaddressed(folder.path()), folder.path().join("n2"));
        if keeps_directory {
            fs::remove_file(home.join("00000000000000000001.log")).unwrap();
        } else {
            fs::rename(home, folder.path().join("elsewhere")).unwrap();
        }
        wait(|| node.status().is_none());
        assert_eq!(node.stop(), Err(Error::Deleted));
    }
}
