//! The keys that clients use, and their observed state between two entries.

use std::sync::LazyLock;

use raft_core::Index;
use redis_machine::{Calls, Machine};

use super::commands::{LOCKS, TYPES};
use super::replies;

pub(super) const KEYS_LEN: usize = 2 * TYPES.len() + LOCKS.len();

/// One of the keys of [`TYPES`] and [`LOCKS`].
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Key(pub(super) usize);

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct KeySet(u32);

/// The deadline of a key.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Expiry {
    #[default]
    Absent,
    Never,
    /// At this log time, in milliseconds.
    At(i64),
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct KeyState {
    pub(super) expiry: Expiry,
    /// The first log time at which the key is absent. The rule `deadline` does not rely on it.
    pub(super) absent_from_ms: Option<i64>,
    /// The index of the entry that last changed `expiry`.
    pub(super) since: Index,
    /// The revision that `WATCH` records.
    pub(super) revision: i64,
}

/// The state of each key.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Keys([KeyState; KEYS_LEN]);

/// The prefix that lets a read see the keys during a load.
const GUEST: &[&str] = &["LOADER", "0"];

/// Reads the revisions of all keys, and then their TTLs.
static PROBE: LazyLock<Calls> = LazyLock::new(|| {
    let watch: Vec<&str> = ["WATCH"].into_iter().chain(Key::all().map(Key::name)).collect();
    let ttls: Vec<[&str; 2]> = Key::all().map(|key| ["PTTL", key.name()]).collect();
    Calls::new([GUEST, &watch[..]].into_iter().chain(ttls.iter().map(|call| &call[..])))
});

impl Key {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        (0..KEYS_LEN).map(Self)
    }

    pub(super) fn named(word: &[u8]) -> Option<Self> {
        // Most words are numbers or command names.
        word.first().filter(|first| first.is_ascii_lowercase())?;
        Self::all().find(|key| key.name().as_bytes() == word)
    }

    /// The index of the key's type in [`TYPES`], or `None` for a lock.
    pub(super) fn kind(self) -> Option<usize> {
        Some(self.0 / 2).filter(|&kind| kind < TYPES.len())
    }

    pub(super) fn name(self) -> &'static str {
        TYPES.get(self.0 / 2).map_or(LOCKS, |(keys, _)| *keys)[self.0 % 2]
    }
}

impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl KeySet {
    pub(super) const ALL: Self = Self((1 << KEYS_LEN) - 1);

    /// The keys that a call names. A flush names all.
    pub(super) fn of(call: &[&[u8]]) -> Self {
        if call.iter().any(|word| matches!(*word, b"FLUSHALL" | b"FLUSHDB")) {
            return Self::ALL;
        }
        call.iter().filter_map(|word| Key::named(word)).collect()
    }

    pub(super) fn iter(self) -> impl Iterator<Item = Key> {
        Key::all().filter(move |&key| self.contains(key))
    }

    pub(super) const fn contains(self, key: Key) -> bool {
        self.0 >> key.0 & 1 == 1
    }

    pub(super) const fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    pub(super) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl FromIterator<Key> for KeySet {
    fn from_iter<I: IntoIterator<Item = Key>>(keys: I) -> Self {
        Self(keys.into_iter().fold(0, |bits, key| bits | 1 << key.0))
    }
}

impl Keys {
    /// Reads the keys of a machine that has applied one more entry.
    pub(super) fn next(&self, machine: &Machine) -> Self {
        let mut bytes = Vec::with_capacity(16 * KEYS_LEN);
        machine.read(&PROBE, &mut bytes);
        let numbers = bytes.split_inclusive(|&byte| byte == b'\n').filter_map(replies::integer);
        let numbers: Vec<i64> = numbers.collect();
        assert_eq!(numbers.len(), 2 * KEYS_LEN, "every cluster version has `WATCH` and `PTTL`");

        Self(std::array::from_fn(|at| {
            let expiry = match numbers[KEYS_LEN + at] {
                -2 => Expiry::Absent,
                -1 => Expiry::Never,
                left_ms => Expiry::At(machine.time_ms() as i64 + left_ms),
            };
            let absent_from_ms = match expiry {
                Expiry::At(due_ms) => {
                    let is_absent =
                        machine.key_expires_by(Key(at).name().as_bytes(), due_ms as u64);
                    Some(if is_absent { due_ms } else { due_ms + 1 })
                }
                Expiry::Absent | Expiry::Never => None,
            };

            let old = self.0[at];
            let since = if old.expiry == expiry { old.since } else { machine.applied() };
            KeyState { expiry, absent_from_ms, since, revision: numbers[at] }
        }))
    }
}

impl std::ops::Index<Key> for Keys {
    type Output = KeyState;

    fn index(&self, key: Key) -> &KeyState {
        &self.0[key.0]
    }
}

impl KeyState {
    pub(super) fn exists(&self) -> bool {
        self.expiry != Expiry::Absent
    }

    /// Whether the key has expired by this log time.
    pub(super) fn expires_by(&self, time_ms: i64) -> bool {
        self.absent_from_ms.is_some_and(|from_ms| from_ms <= time_ms)
    }
}

/// The reply to one read.
pub(super) fn read(machine: &Machine, call: &[&str]) -> Vec<u8> {
    let mut reply = Vec::new();
    machine.read(&Calls::new([GUEST, call]), &mut reply);
    reply
}
