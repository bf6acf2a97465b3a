//! Log compaction and snapshot transfer.

use std::time::Duration;

use crate::common::clients::Completion;
use crate::common::messages::in_catch_up;
use crate::common::messages::matched;
use crate::common::{Net, at, entry};
use raft_core::parts::{AppendResult, Entries, SnapshotMetadata};
use raft_core::status::PeerState;
use raft_core::{Batch, Config, Event, Index, Message, Record, Refusal, Role, Term};
use transport::NodeId;

fn no_retention(config: Config) -> Config {
    config.kept_bytes_max(0)
}

fn write(net: &mut Net, leader: u32, count: usize) {
    for _ in 0..count {
        net.propose(leader);
        net.settle();
    }
}

#[test]
fn snapshot_compacts_memory_and_disk() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    write(&mut net, 1, 2_000);

    let records = net.disk(1).durable().len();
    let stored = net.snapshot(1);
    assert_eq!(net.completion(stored), Some(Completion::Done));
    assert_eq!(net.node(1).log().base().index, Index(2_001));
    // 667 chunks replace 2,001 records. Up to 1,024 older records may remain.
    assert!(net.disk(1).durable().len() < records);

    write(&mut net, 1, 10);
    net.crash(1, 0);
    net.restart(1);
    assert_eq!(net.node(1).log().base().index, Index(2_001));
    assert_eq!(net.commit(1), 2_001, "a snapshot holds only committed entries");
    net.run_ms(1_000);
    assert_eq!(net.node(1).applied(), net.node(net.leader().unwrap()).applied());
    assert_eq!(net.monitor.states[&NodeId(1)].len(), 2_010);
}

#[test]
fn single_node_snapshots_empty_state() {
    let mut net = Net::with(1, no_retention);
    net.elect(1);
    let stored = net.snapshot(1);
    assert_eq!(net.completion(stored), Some(Completion::Done));
    net.crash(1, 0);
    net.restart(1);
    net.settle();
    net.elect(1);
    write(&mut net, 1, 1);
    assert_eq!(net.log(1), [2, 2]);
}

#[test]
fn lagging_follower_gets_snapshot_then_entries() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    net.partition(&[3]);
    write(&mut net, 1, 100);
    net.snapshot(1);
    write(&mut net, 1, 5);

    net.heal();
    net.run_ms(300);
    assert_eq!(net.node(3).log().base().index, Index(101));
    assert_eq!(net.commit(3), 106);
    assert_eq!(net.monitor.states[&NodeId(3)], net.monitor.states[&NodeId(1)]);
    let peers = net.node(1).status().peers;
    assert!(peers.iter().all(|peer| peer.state == PeerState::Streaming));

    // After a restart, node 3 can still form a quorum with node 2.
    net.crash(3, 0);
    net.restart(3);
    net.crash(1, 0);
    net.run_ms(2_000);
    assert!(net.leader().is_some());
    net.check_end();
}

#[test]
fn next_snapshot_releases_sent_snapshot() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    net.partition(&[3]);
    write(&mut net, 1, 100);
    net.snapshot(1);
    net.heal();
    net.run_ms(300);
    assert_eq!(net.commit(3), net.commit(1));
    let is_held = |net: &Net| !format!("{:?}", net.node(1)).contains("sending: None");
    assert!(is_held(&net), "another follower may need it");

    write(&mut net, 1, 10);
    net.snapshot(1);
    net.settle();
    assert!(!is_held(&net));
}

#[test]
fn retained_entries_avoid_snapshot_transfer() {
    let mut net = Net::new(3);
    net.elect(1);
    net.partition(&[3]);
    write(&mut net, 1, 100);
    net.snapshot(1);
    net.heal();
    net.run_ms(300);
    assert_eq!((net.commit(3), net.node(3).snapshot()), (101, None));
}

// hashicorp/raft#697, #704: old entries after the snapshot's last index survived the installation,
// so the follower rejected every append and downloaded snapshots forever.
#[test]
fn installation_discards_conflicting_entries() {
    let mut net = Net::seeded(3, 1, no_retention, |id| {
        let terms: &[u64] = if id == 3 { &[1, 1, 1, 1, 1] } else { &[1] };
        crate::common::records(1, None, terms)
    });
    net.partition(&[3]);
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    write(&mut net, leader, 2);
    net.snapshot(leader);
    let base = net.node(leader).log().base();
    assert!(base.term > Term(1) && base.index <= Index(5));

    net.heal();
    net.run_ms(1_000);
    assert_eq!(net.node(3).log().base(), base);
    assert_eq!(net.log(3), net.log(leader));

    net.crash(3, 0);
    net.restart(3);
    assert_eq!(net.log(3), net.log(leader), "recovery must not restore the discarded entries");
}

