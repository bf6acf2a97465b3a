//! Coverage counters for rare situations. If one never occurs, the campaign's verdict is unknown.

use super::interactions::PAIRS;

pub(super) const SNAPSHOT: &str = "snapshot";
pub(super) const SNAPSHOT_INSTALLED: &str = "snapshot installed";
pub(super) const SNAPSHOT_INTERRUPTED: &str = "snapshot interrupted by a new leader";
pub(super) const SNAPSHOT_UNDER_LOAD: &str = "snapshot installed under load after the faults";
pub(super) const CATCH_UP: &str = "catch-up from a peer";
pub(super) const EVICTION: &str = "eviction";
pub(super) const EVICTION_BESIDE_WRITE: &str = "eviction beside a write";
pub(super) const OUT_OF_MEMORY: &str = "write rejected for memory";
pub(super) const OVERGROWN: &str = "transaction beyond its growth bound";
pub(super) const LOADING: &str = "client rejected during a restore";
pub(super) const LOADER_FENCED: &str = "request of an earlier restore";
pub(super) const EXPIRY: &str = "expiry";
pub(super) const QUIET_LEADER_CHANGE: &str = "leader change during a quiet lease";
pub(super) const SCRIPT_REJECTED: &str = "script rolled back";
pub(super) const TRANSACTION_REJECTED: &str = "transaction rolled back";
pub(super) const WATCH_FAILED: &str = "watched key changed";
pub(super) const LONG_WATCH: &str = "transaction a second or more after its watch";
pub(super) const CONNECTION_TRANSACTION: &str = "transaction through a connection";
pub(super) const POSTPONED: &str = "rest of a pipeline postponed";
pub(super) const LOCK_CONTENTION: &str = "lock contested behind a slow step";
pub(super) const WOKEN: &str = "blocked client woken";
pub(super) const TIMED_OUT: &str = "blocked client timed out";
pub(super) const BLOCKED_OVER_SNAPSHOT: &str = "snapshot installed under a blocked client";
pub(super) const RETURNED: &str = "element returned";
pub(super) const RETURN_VOID: &str = "return after a conflicting write";
pub(super) const MESSAGE: &str = "message delivered";
pub(super) const OVERSIZED: &str = "oversized request";
pub(super) const QUEUED: &str = "request waited for room";
pub(super) const OVERLOADED: &str = "request rejected under overload";
pub(super) const TRANSFER: &str = "leader transfer";
pub(super) const JOIN: &str = "join";
pub(super) const REMOVAL: &str = "removal";
pub(super) const UPGRADE: &str = "cluster version raised on an old log";
pub(super) const OLD_SNAPSHOT: &str = "snapshot at an old cluster version";
pub(super) const COMPARISON: &str = "digests compared";
pub(super) const COMPARISON_AFTER_LOAD: &str = "digests compared after a snapshot was loaded";

/// The required situations: those above, and each pair of features that interact on one key.
pub(super) const ALL: &[&str] = &{
    let mut all = [""; LISTED.len() + PAIRS.len()];
    let mut at = 0;
    while at < all.len() {
        all[at] = if at < LISTED.len() { LISTED[at] } else { PAIRS[at - LISTED.len()].2 };
        at += 1;
    }
    all
};

const LISTED: &[&str] = &[
    SNAPSHOT,
    SNAPSHOT_INSTALLED,
    SNAPSHOT_INTERRUPTED,
    SNAPSHOT_UNDER_LOAD,
    CATCH_UP,
    EVICTION,
    EVICTION_BESIDE_WRITE,
    OUT_OF_MEMORY,
    OVERGROWN,
    LOADING,
    LOADER_FENCED,
    EXPIRY,
    QUIET_LEADER_CHANGE,
    SCRIPT_REJECTED,
    TRANSACTION_REJECTED,
    WATCH_FAILED,
    LONG_WATCH,
    CONNECTION_TRANSACTION,
    POSTPONED,
    LOCK_CONTENTION,
    WOKEN,
    TIMED_OUT,
    BLOCKED_OVER_SNAPSHOT,
    RETURNED,
    RETURN_VOID,
    MESSAGE,
    OVERSIZED,
    QUEUED,
    OVERLOADED,
    TRANSFER,
    JOIN,
    REMOVAL,
    UPGRADE,
    OLD_SNAPSHOT,
    COMPARISON,
    COMPARISON_AFTER_LOAD,
];
