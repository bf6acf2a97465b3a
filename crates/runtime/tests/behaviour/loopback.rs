//! A node's messages to itself: their queue is bounded, and starves no other input.

use std::convert::Infallible;
use std::net::TcpListener;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use runtime::{Config, Runtime};
use tempfile::TempDir;
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug)]
enum Request {
    /// Sends this many messages to the node itself.
    Burst(u64),
    /// From now on, each own message causes two more, and a timer sends to the peer.
    Flood,
    /// Sends one message to the peer.
    Ping,
}

/// Reports the sender of each message, except for those of its own flood.
struct Node {
    id: NodeId,
    due: Option<Time>,
}

impl Process for Node {
    type Message = ();
    type Request = Request;
    type Event = NodeId;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let soon = Some(cx.now() + Duration::from_millis(20));
        let peer = NodeId(1 - self.id.0);
        match input {
            Input::Request(Request::Burst(count)) => (0..count).for_each(|_| cx.send(self.id, ())),
            Input::Request(Request::Flood) => {
                self.due = soon;
                cx.send(self.id, ());
            }
            Input::Request(Request::Ping) => cx.send(peer, ()),
            Input::Message { from, .. } if from == self.id && self.due.is_some() => {
                (0..2).for_each(|_| cx.send(self.id, ()));
            }
            Input::Message { from, .. } => cx.emit(from),
            Input::Wake => {
                self.due = soon;
                cx.send(peer, ());
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due
    }
}

impl Recover for Node {
    type Config = NodeId;
    type Error = Infallible;

    fn recover(id: &NodeId, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { id: *id, due: None })
    }
}

fn start(directory: &TempDir) -> Vec<(Runtime<Node>, Receiver<NodeId>)> {
    let listeners = NODES.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
    let addresses = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
    let start = |(id, listener): (NodeId, _)| {
        let config = Config::new("loopback", id, directory.path().join(id.to_string()), listener)
            .peer(NODES[0], addresses[0])
            .peer(NODES[1], addresses[1])
            .link_bytes_max(64 << 10);
        let (sender, events) = mpsc::channel();
        (Runtime::start(config, &id, move |event| _ = sender.send(event)).unwrap(), events)
    };
    NODES.into_iter().zip(listeners).map(start).collect()
}

#[test]
fn each_message_is_delivered_or_counted() {
    const COUNT: u64 = 100_000;
    let directory = TempDir::new().unwrap();
    let (node, events) = &start(&directory)[0];
    node.request(Request::Burst(COUNT)).unwrap();
    assert_eq!(events.recv_timeout(TIMEOUT), Ok(NODES[0]));

    let delivered = COUNT - node.status().unwrap().dropped;
    assert!((1_000..COUNT / 2).contains(&delivered), "{delivered}");
    (1..delivered).for_each(|_| assert_eq!(events.recv_timeout(TIMEOUT), Ok(NODES[0])));
    assert!(events.recv_timeout(Duration::from_millis(50)).is_err());
}

#[test]
fn flood_starves_neither_timers_nor_peers() {
    let directory = TempDir::new().unwrap();
    let nodes = start(&directory);
    let (flooded, flooded_events) = &nodes[0];
    let (peer, peer_events) = &nodes[1];
    flooded.request(Request::Flood).unwrap();
    for _ in 0..10 {
        assert_eq!(peer_events.recv_timeout(TIMEOUT), Ok(NODES[0]));
    }

    // A preemption lets queued messages in even if peers are starved. So send them one at a time,
    // and send more than preemptions could let in before the deadline.
    let deadline = Instant::now() + TIMEOUT;
    for _ in 0..300 {
        peer.request(Request::Ping).unwrap();
        let time_left = deadline.saturating_duration_since(Instant::now());
        assert_eq!(flooded_events.recv_timeout(time_left), Ok(NODES[1]));
    }
}
