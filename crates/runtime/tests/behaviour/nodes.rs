//! Integration tests of nodes with real sockets and files, all in one OS process.

use std::convert::Infallible;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use runtime::{Config, Error, Notice, Runtime, Unavailable};
use testkit::sockets::{WAIT_MAX, listen, wait};
use transport::groups::{self, GroupId, Groups};
use transport::{Bytes, Context, Input, NodeId, Process, Recover, Stored, Time};

use crate::fake_peer::{FakePeer, read_frame};

/// Persists every number that it receives, and forwards numbers from clients to its peers.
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
            Input::Request((number, padding)) => {
                let padding = Bytes::from(vec![7; padding]);
                for &peer in &self.peers {
                    cx.send(peer, (number, padding.clone()));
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

    fn is_bulk((_, padding): &(u64, Bytes)) -> bool {
        padding.len() >= 1 << 20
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

    fn record_weight_bytes(record: &Record) -> usize {
        match record {
            Record::Number(number) => size_of_val(number),
            Record::All(numbers) => size_of_val(&numbers[..]),
        }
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

    fn next_event(&self) -> u64 {
        self.events.recv_timeout(WAIT_MAX).unwrap()
    }

    fn links_up(&self) -> usize {
        let links = self.runtime.status().unwrap().links;
        links.iter().filter(|link| link.down.is_none()).count()
    }
}

fn node_config(dir: &Path) -> Config {
    Config::new("test", NodeId(1), dir, listen()).segment_bytes(8_192)
}

#[test]
fn restart_recovers_state_and_frees_segments() {
    let dir = tempfile::tempdir().unwrap();
    let mut expected = 0;
    for run in 1..=4 {
        let node = Node::start(node_config(dir.path()), &[]).unwrap();
        let count = node.runtime.inspect(|process| process.numbers.len());
        assert_eq!(count, Some(expected));

        for number in 0..777 {
            node.runtime.request((number, 0)).unwrap();
        }
        for number in 0..777 {
            assert_eq!(node.next_event(), number);
        }
        expected = run * 777;
        node.runtime.stop().unwrap();
    }

    let files = std::fs::read_dir(dir.path()).unwrap().count();
    assert!(files <= 12, "{files} files");
}

#[test]
fn messages_reach_all_nodes_across_restart() {
    let dir = tempfile::tempdir().unwrap();
    let ids = [1, 2, 3].map(NodeId);
    let listeners = ids.map(|_| listen());
    let addresses = listeners.each_ref().map(|l| l.local_addr().unwrap());
    let start = |id: NodeId, listener| {
        let config = Config::new("test", id, dir.path().join(id.to_string()), listener);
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
        assert!((0..500).eq(std::iter::repeat_with(|| node.next_event()).take(500)));
    }

    nodes.remove(2).runtime.stop().unwrap();
    wait("the broken link", || nodes[0].links_up() == 1);
    let listener = TcpListener::bind(addresses[2]).unwrap();
    nodes.push(start(ids[2], listener));
    wait("the new link", || nodes[0].links_up() == 2);
    assert_eq!(nodes[2].runtime.inspect(|process| process.numbers.len()), Some(500));
    nodes[0].runtime.request((500, 0)).unwrap();
    assert_eq!(nodes[2].next_event(), 500);
}

#[test]
fn eof_arriving_with_data_closes_connection() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(node_config(dir.path()), &[]).unwrap();
    let mut stream = TcpStream::connect(node.runtime.address()).unwrap();
    stream.set_read_timeout(Some(WAIT_MAX)).unwrap();
    stream.write_all(&[50]).unwrap();
    std::thread::sleep(Duration::from_millis(50));

    // Block the event loop, so that the data and the EOF arrive in one readiness event.
    let mut peer = stream.try_clone().unwrap();
    let sent = node.runtime.inspect(move |_| {
        peer.write_all(&[0]).and_then(|()| peer.shutdown(Shutdown::Write)).is_ok()
    });
    assert_eq!(sent, Some(true));
    assert_eq!(stream.read(&mut [0]).expect("connection was not closed"), 0);
}

#[test]
fn stream_stays_readable_until_would_block() {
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

// Other systems cap the listen backlog near its default of 128.
#[cfg(target_os = "linux")]
#[test]
fn connection_burst_fits_listen_backlog() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(node_config(dir.path()), &[]).unwrap();
    let address = node.runtime.address();
    // Block the event loop, so that it accepts no connections. The watchdog soon does, so a dial
    // must give up before the kernel retries it after a second.
    let connected = node.runtime.inspect(move |_| {
        let dial = || TcpStream::connect_timeout(&address, Duration::from_millis(900)).ok();
        std::iter::repeat_with(dial).take(200).map_while(|stream| stream).count()
    });
    assert_eq!(connected, Some(200));
}

#[test]
fn groups_share_log_and_fsyncs() {
    let dir = tempfile::tempdir().unwrap();
    let all = || (0..200).map(GroupId);
    let start = |sender: mpsc::Sender<u64>| {
        let groups = groups::Config::<Collector>::new(NodeId(1), [NodeId(1)])
            .groups(all().map(|group| (group, vec![])));
        let handler = move |event| {
            let groups::Event::Told { group, event } = event else {
                panic!("unexpected event: {event:?}");
            };
            assert_eq!(event, group.0);
            let _ = sender.send(event);
        };
        Runtime::<Groups<Collector>>::start(node_config(dir.path()), &groups, handler).unwrap()
    };

    let (sender, events) = mpsc::channel();
    let node = start(sender.clone());
    for group in all() {
        let request = (group.0, 0);
        let request = groups::Request::Ask { group, request };
        node.request(request).unwrap();
    }
    for _ in all() {
        events.recv_timeout(WAIT_MAX).unwrap();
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
fn locked_or_foreign_directory_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(node_config(dir.path()), &[]).unwrap();
    let second = Node::start(node_config(dir.path()), &[]).err();
    assert!(matches!(second, Some(Error::Locked { .. })), "{second:?}");
    node.runtime.stop().unwrap();

    let foreign = Config::new("other", NodeId(1), dir.path(), listen());
    let error = Node::start(foreign, &[]).err();
    assert!(matches!(error, Some(Error::Foreign { cluster, .. }) if cluster == "test"));
}

#[test]
fn wrong_cluster_or_node_id_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let reason = |cluster: &str, target: u32| {
        let inner = tempfile::tempdir().unwrap();
        let node = Node::start(node_config(&dir.path().join("a")), &[]).unwrap();
        let config = Config::new(cluster, NodeId(2), inner.path(), listen());
        let config = config.peer(NodeId(target), node.runtime.address());
        let dialling = Node::start(config, &[]).unwrap();
        let down = || dialling.runtime.status().unwrap().links[0].down.clone().unwrap_or_default();
        wait("a rejection", || down().contains("it "));
        down()
    };

    assert_eq!(reason("other", 1), "it belongs to cluster `test`");
    assert_eq!(reason("test", 3), "it is node n1");
}

#[test]
fn malformed_data_is_rejected_and_counted() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(node_config(dir.path()), &[]).unwrap();
    let send = |address: SocketAddr, bytes: &[u8]| {
        let mut stream = TcpStream::connect(address).unwrap();
        let _ = stream.write_all(bytes);
        let _ = stream.read(&mut [0; 64]);
    };

    send(node.runtime.address(), b"GET / HTTP/1.1\r\n\r\n");
    send(node.runtime.address(), &[0xff; 1_000]);
    wait("two rejections", || node.runtime.status().unwrap().refused == 2);
    node.runtime.request((1, 0)).unwrap();
    assert_eq!(node.next_event(), 1);
}

/// Acts as node 2: accepts a connection, and completes the handshake.
fn accept_handshake(peer: &TcpListener) -> TcpStream {
    FakePeer::new(NodeId(2)).accept(|| peer.accept().unwrap().0)
}

/// A new node sends a number right after it starts. The peer has never seen the node, and defers
/// the first handshake. Returns the number that arrives.
fn first_message(peer_has_address: bool) -> u64 {
    let dir = tempfile::tempdir().unwrap();
    let (ids, listener) = ([1, 2].map(NodeId), listen());
    let config = |id: NodeId, listener| {
        Config::new("test", id, dir.path().join(id.to_string()), listener).segment_bytes(8_192)
    };

    let mut target = config(ids[1], listen());
    if peer_has_address {
        target = target.peer(ids[0], listener.local_addr().unwrap());
    }
    let target = Node::start(target, &[]).unwrap();

    let source = config(ids[0], listener).peer(ids[1], target.runtime.address());
    let source = Node::start(source, &ids[1..]).unwrap();
    source.runtime.request((7, 0)).unwrap();
    target.next_event()
}

#[test]
fn messages_wait_for_first_handshake() {
    assert_eq!(first_message(true), 7);
}

#[test]
fn messages_wait_while_peer_identity_is_stored() {
    assert_eq!(first_message(false), 7);
}

#[test]
fn failed_link_drops_messages() {
    let dir = tempfile::tempdir().unwrap();
    let peer = listen();
    let config = node_config(dir.path()).peer(NodeId(2), peer.local_addr().unwrap());
    let node = Node::start(config, &[NodeId(2)]).unwrap();

    let first = peer.accept().unwrap();
    node.runtime.request((6, 0)).unwrap();
    assert_eq!(node.next_event(), 6);
    drop(first);

    // The node dials again, and this handshake gets no response.
    let _second = peer.accept().unwrap();
    node.runtime.request((7, 0)).unwrap();
    assert_eq!(node.next_event(), 7);
    let status = node.runtime.status().unwrap();
    assert_eq!((status.links[0].waiting_bytes, status.dropped), (0, 2));
}

#[test]
fn send_buffer_is_bounded_for_stalled_peer() {
    let dir = tempfile::tempdir().unwrap();
    let peer = listen();
    let config = node_config(dir.path()).peer(NodeId(2), peer.local_addr().unwrap());
    let (notify, notices) = mpsc::channel();
    let config = config.on_notice(move |notice| drop(notify.send(notice)));
    let node = Node::start(config.link_bytes_max(1 << 20), &[NodeId(2)]).unwrap();
    let _stream = accept_handshake(&peer);
    wait("the link", || node.links_up() == 1);

    for number in 0..2_000 {
        node.runtime.request((number, 10_000)).unwrap();
        assert_eq!(node.next_event(), number);
    }

    let status = node.runtime.status().unwrap();
    assert!(status.links[0].waiting_bytes <= (1 << 20) + 20_000);
    assert!(status.dropped > 1);

    let warnings = notices.try_iter().filter_map(|notice| match notice {
        Notice::Warning(warning) if warning.kind == "messages-dropped" => Some(warning.message),
        _ => None,
    });
    let warnings: Vec<_> = warnings.collect();
    assert!(matches!(&warnings[..], [only] if only.contains("for node 2")), "{warnings:?}");
}

#[test]
fn heartbeat_overtakes_large_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let peer = listen();
    let config = node_config(dir.path()).peer(NodeId(2), peer.local_addr().unwrap());
    let config = config.link_bytes_max(256 << 20).segment_bytes(1 << 20);
    let (sender, events) = mpsc::channel();
    let handler = move |number| sender.send(number).unwrap_or_default();
    let runtime: Runtime<Collector> = Runtime::start(config, &vec![NodeId(2)], handler).unwrap();

    let mut stream = accept_handshake(&peer);
    let links = || runtime.status().unwrap().links;
    wait("the link", || links()[0].down.is_none());

    for part in 0..64 {
        runtime.request((part, 1 << 20)).unwrap();
        // Read occasionally, or the connection would time out on a busy machine.
        if part % 4 == 0 {
            wait("a part", || events.try_iter().any(|number| number == part));
            read_frame(&mut stream);
        }
    }

    // Of the 48 MB still unread, only the data in the socket buffers precedes the heartbeat.
    runtime.request((64, 0)).unwrap();
    // Its event passes the durability barrier after the message.
    wait("the heartbeat", || events.try_iter().any(|number| number == 64));

    let messages = std::iter::repeat_with(|| read_frame(&mut stream));
    let is_other = |frame: &Vec<u8>| !matches!(frame[9..], [0, _, 64, 0]);
    let before: usize = messages.take_while(is_other).map(|frame| frame.len()).sum();
    assert!(before < 32 << 20, "{before} bytes preceded the heartbeat");
}

