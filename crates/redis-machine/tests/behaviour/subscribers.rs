//! Propagation of subscriber counts between nodes. The counts travel in *notes*, which are one-way
//! messages outside the log.

use std::collections::BTreeMap;
use std::time::Duration;

use redis_machine::{
    Calls, Event, Message, Node, NodeConfig, Request, SubscriberCount, SubscriptionKind,
};
use simulator::{Fault, FaultPlan, FaultSet, Settings, Tape, Workload, WorkloadContext, run};
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{Bytes, FinalEvent, NodeId, RequestId};

const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const A: NodeId = IDS[0];
const B: NodeId = IDS[1];
const C: NodeId = IDS[2];

/// One node's view of another node's subscriber counts.
type Table = BTreeMap<Bytes, u32>;

fn config(id: NodeId) -> NodeConfig {
    NodeConfig::new(raft_core::Config::new(id, IDS).unwrap().allow_membership_changes())
}

fn cluster() -> Cluster<Node> {
    let mut cluster = Cluster::<Node>::new(IDS, config).start().unwrap();
    cluster.run(Duration::from_secs(3)).unwrap();
    cluster
}

fn request(id: u64, names: &[(&str, u32)]) -> Request {
    let kind = SubscriptionKind::Channel;
    let counts =
        names.iter().map(|&(name, count)| SubscriberCount { kind, name: name.into(), count });
    Request::subscribers(RequestId(id), &counts.collect::<Vec<_>>())
}

fn apply(table: &mut Table, replaces_all: bool, counts: &[SubscriberCount]) {
    if replaces_all {
        table.clear();
    }
    table.extend(counts.iter().map(|it| (it.name.clone(), it.count)));
    table.retain(|_, count| *count > 0);
}

/// The subscriber counts of `A`, as reported by `node`.
fn table(cluster: &Cluster<Node>, node: NodeId) -> Table {
    let mut table = Table::new();
    for event in cluster.events(node) {
        if let Event::Subscribers { node: A, replaces_all, counts } = event {
            apply(&mut table, *replaces_all, counts);
        }
    }
    table
}

fn count(cluster: &Cluster<Node>, node: NodeId) -> u32 {
    table(cluster, node).values().sum()
}

fn is_done(cluster: &Cluster<Node>, id: u64) -> bool {
    cluster.events(A).iter().any(|event| event.ends() == Some(RequestId(id)))
}

fn is_note(envelope: &Envelope<Message>) -> bool {
    matches!(&envelope.message, Message::Forward(forward) if forward.noted().is_some())
}

/// Reports counts at `A`, and delivers one message at a time until the request ends. Returns the
/// notes.
fn report(cluster: &mut Cluster<Node>, id: u64, names: &[(&str, u32)]) -> Vec<Envelope<Message>> {
    cluster.request(A, request(id, names)).unwrap();
    let mut notes = Vec::new();
    while !is_done(cluster, id) {
        match cluster.wire.front() {
            Some(envelope) => {
                notes.extend(Some(envelope.clone()).filter(is_note));
                cluster.deliver(0).unwrap();
            }
            None => assert!(cluster.tick().unwrap()),
        }
    }
    notes
}

/// Runs the cluster, and drops the notes for which `is_lost` holds.
fn run_losing(
    cluster: &mut Cluster<Node>,
    ms: u64,
    mut is_lost: impl FnMut(&Envelope<Message>) -> bool,
) {
    let end = cluster.now() + Duration::from_millis(ms);
    while cluster.now() < end {
        cluster.wire.retain(|envelope| !is_note(envelope) || !is_lost(envelope));
        if cluster.wire.is_empty() {
            cluster.advance(Duration::from_millis(10));
            IDS.into_iter().for_each(|node| wake_if_due(cluster, node));
        } else {
            cluster.deliver(0).unwrap();
        }
    }
}

fn wake_if_due(cluster: &mut Cluster<Node>, node: NodeId) {
    let deadline = cluster.process(node).and_then(transport::Process::deadline);
    if deadline.is_some_and(|deadline| deadline <= cluster.now()) {
        cluster.wake(node).unwrap();
    }
}

