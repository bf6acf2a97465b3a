//! Nodes with sockets and files of their own, in one process.

use std::convert::Infallible;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use runtime::{Config, Error, Runtime, Unavailable};
use testkit::sockets::{PATIENCE, listen, wait};
use transport::groups::{self, GroupId, Groups};
use transport::{Bytes, Context, Input, NodeId, Process, Recover, Stored, Time};

/// Keeps every number it hears of, and passes on those of its clients.
struct Collector {
    peers: Vec<NodeId>,
    numbers: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, serde::Deserialize, serde::Serialize)]
enum Record {
    Number(u64),
    All(Vec<u64>),
}

impl Process for Collector {
    type Message = (u64, Bytes);
    type Request = (u64, usize);
    type Event = u64;
    type Record = Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let number = match input {
            Input::Message { message, .. } => message.0,
            Input::Request((number, ballast)) => {
                let ballast = Bytes::from(vec![7; ballast]);
                for &peer in &self.peers {
                    cx.send(peer, (number, ballast.clone()));
                }
                number
            }
            _ => return,
        };
        self.numbers.push(number);
        let token = cx.persist(Record::Number(number));
        if self.numbers.len().is_multiple_of(100) {
            cx.checkpoint(Record::All(self.numbers.clone()), token.next());
        }
        cx.emit(number);
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Collector {
    type Config = Vec<NodeId>;
    type Error = Infallible;

    fn recover(peers: &Vec<NodeId>, records: Vec<Stored<Record>>) -> Result<Self, Infallible> {
        let mut numbers = Vec::new();
        for stored in records {
            match stored.record {
                Record::Number(number) => numbers.push(number),
                Record::All(all) => numbers = all,
            }
        }
        let peers = peers.clone();
        Ok(Self { peers, numbers })
    }
}

struct Node {
    runtime: Runtime<Collector>,
    events: Receiver<u64>,
}

impl Node {
    fn start(config: Config, peers: &[NodeId]) -> Result<Self, Error> {
        let (sender, events) = mpsc::channel();
        let handler = move |number| {
            let _ = sender.send(number);
        };
        let runtime = Runtime::start(config, &peers.to_vec(), handler)?;
        Ok(Self { runtime, events })
    }

    fn hear(&self) -> u64 {
        self.events.recv_timeout(PATIENCE).unwrap()
    }

    fn links_up(&self) -> usize {
        let links = self.runtime.status().unwrap().links;
        links.iter().filter(|link| link.down.is_none()).count()
    }
}

fn alone(folder: &Path) -> Config {
    Config::new("test", NodeId(1), folder, listen()).segment_bytes(8_192)
}

#[test]
fn a_node_continues_after_a_stop_and_frees_what_checkpoints_replace() {
    let folder = tempfile::tempdir().unwrap();
    let mut expected = 0;
    for life in 1..=4 {
        let node = Node::start(alone(folder.path()), &[]).unwrap();
        let count = node.runtime.inspect(|process| process.numbers.len());
        assert_eq!(count, Some(expected));
        for number in 0..777 {
            node.runtime.request((number, 0)).unwrap();
        }
        for number in 0..777 {
            assert_eq!(node.hear(), number);
        }
        expected = life * 777;
        node.runtime.stop().unwrap();
    }
    let files = std::fs::read_dir(folder.path()).unwrap().count();
    assert!(files <= 12, "{files} files");
}

#[test]
fn numbers_reach_all_nodes_and_a_restarted_one_is_dialled_again() {
    let folder = tempfile::tempdir().unwrap();
    let ids = [1, 2, 3].map(NodeId);
    let listeners = ids.map(|_| listen());
    let addresses = listeners.each_ref().map(|l| l.local_addr().unwrap());
    let start = |id: NodeId, listener| {
        let config = Config::new("test", id, folder.path().join(id.to_string()), listener);
        let peers = ids.into_iter().zip(addresses);
        let config = peers.fold(config, |config, (id, address)| config.peer(id, address));
        let others: Vec<NodeId> = ids.into_iter().filter(|&peer| peer != id).collect();
        Node::start(config.segment_bytes(65_536), &others).unwrap()
    };
    let mut nodes: Vec<Node> = ids.into_iter().zip(listeners).map(|(id, l)| start(id, l)).collect();
    wait("links", || nodes.iter().all(|node| node.links_up() == 2));
    for number in 0..500 {
        nodes[0].runtime.request((number, 3_000)).unwrap();
    }
    for node in &nodes {
        assert!((0..500).eq(std::iter::repeat_with(|| node.hear()).take(500)));
    }

    nodes.remove(2).runtime.stop().unwrap();
    wait("the broken link", || nodes[0].links_up() == 1);
    let listener = TcpListener::bind(addresses[2]).unwrap();
    nodes.push(start(ids[2], listener));
    wait("the new link", || nodes[0].links_up() == 2);
    assert_eq!(nodes[2].runtime.inspect(|process| process.numbers.len()), Some(500));
    nodes[0].runtime.request((500, 0)).unwrap();
    assert_eq!(nodes[2].hear(), 500);
}

#[test]
fn a_connection_whose_end_comes_with_its_last_bytes_is_closed() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(alone(folder.path()), &[]).unwrap();
    let mut stream = TcpStream::connect(node.runtime.address()).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.write_all(&[50]).unwrap();
    std::thread::sleep(Duration::from_millis(50));
    // The node is paused meanwhile, so that one event tells it everything.
    let mut peer = stream.try_clone().unwrap();
    let sent = node.runtime.inspect(move |_| {
        peer.write_all(&[0]).and_then(|()| peer.shutdown(Shutdown::Write)).is_ok()
    });
    assert_eq!(sent, Some(true));
    assert_eq!(stream.read(&mut [0]).expect("the end of the connection"), 0);
}

