//! The generic wrappers forward the environment's calls to the inner process, and return its
//! results.
//!
//! The expected calls are read from the definitions of `Process`, `Recover` and `Managed`. So a new
//! item fails the test until `forwarded` observes it through every wrapper.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::convert::{Infallible, identity};
use std::iter;
use std::rc::Rc;

use snapshot::fifo::{Fifo, FifoConfig};
use snapshot::restore::{CheckedConfig, CheckedRestore, RestoreId, Restored, RestoredConfig};
use snapshot::trace::{Traced, TracedConfig};
use snapshot::verify::Journaled;
use snapshot::{Checkpointed, SnapshotConfig, SnapshotId, SnapshotRequest, Snapshotting, Topology};
use transport::environment::{
    Change, ClusterIdentity, ClusterVersions, EncodingError, Managed, Management, Peers,
};
use transport::groups::{self, GroupId, Groups};
use transport::{
    Context, Driver, Effect, Effects, Input, LimitError, Limits, NodeId, Process, Recover, Stored,
    Time,
};

const ID: NodeId = NodeId(1);
const DEADLINE: Time = Time::from_millis(5);

/// The arguments and results of the calls that reached the inner process.
#[derive(Default)]
struct Calls {
    limits: Cell<Option<Limits<u8>>>,
    message_limits: Cell<Option<Limits<u8>>>,
    encoding_error: Cell<Option<EncodingError>>,
    streamed: Cell<Vec<u8>>,
}

/// A process that overrides every provided trait item.
#[derive(Clone, Default)]
struct Probe(Rc<Calls>);

impl Process for Probe {
    type Message = u8;
    type Request = NodeId;
    type Event = NodeId;
    type Record = u8;

    const MANAGEMENT: Option<Management<Self>> = Some(Management::new());
    const REWRITES_LOG: bool = true;
    const VERIFIES_RECORDS: bool = true;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Start | Input::Request(_) = input {
            let limits = self.0.limits.get();
            self.0.encoding_error.set(limits.and_then(|limits| cx.verify(&limits, 0).err()));
            cx.persist(1);
            cx.persist(2);
        }
        if let Input::Request(node) = input {
            cx.send(node, 0);
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(DEADLINE)
    }

    fn fit(&mut self, limits: Limits<u8>) -> Result<(), LimitError> {
        self.0.limits.set(Some(limits));
        let error = LimitError { limit: "message", bytes: 1_000, bytes_max: limits.bytes_max() };
        if error.bytes > error.bytes_max { Err(error) } else { Ok(()) }
    }

    fn fit_messages(&mut self, limits: Limits<u8>) {
        self.0.message_limits.set(Some(limits));
    }

    fn message_weight_bytes(_: &u8) -> Option<usize> {
        Some(1_000)
    }

    fn is_bulk(_: &u8) -> bool {
        true
    }

    fn shut_down(&mut self, queued: Vec<NodeId>, cx: &mut Context<'_, Self>) {
        queued.into_iter().for_each(|node| cx.emit_early(node));
    }
}

impl Managed for Probe {
    const CLUSTER_VERSION: u32 = 7;

    fn cluster_versions(&self) -> ClusterVersions {
        ClusterVersions { advertised: 7, active: 6 }
    }

    fn cluster_identity(&self) -> Option<ClusterIdentity> {
        Some(ClusterIdentity { initial_members: vec![ID], ..ClusterIdentity::default() })
    }

    fn peers(&self) -> Option<Peers> {
        Some(Peers::new(vec![], Some(ID), true))
    }

    fn change_request(&self, _: &Change) -> Option<NodeId> {
        Some(ID)
    }

    fn change_outcome(&node: &NodeId) -> Option<Result<NodeId, String>> {
        Some(Ok(node))
    }
}

impl Recover for Probe {
    type Config = Self;
    type Error = Infallible;