// camunda#6092, etcd raft#157: an old snapshot, or one that arrives twice.
#[test]
fn stale_or_duplicate_snapshot_is_ignored() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    write(&mut net, 1, 5);
    net.heartbeat(1);
    let install = |index: u64, previous, is_last| Message::InstallSnapshot {
        term: Term(1),
        round: 0,
        snapshot: Box::new(SnapshotMetadata {
            position: at(1, index),
            members: crate::common::members(&[1, 2, 3], &[]),
        }),
        previous: Index(previous).into(),
        commands: Entries::none(),
        is_last,
    };

    let log = net.log(2);
    for index in [1, 3, 6] {
        let responses = net.inject(2, 1, install(index, 0, true));
        assert!(matches!(responses[..], [Message::AppendReply { verdict, .. }]
            if verdict == matched(index)));
    }
    assert_eq!((net.log(2), net.node(2).snapshot()), (log, None));

    // The snapshot is also ignored if the node has compacted those entries.
    net.snapshot(2);
    assert_eq!(net.node(2).log().base().index, Index(6));
    let responses = net.inject(2, 1, install(3, 0, true));
    assert!(matches!(responses[..], [Message::AppendReply { .. }]));
    assert_eq!((net.node(2).log().base().index, net.commit(2)), (Index(6), 6));

    // A later chunk arrives without the first one.
    let responses = net.inject(2, 1, install(60, 7, false));
    assert!(
        matches!(responses[..], [Message::SnapshotReply { held, .. }] if held == Index(0).into())
    );
}

#[test]
fn transfer_survives_lost_chunks_and_crash() {
    let small = |config: Config| no_retention(config).append_entries_max(2).unwrap();
    for crashes in [false, true] {
        let mut net = Net::with(3, small);
        net.elect(1);
        net.partition(&[3]);
        write(&mut net, 1, 40);
        net.snapshot(1);

        net.heal();
        net.time_out(1);
        let installs = |net: &Net| {
            let sent = net.wire.iter();
            sent.filter(|it| matches!(it.message, Message::InstallSnapshot { .. })).count()
        };
        let mut steps = 0;
        while installs(&net) == 0 && steps < 200 {
            net.deliver(0);
            steps += 1;
        }
        assert_eq!(installs(&net), 4, "a full window is in flight");

        net.deliver_all_but_snapshots();
        if crashes {
            net.crash(3, 0);
            net.restart(3);
        }
        net.run_ms(1_000);
        assert_eq!(net.commit(3), net.commit(1));
    }
}

// hashicorp/raft#704: each new snapshot aborted the transfer in progress.
#[test]
fn newer_snapshots_do_not_abort_transfer() {
    let small = |config: Config| {
        let config = no_retention(config).append_entries_max(1).unwrap();
        config.election_timeout(Duration::from_secs(5)).unwrap()
    };
    let mut net = Net::with(3, small);
    net.elect(1);
    net.partition(&[3]);
    write(&mut net, 1, 30);
    net.snapshot(1);

    net.heal();
    net.time_out(1);
    let (mut first, mut installed) = (None, None);
    for step in 0..2_000 {
        if !net.wire.is_empty() {
            if let Message::InstallSnapshot { snapshot, .. } = &net.wire[0].message {
                first = first.or(Some(snapshot.position.index));
            }
            net.deliver(0);
        }
        if step % 3 == 0 {
            commit_and_snapshot(&mut net);
        }
        installed = net.node(3).snapshot().map(|it| it.position().index);
        if installed.is_some() {
            break;
        }
    }

    assert!(net.node(1).snapshot().unwrap().position().index > first.unwrap());
    assert_eq!(installed, first, "the first snapshot must be installed");
}

/// Commits one more entry without node 3, and takes a new snapshot.
fn commit_and_snapshot(net: &mut Net) {
    net.propose(1);
    net.flush();
    for _ in 0..8 {
        let index = net.wire.iter().position(|it| it.source != NodeId(3) && it.target != NodeId(3));
        if let Some(index) = index {
            net.deliver(index);
        }
    }
    if net.node(1).applied() > net.node(1).snapshot().unwrap().position().index {
        net.snapshot(1);
    }
}