#[test]
fn oversized_record_stops_node() {
    let dir = tempfile::tempdir().unwrap();
    let config = node_config(dir.path()).record_bytes_max(100);
    let node = Node::start(config, &[]).unwrap();
    for number in 0..100 {
        let _ = node.runtime.request((number, 0));
    }
    wait("the exit", || !node.runtime.is_running());
    assert!(matches!(node.runtime.stop(), Err(Error::Record { .. })));
}

/// Sets a keepalive for node 1 on request 0, and withdraws it on request 1. Any other request `n`
/// sends `n` bytes.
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
    dir: &Path,
    adjust: fn(u32, Config) -> Config,
) -> ([Runtime<Pinger>; 2], Receiver<usize>) {
    let listeners = [(1, listen()), (2, listen())];
    let addresses = listeners.each_ref().map(|(_, listener)| listener.local_addr().unwrap());
    let (sender, lengths) = mpsc::channel();
    let nodes = listeners.map(|(id, listener)| {
        let config = Config::new("test", NodeId(id), dir.join(id.to_string()), listener);
        let config = config.peer(NodeId(1), addresses[0]).peer(NodeId(2), addresses[1]);
        let sender = sender.clone();
        let handler = move |length| _ = sender.send(length);
        Runtime::start(adjust(id, config.segment_bytes(8_192)), &(), handler).unwrap()
    });
    wait("the link", || nodes[1].status().unwrap().links[0].down.is_none());
    (nodes, lengths)
}

