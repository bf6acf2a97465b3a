//! External snapshots: validation of compaction requests, and startup with a mismatched database,
//! an ordinary snapshot or an imported database.

use raft_core::forced_recovery::ForcedRecovery;
use raft_core::{Event, Index, Members, Position, Record, RecoverError, Refusal, Term};
use transport::{Recover, Stored};

use super::*;
use crate::common::Raft;
use crate::common::database::State;

fn at(term: u64, index: u64) -> Position {
    Position { term: Term(term), index: Index(index) }
}

fn records(net: &Net, id: NodeId) -> Vec<Stored<Record<u64>>> {
    let stored = net.nodes()[&id].disk().durable().iter();
    stored.filter_map(|it| Some(Stored { token: it.token, record: it.record.0.clone()? })).collect()
}

#[test]
fn invalid_compaction_request_is_rejected() {
    let mut net = Net::lagging();
    net.write(1);
    for (index, commands, is_last) in
        [(ROWS + 2, vec![1], true), (ROWS + 2, vec![], false), (ROWS + 3, vec![], true)]
    {
        let (id, index) = (RequestId(0), Index(index));
        net.take_events(ONE);
        net.submit(ONE, Action::Raft(Request::Snapshot { id, index, commands, is_last }));
        assert!(matches!(net.events(ONE), [Event::Refused { refusal: Refusal::BadSnapshot, .. }]));
    }
}

#[test]
fn recovery_rejects_mismatched_database() {
    let net = Net::lagging();
    let compacted = at(1, ROWS + 1);
    let recover = |config: Config| Raft::recover(&config, records(&net, ONE)).map(drop);
    for state in [Position::default(), at(1, ROWS), at(2, ROWS + 1)] {
        let error = RecoverError::StateBehindLog { state, compacted };
        assert_eq!(recover(config(ONE).external_snapshots(state)), Err(error));
    }
    assert_eq!(recover(config(ONE)), Err(RecoverError::ExternalSnapshot { position: compacted }));
    assert_eq!(recover(config(ONE).external_snapshots(compacted)), Ok(()));
}

#[test]
fn recovered_commit_index_requires_matching_term() {
    let mut net = Net::lagging();
    net.write(1);
    let recover = |state| Raft::recover(&config(ONE).external_snapshots(state), records(&net, ONE));
    assert_eq!(recover(at(1, ROWS + 2)).unwrap().commit_index(), Index(ROWS + 2));
    assert_eq!(recover(at(2, ROWS + 2)).unwrap().commit_index(), Index(ROWS + 1));
}

#[test]
fn forced_recovery_checks_database_position() {
    let mut net = Net::lagging();
    net.write(2);
    let plan = |state| {
        let alone = Members::majority([ONE]).unwrap();
        ForcedRecovery::plan(&config(ONE).external_snapshots(state), records(&net, ONE), alone)
    };
    for state in [at(2, ROWS + 2), at(1, ROWS + 4)] {
        assert_eq!(plan(state).unwrap_err(), RecoverError::StateNotInLog { state });
    }
    let recovery = plan(at(1, ROWS + 2)).unwrap();
    assert!(recovery.clone().before(Index(ROWS + 2)).is_none());
    assert!(recovery.before(Index(ROWS + 3)).is_some());
}

#[test]
fn earlier_ordinary_snapshot_is_restored() {
    let alone = Config::new(ONE, [ONE]).unwrap();
    let mut cluster = Cluster::<Raft>::new([ONE], |_| alone.clone()).start().unwrap();
    cluster.wake(ONE).unwrap();
    let (id, index, commands) = (RequestId(0), Index(1), vec![7]);
    cluster.request(ONE, Request::Snapshot { id, index, commands, is_last: true }).unwrap();

    cluster.crash(ONE, 0).unwrap();
    cluster.configure(ONE, alone.external_snapshots(Position::default())).unwrap();
    cluster.restart(ONE).unwrap();
    cluster.settle().unwrap();
    assert!(cluster.events(ONE).iter().any(|event| matches!(event, Event::Restore { .. })));
}

#[test]
fn imported_database_reaches_new_members() {
    let config = |id| match id {
        ONE => Config::new(ONE, [ONE]).unwrap().allow_membership_changes().import_state(),
        _ => Config::joining(id).unwrap(),
    };
    let mut cluster = Cluster::<Node>::new(ALL, config);
    let state = State { position: at(1, 1), rows: (1..=ROWS).collect() };
    cluster.replace_disk(ONE, [(None, Some(state))]).unwrap();
    let mut net = Net { cluster: cluster.start().unwrap(), rows: ROWS };

    net.run_ms(500);
    net.crash(ONE, 0).unwrap();
    net.restart(ONE).unwrap();
    net.run_ms(500);

    let members = Members::majority([ONE]).unwrap().with_learners([TWO, THREE]).unwrap().into();
    net.submit(ONE, Action::Raft(Request::Change { id: RequestId(0), members }));
    net.converge();
    assert_eq!(net.node(THREE).installed, 1);
}

#[test]
fn import_requires_single_voter_and_position() {
    let alone = Config::new(ONE, [ONE]).unwrap();
    for config in [
        config(ONE).external_snapshots(at(1, 1)),
        Config::joining(ONE).unwrap().external_snapshots(at(1, 1)),
        alone.clone().external_snapshots(at(0, 1)),
        alone.clone().external_snapshots(at(1, 0)),
        alone,
    ] {
        let error = Raft::recover(&config.import_state(), vec![]).unwrap_err();
        assert_eq!(error, RecoverError::BadImport);
    }
}