#[test]
fn snapshot_at_same_index_is_rejected() {
    let mut net = Net::new(1);
    net.elect(1);
    write(&mut net, 1, 3);
    net.snapshot(1);
    let again = net.snapshot(1);
    let refused = Completion::Refused(Refusal::BadSnapshot, Some(NodeId(1)));
    assert_eq!(net.completion(again), Some(refused));
}

#[test]
fn crash_during_snapshot_loses_no_data() {
    for keep in 0..12 {
        let mut net = Net::with(1, no_retention);
        net.elect(1);
        write(&mut net, 1, 20);
        net.snapshot(1);
        write(&mut net, 1, 5);

        net.sync_at_once(false);
        net.snapshot(1);
        net.crash(1, keep);
        net.restart(1);
        net.sync_at_once(true);
        net.run_ms(500);
        assert_eq!(net.role(1), Role::Leader);
        assert_eq!(net.monitor.states[&NodeId(1)].len(), 25, "kept {keep} records");
    }
}

// redisraft#43: snapshot and log on disk with a gap between them.
#[test]
fn recovery_rejects_incomplete_snapshot() {
    use raft_core::{Raft, RecoverError};
    use transport::Recover;
    let mut net = Net::with(1, no_retention);
    net.elect(1);
    write(&mut net, 1, 20);
    net.snapshot(1);

    let mut records = net.disk(1).durable().to_vec();
    let is_part = |record: &Record<u64>| matches!(record, Record::Snapshot { .. });
    let last = records.iter().rposition(|stored| is_part(&stored.record));
    records.remove(last.unwrap());
    let error = Raft::recover(net.nodes()[&NodeId(1)].config(), records).unwrap_err();
    assert!(matches!(error, RecoverError::IncompleteSnapshot { .. }), "{error}");
}

// A deposed leader's proposal may be inside the snapshot that it gets.
#[test]
fn installed_snapshot_completes_pending_proposal() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    net.partition(&[1]);
    let request = net.propose(1);
    net.settle();

    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    write(&mut net, leader, 30);
    net.snapshot(leader);

    net.heal();
    net.run_ms(1_000);
    assert!(net.node(1).snapshot().is_some());
    assert!(matches!(net.completion(request), Some(Completion::Unknown | Completion::Lost)));
    net.check_end();
}

#[test]
fn restore_is_delivered_in_pages() {
    let mut net = Net::with(1, no_retention);
    net.elect(1);
    for _ in 0..3_000 {
        net.propose(1);
    }
    net.settle();
    net.snapshot(1);

    net.crash(1, 0);
    net.restart(1);
    net.wake(1);
    let page_len = |event: &Event<u64>| match event {
        Event::Restore { commands, .. } => commands.len(),
        _ => 0,
    };
    assert!(net.events(1).iter().all(|event| page_len(event) <= 1_024));

    net.run_ms(400);
    let pages = net.events(1).iter().filter(|event| page_len(event) > 0);
    assert_eq!(pages.count(), 3);
    assert_eq!(net.monitor.states[&NodeId(1)].len(), 3_000);
}

#[test]
fn append_of_compacted_entries_is_acknowledged() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    write(&mut net, 1, 5);
    net.heartbeat(1);
    net.snapshot(2);
    let old = crate::common::messages::append(1, at(1, 1), &[entry(1, 2)], 2);
    let responses = net.inject(2, 1, old);
    let verdict = AppendResult::Matched { index: Index(2) };
    assert_eq!(responses, [crate::common::messages::reply(1, 0, verdict)]);
    assert_eq!(net.node(2).log().last().index, Index(6));
}

// A deposed leader receives a snapshot that contains its own committed proposal.
#[test]
fn proposal_in_snapshot_reports_unknown() {
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    let request = net.propose(1);
    net.flush();
    net.cut_one_way(2, 1);
    net.cut_one_way(3, 1);
    net.deliver_all();

    net.partition(&[1]);
    net.run_ms(1_000);
    let leader = net.leader().filter(|&id| id != 1).unwrap();
    write(&mut net, leader, 30);
    net.snapshot(leader);

    net.heal();
    net.run_ms(1_000);
    assert!(net.node(1).snapshot().is_some());
    assert_eq!(net.completion(request), Some(Completion::Unknown));
    net.check_end();
}

