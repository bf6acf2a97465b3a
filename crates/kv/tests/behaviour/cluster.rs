//! Cluster scenarios: one to five nodes, with leader changes, crashes and partitions.
//!
//! The scenarios are those that broke other replicated stores; each names its source.

use std::time::Duration;

use kv::{Ask, Event, Refusal, Reply};
use raft_core::{Index, Role};
use transport::{Input, NodeId, Process as _, RequestId};

use crate::harness::{Harness, append, config, execute, get, put};

fn value_of(event: &Event) -> Option<&[u8]> {
    match event {
        Event::Done { reply: Reply::Value { value }, .. } => value.as_deref(),
        other => panic!("not a read value: {other:?}"),
    }
}

#[test]
fn clusters_of_each_size_serve_requests() {
    for count in [1, 2, 3, 5] {
        let mut harness = Harness::new(count, 1);
        let session = harness.session();
        assert_eq!(harness.get("x"), None);
        assert_eq!(harness.call(put(session, 1, "x", "")), Reply::Written);
        assert_eq!(harness.get("x"), Some("".into()), "an empty value differs from an absent key");
        assert_eq!(harness.call(append(session, 2, "x", "1")), Reply::Written);
        assert_eq!(harness.get("x"), Some("1".into()));
    }
}

// A rejected request was definitely not executed, and is returned.
#[test]
fn follower_rejects_request_with_leader_hint() {
    let mut harness = Harness::new(3, 2);
    let session = harness.session();
    let leader = harness.await_leader();
    harness.run_for(Duration::from_millis(100));
    let follower = harness.ids().into_iter().find(|&id| id != leader).unwrap();

    for ask in [Ask::Open, get("x"), put(session, 1, "x", "1"), append(session, 1, "x", "1")] {
        let Event::Refused { request, leader: hint, refusal } =
            harness.call_node(follower, ask.clone())
        else {
            panic!("a follower accepted {ask:?}");
        };
        assert_eq!((request.ask, hint), (ask, Some(leader)));
        assert_eq!(refusal, Refusal::Raft(raft_core::Refusal::NotLeader));
    }

    assert_eq!(harness.kv(follower).pending_len(), 0);
    assert_eq!(harness.get("x"), None);
}

// Dissertation 6.3: the leader crashes after committing, before the client receives the response.
// The retry at the next leader must not execute the command a second time.
#[test]
fn retry_after_leader_change_is_applied_once() {
    for seed in 0..20 {
        let mut harness = Harness::new(3, seed);
        let session = harness.session();

        let old = harness.await_leader();
        let before = harness.kv(old).raft().commit_index();
        harness.submit(old, append(session, 1, "x", "1"));
        harness.run_until(|harness| harness.kv(old).raft().commit_index() > before);
        harness.crash(old);

        let new = harness.await_other_leader(old);
        assert_eq!(harness.call(append(session, 1, "x", "1")), Reply::Written);
        assert_eq!(harness.get("x"), Some("1".into()));
        assert_eq!(harness.kv(new).machine().get(b"x"), Some(&"1".into()));

        harness.restart(old);
        harness.run_for(Duration::from_secs(1));
        assert_eq!(harness.kv(old).machine(), harness.kv(new).machine());
    }
}

// Every request completes, unless its node crashes.
#[test]
fn request_to_crashed_leader_gets_no_response() {
    let mut harness = Harness::new(3, 3);
    let session = harness.session();
    let leader = harness.await_leader();
    let write = harness.submit(leader, put(session, 1, "x", "1"));
    let read = harness.submit(leader, get("x"));
    harness.crash(leader);
    harness.restart(leader);
    harness.run_for(Duration::from_secs(20));
    assert!(!harness.responses().contains_key(&write) && !harness.responses().contains_key(&read));
    assert!(harness.pending().is_empty());
    assert_eq!(harness.get("x"), None, "the write never reached the log");
}