#[test]
fn a_stream_stays_readable_until_it_would_block() {
    let listener = listen();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    client.write_all(b"x").unwrap();
    let (socket, _) = listener.accept().unwrap();
    socket.peek(&mut [0]).unwrap();
    socket.set_nonblocking(true).unwrap();

    let mut stream = runtime::Stream::accept(mio::net::TcpStream::from_std(socket), None).unwrap();
    let mut input = Vec::new();
    for is_readable in [true, false] {
        stream.read_chunk(&mut [0; 64], &mut input).unwrap();
        assert_eq!((&input[..], stream.is_readable()), (&b"x"[..], is_readable));
    }
}

// Other systems cap the queue of a listener near its usual length of 128.
#[cfg(target_os = "linux")]
#[test]
fn connections_that_come_together_do_not_wait() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(alone(folder.path()), &[]).unwrap();
    let address = node.runtime.address();
    // The node is paused meanwhile, and accepts none of them.
    let connected = node.runtime.inspect(move |_| {
        let dial = || TcpStream::connect_timeout(&address, PATIENCE).ok();
        std::iter::repeat_with(dial).take(200).map_while(|stream| stream).count()
    });
    assert_eq!(connected, Some(200));
}

#[test]
fn two_hundred_processes_share_a_disk_and_its_syncs() {
    let folder = tempfile::tempdir().unwrap();
    let all = || (0..200).map(GroupId);
    let start = |sender: mpsc::Sender<u64>| {
        let groups = groups::Config::<Collector>::new(all().map(|group| (group, vec![])));
        let handler = move |event| {
            let groups::Event::Told { group, event } = event else {
                panic!("not of a group: {event:?}");
            };
            assert_eq!(event, group.0);
            let _ = sender.send(event);
        };
        Runtime::<Groups<Collector>>::start(alone(folder.path()), &groups, handler).unwrap()
    };
    let (sender, events) = mpsc::channel();
    let node = start(sender.clone());
    for group in all() {
        let request = (group.0, 0);
        let request = groups::Request::Ask { group, request };
        node.request(request).unwrap();
    }
    for _ in all() {
        events.recv_timeout(PATIENCE).unwrap();
    }
    let syncs = node.status().unwrap().syncs;
    assert!((1..100).contains(&syncs), "{syncs} syncs for 200 records");
    node.stop().unwrap();

    let node = start(sender);
    let numbers = |node: &Groups<Collector>| -> Vec<Vec<u64>> {
        let processes = node.iter().map(|(_, process)| process);
        processes.map(|process| process.numbers.clone()).collect()
    };
    let expected: Vec<Vec<u64>> = all().map(|group| vec![group.0]).collect();
    assert_eq!(node.inspect(numbers), Some(expected));
}

