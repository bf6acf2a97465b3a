//! The in-memory transport: bounded queues, no loss, and clean disconnection.

use std::num::NonZeroUsize;
use std::thread;
use std::time::Duration;

use transport::network::{
    AlreadyConnected, ChannelEndpoint, ChannelNetwork, Envelope, ReceiveError, SendError,
};
use transport::{NodeId, Transport};

fn network(nodes: u32, capacity: usize) -> Vec<ChannelEndpoint<u64>> {
    let capacity = NonZeroUsize::new(capacity).expect("not zero");
    ChannelEndpoint::network((1..=nodes).map(NodeId), capacity)
}

const fn envelope(source: u32, target: u32, message: u64) -> Envelope<u64> {
    Envelope { source: NodeId(source), target: NodeId(target), message }
}

#[test]
fn full_queue_returns_envelope_for_retry() {
    let mut nodes = network(2, 2);
    assert_eq!(nodes[0].send(envelope(1, 2, 10)), Ok(()));
    assert_eq!(nodes[0].send(envelope(1, 2, 11)), Ok(()));
    let rejected = nodes[0].send(envelope(1, 2, 12)).expect_err("queue is full");
    assert_eq!(rejected, SendError::Full(envelope(1, 2, 12)));

    assert_eq!(nodes[1].try_receive(), Ok(Some(envelope(1, 2, 10))));
    assert_eq!(nodes[0].send(rejected.into_inner()), Ok(()));
    assert_eq!(nodes[1].try_receive(), Ok(Some(envelope(1, 2, 11))));
    assert_eq!(nodes[1].try_receive(), Ok(Some(envelope(1, 2, 12))));
    assert_eq!(nodes[1].try_receive(), Ok(None));
}

#[test]
fn invalid_target_or_source_returns_envelope() {
    let mut nodes = network(2, 1);
    let unknown = envelope(1, 3, 0);
    assert_eq!(nodes[0].send(unknown.clone()), Err(SendError::UnknownTarget(unknown)));
    let foreign = envelope(2, 1, 0);
    assert_eq!(nodes[0].send(foreign.clone()), Err(SendError::ForeignSource(foreign)));
}

#[test]
fn messages_sent_before_disconnect_are_delivered() {
    let mut nodes = network(3, 4);
    let mut third = nodes.remove(2);
    third.send(envelope(3, 1, 7)).expect("queue has capacity");
    drop(third);

    let (first, second) = nodes.split_at_mut(1);
    let undeliverable = envelope(1, 3, 8);
    assert_eq!(first[0].send(undeliverable.clone()), Err(SendError::Disconnected(undeliverable)));
    assert_eq!(first[0].try_receive(), Ok(Some(envelope(3, 1, 7))));
    assert_eq!(first[0].try_receive(), Ok(None), "node 2 is still connected");
    assert_eq!(second[0].try_receive(), Ok(None));
}

#[test]
fn inbox_drains_before_disconnect_is_reported() {
    let mut nodes = network(3, 4);
    let mut last = nodes.remove(0);
    for (node, source) in nodes.iter_mut().zip(2..) {
        node.send(envelope(source, 1, source.into())).expect("queue has capacity");
    }
    last.send(envelope(1, 1, 1)).expect("queue has capacity");
    drop(nodes);

    let mut messages = Vec::new();
    let end = loop {
        match last.try_receive() {
            Ok(Some(envelope)) => messages.push(envelope.message),
            end => break end,
        }
    };
    messages.sort_unstable();
    assert_eq!((messages, end), (vec![1, 2, 3], Err(ReceiveError::Disconnected)));
    assert_eq!(last.receive_timeout(Duration::MAX), Err(ReceiveError::Disconnected));
}

#[test]
fn messages_to_self_are_bounded_and_fair() {
    let mut nodes = network(2, 3);
    for message in 0..3 {
        nodes[0].send(envelope(1, 1, message)).expect("queue has capacity");
        nodes[1].send(envelope(2, 1, 10 + message)).expect("queue has capacity");
    }

    let rejected = nodes[0].send(envelope(1, 1, 9));
    assert_eq!(rejected, Err(SendError::Full(envelope(1, 1, 9))));
    let mut messages = Vec::new();
    while let Ok(Some(envelope)) = nodes[0].try_receive() {
        messages.push(envelope.message);
    }
    assert_eq!(messages, [0, 10, 1, 11, 2, 12]);
}

#[test]
fn network_deduplicates_and_sorts_nodes() {
    let ids = [NodeId(9), NodeId(1), NodeId(9)];
    let nodes = ChannelEndpoint::<()>::network(ids, NonZeroUsize::MIN);
    let node_ids: Vec<NodeId> = nodes.iter().map(ChannelEndpoint::node).collect();
    assert_eq!(node_ids, [NodeId(1), NodeId(9)]);
    assert!(nodes[0].peers().eq([NodeId(9)]));
}

#[test]
fn receive_unblocks_on_message_and_disconnect() {
    let mut nodes = network(2, 1);
    let mut sender = nodes.remove(0);
    let mut receiver = nodes.remove(0);
    assert_eq!(receiver.receive_timeout(Duration::from_millis(1)), Ok(None));

    let waiting = thread::spawn(move || {
        let first = receiver.receive_timeout(Duration::from_secs(20));
        (first, receiver.receive_timeout(Duration::from_secs(20)))
    });
    sender.send(envelope(1, 2, 5)).expect("queue has capacity");
    drop(sender);
    let expected = (Ok(Some(envelope(1, 2, 5))), Err(ReceiveError::Disconnected));
    assert_eq!(waiting.join().expect("no panic"), expected);
}

