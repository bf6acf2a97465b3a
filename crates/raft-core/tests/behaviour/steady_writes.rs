//! A lagging follower under steady writes: what the leader retains and sends, and when it warns.

use std::time::Duration;

use raft_core::status::PeerState;
use raft_core::{Config, Index, Message, Raft, Request};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{NodeId, RequestId};

use crate::common::watched::{ROW_BYTES, Row, Watched};

const IDS: [NodeId; 3] = [LEADER, NodeId(2), REMOTE];
const LEADER: NodeId = NodeId(1);
const REMOTE: NodeId = NodeId(3);
const ID: RequestId = RequestId(1);
const SHAPE: Shape =
    Shape { latency: Duration::from_millis(20), ..Shape::new(Sharing::Separate, 100) };
const STATE_ROWS: u64 = 400;
const KEPT_ROWS: u64 = 30;
const TRANSFER_LOG_ROWS: u64 = 670;

type Net = Network<Watched>;

fn rows(message: &Message<Row>) -> usize {
    match message {
        Message::Append { entries, .. }
        | Message::InstallSnapshot { commands: entries, .. }
        | Message::CatchUpReply { entries, .. }
        | Message::CatchUpChunk { commands: entries, .. } => entries.weight_bytes() / ROW_BYTES,
        _ => 0,
    }
}

/// The leader commits alone, so that writes may exceed the rate of the links.
fn start() -> Net {
    start_with(&[REMOTE], TRANSFER_LOG_ROWS)
}

fn start_with(learners: &[NodeId], transfer_log_rows: u64) -> Net {
    let config = |id| {
        let config = if id == LEADER { Config::new(id, [id]) } else { Config::joining(id) };
        config
            .unwrap()
            .allow_membership_changes()
            .kept_bytes_max(KEPT_ROWS as usize * ROW_BYTES)
            .transfer_log_bytes_max(transfer_log_rows as usize * ROW_BYTES)
    };
    let mut cluster =
        Cluster::<Watched>::new([&[LEADER], learners].concat(), config).start().unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();

    let members = raft_core::Members::majority([LEADER])
        .unwrap()
        .with_learners(learners.iter().copied())
        .unwrap();
    cluster.request(LEADER, Request::Change { id: ID, members: members.into() }).unwrap();
    cluster.run(Duration::from_secs(1)).unwrap();
    Network::on_links(cluster, SHAPE, |message| 50 + rows(message) * ROW_BYTES)
}

fn raft(net: &Net, id: NodeId) -> &Raft<Row> {
    &net.running(id).unwrap().raft
}

/// Writes at a percentage of the link's rate, with a snapshot after each `STATE_ROWS`. Returns the
/// most entries that a compaction has retained.
fn write(net: &mut Net, count: u64, load_percent: u32) -> u64 {
    let mut retained_max = 0;
    for _ in 0..count {
        net.request(LEADER, Request::Propose { id: ID, command: Row }).unwrap();
        net.run_for(SHAPE.time_for(ROW_BYTES) * 100 / load_percent);
        net.sync(LEADER);

        let index = raft(net, LEADER).applied();
        if index.0.is_multiple_of(STATE_ROWS) {
            let commands = vec![Row; STATE_ROWS as usize];
            net.request(LEADER, Request::Snapshot { id: ID, index, commands, is_last: true })
                .unwrap();
            net.sync(LEADER);

            let status = raft(net, LEADER).status();
            let retained = index.0 - status.first.previous().0;
            let is_installing =
                status.peers.iter().any(|it| matches!(it.state, PeerState::Installing { .. }));
            assert!(is_installing || retained <= STATE_ROWS + KEPT_ROWS, "{retained} entries");
            retained_max = retained_max.max(retained);
        }
    }
    retained_max
}

fn after_outage(count: u64) -> Net {
    let mut net = start();
    net.stop(REMOTE);
    assert!(write(&mut net, count, 80) <= KEPT_ROWS);
    net.start_again(REMOTE);
    net
}