    fn recover(probe: &Self, _: Vec<Stored<u8>>) -> Result<Self, Infallible> {
        Ok(probe.clone())
    }

    fn recover_from(
        probe: &Self,
        records: &mut dyn Iterator<Item = Stored<u8>>,
    ) -> Result<Self, Infallible> {
        probe.0.streamed.set(records.map(|stored| stored.record).collect());
        Ok(probe.clone())
    }

    fn record_weight_bytes(_: &Self::Record) -> usize {
        1_000
    }
}

/// The items of the three traits that a wrapper could fail to forward.
fn provided_items() -> BTreeSet<&'static str> {
    let process = include_str!("../../../transport/src/process.rs");
    let management = include_str!("../../../transport/src/environment/management.rs");
    let mut lines = process.lines().chain(management.lines());
    let mut items = BTreeSet::new();
    while lines.any(|line| line.starts_with("pub trait ")) {
        for line in lines.by_ref().take_while(|&line| line != "}") {
            let item = line.strip_prefix("    fn ").or(line.strip_prefix("    const "));
            items.extend(item.and_then(|item| item.split(['(', '<', ':']).next()));
        }
    }

    // The compiler requires the first three. The others only lead to further items.
    for item in ["step", "deadline", "recover", "resume", "MANAGEMENT"] {
        assert!(items.remove(item), "`{item}` was not found");
    }
    items
}

/// Runs a wrapped probe from its first start to a restart, and returns the items that reached it.
fn forwarded<W: Recover>(
    config: impl Fn(Probe) -> W::Config,
    request: impl Fn(NodeId) -> W::Request,
) -> BTreeSet<&'static str> {
    let probe = Probe::default();
    let config = config(probe.clone());
    let new = || W::recover(&config, vec![]).unwrap();
    let mut items = BTreeSet::new();
    let mut check = |item, is_forwarded: bool| items.extend(is_forwarded.then_some(item));

    let rejects_limit = new().fit(Limits::new(999)).is_err();
    let mut driver = Driver::new(ID, new(), Effects::new(), 1);
    driver.fit(Limits::new(2_000).verified_by(|_| Err(EncodingError::Mismatch))).unwrap();
    assert!(driver.request(request(ID), Time::ZERO).is_ok());
    let has_size = |limits: Limits<u8>| (1_600..=2_000).contains(&limits.bytes_max());
    let verifies = probe.0.encoding_error.get() == Some(EncodingError::Mismatch);
    check("fit", rejects_limit && verifies && probe.0.limits.get().is_some_and(has_size));
    check("fit_messages", probe.0.message_limits.get().is_some_and(has_size));

    let wrapper = driver.process();
    assert_eq!(wrapper.deadline(), Some(DEADLINE), "the inner timer would never fire");
    check("CLUSTER_VERSION", Management::<W>::CLUSTER_VERSION == Probe::CLUSTER_VERSION);
    check("cluster_versions", Management::cluster_versions(wrapper) == probe.cluster_versions());
    check("cluster_identity", Management::cluster_identity(wrapper) == probe.cluster_identity());
    check("peers", Management::peers(wrapper) == probe.peers());
    check("change_request", Management::change_request(wrapper, &Change::Remove(ID)).is_some());

    let mut log = Vec::new();
    for effect in iter::from_fn(|| driver.next_effect().unwrap()) {
        if let Effect::Persist { token, record } | Effect::Checkpoint { token, record, .. } = effect
        {
            log.push(Stored { token, record });
        }
    }
    driver.durable(log.last().unwrap().token, Time::ZERO).unwrap();

    let mut weights = Vec::new();
    for effect in iter::from_fn(|| driver.next_effect().unwrap()) {
        if let Effect::Send { message, .. } = effect {
            weights.extend(W::message_weight_bytes(&message));
            check("is_bulk", W::is_bulk(&message));
        }
    }
    check("REWRITES_LOG", W::REWRITES_LOG);
    check("VERIFIES_RECORDS", W::VERIFIES_RECORDS);
    check("message_weight_bytes", weights.iter().any(|bytes| (1_000..1_100).contains(bytes)));

    let events = driver.shut_down(vec![request(ID)], Time::ZERO).events;
    check("shut_down", events.len() == 1);
    check(
        "change_outcome",
        events.first().and_then(Management::<W>::change_outcome) == Some(Ok(ID)),
    );

    let is_weighed = |stored: &Stored<W::Record>| W::record_weight_bytes(&stored.record) >= 1_000;
    check("record_weight_bytes", log.iter().any(is_weighed));

    W::recover_from(&config, &mut log.into_iter()).unwrap();
    check("recover_from", probe.0.streamed.take() == [1, 2, 1, 2]);
    items
}

