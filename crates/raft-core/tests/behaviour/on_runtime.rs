//! Raft on the `runtime` crate: size limits, undecodable commands and shutdown.

use raft_core::{Command, Config, Event, Outcome, Raft, Refusal, Request};
use runtime::Runtime;
use serde::{Serialize, de::DeserializeOwned};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use testkit::sockets::listen;
use transport::{Bytes, NodeId, RequestId};

struct TcpCluster<T: Command> {
    nodes: Vec<Runtime<Raft<T>>>,
    events: Receiver<(NodeId, Event<T>)>,
    _dir: tempfile::TempDir,
}

impl<T> TcpCluster<T>
where
    T: Command + Serialize + DeserializeOwned + Send + Sync + 'static,
{
    /// Nodes on the loopback address.
    fn new(count: u32, change: impl Fn(runtime::Config) -> runtime::Config) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let ids: Vec<NodeId> = (1..=count).map(NodeId).collect();
        let listeners = ids.iter().map(|_| listen());
        let listeners: Vec<TcpListener> = listeners.collect();
        let addresses: Vec<_> = listeners.iter().map(|it| it.local_addr().unwrap()).collect();

        let (sender, events) = channel();
        let nodes = ids.iter().zip(listeners).map(|(&id, listener)| {
            let data_dir = dir.path().join(id.to_string());
            let config = runtime::Config::new("served", id, data_dir, listener);
            let peers = ids.iter().zip(&addresses);
            let config = peers.fold(config, |config, (&id, &address)| config.peer(id, address));
            let sender = sender.clone();
            let raft = Config::new(id, ids.clone()).unwrap();
            // A long timeout, because concurrent tests compete for the CPU.
            let raft = raft.election_timeout(Duration::from_millis(500)).unwrap();
            Runtime::start(change(config), &raft, move |event| drop(sender.send((id, event))))
                .unwrap()
        });
        Self { nodes: nodes.collect(), events, _dir: dir }
    }

    fn wait(&self, mut predicate: impl FnMut(NodeId, &Event<T>) -> bool) {
        let end = Instant::now() + Duration::from_secs(40);
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let (id, event) =
                self.events.recv_timeout(left).expect("event arrives before the timeout");
            if predicate(id, &event) {
                return;
            }
        }
    }

    fn leader(&self) -> &Runtime<Raft<T>> {
        let mut leader = NodeId(0);
        self.wait(|id, event| {
            leader = id;
            matches!(event, Event::Leader { leader: Some(leader), .. } if *leader == id)
        });
        &self.nodes[leader.0 as usize - 1]
    }

    fn assert_committed(&self, id: u64) {
        self.wait(|_, event| {
            let outcome = match event {
                Event::Proposed { id: ended, outcome } if *ended == RequestId(id) => outcome,
                _ => return false,
            };
            assert!(matches!(outcome, Outcome::Committed { .. }), "{outcome:?}");
            true
        });
    }

    fn assert_too_large(&self, id: u64) {
        self.wait(|_, event| match event {
            Event::Refused { request, refusal, .. } if request.id() == RequestId(id) => {
                assert!(matches!(refusal, Refusal::TooLarge { .. }), "{refusal:?}");
                true
            }
            _ => false,
        });
    }
}

fn propose<T>(node: &Runtime<Raft<T>>, id: u64, command: T)
where
    T: Command + Serialize + DeserializeOwned + Send + 'static,
{
    assert!(node.request(Request::Propose { id: RequestId(id), command }).is_ok());
}

// tikv#1896: entries were limited to 8 MB, but messages to 4 MB.
#[test]
fn oversized_command_does_not_block_log() {
    let cluster = TcpCluster::<Bytes>::new(3, |config| config);
    let leader = cluster.leader();
    propose(leader, 1, vec![7; 20 << 20].into());
    propose(leader, 2, vec![7; 10].into());
    cluster.assert_too_large(1);
    cluster.assert_committed(2);
    let longest = leader.inspect(|raft| raft.config().frame_bytes_max()).unwrap();
    assert_eq!(longest, 16 << 20, "the default of the runtime");
}

/// A command whose weight ignores the length of its text.
#[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
struct Text(String);