// dgraph-io/dgraph#9793.
#[test]
fn follower_catches_up_without_warning() {
    for outage in [STATE_ROWS + 10, 2 * STATE_ROWS - 20] {
        let mut net = after_outage(outage);
        write(&mut net, 7 * STATE_ROWS, 80);
        let lag = raft(&net, LEADER).applied().0 - raft(&net, REMOTE).applied().0;
        assert!(lag < 10, "{lag} entries behind");
        assert_eq!(net.running(LEADER).unwrap().warnings, [""; 0]);
    }
}

#[test]
fn slow_follower_causes_warning_and_bounded_log() {
    for mut net in [start(), after_outage(STATE_ROWS + 10)] {
        write(&mut net, 10 * STATE_ROWS, 150);
        assert_eq!(net.running(LEADER).unwrap().warnings, ["follower-outrun"]);
    }
}

/// The follower responds to heartbeats and stores nothing, as with a full disk.
#[test]
fn stalled_follower_retains_no_entries() {
    // It stalls during its snapshot, or during its backlog.
    for count in [STATE_ROWS / 2, STATE_ROWS + 10] {
        let mut net = after_outage(STATE_ROWS + 10);
        write(&mut net, count, 80);
        net.sync_at_once(false);
        net.run_for(Duration::from_secs(30));

        assert!(write(&mut net, 4 * STATE_ROWS, 80) <= KEPT_ROWS);
    }
}

#[test]
fn status_shows_extended_election_timeout() {
    let mut net = after_outage(STATE_ROWS + 10);
    net.set_rate(5);
    net.run_for(Duration::from_secs(10));
    assert!(raft(&net, REMOTE).status().election_timeout > Duration::from_secs(2));
}

#[test]
fn silence_or_backlog_restarts_slow_start() {
    for (silence_ms, appends, resent) in [(0, 1, 50), (100, 1, 10), (0, 10, 50), (0, 25, 10)] {
        let config = |id| Config::new(id, IDS).unwrap();
        let mut cluster = Cluster::<Watched>::new(IDS, config).start().unwrap();
        cluster.wake(LEADER).unwrap();
        cluster.settle().unwrap();

        cluster.wake(LEADER).unwrap();
        let heartbeat = cluster.take(LEADER, REMOTE).remove(0);
        let message = cluster.inject(REMOTE, LEADER, heartbeat).unwrap().remove(0);

        cluster.partition(&[REMOTE]);
        for _ in 0..appends {
            for _ in 0..50 / appends {
                cluster.request(LEADER, Request::Propose { id: ID, command: Row }).unwrap();
            }
            cluster.settle().unwrap();
        }
        cluster.run(Duration::from_millis(silence_ms)).unwrap();
        cluster.heal();
        assert_eq!(cluster.running(LEADER).unwrap().raft.commit_index(), Index(51));

        // A delayed response ends the silence, and the next heartbeat reveals the gap.
        cluster.inject(LEADER, REMOTE, message).unwrap();
        cluster.wake(LEADER).unwrap();
        while cluster.wire.iter().all(|envelope| rows(&envelope.message) == 0) {
            cluster.deliver(0).unwrap();
        }
        assert_eq!(cluster.take(LEADER, REMOTE).iter().map(rows).sum::<usize>(), resent);
    }
}

#[test]
fn losses_waste_no_wide_windows() {
    const ROWS: u64 = 5_000;

    let mut net = start();
    net.stop(REMOTE);
    for _ in 0..ROWS {
        net.request(LEADER, Request::Propose { id: ID, command: Row }).unwrap();
        net.run_for(Duration::from_millis(1));
    }

    let mut random = Seeded::new(1);
    net.drop_if(move |_| random.choose(100) < 5);
    net.set_rate(1_000);
    net.start_again(REMOTE);
    let before = net.sent_bytes();
    net.time_until(Duration::from_secs(60), |net| raft(net, REMOTE).applied().0 > ROWS).unwrap();

    let sent = ((net.sent_bytes() - before) / ROW_BYTES) as u64;
    assert!(sent < 3 * ROWS, "{sent} rows were sent");
}

