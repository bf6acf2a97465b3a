//! One process checks the contract of `Process` in every environment.
//!
//! A request persists a record, and sends a message to an unknown node and two to the node itself.
//! The first of those waits for the record, and the second does not. When both have arrived, a
//! timer completes the request. The process panics if the environment breaks a rule on the way.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::TcpListener;
use std::num::NonZeroUsize;
use std::sync::mpsc;
use std::time::Duration;

use cap_model::{RegisterReply, RegisterSubject};
use explorer::Explorer;
use runtime::{Config, Runtime};
use simulator::{Campaign, Specification};
use transport::cluster::Cluster;
use transport::driver::{Driver, Output, SystemClock};
use transport::network::ChannelEndpoint;
use transport::{
    Context, Effect, FinalEvent, Input, NodeId, Process, Recover, RequestId, RequestOutcome,
    Stored, Time, Token,
};

const NODE: NodeId = NodeId(0);
const ID: RequestId = RequestId(1);
const TIMER: Duration = Duration::from_millis(1);
const MODEL: Specification<(), (), ()> = Specification::new((), |(), ()| ());

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Probe {
    node: NodeId,
    is_started: bool,
    durable: Token,
    /// The number of messages that have arrived for each pending request.
    pending: BTreeMap<RequestId, u8>,
    due: Option<Time>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Completed(RequestId);

impl FinalEvent for Completed {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

impl Process for Probe {
    /// The request, and the token of the record that the message waits for.
    type Message = (u64, u64);
    type Request = RequestId;
    type Event = Completed;
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        assert_ne!(self.is_started, matches!(input, Input::Start), "`Start` is first, and unique");
        match input {
            Input::Start => self.is_started = true,
            Input::Request(id) => {
                let token = cx.persist(());
                cx.send(NodeId(40), (id.0, u64::MAX));
                cx.send(self.node, (id.0, token.0));
                cx.send_after(self.node, (id.0, 0), Token::NONE);
                self.pending.insert(id, 0);
            }
            Input::Durable(token) => self.durable = token,
            Input::Message { from, message: (id, after) } => {
                assert_eq!(from, self.node);
                assert!(after <= self.durable.0, "a message has overtaken its record");
                self.pending.entry(RequestId(id)).and_modify(|arrived| *arrived += 1);
                self.due = Some(cx.now() + TIMER);
            }
            Input::Wake => {
                assert!(self.due.take().is_none_or(|due| due <= cx.now()), "an early timer");
                let complete = self.pending.iter().filter(|(_, arrived)| **arrived >= 2);
                complete.for_each(|(id, _)| cx.emit(Completed(*id)));
                self.pending.retain(|_, arrived| *arrived < 2);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due
    }
}

impl Recover for Probe {
    type Config = NodeId;
    type Error = Infallible;

    fn recover(node: &NodeId, log: Vec<Stored<()>>) -> Result<Self, Infallible> {
        let durable = log.last().map_or(Token::NONE, |stored| stored.token);
        Ok(Self { node: *node, is_started: false, durable, pending: BTreeMap::new(), due: None })
    }
}

fn outcome_of(_: Completed) -> Option<RequestOutcome<()>> {
    Some(RequestOutcome::Done(()))
}

#[test]
fn cluster_conforms() {
    let mut cluster = Cluster::<Probe>::new([NODE], |node| node).start().unwrap();
    cluster.sync_at_once(false);
    cluster.request(NODE, ID).unwrap();
    cluster.run(TIMER * 10).unwrap();
    assert_eq!(cluster.events(NODE), []);

    cluster.sync(NODE).unwrap();
    cluster.run(TIMER * 10).unwrap();
    assert_eq!(cluster.events(NODE), [Completed(ID)]);
}

#[test]
fn driver_over_channels_conforms() {
    let mut endpoint = ChannelEndpoint::network([NODE], NonZeroUsize::new(8).unwrap()).remove(0);
    let mut driver = Driver::<Probe>::recover(NODE, &NODE, Vec::new(), 1).unwrap();
    let clock = SystemClock::new();
    driver.request(ID, clock.now()).unwrap();

    while clock.now().monotonic < Time::ZERO + Duration::from_secs(60) {
        // A lost message must not block the test.
        endpoint.waker().wake();
        driver.pump(&mut endpoint, || clock.now()).unwrap();
        match driver.next_output(&mut endpoint).unwrap() {
            Some(Output::Sync(token)) => driver.durable(token, clock.now()).unwrap(),
            Some(Output::Event(event)) => return assert_eq!(event, Completed(ID)),
            _ => {}
        }
    }
    panic!("the request did not complete");
}

#[test]
fn driver_returns_own_messages_to_caller() {
    let mut driver = Driver::<Probe>::recover(NODE, &NODE, Vec::new(), 1).unwrap();
    driver.request(ID, Time::ZERO).unwrap();
    let effects = Vec::from_iter(std::iter::from_fn(|| driver.next_effect().unwrap()));
    assert!(matches!(effects[..], [Effect::Persist { .. }, Effect::Send { to: NODE, .. }]));
}

#[test]
fn simulator_conforms() {
    let test =
        Campaign::<Probe>::new(&[NODE, NodeId(1)]).test(&MODEL, |id, _| ((), id), outcome_of);
    let report = test.simulate(0..20).unwrap();
    assert!(report.holds(), "{report}");
}

#[test]
fn explorer_conforms() {
    let model =
        Explorer::<Probe, _>::linearizable(&[NODE], &MODEL, [(NODE, ())], |id, ()| id, outcome_of);
    let explored = model.with_wakes(2).with_crashes(1).with_slow_disks().run().unwrap();
    assert!(explored.holds(), "{explored}");
}

#[test]
fn cap_model_conforms() {
    // The lowest bit of an ID marks a write.
    let subject = RegisterSubject::new(
        2,
        |node| Probe::recover(&node, Vec::new()).unwrap(),
        |id, _| RequestId(2 * id.0 + 1),
        |id| RequestId(2 * id.0),
        |Completed(RequestId(id))| {
            let reply = if id % 2 == 1 { RegisterReply::Written } else { RegisterReply::Value(0) };
            Some((RequestId(id / 2), reply))
        },
    );
    for claim in cap_model::pacelc::classify(&subject).unwrap().claims {
        assert_eq!(claim.partition.answered_within(u64::MAX), (2, 2));
    }
}

#[test]
fn runtime_conforms() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let config = Config::new("conformance", NODE, directory.path(), listener);
    let (sender, events) = mpsc::channel();
    let node = Runtime::<Probe>::start(config, &NODE, move |event| _ = sender.send(event)).unwrap();

    node.request(ID).unwrap();
    assert_eq!(events.recv_timeout(Duration::from_secs(60)), Ok(Completed(ID)));
    assert_eq!(node.status().unwrap().dropped, 1, "the message to the unknown node");
}
