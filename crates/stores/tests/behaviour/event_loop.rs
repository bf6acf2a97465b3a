//! Support for custom event loops: the stores respect the loop's message size limit, and recover
//! from an append-only log file.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use serde::Serialize;
use stores::eventual::{self, EventualStore};
use stores::{QuorumSystem, partial, registers, strong};
use transport::cluster::{Cluster, Monitor, Nodes};
use transport::codec::{Bincode, Codec};
use transport::driver::{Driver, DriverError, Now};
use transport::network::Envelope;
use transport::{
    Context, Effects, Input, Limits, NodeId, Process, Recover, RequestId, Stored, Time, Token,
};

pub(crate) const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const ID: RequestId = RequestId(1);
/// The payload of one Ethernet frame.
pub(crate) const BYTES_MAX: usize = 1_400;

/// A wrapper that calls `Process::fit` with [`BYTES_MAX`] at every start.
pub(crate) struct Fitted<P>(pub(crate) P);

impl<P: Process> Process for Fitted<P> {
    type Message = P::Message;
    type Request = P::Request;
    type Event = P::Event;
    type Record = P::Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let input = input.cast();

        let mut effects = Effects::new();
        cx.nested(&mut effects, |cx| self.0.step(input, cx));
        effects.drain().for_each(|effect| cx.forward(effect));
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }
}

impl<P: Recover> Recover for Fitted<P> {
    type Config = P::Config;
    type Error = P::Error;

    fn recover(config: &P::Config, records: Vec<Stored<P::Record>>) -> Result<Self, P::Error> {
        let mut process = P::recover(config, records)?;
        process.fit(Limits::new(BYTES_MAX)).unwrap();
        Ok(Self(process))
    }
}

/// Checks the size of every message and record, and keeps each node's records as a file would.
pub(crate) struct Files<R>(BTreeMap<NodeId, Vec<Stored<R>>>);

impl<P> Monitor<P> for Files<P::Record>
where
    P: Recover<Message: Serialize, Record: Clone + Serialize>,
{
    fn sent(&mut self, envelope: &Envelope<P::Message>, _: &Nodes<P>) {
        Bincode.encode(&envelope.message, &mut Vec::new(), BYTES_MAX).expect("the message fits");
    }

    fn synced(&mut self, node: NodeId, stored: &Stored<P::Record>) {
        Bincode.encode(&stored.record, &mut Vec::new(), BYTES_MAX).expect("the record fits");
        self.0.entry(node).or_default().push(stored.clone());
    }
}

pub(crate) type Network<P> = Cluster<Fitted<P>, Files<<P as Process>::Record>>;

pub(crate) fn start<P>(config: impl FnMut(NodeId) -> P::Config) -> Network<P>
where
    P: Recover<Message: Serialize, Record: Clone + Serialize>,
{
    Cluster::new(NODES, config).with_monitor(Files(BTreeMap::new())).start().unwrap()
}

/// Recovers the first node from its file, with every possible number of obsolete records deleted.
/// Each result must equal a recovery from the test cluster's own disk.
fn check_log_order<P>(cluster: &Network<P>)
where
    P: Recover<Record: Clone> + Debug + PartialEq,
{
    let node = &cluster.nodes()[&NODES[0]];
    let (file, needed) = (&cluster.monitor.0[&NODES[0]], node.disk().durable());
    let expected = P::recover(node.config(), needed.to_vec()).unwrap();

    let keep_from = needed.iter().map(|stored| stored.token).min().unwrap_or(Token::NONE);
    let replaced = file.iter().take_while(|stored| stored.token < keep_from).count();
    for deleted in 0..=replaced {
        let recovered = P::recover(node.config(), file[deleted..].to_vec());
        assert_eq!(recovered.unwrap(), expected, "without {deleted} of {replaced} records");
    }
}

fn strong_config(id: NodeId) -> strong::Config {
    strong::Config::new(id, QuorumSystem::majority(NODES).unwrap()).unwrap()
}

fn eventual_config(id: NodeId) -> eventual::Config {
    eventual::Config::new(id, NODES).unwrap()
}

fn write(key: &str, bytes: Option<usize>) -> registers::Request {
    let value = bytes.map(|bytes| vec![7; bytes].into());
    registers::Request::Write { id: ID, key: key.into(), value }
}

fn put(key: &str, bytes: usize) -> eventual::Request {
    let value = vec![7; bytes].into();
    eventual::Request::Put { id: ID, key: key.into(), value, context: Default::default() }
}

