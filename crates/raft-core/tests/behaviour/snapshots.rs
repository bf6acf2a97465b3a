//! Log compaction and snapshot transfer.

use std::time::Duration;

use crate::common::clients::Ending;
use crate::common::say::matched;
use crate::common::{Net, at, entry};
use raft_core::{
    Batch, Config, Entries, Event, Index, Message, PeerState, Record, Refusal, Role, SnapshotHead,
    Term, Verdict,
};
use transport::NodeId;

fn cut(config: Config) -> Config {
    config.kept_bytes_max(0)
}

fn write(net: &mut Net, leader: u32, count: usize) {
    for _ in 0..count {
        net.propose(leader);
        net.settle();
    }
}

#[test]
fn a_snapshot_replaces_the_log_in_memory_and_on_disk() {
    let mut net = Net::with(3, cut);
    net.elect(1);
    write(&mut net, 1, 2_000);
    let records = net.disk(1).durable().len();
    let stored = net.snapshot(1);
    assert_eq!(net.ending(stored), Some(Ending::Done));
    assert_eq!(net.node(1).log().base().index, Index(2_001));
    // 667 parts take the place of 2,001 records; up to 1,024 records before them stay.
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
fn an_empty_state_and_a_single_node_have_snapshots_too() {
    let mut net = Net::with(1, cut);
    net.elect(1);
    let stored = net.snapshot(1);
    assert_eq!(net.ending(stored), Some(Ending::Done));
    net.crash(1, 0);
    net.restart(1);
    net.settle();
    net.elect(1);
    write(&mut net, 1, 1);
    assert_eq!(net.log(1), [2, 2]);
}

#[test]
fn a_follower_that_lacks_compacted_entries_gets_a_snapshot_and_then_the_rest() {
    let mut net = Net::with(3, cut);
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
    // It survives a crash, and leads if it must.
    net.crash(3, 0);
    net.restart(3);
    net.crash(1, 0);
    net.run_ms(2_000);
    assert!(net.leader().is_some());
    net.check_end();
}

#[test]
fn a_snapshot_that_has_arrived_leaves_the_memory_with_the_next_one() {
    let mut net = Net::with(3, cut);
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
fn a_follower_that_is_a_little_behind_needs_no_snapshot() {
    let mut net = Net::new(3);
    net.elect(1);
    net.partition(&[3]);
    write(&mut net, 1, 100);
    net.snapshot(1);
    net.heal();
    net.run_ms(300);
    assert_eq!((net.commit(3), net.node(3).snapshot()), (101, None));
}

// hashicorp/raft#697, #704: what followed a snapshot's last index in the old log survived, and the
// follower rejected every append and downloaded forever.
#[test]
fn a_conflicting_entry_at_the_snapshots_last_index_does_not_survive() {
    let mut net = Net::seeded(3, 1, cut, |id| {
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
    assert_eq!(net.log(3), net.log(leader), "the disk does not bring it back");
}

// camunda#6092, etcd raft#157: an old snapshot, or one that arrives twice.
#[test]
fn a_snapshot_of_entries_that_a_node_has_changes_nothing() {
    let mut net = Net::with(3, cut);
    net.elect(1);
    write(&mut net, 1, 5);
    net.heartbeat(1);
    let install = |index: u64, previous, is_last| Message::InstallSnapshot {
        term: Term(1),
        round: 0,
        snapshot: Box::new(SnapshotHead {
            position: at(1, index),
            members: crate::common::members(&[1, 2, 3], &[]),
        }),
        previous: Index(previous),
        commands: Entries::none(),
        is_last,
    };
    let log = net.log(2);
    for index in [1, 3, 6] {
        let answers = net.hear(2, 1, install(index, 0, true));
        assert!(matches!(answers[..], [Message::AppendReply { verdict, .. }]
            if verdict == matched(index)));
    }
    assert_eq!((net.log(2), net.node(2).snapshot()), (log, None));
    // Nor when the entries themselves are gone.
    net.snapshot(2);
    assert_eq!(net.node(2).log().base().index, Index(6));
    let answers = net.hear(2, 1, install(3, 0, true));
    assert!(matches!(answers[..], [Message::AppendReply { .. }]));
    assert_eq!((net.node(2).log().base().index, net.commit(2)), (Index(6), 6));
    // The middle of a snapshot whose beginning never came.
    let answers = net.hear(2, 1, install(60, 7, false));
    assert!(matches!(answers[..], [Message::SnapshotReply { held: Index(0), .. }]));
}

#[test]
fn a_lost_part_is_sent_again_and_a_crash_of_the_follower_begins_anew() {
    let small = |config: Config| cut(config).append_entries_max(2).unwrap();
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
        assert_eq!(installs(&net), 4, "a few messages ahead");
        net.deliver_all_but_snapshots();
        if crashes {
            net.crash(3, 0);
            net.restart(3);
        }
        net.run_ms(1_000);
        assert_eq!(net.commit(3), net.commit(1));
    }
}

// hashicorp/raft#704: a snapshot on its way is given up for each newer one.
#[test]
fn a_slow_transfer_outlasts_newer_snapshots() {
    let small = |config: Config| {
        let config = cut(config).append_entries_max(1).unwrap();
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
            write_quietly(&mut net);
        }
        installed = net.node(3).snapshot().map(|it| it.position().index);
        if installed.is_some() {
            break;
        }
    }
    assert!(net.node(1).snapshot().unwrap().position().index > first.unwrap());
    assert_eq!(installed, first, "the first one arrives whole");
}

/// One more entry on a quorum, and a new snapshot of it.
fn write_quietly(net: &mut Net) {
    net.propose(1);
    net.flush();
    for _ in 0..8 {
        let place = net.wire.iter().position(|it| it.source != NodeId(3) && it.target != NodeId(3));
        if let Some(place) = place {
            net.deliver(place);
        }
    }
    if net.node(1).applied() > net.node(1).snapshot().unwrap().position().index {
        net.snapshot(1);
    }
}

#[test]
fn a_snapshot_is_refused_unless_it_is_new_and_applied() {
    let mut net = Net::new(1);
    net.elect(1);
    write(&mut net, 1, 3);
    net.snapshot(1);
    let again = net.snapshot(1);
    let refused = Ending::Refused(Refusal::BadSnapshot, Some(NodeId(1)));
    assert_eq!(net.ending(again), Some(refused));
}

#[test]
fn a_crash_while_a_snapshot_is_written_loses_nothing() {
    for keep in 0..12 {
        let mut net = Net::with(1, cut);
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
fn a_snapshot_without_all_its_parts_is_not_taken_for_one() {
    use raft_core::{Raft, RecoverError};
    use transport::Recover;
    let mut net = Net::with(1, cut);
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
fn the_fate_of_a_proposal_that_a_snapshot_may_contain_is_unknown() {
    let mut net = Net::with(3, cut);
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
    assert!(matches!(net.ending(request), Some(Ending::Unknown | Ending::Lost)));
    net.check_end();
}

#[test]
fn the_application_of_a_restarted_node_loads_the_snapshot_in_pages() {
    let mut net = Net::with(1, cut);
    net.elect(1);
    for _ in 0..3_000 {
        net.propose(1);
    }
    net.settle();
    net.snapshot(1);
    net.crash(1, 0);
    net.restart(1);
    net.wake(1);
    let most = |event: &Event<u64>| match event {
        Event::Restore { commands, .. } => commands.len(),
        _ => 0,
    };
    assert!(net.events(1).iter().all(|event| most(event) <= 1_024));
    net.run_ms(400);
    let pages = net.events(1).iter().filter(|event| most(event) > 0);
    assert_eq!(pages.count(), 3);
    assert_eq!(net.monitor.states[&NodeId(1)].len(), 3_000);
}

#[test]
fn an_append_from_before_the_snapshot_is_answered_as_known() {
    let mut net = Net::with(3, cut);
    net.elect(1);
    write(&mut net, 1, 5);
    net.heartbeat(1);
    net.snapshot(2);
    let old = crate::common::say::append(1, at(1, 1), &[entry(1, 2)], 2);
    let answers = net.hear(2, 1, old);
    let verdict = Verdict::Matched { index: Index(2) };
    assert_eq!(answers, [crate::common::say::reply(1, 0, verdict)]);
    assert_eq!(net.node(2).log().last().index, Index(6));
}

// The same, and the proposal was committed after all.
#[test]
fn a_proposal_inside_a_snapshot_is_never_called_lost() {
    let mut net = Net::with(3, cut);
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
    assert_eq!(net.ending(request), Some(Ending::Unknown));
    net.check_end();
}

#[test]
fn no_read_is_served_while_a_snapshot_is_loaded() {
    let reads = |config: Config| cut(config).follower_reads();
    let mut net = Net::with(3, reads);
    net.elect(1);
    write(&mut net, 1, 5);
    net.heartbeat(1);
    let read = net.read(3);
    net.flush();
    let question = net.take(3, 1);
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
    assert!(net.node(3).applied() < net.node(3).commit(), "the first page of three");
    // An old answer: the state that it names was there, and is not any more.
    let [Message::ReadIndex { term, number }] = question[..] else {
        panic!("one question: {question:?}");
    };
    let answer = Message::ReadIndexReply { term, number, index: Index(6) };
    net.hear(3, 1, answer);
    assert_eq!(net.ending(read), None);
    net.run_ms(100);
    assert!(net.ending(read).is_some());
}

// The members are those of the first start, with a snapshot or without.
#[test]
fn an_edited_configuration_counts_neither_before_a_snapshot_nor_after_it() {
    use raft_core::Raft;
    use transport::Recover;
    let mut net = Net::with(3, cut);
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

// Found by a campaign: the checkpoint of the node's own snapshot forgot the parts of the arriving
// one.
#[test]
fn a_snapshot_that_arrives_begins_again_after_the_node_has_taken_its_own() {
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
            snapshot: Box::new(SnapshotHead { position: at(1, 50), members }),
            previous: Index(previous),
            commands: Entries::new([commands]).unwrap(),
            is_last,
        }
    };
    let held = |answers: Vec<Message<u64>>| match answers[..] {
        [Message::SnapshotReply { held, .. }] => held,
        _ => panic!("{answers:?}"),
    };
    assert_eq!(held(net.hear(3, 1, part(0, false))), Index(2));
    net.snapshot(3);
    assert_eq!(held(net.hear(3, 1, part(2, true))), Index(0));
}

/// A part with two commands of the snapshot at entry 50, and whether it is the last of two.
fn part_of_two(term: u64, round: u64, is_last: bool, commands: [u64; 2]) -> Message<u64> {
    let previous = Index(if is_last { 2 } else { 0 });
    let commands = Batch::commands(Term(1), previous.next(), commands).unwrap();
    let members = crate::common::members(&[1, 2, 3], &[]);
    let snapshot = Box::new(SnapshotHead { position: at(1, 50), members });
    let (term, commands) = (Term(term), Entries::new([commands]).unwrap());
    Message::InstallSnapshot { term, round, snapshot, previous, commands, is_last }
}

// Two nodes may list the same state in different orders, for example from a hash map.
#[test]
fn parts_of_two_senders_or_terms_never_form_one_snapshot() {
    use transport::cluster::Cluster;
    const LOAN: u64 = u64::MAX;
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    // The second sender with its term and round, after the leader 1 of term 1; and whether the
    // follower restarts between them.
    for (sender, term, round, restarts) in [
        (two, 2, 0, false),
        (one, 2, 0, false),
        (two, 1, LOAN, false),
        (one, 1, LOAN, false),
        (two, 2, 0, true),
    ] {
        let case = format!("{sender}, term {term}, round {round}, restarts: {restarts}");
        let config = |id| Config::new(id, ids).unwrap();
        let mut cluster = Cluster::<raft_core::Raft<u64>>::new(ids, config).start().unwrap();
        cluster.hear(three, one, part_of_two(1, 0, false, [1, 2])).unwrap();
        let mut records = cluster.nodes()[&three].disk().durable().to_vec();
        if restarts {
            cluster.crash(three, usize::MAX).unwrap();
            cluster.restart(three).unwrap();
        }
        if round == LOAN {
            // After two election timeouts it accepts catch-up messages.
            (0..2).for_each(|_| cluster.wake(three).unwrap());
        }
        let answers = cluster.hear(three, sender, part_of_two(term, round, true, [2, 1])).unwrap();
        let is_empty =
            |it: &Message<u64>| matches!(it, Message::SnapshotReply { held: Index(0), .. });
        assert!(answers.iter().any(is_empty), "{case}: {answers:?}");

        cluster.hear(three, sender, part_of_two(term, round, false, [4, 3])).unwrap();
        cluster.hear(three, sender, part_of_two(term, round, true, [2, 1])).unwrap();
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
fn an_empty_snapshot_does_not_inherit_the_parts_of_an_unfinished_one() {
    use transport::cluster::Cluster;
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    let config = |id| Config::new(id, ids).unwrap();
    let mut cluster = Cluster::<raft_core::Raft<u64>>::new(ids, config).start().unwrap();
    cluster.hear(three, one, part_of_two(1, 0, false, [1, 2])).unwrap();
    // An environment may keep records that a checkpoint has made obsolete.
    let mut records = cluster.nodes()[&three].disk().durable().to_vec();
    let Message::InstallSnapshot { snapshot, .. } = part_of_two(2, 0, false, [1, 2]) else {
        unreachable!("it builds a part");
    };
    let (term, previous, commands) = (Term(2), Index(0), Entries::none());
    let empty =
        Message::InstallSnapshot { term, round: 0, snapshot, previous, commands, is_last: true };
    cluster.hear(three, two, empty).unwrap();
    let newest = records.last().unwrap().token;
    let later = cluster.nodes()[&three].disk().durable().iter().filter(|it| it.token > newest);
    records.extend(later.cloned());
    let raft =
        <raft_core::Raft<u64> as transport::Recover>::recover(&config(three), records).unwrap();
    assert_eq!(raft.snapshot().unwrap().commands().last().index, Index(0));
}

#[test]
fn an_empty_snapshot_that_was_lost_is_sent_again() {
    let mut net = Net::with(3, cut);
    net.partition(&[3]);
    net.elect(1);
    net.snapshot(1);
    net.run_ms(100);
    net.heal();
    net.run_ms(1_000);
    assert_eq!(net.node(3).snapshot().map(|it| it.position().index), Some(Index(1)));
}
