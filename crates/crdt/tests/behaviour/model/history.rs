//! The model: a list of all updates, from which a value is computed by definition. It has no dots
//! and no merge.
//!
//! Every type is a tree of uniform depth. A *path* is a list of keys; a set element counts as a
//! key.

use std::collections::BTreeMap;

/// The visible value: each leaf's path, with its sum or one of its values. A set element has 0.
pub(crate) type Value = Vec<(Vec<u8>, i128)>;

/// The kind of value at the end of a path.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Leaf {
    Counter,
    Element,
    MultiValue,
    LastWriter,
}

#[derive(Clone, Debug)]
pub(crate) enum Action {
    /// Adds, inserts or sets.
    Write { path: Vec<u8>, value: i64, now_ms: u64 },
    /// Removes everything under the path.
    Remove { path: Vec<u8> },
    /// Has no effect on the value.
    Compact,
}

#[derive(Debug)]
pub(super) struct Update {
    pub(super) actor: u8,
    pub(super) action: Action,
    /// The updates that its replica had received.
    pub(super) known: Ids,
    /// The updates that its client had read.
    pub(super) read: Ids,
    /// The updates that its replica, or the one that its client read, had received.
    pub(super) past: Ids,
}

impl Update {
    fn written_path(&self) -> Option<&[u8]> {
        match &self.action {
            Action::Write { path, .. } => Some(path),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub(super) struct History {
    leaf: fn(&[u8]) -> Leaf,
    updates: Vec<Update>,
    /// For each update, the writes that it cancels.
    cancelled: Vec<Ids>,
}

impl History {
    pub(super) const fn new(leaf: fn(&[u8]) -> Leaf) -> Self {
        Self { leaf, updates: Vec::new(), cancelled: Vec::new() }
    }

    pub(super) fn push(&mut self, update: Update) -> usize {
        self.cancelled.push(match &update.action {
            Action::Compact => Ids::default(),
            Action::Remove { path } => self.with_earlier_additions(self.under(path, update.read)),
            Action::Write { path, .. } => match (self.leaf)(path) {
                Leaf::Counter => Ids::default(),
                Leaf::MultiValue => self.under(path, update.read),
                Leaf::Element | Leaf::LastWriter => self.under(path, update.known),
            },
        });
        self.updates.push(update);
        self.updates.len() - 1
    }

    /// The value after these updates.
    pub(super) fn value(&self, received: Ids) -> Value {
        let cancelled =
            received.iter().fold(Ids::default(), |all, id| all.union(self.cancelled[id]));
        let mut leaves = BTreeMap::<_, Vec<_>>::new();
        for id in received.iter().filter(|id| !cancelled.contains(*id)) {
            let Update { actor, action, .. } = &self.updates[id];
            if let Action::Write { path, value, now_ms } = action {
                leaves.entry(path).or_default().push((*now_ms, *actor, i128::from(*value)));
            }
        }

        let mut visible = Value::new();
        for (path, mut writes) in leaves {
            // The sort is stable, so the writes of one actor stay in order.
            writes.sort_by_key(|(_, actor, _)| *actor);
            let values = writes.iter().map(|(_, _, value)| *value);
            let values = match (self.leaf)(path) {
                Leaf::Counter => vec![values.sum()],
                Leaf::Element => vec![0],
                Leaf::MultiValue => values.collect(),
                Leaf::LastWriter => vec![writes.iter().max().unwrap().2],
            };
            visible.extend(values.into_iter().map(|value| (path.clone(), value)));
        }
        visible
    }

    pub(super) fn is_causally_closed(&self, ids: Ids) -> bool {
        ids.iter().all(|id| self.updates[id].past.is_subset(ids))
    }

    pub(super) fn known_to(&self, id: usize) -> Ids {
        self.updates[id].known
    }

    /// The writes among `ids` whose paths begin with `prefix`.
    pub(super) fn under(&self, prefix: &[u8], ids: Ids) -> Ids {
        let is_under = |path: &[u8]| path.starts_with(prefix);
        ids.iter().filter(|id| self.updates[*id].written_path().is_some_and(is_under)).collect()
    }

    /// The latest time of a write among `ids`.
    pub(super) fn latest_ms(&self, ids: Ids) -> u64 {
        let times = ids.iter().filter_map(|id| match self.updates[id].action {
            Action::Write { now_ms, .. } => Some(now_ms),
            _ => None,
        });
        times.max().unwrap_or(0)
    }

    /// The delta of an addition is a running total, so it includes its actor's earlier additions.
    fn with_earlier_additions(&self, writes: Ids) -> Ids {
        let origin = |id: usize| (self.updates[id].actor, self.updates[id].written_path());
        let earlier = |later| (0..=later).filter(move |id| origin(*id) == origin(later));
        let is_addition = |id: &usize| origin(*id).1.map(self.leaf) == Some(Leaf::Counter);
        writes.union(writes.iter().filter(is_addition).flat_map(earlier).collect())
    }
}

/// A set of positions in the history, one bit each.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ids(u64);

impl Ids {
    pub(super) const fn insert(&mut self, id: usize) {
        self.0 |= 1 << id;
    }

    pub(super) const fn contains(self, id: usize) -> bool {
        self.0 >> id & 1 == 1
    }

    pub(super) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) const fn is_subset(self, other: Self) -> bool {
        self.0 & !other.0 == 0
    }

    fn iter(self) -> impl Iterator<Item = usize> {
        let end = u64::BITS - self.0.leading_zeros();
        (0..end as usize).filter(move |id| self.contains(*id))
    }
}

impl FromIterator<usize> for Ids {
    fn from_iter<I: IntoIterator<Item = usize>>(ids: I) -> Self {
        Self(ids.into_iter().fold(0, |bits, id| bits | 1 << id))
    }
}
