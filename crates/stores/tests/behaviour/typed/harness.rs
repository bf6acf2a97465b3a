//! A test cluster of three CRDT stores, with a method for each kind of request.

use std::fmt::Debug;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use stores::crdt::Crdt;
use stores::eventual;
use stores::eventual::typed::{Config, CrdtStore, Event, Refusal, Request, Session};
use transport::cluster::Cluster;
use transport::{FinalEvent, NodeId, RequestId};

pub(super) const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
pub(super) const ID: RequestId = RequestId(1);

pub(super) type Outcome<T> = Result<(Option<T>, Option<Session>), Refusal>;

pub(super) trait Storable: Crdt + Debug + DeserializeOwned + Serialize {}
impl<T: Crdt + Debug + DeserializeOwned + Serialize> Storable for T {}

pub(super) struct TestCluster<T: Storable>(pub(super) Cluster<CrdtStore<T>>);

impl<T: Storable> TestCluster<T> {
    pub(super) fn new() -> Self {
        Self::with(Config::from)
    }

    pub(super) fn with(config: impl Fn(eventual::Config) -> Config) -> Self {
        let store = |id| eventual::Config::new(id, NODES);
        Self(Cluster::new(NODES, |id| config(store(id).unwrap())).start().unwrap())
    }

    /// Sends a request. No message is delivered, so `None` means that it waits.
    pub(super) fn send(&mut self, node: u32, request: Request<T::Update>) -> Option<Outcome<T>> {
        self.0.request(NodeId(node), request).unwrap();
        self.outcome(node)
    }

    pub(super) fn outcome(&mut self, node: u32) -> Option<Outcome<T>> {
        let mut events = self.0.take_events(NodeId(node));
        events.retain(|event| event.ends().is_some());
        assert!(events.len() <= 1, "a request completes only once");
        events.pop().map(|event| match event {
            Event::Done { value, session, .. } => Ok((value, session)),
            Event::Refused { refusal, .. } => Err(refusal),
            _ => unreachable!(),
        })
    }

    /// Runs a request in a session, and updates the token. The request must succeed immediately.
    pub(super) fn run(
        &mut self,
        node: u32,
        request: Request<T::Update>,
        session: &mut Session,
    ) -> Option<T> {
        let outcome = self.send(node, request.in_session(session.clone()));
        let (value, next) = outcome.expect("the request must not wait").unwrap();
        *session = next.unwrap();
        value
    }

    /// Like [`run`](Self::run), for a request that is rejected until the session has read its key.
    pub(super) fn run_after_read(
        &mut self,
        node: u32,
        request: Request<T::Update>,
        session: &mut Session,
    ) -> Option<T>
    where
        T::Update: Clone,
    {
        let outcome = self.send(node, request.clone().in_session(session.clone()));
        assert_eq!(outcome.expect("the request must not wait").err(), Some(Refusal::NoContext));
        self.run(node, Request::get(ID, request.key.clone()), session);
        self.run(node, request, session)
    }

    pub(super) fn update(&mut self, node: u32, key: &str, update: T::Update) {
        self.send(node, Request::update(ID, key, update)).unwrap().unwrap();
    }

    pub(super) fn delete(&mut self, node: u32, key: &str) {
        self.send(node, Request::delete(ID, key)).unwrap().unwrap();
    }

    /// Delivers the messages between two nodes, and drops all others.
    pub(super) fn deliver_only(&mut self, source: u32, target: u32) {
        self.0.wire.retain(|it| (it.source, it.target) == (NodeId(source), NodeId(target)));
        self.0.deliver_all().unwrap();
    }

    pub(super) fn run_secs(&mut self, seconds: u64) {
        self.0.run(Duration::from_secs(seconds)).unwrap();
    }

    pub(super) fn store(&self, node: u32) -> &CrdtStore<T> {
        self.0.process(NodeId(node)).unwrap()
    }

    /// Heals the network, and returns the value on which all replicas agree.
    pub(super) fn converged(&mut self, key: &str) -> Option<T>
    where
        T: PartialEq,
    {
        self.0.heal();
        self.run_secs(8);
        let [a, b, c] = [0, 1, 2].map(|node| self.store(node).value(key.as_bytes()).unwrap());
        assert!(a == b && b == c, "{a:?}, {b:?}, {c:?}");
        a
    }
}
