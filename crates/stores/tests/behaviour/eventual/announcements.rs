//! Announcements of large pages, for which a replica waits before it turns to another peer.

use std::time::Duration;

use stores::eventual::{
    CausalContext, Config, Content, EventualStore, Message, Part, Request, Span,
};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId, Time};

const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];
/// The time of one byte on the slowest supported link.
const BYTE_TIME: Duration = Duration::from_micros(16);
/// More than the partner's timeout and the longest wait of the exchange timer together.
const SLACK: Duration = Duration::from_secs(3);

fn config(id: NodeId) -> Config {
    Config::new(id, NODES).unwrap()
}

fn compare_all(content: Content) -> Message {
    Message::Compare { parts: vec![Part { span: Span::all(), content }] }
}

/// The response of a replica with one value of this size to a peer that has no keys.
fn repair_of(value_bytes: usize) -> Vec<Message> {
    let mut cluster = Cluster::<EventualStore>::new(NODES, config).start().unwrap();
    let value = vec![0; value_bytes].into();
    let context = CausalContext::default();
    let put = Request::Put { id: RequestId(1), key: "x".into(), value, context };
    cluster.request(NODES[0], put).unwrap();

    // By then, the write no longer counts as in flight.
    cluster.advance(Duration::from_secs(60));
    cluster.inject(NODES[0], NODES[1], compare_all(Content::Keys(vec![]))).unwrap()
}

#[test]
fn only_large_page_is_announced_with_its_size() {
    assert!(matches!(repair_of(1_000)[..], [Message::Versions { .. }]));
    assert!(matches!(
        repair_of(60_000)[..],
        [Message::PageFollows { bytes: 60_000..60_100 }, Message::Versions { .. }]
    ));
}

/// The time until a replica opens another exchange, if its partner sends these messages and then
/// falls silent.
fn wait_after(messages: impl IntoIterator<Item = Message>) -> Duration {
    let mut cluster = Cluster::<EventualStore>::new(NODES, config).start().unwrap();
    cluster.inject(NODES[0], NODES[1], compare_all(Content::Sum(7))).unwrap();
    for message in messages {
        cluster.inject(NODES[0], NODES[1], message).unwrap();
    }

    for _ in 0..10_000 {
        cluster.wake(NODES[0]).unwrap();
        if !cluster.wire.is_empty() {
            return cluster.now().since(Time::ZERO);
        }
    }
    panic!("the replica still waits for its partner");
}

#[test]
fn announced_page_is_awaited_despite_probes() {
    assert!(wait_after([]) < SLACK);

    let wait = wait_after([
        Message::PageFollows { bytes: 500_000 },
        Message::Probe { number: 0, fetched_key: None },
        Message::ProbeReply { number: 0 },
        Message::TimedProbe { sent_at: Time::ZERO },
        Message::TimedProbeReply { sent_at: Time::ZERO },
    ]);
    let transmission = 500_000 * BYTE_TIME;
    assert!((transmission..transmission + SLACK).contains(&wait), "{wait:?}");
}

#[test]
fn impossible_size_is_awaited_like_largest_message() {
    let wait = wait_after([Message::PageFollows { bytes: u64::MAX }]);
    let transmission = config(NODES[0]).frame_bytes_max() as u32 * BYTE_TIME;
    assert!((transmission..transmission + SLACK).contains(&wait), "{wait:?}");
}
