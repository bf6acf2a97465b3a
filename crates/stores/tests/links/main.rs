//! The strong, partial and eventual stores on slow links: repeated sending never crowds out
//! progress.
//!
//! With `--nocapture`, the cases print their goodput or traffic.

#[path = "../behaviour/slow_links/harness.rs"]
mod harness;

use std::iter;

use stores::eventual::{self, EventualStore, KeyVersions, Versions};
use stores::{partial, strong};
use testkit::network::{Network, Shape, Sharing};
use transport::NodeId;
use transport::environment::{Choose, Seeded};

use self::harness::{
    Access, Clients, Layout, MB, MILLISECOND, Registers, SECOND, Stream, assert_purges_end,
    eventual_config, ids, is_empty, key, latency, log, partial_config, start, strong_config,
    traffic, value,
};

/// Clients on one node and on all, with a node down, and on five nodes.
fn layouts() -> impl Iterator<Item = Layout> {
    Shape::matrix().flat_map(|shape| {
        [(3, 3, 1), (3, 3, 3), (3, 2, 1), (5, 5, 2)].map(|(nodes, running, serving)| Layout {
            shape,
            nodes,
            running,
            serving,
        })
    })
}

fn assert_goodput<P: Registers>(config: fn(NodeId, u32) -> P::Config) {
    for layout in layouts() {
        for access in [Access::Read, Access::Write] {
            // One value of each client takes at most a quarter of the request timeout.
            let fitting = (SECOND * 5 / 2).div_duration_f64(layout.time_for(access, 30 * MB));
            let large = (fitting.min(1.0) * MB as f64) as usize;

            for sizes in [[large; 5], [10, large / 100, large / 3, large, MB.min(3 * large)]] {
                let values = sizes.map(value).into_iter().cycle().take(30).collect();
                let clients = Clients { layout, access, values };
                let goodput = clients.run(&mut clients.start::<P>(config), 20 * SECOND);
                println!("{layout:?}, {access:?} of {sizes:?}: {goodput:.2?}");
                assert!(goodput.is_sufficient());
            }
        }
    }
}

#[test]
fn strong_store_uses_its_links() {
    assert_goodput::<strong::Store>(strong_config);
}

#[test]
fn partial_store_uses_its_links() {
    assert_goodput::<partial::Store>(partial_config);
}

#[test]
fn megabyte_values_use_the_link_from_a_cold_start() {
    for access in [Access::Read, Access::Write] {
        let layout = Layout::new(Sharing::Separate, 100);
        let clients = Clients { layout, access, values: vec![value(MB); 32] };
        let strong = clients.run(&mut clients.start::<strong::Store>(strong_config), 120 * SECOND);
        let partial =
            clients.run(&mut clients.start::<partial::Store>(partial_config), 120 * SECOND);
        println!("{access:?} of 1 MB: strong {strong:.2?}, partial {partial:.2?}");
        assert!(strong.is_sufficient() && partial.is_sufficient());
    }
}

/// The values of all clients take longer than `request_timeout`, except on the fastest links.
fn assert_recovery<P: Registers>(config: fn(NodeId, u32) -> P::Config) {
    for shape in Shape::matrix() {
        for access in [Access::Read, Access::Write] {
            let layout = Layout::new(shape.sharing, shape.mbit_per_second);
            let clients = Clients { layout, access, values: vec![value(MB); 32] };
            let mut links = clients.start::<P>(config);
            let goodput = clients.run(&mut links, 25 * SECOND);

            // The backlog is at most one copy for each request that has not succeeded.
            links.run_for(layout.time_for(access, (goodput.failed + 32) * MB) + SECOND);
            let time = latency(&mut links, clients.request(0));
            assert!(time < layout.time_for(access, MB) + 10 * MILLISECOND, "{shape}: {time:?}");
        }
    }
}

#[test]
fn register_stores_recover_from_overload() {
    assert_recovery::<strong::Store>(strong_config);
    assert_recovery::<partial::Store>(partial_config);
}

/// A retransmission needs four messages to arrive. With a node down, no other peer can help.
fn assert_loss_is_masked<P: Registers>(config: fn(NodeId, u32) -> P::Config) {
    for access in [Access::Read, Access::Write] {
        let layout = Layout { running: 2, ..Layout::new(Sharing::Separate, 100) };
        let clients = Clients { layout, access, values: vec![value(100_000); 32] };
        let mut links = clients.start::<P>(config);
        let mut random = Seeded::new(1);
        links.drop_if(move |_| random.choose(10) == 0);

        let goodput = clients.run(&mut links, 30 * SECOND);
        println!("{access:?} with loss: {goodput:.2?}");
        assert!(goodput.is_sufficient());
    }
}

