//! Merged tokens: they shrink again, and never keep a stale read context.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use clocks::Dot;
use stores::crdt::{Merge, OrSet, SetUpdate};
use stores::eventual::typed::{Config, Event, Message, Refusal, Request, Session};
use transport::{Choose, Input, NodeId, Seeded};

use super::contexts::upgraded;
use super::world::{ID, World};

type Set = OrSet<u32>;

fn insert(key: u32, element: u32) -> Request<SetUpdate<u32>> {
    Request::update(ID, key.to_string(), SetUpdate::Insert(element))
}

/// Inserts into each key with the same token, and merges the responses.
fn fan_out(world: &mut World<Set>, sent: &Session, keys: impl Iterator<Item = u32>) -> Session {
    let mut merged = Session::new();
    for key in keys {
        let mut session = sent.clone();
        world.run(0, insert(key, 1), &mut session);
        merged.merge(&session);
    }
    world.0.settle().unwrap();
    merged
}

fn through_json(session: &Session) -> Session {
    serde_json::from_str(&serde_json::to_string(session).unwrap()).unwrap()
}

#[test]
fn merge_drops_a_context_older_than_an_evicted_one() {
    // The eviction is still listed, or only in the digest.
    for other_keys in [64, 120] {
        let mut world = upgraded::<Set>();
        let mut first = Session::new();
        world.run(0, insert(0, 1), &mut first);
        let second = first.clone();
        for key in 0..=other_keys {
            world.run(0, insert(key, 2), &mut first);
            world.0.settle().unwrap();
        }

        let mut merged = through_json(&first);
        merged.merge(&second);
        assert!(!merged.has_context(b"0"));
        let rest = world.run(0, Request::update(ID, "0", SetUpdate::Remove(2)), &mut merged);
        assert_eq!(rest.unwrap().to_string(), "{1}");
    }
}

#[test]
fn long_session_keeps_the_contexts_of_concurrent_requests() {
    for (width, keys) in [(8, 1_000), (8, 64), (8, 72), (100, 100)] {
        let mut world = upgraded::<Set>();
        let mut session = Session::new();
        for round in 0..200 / width {
            let mut used = (round * width..(round + 1) * width).map(|key| key % keys);
            session = fan_out(&mut world, &session, used.clone());
            let has_all = used.all(|key| session.has_context(key.to_string().as_bytes()));
            assert!(has_all, "{width} of {keys} keys, round {round}");
        }
    }
}

#[test]
fn overlapping_requests_keep_their_read_contexts() {
    let mut world = upgraded::<Set>();
    let mut kept = BTreeMap::new();
    let mut in_flight = VecDeque::new();
    for key in 0..300 {
        let mut session = Session::new();
        for token in kept.values() {
            session.merge(token);
        }
        let included: Vec<u32> = kept.keys().copied().collect();
        assert!(included.iter().all(|it| session.has_context(it.to_string().as_bytes())), "{key}");

        world.run(0, insert(key, 1), &mut session);
        world.0.settle().unwrap();
        in_flight.push_back((key, included, session));
        if in_flight.len() == 4 {
            let (key, included, response) = in_flight.pop_front().unwrap();
            kept.retain(|it, _| !included.contains(it));
            kept.insert(key, response);
        }
    }
}

#[test]
fn clear_removes_what_randomly_merged_sessions_have_read() {
    for seed in 0..12 {
        let contexts_max = 1 + seed as usize % 4;
        let mut world =
            World::<Set>::with(|it| Config::from(it).session_contexts_max(contexts_max));
        let mut random = Seeded::new(seed);
        let mut tasks: [(Session, BTreeSet<u32>); 3] = Default::default();

        for element in 0..400 {
            world.0.settle().unwrap();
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
            let set = world.run(0, Request::update(ID, key.to_string(), update), session).unwrap();
            assert!(!is_clear || set.iter().all(|it| !read.contains(it)), "seed {seed}");
            read.extend(set.iter());
        }
    }
}

#[test]
fn token_larger_than_a_value_shrinks_for_a_write() {
    for (keys_max, attempts) in [(8, 1), (256, 2)] {
        let mut world = World::<Set>::with(|it| {
            Config::from(it.value_bytes_max(200).unwrap()).session_keys_max(keys_max)
        });
        world.0.settle().unwrap();
        let merged = fan_out(&mut world, &Session::new(), 0..100);
        world.0.crash(NodeId(1), 0).unwrap();
        world.0.restart(NodeId(1)).unwrap();

        let succeeds = (0..attempts).any(|_| {
            let at_once = world.send(1, insert(100, 1).in_session(merged.clone()));
            world.0.settle().unwrap();
            at_once.or_else(|| world.outcome(1)).unwrap().is_ok()
        });
        assert!(succeeds, "with at most {keys_max} keys");
    }
}

#[test]
fn waiting_token_keeps_later_writes_and_returns_unchanged() {
    let mut world = World::<Set>::with(|it| Config::from(it).session_keys_max(2));
    world.0.settle().unwrap();
    let mut merged = fan_out(&mut world, &Session::new(), 0..6);
    world.0.crash(NodeId(2), 0).unwrap();
    merged.merge(&fan_out(&mut world, &Session::new(), 0..3));

    let sent = Request::get(ID, "absent").in_session(merged);
    assert_eq!(world.send(0, sent.clone()), None);
    let writes = vec![("0".into(), Dot::new(NodeId(0), 1).unwrap())];
    let input = Input::Message { from: NodeId(1), message: Message::Stable { writes } };
    world.0.step(NodeId(0), input).unwrap();
    world.pass(3);

    let refusal = Refusal::SessionTooLarge { keys: 3, keys_max: 2 };
    assert_eq!(world.0.take_events(NodeId(0)), [Event::Refused { request: sent, refusal }]);
}

#[test]
fn remove_covers_reads_of_version_0_token() {
    // The token is merged as it was issued, or after a request at cluster version 1.
    for is_used_again in [false, true] {
        let mut world = World::<Set>::new();
        let mut early = Session::new();
        world.run(0, insert(0, 1), &mut early);
        assert!(!early.has_context(b"0"), "cluster version 1 is not in force yet");

        // Node 1 upgrades, but misses the insert.
        world.0.wire.retain(|it| !matches!(it.message, Message::Store(_)));
        world.0.settle().unwrap();
        let mut merged = Session::new();
        assert_eq!(world.run(1, insert(0, 2), &mut merged).unwrap().to_string(), "{2}");
        assert!(merged.has_context(b"0"));

        world.converged("0");
        if is_used_again {
            world.run(0, insert(1, 1), &mut early);
        }
        merged.merge(&through_json(&early));
        let rest = world.run(1, Request::update(ID, "0", SetUpdate::Remove(1)), &mut merged);
        assert_eq!(rest.unwrap().to_string(), "{2}");
    }
}