// redisraft#14: total loss of data on failover, because only the leader applied the log.
#[test]
fn write_survives_failover() {
    let mut harness = Harness::new(3, 4);
    let session = harness.session();
    let old = harness.await_leader();
    assert_eq!(harness.call(put(session, 1, "x", "1")), Reply::Written);
    harness.crash(old);
    let new = harness.await_other_leader(old);
    assert_eq!(value_of(&harness.call_node(new, get("x"))), Some(&b"1"[..]));
}

// redisraft#19, etcd#741, consul#54: a deposed leader in a minority served old values.
#[test]
fn partitioned_leader_serves_no_read() {
    for seed in 0..20 {
        let mut harness = Harness::new(3, seed);
        let session = harness.session();
        harness.call(put(session, 1, "x", "old"));

        let old = harness.await_leader();
        harness.partition(&[old]);
        let early = harness.submit(old, get("x"));
        let new = harness.await_other_leader(old);
        let written = harness.call_node(new, put(session, 2, "x", "new"));
        assert!(matches!(written, Event::Done { reply: Reply::Written, .. }));

        let late = harness.submit(old, get("x"));
        harness.run_for(Duration::from_secs(2));
        assert!(
            harness.kv(old).raft().role() != Role::Leader,
            "a leader without a quorum steps down"
        );
        harness.heal();
        harness.run_for(Duration::from_secs(2));

        for id in [early, late] {
            assert!(
                matches!(&harness.responses()[&id], Event::Refused { request, .. } if request.ask == get("x")),
                "{:?}",
                harness.responses()[&id]
            );
        }
    }
}

// etcd#20418: a paused leader served a stale read when it resumed.
#[test]
fn paused_leader_serves_no_stale_read() {
    for seed in 0..20 {
        let mut harness = Harness::new(3, seed);
        let session = harness.session();
        harness.call(put(session, 1, "x", "old"));

        let old = harness.await_leader();
        let early = harness.submit(old, get("x"));
        harness.paused.insert(old);
        let new = harness.await_other_leader(old);
        let written = harness.call_node(new, put(session, 2, "x", "new"));
        assert!(matches!(written, Event::Done { .. }));

        harness.paused.remove(&old);
        let late = harness.submit(old, get("x"));
        harness.run_for(Duration::from_secs(2));
        assert!(matches!(harness.responses()[&late], Event::Refused { .. }));
        assert!(harness.responses().contains_key(&early));
    }
}

// Persist before send: the store forwards Raft's messages with their durability barriers.
#[test]
fn vote_is_sent_after_it_is_durable() {
    use transport::environment::Scripted;
    use transport::{Context, Effect, Effects, Recover as _, Time};
    let mut kv = kv::Kv::recover(&config(1, 3), vec![]).unwrap();
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let message =
        raft_core::Message::Vote { term: raft_core::Term(1), last: raft_core::Position::default() };
    let from = NodeId(2);
    let cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
    kv.step(Input::Message { from, message }, &mut cx.with_intact_log(true));

    let effects: Vec<_> = effects.drain().collect();
    let [Effect::Persist { token, .. }, Effect::Send { to, after, .. }] = &effects[..] else {
        panic!("expected a persist followed by a send: {effects:?}");
    };
    assert_eq!((to, after), (&from, token));
}

// redisraft PR 22, etcd#7331: a new leader served reads before its no-op committed.
#[test]
fn new_leader_defers_reads_until_noop_commits() {
    for seed in 0..20 {
        let mut harness = Harness::new(3, seed);
        let session = harness.session();
        let old = harness.await_leader();

        // The write commits, but the leader crashes before any follower learns the commit index.
        let before = harness.kv(old).raft().commit_index();
        harness.submit(old, put(session, 1, "x", "1"));
        harness.run_until(|harness| harness.kv(old).raft().commit_index() > before);
        harness.crash(old);

        let new = harness.await_other_leader(old);
        harness.partition(&[new]);
        let read = harness.submit(new, get("x"));
        harness.run_for(Duration::from_millis(100));
        assert!(!harness.responses().contains_key(&read), "no entry of this term is committed");

        harness.heal();
        harness.run_until(|harness| !harness.pending().contains_key(&read));
        match &harness.responses()[&read] {
            Event::Refused { .. } => assert_eq!(harness.get("x"), Some("1".into())),
            done => assert_eq!(value_of(done), Some(&b"1"[..])),
        }
    }
}

