//! Forced recovery of a survivor with a persistent state machine.

use raft_core::forced_recovery::ForcedRecovery;
use raft_core::{Index, Position, RecoverError, Term};

use crate::common::{Net, members};

/// Plans the recovery of node 1, whose database has applied the entries up to `applied`.
fn plan(net: &Net, applied: Index) -> Result<ForcedRecovery<u64>, RecoverError> {
    let config = net.node(1).config().clone().last_applied(applied);
    ForcedRecovery::plan(&config, net.disk(1).durable().to_vec(), members(&[1], &[]))
}

#[test]
fn database_ahead_of_log_is_rejected() {
    let net = Net::with_logs(1, &[&[1, 1], &[], &[]]);
    let error = RecoverError::StateAheadOfLog { applied: Index(3), last: Index(2) };
    assert_eq!(plan(&net, Index(3)).unwrap_err(), error);
    assert!(plan(&net, Index(2)).is_ok());
}

#[test]
fn applied_entries_cannot_be_discarded() {
    let net = Net::with_logs(1, &[&[1, 1, 1], &[], &[]]);
    let recovery = plan(&net, Index(2)).unwrap();
    assert!(recovery.clone().before(Index(2)).is_none());
    assert!(recovery.clone().before(Index(4)).is_none(), "beyond the log");
    assert!(recovery.before(Index(3)).is_some());
}

#[test]
fn applied_entry_of_another_term_is_rejected() {
    let net = Net::with_logs(2, &[&[1, 2], &[], &[]]);
    let verify = |state| plan(&net, Index(2)).unwrap().verify_applied(state).map(drop);

    let state = Position { term: Term(3), index: Index(2) };
    assert_eq!(verify(state), Err(RecoverError::StateNotInLog { state }));
    assert_eq!(verify(Position { term: Term(2), ..state }), Ok(()));
}

// Figure 8: node 2 has applied 2@2, which node 1 lacks although its last position is greater.
#[test]
fn survivor_with_lost_entry_is_not_admitted() {
    let net = Net::with_logs(4, &[&[1, 3], &[1, 2], &[]]);
    let chosen = plan(&net, Index(0)).unwrap();
    let other = |applied| {
        let config = net.node(2).config().clone().last_applied(Index(applied));
        ForcedRecovery::plan(&config, net.disk(2).durable().to_vec(), members(&[1], &[])).unwrap()
    };

    assert!(chosen.admits(&other(1)));
    assert!(!chosen.admits(&other(2)));
}

/// Node 1 has three uncommitted entries on disk. The others have committed a different entry at
/// index 2.
fn with_stale_entries() -> Net {
    let mut net = Net::with(3, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.partition(&[1]);
    for _ in 0..3 {
        net.propose(1);
    }
    net.run_ms(1_000);
    net
}

/// Reconnects node 1 with a slow disk, and checks its state after each record.
fn assert_state_agrees_with_disk(mut net: Net) {
    net.sync_at_once(false);
    net.heal();
    for _ in 0..10 {
        net.run_ms(200);
        if net.node(1).applied() > Index(1) {
            assert_eq!(plan(&net, Index(2)).unwrap().loss().last, net.node(2).log().last());
            return;
        }
        net.sync_up_to(1, 1);
    }
    panic!("node 1 does not catch up");
}

#[test]
fn delivery_waits_for_durable_overwrite() {
    assert_state_agrees_with_disk(with_stale_entries());
}

#[test]
fn restore_waits_for_durable_overwrite() {
    let mut net = with_stale_entries();
    net.snapshot(net.leader().unwrap());
    assert_state_agrees_with_disk(net);
}

#[test]
fn applied_entry_is_verified_unless_compacted() {
    let mut net = Net::with(1, |config| config.kept_bytes_max(0));
    net.elect(1);
    net.propose(1);
    net.settle();
    net.snapshot(1);

    let verify = |term, index| {
        let state = Position { term: Term(term), index: Index(index) };
        plan(&net, Index(0)).unwrap().verify_applied(state).is_ok()
    };
    assert_eq!([verify(1, 1), verify(1, 2), verify(2, 2)], [true, true, false]);
}
