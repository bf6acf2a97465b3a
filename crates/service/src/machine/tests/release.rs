//! Format compatibility: entries of version 1 replay with the results and the stored bytes of
//! release 91fbe0d5.

use raft_core::Position;

use super::*;

/// Applies entries that fill the key table and let it expire. Returns a line for each entry
/// with its outcome, the snapshot, and each row of a database.
fn transcript() -> String {
    let mut machine = machine(Build::of::<Sum>());
    let open = Open { node: NODE, previous: 0, version: 2, address: "a:1".into() };
    let writes = [keyed("a", 0), keyed("b", 1), keyed("c", 2), keyed("a", 3), add(4, 7)];
    let later = [Action::Upgrade(2), Action::Write(keyed("c", 5)), Action::Reserve(3)];
    let actions = [Action::Open(open)].into_iter().chain(writes.map(Action::Write)).chain(later);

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

fn encoded<T: Serialize + serde::de::DeserializeOwned>(value: &T) -> String {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, 1 << 16).unwrap();
    bytes.escape_ascii().to_string()
}

/// Release 91fbe0d5 wrote the fixture. Never regenerate it.
#[test]
fn entry_version_1_matches_released_format() {
    assert_eq!(transcript(), include_str!("../../../tests/data/entry-version-1.txt").trim_end());
}
