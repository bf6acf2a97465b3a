//! Mixed clusters, and the data of release 91fbe0d5.

use std::time::Duration;

use stores::crdt::{OrSet, SetUpdate};
use stores::eventual::typed::{Config, CrdtStore, Message, Refusal, Request, Session};
use stores::eventual::{self, Record};
use transport::{Bincode, Choose, Codec, NodeId, Process, Recover, Seeded, Stored};

use super::contexts::{reader, upgraded};
use super::world::{ID, NODES, World};

type Set = OrSet<u8>;

fn is_statement(message: &Message) -> bool {
    matches!(message, Message::Fetch { missing, .. } if missing.is_empty())
}

fn versions_in_force(world: &World<Set>) -> [u32; 3] {
    [0, 1, 2].map(|node| world.store(node).rules().begun)
}

/// Delivers all messages while node 2 acts as a node of version 0, which ignores statements and
/// makes none. Every message and record must be one that such a node can read.
fn deliver_mixed(world: &mut World<Set>) {
    while let Some(envelope) = world.0.wire.front() {
        assert!(matches!(
            envelope.message,
            Message::Store(_) | Message::Fetch { .. } | Message::Purged { .. }
        ));
        if is_statement(&envelope.message) && [envelope.source, envelope.target].contains(&NODES[2])
        {
            world.0.wire.pop_front();
        } else {
            world.0.deliver(0).unwrap();
        }
    }
    for node in NODES {
        let store = world.store(node.0).store();
        let mut values = store.iter().flat_map(|(_, versions)| versions.values());
        assert!(values.all(|value| value[0] == 1 && value.len() <= 60));
        let mut records = world.0.nodes()[&node].disk().durable().iter();
        assert!(records.all(|stored| stored.record != Record::Changed(vec![])));
    }
}

#[test]
fn new_forms_appear_only_when_every_member_supports_them() {
    let mut world = World::<Set>::with(|it| it.value_bytes_max(60).unwrap().into());
    let (mut random, mut session) = (Seeded::new(1), Session::new());
    for _ in 0..300 {
        let key = ["x", "y"][random.choose(2) as usize];
        let element = random.choose(30) as u8;
        let request = match random.choose(20) {
            0 => Request::delete(ID, key),
            1..5 => Request::update(ID, key, SetUpdate::Remove(element)),
            _ => Request::update(ID, key, SetUpdate::Insert(element)),
        };
        let node = random.choose(3) as u32;
        let at_once = world.send(node, request.in_session(session.clone()));
        world.update(random.choose(3) as u32, "z", SetUpdate::Clear);
        deliver_mixed(&mut world);
        if let Some(Ok((_, next))) = at_once {
            session = next.unwrap();
        }
        assert!(!session.has_context(key.as_bytes()));

        world.0.advance(Duration::from_millis(100));
        if world.store(node).deadline() <= Some(world.0.now()) {
            world.0.wake(NodeId(node)).unwrap();
        }
        deliver_mixed(&mut world);
    }
    assert_eq!((versions_in_force(&world), session.keys().len()), ([0; 3], 2));

    // Node 2 restarts with this build.
    world.0.crash(NODES[2], 0).unwrap();
    world.0.restart(NODES[2]).unwrap();
    world.0.settle().unwrap();
    assert_eq!(versions_in_force(&world), [1; 3]);
    world.run(0, Request::get(ID, "x"), &mut session);
    assert!(session.has_context(b"x"));
}

#[test]
fn lost_statements_are_repeated_and_one_informed_peer_suffices() {
    let mut world = World::<Set>::new();
    world.0.wire.clear();
    world.0.cut(NODES[1], NODES[2]);
    world.pass(3);
    assert_eq!(versions_in_force(&world), [1; 3]);
}

#[test]
fn a_node_that_has_not_learned_of_the_version_does_not_ignore_a_context() {
    let mut world = World::<Set>::new();
    world.0.cut(NODES[1], NODES[2]);
    world.0.wire.retain(|it| it.source != NODES[1] && it.source != NODES[2]);
    world.update(0, "x", SetUpdate::Insert(1));
    let mut session = reader(&mut world, 0);
    assert_eq!(versions_in_force(&world), [1, 0, 0]);
    world.update(1, "x", SetUpdate::Insert(2));

    let outcome = world.send(1, Request::delete(ID, "x").in_session(session.clone()));
    assert_eq!(outcome, Some(Err(Refusal::Behind { origin: NODES[2] })));
    let rest = world.run(1, Request::update(ID, "x", SetUpdate::Clear), &mut session);
    assert_eq!(rest.unwrap().to_string(), "{2}");

    // A value of version 1 proves that it is in force.
    world.delete(0, "x");
    world.0.settle().unwrap();
    assert_eq!(versions_in_force(&world), [1; 3]);
}