#[test]
fn every_wrapper_forwards_every_provided_item() {
    type Stack = Fifo<Snapshotting<Journaled<Traced<CheckedRestore<Probe>>>>>;

    let traced = |probe| TracedConfig::new(ID, [ID], probe);
    let fifo = |probe| FifoConfig::new(ID, [ID], probe);
    let snapshots = |probe| SnapshotConfig::new(ID, [ID], probe);
    let restored = |process| RestoredConfig { process, records: vec![], messages: vec![] };
    let snapshot = SnapshotId { initiator: ID, incarnation: 1, number: 1 };
    let id = RestoreId { snapshot, generation: 1 };
    let checked = |probe| CheckedConfig { id, part: restored(probe) };
    let stack = |probe| {
        let traced = TracedConfig::new(ID, [ID], checked(probe));
        FifoConfig::new(ID, [ID], SnapshotConfig::new(ID, [ID], traced))
    };

    let all = provided_items();
    assert_eq!(forwarded::<Journaled<Probe>>(identity, identity), all);

    // The other wrappers have records of their own, which the process neither rewrites nor verifies.
    let all = &all - &["REWRITES_LOG", "VERIFIES_RECORDS"].into();
    assert_eq!(forwarded::<Traced<Probe>>(traced, identity), all);
    assert_eq!(forwarded::<Restored<Probe>>(restored, identity), all);
    assert_eq!(forwarded::<CheckedRestore<Probe>>(checked, identity), all);

    // These need their messages in order.
    let ordered = &all - &["is_bulk"].into();
    assert_eq!(forwarded::<Fifo<Probe>>(fifo, identity), ordered);
    assert_eq!(forwarded::<Snapshotting<Probe>>(snapshots, SnapshotRequest::Process), ordered);
    assert_eq!(forwarded::<Stack>(stack, SnapshotRequest::Process), ordered);
    let fresh = |probe| Topology::all_pairs([ID]).fresh(ID, probe);
    assert_eq!(forwarded::<Checkpointed<Probe>>(fresh, SnapshotRequest::Process), ordered);

    // Groups have no common membership, and keep their live records in memory anyway.
    let per_group =
        ["cluster_identity", "peers", "change_request", "change_outcome", "recover_from"];
    let group = GroupId(1);
    let config = |probe| groups::Config::new(ID, [ID]).groups([(group, probe)]);
    let request = |request| groups::Request::Ask { group, request };
    let expected = &(&all - &per_group.into()) | &["VERIFIES_RECORDS"].into();
    assert_eq!(forwarded::<Groups<Probe>>(config, request), expected);
}

#[test]
fn traced_reserves_space_for_largest_timestamp() {
    let probe = Probe::default();
    let config = TracedConfig::new(ID, (0..100).map(NodeId), probe.clone());
    Traced::<Probe>::recover(&config, vec![]).unwrap().fit(Limits::new(4_000)).unwrap();

    // A counter of up to 2⁴⁸ takes nine bytes in bincode.
    assert!(probe.0.limits.get().unwrap().bytes_max() <= 4_000 - 100 * 9);
}
