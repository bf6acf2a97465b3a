//! The keys of the store campaigns, and descriptions of their state at each replica.

use concord_harness::clients::{LOADED_KEY, Obstacle};
use consistency::eventual::invariants::InvariantViolation;
use consistency::eventual::{EventualStore, Versions};
use simulator::Violation;
use transport::Bytes;

use super::wipes::is_member;

/// The key space. It is small so that clients conflict, but has one more key than a store with
/// small limits can hold.
pub(crate) const KEYS: [&str; 4] = ["k0", "k1", "k2", "k3"];

/// The metadata that counts towards the size of a state, for each key and each sibling.
pub(crate) const ITEM_BYTES: usize = 32;

/// The keys that the client load after the last fault does not touch.
fn unloaded() -> impl Iterator<Item = &'static str> {
    KEYS.into_iter().filter(|key| *key != KEYS[LOADED_KEY as usize])
}

/// The key for which an invariant of the eventual store is violated.
pub(crate) const fn violated_key(error: &InvariantViolation) -> Option<&Bytes> {
    match error {
        InvariantViolation::ClockWentBack { key, .. }
        | InvariantViolation::DotNamesTwo { key, .. }
        | InvariantViolation::Resurrected { key, .. }
        | InvariantViolation::Dropped { key, .. }
        | InvariantViolation::NotReplaced { key, .. }
        | InvariantViolation::WriteNotDurable { key, .. }
        | InvariantViolation::DeleteNotDurable { key, .. }
        | InvariantViolation::Diverged { key, .. } => Some(key),
        _ => None,
    }
}

/// Appends each replica's state of the key to a violation.
pub(crate) fn with_states<'a, P: 'a>(
    mut violation: Violation,
    key: Option<&Bytes>,
    replicas: impl IntoIterator<Item = &'a P>,
    state: impl Fn(&P, &str) -> String,
) -> Violation {
    if let Some(key) = key.and_then(|key| str::from_utf8(key).ok()) {
        for replica in replicas {
            violation.detail += &format!("; {}", state(replica, key));
        }
    }
    violation
}

/// Describes two replicas that differ in one of the [`unloaded`] keys. A tombstone counts as equal
/// to a purged key.
pub(crate) fn difference<'a, P: 'a>(
    replicas: impl Iterator<Item = &'a P>,
    store: impl Fn(&'a P) -> &'a EventualStore,
    state: impl Fn(&P, &str) -> String,
) -> Option<Obstacle> {
    let live = |replica, key: &str| -> Option<&Versions> {
        store(replica).versions(key.as_bytes()).filter(|versions| !versions.is_tombstone())
    };
    let mut replicas = replicas.filter(|replica| is_member(store(replica)));
    let first = replicas.next()?;
    replicas.find_map(|other| {
        let key = unloaded().find(|key| live(first, key) != live(other, key))?;
        let text = format!("{key} still differs: {}; {}", state(first, key), state(other, key));
        Some(Obstacle { text, key: Some(key.into()) })
    })
}

/// The siblings and the clock of a key at one replica.
pub(super) fn state(store: &EventualStore, key: &str) -> String {
    let node = store.config().id();
    let Some(versions) = store.versions(key.as_bytes()) else {
        return format!("{node} has nothing");
    };
    let siblings = versions.siblings().iter();
    let siblings = siblings.map(|it| format!("{} as {}", it.value.escape_ascii(), it.dot));
    format!("{node} has {{{}}} at {}", Vec::from_iter(siblings).join(", "), versions.context())
}

/// The size of a replica's keys, values and clocks.
pub(crate) fn state_bytes(store: &EventualStore) -> usize {
    let clock_bytes = store.config().members().len();
    let sizes = store.iter().map(|(key, versions)| {
        let siblings: usize = versions.values().map(|value| ITEM_BYTES + value.len()).sum();
        ITEM_BYTES + key.len() + clock_bytes + siblings
    });
    sizes.sum()
}
