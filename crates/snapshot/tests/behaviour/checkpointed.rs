//! `Checkpointed`: restores, restarts, checkpoint IDs and topologies.

use std::time::Duration;

use snapshot::bank::{Bank, Transfer, total};
use snapshot::trace::{Clocked, Traced, TracedConfig};
use snapshot::verify::verify_cut;
use snapshot::{
    AbortReason, Checkpointed, Cloned, SnapshotError, SnapshotEvent, SnapshotRequest, Topology,
};
use transport::cluster::Cluster;
use transport::{Driver, Effect, NodeId, Recover, RequestId, Time};

use crate::tally::{A, B, C, NODES, Snapshot, TAKE, Tally, burst, missing, result, take, warnings};

type Node = Checkpointed<Tally>;

fn mesh() -> Topology {
    Topology::all_pairs(NODES)
}

fn config(node: NodeId, origin: Option<&Snapshot>) -> <Node as Recover>::Config {
    match origin {
        Some(checkpoint) => mesh().restore(node, checkpoint, |it| (it.clone(), vec![])).unwrap(),
        None => mesh().fresh(node, Tally::default()),
    }
}

fn start(origin: Option<&Snapshot>) -> Cluster<Node> {
    Cluster::new(NODES, |node| config(node, origin)).start().unwrap()
}

/// A checkpoint with five messages in transit from `A` to `B`.
fn checkpoint() -> Snapshot {
    let mut cluster = start(None);
    cluster.request(A, burst(B, 5)).unwrap();
    let checkpoint = take(&mut cluster, B).unwrap();
    assert_eq!(checkpoint.channel(A, B).len(), 5);
    checkpoint
}

fn restart(cluster: &mut Cluster<Node>, nodes: &[NodeId], loses_disk: bool) {
    for &node in nodes {
        cluster.crash(node, 0).unwrap();
        if loses_disk {
            cluster.replace_disk(node, []).unwrap();
        }
    }
    nodes.iter().for_each(|&node| cluster.restart(node).unwrap());
    cluster.run(Duration::from_secs(1)).unwrap();
}

#[test]
fn restore_continues_at_the_cut_with_higher_ids() {
    let mut latest = checkpoint();
    for _ in 0..3 {
        let mut cluster = start(Some(&latest));
        assert_eq!(cluster.running(B).unwrap().process().received, latest.states[&A].sent);

        cluster.request(A, burst(B, 2)).unwrap();
        let next = take(&mut cluster, B).unwrap();
        assert!(next.id > latest.id && missing(&next) == 0, "{next:?}");
        latest = next;
    }
}

#[test]
fn two_restores_of_one_checkpoint_use_different_ids() {
    let checkpoint = checkpoint();
    let ids = [1, 2].map(|seed| {
        let cluster = Cluster::<Node>::new(NODES, |node| config(node, Some(&checkpoint)));
        take(&mut cluster.with_seed(seed).start().unwrap(), B).unwrap().id
    });
    assert_ne!(ids[0], ids[1]);
}

#[test]
fn restart_after_any_message_aborts_until_a_restore() {
    let cases = [(&[A][..], false), (&[B], false), (&NODES, false), (&[A], true), (&[B], true)];
    for (nodes, loses_disk) in cases {
        let mut cluster = start(None);
        cluster.request(A, burst(B, 1)).unwrap();
        let good = take(&mut cluster, C).unwrap();

        restart(&mut cluster, nodes, loses_disk);
        for _ in 0..2 {
            let reason = take(&mut cluster, C).unwrap_err();
            assert!(matches!(&reason, AbortReason::LossAtRestart { node } if nodes.contains(node)));
        }
        assert!(take(&mut start(Some(&good)), C).is_ok());
    }
}

/// No peer knows of the message, so only the log of its sender, or of its receiver, shows the loss.
#[test]
fn log_remembers_that_a_node_has_used_a_channel() {
    let mut cluster = start(None);
    cluster.request(A, burst(B, 1)).unwrap();
    cluster.wire.clear();
    restart(&mut cluster, &[A], false);
    assert_eq!(take(&mut cluster, C), Err(AbortReason::LossAtRestart { node: A }));

    let mut cluster = start(None);
    cluster.request(A, burst(B, 1)).unwrap();
    cluster.settle().unwrap();
    cluster.crash(B, 0).unwrap();
    restart(&mut cluster, &[A], true);
    cluster.restart(B).unwrap();
    assert_eq!(take(&mut cluster, C), Err(AbortReason::LossAtRestart { node: B }));
}

