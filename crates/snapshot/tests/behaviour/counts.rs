//! A channel that loses, repeats or reorders a message across the cut aborts the snapshot.

use std::collections::VecDeque;

use snapshot::fifo::{Fifo, FifoConfig};
use snapshot::{AbortReason, SnapshotConfig, SnapshotMessage, Snapshotting};
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{Driver, Effect, NodeId, Process, Time};

use crate::tally::{A, B, C, NODES, TAKE, Tally, burst, missing, result, take, warnings};

type Bare = Snapshotting<Tally>;
type Config = SnapshotConfig<Tally>;
type Wire = VecDeque<Envelope<<Bare as Process>::Message>>;

const LOST: AbortReason = AbortReason::MessagesLost { from: A, to: B };
const REPEATED: AbortReason = AbortReason::MessagesRepeated { from: A, to: B };
const NOT_FIFO: AbortReason = AbortReason::ChannelNotFifo { from: A, to: B };

fn config(node: NodeId) -> Config {
    SnapshotConfig::new(node, NODES, Tally::default())
}

fn start(tolerates_loss: bool) -> Cluster<Bare> {
    Cluster::new(NODES, |node| Config { tolerates_loss, ..config(node) }).start().unwrap()
}

/// Sends three messages from `A` to `B`, which `fault` may disturb.
fn send_three(cluster: &mut Cluster<Bare>, fault: fn(&mut Wire)) {
    cluster.request(A, burst(B, 3)).unwrap();
    fault(&mut cluster.wire);
    cluster.settle().unwrap();
}

fn restart(cluster: &mut Cluster<Bare>, node: NodeId) {
    cluster.crash(node, 0).unwrap();
    cluster.restart(node).unwrap();
}

#[test]
fn earlier_loss_or_repetition_aborts_all_snapshots_unless_tolerated() {
    let faults: [(fn(&mut Wire), _); 5] = [
        (|wire| drop(wire.remove(0)), LOST),
        (|wire| drop(wire.remove(1)), LOST),
        (|wire| drop(wire.remove(2)), LOST),
        (|wire| wire.push_back(wire[1].clone()), REPEATED),
        // The total is right.
        (|wire| wire[1] = wire[0].clone(), LOST),
    ];
    for (fault, reason) in faults {
        let mut cluster = start(false);
        send_three(&mut cluster, fault);
        for initiator in NODES {
            assert_eq!(take(&mut cluster, initiator), Err(reason.clone()));
            send_three(&mut cluster, |_| {});
        }
        assert!(reason.to_string().contains("`tolerates_loss`"), "{reason}");

        let mut cluster = start(true);
        send_three(&mut cluster, fault);
        assert!(take(&mut cluster, C).is_ok());
    }
}

#[test]
fn reordering_before_the_cut_aborts_nothing() {
    let mut cluster = start(false);
    send_three(&mut cluster, |wire| wire.swap(0, 2));
    assert_eq!(missing(&take(&mut cluster, A).unwrap()), 0);
}

#[test]
fn marker_that_overtakes_a_message_aborts_one_snapshot() {
    let mut cluster = start(false);
    cluster.request(A, burst(B, 1)).unwrap();
    cluster.request(A, TAKE).unwrap();
    cluster.wire.swap(0, 1);
    assert_eq!(result(&mut cluster, A), Err(LOST));
    assert_eq!(missing(&take(&mut cluster, A).unwrap()), 0);
}

/// The marker finds as many messages as it expects, but one of them was sent after it.
#[test]
fn message_that_overtakes_the_marker_is_never_excused() {
    for tolerates_loss in [false, true] {
        let mut cluster = start(tolerates_loss);
        cluster.request(A, burst(B, 1)).unwrap();
        cluster.request(A, TAKE).unwrap();
        cluster.request(A, burst(B, 1)).unwrap();
        cluster.wire.swap(0, 3);
        assert_eq!(result(&mut cluster, A), Err(NOT_FIFO));
        assert!(take(&mut cluster, A).is_ok());
    }
}

/// `B` has received the second message before its cut, and the first after it.
#[test]
fn messages_swapped_across_the_receivers_cut_abort() {
    let mut cluster = start(false);
    cluster.request(A, burst(B, 2)).unwrap();
    cluster.deliver(1).unwrap();
    cluster.request(B, TAKE).unwrap();
    assert_eq!(result(&mut cluster, B), Err(NOT_FIFO));
}

