//! The founding handshake in the stores: first starts, wiped disks and edited member lists.

use std::slice;
use std::time::Duration;

use stores::QuorumSystem;
use stores::crdt::Counter;
use stores::eventual::typed::{self, CrdtStore};
use stores::eventual::{self, EventualStore};
use stores::strong::{self, Record, Standing, Store};
use transport::cluster::Cluster;
use transport::founding::Stage;
use transport::{Bytes, Describe, NodeId, Process, Recover, RequestId};

const NODES: [NodeId; 3] = [ONE, TWO, THREE];
const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const FIVE_NODES: [NodeId; 5] = [ONE, TWO, THREE, NodeId(4), NodeId(5)];
const SECOND: Duration = Duration::from_secs(1);
const ID: RequestId = RequestId(1);

type Counters = CrdtStore<Counter>;

fn strong_config(id: NodeId, members: &[NodeId]) -> strong::Config {
    strong::Config::new(id, QuorumSystem::majority(members.to_vec()).unwrap()).unwrap()
}

fn eventual_config(id: NodeId, members: &[NodeId]) -> eventual::Config {
    eventual::Config::new(id, members.to_vec()).unwrap()
}

/// Starts the nodes one by one, so that they run the handshake.
fn boot<P: Recover<Record: Clone>>(config: impl FnMut(NodeId) -> P::Config) -> Cluster<P> {
    let mut cluster = Cluster::new(NODES, config);
    NODES.into_iter().for_each(|id| cluster.restart(id).unwrap());
    cluster
}

/// A cluster that has run the handshake, and one that has skipped it.
fn founded<P: Recover<Record: Clone>>(config: impl Fn(NodeId) -> P::Config) -> [Cluster<P>; 2] {
    let mut clusters = [boot(&config), Cluster::new(NODES, &config).start().unwrap()];
    clusters.iter_mut().for_each(|cluster| cluster.run(SECOND).unwrap());
    clusters
}

fn wipe<P: Recover<Record: Clone>>(cluster: &mut Cluster<P>, node: NodeId) {
    cluster.replace_disk(node, []).unwrap();
    cluster.restart(node).unwrap();
}

fn reboot<P: Recover<Record: Clone>>(cluster: &mut Cluster<P>, node: NodeId) {
    cluster.crash(node, 0).unwrap();
    cluster.restart(node).unwrap();
}

/// Sends a request, and returns the events of the next second.
fn call<P>(cluster: &mut Cluster<P>, node: NodeId, request: P::Request) -> Vec<P::Event>
where
    P: Recover<Record: Clone>,
{
    cluster.request(node, request).unwrap();
    cluster.run(SECOND).unwrap();
    cluster.take_events(node)
}

/// The error with which the log of a node would be opened under another configuration.
fn recover_error<P>(cluster: &Cluster<P>, node: NodeId, config: &P::Config) -> Option<P::Error>
where
    P: Recover<Record: Clone>,
{
    P::recover(config, cluster.nodes()[&node].disk().durable().to_vec()).err()
}

fn write(value: &str) -> strong::Request {
    strong::Request::Write { id: ID, key: "x".into(), value: Some(value.into()) }
}

fn read() -> strong::Request {
    strong::Request::Read { id: ID, key: "x".into() }
}

fn put() -> eventual::Request {
    let context = eventual::CausalContext::default();
    eventual::Request::Put { id: ID, key: "x".into(), value: "a".into(), context }
}

#[track_caller]
fn assert_reads(cluster: &mut Cluster<Store>, node: NodeId, value: &str) {
    let events = call(cluster, node, read());
    let [strong::Event::Read { version, .. }] = &events[..] else { panic!("{events:?}") };
    assert_eq!(version.value, Some(value.into()));
}

#[test]
fn early_requests_wait_for_the_handshake() {
    let mut cluster = boot::<Store>(|id| strong_config(id, &NODES));
    cluster.request(ONE, write("a")).unwrap();

    // No timer is needed.
    cluster.settle().unwrap();
    assert!(matches!(cluster.events(ONE), [strong::Event::Written { .. }]));
}

