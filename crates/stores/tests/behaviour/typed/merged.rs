//! Merged tokens: they shrink again, and never keep a stale read context.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use clocks::Dot;
use stores::crdt::{Merge, OrSet, SetUpdate};
use stores::eventual::typed::{Config, Event, Message, Refusal, Request, Session};
use transport::environment::{Choose, Seeded};
use transport::{Input, NodeId};

use super::harness::{ID, TestCluster};

type Set = OrSet<u32>;

fn insert(key: u32, element: u32) -> Request<SetUpdate<u32>> {
    Request::update(ID, key.to_string(), SetUpdate::Insert(element))
}

/// Inserts into each key with the same token, and merges the responses.
fn fan_out(
    cluster: &mut TestCluster<Set>,
    sent: &Session,
    keys: impl Iterator<Item = u32>,
) -> Session {
    let mut merged = Session::new();
    for key in keys {
        let mut session = sent.clone();
        cluster.run(0, insert(key, 1), &mut session);
        merged.merge(&session);
    }
    cluster.0.settle().unwrap();
    merged
}

fn through_json(session: &Session) -> Session {
    serde_json::from_str(&serde_json::to_string(session).unwrap()).unwrap()
}

#[test]
fn merge_drops_context_superseded_by_eviction() {
    // The eviction is still listed, or only in the digest.
    for other_keys in [64, 120] {
        let mut cluster = TestCluster::<Set>::new();
        let mut first = Session::new();
        cluster.run(0, insert(0, 1), &mut first);
        let second = first.clone();
        for key in 0..=other_keys {
            cluster.run(0, insert(key, 2), &mut first);
            cluster.0.settle().unwrap();
        }

        let mut merged = through_json(&first);
        merged.merge(&second);
        assert!(!merged.has_context(b"0"));
        let rest =
            cluster.run_after_read(0, Request::update(ID, "0", SetUpdate::Remove(2)), &mut merged);
        assert_eq!(rest.unwrap().to_string(), "{1}");
    }
}

#[test]
fn long_session_keeps_concurrent_contexts() {
    for (width, keys) in [(8, 1_000), (8, 64), (8, 72), (100, 100)] {
        let mut cluster = TestCluster::<Set>::new();
        let mut session = Session::new();
        for round in 0..200 / width {
            let mut used = (round * width..(round + 1) * width).map(|key| key % keys);
            session = fan_out(&mut cluster, &session, used.clone());
            let has_all = used.all(|key| session.has_context(key.to_string().as_bytes()));
            assert!(has_all, "{width} of {keys} keys, round {round}");
        }
    }
}

#[test]
fn overlapping_requests_keep_their_read_contexts() {
    let mut cluster = TestCluster::<Set>::new();
    let mut kept = BTreeMap::new();
    let mut in_flight = VecDeque::new();
    for key in 0..300 {
        let mut session = Session::new();
        for token in kept.values() {
            session.merge(token);
        }
        let included: Vec<u32> = kept.keys().copied().collect();
        assert!(included.iter().all(|it| session.has_context(it.to_string().as_bytes())), "{key}");

        cluster.run(0, insert(key, 1), &mut session);
        cluster.0.settle().unwrap();
        in_flight.push_back((key, included, session));
        if in_flight.len() == 4 {
            let (key, included, response) = in_flight.pop_front().unwrap();
            kept.retain(|it, _| !included.contains(it));
            kept.insert(key, response);
        }
    }
}

