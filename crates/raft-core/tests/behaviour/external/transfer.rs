//! Sending external snapshots: views, flow control, retransmission and log retention.

use raft_core::compaction::{SnapshotReport, SnapshotTask};
use raft_core::parts::ExternalOffset;
use raft_core::status::PeerState;
use raft_core::{Index, Position, Record, Term};
use transport::Input;

use super::*;

#[test]
fn transfer_stores_no_copy_in_log() {
    for rows in [0, 1, ROWS, 10 * ROWS] {
        let mut net = Net::lagging_with(rows, config);
        assert_eq!(net.node(ONE).opened, 0, "no view is opened for an unresponsive peer");
        net.converge();
        assert_eq!((net.node(ONE).opened, net.node(THREE).installed), (1, 1));
        for id in ALL {
            let node = net.node(id);
            assert!(node.raft.snapshot().unwrap().commands().batches().is_empty());
            assert_eq!((node.warnings.len(), node.raft.ignored()), (0, 0));
            let records = net.nodes()[&id].disk().durable();
            assert!(records.len() <= 6, "{records:?}");
            assert!(!records.iter().any(|it| matches!(it.record.0, Some(Record::Snapshot { .. }))));
        }
    }
}

#[test]
fn slow_receiver_throttles_sender() {
    let mut net = Net::lagging();
    net.begin_transfer();
    let term = net.node(ONE).raft.term();
    let unread = |net: &Net| net.node(ONE).views.values().next().unwrap().rows.len();
    net.run_ms(3_000);
    assert_eq!((net.node(THREE).tasks.len(), unread(&net)), (4, 12));

    net.submit(THREE, Action::Work);
    let [reply] = <[_; 1]>::try_from(net.take(THREE, ONE)).unwrap();
    let parts = net.inject(ONE, THREE, reply).unwrap();
    assert_eq!((parts.len(), unread(&net)), (1, 10), "each acknowledgement releases one part");
    let peer = net.node(ONE).raft.status().peers[1].state;
    assert!(matches!(peer, PeerState::Installing { held: Index(2), .. }), "{peer:?}");
    net.converge();
    assert_eq!((net.node(ONE).opened, net.node(ONE).raft.term()), (1, term));
}

#[test]
fn slow_view_does_not_block_heartbeats() {
    let mut net = Net::lagging();
    net.submit(ONE, Action::Pause(true));
    net.heal();
    net.until(|net| net.node(THREE).raft.leader() == Some(ONE));
    net.take_events(THREE);
    net.run_ms(2_000);
    assert_eq!((net.events(THREE), net.node(ONE).tasks.len()), (&[][..], 1));
    net.converge();
}

#[test]
fn lost_and_duplicate_parts_reuse_view() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.submit(THREE, Action::Pause(false));
    for reply in net.take(THREE, ONE) {
        net.step(ONE, Input::Message { from: THREE, message: reply }).unwrap();
    }

    let parts = net.take_parts();
    assert_eq!(parts.len(), 4);
    for index in [0, 0, 2, 3] {
        net.inject(THREE, ONE, parts[index].clone()).unwrap();
    }
    assert_eq!(net.node(THREE).staged, (1..=10).collect::<Vec<_>>());
    net.converge();
    assert_eq!(net.node(ONE).opened, 1);
}

#[test]
fn delayed_response_does_not_restart_transfer() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.submit(THREE, Action::Work);
    let [mut reply] = <[_; 1]>::try_from(net.take(THREE, ONE)).unwrap();
    net.inject(ONE, THREE, reply.clone()).unwrap();
    let Message::SnapshotReply { held, .. } = &mut reply else { panic!() };
    let offset = held.external().unwrap();
    *held = ExternalOffset { parts: offset.parts - 1, ..offset }.into();
    net.inject(ONE, THREE, reply).unwrap();
    net.converge();
    assert_eq!(net.node(ONE).opened, 1);
}

#[test]
fn parts_of_different_views_never_mix() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.submit(THREE, Action::Work);
    let [reply] = <[_; 1]>::try_from(net.take(THREE, ONE)).unwrap();
    let [fifth] = <[_; 1]>::try_from(net.inject(ONE, THREE, reply).unwrap()).unwrap();

    net.crash(THREE, 0).unwrap();
    net.restart(THREE).unwrap();
    net.begin_transfer();
    assert_eq!(net.node(ONE).opened, 2, "a restart of the receiver needs a new view");
    net.submit(THREE, Action::Work);
    net.inject(THREE, ONE, fifth).unwrap();
    net.converge();
}