#[test]
fn unanswered_transfer_retains_at_most_one_snapshot() {
    let mut net = start_with(&[REMOTE], 10 * STATE_ROWS);
    net.stop(REMOTE);
    write(&mut net, STATE_ROWS + 10, 80);
    net.start_again(REMOTE);
    net.drop_if(|it| it.message.is_snapshot_chunk());

    // In a new term, the follower owes no acknowledgement, so its transfer gets the whole timeout.
    net.stop(LEADER);
    net.start_again(LEADER);
    net.run_for(Duration::from_secs(1));

    let retained = write(&mut net, 4 * STATE_ROWS, 80);
    assert!(retained <= STATE_ROWS + KEPT_ROWS, "{retained} entries");
}

#[test]
fn transfer_retains_the_larger_of_snapshot_and_limit() {
    for (transfer_log_rows, intervals) in [(0, 1), (2 * STATE_ROWS, 2)] {
        let mut net = start_with(&[REMOTE], transfer_log_rows);
        net.stop(REMOTE);
        write(&mut net, STATE_ROWS + 10, 80);
        net.start_again(REMOTE);
        net.run_for(Duration::from_secs(1));

        assert_eq!(write(&mut net, 4 * STATE_ROWS, 1_000), intervals * STATE_ROWS);
        assert!(raft(&net, REMOTE).snapshot().is_none(), "the first transfer continues");
        assert_eq!(net.running(LEADER).unwrap().warnings, ["follower-outrun"]);
    }
}

#[test]
fn staggered_slow_followers_finish_their_own_snapshots() {
    let learners = [NodeId(2), REMOTE];
    let mut net = start_with(&learners, 0);
    learners.into_iter().for_each(|id| net.stop(id));
    write(&mut net, STATE_ROWS + 10, 80);

    let offered = learners.map(|id| {
        let position = raft(&net, LEADER).snapshot().unwrap().position();
        net.start_again(id);
        net.run_for(Duration::from_millis(600));
        write(&mut net, 2 * STATE_ROWS, 2_000);
        position
    });
    for (id, position) in learners.into_iter().zip(offered) {
        net.time_until(Duration::from_secs(10), |net| raft(net, id).snapshot().is_some()).unwrap();
        assert_eq!(raft(&net, id).snapshot().unwrap().position(), position);
    }

    net.run_for(Duration::from_secs(10));
    assert!(learners.iter().all(|&id| raft(&net, id).applied() == raft(&net, LEADER).applied()));
    assert!(!holds_outrun_snapshot(&net));
}

fn holds_outrun_snapshot(net: &Net) -> bool {
    !format!("{:?}", raft(net, LEADER)).contains(" outrun: []")
}

fn outrun_during_transfer() -> Net {
    let mut net = after_outage(STATE_ROWS + 10);
    net.run_for(Duration::from_secs(1));
    write(&mut net, 2 * STATE_ROWS, 2_000);
    assert!(holds_outrun_snapshot(&net));
    net
}

#[test]
fn failed_follower_releases_its_outrun_snapshot() {
    let mut net = outrun_during_transfer();
    net.stop(REMOTE);
    net.run_for(Duration::from_secs(30));
    write(&mut net, STATE_ROWS, 80);
    assert!(!holds_outrun_snapshot(&net));
}

#[test]
fn restarted_follower_gets_the_newest_snapshot() {
    let mut net = outrun_during_transfer();
    net.stop(REMOTE);
    net.start_again(REMOTE);
    net.time_until(Duration::from_secs(10), |net| raft(net, REMOTE).snapshot().is_some()).unwrap();
    let [sent, installed] =
        [LEADER, REMOTE].map(|id| raft(&net, id).snapshot().unwrap().position());
    assert_eq!(installed, sent);
}

