//! Repeated sending does not crowd out progress. `tests/links` has the full matrix.

mod distances;
mod harness;

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use stores::crdt::Merge;
use stores::eventual::{self, EventualStore, typed};
use stores::registers::Request;
use stores::{partial, strong};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{FinalEvent, Input, NodeId, RequestId};

use self::harness::{
    Access, Clients, Layout, MB, MILLISECOND, Registers, SECOND, Store, Stream, Texts,
    assert_purges_end, eventual_config, ids, is_empty, key, latency, log, partial_config, size,
    strong_config, traffic, value, write_text,
};

const SLOW: Layout = Layout::new(Sharing::Separate, 5);
const SHARED: Layout = Layout::new(Sharing::All, 5);
const FAST: Layout = Layout::new(Sharing::Separate, 10_000);

fn purging(id: NodeId, nodes: u32) -> strong::Config {
    strong_config(id, nodes).purge_interval(MILLISECOND).unwrap()
}

fn texts(layout: Layout) -> Network<Texts> {
    let mut links = layout.start(|id, nodes| eventual_config(id, nodes).into(), |_| vec![]);
    links.run_for(100 * MILLISECOND);
    links
}

/// Loses the next message of node 0 to each peer.
fn lose_next<P: Store>(links: &mut Network<P>) {
    let mut targets = BTreeSet::new();
    links.drop_if(move |it| it.source == NodeId(0) && targets.insert(it.target));
}

/// The coordinator starts empty, so it cannot know the size of a read (etcd-io/etcd#1962).
#[test]
fn large_values_use_the_link() {
    fn check<P: Registers>(config: fn(NodeId, u32) -> P::Config) {
        for access in [Access::Read, Access::Write] {
            let clients = Clients { layout: SLOW, access, values: vec![value(50_000); 32] };
            let disk = |id: NodeId| if id.0 == 0 { log(id, []) } else { clients.log() };
            let goodput = clients.run(&mut SLOW.start::<P>(config, disk), 20 * SECOND);
            assert!(goodput.is_sufficient(), "{access:?}: {goodput:?}");
        }
    }
    check::<strong::Store>(strong_config);
    check::<partial::Store>(partial_config);
}

#[test]
fn many_small_values_use_the_link() {
    let clients = Clients { layout: SLOW, access: Access::Write, values: vec![value(300); 1_000] };
    let goodput = clients.run(&mut clients.start::<partial::Store>(partial_config), 2 * SECOND);
    assert!(goodput.is_sufficient(), "{goodput:?}");
}

#[test]
fn loss_costs_one_timeout_after_a_bad_spell() {
    fn check<P: Registers>(config: fn(NodeId, u32) -> P::Config) {
        for access in [Access::Read, Access::Write] {
            let clients = Clients { layout: SLOW, access, values: vec![value(100_000); 16] };
            let mut links = clients.start::<P>(config);
            for isolated in [&[][..], &[NodeId(0)]] {
                links.partition(isolated);
                clients.run(&mut links, 5 * SECOND);
                links.heal();
                links.set_rate(10_000);
                links.run_for(SECOND);

                lose_next(&mut links);
                let time = latency(&mut links, clients.request(0));
                assert!((50..60).contains(&time.as_millis()), "{access:?}: {time:?}");
            }
        }
    }
    check::<strong::Store>(strong_config);
    check::<partial::Store>(partial_config);
}

/// In a read, the value is in the response. In a strong write, it is in the second phase.
#[test]
fn lost_value_costs_one_timeout() {
    fn check<P: Registers>(config: fn(NodeId, u32) -> P::Config) {
        for access in [Access::Read, Access::Write] {
            let clients = Clients { layout: FAST, access, values: vec![value(MB)] };
            let mut links = clients.start::<P>(config);
            let mut lossy = BTreeSet::new();
            links.drop_if(move |it| size(&it.message) > MB && lossy.insert((it.source, it.target)));

            let time = latency(&mut links, clients.request(0));
            assert!((50..60).contains(&time.as_millis()), "{access:?}: {time:?}");
        }
    }
    check::<strong::Store>(strong_config);
    check::<partial::Store>(partial_config);
}

/// The replies to earlier probes keep arriving after the retransmission.
#[test]
fn lost_value_is_repeated_once() {
    let layout = Layout { shape: Shape { latency: 300 * MILLISECOND, ..SLOW.shape }, ..SLOW };
    let clients = Clients { layout, access: Access::Write, values: vec![value(MB)] };
    let mut links = clients.start::<partial::Store>(partial_config);
    lose_next(&mut links);
    latency(&mut links, clients.request(0));
    assert_eq!(links.sent_bytes() / MB, 2 * 2);
}

#[test]
fn narrowly_overtaken_value_is_not_repeated() {
    let mut cluster =
        Cluster::<partial::Store>::new(ids(2), |id| partial_config(id, 2)).start().unwrap();
    let write = Request::Write { id: RequestId(0), key: key(0), value: Some(value(MB)) };
    cluster.request(NodeId(0), write).unwrap();
    cluster.wake(NodeId(0)).unwrap();
    cluster.advance(40 * MILLISECOND);

    // The probe and its reply pass the value.
    cluster.deliver(1).unwrap();
    cluster.deliver(1).unwrap();
    assert_eq!(cluster.wire.len(), 1);
}

#[test]
fn slow_read_asks_no_further_replicas() {
    let layout = Layout { nodes: 5, running: 5, ..SHARED };
    let config = |id, nodes| partial_config(id, nodes).read_fanout(partial::ReadFanout::Quorum);
    let clients = Clients { layout, access: Access::Read, values: vec![value(MB)] };
    let mut links = clients.start::<partial::Store>(config);
    latency(&mut links, clients.request(0));
    links.run_for(10 * SECOND);
    assert!(links.sent_bytes() / MB <= 3, "{}", links.sent_bytes());
}