#[test]
fn a_second_process_and_another_cluster_are_kept_out_of_a_folder() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(alone(folder.path()), &[]).unwrap();
    let second = Node::start(alone(folder.path()), &[]).err();
    assert!(matches!(second, Some(Error::Locked { .. })), "{second:?}");
    node.runtime.stop().unwrap();

    let stranger = Config::new("other", NodeId(1), folder.path(), listen());
    let refused = Node::start(stranger, &[]).err();
    assert!(matches!(refused, Some(Error::Foreign { cluster, .. }) if cluster == "test"));
}

#[test]
fn nodes_of_two_clusters_refuse_each_other_and_say_why() {
    let folder = tempfile::tempdir().unwrap();
    let reason = |cluster: &str, target: u32| {
        let inner = tempfile::tempdir().unwrap();
        let node = Node::start(alone(&folder.path().join("a")), &[]).unwrap();
        let config = Config::new(cluster, NodeId(2), inner.path(), listen());
        let config = config.peer(NodeId(target), node.runtime.address());
        let dialling = Node::start(config, &[]).unwrap();
        let down = || dialling.runtime.status().unwrap().links[0].down.clone().unwrap_or_default();
        wait("a refusal", || down().contains("it "));
        down()
    };
    assert_eq!(reason("other", 1), "it belongs to cluster `test`");
    assert_eq!(reason("test", 3), "it is node n1");
}

#[test]
fn bytes_that_are_no_messages_cost_the_node_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(alone(folder.path()), &[]).unwrap();
    let send = |address: SocketAddr, bytes: &[u8]| {
        let mut stream = TcpStream::connect(address).unwrap();
        let _ = stream.write_all(bytes);
        let _ = stream.read(&mut [0; 64]);
    };
    send(node.runtime.address(), b"GET / HTTP/1.1\r\n\r\n");
    send(node.runtime.address(), &[0xff; 1_000]);
    wait("two refusals", || node.runtime.status().unwrap().refused == 2);
    node.runtime.request((1, 0)).unwrap();
    assert_eq!(node.hear(), 1);
}

/// The body of the next frame.
fn frame(stream: &mut TcpStream) -> Vec<u8> {
    let mut header = [0; 9];
    stream.read_exact(&mut header).unwrap();
    let length = u32::from_le_bytes([header[0], header[1], header[2], header[3]]);
    let mut body = vec![0; length as usize];
    stream.read_exact(&mut body).unwrap();
    body
}

/// The connection of a node to its peer 2, which speaks version 3 of the links and agrees to everything.
fn agree(peer: &TcpListener) -> TcpStream {
    let framing = transport::Framing::new(transport::Bincode, 256);
    let (mut stream, _) = peer.accept().unwrap();
    (0..4).for_each(|_| drop(frame(&mut stream)));
    let mut refusal = Vec::new();
    framing.encode(&(1_u8, 3_u32), &mut refusal).unwrap();
    stream.write_all(&refusal).unwrap();
    let (mut stream, _) = peer.accept().unwrap();
    (0..3).for_each(|_| drop(frame(&mut stream)));
    let mut bytes = Vec::new();
    // Welcome; it knows no rules, and has a link of its own.
    framing.encode(&0_u8, &mut bytes).unwrap();
    framing.encode(&(0_u32, None::<(u64, u64)>), &mut bytes).unwrap();
    stream.write_all(&bytes).unwrap();
    stream
}

/// A new node sends a number as soon as it has started. Its peer has never met it, and puts it off at first.
fn first_message(has_peer_its_address: bool) -> u64 {
    let folder = tempfile::tempdir().unwrap();
    let (ids, listener) = ([1, 2].map(NodeId), listen());
    let config = |id: NodeId, listener| {
        Config::new("test", id, folder.path().join(id.to_string()), listener).segment_bytes(8_192)
    };
    let mut target = config(ids[1], listen());
    if has_peer_its_address {
        target = target.peer(ids[0], listener.local_addr().unwrap());
    }
    let target = Node::start(target, &[]).unwrap();
    let source = config(ids[0], listener).peer(ids[1], target.runtime.address());
    let source = Node::start(source, &ids[1..]).unwrap();
    source.runtime.request((7, 0)).unwrap();
    target.hear()
}