#[test]
fn register_stores_mask_random_loss() {
    assert_loss_is_masked::<strong::Store>(strong_config);
    assert_loss_is_masked::<partial::Store>(partial_config);
}

fn assert_copies(copies: fn(Stream) -> f64) {
    for layout in layouts() {
        for (value_bytes, writes, burst, keys) in
            [(MB, 60, 1, 60), (MB, 60, 12, 6), (20_000, 1_200, 100, 1_200)]
        {
            let stream = Stream { layout, value_bytes, writes, burst, keys };
            let copies = copies(stream);
            println!("{stream:?}: {copies:.2} copies");

            // A peer with an idle link may forward a value that still waits at its writer.
            let has_idle_links =
                matches!(layout.shape.sharing, Sharing::Separate | Sharing::Sender);
            assert!(copies < if has_idle_links { 1.5 } else { 1.2 });
        }
    }
}

#[test]
fn eventual_store_keeps_up_with_writes() {
    assert_copies(Stream::copies);
}

#[test]
fn crdt_store_keeps_up_with_sessions() {
    assert_copies(Stream::copies_with_sessions);
}

#[test]
fn rejoin_copies_each_page_once() {
    for shape in Shape::matrix() {
        let config = |id, nodes| strong_config(id, nodes).replaces_lost_disk(true);
        let records = log(NodeId(1), vec![Some(value(MB)); 10]);
        let disk = |id: NodeId| if id.0 == 0 { vec![] } else { records.clone() };
        let mut links = start::<strong::Store>(shape, 5, config, disk);

        links.run_for(shape.time_for(41 * MB));
        assert_eq!(links.running(NodeId(0)).unwrap().standing(), strong::Standing::Member);
        assert!(links.sent_bytes() < 41 * MB, "{shape}");
    }
}

#[test]
fn purges_end_at_any_interval() {
    for nodes in [2, 3, 9] {
        for latency in [1, 10, 50, 1_000].map(|millis| millis * MILLISECOND) {
            for interval in [1, 10, 100, 1_000].map(|millis| millis * MILLISECOND) {
                let shape = Shape { latency, ..Shape::new(Sharing::Sender, 100) };
                assert_purges_end(shape, nodes, interval);
            }
        }
    }
}

/// The tombstones are on all nodes, on all but the leader, or only on the last.
#[test]
fn strong_store_purges_large_batches() {
    for shape in Shape::matrix() {
        for first_holder in [0, 1, 4] {
            let config = |id, nodes| strong_config(id, nodes).purge_interval(MILLISECOND).unwrap();
            let count = |id: NodeId| if id.0 >= first_holder { 10_000 } else { 0 };
            let disk = |id| log(NodeId(4), iter::repeat_n(None, count(id)));
            let mut links = start::<strong::Store>(shape, 5, config, disk);

            let time = links.time_until(60 * SECOND, |links| is_empty(links));
            println!("{shape}, from node {first_holder}: {time:?}, {} bytes", links.sent_bytes());
            links.run_for(5 * SECOND);
            assert!(is_empty(&links) && traffic(&mut links, 5 * SECOND) == 0);
        }
    }
}

#[test]
fn eventual_store_purges_at_any_interval() {
    let mut versions = Versions::new(5).unwrap();
    versions.put(1, &Default::default(), value(1)).unwrap();
    versions.delete(&versions.context().clone()).unwrap();
    let item = |number| KeyVersions { key: key(number), versions: versions.clone() };
    let record = eventual::Record::Changed((0..10_000).map(item).collect());

    for shape in Shape::matrix() {
        for latency in [1, 50, 1_000].map(|millis| millis * MILLISECOND) {
            let shape = Shape { latency, ..shape };
            let config =
                |id, nodes| eventual_config(id, nodes).purge_interval(MILLISECOND).unwrap();
            let mut links = start(shape, 5, config, |_| vec![record.clone()]);
            let has_keys = |links: &mut Network<EventualStore>| {
                ids(5).any(|id| links.running(id).unwrap().keys_len() > 0)
            };

            println!("{shape:?}: {} bytes", traffic(&mut links, 60 * SECOND));
            assert_eq!(links.time_until(10 * SECOND, has_keys), None);
        }
    }
}