#[test]
fn concurrent_senders_deliver_once_in_order() {
    const COUNT: u64 = 10_000;
    let mut nodes = network(3, 2);
    let mut receiver = nodes.pop().expect("three nodes");
    let senders: Vec<_> = nodes
        .into_iter()
        .map(|mut node| {
            thread::spawn(move || {
                let source = node.node().0;
                for message in 0..COUNT {
                    let mut envelope = envelope(source, 3, message);
                    while let Err(rejected) = node.send(envelope) {
                        assert!(matches!(rejected, SendError::Full(_)));
                        envelope = rejected.into_inner();
                        thread::yield_now();
                    }
                }
            })
        })
        .collect();

    let mut next = [0, 0];
    while let Ok(received) = receiver.receive_timeout(Duration::from_secs(20)) {
        let envelope = received.expect("within 20 seconds");
        let next = &mut next[usize::from(envelope.source == NodeId(2))];
        assert_eq!(envelope.message, *next);
        *next += 1;
    }
    assert_eq!(next, [COUNT, COUNT]);

    for sender in senders {
        sender.join().expect("no panic");
    }
}

#[test]
fn waker_interrupts_current_or_next_wait() {
    for size in [1, 2] {
        let mut nodes = network(size, 1);
        let waker = nodes[0].waker();
        waker.wake_by_ref();
        nodes[0].waker().wake();
        assert_eq!(nodes[0].receive_timeout(Duration::MAX), Ok(None));
        assert!(blocks(&mut nodes[0]), "two wake-ups coalesce");

        thread::scope(|scope| {
            scope.spawn(|| {
                thread::sleep(Duration::from_millis(10));
                waker.wake_by_ref();
            });
            assert_eq!(nodes[0].receive_timeout(Duration::MAX), Ok(None));
        });
    }
}

#[test]
fn message_unblocks_endpoint_with_waker() {
    let mut nodes = network(2, 1);
    let (mut two, mut one) = (nodes.remove(1), nodes.remove(0));
    let _waker = one.waker();
    let sender = thread::spawn(move || {
        thread::sleep(Duration::from_millis(10));
        two.send(envelope(2, 1, 7))
    });
    assert_eq!(one.receive_timeout(Duration::MAX), Ok(Some(envelope(2, 1, 7))));
    assert_eq!(sender.join().expect("no panic"), Ok(()));
    assert!(blocks(&mut one), "the waker keeps it connected");
}

#[test]
fn pending_wake_up_precedes_disconnect() {
    let mut alone = network(1, 1).remove(0);
    alone.waker().wake();
    drop(alone.waker());
    assert_eq!(alone.receive_timeout(Duration::MAX), Ok(None));
    assert_eq!(alone.receive_timeout(Duration::MAX), Err(ReceiveError::Disconnected));
}

#[test]
fn dropped_waker_causes_no_busy_loop() {
    let mut nodes = network(2, 1);
    drop(nodes[0].waker());
    assert_eq!(nodes[0].receive_timeout(Duration::MAX), Ok(None));
    assert!(blocks(&mut nodes[0]));
}

#[test]
fn added_node_reaches_waiting_peer() {
    let mut network = ChannelNetwork::new(NonZeroUsize::MIN);
    let mut one = network.connect(NodeId(1)).unwrap();
    assert!(blocks(&mut one), "a peer may still connect");

    let echo = thread::spawn(move || {
        let received = one.receive_timeout(Duration::from_secs(20)).unwrap().unwrap();
        one.send(envelope(1, 2, received.message + 1))
    });
    let mut two = network.connect(NodeId(2)).unwrap();
    two.send(envelope(2, 1, 7)).unwrap();
    assert_eq!(echo.join().expect("no panic"), Ok(()));
    assert_eq!(two.try_receive(), Ok(Some(envelope(1, 2, 8))));

    assert_eq!(two.try_receive(), Ok(None));
    drop(network);
    assert_eq!(two.try_receive(), Err(ReceiveError::Disconnected));
}

#[test]
fn reconnected_node_gets_only_new_messages() {
    let mut network = ChannelNetwork::new(NonZeroUsize::MIN);
    let [mut one, two] = [1, 2].map(|id| network.connect(NodeId(id)).unwrap());
    one.send(envelope(1, 2, 10)).unwrap();
    drop(two);
    assert_eq!(one.send(envelope(1, 2, 11)), Err(SendError::Disconnected(envelope(1, 2, 11))));

    // Node 3 is added while node 2 is down.
    let three = network.connect(NodeId(3)).unwrap();
    let mut two = network.connect(NodeId(2)).unwrap();
    assert!(two.peers().eq([NodeId(1), NodeId(3)]));
    for mut peer in [one, three] {
        let id = peer.node().0;
        peer.send(envelope(id, 2, 12)).unwrap();
        assert_eq!(two.try_receive(), Ok(Some(envelope(id, 2, 12))));
        two.send(envelope(2, id, 13)).unwrap();
        assert_eq!(peer.try_receive(), Ok(Some(envelope(2, id, 13))));
    }
}

#[test]
fn node_cannot_have_two_endpoints() {
    let mut network = ChannelNetwork::new(NonZeroUsize::MIN);
    let [mut one, mut two] = [1, 2].map(|id| network.connect(NodeId(id)).unwrap());
    assert_eq!(network.connect(NodeId(2)).err(), Some(AlreadyConnected { node: NodeId(2) }));

    one.send(envelope(1, 2, 7)).unwrap();
    assert_eq!(two.try_receive(), Ok(Some(envelope(1, 2, 7))));
}

/// Whether `receive_timeout` blocks for its full timeout.
fn blocks(endpoint: &mut ChannelEndpoint<u64>) -> bool {
    let (start, timeout) = (std::time::Instant::now(), Duration::from_millis(20));
    endpoint.receive_timeout(timeout) == Ok(None) && start.elapsed() >= timeout
}