#[test]
fn strong_store_waits_for_late_founder() {
    let mut cluster = Cluster::<Store>::new(NODES, |id| strong_config(id, &NODES));
    [ONE, TWO].into_iter().for_each(|id| cluster.restart(id).unwrap());
    cluster.request(ONE, write("a")).unwrap();
    while cluster.events(ONE).is_empty() {
        assert!(cluster.wire.iter().all(|it| matches!(it.message, strong::Message::Founding(_))));
        cluster.settle().unwrap();
        cluster.tick().unwrap();
    }
    let refusal = strong::Refusal::Founding;
    assert_eq!(cluster.take_events(ONE), [strong::Event::Refused { request: write("a"), refusal }]);

    // A restart does not make the waiting node a member.
    reboot(&mut cluster, ONE);
    cluster.run(SECOND).unwrap();
    let store = cluster.running(ONE).unwrap();
    assert_eq!((store.founding().awaited(), &*store.summary().role), (vec![THREE], "founding"));

    // After the handshake, a minority may be down, also across restarts.
    cluster.restart(THREE).unwrap();
    cluster.run(SECOND).unwrap();
    cluster.crash(ONE, 0).unwrap();
    [TWO, THREE].into_iter().for_each(|id| reboot(&mut cluster, id));
    call(&mut cluster, THREE, write("b"));
    assert_reads(&mut cluster, TWO, "b");
}

#[test]
fn eventual_store_waits_for_late_founder() {
    let mut cluster = Cluster::<EventualStore>::new(NODES, |id| eventual_config(id, &NODES));
    [ONE, TWO].into_iter().for_each(|id| cluster.restart(id).unwrap());
    cluster.run(5 * SECOND).unwrap();
    let refusal = eventual::Refusal::Founding;
    assert_eq!(
        call(&mut cluster, ONE, put()),
        [eventual::Event::Refused { request: put(), refusal }]
    );
    assert_eq!(cluster.running(ONE).unwrap().founding().awaited(), [THREE]);

    // The founded nodes run anti-entropy, and need no peer after a restart.
    cluster.restart(THREE).unwrap();
    cluster.run(SECOND).unwrap();
    cluster.partition(&[ONE]);
    reboot(&mut cluster, ONE);
    assert!(matches!(call(&mut cluster, ONE, put())[..], [eventual::Event::Done { .. }]));
    assert!(cluster.running(THREE).unwrap().deadline().is_some());
    cluster.heal();
    cluster.run(10 * SECOND).unwrap();
    assert_eq!(cluster.running(THREE).unwrap().keys_len(), 1);
}

#[test]
fn sole_member_serves_at_once() {
    let mut cluster = Cluster::<Store>::new([ONE], |id| strong_config(id, &[id]));
    cluster.restart(ONE).unwrap();
    cluster.request(ONE, write("a")).unwrap();
    assert!(matches!(cluster.events(ONE), [strong::Event::Written { .. }]));

    let mut cluster = Cluster::<EventualStore>::new([ONE], |id| eventual_config(id, &[id]));
    cluster.restart(ONE).unwrap();
    cluster.request(ONE, put()).unwrap();
    assert!(matches!(cluster.events(ONE), [eventual::Event::Done { .. }]));
}

#[test]
fn different_quorums_found_no_cluster() {
    let flexible = QuorumSystem::flexible(NODES, 1, 3).unwrap();
    let mut cluster = boot::<Store>(|id| match id {
        ONE => strong::Config::new(id, flexible.clone()).unwrap(),
        _ => strong_config(id, &NODES),
    });
    cluster.run(5 * SECOND).unwrap();
    assert!(NODES.iter().all(|&id| !cluster.running(id).unwrap().founding().is_founded()));
}