#[test]
fn reads_wait_for_restore() {
    let reads = |config: Config| no_retention(config).follower_reads();
    let mut net = Net::with(3, reads);
    net.elect(1);
    write(&mut net, 1, 5);
    net.heartbeat(1);
    let read = net.read(3);
    net.flush();
    let requests = net.take(3, 1);

    net.partition(&[3]);
    for _ in 0..3_000 {
        net.propose(1);
    }
    net.settle();
    net.snapshot(1);

    net.heal();
    net.time_out(1);
    while net.node(3).snapshot().is_none() {
        net.deliver(0);
    }
    assert!(net.node(3).applied() < net.node(3).commit_index(), "the first page of three");

    // A delayed response names an index that was applied, but the state is now being replaced.
    let [Message::ReadIndex { term, number }] = requests[..] else {
        panic!("expected one ReadIndex request: {requests:?}");
    };
    let response = Message::ReadIndexReply { term, number, index: Index(6) };
    net.inject(3, 1, response);
    assert_eq!(net.completion(read), None);
    net.run_ms(100);
    assert!(net.completion(read).is_some());
}

// The membership of the first start applies, with or without a snapshot.
#[test]
fn stored_membership_overrides_edited_config() {
    use raft_core::Raft;
    use transport::Recover;
    let mut net = Net::with(3, no_retention);
    net.elect(1);
    write(&mut net, 1, 3);
    let edited = Config::new(NodeId(1), [NodeId(1)]).unwrap();
    let voters = |net: &Net| {
        let raft = Raft::<u64>::recover(&edited, net.disk(1).durable().to_vec()).unwrap();
        raft.members().unwrap().voters().size()
    };
    assert_eq!(voters(&net), 3);
    net.snapshot(1);
    assert_eq!(voters(&net), 3);
}

// Found by simulation: the checkpoint of a local snapshot deleted the chunks of an incoming one.
#[test]
fn local_snapshot_restarts_incoming_transfer() {
    let mut net = Net::new(3);
    net.elect(1);
    net.propose(1);
    net.settle();
    net.heartbeat(1);

    let part = |previous: u64, is_last| {
        let commands = Batch::commands(Term(1), Index(previous + 1), [7_u64, 8]).unwrap();
        let members = crate::common::members(&[1, 2, 3], &[]);
        Message::InstallSnapshot {
            term: Term(1),
            round: 0,
            snapshot: Box::new(SnapshotMetadata { position: at(1, 50), members }),
            previous: Index(previous).into(),
            commands: Entries::new([commands]).unwrap(),
            is_last,
        }
    };
    let held = |responses: Vec<Message<u64>>| match responses[..] {
        [Message::SnapshotReply { held, .. }] => held.commands().unwrap(),
        _ => panic!("{responses:?}"),
    };

    assert_eq!(held(net.inject(3, 1, part(0, false))), Index(2));
    net.snapshot(3);
    assert_eq!(held(net.inject(3, 1, part(2, true))), Index(0));
}

/// The first or last chunk of a two-chunk snapshot at index 50.
fn part_of_two(term: u64, is_last: bool, commands: [u64; 2]) -> Message<u64> {
    let previous = Index(if is_last { 2 } else { 0 });
    let commands = Batch::commands(Term(1), previous.next(), commands).unwrap();
    let members = crate::common::members(&[1, 2, 3], &[]);
    let snapshot = Box::new(SnapshotMetadata { position: at(1, 50), members });
    let (term, commands) = (Term(term), Entries::new([commands]).unwrap());
    let previous = previous.into();
    Message::InstallSnapshot { term, round: 0, snapshot, previous, commands, is_last }
}