#[test]
fn concurrent_reads_repair_once() {
    let config = |id, nodes| partial_config(id, nodes).read_repair(true);
    let disk = |id: NodeId| log(id, (id.0 == 0).then(|| Some(value(MB))));
    let mut links = SLOW.start::<partial::Store>(config, disk);
    for id in (0..16).map(RequestId) {
        links.request(NodeId(0), Request::Read { id, key: key(0) }).unwrap();
    }
    assert_eq!(traffic(&mut links, 10 * SECOND) / MB, 2);
}

/// scylladb/scylladb#13308: repair kept purged tombstones alive.
#[test]
fn purged_tombstones_do_not_return() {
    for interval in [MILLISECOND / 4, 10 * MILLISECOND] {
        assert_purges_end(Shape { latency: 50 * MILLISECOND, ..FAST.shape }, 3, interval);
    }
}

/// The next purge often overtakes the end of the last one.
#[test]
fn purges_end_despite_reordering() {
    for seed in 0..3 {
        let mut random = Seeded::new(seed);
        let mut cluster =
            Cluster::<strong::Store>::new(ids(9), |id| purging(id, 9)).start().unwrap();
        let mut arrivals = BTreeMap::<u64, Vec<_>>::new();
        for millis in 0..4_000 {
            cluster.advance(MILLISECOND);
            if millis < 400 && millis % 20 == 0 {
                let key = key(millis as usize);
                let delete = Request::Write { id: RequestId(millis), key, value: None };
                cluster.request(NodeId(1), delete).unwrap();
            }
            ids(9).for_each(|id| cluster.step(id, Input::Wake).unwrap());

            for envelope in cluster.wire.drain(..) {
                arrivals.entry(millis + 10 + random.choose(20)).or_default().push(envelope);
            }
            for envelope in arrivals.remove(&millis).unwrap_or_default() {
                cluster.wire.push_front(envelope);
                cluster.deliver(0).unwrap();
            }
        }
        assert!(is_empty(&cluster) && arrivals.is_empty(), "seed {seed}");
    }
}

#[test]
fn blocked_purge_leaves_the_link_free() {
    let disk = |_| log(NodeId(1), iter::repeat_n(None, 5_000));
    let mut links = Layout { running: 2, ..SLOW }.start::<strong::Store>(purging, disk);
    links.run_for(SECOND);
    let busy = SLOW.shape.time_for(traffic(&mut links, 10 * SECOND));
    assert!(busy < SECOND, "{busy:?}");
}

#[test]
fn overwritten_tombstone_is_repaired_once() {
    let disk = |id: NodeId| match id.0 {
        1 => log(id, [None]),
        _ => log(NodeId(2), [Some(value(MB))]),
    };
    let mut links = SLOW.start::<strong::Store>(purging, disk);
    assert_eq!(traffic(&mut links, 3 * SECOND) / MB, 1);
}

#[test]
fn anti_entropy_omits_queued_writes() {
    let layout = Layout { serving: 3, ..Layout::new(Sharing::Receiver, 5) };
    let stream = Stream { layout, value_bytes: MB, writes: 24, burst: 1, keys: 24 };
    let copies = stream.copies();
    assert!(copies < 1.1, "{copies}");
}

#[test]
fn first_exchange_repairs_a_large_write() {
    let mut links = FAST.start::<EventualStore>(eventual_config, |_| vec![]);
    lose_next(&mut links);
    let context = Default::default();
    let put = eventual::Request::Put { id: RequestId(0), key: key(0), value: value(MB), context };
    links.request(NodeId(0), put).unwrap();

    links.run_for(1_600 * MILLISECOND);
    assert!(ids(3).skip(1).any(|id| links.running(id).unwrap().keys_len() == 1));
}

#[test]
fn fetches_omit_queued_writes() {
    let stream = Stream { layout: SHARED, value_bytes: 300_000, writes: 4, burst: 1, keys: 4 };
    let copies = stream.copies_with_sessions();
    assert!(copies < 1.1, "{copies}");
}

#[test]
fn fetch_of_a_lost_write_needs_no_timeout() {
    let mut links = texts(FAST);
    lose_next(&mut links);
    let session = write_text(&mut links, NodeId(0), key(0), 100_000);
    let get = typed::Request::get(RequestId(0), key(0)).in_session(session);
    links.request(NodeId(1), get).unwrap();

    links.run_for(5 * MILLISECOND);
    assert!(matches!(links.events(NodeId(1)), [.., typed::Event::Done { .. }]));
}

/// The queries about one merged token take longer than the interval between two attempts.
#[test]
fn queued_stability_queries_are_not_repeated() {
    let mut links = texts(FAST);
    links.drop_if(|it| matches!(it.message, typed::Message::Confirm { .. }));
    let mut session = typed::Session::new();
    for number in 0..800 {
        session.merge(&write_text(&mut links, NodeId(0), format!("{number:1000}").into(), 1));
    }
    links.run_for(SECOND);
    links.drop_if(|_| false);
    links.set_rate(5);

    let get = typed::Request::get(RequestId(0), key(0)).in_session(session);
    links.request(NodeId(1), get).unwrap();
    // Each peer exchanges one `Confirm`, `Confirmed` and `Stable` per key.
    let bytes = traffic(&mut links, 5 * SECOND);
    assert!(bytes < 2 * 3 * 800 * 1_100, "{bytes}");
    let result = links.events(NodeId(1)).iter().find(|event| event.ends().is_some());
    assert!(matches!(result, Some(typed::Event::Done { .. })));
}