/// `B` learns of the restart only after it has recorded the messages of the earlier incarnation.
#[test]
fn restart_that_shows_during_a_recording_aborts_it() {
    let topology = Topology::from_edges([(A, B), (C, B)]);
    let config = |node| topology.fresh(node, Tally::default());
    let mut cluster = Cluster::<Node>::new(NODES, config).start().unwrap();
    cluster.request(A, burst(B, 5)).unwrap();
    cluster.settle().unwrap();

    cluster.cut(A, B);
    restart(&mut cluster, &[A], true);
    cluster.request(C, TAKE).unwrap();
    cluster.settle().unwrap();
    cluster.heal();
    assert_eq!(result(&mut cluster, C), Err(AbortReason::LossAtRestart { node: A }));
}

#[test]
fn stage_passes_on_more_recorded_messages_than_a_queue_holds() {
    let mut checkpoint = checkpoint();
    checkpoint.states.get_mut(&B).unwrap().next = Some(C);
    checkpoint.channels.insert((A, B), vec![1_000; 70_000]);
    let cluster = start(Some(&checkpoint));
    assert_eq!(cluster.running(B).unwrap().unacknowledged_len(C), 70_000);
}

/// The process has not persisted the effects of the recorded messages.
#[test]
fn restart_after_a_replay_is_a_loss() {
    let mut cluster = start(Some(&checkpoint()));
    restart(&mut cluster, &[B], false);
    assert_eq!(take(&mut cluster, C), Err(AbortReason::LossAtRestart { node: B }));
}

#[test]
fn restart_that_cannot_have_lost_a_message_aborts_nothing() {
    for loses_disk in [false, true] {
        let mut cluster = start(None);
        cluster.request(A, burst(B, 1)).unwrap();
        take(&mut cluster, C).unwrap();
        restart(&mut cluster, &[C], loses_disk);
        assert_eq!(missing(&take(&mut cluster, C).unwrap()), 0);
    }
}

/// `B` passes the recorded messages on, but crashes before any has left.
#[test]
fn interrupted_restore_is_repeated_without_a_loss() {
    let mut checkpoint = checkpoint();
    checkpoint.states.get_mut(&B).unwrap().next = Some(C);
    for kept in 0..4 {
        let mut cluster = Cluster::<Node>::new(NODES, |node| config(node, Some(&checkpoint)));
        cluster.sync_at_once(false);
        let mut cluster = cluster.start().unwrap();
        cluster.crash(B, kept).unwrap();

        cluster.sync_at_once(true);
        [A, C].into_iter().for_each(|node| cluster.sync(node).unwrap());
        cluster.restart(B).unwrap();
        cluster.settle().unwrap();
        let next = take(&mut cluster, A).unwrap();
        assert_eq!((next.states[&C].received, missing(&next)), (5, 0));
    }
}

#[test]
fn process_that_tolerates_loss_takes_checkpoints_after_a_restart() {
    let config = |node| {
        let mut config = config(node, None);
        config.snapshots.tolerates_loss = true;
        config
    };
    let mut cluster = Cluster::<Node>::new(NODES, config).start().unwrap();
    cluster.request(A, burst(B, 1)).unwrap();
    cluster.settle().unwrap();
    restart(&mut cluster, &[B], false);
    assert!(take(&mut cluster, C).is_ok());
}

/// Both clusters have the same seed, and so make the same random choices. The old incarnations are
/// the higher ones in one of the two orders.
#[test]
fn frames_of_a_run_from_another_checkpoint_are_ignored() {
    let checkpoint = take(&mut start(None), A).unwrap();
    for [before, after] in [[None, Some(&checkpoint)], [Some(&checkpoint), None]] {
        let mut old = start(before);
        let mut frames = old.wire.clone();
        old.settle().unwrap();
        old.request(A, burst(B, 3)).unwrap();
        frames.extend(old.wire.clone());

        let mut cluster = start(after);
        cluster.request(A, burst(B, 1)).unwrap();
        frames.iter().for_each(|frame| cluster.wire.push_front(frame.clone()));
        take(&mut cluster, A).unwrap();

        cluster.wire.extend(frames);
        let next = take(&mut cluster, A).unwrap();
        assert_eq!((next.states[&B].received, missing(&next)), (1, 0));
    }
}

#[test]
fn nodes_of_different_checkpoints_take_no_checkpoint_together() {
    let checkpoint = checkpoint();
    let config = |node| config(node, (node != A).then_some(&checkpoint));
    let mut cluster = Cluster::<Node>::new(NODES, config).start().unwrap();
    let hello = cluster.take(B, A).remove(0);
    assert!(matches!(take(&mut cluster, B), Err(AbortReason::Timeout { .. })));

    let mut driver = Driver::<Node>::recover(A, &config(A), vec![], 1).unwrap();
    driver.receive(B, hello.clone(), Time::ZERO);
    driver.receive(B, hello, Time::ZERO);
    assert_eq!(warnings(&mut driver), ["other-checkpoint"]);
}