/// Keeps the loop of a node busy until the result is dropped.
fn block_loop(node: &Runtime<Pinger>) -> mpsc::Sender<()> {
    let ((release, released), (holds, is_held)) = (mpsc::channel(), mpsc::channel());
    let _ = node
        .inspect_within(Duration::ZERO, move |_| holds.send(()).is_ok() && released.recv().is_ok());
    is_held.recv().unwrap();
    release
}

#[test]
fn keepalives_repeat_until_limit_or_withdrawal() {
    let dir = tempfile::tempdir().unwrap();
    let limit = |_, config: Config| config.step_limit(Duration::from_secs(2));
    let ([_receiver, sender], lengths) = pingers(dir.path(), limit);
    let next = || lengths.recv_timeout(WAIT_MAX).unwrap();
    let falls_silent =
        || (0..2_000).any(|_| lengths.recv_timeout(Duration::from_millis(200)).is_err());

    sender.request(0).unwrap();
    assert_eq!(next(), 0);

    // On a busy machine, a step can reach its limit before the watchdog has run three times.
    wait("three keepalives during one step", || {
        let _held = block_loop(&sender);
        wait("the limit", || sender.status_within(Duration::ZERO) == Err(Unavailable::Stuck));
        let count = lengths.try_iter().inspect(|length| assert_eq!(*length, 0)).count();
        assert!(falls_silent());
        count >= 3
    });

    [1, 2].into_iter().for_each(|request| sender.request(request).unwrap());
    while next() != 2 {}
    let _held = block_loop(&sender);
    assert!(lengths.recv_timeout(Duration::from_millis(200)).is_err());
}

// If a busy node did not read, the sender's socket would time out after 5 s and lose its messages.
#[test]
fn busy_node_reads_ahead_up_to_limit() {
    const MEGABYTE: usize = 1 << 20;
    let dir = tempfile::tempdir().unwrap();
    let bound = |id, config: Config| {
        let bytes_max = if id == 1 { 48 * MEGABYTE } else { 128 * MEGABYTE };
        config.link_bytes_max(bytes_max).step_limit(Duration::from_secs(60))
    };
    let ([receiver, sender], lengths) = pingers(dir.path(), bound);
    let held = block_loop(&receiver);
    let send = |count| {
        (0..count).for_each(|_| sender.request(MEGABYTE).unwrap());
        // A request waits for one round at most, or for the slow ones before it.
        (0..=count).for_each(|_| drop(sender.status()));
    };
    let waiting = || sender.status().unwrap().links[0].waiting_bytes;

    send(44);
    wait("read-ahead beyond the socket buffers", || waiting() == 0);

    send(48);
    std::thread::sleep(Duration::from_millis(200));
    wait("backpressure at the sender", || waiting() > 0);

    drop(held);
    (0..92).for_each(|_| assert_eq!(lengths.recv_timeout(WAIT_MAX), Ok(MEGABYTE)));
}