#[test]
fn transfer_restarts_despite_delayed_parts() {
    for delayed in 1..=4 {
        let mut net = Net::lagging();
        let parts = intercept_first_parts(&mut net, 4);
        net.work(THREE, 6);
        restart_receiver(&mut net, &parts[..delayed]);

        net.converge();
        assert_eq!((net.node(ONE).opened, net.node(THREE).installed), (2, 1));
    }
}

#[test]
fn catch_up_restarts_despite_delayed_part() {
    let mut net = Net::lagging_with(ROWS, delayed_config);
    net.crash(TWO, 0).unwrap();
    net.crash(ONE, 0).unwrap();
    // The view never expires, so only the response of the receiver can replace it.
    net.configure(ONE, delayed_config(ONE).snapshot_transfer_timeout(Duration::MAX)).unwrap();
    net.restart(ONE).unwrap();
    let [first] = <[_; 1]>::try_from(intercept_first_parts(&mut net, 1)).unwrap();
    net.work(THREE, 4);

    // When the restarted node requests catch-up, it receives the duplicate instead of the fifth
    // part.
    restart_receiver(&mut net, &[]);
    wait_for_parts(&mut net, 1);
    net.inject(THREE, ONE, first).unwrap();
    assert_eq!(net.node(THREE).staged, [1, 2]);

    net.until(|net| net.node(THREE).raft.role() == Role::Leader);
    assert_eq!((net.node(ONE).opened, net.node(THREE).installed), (2, 1));
}

/// Heals the cluster, and returns copies of the first parts that the paused node 3 gets.
fn intercept_first_parts(net: &mut Net, count: usize) -> Vec<Message<u64>> {
    net.submit(THREE, Action::Pause(true));
    net.heal();
    let parts = wait_for_parts(net, count);
    for part in &parts {
        net.step(THREE, Input::Message { from: ONE, message: part.clone() }).unwrap();
    }
    parts
}

/// Runs the cluster until `count` parts are in flight, then removes and returns them.
fn wait_for_parts(net: &mut Net, count: usize) -> Vec<Message<u64>> {
    net.run_until(|net| {
        net.wire.iter().filter(|it| it.message.is_snapshot_chunk()).count() >= count
    })
    .unwrap();
    net.take_parts()
}

fn restart_receiver(net: &mut Net, delayed: &[Message<u64>]) {
    net.crash(THREE, usize::MAX).unwrap();
    net.restart(THREE).unwrap();
    net.submit(THREE, Action::Pause(false));
    for part in delayed {
        net.inject(THREE, ONE, part.clone()).unwrap();
    }
    assert_eq!(net.node(THREE).staged.len(), 2 * delayed.len());
}

#[test]
fn response_for_old_view_is_ignored() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.work(THREE, 1);
    net.submit(THREE, Action::Work);
    let [late] = <[_; 1]>::try_from(net.take(THREE, ONE)).unwrap();
    net.crash(THREE, 0).unwrap();
    net.restart(THREE).unwrap();
    net.begin_transfer();
    assert_eq!(net.inject(ONE, THREE, late).unwrap(), []);
    net.converge();
}

#[test]
fn leader_change_restarts_transfer() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.work(THREE, 2);
    net.submit(ONE, Action::Raft(Request::Transfer { id: RequestId(0), to: Some(TWO) }));
    net.run_ms(100);
    assert_eq!((net.node(ONE).views.len(), net.node(TWO).views.len()), (0, 1));
    assert_eq!(net.node(THREE).tasks.len(), 4, "the bound includes the abandoned transfer");
    net.converge();
    assert_eq!(net.node(THREE).installed, 1);
}

#[test]
fn view_closes_only_after_long_outage() {
    let mut net = Net::lagging();
    net.begin_transfer();
    net.partition(&[THREE]);
    net.run_ms(800);
    assert_eq!(net.node(ONE).views.len(), 1);
    net.run_ms(400);
    assert_eq!(net.node(ONE).views.len(), 0);
    net.converge();
}