impl Command for Text {
    fn weight_bytes(&self) -> usize {
        24
    }
}

#[test]
fn underestimated_weights_do_not_disrupt_cluster() {
    let cluster = TcpCluster::<Text>::new(3, |config| config.message_bytes_max(1 << 17));
    let leader = cluster.leader();
    propose(leader, 1, Text("x".repeat(1 << 18)));
    cluster.assert_too_large(1);

    // Together, these exceed the size limit of a message and of a record.
    for id in 2..12 {
        propose(leader, id, Text("x".repeat(112_000)));
    }
    (2..12).for_each(|id| cluster.assert_committed(id));

    let term = leader.inspect(Raft::term).unwrap();
    propose(leader, 12, Text("the last one".into()));
    cluster.assert_committed(12);
    assert_eq!(leader.inspect(Raft::term), Some(term), "the term must not change");
    for node in &cluster.nodes {
        assert_eq!(node.stop(), Ok(()));
    }
}

#[test]
fn conflicting_explicit_limits_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let one = NodeId(1);
    let start = |command_bytes_max, message_bytes_max| {
        let listener = listen();
        let config = runtime::Config::new("served", one, dir.path(), listener);
        let config = config.message_bytes_max(message_bytes_max);
        let raft = Config::new(one, [one]).unwrap().command_bytes_max(command_bytes_max).unwrap();
        Runtime::<Raft<u64>>::start(config, &raft, |_| {}).map(drop)
    };

    let error = start(1 << 20, 1 << 20).unwrap_err().to_string();
    assert_eq!(
        error,
        "message_bytes_max: command_bytes_max needs 1050688 bytes, and 1048576 are allowed"
    );
    assert_eq!(start(1 << 20, 2 << 20), Ok(()));
}

#[derive(Debug, serde::Deserialize, serde::Serialize)]
struct Json(serde_json::Value);

impl Command for Json {
    fn weight_bytes(&self) -> usize {
        self.0.to_string().len()
    }
}

// databendlabs/openraft#677: the command was acknowledged, and no node could read its log again.
#[test]
fn undecodable_command_is_rejected() {
    let cluster = TcpCluster::<Json>::new(1, |config| config);
    let leader = cluster.leader();
    leader.request(Request::Propose { id: RequestId(1), command: Json(7.into()) }).unwrap();
    cluster.wait(|_, event| {
        assert!(!matches!(event, Event::Proposed { .. }), "{event:?}");
        let cause = Refusal::Undecodable(transport::environment::EncodingError::NotSelfDescribing);
        matches!(event, Event::Refused { refusal, .. } if *refusal == cause)
    });
    assert_eq!(leader.inspect(|raft| raft.log().last().index.0), Some(1));
}

#[test]
fn stop_completes_pending_requests() {
    let cluster = TcpCluster::<u64>::new(2, |config| config);
    let leader = cluster.leader();
    let follower = cluster.nodes.iter().find(|node| node.address() != leader.address()).unwrap();
    follower.stop().unwrap();

    for id in (0..100).map(RequestId) {
        let read = Request::Read { id };
        leader
            .request(if id.0 % 2 == 0 { Request::Propose { id, command: 7 } } else { read })
            .unwrap();
    }
    leader.stop().unwrap();

    let ended =
        cluster.events.try_iter().filter_map(|(_, event)| transport::FinalEvent::ends(&event));
    let mut ended: Vec<u64> = ended.map(|id| id.0).collect();
    ended.sort_unstable();
    assert_eq!(ended, (0..100).collect::<Vec<_>>());
}

#[test]
fn undecodable_snapshot_is_rejected() {
    let cluster = TcpCluster::<Json>::new(1, |config| config);
    cluster.wait(|_, event| matches!(event, Event::Committed(_)));
    let (index, commands) = (raft_core::Index(1), vec![Json(7.into())]);
    let snapshot = Request::Snapshot { id: RequestId(1), index, commands, is_last: true };
    cluster.nodes[0].request(snapshot).unwrap();
    cluster.wait(|_, event| {
        assert!(!matches!(event, Event::Snapshotted { .. }), "the snapshot was stored");
        matches!(event, Event::Refused { refusal: Refusal::Undecodable(_), .. })
    });
}
