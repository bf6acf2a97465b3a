//! Raft on the `runtime` crate: the default limits of the two are compatible.

use raft_core::{Command, Config, Event, Outcome, Raft, Refusal, Request};
use runtime::Runtime;
use serde::{Serialize, de::DeserializeOwned};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use testkit::sockets::listen;
use transport::{Bytes, NodeId, RequestId};

struct Served<T: Command> {
    nodes: Vec<Runtime<Raft<T>>>,
    events: Receiver<(NodeId, Event<T>)>,
    _folder: tempfile::TempDir,
}

impl<T> Served<T>
where
    T: Command + Serialize + DeserializeOwned + Send + Sync + 'static,
{
    /// Nodes on the loopback address.
    fn new(count: u32, change: impl Fn(runtime::Config) -> runtime::Config) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let ids: Vec<NodeId> = (1..=count).map(NodeId).collect();
        let listeners = ids.iter().map(|_| listen());
        let listeners: Vec<TcpListener> = listeners.collect();
        let addresses: Vec<_> = listeners.iter().map(|it| it.local_addr().unwrap()).collect();
        let (sender, events) = channel();
        let nodes = ids.iter().zip(listeners).map(|(&id, listener)| {
            let home = folder.path().join(id.to_string());
            let config = runtime::Config::new("served", id, home, listener);
            let peers = ids.iter().zip(&addresses);
            let config = peers.fold(config, |config, (&id, &address)| config.peer(id, address));
            let sender = sender.clone();
            let raft = Config::new(id, ids.clone()).unwrap();
            // Other tests may take the processor away.
            let raft = raft.election_timeout(Duration::from_millis(500)).unwrap();
            Runtime::start(change(config), &raft, move |event| drop(sender.send((id, event))))
                .unwrap()
        });
        Self { nodes: nodes.collect(), events, _folder: folder }
    }

    fn wait(&self, mut is_it: impl FnMut(NodeId, &Event<T>) -> bool) {
        let end = Instant::now() + Duration::from_secs(40);
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let (id, event) = self.events.recv_timeout(left).expect("it happens in time");
            if is_it(id, &event) {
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

    fn is_committed(&self, id: u64) {
        self.wait(|_, event| {
            let outcome = match event {
                Event::Proposed { id: ended, outcome } if *ended == RequestId(id) => outcome,
                _ => return false,
            };
            assert!(matches!(outcome, Outcome::Committed { .. }), "{outcome:?}");
            true
        });
    }

    fn is_too_large(&self, id: u64) {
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

// tikv#1896: an entry may have 8 MB there, and a message 4 MB.
#[test]
fn a_command_that_no_frame_carries_is_refused_and_those_after_it_are_committed() {
    let served = Served::<Bytes>::new(3, |config| config);
    let leader = served.leader();
    propose(leader, 1, vec![7; 20 << 20].into());
    propose(leader, 2, vec![7; 10].into());
    served.is_too_large(1);
    served.is_committed(2);
    let longest = leader.inspect(|raft| raft.config().frame_bytes_max()).unwrap();
    assert_eq!(longest, 16 << 20, "the default of the runtime");
}

/// The compiler asks for nothing more. The default weight is that of the value itself: 24 bytes.
#[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
struct Text(String);

impl Command for Text {}

#[test]
fn commands_that_do_not_say_their_weight_end_and_depose_no_node() {
    let served = Served::<Text>::new(3, |config| config.message_bytes_max(1 << 17));
    let leader = served.leader();
    propose(leader, 1, Text("x".repeat(1 << 18)));
    served.is_too_large(1);
    // Together they are longer than a message and a record.
    for id in 2..12 {
        propose(leader, id, Text("x".repeat(112_000)));
    }
    (2..12).for_each(|id| served.is_committed(id));
    let term = leader.inspect(Raft::term).unwrap();
    propose(leader, 12, Text("the last one".into()));
    served.is_committed(12);
    assert_eq!(leader.inspect(Raft::term), Some(term), "it leads all the time");
    for node in &served.nodes {
        assert_eq!(node.stop(), Ok(()));
    }
}

#[test]
fn limits_that_a_program_set_itself_and_that_contradict_each_other_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let one = NodeId(1);
    let start = |command_bytes_max, message_bytes_max| {
        let listener = listen();
        let config = runtime::Config::new("served", one, folder.path(), listener);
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

impl Command for Json {}

// databendlabs/openraft#677: the command was acknowledged, and no node could read its log again.
#[test]
fn a_command_that_does_not_decode_never_enters_the_log() {
    let served = Served::<Json>::new(1, |config| config);
    let leader = served.leader();
    leader.request(Request::Propose { id: RequestId(1), command: Json(7.into()) }).unwrap();
    served.wait(|_, event| {
        assert!(!matches!(event, Event::Proposed { .. }), "{event:?}");
        let cause = Refusal::Undecodable(transport::EncodingError::NotSelfDescribing);
        matches!(event, Event::Refused { refusal, .. } if *refusal == cause)
    });
    assert_eq!(leader.inspect(|raft| raft.log().last().index.0), Some(1));
}

#[test]
fn requests_that_are_open_at_a_stop_get_their_final_event() {
    let served = Served::<u64>::new(2, |config| config);
    let leader = served.leader();
    let follower = served.nodes.iter().find(|node| node.address() != leader.address()).unwrap();
    follower.stop().unwrap();
    for id in (0..100).map(RequestId) {
        let read = Request::Read { id };
        leader
            .request(if id.0 % 2 == 0 { Request::Propose { id, command: 7 } } else { read })
            .unwrap();
    }
    leader.stop().unwrap();
    let ended = served.events.try_iter().filter_map(|(_, event)| transport::Ends::ends(&event));
    let mut ended: Vec<u64> = ended.map(|id| id.0).collect();
    ended.sort_unstable();
    assert_eq!(ended, (0..100).collect::<Vec<_>>());
}

#[test]
fn a_snapshot_that_does_not_decode_does_not_replace_the_log() {
    let served = Served::<Json>::new(1, |config| config);
    served.wait(|_, event| matches!(event, Event::Committed(_)));
    let (index, commands) = (raft_core::Index(1), vec![Json(7.into())]);
    let snapshot = Request::Snapshot { id: RequestId(1), index, commands, is_last: true };
    served.nodes[0].request(snapshot).unwrap();
    served.wait(|_, event| {
        assert!(!matches!(event, Event::Snapshotted { .. }), "it was stored");
        matches!(event, Event::Refused { refusal: Refusal::Undecodable(_), .. })
    });
}