#[test]
fn the_version_survives_checkpoints_and_restarts_without_the_peers() {
    for page_bytes_max in [1 << 20, 1] {
        let mut world = World::<Set>::with(|it| {
            it.checkpoint_changes(2).unwrap().page_bytes_max(page_bytes_max).unwrap().into()
        });
        world.0.settle().unwrap();
        world.0.partition(&[NODES[0]]);
        for element in 0..20 {
            world.update(0, ["x", "y"][element % 2], SetUpdate::Insert(element as u8));
            world.0.crash(NODES[0], 0).unwrap();
            world.0.restart(NODES[0]).unwrap();
            assert_eq!(world.store(0).rules().begun, 1);
        }
        assert!(world.0.nodes()[&NODES[0]].disk().durable().len() < 10);
    }
}

fn fixture<V: serde::de::DeserializeOwned>(lines: &str, kind: &str) -> Vec<V> {
    let lines = lines.lines().filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
    let decode = |hex: &str| {
        let byte = |index| u8::from_str_radix(&hex[index..index + 2], 16).unwrap();
        Bincode.decode(&(0..hex.len()).step_by(2).map(byte).collect::<Vec<_>>()).unwrap()
    };
    lines.map(decode).collect()
}

fn hex(value: &impl serde::Serialize) -> String {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, usize::MAX).unwrap();
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn the_log_and_the_token_of_version_0_open_and_get_the_new_behaviour() {
    let lines = include_str!("../../data/stored-crdt.txt");
    let records: Vec<Record> = fixture(lines, "record");
    let mut session: Session = fixture(lines, "token").pop().unwrap();
    assert!(lines.contains(&format!("token {}\n", hex(&session))));

    let mut world = World::<Set>::new();
    world.0.replace_disk(NODES[0], records).unwrap();
    world.0.restart(NODES[0]).unwrap();
    assert_eq!(world.converged("x").unwrap().to_string(), "{2, 3}");
    assert_eq!(world.converged("gone"), None);

    world.run(2, Request::get(ID, "x"), &mut session);
    world.update(1, "x", SetUpdate::Insert(4));
    world.run(2, Request::delete(ID, "x"), &mut session);
    assert_eq!(world.converged("x").unwrap().to_string(), "{4}");
}

#[test]
fn the_forms_of_version_1_stay_the_same() {
    let mut world = upgraded::<Set>();
    let mut session = Session::new();
    world.run(1, Request::update(ID, "x", SetUpdate::Insert(7)), &mut session);
    let mut forms = vec![hex(&session)];
    for request in [Request::delete(ID, "x"), Request::update(ID, "x", SetUpdate::Insert(8))] {
        world.run(1, request, &mut session);
        forms.push(hex(&world.store(1).store().versions(b"x").unwrap().siblings()[0].value));
    }
    let writes = || vec![("x".into(), clocks::Dot::new(NODES[1], 3).unwrap())];
    forms.push(hex(&Message::Confirm { writes: writes() }));
    forms.push(hex(&Message::Confirmed { held: writes(), purged: vec![] }));
    forms.push(hex(&Message::Stable { writes: writes() }));
    forms.extend(World::<Set>::new().0.wire.front().map(|offer| hex(&offer.message)));
    let expected = [
        "010201780101010b010101780101010101010000",
        "12020100020001010101000101020101010101",
        "1a0200010103030300010101020108010101020101030101010101",
        "030101780103",
        "04010178010300",
        "050101780103",
        "01076f66666572203100",
    ];
    assert_eq!(forms, expected);
}

#[test]
fn a_store_of_one_node_starts_at_the_newest_version() {
    let config = Config::from(eventual::Config::new(NODES[0], [NODES[0]]).unwrap());
    let store = CrdtStore::<Set>::recover(&config, Vec::<Stored<Record>>::new()).unwrap();
    assert_eq!(store.rules().begun, CrdtStore::<Set>::RULES);
}
