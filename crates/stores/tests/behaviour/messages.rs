//! Probes and the other auxiliary messages: their replies, their descriptions, and the forms in
//! which snapshots of earlier releases hold them.

use std::fmt::Debug;
use std::time::Duration;

use stores::crdt::Counter;
use stores::eventual::typed::{self, CrdtStore};
use stores::eventual::{self, Content, EventualStore, Part, Span};
use stores::quorum::QuorumSystem;
use stores::registers::{self, OperationName};
use stores::{partial, strong};
use transport::cluster::Cluster;
use transport::{Bytes, Describe, NodeId, Recover, RequestId, Time};

use crate::registers::version;

const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];
const ID: RequestId = RequestId(1);
const SENT_AT: Time = Time::from_nanos(300);

fn strong_cluster() -> Cluster<strong::Store> {
    let config = |id| {
        let config = strong::Config::new(id, QuorumSystem::majority(NODES).unwrap()).unwrap();
        config.purge_interval(Duration::from_secs(1)).unwrap()
    };
    Cluster::new(NODES, config).start().unwrap()
}

fn partial_cluster() -> Cluster<partial::Store> {
    Cluster::new(NODES, |id| partial::Config::new(id, NODES, 2, 2).unwrap()).start().unwrap()
}

fn eventual_cluster() -> Cluster<EventualStore> {
    Cluster::new(NODES, |id| eventual::Config::new(id, NODES).unwrap()).start().unwrap()
}

fn put(key: impl Into<Bytes>) -> eventual::Request {
    let context = eventual::CausalContext::default();
    eventual::Request::Put { id: ID, key: key.into(), value: "a".into(), context }
}

/// Node 0 gets `write`, which makes it log a record, and then the probe.
fn assert_reply_waits_for_disk<P: Recover<Message: Debug + PartialEq, Record: Clone>>(
    mut cluster: Cluster<P>,
    write: impl FnOnce(&mut Cluster<P>),
    probe: P::Message,
    reply: &P::Message,
) {
    cluster.sync_at_once(false);
    write(&mut cluster);
    assert_eq!(cluster.inject(NODES[0], NODES[1], probe).unwrap(), []);

    cluster.sync(NODES[0]).unwrap();
    let sent = cluster.take(NODES[0], NODES[1]);
    assert_eq!(sent.len(), 2, "{sent:?}");
    assert_eq!(sent[1], *reply);
}

/// A reply that overtook an earlier message would make that message look lost.
#[test]
fn probe_reply_follows_messages_that_wait_for_disk() {
    let operation = OperationName { incarnation: 1, number: 0 };

    let update =
        strong::Message::Update { operation, key: "x".into(), version: version(1, 1, b"a") };
    assert_reply_waits_for_disk(
        strong_cluster(),
        |cluster| assert_eq!(cluster.inject(NODES[0], NODES[1], update).unwrap(), []),
        strong::Message::Probe { sent_at: SENT_AT },
        &strong::Message::ProbeReply { sent_at: SENT_AT },
    );

    let write =
        partial::Message::Write { operation, key: "x".into(), version: version(1, 1, b"a") };
    assert_reply_waits_for_disk(
        partial_cluster(),
        |cluster| assert_eq!(cluster.inject(NODES[0], NODES[1], write).unwrap(), []),
        partial::Message::Probe { sent_at: SENT_AT },
        &partial::Message::ProbeReply { sent_at: SENT_AT },
    );

    let write = |cluster: &mut Cluster<EventualStore>| cluster.request(NODES[0], put("x")).unwrap();
    assert_reply_waits_for_disk(
        eventual_cluster(),
        write,
        eventual::Message::Probe { number: 7, fetched_key: None },
        &eventual::Message::ProbeReply { number: 7 },
    );
    assert_reply_waits_for_disk(
        eventual_cluster(),
        write,
        eventual::Message::TimedProbe { sent_at: SENT_AT },
        &eventual::Message::TimedProbeReply { sent_at: SENT_AT },
    );
}