#[test]
fn confirmation_waits_for_all_nodes() {
    let mut cluster = cluster();
    for (id, subscribers) in (1..).zip([1, 2, 0, 3]) {
        report(&mut cluster, id, &[("a", subscribers)]);
        assert_eq!([B, C].map(|node| count(&cluster, node)), [subscribers; 2]);
    }
}

#[test]
fn large_table_is_chunked_and_resent() {
    let mut cluster = cluster();
    let names: Vec<String> = (0..3_000).map(|number| format!("{number:0100}")).collect();
    let too_long = "x".repeat(65_537);
    let counts: Vec<(&str, u32)> =
        names.iter().chain([&too_long]).map(|name| (&**name, 1)).collect();
    let notes = report(&mut cluster, 1, &counts);
    assert!(notes.iter().all(|note| !note.message.is_bulk()), "a note exceeds 64 KiB");
    assert_eq!([B, C].map(|node| count(&cluster, node)), [3_000; 2]);

    cluster.crash(B, 0).unwrap();
    cluster.take_events(B);
    cluster.restart(B).unwrap();
    cluster.run(Duration::from_millis(150)).unwrap();
    assert_eq!(count(&cluster, B), 3_000);
}

#[test]
fn delayed_duplicates_are_ignored() {
    let mut cluster = cluster();
    let mut notes = Vec::new();
    // The first session ends with the empty table.
    for (id, subscribers) in (1..).zip([1, 2, 0, 3, 4, 5]) {
        notes.extend(report(&mut cluster, id, &[("a", subscribers)]));
    }
    for note in notes {
        cluster.wire.push_front(note);
        cluster.deliver(0).unwrap();
        assert_eq!([B, C].map(|node| count(&cluster, node)), [5; 2]);
    }
}

#[test]
fn stale_ack_does_not_confirm_later_change() {
    let mut cluster = cluster();
    report(&mut cluster, 1, &[("a", 1)]);
    let notes = report(&mut cluster, 2, &[("a", 2)]);
    cluster.request(A, request(3, &[("a", 3)])).unwrap();
    cluster.wire.clear();
    cluster.wire.extend(notes);
    cluster.settle().unwrap();
    assert!(!is_done(&cluster, 3));
}

#[test]
fn unresponsive_peer_delays_only_first_request() {
    let mut cluster = cluster();
    for (id, ms) in [(1, 1_050), (2, 10)] {
        cluster.request(A, request(id, &[("a", id as u32)])).unwrap();
        run_losing(&mut cluster, ms, |note| note.target == C);
        assert!(is_done(&cluster, id));
        assert_eq!(count(&cluster, B), id as u32);
    }
    cluster.run(Duration::from_millis(150)).unwrap();
    assert_eq!(count(&cluster, C), 2, "the peer should catch up once it accepts notes");
}

#[test]
fn crashed_node_counts_expire() {
    for restarts in [false, true] {
        let mut cluster = cluster();
        report(&mut cluster, 1, &[("a", 1)]);
        cluster.run(Duration::from_secs(4)).unwrap();
        assert_eq!(count(&cluster, B), 1);
        cluster.crash(A, 0).unwrap();
        if restarts {
            cluster.restart(A).unwrap();
        }
        cluster.run(Duration::from_millis(if restarts { 1_100 } else { 3_000 })).unwrap();
        assert_eq!([B, C].map(|node| count(&cluster, node)), [0; 2]);
    }
}

#[test]
fn removed_node_counts_are_dropped() {
    let mut cluster = cluster();
    report(&mut cluster, 1, &[("a", 1)]);
    let calls = Calls::new([&["FORGET", "0"][..]]);
    cluster.request(B, Request { id: RequestId(2), calls, is_read: false }).unwrap();
    cluster.run(Duration::from_millis(500)).unwrap();
    assert_eq!([B, C].map(|node| count(&cluster, node)), [0; 2]);
}

#[test]
fn busy_leader_counts_are_kept() {
    let mut cluster = cluster();
    let calls = Calls::new([&["FAILOVER", "0"][..]]);
    cluster.request(B, Request { id: RequestId(2), calls, is_read: false }).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    report(&mut cluster, 1, &[("a", 1)]);
    // Simulate a long step, in which the leader sends only heartbeats.
    run_losing(&mut cluster, 10_000, |note| note.source == A);
    assert_eq!([B, C].map(|node| count(&cluster, node)), [1; 2]);
}