#[test]
fn message_of_an_earlier_run_after_one_of_the_later_run_aborts() {
    for is_swapped in [false, true] {
        let mut cluster = start(false);
        send_three(&mut cluster, |_| {});
        cluster.request(A, burst(B, 1)).unwrap();
        let delayed = cluster.wire.pop_front().unwrap();
        restart(&mut cluster, A);
        cluster.settle().unwrap();

        cluster.request(A, burst(B, 1)).unwrap();
        cluster.wire.insert(is_swapped.into(), delayed);
        cluster.request(B, TAKE).unwrap();
        assert_eq!(result(&mut cluster, B).err(), is_swapped.then_some(NOT_FIFO));
        assert!(take(&mut cluster, B).is_ok());
    }
}

#[test]
fn restart_of_either_end_begins_the_counts_anew() {
    for (node, loses_disk) in [(A, false), (B, false), (A, true), (B, true)] {
        let mut cluster = start(false);
        send_three(&mut cluster, |wire| drop(wire.remove(1)));
        cluster.crash(node, 0).unwrap();
        if loses_disk {
            cluster.replace_disk(node, []).unwrap();
        }
        cluster.restart(node).unwrap();
        cluster.settle().unwrap();
        assert!(take(&mut cluster, C).is_ok());

        // Even the first message after the restart is counted.
        send_three(&mut cluster, |wire| drop(wire.remove(0)));
        assert_eq!(take(&mut cluster, C), Err(LOST), "{node}, {loses_disk}");
    }
}

#[test]
fn receiver_counts_from_its_first_message_if_its_announcement_is_lost() {
    let mut cluster = start(false);
    send_three(&mut cluster, |_| {});
    restart(&mut cluster, B);
    cluster.wire.clear();
    assert!(take(&mut cluster, C).is_ok());

    send_three(&mut cluster, |_| {});
    assert!(take(&mut cluster, C).is_ok());
    send_three(&mut cluster, |wire| drop(wire.remove(1)));
    assert_eq!(take(&mut cluster, C), Err(LOST));
}

#[test]
fn late_announcement_excuses_no_gap() {
    let mut cluster = start(false);
    restart(&mut cluster, B);
    cluster.wire.clear();
    send_three(&mut cluster, |wire| drop(wire.remove(1)));
    assert_eq!(take(&mut cluster, C), Err(LOST));
}

/// `B` has the message in its state, but its new incarnation has not counted it.
#[test]
fn restart_of_the_receiver_hides_no_message_that_overtook_the_marker() {
    let mut cluster = start(true);
    cluster.request(A, TAKE).unwrap();
    cluster.request(A, burst(B, 1)).unwrap();
    cluster.deliver(2).unwrap();
    restart(&mut cluster, B);

    // The retry needs no timer.
    cluster.settle().unwrap();
    assert_eq!(cluster.events(A).len(), 1);
    let snapshot = result(&mut cluster, A).unwrap();
    assert_eq!((snapshot.id.number, snapshot.states[&A].sent), (2, 1));
}

/// The first node has forgotten all it knew of the second, whose announcement of an empty log follows.
#[test]
fn peers_lose_their_disks_one_after_the_other() {
    for nodes in [[A, B], [B, A]] {
        let mut cluster = start(false);
        for node in nodes {
            send_three(&mut cluster, |_| {});
            cluster.crash(node, 0).unwrap();
            cluster.replace_disk(node, []).unwrap();
            cluster.restart(node).unwrap();
            cluster.settle().unwrap();
        }
        send_three(&mut cluster, |_| {});
        assert!(take(&mut cluster, C).is_ok());
    }
}

#[test]
fn first_message_after_an_announced_restart_is_counted() {
    let mut cluster = start(false);
    restart(&mut cluster, B);
    cluster.settle().unwrap();
    send_three(&mut cluster, |wire| drop(wire.remove(0)));
    assert_eq!(take(&mut cluster, C), Err(LOST));
}

#[test]
fn repeated_announcement_excuses_no_loss() {
    for loses_disk in [false, true] {
        let mut cluster = start(false);
        cluster.crash(B, 0).unwrap();
        if loses_disk {
            cluster.replace_disk(B, []).unwrap();
        }
        cluster.restart(B).unwrap();
        let announcements = cluster.wire.clone();
        cluster.settle().unwrap();

        send_three(&mut cluster, |wire| drop(wire.remove(2)));
        cluster.wire.extend(announcements);
        cluster.settle().unwrap();
        assert_eq!(take(&mut cluster, C), Err(LOST));
    }
}