// redisraft#18, etcd#3879: empty or old values right after a restart.
#[test]
fn reads_after_restart_wait_for_log_replay() {
    for count in [1, 2, 3] {
        let mut harness = Harness::new(count, 6);
        let session = harness.session();
        harness.call(put(session, 1, "x", "1"));

        for id in harness.ids() {
            harness.crash(id);
        }
        for id in harness.ids() {
            harness.restart(id);
            assert_eq!(harness.kv(id).machine().applied(), Index(0));
        }

        let mut reads = vec![];
        for _ in 0..200 {
            harness.run_for(Duration::from_millis(5));
            for id in harness.ids() {
                reads.push(harness.submit(id, get("x")));
            }
        }
        harness.run_for(Duration::from_secs(1));

        let responses = reads.iter().map(|id| &harness.responses()[id]);
        let served: Vec<_> =
            responses.filter(|event| matches!(event, Event::Done { .. })).collect();
        assert!(served.len() > 50, "{} reads were served", served.len());
        assert!(served.iter().all(|event| value_of(event) == Some(b"1")));
    }
}

// redisraft#13: a single write was re-executed in an infinite loop.
#[test]
fn log_stops_growing_after_single_write() {
    let mut harness = Harness::new(3, 7);
    let session = harness.session();
    harness.call(append(session, 1, "x", "1"));
    let leader = harness.await_leader();
    let commit = harness.kv(leader).raft().commit_index();
    harness.run_for(Duration::from_secs(30));
    assert_eq!(harness.kv(leader).raft().commit_index(), commit);
    assert_eq!(harness.kv(leader).raft().log().last().index, commit);
    assert_eq!(harness.get("x"), Some("1".into()));
}

// redisraft#21: a healthy cluster reported no leader forever.
#[test]
fn healed_cluster_agrees_on_leader() {
    for seed in 0..20 {
        let mut harness = Harness::new(5, seed);
        harness.loss_per_mille = 200;
        for round in 0..10 {
            let victim = NodeId(1 + (seed as u32 + round) % 5);
            if round % 2 == 0 {
                harness.crash(victim);
                harness.run_for(Duration::from_millis(120));
                harness.restart(victim);
            } else {
                harness.partition(&[victim]);
                harness.run_for(Duration::from_millis(400));
                harness.heal();
            }
        }

        harness.loss_per_mille = 0;
        harness.run_for(Duration::from_secs(2));
        let leader = harness.leader();
        assert!(leader.is_some());
        assert!(harness.ids().iter().all(|&id| harness.kv(id).raft().leader() == leader));
    }
}

// etcd#14370: a single node acknowledged a write before it was durable.
#[test]
fn single_node_acknowledges_only_after_fsync() {
    let mut harness = Harness::new(1, 8);
    let session = harness.session();
    harness.sync_after = None;
    let write = harness.submit(NodeId(1), put(session, 1, "x", "1"));
    harness.run_for(Duration::from_secs(5));
    assert!(!harness.responses().contains_key(&write));
    assert_eq!(harness.kv(NodeId(1)).machine().get(b"x"), None);

    harness.sync_after = Some(Duration::from_micros(100));
    harness.crash(NodeId(1));
    harness.restart(NodeId(1));
    assert!(harness.monitor.orphans.contains(&write));
    assert_eq!(harness.call(put(session, 1, "x", "1")), Reply::Written);
    assert_eq!(harness.get("x"), Some("1".into()));
}