#[test]
fn no_notes_are_sent_without_subscribers() {
    let mut cluster = cluster();
    report(&mut cluster, 1, &[("a", 1)]);
    report(&mut cluster, 2, &[("a", 0)]);
    cluster.run(Duration::from_secs(2)).unwrap();
    run_losing(&mut cluster, 1_000, |note| panic!("{note:?}"));
}

/// Changes counts at random nodes until the faults end, and compares all tables some seconds later.
#[derive(Default)]
struct Churn {
    /// Subscriber counts, keyed by (observer, owner). The owner's own table is the ground truth.
    tables: BTreeMap<(NodeId, NodeId), Table>,
    /// The node, name and count of each open request.
    open: BTreeMap<u64, (NodeId, Bytes, u32)>,
    requests: u32,
    /// Whether to check each confirmation. Valid only if no fault silences a node for a second.
    is_strict: bool,
    is_done: bool,
}

const CHANGE: u64 = 0;
const COMPARE: u64 = 1;

impl Workload<Node> for Churn {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        cx.set_timer(Duration::from_millis(500), CHANGE);
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Node>) {
        if timer == COMPARE {
            self.is_done = true;
        } else if cx.is_healed() {
            cx.set_timer(Duration::from_millis(4_000), COMPARE);
        } else {
            self.requests += 1;
            let (node, name) = (IDS[cx.choose(3) as usize], ["a", "b"][cx.choose(2) as usize]);
            let count = if cx.choose(2) == 0 { 0 } else { self.requests };
            let is_open =
                self.open.values().any(|open| open.0 == node && *open.1 == *name.as_bytes());
            if !is_open && cx.request(node, request(self.requests.into(), &[(name, count)])) {
                self.open.insert(self.requests.into(), (node, name.into(), count));
                let count =
                    SubscriberCount { kind: SubscriptionKind::Channel, name: name.into(), count };
                apply(self.tables.entry((node, node)).or_default(), false, &[count]);
            }
            let pause = Duration::from_millis(cx.choose(40));
            cx.set_timer(pause, CHANGE);
        }
    }

    fn on_event(&mut self, at: NodeId, event: Event, _: &mut WorkloadContext<'_, Node>) {
        if let Event::Subscribers { node, replaces_all, counts } = &event {
            apply(self.tables.entry((at, *node)).or_default(), *replaces_all, counts);
        }
        let ended = event.ends().and_then(|id| self.open.remove(&id.0));
        if let Some((_, name, count)) = ended.filter(|_| self.is_strict) {
            for node in IDS {
                let counted = self.tables.entry((node, at)).or_default().get(&name);
                assert_eq!(counted.copied().unwrap_or(0), count, "{node} about {at}");
            }
        }
    }

    fn on_crash(&mut self, node: NodeId, _: &mut WorkloadContext<'_, Node>) {
        self.tables.retain(|&(at, _), _| at != node);
        self.open.retain(|_, open| open.0 != node);
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}

fn simulate(faults: FaultSet, is_strict: bool) {
    const CHAOS_NS: u64 = 4_000_000_000;
    for seed in 0..12 {
        let plan = FaultPlan::swarm(&mut Tape::seeded_stream(seed, 1), faults, CHAOS_NS);
        let settings = Settings { plan, chaos_ns: CHAOS_NS, ..Settings::new(3) };
        let mut churn = Churn { is_strict, ..Churn::default() };
        let outcome =
            run(&settings, &IDS.map(config), &mut churn, &mut (), Tape::seeded(seed)).unwrap();

        assert!(outcome.holds(), "seed {seed}: {:?} {:?}", outcome.violation, outcome.unknown);
        assert!(churn.open.is_empty() && churn.requests > 50, "seed {seed}");
        for (at, node) in IDS.into_iter().flat_map(|at| IDS.map(|node| (at, node))) {
            let table = |at| churn.tables.get(&(at, node)).cloned().unwrap_or_default();
            assert_eq!(table(at), table(node), "seed {seed}: {at} about {node}");
        }
    }
}

#[test]
fn confirmed_counts_survive_network_faults() {
    simulate([Fault::Loss, Fault::Duplicate, Fault::Reorder].into_iter().collect(), true);
}

#[test]
fn counts_converge_after_all_faults() {
    simulate(FaultSet::all(), false);
}
