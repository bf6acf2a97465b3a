//! Protocol state as rows of boxes for HTML reports: Raft logs, Paxos acceptors, keys and siblings.

use consistency::eventual::{EventualStore, Sibling, Versions};
use paxos_core::{Ballot, Paxos};
use raft_core::{Command, Index, Raft};
use simulator::diagram::space_time::{Cell, Row};
use transport::Bytes;

/// The number of newest log entries that are shown.
const ENTRIES_MAX: u64 = 24;
/// The maximum number of keys shown, and of siblings shown per key.
const KEYS_MAX: usize = 6;
const SIBLINGS_MAX: usize = 6;
/// The number of bytes of a key or value that are shown.
const BYTES_MAX: usize = 12;

/// The log, with a box for each entry in the colour of its term. `name` labels a command.
pub fn raft<T: Command>(raft: &Raft<T>, name: fn(&T) -> String) -> Vec<Row> {
    let log = raft.log();
    let (base, last) = (log.base().index.0, log.last().index.0);
    let first = base.max(last.saturating_sub(ENTRIES_MAX)) + 1;
    let entry = |index: u64| {
        let members = raft.members_at(Index(index));
        let is_configuration = match index {
            1 => raft.initial_members().is_some(),
            _ => members != raft.members_at(Index(index - 1)),
        };
        let caption = match log.command(Index(index)).flatten() {
            Some(command) => name(command),
            None if !is_configuration => "no-op".to_owned(),
            None if members.is_some_and(|it| it.outgoing().is_some()) => "joint".to_owned(),
            None => "config".to_owned(),
        };
        let term = log.term_at(Index(index)).unwrap_or_default();
        let cell = Cell::new(term.0.to_string()).caption(caption).round(term.to_string());
        cell.pending(index > raft.commit_index().0)
    };
    let mut notes = vec![format!("commit index {}", raft.commit_index().0)];
    notes.extend(raft.vote().map(|candidate| format!("voted for {candidate}")));
    let changed = raft.members().filter(|_| raft.members_since() > Index(1));
    notes.extend(changed.map(|members| format!("members {members}")));
    let row = Row::new("log", (first..=last).map(entry).collect());
    vec![row.indexed_from(first).note(notes.join(" · "))]
}

/// The acceptor's promise and accepted value, each in the colour of its ballot, or the decision.
pub fn paxos(paxos: &Paxos<u64>) -> Vec<Row> {
    // A node that knows the decision discards its acceptor's state.
    if let Some(value) = paxos.decided() {
        return vec![Row::new("", vec![Cell::new(value.to_string()).caption("decided")])];
    }
    let short = |ballot: Ballot| format!("{}.{}", ballot.round, ballot.node);
    let promised = match paxos.acceptor().promised() {
        Some(ballot) => Cell::new(short(ballot)).round(ballot.to_string()),
        None => Cell::new("–"),
    };
    let accepted = match paxos.acceptor().accepted() {
        Some(it) => {
            Cell::new(format!("{} in {}", it.value, short(it.ballot))).round(it.ballot.to_string())
        }
        None => Cell::new("–"),
    };
    vec![Row::new("", vec![promised.caption("promised"), accepted.caption("accepted")])]
}

/// A row for each key: its vector clock, and its siblings in the colours of their writers.
pub fn eventual(store: &EventualStore) -> Vec<Row> {
    let sibling = |Sibling { dot, value }: &Sibling| {
        // In the simulator, the position of a member is its ID.
        let writer = format!("n{}", dot.actor);
        Cell::new(shortened(value)).caption(format!("{writer}:{}", dot.counter)).round(writer)
    };
    let key = |(key, versions): (&Bytes, &Versions)| {
        let mut cells = vec![Cell::new(versions.context().to_string()).caption("clock")];
        cells.extend(versions.siblings().iter().take(SIBLINGS_MAX).map(sibling));
        let note = match versions.siblings().len().saturating_sub(SIBLINGS_MAX) {
            0 if versions.is_tombstone() => "deleted".to_owned(),
            0 => String::new(),
            more => format!("and {more} more"),
        };
        Row::new(shortened(key), cells).note(note)
    };
    let mut rows: Vec<Row> = store.iter().take(KEYS_MAX).map(key).collect();
    match store.keys_len().saturating_sub(KEYS_MAX) {
        0 if rows.is_empty() => rows.push(Row::default().note("no keys")),
        0 => {}
        more => rows.push(Row::default().note(format!("and {more} more keys"))),
    }
    rows
}

fn shortened(bytes: &[u8]) -> String {
    match bytes.split_at_checked(BYTES_MAX) {
        Some((head, [_, ..])) => format!("{}…", head.escape_ascii()),
        _ => bytes.escape_ascii().to_string(),
    }
}