// Two nodes may list the same state in different orders, for example from a hash map.
#[test]
fn chunks_of_different_sources_never_mix() {
    use transport::cluster::Cluster;
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    // The first chunk comes from node 1 in term 1. Each case gives the second sender, its term,
    // whether it serves catch-up, and whether the follower restarts in between.
    for (sender, term, is_catch_up, restarts) in [
        (two, 2, false, false),
        (one, 2, false, false),
        (two, 1, true, false),
        (one, 1, true, false),
        (two, 2, false, true),
    ] {
        let case = format!("{sender}, term {term}, catch-up: {is_catch_up}, restarts: {restarts}");
        let part = |is_last, commands| {
            let chunk = part_of_two(term, is_last, commands);
            if is_catch_up { in_catch_up(chunk) } else { chunk }
        };
        let config = |id| Config::new(id, ids).unwrap();
        let mut cluster = Cluster::<raft_core::Raft<u64>>::new(ids, config).start().unwrap();
        cluster.inject(three, one, part_of_two(1, false, [1, 2])).unwrap();
        let mut records = cluster.nodes()[&three].disk().durable().to_vec();
        if restarts {
            cluster.crash(three, usize::MAX).unwrap();
            cluster.restart(three).unwrap();
        }
        if is_catch_up {
            // After two election timeouts it accepts catch-up messages.
            (0..2).for_each(|_| cluster.wake(three).unwrap());
        }

        let responses = cluster.inject(three, sender, part(true, [2, 1])).unwrap();
        let (position, held) = (at(1, 50), Index(0).into());
        let restart = if is_catch_up {
            Message::CatchUpNextChunk { term: Term(term), position, held }
        } else {
            Message::SnapshotReply { term: Term(term), round: 0, position, held }
        };
        assert!(responses.contains(&restart), "{case}: {responses:?}");

        cluster.inject(three, sender, part(false, [4, 3])).unwrap();
        cluster.inject(three, sender, part(true, [2, 1])).unwrap();

        // An environment may keep the part of the first sender, although the checkpoint has made it
        // obsolete.
        let newest = records.last().unwrap().token;
        let later = cluster.nodes()[&three].disk().durable().iter().filter(|it| it.token > newest);
        records.extend(later.cloned());
        let raft =
            <raft_core::Raft<u64> as transport::Recover>::recover(&config(three), records).unwrap();
        let batches = raft.snapshot().unwrap().commands().batches();
        let commands: Vec<u64> = batches.iter().flat_map(Batch::entries).copied().collect();
        assert_eq!(commands, [4, 3, 2, 1], "{case}");
    }
}

#[test]
fn catch_up_survives_stray_chunks_and_new_term() {
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    let config = |id| Config::new(id, ids).unwrap();
    let cluster = transport::cluster::Cluster::<raft_core::Raft<u64>>::new(ids, config);
    let mut cluster = cluster.start().unwrap();
    cluster.wake(three).unwrap();
    let first = in_catch_up(part_of_two(1, false, [1, 2]));
    cluster.inject(three, one, first.clone()).unwrap();

    let mut older = first.clone();
    let Message::CatchUpChunk { snapshot, .. } = &mut older else { unreachable!() };
    snapshot.position = at(1, 40);
    for (sender, stray) in [(one, first.clone()), (one, older), (two, first)] {
        assert_eq!(cluster.inject(three, sender, stray).unwrap(), []);
    }

    // The source has meanwhile got the entry of a short-lived leader.
    cluster.inject(three, one, in_catch_up(part_of_two(2, true, [3, 4]))).unwrap();
    assert_eq!(cluster.running(three).unwrap().commit_index(), Index(50));
}

#[test]
fn empty_snapshot_discards_earlier_chunks() {
    use transport::cluster::Cluster;
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    let config = |id| Config::new(id, ids).unwrap();
    let mut cluster = Cluster::<raft_core::Raft<u64>>::new(ids, config).start().unwrap();
    cluster.inject(three, one, part_of_two(1, false, [1, 2])).unwrap();

    // An environment may keep records that a checkpoint has made obsolete.
    let mut records = cluster.nodes()[&three].disk().durable().to_vec();
    let Message::InstallSnapshot { snapshot, .. } = part_of_two(2, false, [1, 2]) else {
        unreachable!("`part_of_two` returns InstallSnapshot");
    };
    let (term, previous, commands) = (Term(2), Index(0).into(), Entries::none());
    let empty =
        Message::InstallSnapshot { term, round: 0, snapshot, previous, commands, is_last: true };
    cluster.inject(three, two, empty).unwrap();

    let newest = records.last().unwrap().token;
    let later = cluster.nodes()[&three].disk().durable().iter().filter(|it| it.token > newest);
    records.extend(later.cloned());
    let raft =
        <raft_core::Raft<u64> as transport::Recover>::recover(&config(three), records).unwrap();
    assert_eq!(raft.snapshot().unwrap().commands().last().index, Index(0));
}

#[test]
fn lost_empty_snapshot_is_resent() {
    let mut net = Net::with(3, no_retention);
    net.partition(&[3]);
    net.elect(1);
    net.snapshot(1);
    net.run_ms(100);
    net.heal();
    net.run_ms(1_000);
    assert_eq!(net.node(3).snapshot().map(|it| it.position().index), Some(Index(1)));
}