/// A `Driver` vouches for no log, so every node announces its first start.
#[test]
fn announcement_of_a_first_start_excuses_no_loss() {
    let members = [A, B];
    let start = |node| {
        let config = SnapshotConfig::new(node, members, Tally::default());
        Driver::<Bare>::recover(node, &config, vec![], 1).unwrap()
    };
    let mut drivers = members.map(start);
    drivers[0].request(burst(B, 1), Time::ZERO).unwrap();
    drivers[1].request(TAKE, Time::ZERO).unwrap();

    let mut results = Vec::new();
    for index in [0, 1, 0, 1, 0, 1] {
        while let Some(effect) = drivers[index].next_effect().unwrap() {
            match effect {
                Effect::Send { message: SnapshotMessage::Numbered { .. }, .. } => {}
                Effect::Send { message, .. } => {
                    drivers[1 - index].receive(members[index], message, Time::ZERO);
                }
                Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                    drivers[index].durable(token, Time::ZERO).unwrap();
                }
                Effect::Emit { event, .. } => {
                    results.extend(crate::tally::SnapshotResult::result(event));
                }
            }
        }
    }
    assert_eq!(results, [Err(LOST)]);
}

#[test]
fn channel_that_either_end_omits_aborts_once_it_is_used() {
    for (sender_omits, receiver_omits) in [(true, true), (true, false), (false, true)] {
        let config = |node| {
            let mut config = Config { tolerates_loss: true, ..config(node) };
            config.receivers.retain(|&to| !(sender_omits && (node, to) == (A, B)));
            config.senders.retain(|&from| !(receiver_omits && (from, node) == (A, B)));
            config
        };
        let mut cluster = Cluster::<Bare>::new(NODES, config).start().unwrap();
        assert_eq!(take(&mut cluster, C).is_ok(), receiver_omits);

        // The message is still in transit when the snapshot ends.
        cluster.request(A, burst(B, 1)).unwrap();
        cluster.wire.clear();
        assert_eq!(take(&mut cluster, C), Err(AbortReason::ChannelOmitted { from: A, to: B }));
    }
}

#[test]
fn message_of_an_outsider_is_a_loss() {
    let outsider = NodeId(7);
    for tolerates_loss in [false, true] {
        let mut cluster = start(tolerates_loss);
        cluster.inject(A, outsider, SnapshotMessage::Process(8)).unwrap();
        let reason = AbortReason::NotAMember { from: outsider, to: A };
        assert_eq!(take(&mut cluster, C).err(), (!tolerates_loss).then_some(reason));
    }
}

#[test]
fn omitted_channel_and_unknown_peer_warn_once_each() {
    let omitting = Config { senders: vec![], receivers: vec![], ..config(A) };
    let mut driver = Driver::<Bare>::recover(A, &omitting, vec![], 1).unwrap();
    for _ in 0..2 {
        driver.receive(B, SnapshotMessage::Process(8), Time::ZERO);
        driver.request(burst(C, 2), Time::ZERO).unwrap();
    }
    assert_eq!(warnings(&mut driver), ["channel-omitted"; 2]);

    let links = FifoConfig::new(A, [A, B], config(A));
    let mut driver = Driver::<Fifo<Bare>>::recover(A, &links, vec![], 1).unwrap();
    driver.request(burst(C, 2), Time::ZERO).unwrap();
    assert_eq!(warnings(&mut driver), ["not-a-peer"]);
}

#[test]
fn overflow_of_fifo_aborts_snapshots_until_a_restart() {
    let config = |node| FifoConfig::new(node, NODES, config(node));
    let mut cluster = Cluster::<Fifo<Bare>>::new(NODES, config).start().unwrap();
    cluster.settle().unwrap();
    cluster.request(A, burst(B, 70_000)).unwrap();
    assert_eq!(take(&mut cluster, A), Err(LOST));
    assert_eq!(take(&mut cluster, C), Err(LOST));

    cluster.crash(B, 0).unwrap();
    cluster.request(A, burst(B, 5)).unwrap();
    cluster.restart(B).unwrap();
    cluster.settle().unwrap();
    assert!(take(&mut cluster, C).is_ok());
}

#[test]
fn backlog_that_fifo_holds_fits_into_a_snapshot() {
    let config = |node| FifoConfig::new(node, NODES, config(node));
    let cluster = Cluster::<Fifo<Bare>>::new(NODES, config).with_steps_max(200_000);
    let mut cluster = cluster.start().unwrap();
    cluster.request(A, burst(B, 65_000)).unwrap();
    assert_eq!(take(&mut cluster, B).unwrap().channel(A, B).len(), 65_000);
}