#[test]
fn log_of_another_run_is_rejected() {
    let checkpoint = checkpoint();
    let log = start(None).nodes()[&A].disk().durable().to_vec();
    let error = Node::recover(&config(A, Some(&checkpoint)), log).unwrap_err();
    assert_eq!(error, SnapshotError::UsedLog { found: None, expected: Some(checkpoint.id) });
    assert!(error.to_string().contains("use an empty log"), "{error}");
}

#[test]
fn restore_on_other_members_is_rejected() {
    let smaller = Topology::all_pairs([A, B]);
    let config = smaller.restore::<Tally, Cloned, _>(A, &checkpoint(), |it| (it.clone(), vec![]));
    assert_eq!(
        config.unwrap_err().to_string(),
        "the members differ from the snapshot: missing [n2], unknown []"
    );
}

#[test]
fn any_node_of_any_topology_initiates() {
    for edges in [[(A, B), (B, C)], [(A, C), (B, C)], [(A, B), (C, C)]] {
        let topology = Topology::from_edges(edges);
        let config = |node| topology.fresh(node, Tally::default());
        let mut cluster = Cluster::<Node>::new(NODES, config).start().unwrap();
        for initiator in NODES {
            for (from, to) in edges {
                cluster.request(from, burst(to, 2)).unwrap();
            }
            let snapshot = take(&mut cluster, initiator).unwrap();
            assert_eq!(missing(&snapshot), 0);
            assert!(snapshot.channels.keys().eq(&edges), "{snapshot:?}");
        }
    }
}

#[test]
fn overflow_and_restart_cause_warnings() {
    let mut driver = Driver::<Node>::recover(A, &config(A, None), vec![], 1).unwrap();
    driver.request(burst(B, 70_000), Time::ZERO).unwrap();
    assert_eq!(warnings(&mut driver), ["messages-lost"]);

    let mut log = Vec::new();
    while let Some(effect) = driver.next_effect().unwrap() {
        if let Effect::Persist { token, record } | Effect::Checkpoint { token, record, .. } = effect
        {
            log.push(transport::Stored { token, record });
        }
    }
    let mut driver = Driver::<Node>::recover(A, &config(A, None), log, 1).unwrap();
    driver.request(TAKE, Time::ZERO).unwrap();
    assert_eq!(warnings(&mut driver), ["loss-at-restart"]);
}

#[test]
fn traced_checkpoint_restores_its_clocks() {
    type Node = Checkpointed<Traced<Bank>, Clocked<Cloned>>;
    let traced = |node, balance| TracedConfig::new(node, NODES, balance);
    let take = |cluster: &mut Cluster<Node>| {
        cluster.request(B, SnapshotRequest::Take { id: RequestId(0) }).unwrap();
        cluster.settle().unwrap();
        let [SnapshotEvent::Taken { snapshot, .. }] = cluster.events(B) else { panic!("aborted") };
        snapshot.clone()
    };

    let fresh = |node| mesh().fresh(node, traced(node, 100));
    let mut cluster = Cluster::<Node>::new(NODES, fresh).start().unwrap();
    for id in 1..20 {
        let transfer = Transfer { id: RequestId(id), to: B, amount: 1 };
        cluster.request(A, SnapshotRequest::Process(transfer)).unwrap();
    }
    let earlier = take(&mut cluster);

    let restore = |node| {
        mesh().restore(node, &earlier, |it| (traced(node, it.state.balance()), vec![])).unwrap()
    };
    let later = take(&mut Cluster::<Node>::new(NODES, restore).start().unwrap());
    let clocks = later.states.iter().map(|(&node, timed)| (node, timed.clock.clone()));
    assert_eq!(verify_cut(&NODES, &clocks.collect()), Ok(()));
    assert!(NODES.iter().all(|node| earlier.states[node].clock < later.states[node].clock));
    assert_eq!(total(&later), 300);
}

/// The largest numbers take the most bytes. `Checkpointed` adds nothing to a frame.
#[cfg(feature = "serde")]
#[test]
fn message_number_takes_at_most_eight_bytes() {
    use snapshot::SnapshotMessage;
    use transport::codec::{Bincode, Codec};

    let bytes = [u8::MAX; 4];
    let largest = serde_json::json!({ "run": bytes, "sequence": bytes });
    let number = serde_json::from_value(largest).unwrap();
    let bytes = |message: SnapshotMessage<u8, ()>| {
        let mut encoded = Vec::new();
        Bincode.encode(&message, &mut encoded, usize::MAX).unwrap();
        encoded.len()
    };
    let plain = bytes(SnapshotMessage::Process(7));
    assert_eq!(bytes(SnapshotMessage::Numbered { number, message: 7 }), plain + 8);
}