/// Runs a request, and returns its last event.
fn call<P>(cluster: &mut Network<P>, node: NodeId, request: P::Request) -> P::Event
where
    P: Recover<Message: Serialize, Record: Clone + Serialize>,
{
    cluster.request(node, request).unwrap();
    cluster.settle().unwrap();
    cluster.take_events(node).pop().unwrap()
}

/// Runs writes and restarts on a register store. The state grows, so that checkpoints of one
/// page and of several occur. Returns whether one of them was a single record.
fn check_registers<P>(config: impl FnMut(NodeId) -> P::Config) -> bool
where
    P: Recover<Request = registers::Request, Event = registers::Event, Record = registers::Record>,
    P: Process<Message: Serialize> + Debug + PartialEq,
{
    let mut cluster = start::<P>(config);
    for step in 0..60 {
        let key = format!("key {}", step % (1 + step / 8));
        let bytes = (step % 7 != 6).then_some(step * 20);
        let event = call(&mut cluster, NODES[step % 3], write(&key, bytes));
        assert!(matches!(event, registers::Event::Written { .. }), "{event:?}");

        cluster.run(Duration::from_millis(step as u64 / 40 * 200)).unwrap();
        if step % 9 == 8 {
            cluster.crash(NODES[0], 0).unwrap();
            cluster.restart(NODES[0]).unwrap();
        }
        check_log_order(&cluster);
    }

    let file = &cluster.monitor.0[&NODES[0]];
    let has_single_record =
        file.iter().any(|it| matches!(it.record, registers::Record::Checkpoint { .. }));
    assert!(file.iter().any(|it| matches!(it.record, registers::Record::Closing { .. })));

    let bytes_max = BYTES_MAX - 64 - 1;
    let event = call(&mut cluster, NODES[0], write("x", Some(bytes_max)));
    assert!(matches!(event, registers::Event::Written { .. }), "{event:?}");

    let request = write("x", Some(bytes_max + 1));
    let refusal = registers::Refusal::ValueTooLong { bytes_max };
    let refused = registers::Event::Refused { request: request.clone(), refusal };
    assert_eq!(call(&mut cluster, NODES[0], request), refused);
    has_single_record
}

#[test]
fn strong_store_respects_limit_and_recovers() {
    check_registers::<strong::Store>(|id| {
        let config = strong_config(id).checkpoint_bytes_min(0);
        config.purge_interval(Duration::from_millis(300)).unwrap()
    });
}

#[test]
fn partial_store_respects_limit_and_recovers() {
    assert!(check_registers::<partial::Store>(|id| {
        partial::Config::new(id, NODES, 2, 2).unwrap().checkpoint_bytes_min(0)
    }));
}

#[test]
fn eventual_store_recovers_in_log_order() {
    let mut cluster = start::<EventualStore>(|id| {
        let config = eventual_config(id).checkpoint_changes(3).unwrap();
        config.purge_interval(Duration::from_millis(300)).unwrap()
    });

    for step in 0..60 {
        let (node, key) = (NODES[step % 3], format!("key {}", step % (1 + step / 6)));
        let held = cluster.process(node).unwrap().0.versions(key.as_bytes());
        let clock = held.map(|versions| versions.context().clone()).unwrap_or_default();
        let context = eventual::CausalContext::new(key.as_str().into(), clock);
        let key = key.into();
        let request = match step % 7 {
            6 => eventual::Request::Delete { id: ID, key, context },
            _ => eventual::Request::Put { id: ID, key, value: vec![7; step * 3].into(), context },
        };

        let event = call(&mut cluster, node, request);
        assert!(matches!(event, eventual::Event::Done { .. }), "{event:?}");
        cluster.run(Duration::from_millis(step as u64 / 40 * 200)).unwrap();
        check_log_order(&cluster);
    }

    let file = &cluster.monitor.0[&NODES[0]];
    assert!(file[1..].iter().any(|it| matches!(it.record, eventual::Record::Checkpoint { .. })));
    assert!(file.iter().any(|it| matches!(it.record, eventual::Record::Closing { .. })));
    assert!(cluster.process(NODES[0]).unwrap().0.purges().dropped > 0);
}

/// The limit that the eventual store reports when it rejects this request.
fn limit_of(cluster: &mut Network<EventualStore>, request: eventual::Request) -> usize {
    use eventual::Refusal::{KeyTooLong, ValueTooLong};
    match call(cluster, NODES[0], request) {
        eventual::Event::Refused {
            refusal: KeyTooLong { bytes_max } | ValueTooLong { bytes_max },
            ..
        } => bytes_max,
        event => panic!("{event:?}"),
    }
}