/// Node 3 has missed the write, so it and the wiped node would form a read quorum without it.
#[test]
fn wiped_strong_node_stays_out_until_declared() {
    for mut cluster in founded::<Store>(|id| strong_config(id, &NODES)) {
        cluster.crash(THREE, 0).unwrap();
        call(&mut cluster, ONE, write("a"));
        cluster.crash(ONE, 0).unwrap();
        cluster.restart(THREE).unwrap();
        wipe(&mut cluster, TWO);

        let lost = strong::Event::DiskLost { peer: THREE, key: Bytes::default() };
        let refused =
            strong::Event::Refused { request: read(), refusal: strong::Refusal::DiskLost };
        for _ in 0..2 {
            assert_eq!(call(&mut cluster, TWO, read()), [lost.clone(), refused.clone()]);
            assert_eq!(call(&mut cluster, TWO, read()), slice::from_ref(&refused));
            assert_eq!(cluster.running(TWO).unwrap().standing(), Standing::DiskLost);
            reboot(&mut cluster, TWO);
        }
        assert_eq!(call(&mut cluster, THREE, read()), []);

        cluster.crash(TWO, 0).unwrap();
        cluster.configure(TWO, strong_config(TWO, &NODES).replaces_lost_disk(true)).unwrap();
        [ONE, TWO].into_iter().for_each(|id| cluster.restart(id).unwrap());
        cluster.run(SECOND).unwrap();
        cluster.crash(ONE, 0).unwrap();
        cluster.take_events(TWO);
        assert_reads(&mut cluster, TWO, "a");
        assert!(recover_error(&cluster, TWO, &strong_config(TWO, &[TWO])).is_some());
    }
}

#[test]
fn node_with_remounted_disk_is_a_member() {
    for mut cluster in founded::<Store>(|id| strong_config(id, &NODES)) {
        call(&mut cluster, ONE, write("a"));
        let disk = cluster.nodes()[&TWO].disk().durable().to_vec();
        wipe(&mut cluster, TWO);
        call(&mut cluster, ONE, write("b"));

        cluster.replace_disk(TWO, disk.into_iter().map(|stored| stored.record)).unwrap();
        cluster.restart(TWO).unwrap();
        cluster.crash(ONE, 0).unwrap();
        cluster.take_events(TWO);
        assert_reads(&mut cluster, TWO, "b");
    }
}

#[test]
fn declared_loss_skips_unfinished_handshake() {
    let [mut cluster, _] = founded::<Store>(|id| strong_config(id, &NODES));
    call(&mut cluster, ONE, write("a"));
    let first = cluster.nodes()[&TWO].disk().durable()[0].record.clone();
    assert!(matches!(&first, Record::Founding(record) if record.stage < Stage::Founded));

    cluster.replace_disk(TWO, [first]).unwrap();
    cluster.configure(TWO, strong_config(TWO, &NODES).replaces_lost_disk(true)).unwrap();
    cluster.restart(TWO).unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(cluster.running(TWO).unwrap().versions().len(), 1);
}

/// The additions of the wiped node would reuse its dots, and replace its earlier ones.
#[test]
fn wiped_crdt_node_acknowledges_nothing() {
    for mut cluster in founded::<Counters>(|id| eventual_config(id, &NODES).into()) {
        call(&mut cluster, ONE, typed::Request::update(ID, "likes", 100));
        wipe(&mut cluster, ONE);

        let add = || typed::Request::update(ID, "likes", 1);
        let refused = |refusal: eventual::Refusal| typed::Event::Refused {
            request: add(),
            refusal: refusal.into(),
        };
        let lost = eventual::Event::DiskLost { peer: TWO, key: Bytes::default() };
        let events = [refused(eventual::Refusal::Founding), typed::Event::Warning(lost)];
        assert_eq!(call(&mut cluster, ONE, add()), events);
        assert_eq!(call(&mut cluster, ONE, add()), [refused(eventual::Refusal::DiskLost)]);

        call(&mut cluster, TWO, add());
        cluster.run(10 * SECOND).unwrap();
        assert_eq!(cluster.running(THREE).unwrap().value(b"likes").unwrap().unwrap().value(), 101);
        assert!(cluster.nodes()[&ONE].disk().durable().is_empty());
    }
}

