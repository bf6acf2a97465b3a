//! Fencing tokens in a cluster that begins from the state of another one.

use raft_core::Position;

use super::*;

fn restore(log: &mut Log) {
    log.machine.tables = log.machine.tables.clone().for_new_cluster();
}

#[test]
fn tokens_rise_once_per_restore_and_never_fall() {
    let mut log = Log::new();
    restore(&mut log);
    log.apply(Action::FirstToken(1_000));
    log.apply(Action::FirstToken(2_000));
    assert_eq!(log.machine.context().index, 1_001);

    // The clock of the next cluster is far behind.
    restore(&mut log);
    log.apply(Action::FirstToken(7));
    assert_eq!(log.machine.context().index, 1_002);
}

#[test]
fn nothing_runs_before_first_token() {
    let raft = Raft::recover(&raft_core::Config::new(NODE, [NODE]).unwrap(), Vec::new()).unwrap();
    let mut log = Log::new();
    log.write(add(0, 1_000));
    restore(&mut log);

    log.time = Time::from_millis(60_000);
    log.apply(Action::EntryVersion(ENTRY_VERSION_MIN));
    assert_eq!(log.sum(), 1_000, "the timer waits");
    let write = Call::Propose(Action::Write(add(1, 1)));
    assert!(matches!(log.machine.plan(&write, log.time, &raft), Plan::Wait));

    log.apply(Action::FirstToken(1_000));
    log.apply(Action::Tick);
    assert_eq!(log.sum(), 2_000);
}

/// Snapshots and databases have these bytes from 0.2.0 on. Never regenerate them.
#[test]
fn tokens_keep_their_format() {
    let mut tables = Tables::default().for_new_cluster();
    tables.begin_tokens(2, 9);
    let head = tables.commit(Position::default(), true).unwrap().metadata.remove(0).1.unwrap();
    for bytes in [codec::encode(&tables).unwrap(), head] {
        assert!(bytes.ends_with(b"ftokens\xa2foffset\x07kis_outdated\xf4"));
    }
}
