//! Key expiry: relative and absolute deadlines.
//!
//! | deadline | set by | passes when |
//! |---|---|---|
//! | monotonic | a duration, such as `EX`; any command before cluster version 5 | log time exceeds it; before cluster version 8, reaches it |
//! | wall | a Unix time, such as `EXAT` | log time plus the offset of the last `CLOCK` reaches it |
//!
//! Timestamps are rounded down, so a duration may begin almost a millisecond after its entry's
//! timestamp. It has certainly elapsed only once the millisecond of its deadline is over.
//!
//! One sorted index holds both kinds, monotonic deadlines first. An expired key never reappears:
//! before `CLOCK` sets the wall clock back, or version 8 begins, the keys that this would revive are
//! removed.

use super::{ClusterVersion, Entry, Keyspace};

/// A time in milliseconds, with the deadline's kind in the highest bit. Use [`Keyspace::due_ms`] to
/// compare two deadlines.
pub(in crate::machine) type Deadline = u64;

/// Marks a wall deadline. The bit is free because commands compute times as `i64`.
pub(in crate::machine) const WALL: Deadline = 1 << 63;

/// The maximum number of expired keys that one log entry frees.
const REMOVED_MAX: usize = 512;

/// The deadline at a Unix time.
pub(in crate::machine) fn wall_deadline(unix_ms: i64) -> Deadline {
    WALL | u64::try_from(unix_ms).unwrap_or(0)
}

impl Keyspace {
    /// The log time of a deadline, given the current wall clock offset.
    pub(in crate::machine) fn exact_due_ms(&self, deadline: Deadline) -> i128 {
        let ahead_ms = if deadline < WALL { 0 } else { self.wall_ahead_ms };
        i128::from(deadline & !WALL) - i128::from(ahead_ms)
    }

    /// Like `exact_due_ms`, but clamps negative times to zero.
    pub(in crate::machine) fn due_ms(&self, deadline: Deadline) -> u64 {
        u64::try_from(self.exact_due_ms(deadline)).unwrap_or(0)
    }

    /// The first log time at which a key with this deadline is absent.
    pub(in crate::machine) fn expiry_ms(&self, deadline: Deadline) -> u64 {
        if deadline < WALL { deadline + self.rounding_ms() } else { self.due_ms(deadline) }
    }

    /// How long a key outlasts a monotonic deadline.
    fn rounding_ms(&self) -> u64 {
        u64::from(self.version.includes_deadline())
    }

    pub(in crate::machine) fn is_live(&self, entry: &Entry) -> bool {
        entry.deadline().is_none_or(|deadline| self.expiry_ms(deadline) > self.now_ms)
    }

    /// Whether this key is present, and has expired by `time_ms`.
    pub(in crate::machine) fn key_expires_by(&self, key: &[u8], time_ms: u64) -> bool {
        self.get(key).and_then(Entry::deadline).is_some_and(|it| self.expiry_ms(it) <= time_ms)
    }

    /// The log time of the earliest expiry, which may have passed.
    pub(in crate::machine) fn next_deadline(&self) -> Option<u64> {
        self.earliest().map(|(expiry_ms, _)| expiry_ms)
    }

    /// Whether any key that is present now will have expired by this log time.
    pub(in crate::machine) fn expires_by(&self, time_ms: u64) -> bool {
        if self.deadlines.is_empty() || time_ms <= self.now_ms {
            return false;
        }
        let wall_now_ms = (self.now_ms as i64).saturating_add(self.wall_ahead_ms);
        let after_now =
            [self.now_ms + 1 - self.rounding_ms(), wall_deadline(wall_now_ms.saturating_add(1))];
        after_now.into_iter().any(|first| {
            let next = self.deadlines.range((first, Box::default())..).next();
            next.is_some_and(|next| (self.now_ms + 1..=time_ms).contains(&self.expiry_ms(next.0)))
        })
    }

    pub(in crate::machine) fn set_wall_ahead_ms(&mut self, wall_ahead_ms: i64) {
        while wall_ahead_ms < self.wall_ahead_ms
            && let Some((_, key)) = self.earliest_wall().filter(|first| first.0 <= self.now_ms)
        {
            self.remove(&Box::<[u8]>::from(key));
        }
        self.wall_ahead_ms = wall_ahead_ms;
    }

    /// Applies the cluster version of a log entry.
    pub(in crate::machine) fn upgrade(&mut self, version: ClusterVersion) {
        if !self.version.includes_deadline() && version.includes_deadline() {
            let now = (self.now_ms, Box::default());
            while let Some((_, key)) =
                self.deadlines.range(&now..).next().filter(|it| it.0 == now.0)
            {
                self.remove(&key.clone());
            }
        }
        // Any older cluster has a version, or keys from before the first one.
        let is_new_cluster = !self.version.has_cluster_id() && self.len == 0;
        if is_new_cluster && version.has_default_limit() {
            self.settings.has_default_limit = true;
        }
        self.set_version(version);
    }

    /// Frees some expired keys.
    pub(super) fn remove_expired(&mut self) {
        for _ in 0..REMOVED_MAX {
            let Some(key) = self.first_expired() else { break };
            self.remove(&key);
        }
    }

    pub(super) fn first_expired(&self) -> Option<Box<[u8]>> {
        self.earliest().filter(|first| first.0 <= self.now_ms).map(|first| first.1.into())
    }

    /// The earliest expiry in log time, and its key.
    pub(super) fn earliest(&self) -> Option<(u64, &[u8])> {
        let (deadline, key) = self.deadlines.first()?;
        let first = (self.expiry_ms(*deadline), &**key);
        Some(self.earliest_wall().map_or(first, |wall| wall.min(first)))
    }

    fn earliest_wall(&self) -> Option<(u64, &[u8])> {
        self.deadlines.last().filter(|last| last.0 >= WALL)?;
        let (deadline, key) = self.deadlines.range((WALL, Box::default())..).next()?;
        Some((self.due_ms(*deadline), key))
    }

    pub(super) fn index_deadline(
        &mut self,
        key: &[u8],
        old: Option<Deadline>,
        new: Option<Deadline>,
    ) {
        if old == new {
            return;
        }
        if let Some(old) = old {
            self.deadlines.remove(&(old, key.into()));
        }
        if let Some(new) = new {
            self.deadlines.insert((new, key.into()));
        }
    }
}