#[test]
fn wiped_eventual_node_stores_nothing() {
    for mut cluster in founded::<EventualStore>(|id| eventual_config(id, &NODES)) {
        wipe(&mut cluster, ONE);
        call(&mut cluster, TWO, put());
        cluster.run(10 * SECOND).unwrap();

        // A record would make the node a member at its next start.
        reboot(&mut cluster, ONE);
        cluster.run(SECOND).unwrap();
        assert_eq!(cluster.running(ONE).unwrap().founding().stage(), Stage::Lost);
    }
}

#[test]
fn strong_log_rejects_other_members_and_quorums() {
    let flexible = strong::Config::new(ONE, QuorumSystem::flexible(NODES, 1, 3).unwrap()).unwrap();
    let edited = [strong_config(ONE, &[ONE]), strong_config(ONE, &FIVE_NODES), flexible];

    for mut cluster in founded::<Store>(|id| strong_config(id, &NODES).checkpoint_bytes_min(100)) {
        // The membership is there from the start, and survives checkpoints.
        for _ in 0..10 {
            for config in &edited {
                let error = recover_error(&cluster, ONE, config);
                assert!(matches!(error, Some(strong::RecoverError::OtherMembers(_))), "{error:?}");
            }
            call(&mut cluster, TWO, write("a"));
        }
        assert!(cluster.nodes()[&ONE].disk().durable()[0].token.0 > 5, "no checkpoint");
        assert_eq!(recover_error(&cluster, ONE, &strong_config(ONE, &NODES)), None);
    }
}

#[test]
fn old_strong_log_gains_its_membership() {
    let mut cluster = Cluster::<Store>::new(NODES, |id| strong_config(id, &NODES));
    for node in [ONE, TWO] {
        cluster.replace_disk(node, [Record::Incarnation { number: 1 }]).unwrap();
        cluster.restart(node).unwrap();
    }
    call(&mut cluster, ONE, write("a"));
    assert!(recover_error(&cluster, ONE, &strong_config(ONE, &FIVE_NODES)).is_some());

    reboot(&mut cluster, ONE);
    assert_reads(&mut cluster, ONE, "a");
}

/// The first incarnation has no record of its own, and its number must not be used again.
#[test]
fn first_restart_begins_second_incarnation() {
    for mut cluster in founded::<Store>(|id| strong_config(id, &NODES)) {
        for incarnation in 1..=3 {
            cluster.request(ONE, read()).unwrap();
            assert_eq!(cluster.wire[0].message.operation().incarnation, incarnation);
            cluster.settle().unwrap();
            reboot(&mut cluster, ONE);
        }
    }
}

#[test]
fn eventual_log_rejects_other_members() {
    let error = Some(eventual::RecoverError::OtherMembers { members: NODES.to_vec() });
    for mut cluster in founded::<EventualStore>(|id| eventual_config(id, &NODES)) {
        call(&mut cluster, ONE, put());
        for members in [&NODES[..1], &[ONE, TWO, NodeId(4)], &FIVE_NODES] {
            assert_eq!(recover_error(&cluster, ONE, &eventual_config(ONE, members)), error);
        }
    }
}

/// The old nodes keep their lists, because they would not start with the longer one.
#[test]
fn added_nodes_stay_out() {
    fn stages<P: Recover<Record: Clone>>(
        config: impl Fn(NodeId, &[NodeId]) -> P::Config,
        stage: impl Fn(&P) -> Stage,
    ) -> [Stage; 2] {
        let config = |id| config(id, if id <= THREE { &NODES } else { &FIVE_NODES });
        let mut cluster = Cluster::<P>::new(FIVE_NODES, config);
        for nodes in [&NODES[..], &FIVE_NODES] {
            nodes.iter().for_each(|&id| cluster.restart(id).unwrap());
            cluster.run(SECOND).unwrap();
        }
        [THREE, NodeId(4)].map(|id| stage(cluster.running(id).unwrap()))
    }

    let expected = [Stage::Founded, Stage::Lost];
    assert_eq!(stages(strong_config, |it: &Store| it.founding().stage()), expected);
    assert_eq!(stages(eventual_config, |it: &EventualStore| it.founding().stage()), expected);
    let config = |id, members: &[NodeId]| eventual_config(id, members).into();
    assert_eq!(stages(config, |it: &Counters| it.founding().stage()), expected);
}
