//! Forced recovery of a survivor with a persistent state machine.

use raft_core::forced_recovery::Rescue;
use raft_core::{Index, RecoverError};

use crate::common::{Net, members};

/// Plans the recovery of node 1, whose database has applied the entries up to `applied`.
fn plan(net: &Net, applied: Index) -> Result<Rescue<u64>, RecoverError> {
    let config = net.node(1).config().clone().last_applied(applied);
    Rescue::plan(&config, net.disk(1).durable().to_vec(), members(&[1], &[]))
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
    let rescue = plan(&net, Index(2)).unwrap();
    assert!(rescue.clone().before(Index(2)).is_none());
    assert!(rescue.before(Index(3)).is_some());
}