// redisraft#23: an error reply for a write that committed. A deposed leader waits for the outcome
// of a write in its log, and never reports it as rejected.
#[test]
fn overwritten_write_is_lost_and_retry_succeeds() {
    let mut harness = Harness::new(3, 9);
    let session = harness.session();
    let old = harness.await_leader();
    harness.partition(&[old]);
    let write = harness.submit(old, append(session, 1, "x", "1"));

    let new = harness.await_other_leader(old);
    let other = harness.call_node(new, Ask::Open);
    assert!(matches!(other, Event::Done { .. }));
    assert!(!harness.responses().contains_key(&write), "the outcome is not known yet");

    harness.heal();
    harness.run_until(|harness| harness.responses().contains_key(&write));
    assert_eq!(harness.responses()[&write], Event::Lost { id: write });
    assert_eq!(harness.get("x"), None);
    harness.call(append(session, 1, "x", "1"));
    assert_eq!(harness.get("x"), Some("1".into()));
}

#[test]
fn unresolved_write_times_out_as_unknown() {
    let timeout = Duration::from_secs(3);
    let mut harness = Harness::with(3, 10, |config| {
        kv::Config::new(config.raft().clone().outcome_timeout(timeout))
    });
    let session = harness.session();
    let old = harness.await_leader();
    harness.partition(&[old]);
    let write = harness.submit(old, append(session, 1, "x", "1"));
    harness.run_for(Duration::from_secs(1));
    assert!(!harness.responses().contains_key(&write));
    harness.run_for(Duration::from_secs(4));
    assert_eq!(harness.responses()[&write], Event::Unknown { id: write });
    assert_eq!(harness.kv(old).pending_len(), 0);
}

#[test]
fn duplicate_request_id_is_rejected() {
    let mut harness = Harness::new(1, 11);
    harness.await_leader();
    let first = harness.submit(NodeId(1), Ask::Open);

    let mut kv = harness.kv(NodeId(1)).clone();
    let mut effects = transport::Effects::new();
    let mut choices = transport::environment::Scripted::default();
    let request = kv::Request { id: first, ask: get("x") };
    let mut cx = transport::Context::new(harness.now(), harness.now(), &mut choices, &mut effects);
    kv.step(Input::Request(request.clone()), &mut cx);

    let leader = Some(NodeId(1));
    let refused = Event::Refused { request, leader, refusal: Refusal::RepeatedId };
    let effect = effects.drain().next();
    assert!(matches!(effect, Some(transport::Effect::Emit { event, .. }) if event == refused));
    assert_eq!(kv.pending_len(), 1);
    harness.run_until(|harness| harness.responses().contains_key(&first));
    assert!(matches!(harness.responses()[&first], Event::Done { .. }));
}

#[test]
fn excess_requests_are_rejected_as_overloaded() {
    let requests_max = 4;
    let mut harness = Harness::with(3, 12, |config| {
        kv::Config::new(config.raft().clone().requests_max(requests_max).unwrap())
    });
    let session = harness.session();
    let leader = harness.await_leader();

    let submitted: Vec<RequestId> = (0..10)
        .map(|index| {
            let odd = index % 2 == 1;
            let ask = if odd { get("x") } else { append(session, 1, "x", "1") };
            let id = harness.submit(leader, ask);
            assert!(harness.kv(leader).pending_len() <= requests_max);
            id
        })
        .collect();

    let overload = Refusal::Raft(raft_core::Refusal::Overloaded);
    for id in &submitted[requests_max..] {
        assert!(
            matches!(&harness.responses()[id], Event::Refused { refusal, .. } if *refusal == overload)
        );
    }

    harness.run_for(Duration::from_secs(1));
    for id in &submitted[..requests_max] {
        assert!(matches!(harness.responses()[id], Event::Done { .. }));
    }
    assert_eq!(harness.get("x"), Some("1".into()));
}