#[test]
fn compaction_retains_entries_for_receiver() {
    let mut net = Net::lagging();
    let sent = net.node(ONE).state.position;
    net.begin_transfer();
    net.write(ROWS);
    net.submit(ONE, Action::Compact);
    assert_eq!(net.node(ONE).raft.log().base(), sent);

    // The receiver has installed the snapshot, and the entries after it are lost in transit.
    net.work(THREE, 10);
    net.submit(THREE, Action::Work);
    for reply in net.take(THREE, ONE) {
        net.inject(ONE, THREE, reply).unwrap();
    }
    net.partition(&[THREE]);
    net.write(1);
    net.submit(ONE, Action::Compact);
    assert_eq!((net.node(ONE).raft.log().base(), net.node(ONE).views.len()), (sent, 0));

    net.converge();
    assert_eq!(net.node(THREE).installed, 1);
    net.submit(ONE, Action::Compact);
    assert!(net.node(ONE).raft.log().batches().is_empty());
}

#[test]
fn exceeding_log_limit_restarts_transfer() {
    let mut net = Net::lagging_with(ROWS, |id| config(id).transfer_log_bytes_max(1_000));
    net.begin_transfer();
    net.write(2);
    net.submit(ONE, Action::Compact);
    assert_eq!(net.node(ONE).warnings.len(), 0);

    net.write(200);
    net.submit(ONE, Action::Compact);
    assert_eq!(net.node(ONE).warnings, ["snapshot-transfer-outrun"]);
    assert!(net.node(ONE).raft.log().batches().is_empty() && net.node(ONE).views.is_empty());
    net.converge();
    assert_eq!(net.node(ONE).opened, 2);
}

#[test]
fn database_ahead_of_checkpoint_serves_catch_up() {
    let mut net = Net::lagging_with(ROWS, delayed_config);
    net.write(3);
    net.run_ms(100);

    // The database commits, and the checkpoint is lost.
    net.sync_at_once(false);
    net.submit(TWO, Action::Compact);
    net.crash(TWO, 1).unwrap();
    net.sync_at_once(true);
    net.crash(ONE, 0).unwrap();
    net.restart(TWO).unwrap();
    let two = net.node(TWO);
    assert!(two.raft.log().base() < two.state.position);
    assert_eq!(two.raft.commit_index(), two.state.position.index);

    net.heal();
    net.until(|net| net.node(THREE).raft.role() == Role::Leader);
    assert_eq!((net.node(TWO).opened, net.node(THREE).installed), (1, 1));
    net.converge();
}

/// There is no leader, and node 2 has just opened a view for the catch-up of node 3.
fn begin_catch_up() -> Net {
    let mut net = Net::lagging_with(ROWS, delayed_config);
    net.crash(ONE, 0).unwrap();
    net.submit(THREE, Action::Pause(true));
    net.heal();
    net.until(|net| net.node(TWO).views.len() == 1);
    net
}

#[test]
fn finished_catch_up_closes_view() {
    let mut net = begin_catch_up();
    net.submit(THREE, Action::Pause(false));
    net.until(|net| net.node(THREE).raft.role() == Role::Leader);
    assert_eq!(net.node(TWO).views.len(), 0);
}

#[test]
fn slow_database_requests_no_part_twice() {
    let mut net = begin_catch_up();
    let end = net.now() + Duration::from_millis(900);
    net.run_until(|net| {
        assert!(!net.wire.iter().any(|it| it.message.is_catch_up()));
        net.now() >= end
    })
    .unwrap();
    assert_eq!(net.node(THREE).tasks.len(), 1);
}

#[test]
fn candidate_sends_no_catch_up_part() {
    let mut net = begin_catch_up();
    net.submit(TWO, Action::Pause(true));
    net.work(THREE, 1);
    assert!(matches!(net.node(TWO).tasks[0], SnapshotTask::Read { .. }));

    let term = net.node(TWO).raft.term();
    net.inject(TWO, ONE, Message::TimeoutNow { term }).unwrap();
    assert_eq!(net.node(TWO).raft.role(), Role::Candidate);
    net.submit(TWO, Action::Work);
    assert!(!net.take(TWO, THREE).iter().any(Message::is_catch_up));
}

#[test]
fn abandoned_catch_up_closes_view_after_timeout() {
    let mut net = begin_catch_up();
    net.crash(THREE, 0).unwrap();
    for (milliseconds, views) in [(900, 1), (200, 0)] {
        net.run_ms(milliseconds);
        net.submit(TWO, Action::Compact);
        assert_eq!(net.node(TWO).views.len(), views);
    }
}

