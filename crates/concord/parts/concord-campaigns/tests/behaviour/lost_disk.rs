//! The procedure of `runtime/docs/lost-disk.md`, step by step over TCP, for Paxos and the strong
//! store.

use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver};

use consistency::strong::{self, Standing, Store};
use paxos_core::{Paxos, Phase};
use quorum::QuorumSystem;
use runtime::{Error, Runtime};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tempfile::TempDir;
use testkit::sockets::{WAIT_MAX, listen, wait};
use transport::{FinalEvent, NodeId, Recover, RequestId};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const SURVIVORS: [usize; 2] = [0, 1];
const LOST: usize = 2;
const ID: RequestId = RequestId(1);

#[derive(Clone, Copy, Eq, PartialEq)]
enum Setting {
    None,
    AllowLostDisks,
    ReplacesLostDisk,
}

struct Node<P: Recover> {
    runtime: Runtime<P>,
    events: Receiver<P::Event>,
}

struct Deployment<P: Recover> {
    nodes: [Option<Node<P>>; 3],
    listeners: [TcpListener; 3],
    /// The configuration of a node, with or without `replaces_lost_disk`.
    config: fn(NodeId, bool) -> P::Config,
    root: TempDir,
}

impl<P> Deployment<P>
where
    P: Recover<Request: Send, Event: FinalEvent + Send> + Send + 'static,
    P::Message: DeserializeOwned + Serialize + Send,
    P::Record: DeserializeOwned + Serialize + Send,
{
    fn new(config: fn(NodeId, bool) -> P::Config) -> Self {
        let listeners = NODES.map(|_| listen());
        let mut deployment =
            Self { nodes: [None, None, None], listeners, config, root: TempDir::new().unwrap() };
        (0..3).for_each(|at| deployment.restart(at, Setting::None));
        deployment
    }

    fn directory(&self, name: impl ToString) -> PathBuf {
        self.root.path().join(name.to_string())
    }

    fn runtime(&self, at: usize) -> &Runtime<P> {
        &self.nodes[at].as_ref().unwrap().runtime
    }

    fn restart(&mut self, at: usize, setting: Setting) {
        self.nodes[at] = None;
        let listener = self.listeners[at].try_clone().unwrap();
        let mut config = runtime::Config::new("test", NODES[at], self.directory(at), listener);
        for (peer, listener) in NODES.into_iter().zip(&self.listeners) {
            config = config.peer(peer, listener.local_addr().unwrap());
        }
        if setting == Setting::AllowLostDisks {
            config = config.allow_lost_disks();
        }

        let process = (self.config)(NODES[at], setting == Setting::ReplacesLostDisk);
        let (sender, events) = mpsc::channel();
        let handler = move |event| drop(sender.send(event));
        let runtime = Runtime::start(config.segment_bytes(1 << 20), &process, handler).unwrap();
        self.nodes[at] = Some(Node { runtime, events });
    }

    /// Waits until a node is linked with every other running node.
    fn await_links(&self, at: usize) {
        let peers = self.nodes.iter().flatten().count() - 1;
        wait("the links", || {
            let status = self.runtime(at).status().expect("the node is running");
            status.links.iter().filter(|link| link.down.is_none()).count() == peers
        });
    }

    fn call(&self, at: usize, request: P::Request) -> P::Event {
        let Node { runtime, events } = self.nodes[at].as_ref().unwrap();
        assert!(runtime.request(request).is_ok());
        let mut events = std::iter::from_fn(|| events.recv_timeout(WAIT_MAX).ok());
        events.find(|event| event.ends().is_some()).expect("a response")
    }

    fn replace_disk(&mut self, has_rejoined: fn(&P) -> bool) {
        (0..3).for_each(|at| self.await_links(at));
        self.nodes[LOST] = None;
        fs::rename(self.directory(LOST), self.directory("old")).unwrap();

        for survivor in SURVIVORS {
            self.restart(survivor, Setting::AllowLostDisks);
            self.await_links(survivor);
        }

        self.restart(LOST, Setting::ReplacesLostDisk);
        wait("the rejoin", || self.runtime(LOST).inspect(has_rejoined) == Some(true));
        (0..3).for_each(|at| self.await_links(at));

        for survivor in SURVIVORS {
            self.restart(survivor, Setting::None);
            self.await_links(survivor);
        }
    }

    fn assert_old_copy_is_rejected(&mut self) {
        self.nodes[LOST] = None;
        fs::remove_dir_all(self.directory(LOST)).unwrap();
        fs::rename(self.directory("old"), self.directory(LOST)).unwrap();

        self.restart(LOST, Setting::ReplacesLostDisk);
        wait("the exit", || !self.runtime(LOST).is_running());
        let exit = self.runtime(LOST).stop();
        assert!(matches!(exit, Err(Error::OtherDirectory { .. })), "{exit:?}");
        assert!(self.runtime(0).is_running());
    }
}

fn majority() -> QuorumSystem<NodeId> {
    QuorumSystem::majority(NODES).unwrap()
}

#[test]
fn strong_store_replaces_a_lost_disk() {
    let mut nodes = Deployment::<Store>::new(|id, is_lost| {
        strong::Config::new(id, majority()).unwrap().replaces_lost_disk(is_lost)
    });
    let write = strong::Request::Write { id: ID, key: "x".into(), value: Some("a".into()) };
    assert!(matches!(nodes.call(LOST, write), strong::Event::Written { .. }));

    nodes.replace_disk(|store| store.standing() == Standing::Member && store.versions().len() == 1);

    // The quorum now needs the rejoined node.
    nodes.nodes[1] = None;
    let read = nodes.call(LOST, strong::Request::Read { id: ID, key: "x".into() });
    assert!(
        matches!(read, strong::Event::Read { version, .. } if version.value == Some("a".into()))
    );
    nodes.assert_old_copy_is_rejected();
}

fn replace_paxos_disk(decision: Option<u64>) {
    let mut nodes = Deployment::<Paxos<u64>>::new(|id, is_lost| {
        paxos_core::Config::new(id, majority()).unwrap().replaces_lost_disk(is_lost)
    });
    if let Some(value) = decision {
        nodes.call(LOST, paxos_core::Request::Propose { id: ID, value });
    }

    nodes.replace_disk(|paxos| paxos.phase() != Phase::Rejoining);

    nodes.nodes[1] = None;
    let event = nodes.call(LOST, paxos_core::Request::Propose { id: ID, value: 7 });
    let value = decision.unwrap_or(7);
    assert_eq!(event, paxos_core::Event::Decided { id: ID, value, is_own: decision.is_none() });
    nodes.assert_old_copy_is_rejected();
}

#[test]
fn paxos_replaces_a_disk_before_deciding() {
    replace_paxos_disk(None);
}

#[test]
fn paxos_replaces_a_disk_after_deciding() {
    replace_paxos_disk(Some(42));
}
