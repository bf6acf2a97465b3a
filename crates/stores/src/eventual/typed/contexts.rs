//! The read contexts of a session's latest keys.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};
use transport::Bytes;

use crate::crdt::{Merge, ReadContext};

/// The total size of a session's contexts, in entries of a few bytes each. The context of a map has
/// one for each counter and node.
const SIZE_MAX: usize = 4_096;

/// The contexts with their keys, the latest last. The order only decides which are dropped, so `Eq`
/// and `Hash` ignore it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Contexts(Vec<(Bytes, ReadContext)>);

impl Contexts {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Replaces the context of a key, and drops the oldest ones beyond the bounds. The new one is
    /// kept at any size, because it is smaller than the value in the same response.
    pub(super) fn record(&mut self, key: &Bytes, context: ReadContext, keys_max: usize) {
        self.0.retain(|(other, _)| other != key);
        let mut size = context.size();
        let older = self.0.iter().rev().take_while(|(_, context)| {
            size += context.size();
            size <= SIZE_MAX
        });
        let kept = (1 + older.count()).min(keys_max);

        self.0.push((key.clone(), context));
        self.0.drain(..self.0.len() - kept);
    }

    /// Adds later contexts. A key may then be repeated, until the result is merged into others.
    pub(super) fn append(&mut self, mut later: Self) {
        self.0.append(&mut later.0);
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&ReadContext> {
        self.0.iter().find(|(other, _)| **other == *key).map(|(_, context)| context)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn by_key(&self) -> BTreeMap<&Bytes, &ReadContext> {
        self.0.iter().map(|(key, context)| (key, context)).collect()
    }
}

/// A key is as recent as in the session that used it last.
impl Merge for Contexts {
    fn merge(&mut self, other: &Self) -> bool {
        if other.is_empty() {
            return false;
        }

        let mut merged = BTreeMap::<&Bytes, (usize, ReadContext)>::new();
        for contexts in [&*self, other] {
            for (age, (key, context)) in contexts.0.iter().rev().enumerate() {
                let (least_age, union) = merged.entry(key).or_insert((age, ReadContext::new()));
                *least_age = age.min(*least_age);
                union.merge(context);
            }
        }
        let mut merged = Vec::from_iter(merged);
        merged.sort_by_key(|(_, (age, _))| Reverse(*age));

        let merged = merged.into_iter().map(|(key, (_, context))| (key.clone(), context));
        let merged = Self(merged.collect());
        let has_changed = merged != *self;
        *self = merged;
        has_changed
    }
}

impl PartialEq for Contexts {
    fn eq(&self, other: &Self) -> bool {
        self.by_key() == other.by_key()
    }
}

impl Eq for Contexts {}

impl Hash for Contexts {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.by_key().hash(state);
    }
}