#[test]
fn catch_up_survives_crash_during_installation() {
    for kept in [0, 1] {
        let mut net = Net::lagging_with(ROWS, delayed_config);
        net.crash(ONE, 0).unwrap();
        net.crash(TWO, 0).unwrap();
        net.configure(TWO, delayed_config(TWO).snapshot_transfer_timeout(Duration::MAX)).unwrap();
        net.restart(TWO).unwrap();

        net.submit(THREE, Action::Pause(true));
        net.heal();
        for _ in 0..10 {
            net.until(|net| net.node(THREE).tasks.len() == 1);
            net.work(THREE, 1);
        }
        assert!(matches!(net.node(THREE).tasks[0], SnapshotTask::Install { .. }));

        net.sync_at_once(false);
        net.submit(THREE, Action::Work);
        net.crash(THREE, kept).unwrap();
        net.sync_at_once(true);
        net.restart(THREE).unwrap();
        net.until(|net| net.node(THREE).raft.role() == Role::Leader);
        assert_eq!(net.node(THREE).state.rows.len() as u64, ROWS);
    }
}

#[test]
fn view_at_invalid_position_is_rejected() {
    // Compacted, of another term, and not committed.
    for (term, index) in [(1, ROWS), (2, ROWS + 1), (1, ROWS + 2)] {
        let mut net = Net::lagging();
        net.submit(ONE, Action::Pause(true));
        net.heal();
        net.until(|net| net.node(ONE).tasks.len() == 1);
        net.partition(&[TWO]);
        net.write(1);

        let SnapshotTask::Read { view, .. } = net.node(ONE).tasks[0] else { panic!() };
        let position = Position { term: Term(term), index: Index(index) };
        let report = SnapshotReport::Read { view, position, commands: vec![7], is_last: true };
        net.submit(ONE, Action::Report(report));
        assert_eq!(net.take_parts(), []);
        assert_eq!(net.node(ONE).warnings, ["snapshot-view-rejected"]);
        net.converge();
    }
}

#[test]
fn large_read_is_split_into_parts() {
    let mut net = Net::lagging();
    net.submit(ONE, Action::Pause(true));
    net.heal();
    net.until(|net| net.node(ONE).tasks.len() == 1);

    let SnapshotTask::Read { view, .. } = net.node(ONE).tasks[0] else { panic!() };
    let (position, commands) = (net.node(ONE).state.position, (1..=ROWS).collect());
    net.submit(THREE, Action::Pause(true));
    net.submit(
        ONE,
        Action::Report(SnapshotReport::Read { view, position, commands, is_last: true }),
    );
    net.settle().unwrap();
    net.work(THREE, 1);
    assert_eq!((net.node(THREE).tasks.len(), &net.node(THREE).staged[..]), (4, &[1, 2][..]));
    net.converge();
}

#[test]
fn concurrent_receivers_get_separate_views() {
    let ids = [1, 2, 3, 4, 5].map(NodeId);
    let config = |id| {
        let config = Config::new(id, ids).unwrap().append_entries_max(2).unwrap();
        config.kept_bytes_max(0).snapshot_transfer_timeout(Duration::from_secs(1))
    };
    let mut net = Net { cluster: Cluster::new(ids, config).start().unwrap(), rows: 0 };
    net.partition(&ids[3..]);
    net.wake(ONE).unwrap();
    net.settle().unwrap();
    net.write(ROWS);
    net.run_ms(1_100);
    net.submit(ONE, Action::Compact);
    assert_eq!(net.node(ONE).raft.log().base(), net.node(ONE).state.position);

    // One receiver stalls in the middle of its transfer.
    let [.., stalled, healthy] = ids;
    net.submit(stalled, Action::Pause(true));
    net.heal();
    net.until(|net| net.node(healthy).installed == 1);
    net.submit(stalled, Action::Pause(false));
    net.until(|net| net.node(stalled).installed == 1);
    for id in [stalled, healthy] {
        assert_eq!(net.node(id).state, net.node(ONE).state);
    }
}

/// The sender would drop a part that the receiver has only queued.
#[test]
fn task_of_abandoned_transfer_acknowledges_nothing() {
    let mut net = Net::lagging();
    net.submit(THREE, Action::Pause(true));
    net.heal();
    let mut first = wait_for_parts(&mut net, 1).remove(0);
    net.inject(THREE, ONE, first.clone()).unwrap();

    // The same part begins another transfer.
    let Message::InstallSnapshot { previous, .. } = &mut first else { unreachable!() };
    let offset = previous.external().unwrap();
    *previous = ExternalOffset { transfer: offset.transfer ^ 1, ..offset }.into();
    net.inject(THREE, ONE, first).unwrap();
    net.wire.clear();

    for acknowledgements in [0, 1] {
        net.submit(THREE, Action::Work);
        assert_eq!(net.take(THREE, ONE).len(), acknowledgements);
    }
}