#[test]
fn messages_wait_for_the_first_handshake() {
    assert_eq!(first_message(true), 7);
}

#[test]
fn messages_wait_while_this_node_stores_the_identity_of_a_peer_that_does_not_dial() {
    assert_eq!(first_message(false), 7);
}

#[test]
fn no_message_waits_for_a_link_that_has_failed() {
    let folder = tempfile::tempdir().unwrap();
    let peer = listen();
    let config = alone(folder.path()).peer(NodeId(2), peer.local_addr().unwrap());
    let node = Node::start(config, &[NodeId(2)]).unwrap();
    let first = peer.accept().unwrap();
    node.runtime.request((6, 0)).unwrap();
    assert_eq!(node.hear(), 6);
    drop(first);
    // The node dials again, and this handshake gets no answer.
    let _second = peer.accept().unwrap();
    node.runtime.request((7, 0)).unwrap();
    assert_eq!(node.hear(), 7);
    let status = node.runtime.status().unwrap();
    assert_eq!((status.links[0].waiting_bytes, status.dropped), (0, 2));
}

#[test]
fn a_peer_that_does_not_read_costs_a_bounded_buffer() {
    let folder = tempfile::tempdir().unwrap();
    let peer = listen();
    let config = alone(folder.path()).peer(NodeId(2), peer.local_addr().unwrap());
    let node = Node::start(config.link_bytes_max(1 << 20), &[NodeId(2)]).unwrap();
    let _stream = agree(&peer);
    wait("the link", || node.links_up() == 1);
    for number in 0..2_000 {
        node.runtime.request((number, 10_000)).unwrap();
        assert_eq!(node.hear(), number);
    }
    let status = node.runtime.status().unwrap();
    assert!(status.links[0].waiting_bytes <= (1 << 20) + 20_000);
    assert!(status.dropped > 0);
}

#[test]
fn a_heartbeat_overtakes_a_snapshot_of_64_megabytes() {
    let folder = tempfile::tempdir().unwrap();
    let peer = listen();
    let config = alone(folder.path()).peer(NodeId(2), peer.local_addr().unwrap());
    let config = config.link_bytes_max(256 << 20).segment_bytes(1 << 20);
    let is_bulk = |message: &(u64, Bytes)| message.1.len() >= 1 << 20;
    let (sender, events) = mpsc::channel();
    let handler = move |number| sender.send(number).unwrap_or_default();
    let runtime: Runtime<Collector> =
        Runtime::start_with_bulk(config, &vec![NodeId(2)], handler, is_bulk).unwrap();
    let mut stream = agree(&peer);
    let links = || runtime.status().unwrap().links;
    wait("the link", || links()[0].down.is_none());
    for part in 0..64 {
        runtime.request((part, 1 << 20)).unwrap();
        // On a busy machine, a peer that reads nothing meanwhile would count as silent.
        if part % 4 == 0 {
            wait("a part", || events.try_iter().any(|number| number == part));
            frame(&mut stream);
        }
    }
    // Of the 48 MB that the peer has not read, only the buffers of the system are ahead.
    runtime.request((64, 0)).unwrap();
    // Its event passes the durability barrier after the message.
    wait("the heartbeat", || events.try_iter().any(|number| number == 64));

    let messages = std::iter::repeat_with(|| frame(&mut stream));
    let before: usize = messages.take_while(|body| body[0] != 64).map(|body| body.len()).sum();
    assert!(before < 32 << 20, "{before} bytes came before it");
}

#[test]
fn a_record_that_is_too_long_ends_the_node_with_its_reason() {
    let folder = tempfile::tempdir().unwrap();
    let config = alone(folder.path()).record_bytes_max(100);
    let node = Node::start(config, &[]).unwrap();
    for number in 0..100 {
        let _ = node.runtime.request((number, 0));
    }
    wait("the end", || !node.runtime.is_running());
    assert!(matches!(node.runtime.stop(), Err(Error::Record { .. })));
}

/// Marks a keepalive for node 1 on request 0, and withdraws it on request 1. Other requests send so many bytes.
struct Pinger;