#[test]
fn descriptions_name_auxiliary_messages() {
    let version = version(5, 1, b"a");
    let strong = [
        (
            strong::Message::WriteBack { purge: 9, key: "x".into(), version },
            "writeback x = a at 5@n1",
        ),
        (strong::Message::PurgeEndRequest { purge: 9 }, "purge-ask 9: has it ended?"),
        (strong::Message::Probe { sent_at: SENT_AT }, "probe"),
        (strong::Message::ProbeReply { sent_at: SENT_AT }, "probe-ack"),
    ];
    for (message, text) in strong {
        assert_eq!(strong::Store::message(&message), text);
    }

    let fetched_key = Some("x".into());
    let eventual = [
        (eventual::Message::PageFollows { bytes: 20_000 }, "announce  a page of 20000 bytes"),
        (eventual::Message::Probe { number: 7, fetched_key: None }, "probe     7"),
        (eventual::Message::Probe { number: 7, fetched_key }, "probe     7, after a fetch of x"),
        (eventual::Message::ProbeReply { number: 7 }, "probe-ack 7"),
        (eventual::Message::TimedProbe { sent_at: SENT_AT }, "probe     of the round-trip time"),
        (
            eventual::Message::TimedProbeReply { sent_at: SENT_AT },
            "probe-ack of the round-trip time",
        ),
    ];
    for (message, text) in eventual {
        assert_eq!(EventualStore::message(&message), text);
        assert_eq!(CrdtStore::<Counter>::message(&typed::Message::Store(message)), text);
    }
}

/// Delivers a message and its responses while node 1 has a read pending, whose requests are lost.
fn deliver_during_read<P>(cluster: &mut Cluster<P>, message: P::Message)
where
    P: Recover<Request = registers::Request, Event = registers::Event, Record: Clone>,
{
    cluster.request(NODES[1], registers::Request::Read { id: ID, key: "y".into() }).unwrap();
    cluster.wire.clear();

    let responses = cluster.inject(NODES[0], NODES[1], message).unwrap();
    assert_eq!(responses.len(), 1);
    for response in responses {
        assert!(cluster.inject(NODES[1], NODES[0], response).unwrap().is_empty());
    }
    assert_eq!(cluster.events(NODES[1]), [], "the response belongs to no operation");
}

/// Up to release 0.1.7, probes and write-backs were requests of incarnation 0.
#[test]
fn stored_register_probes_and_write_backs_complete_no_operation() {
    let operation = OperationName { incarnation: 0, number: 0 };
    let wanted = strong::Wanted::Timestamp;
    let probe = strong::Message::Query { operation, key: Bytes::default(), wanted };
    deliver_during_read(&mut strong_cluster(), probe);

    let probe = partial::Message::Read { operation, key: Bytes::default() };
    deliver_during_read(&mut partial_cluster(), probe);

    let mut cluster = strong_cluster();
    let newer = version(5, 1, b"a");
    let write_back = strong::Message::Update { operation, key: "x".into(), version: newer.clone() };
    deliver_during_read(&mut cluster, write_back);
    assert_eq!(cluster.running(NODES[0]).unwrap().version(b"x"), Some(&newer));
}

/// Up to release 0.1.7, a probe and its reply were comparisons of the range of this key.
const PROBE_KEY: &[u8] = b"\xff\0probe\0\0\0\0\0\0\0\x07";

fn compare_probe_key(content: Content) -> eventual::Message {
    let span = Span { from: PROBE_KEY.into(), to: Some([PROBE_KEY, &[0]].concat().into()) };
    eventual::Message::Compare { parts: vec![Part { span, content }] }
}

#[test]
fn stored_probes_announcements_and_offers_change_nothing() {
    let messages = [
        typed::Message::Store(compare_probe_key(Content::Sum(1))),
        typed::Message::Store(compare_probe_key(Content::Keys(vec![]))),
        typed::Message::Store(eventual::Message::Versions {
            items: vec![],
            is_answer_wanted: false,
        }),
        typed::Message::Fetch { key: "offer 1".into(), missing: vec![] },
    ];
    for message in messages {
        let config = |id| typed::Config::new(id, NODES).unwrap();
        let mut cluster = Cluster::<CrdtStore<Counter>>::new(NODES, config).start().unwrap();
        cluster.step(NODES[0], transport::Input::Message { from: NODES[1], message }).unwrap();
        cluster.settle().unwrap();

        for node in NODES {
            assert!(cluster.nodes()[&node].disk().durable().is_empty());
            assert!(cluster.events(node).is_empty());
            assert_eq!(cluster.running(node).unwrap().store().messages_refused(), 0);
        }
    }
}

#[test]
fn no_key_is_reserved_for_probes() {
    let mut cluster = eventual_cluster();
    cluster.request(NODES[0], put(PROBE_KEY)).unwrap();
    cluster.wire.clear();

    let message = compare_probe_key(Content::Keys(vec![]));
    cluster.step(NODES[0], transport::Input::Message { from: NODES[1], message }).unwrap();
    cluster.settle().unwrap();
    assert!(cluster.running(NODES[1]).unwrap().versions(PROBE_KEY).is_some());
}