#[test]
fn second_restart_during_transfers_causes_warning() {
    let mut net = after_outage(STATE_ROWS + 10);
    for expected in [&[][..], &[], &["follower-outrun"]] {
        net.run_for(Duration::from_secs(2));
        assert_eq!(net.running(LEADER).unwrap().warnings, expected);
        net.stop(REMOTE);
        net.run_for(Duration::from_secs(40));
        net.start_again(REMOTE);
    }
}

/// A throttled follower drops appends, so that each heartbeat reveals a gap.
#[test]
fn gap_in_backlog_resends_one_message() {
    let mut net = start();
    net.set_rate(10_000);
    net.stop(REMOTE);
    for _ in 0..2_000 {
        net.request(LEADER, Request::Propose { id: ID, command: Row }).unwrap();
        net.run_for(Duration::from_micros(100));
    }

    // The window grows to a few messages before the follower is throttled.
    net.start_again(REMOTE);
    net.time_until(Duration::from_secs(5), |net| raft(net, REMOTE).applied().0 > 30).unwrap();
    net.drop_if(|it| rows(&it.message) > 0);
    net.run_for(Duration::from_secs(1));

    let before = net.sent_bytes();
    let round_trips = 20;
    net.run_for(2 * SHAPE.latency * round_trips);
    let mebibytes = (net.sent_bytes() - before) >> 20;
    assert!((1..=round_trips as usize).contains(&mebibytes), "{mebibytes} MiB were sent");
}

#[test]
fn throttled_follower_that_needs_snapshot_causes_warning() {
    let mut net = start();
    net.run_for(Duration::from_secs(1));
    net.drop_if(|it| matches!(it.message, Message::Append { .. }) && rows(&it.message) > 0);
    write(&mut net, STATE_ROWS + 50, 80);
    assert_eq!(net.running(LEADER).unwrap().warnings, ["follower-outrun"]);
}

#[test]
fn outrun_transfer_widens_its_window_only_on_fast_link() {
    let mut slow = outrun_during_transfer();
    let is_done = slow.time_until(Duration::from_secs(10), |net| {
        assert!(net.queued_bytes() <= 4 << 20);
        raft(net, REMOTE).applied() == raft(net, LEADER).applied()
    });
    assert!(is_done.is_some());

    let mut fast = outrun_during_transfer();
    fast.set_rate(10_000);
    let is_wide = fast.time_until(Duration::from_secs(2), |net| net.queued_bytes() > 5 << 20);
    assert!(is_wide.is_some());
}

/// The quorum needs this follower, so nothing that it lacks is committed.
#[test]
fn gap_narrows_wide_window_of_needed_follower() {
    let config = |id| Config::new(id, [LEADER, REMOTE]).unwrap().append_entries_max(1).unwrap();
    let mut cluster = Cluster::<Watched>::new([LEADER, REMOTE], config).start().unwrap();
    cluster.wake(LEADER).unwrap();
    cluster.settle().unwrap();
    let shape = Shape { mbit_per_second: 100_000, ..SHAPE };
    let mut net = Network::on_links(cluster, shape, |message| rows(message) * ROW_BYTES);

    // The first gap begins slow start, which then widens the window.
    net.drop_if(|it| rows(&it.message) > 0);
    for _ in 0..600 {
        net.request(LEADER, Request::Propose { id: ID, command: Row }).unwrap();
    }
    net.run_for(Duration::from_millis(10));
    net.drop_if(|_| false);
    net.time_until(Duration::from_secs(5), |net| raft(net, LEADER).applied().0 > 100).unwrap();

    net.drop_if(|it| rows(&it.message) > 0);
    net.run_for(Duration::from_secs(1));
    let before = net.sent_bytes();
    net.run_for(20 * 2 * SHAPE.latency);
    let rows_per_round_trip = (net.sent_bytes() - before) / ROW_BYTES / 20;
    assert!((1..=10).contains(&rows_per_round_trip), "{rows_per_round_trip}");
}