impl Process for Pinger {
    type Message = Bytes;
    type Request = usize;
    type Event = usize;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let interval = Duration::from_millis(10);
        match input {
            Input::Message { message, .. } => cx.emit(message.len()),
            Input::Request(0) => {
                cx.keep_alive(NodeId(1), Bytes::default(), cx.last_token(), interval)
            }
            Input::Request(1) => cx.withdraw_keepalives(),
            Input::Request(bytes) => cx.send(NodeId(1), vec![7; bytes].into()),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Pinger {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self)
    }
}

/// Nodes 1 and 2, and the lengths of the messages that node 1 receives.
fn pingers(
    folder: &Path,
    adjust: fn(u32, Config) -> Config,
) -> ([Runtime<Pinger>; 2], Receiver<usize>) {
    let listeners = [(1, listen()), (2, listen())];
    let addresses = listeners.each_ref().map(|(_, listener)| listener.local_addr().unwrap());
    let (sender, lengths) = mpsc::channel();
    let nodes = listeners.map(|(id, listener)| {
        let config = Config::new("test", NodeId(id), folder.join(id.to_string()), listener);
        let config = config.peer(NodeId(1), addresses[0]).peer(NodeId(2), addresses[1]);
        let sender = sender.clone();
        let handler = move |length| _ = sender.send(length);
        Runtime::start(adjust(id, config.segment_bytes(8_192)), &(), handler).unwrap()
    });
    wait("the link", || nodes[1].status().unwrap().links[0].down.is_none());
    (nodes, lengths)
}

/// Keeps the loop of a node busy until the result is dropped.
fn hold(node: &Runtime<Pinger>) -> mpsc::Sender<()> {
    let ((release, released), (holds, is_held)) = (mpsc::channel(), mpsc::channel());
    let _ = node
        .inspect_within(Duration::ZERO, move |_| holds.send(()).is_ok() && released.recv().is_ok());
    is_held.recv().unwrap();
    release
}

#[test]
fn keepalives_are_repeated_during_a_step_until_the_limit_or_their_withdrawal() {
    let folder = tempfile::tempdir().unwrap();
    let limit = |_, config: Config| config.step_limit(Duration::from_secs(2));
    let ([_receiver, sender], lengths) = pingers(folder.path(), limit);
    let next = || lengths.recv_timeout(PATIENCE).unwrap();
    let falls_silent =
        || (0..2_000).any(|_| lengths.recv_timeout(Duration::from_millis(200)).is_err());
    sender.request(0).unwrap();
    assert_eq!(next(), 0);
    // On a busy machine, a step can reach its limit before the watchdog has had three turns.
    wait("three keepalives during one step", || {
        let _held = hold(&sender);
        wait("the limit", || sender.status_within(Duration::ZERO) == Err(Unavailable::Stuck));
        let count = lengths.try_iter().inspect(|length| assert_eq!(*length, 0)).count();
        assert!(falls_silent());
        count >= 3
    });
    [1, 2].into_iter().for_each(|request| sender.request(request).unwrap());
    while next() != 2 {}
    let _held = hold(&sender);
    assert!(lengths.recv_timeout(Duration::from_millis(200)).is_err());
}

// Without reading, the sender's socket reported a silent network after 5 s, and the link lost its messages.
#[test]
fn a_busy_node_reads_its_sockets_within_a_bound() {
    const MEGABYTE: usize = 1 << 20;
    let folder = tempfile::tempdir().unwrap();
    let bound = |id, config: Config| {
        let bytes_max = if id == 1 { 48 * MEGABYTE } else { 128 * MEGABYTE };
        config.link_bytes_max(bytes_max).step_limit(Duration::from_secs(60))
    };
    let ([receiver, sender], lengths) = pingers(folder.path(), bound);
    let held = hold(&receiver);
    let send = |count| {
        (0..count).for_each(|_| sender.request(MEGABYTE).unwrap());
        // A request waits for one round at most, or for the slow ones before it.
        (0..=count).for_each(|_| drop(sender.status()));
    };
    let waiting = || sender.status().unwrap().links[0].waiting_bytes;
    send(44);
    wait("more than the buffers of the system is read", || waiting() == 0);
    send(48);
    std::thread::sleep(Duration::from_millis(200));
    wait("the rest waits at the sender", || waiting() > 0);
    drop(held);
    (0..92).for_each(|_| assert_eq!(lengths.recv_timeout(PATIENCE), Ok(MEGABYTE)));
}