#[test]
fn oversized_requests_never_reach_log() {
    let mut harness =
        Harness::with(1, 13, |config| config.key_bytes_max(3).unwrap().value_bytes_max(5).unwrap());
    let session = harness.session();
    let node = NodeId(1);
    let before = harness.kv(node).raft().log().last().index;

    let swap = |expected: &str, value: &str| {
        let (key, expected, value) = ("x".into(), Some(expected.into()), value.into());
        execute(session, 1, kv::Operation::CompareAndSet { key, expected, value })
    };
    let long_key = Refusal::KeyTooLong { bytes_max: 3 };
    let long_value = Refusal::ValueTooLong { bytes_max: 5 };
    for (ask, expected) in [
        (get("four"), long_key),
        (put(session, 1, "four", ""), long_key),
        (put(session, 1, "x", "123456"), long_value),
        (append(session, 1, "x", "123456"), long_value),
        (swap("123456", ""), long_value),
        (swap("", "123456"), long_value),
    ] {
        let Event::Refused { request, refusal, .. } = harness.call_node(node, ask.clone()) else {
            panic!("{ask:?} was accepted");
        };
        assert_eq!((request.ask, refusal), (ask, expected));
    }

    assert_eq!(harness.kv(node).raft().log().last().index, before);
    assert_eq!(harness.kv(node).pending_len(), 0);
    assert_eq!(harness.call(put(session, 1, "xyz", "12345")), Reply::Written);
}

#[test]
fn restart_rebuilds_state_machine() {
    let mut harness = Harness::new(3, 14);
    let (one, two) = (harness.session(), harness.session());
    for sequence in 1..=20 {
        harness.call(append(one, sequence, "x", "1"));
        harness.call(put(two, sequence, "y", &sequence.to_string()));
    }
    harness.run_for(Duration::from_secs(1));
    let before = harness.kv(NodeId(2)).machine().clone();

    for id in harness.ids() {
        harness.crash(id);
    }
    for id in harness.ids() {
        harness.restart(id);
    }
    harness.call(get("x"));
    harness.run_for(Duration::from_secs(1));

    for id in harness.ids() {
        let machine = harness.kv(id).machine();
        assert_eq!(machine.get(b"x").map(|value| value.len()), Some(20));
        assert_eq!(machine.get(b"y"), Some(&"20".into()));
        assert_eq!(machine.sessions_len(), before.sessions_len());
    }

    // The session's cached reply also survives, so a retry returns it.
    assert_eq!(harness.call(append(one, 20, "x", "1")), Reply::Written);
    assert_eq!(harness.get("x").map(|value| value.len()), Some(20));
}

#[test]
fn restart_loads_snapshot_and_replays_suffix() {
    let mut harness = Harness::with(3, 4, |config| config.snapshot_entries(100).unwrap());
    let session = harness.session();
    for sequence in 1..=450 {
        let key = format!("k{}", sequence % 7);
        harness.call(put(session, sequence, &key, &sequence.to_string()));
    }
    harness.run_for(Duration::from_secs(1));

    let before: Vec<_> = harness.ids().iter().map(|&id| harness.kv(id).machine().clone()).collect();
    for id in harness.ids() {
        harness.crash(id);
        harness.restart(id);
        let snapshot = harness.kv(id).raft().snapshot().unwrap().position().index;
        assert!(snapshot >= Index(400), "{snapshot}");
    }

    assert_eq!(harness.get("k2"), Some("450".into()));
    harness.run_for(Duration::from_secs(1));
    for (id, before) in harness.ids().into_iter().zip(before) {
        assert_eq!(harness.kv(id).machine().get(b"k2"), before.get(b"k2"));
        assert_eq!(harness.kv(id).machine().sessions_len(), 1);
    }

    // The session survives the snapshot, so a retry is not executed again.
    let retry = put(session, 450, "k2", "again");
    assert_eq!(harness.call(retry), Reply::Written);
    assert_eq!(harness.get("k2"), Some("450".into()));
}

#[test]
fn snapshots_bound_log_size() {
    let small = |config: kv::Config| config.snapshot_entries(50).unwrap();
    let mut harness = Harness::with(1, 4, small);
    let session = harness.session();
    for sequence in 1..=3_000 {
        harness.call(put(session, sequence, "x", &sequence.to_string()));
        assert!(harness.nodes()[&NodeId(1)].disk().durable().len() < 1_300);
    }
}
