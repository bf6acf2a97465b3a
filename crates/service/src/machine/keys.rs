//! The idempotency key table: stores the first outcome for each key until the key expires.
//!
//! A key leaves the table only when the log time reaches its expiry, never to make room.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::Command as _;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use transport::{Bytes, Time};

use crate::entry::Outcome;

/// The overhead of a key, in addition to its name and reply. Under entry version 1, every replica
/// uses it to decide whether the table is full, so it is part of the format.
const KEY_OVERHEAD_BYTES: usize = 128;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Keys {
    /// The expiry and the outcome of each key.
    outcomes: BTreeMap<Bytes, (Time, Outcome)>,
    expiries: BTreeSet<(Time, Bytes)>,
    bytes: u64,
}

impl Keys {
    /// Inserts a key, which must not already be present.
    pub(super) fn insert(&mut self, name: Bytes, expiry: Time, outcome: Outcome) {
        self.bytes += cost(&name, &outcome);
        self.expiries.insert((expiry, name.clone()));
        self.outcomes.insert(name, (expiry, outcome));
    }

    pub(super) fn expire(&mut self, now: Time, mut on_expiry: impl FnMut(Bytes)) {
        while self.expiries.first().is_some_and(|(expiry, _)| *expiry <= now)
            && let Some((_, name)) = self.expiries.pop_first()
        {
            self.bytes -=
                self.outcomes.remove(&name).map_or(0, |(_, outcome)| cost(&name, &outcome));
            on_expiry(name);
        }
    }

    pub(super) fn get(&self, name: &Bytes) -> Option<&Outcome> {
        self.row(name).map(|(_, outcome)| outcome)
    }

    pub(super) fn row(&self, name: &Bytes) -> Option<&(Time, Outcome)> {
        self.outcomes.get(name)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &Bytes> {
        self.outcomes.keys()
    }

    /// Whether the keys that are still valid at `now` take up at least `bytes_max`.
    pub(super) fn is_full_at(&self, now: Time, bytes_max: u64) -> bool {
        // Keys are removed only when an entry is applied, so an idle cluster may hold expired ones.
        let mut expired = self.expiries.iter().take_while(|(expiry, _)| *expiry <= now);
        let mut bytes = self.bytes;
        while bytes >= bytes_max {
            let Some((_, name)) = expired.next() else {
                return true;
            };
            bytes -= cost(name, &self.outcomes[name].1);
        }
        false
    }

    /// The key names, ordered by expiry.
    #[cfg(feature = "simulate")]
    pub(super) const fn expiries(&self) -> &BTreeSet<(Time, Bytes)> {
        &self.expiries
    }

    pub(super) fn len(&self) -> usize {
        self.expiries.len()
    }

    /// The accounted size of all keys. It depends on how replies are encoded by this build, and by
    /// the build that wrote the last snapshot.
    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }
}

fn cost(name: &Bytes, outcome: &Outcome) -> u64 {
    (KEY_OVERHEAD_BYTES + name.len() + outcome.weight_bytes()) as u64
}

/// Serializes as a list of `(name, expiry, outcome)` tuples.
impl Serialize for Keys {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let rows = self.expiries.iter().map(|(expiry, name)| (name, expiry, self.get(name)));
        serializer.collect_seq(rows)
    }
}

impl<'de> Deserialize<'de> for Keys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut keys = Self::default();
        for (name, expiry, outcome) in Vec::deserialize(deserializer)? {
            if keys.get(&name).is_some() {
                return Err(D::Error::custom("a key occurs twice"));
            }
            keys.insert(name, expiry, outcome);
        }
        Ok(keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{self, STATE_DEPTH_MAX};

    #[test]
    fn duplicate_key_is_rejected() {
        let decode = |second: &str| {
            let row =
                |name, expiry| (Bytes::from(name), Time::from_nanos(expiry), Outcome::KeyTableFull);
            let bytes = codec::encode(&vec![row("a", 1), row(second, 2)]).unwrap();
            codec::decode_lenient::<Keys>(&bytes, STATE_DEPTH_MAX)
        };
        assert_eq!(decode("b").unwrap().len(), 2);
        assert!(decode("a").unwrap_err().contains("a key occurs twice"));
    }
}
