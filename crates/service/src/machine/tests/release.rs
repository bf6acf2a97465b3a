//! Format compatibility: entries replay with the results and the stored bytes of the release that
//! introduced their entry version.

use raft_core::Position;

use super::*;

/// Opens a session, and applies the actions. Returns a line for each entry with its outcome, the
/// snapshot, and each row of a database.
fn transcript(actions: impl IntoIterator<Item = Action>) -> String {
    let mut machine = machine(Build::of::<Sum>());
    let open = Open { node: NODE, previous: 0, version: 2, address: "a:1".into() };
    let actions = [Action::Open(open)].into_iter().chain(actions);

    let mut lines = Vec::new();
    for (index, action) in (1..).zip(actions) {
        let entry = Entry::Stamped(Time::from_millis(2_000 * index), action);
        let outcome = machine.apply(Index(index), &entry);
        lines.push(encoded(&(entry, outcome)));
    }
    lines.push(encoded(&machine.snapshot()));

    machine.tables.mark_all();
    let commit = machine.tables.commit(Position::default(), true).unwrap();
    lines.extend(commit.metadata.iter().map(encoded));
    lines.join("\n")
}

fn encoded<T: Serialize + DeserializeOwned>(value: &T) -> String {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, 1 << 16).unwrap();
    bytes.escape_ascii().to_string()
}

/// Release 91fbe0d5 wrote the fixture. Never regenerate it.
#[test]
fn entry_version_1_matches_released_format() {
    // The writes fill the key table, and let it expire.
    let writes = [keyed("a", 0), keyed("b", 1), keyed("c", 2), keyed("a", 3), add(4, 7)];
    let later = [Action::Upgrade(2), Action::Write(keyed("c", 5)), Action::Reserve(3)];
    let actions = writes.map(Action::Write).into_iter().chain(later);
    let fixture = include_str!("../../../tests/data/entry-version-1.txt");
    assert_eq!(transcript(actions), fixture.trim_end());
}

/// The fixture has the format of release 0.2.0. Never regenerate it.
#[test]
fn entry_version_4_matches_released_format() {
    let actions = [
        Action::Write(keyed("a", 0)),
        Action::EntryVersion(4),
        Action::KeyedWrite(keyed("b", 1), 7),
        Action::KeyedWrite(keyed("b", 2), 8),
        Action::KeyedWrite(keyed("b", 3), 7).if_known().unwrap(),
    ];
    let fixture = include_str!("../../../tests/data/entry-version-4.txt");
    assert_eq!(transcript(actions), fixture.trim_end());
}