#[test]
fn clear_covers_reads_of_merged_sessions() {
    for seed in 0..12 {
        let contexts_max = 1 + seed as usize % 4;
        let mut cluster =
            TestCluster::<Set>::with(|it| Config::from(it).session_contexts_max(contexts_max));
        let mut random = Seeded::new(seed);
        let mut tasks: [(Session, BTreeSet<u32>); 3] = Default::default();

        for element in 0..400 {
            cluster.0.settle().unwrap();
            let (other, read_by_other) = tasks[random.choose(3) as usize].clone();
            let (session, read) = &mut tasks[random.choose(3) as usize];
            if random.choose(2 + seed * seed / 4) == 0 {
                let mut reverse = other.clone();
                reverse.merge(session);
                session.merge(&through_json(&other));
                assert_eq!(*session, reverse, "seed {seed}: commutative");
                assert!(!reverse.merge(&other), "seed {seed}: idempotent");
                read.extend(read_by_other);
            }

            let key = random.choose(6) as u32;
            let is_clear = random.choose(3) == 0;
            let update = if is_clear { SetUpdate::Clear } else { SetUpdate::Insert(element) };
            let key = key.to_string();
            if is_clear && !session.has_context(key.as_bytes()) {
                cluster.run(0, Request::get(ID, key.clone()), session);
            }
            let set = cluster.run(0, Request::update(ID, key, update), session).unwrap();
            assert!(!is_clear || set.iter().all(|it| !read.contains(it)), "seed {seed}");
            read.extend(set.iter());
        }
    }
}

#[test]
fn oversized_token_shrinks_before_write() {
    for (keys_max, attempts) in [(8, 1), (256, 2)] {
        let mut cluster = TestCluster::<Set>::with(|it| {
            Config::from(it.value_bytes_max(200).unwrap()).session_keys_max(keys_max)
        });
        cluster.0.settle().unwrap();
        let merged = fan_out(&mut cluster, &Session::new(), 0..100);
        cluster.0.crash(NodeId(1), 0).unwrap();
        cluster.0.restart(NodeId(1)).unwrap();

        let succeeds = (0..attempts).any(|_| {
            let immediate = cluster.send(1, insert(100, 1).in_session(merged.clone()));
            cluster.0.settle().unwrap();
            immediate.or_else(|| cluster.outcome(1)).unwrap().is_ok()
        });
        assert!(succeeds, "with at most {keys_max} keys");
    }
}

#[test]
fn rejected_request_returns_original_token() {
    let mut cluster = TestCluster::<Set>::with(|it| Config::from(it).session_keys_max(2));
    let mut merged = fan_out(&mut cluster, &Session::new(), 0..6);
    cluster.0.crash(NodeId(2), 0).unwrap();
    merged.merge(&fan_out(&mut cluster, &Session::new(), 0..3));

    let sent = Request::get(ID, "absent").in_session(merged);
    assert_eq!(cluster.send(0, sent.clone()), None);

    // Only the first write of key 0 is stable, so the dependency on its second write must remain.
    let writes = vec![("0".into(), Dot::new(NodeId(0), 1).unwrap())];
    let input = Input::Message { from: NodeId(1), message: Message::Stable { writes } };
    cluster.0.step(NodeId(0), input).unwrap();
    cluster.run_secs(3);

    let refusal = Refusal::SessionTooLarge { keys: 3, keys_max: 2 };
    assert_eq!(cluster.0.take_events(NodeId(0)), [Event::Refused { request: sent, refusal }]);
}

#[test]
fn remove_covers_reads_of_version_0_token() {
    // The token is merged as it was issued, or after a request at cluster version 1.
    for is_used_again in [false, true] {
        let mut cluster = TestCluster::<Set>::new();
        cluster.send(0, insert(0, 1)).unwrap().unwrap();
        // The token of that insert at version 0: its timestamp and its dot, without a context.
        let mut early: Session = serde_json::from_str(r#"[1,[["0",{"0":1}]]]"#).unwrap();

        // Node 1 misses the insert.
        cluster.0.wire.clear();
        let mut merged = Session::new();
        assert_eq!(cluster.run(1, insert(0, 2), &mut merged).unwrap().to_string(), "{2}");
        assert!(merged.has_context(b"0"));

        cluster.converged("0");
        if is_used_again {
            cluster.run(0, insert(1, 1), &mut early);
        }
        merged.merge(&through_json(&early));
        let rest =
            cluster.run_after_read(1, Request::update(ID, "0", SetUpdate::Remove(1)), &mut merged);
        assert_eq!(rest.unwrap().to_string(), "{2}");
    }
}
