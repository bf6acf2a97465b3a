//! Arrival times on each kind of link.

use std::convert::Infallible;

use transport::{Context, Input, Process, Stored};

use super::*;

/// Sends a message to the requested node, and emits the millisecond of each arrival.
struct Probe;

impl Process for Probe {
    type Message = ();
    type Record = ();
    type Request = NodeId;
    type Event = u128;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(target) => cx.send(target, ()),
            Input::Message { .. } => cx.emit(cx.now().since(Time::ZERO).as_millis()),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Probe {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self)
    }
}

/// Three nodes, between which a transmission takes 10 ms.
fn links(sharing: Sharing) -> Network<Probe> {
    let cluster = Cluster::new((0..3).map(NodeId), |_| ()).start().unwrap();
    Network::on_links(cluster, Shape::new(sharing, 8), |()| 10_000)
}

fn send(links: &mut Network<Probe>, routes: &[(u32, u32)]) {
    for &(source, target) in routes {
        links.request(NodeId(source), NodeId(target)).unwrap();
    }
}

fn arrivals(links: &mut Network<Probe>) -> Vec<u128> {
    links.run_for(Duration::from_secs(1));
    (0..3).flat_map(|id| links.take_events(NodeId(id))).collect()
}

#[test]
fn messages_wait_only_for_their_link() {
    for (sharing, expected) in [
        (Sharing::Separate, [11, 21, 11, 11]),
        (Sharing::Sender, [11, 21, 11, 31]),
        (Sharing::Receiver, [11, 21, 11, 21]),
        (Sharing::All, [11, 21, 31, 41]),
    ] {
        let mut links = links(sharing);
        send(&mut links, &[(0, 1), (0, 1), (0, 2), (1, 2)]);
        assert_eq!(arrivals(&mut links), expected, "{sharing:?}");
    }
}

#[test]
fn new_rate_applies_to_queued_bytes() {
    let mut links = links(Sharing::All);
    send(&mut links, &[(0, 1), (0, 1)]);
    links.run_for(Duration::from_millis(5));
    links.set_rate(4);
    assert_eq!(arrivals(&mut links), [16, 36]);
}

#[test]
fn stopped_node_frees_the_link() {
    let mut links = links(Sharing::All);
    send(&mut links, &[(0, 1), (1, 0), (1, 2)]);
    links.run_for(Duration::from_millis(5));
    links.stop(NodeId(0));
    assert_eq!(links.queued_bytes(), 10_000);
    assert_eq!(arrivals(&mut links), [16]);
}

#[test]
fn lost_messages_count_as_sent() {
    let mut links = links(Sharing::All);
    links.drop_if(|envelope| envelope.target == NodeId(1));
    links.cut(NodeId(0), NodeId(2));
    send(&mut links, &[(0, 1), (0, 2), (1, 2)]);
    assert_eq!(arrivals(&mut links), [21]);
    assert_eq!(links.sent_bytes(), 30_000);
}