#[test]
fn eventual_repair_respects_size_limit() {
    let mut cluster = start::<EventualStore>(eventual_config);
    let key_bytes = limit_of(&mut cluster, put(&"k".repeat(1_000), 1));
    let value_bytes = limit_of(&mut cluster, put("k", BYTES_MAX));
    assert!(key_bytes > 200 && value_bytes > 200, "{key_bytes}, {value_bytes}");

    // All members write some of the same keys. Short keys with small values are batched in pages,
    // and merge with large siblings at the receiver.
    for (a, b) in [(0, 1), (0, 2), (1, 2)] {
        cluster.cut(NODES[a], NODES[b]);
    }
    for (index, node) in NODES.into_iter().enumerate() {
        for number in (0..120).step_by(index + 1) {
            let long = put(&format!("{number:0key_bytes$}"), value_bytes);
            let short = put(&format!("s{number}"), if index == 0 { 1 } else { value_bytes });
            for request in [long, short] {
                assert!(matches!(call(&mut cluster, node, request), eventual::Event::Done { .. }));
            }
        }
    }

    cluster.heal();
    cluster.run(Duration::from_secs(60)).unwrap();
    let replicas = NODES.map(|node| &cluster.process(node).unwrap().0);
    eventual::invariants::converged(replicas).unwrap();
    assert_eq!(replicas[2].keys_len(), 240);
}

#[test]
fn fit_rejects_unsatisfiable_limit() {
    let strong = |config: &strong::Config| strong::Store::recover(config, vec![]).unwrap();
    let eventual = |config: &eventual::Config| EventualStore::recover(config, vec![]).unwrap();
    let limit = |result: Result<(), transport::LimitError>| result.err().map(|error| error.limit);

    let config = strong_config(NODES[0]);
    assert_eq!(limit(strong(&config).fit(Limits::new(64))), Some("value_bytes_max"));
    assert_eq!(limit(strong(&config).fit(Limits::new(5_000).chosen())), None);
    let config = config.value_bytes_max(9_000).unwrap();
    assert_eq!(limit(strong(&config).fit(Limits::new(5_000))), None);
    assert_eq!(limit(strong(&config).fit(Limits::new(5_000).chosen())), Some("value_bytes_max"));
    assert_eq!(limit(strong(&config).fit(Limits::new(config.frame_bytes_max()).chosen())), None);

    let config = eventual_config(NODES[0]);
    assert_eq!(limit(eventual(&config).fit(Limits::new(200))), Some("value_bytes_max"));
    assert_eq!(limit(eventual(&config).fit(Limits::new(5_000).chosen())), None);
    let config = config.value_bytes_max(2_000).unwrap();
    assert_eq!(limit(eventual(&config).fit(Limits::new(5_000))), None);
    assert_eq!(limit(eventual(&config).fit(Limits::new(5_000).chosen())), Some("value_bytes_max"));
    assert_eq!(limit(eventual(&config).fit(Limits::new(config.frame_bytes_max()).chosen())), None);
}

#[test]
fn fit_rejects_oversized_stored_value() {
    let mut cluster = Cluster::<EventualStore>::new(NODES, eventual_config).start().unwrap();
    cluster.request(NODES[0], put("x", 5_000)).unwrap();
    let mut store = cluster.process(NODES[0]).unwrap().clone();
    assert_eq!(store.fit(Limits::new(4_000)).unwrap_err().limit, "a stored key");
    assert_eq!(store.fit(Limits::new(6_000)), Ok(()));

    let mut cluster = Cluster::<strong::Store>::new(NODES, strong_config).start().unwrap();
    cluster.request(NODES[0], write("x", Some(5_000))).unwrap();
    cluster.settle().unwrap();
    let mut store = cluster.process(NODES[0]).unwrap().clone();
    assert_eq!(store.fit(Limits::new(4_000)).unwrap_err().limit, "a stored key");
    assert_eq!(store.fit(Limits::new(6_000)), Ok(()));
}

#[test]
fn driver_rejects_config_of_another_node() {
    fn check<P: Recover>(config: &P::Config) {
        let mut driver = Driver::<P>::recover(NODES[1], config, vec![], 1).unwrap();
        driver.wake(Now::simulated(Time::ZERO));
        assert!(matches!(driver.next_effect(), Err(DriverError::ForeignConfig { .. })));
    }

    check::<strong::Store>(&strong_config(NODES[0]));
    check::<partial::Store>(&partial::Config::new(NODES[0], NODES, 2, 2).unwrap());
    check::<EventualStore>(&eventual_config(NODES[0]));
    check::<eventual::typed::CrdtStore<stores::crdt::Counter>>(&eventual_config(NODES[0]).into());
}
