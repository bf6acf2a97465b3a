//! Test harness that runs nodes on `runtime`, with loopback sockets and temporary data directories.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use raft_core::Command;
use replica::{Config, Event, EventOf, Machine, Request, Routed};
use runtime::{Error, Notice, Runtime};
use serde::Serialize;
use serde::de::DeserializeOwned;
use testkit::sockets::listen;
use transport::{FinalEvent, NodeId, RequestId};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 10;

/// A value that can be stored and sent.
pub(crate) trait Data: Serialize + DeserializeOwned + Send + Sync + 'static {}
impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> Data for T {}

/// A machine that runs in the crate `runtime`.
pub(crate) trait Service:
    Machine<Request: Data, Command: Data + Command, Reply: Data> + Clone + Send + 'static
{
}
impl<M: Machine<Request: Data, Command: Data, Reply: Data> + Clone + Send + 'static> Service for M {}

/// The data directories of some nodes.
pub(crate) struct Harness {
    data: tempfile::TempDir,
    step_limit: Duration,
}

pub(crate) struct Node<M: Service> {
    pub(crate) id: NodeId,
    pub(crate) runtime: Runtime<Routed<M>>,
    pub(crate) events: Receiver<EventOf<M>>,
    pub(crate) notices: Receiver<Notice>,
}

/// A Raft configuration whose election timeout tolerates CPU contention from other tests.
pub(crate) fn raft(id: u32, voters: &[u32]) -> raft_core::Config {
    let config = raft_core::Config::new(NodeId(id), voters.iter().copied().map(NodeId)).unwrap();
    config.election_timeout(Duration::from_millis(500)).unwrap().allow_membership_changes()
}

impl Harness {
    pub(crate) fn new() -> Self {
        Self::with_step_limit(TIMEOUT)
    }

    pub(crate) fn with_step_limit(step_limit: Duration) -> Self {
        Self { data: tempfile::tempdir().unwrap(), step_limit }
    }

    pub(crate) fn directory(&self, id: u32) -> PathBuf {
        self.data.path().join(id.to_string())
    }

    /// Starts nodes, and connects them to each other and to the `running` nodes.
    pub(crate) fn start<M: Service, const N: usize>(
        &self,
        configs: [Config<M>; N],
        running: &[&Node<M>],
    ) -> [Node<M>; N] {
        let configs = configs.map(|config| (config, listen()));
        let new =
            configs.iter().map(|(it, listener)| (it.raft().id(), listener.local_addr().unwrap()));
        let old = running.iter().map(|node| (node.id, node.runtime.address()));
        let peers: Vec<(NodeId, SocketAddr)> = new.chain(old).collect();

        configs.map(|(config, listener)| {
            let (id, (emit, events), (notify, notices)) =
                (config.raft().id(), channel(), channel());
            let settings = runtime::Config::new("test", id, self.directory(id.0), listener)
                .segment_bytes(1 << 16)
                .message_bytes_max(MESSAGE_BYTES_MAX as u32)
                .step_limit(self.step_limit)
                .on_notice(move |notice| drop(notify.send(notice)));
            let settings = peers
                .iter()
                .fold(settings, |settings, &(peer, address)| settings.peer(peer, address));

            let runtime =
                Runtime::start(settings, &config, move |event| drop(emit.send(event))).unwrap();
            running.iter().for_each(|node| node.runtime.connect(id, runtime.address()));
            Node { id, runtime, events, notices }
        })
    }
}

impl<M: Service> Node<M> {
    /// Submits a request, and waits for its final event.
    pub(crate) fn call(&self, op: M::Request) -> EventOf<M> {
        assert!(
            self.runtime.request(Request { id: RequestId(1), ask: op }).is_ok(),
            "{:?}",
            self.runtime.stop()
        );
        let mut events = std::iter::repeat_with(|| self.events.recv_timeout(TIMEOUT).unwrap());
        events.find(|event| event.ends().is_some()).unwrap()
    }

    /// Repeats a request until it is acknowledged.
    pub(crate) fn done(&self, op: &M::Request) -> M::Reply {
        let begin = Instant::now();
        loop {
            if let Event::Done { reply, .. } = self.call(op.clone()) {
                return reply;
            }
            assert!(begin.elapsed() < TIMEOUT, "{} did not acknowledge the request", self.id);
        }
    }

    pub(crate) fn leads(&self) -> bool {
        self.runtime.inspect(Routed::leads) == Some(true)
    }

    /// Waits until the node exits by itself.
    pub(crate) fn exit(&self) -> Error {
        loop {
            if let Notice::Exited(result) = self.notices.recv_timeout(TIMEOUT).expect("an exit") {
                return result.unwrap_err();
            }
        }
    }
}

/// Returns the leader and a follower, after every node has acknowledged this request.
pub(crate) fn roles<'a, M: Service>(nodes: &'a [Node<M>], op: &M::Request) -> [&'a Node<M>; 2] {
    nodes.iter().for_each(|node| drop(node.done(op)));
    [true, false].map(|leads| nodes.iter().find(|node| node.leads() == leads).unwrap())
}

pub(crate) fn wait(condition: impl Fn() -> bool) {
    let begin = Instant::now();
    while !condition() {
        assert!(begin.elapsed() < TIMEOUT, "timed out");
        std::thread::sleep(Duration::from_millis(5));
    }
}
