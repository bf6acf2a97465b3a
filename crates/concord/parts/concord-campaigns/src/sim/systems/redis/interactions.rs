//! Feature interactions on a single key: biased key selection, and coverage counters.
//!
//! Many bugs need one feature to change a key while another is active on it. With keys that are
//! drawn independently, a campaign reaches some of these pairs only a few times.
//!
//! So in half of the seeds, clients favour keys that have a deadline, a watcher or a blocked
//! client. Each combination of these with an expiry, an eviction, a rename, a script, a transaction
//! or a blocking pop is a required situation.

use concord_harness::situations::Situations;
use transport::Time;
use transport::environment::Choose;

use super::commands::any;
use super::entry::Entry;
use super::keys::{Expiry, KEYS_LEN, Key, KeySet, Keys};

/// A feature that stays active on a key.
#[derive(Clone, Copy)]
pub(super) enum Active {
    Deadline,
    Watch,
    BlockedClient,
}

/// A feature that changes a key in one entry.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Change {
    Expiry,
    Eviction,
    /// `RENAME` or `COPY`, from or to the key.
    Rename,
    Script,
    Transaction,
    BlockingPop,
}

/// Each pair of different features, and the name of its coverage counter.
pub(super) const PAIRS: [(Active, Change, &str); 16] = [
    (Active::Deadline, Change::Eviction, "eviction of a key with a deadline"),
    (Active::Deadline, Change::Rename, "rename of a key with a deadline"),
    (Active::Deadline, Change::Script, "script on a key with a deadline"),
    (Active::Deadline, Change::Transaction, "transaction on a key with a deadline"),
    (Active::Deadline, Change::BlockingPop, "blocking pop from a key with a deadline"),
    (Active::Watch, Change::Expiry, "expiry of a watched key"),
    (Active::Watch, Change::Eviction, "eviction of a watched key"),
    (Active::Watch, Change::Rename, "rename of a watched key"),
    (Active::Watch, Change::Script, "script on a watched key"),
    (Active::Watch, Change::Transaction, "transaction on a watched key"),
    (Active::Watch, Change::BlockingPop, "blocking pop from a watched key"),
    (Active::BlockedClient, Change::Expiry, "expiry under a blocked client"),
    (Active::BlockedClient, Change::Eviction, "eviction under a blocked client"),
    (Active::BlockedClient, Change::Rename, "rename under a blocked client"),
    (Active::BlockedClient, Change::Script, "script under a blocked client"),
    (Active::BlockedClient, Change::Transaction, "transaction under a blocked client"),
];

#[derive(Default)]
pub(super) struct Interactions {
    /// When the last client that watches each key sends its transaction.
    watched_until: [Time; KEYS_LEN],
    /// The keys for which the log has blocked clients.
    awaited: KeySet,
    /// The key of the latest [`Change`].
    changed: Option<Key>,
}

impl Interactions {
    pub(super) fn on_watch(&mut self, names: &[&str], until: Time) {
        for key in names.iter().filter_map(|name| Key::named(name.as_bytes())) {
            self.watched_until[key.0] = self.watched_until[key.0].max(until);
        }
    }

    /// Counts the interactions in an entry. `awaited` holds the keys with blocked clients after it.
    pub(super) fn on_entry(
        &mut self,
        entry: &Entry<'_>,
        awaited: KeySet,
        now: Time,
        situations: &mut Situations,
    ) {
        for key in Key::all() {
            let Some(change) = Change::of(key, entry) else { continue };
            self.changed = Some(key);
            for &(active, _, name) in PAIRS.iter().filter(|(_, own, _)| *own == change) {
                situations.add(name, self.is_active(active, key, entry.before, now).into());
            }
        }
        self.awaited = awaited;
    }

    /// Draws a key for the next request. One with several features is more likely.
    pub(super) fn draw(&self, keys: &Keys, now: Time, choices: &mut impl Choose) -> Option<Key> {
        let mut candidates = Vec::from_iter(self.changed);
        for active in [Active::Deadline, Active::Watch, Active::BlockedClient] {
            candidates.extend(Key::all().filter(|&key| self.is_active(active, key, keys, now)));
        }
        (!candidates.is_empty()).then(|| *any(&candidates, choices))
    }

    fn is_active(&self, active: Active, key: Key, keys: &Keys, now: Time) -> bool {
        match active {
            Active::Deadline => matches!(keys[key].expiry, Expiry::At(_)),
            Active::Watch => now < self.watched_until[key.0],
            Active::BlockedClient => self.awaited.contains(key),
        }
    }
}

impl Change {
    /// The feature through which an entry changed a key, based on the first call that names the
    /// key.
    fn of(key: Key, entry: &Entry<'_>) -> Option<Self> {
        let (before, after) = (entry.before[key], entry.after[key]);
        if before.expires_by(entry.time_ms) {
            return Some(Self::Expiry);
        }
        let is_removed = before.exists() && !after.exists();
        let is_written = after.exists() && before.revision != after.revision;
        if !is_removed && !is_written {
            return None;
        }

        let Some(call) = entry.calls.iter().find(|call| KeySet::of(call).contains(key)) else {
            return is_removed.then_some(Self::Eviction);
        };
        match (entry.calls[0][0], call[0]) {
            (_, b"RENAME" | b"RENAMENX" | b"COPY") => Some(Self::Rename),
            (_, b"EVAL" | b"FCALL") => Some(Self::Script),
            (b"EXEC", _) => Some(Self::Transaction),
            (b"AWAIT", _) => Some(Self::BlockingPop),
            _ => None,
        }
    }
}
