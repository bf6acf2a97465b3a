//! One CRDT with a set, a multi-value register and a map of records, so that their campaigns share
//! one instance of the simulator.
//!
//! An *operand* is a set element, register value or map key. There are only three distinct
//! operands, so that updates conflict, and the value alone does not show which additions have
//! survived. Every addition therefore also inserts a unique number into a tracking set, and a
//! removal deletes the numbers that belong to its operand. `ledger.rs` checks the tracking set,
//! from which the expected value is derived.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use consistency::crdt::{
    ClockError, Crdt, DeltaSet, MapUpdate, Merge, MvRegister, OrMap, OrSet, ReadContext, SetUpdate,
    Writer,
};
use serde::{Deserialize, Serialize};
use simulator::Violation;

use super::item::{Item, ItemUpdate};
use super::ledger::Numbers;
use super::merges;

/// The tracking set of addition numbers, followed by the three CRDTs under test.
type Parts = (OrSet<u64>, OrSet<u64>, MvRegister<u64>, OrMap<u64, Item>);

/// The part that a campaign uses.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Part {
    Set,
    Register,
    Map,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Update {
    /// Performs the addition with this number. In a register, it also overwrites the values that
    /// the client has read.
    Add(Part, u64),
    /// Removes this element from the set, or this key from the map.
    Remove(Part, u64),
    /// Clears the set or the map.
    Clear(Part),
}

/// The element, value or map key of an addition. Successive additions often share it.
pub(super) const fn operand(number: u64) -> u64 {
    number / 2 % 3
}

#[derive(Clone, Debug, Default, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Document(Parts);

impl Document {
    /// The numbers of the additions that have not been removed.
    pub(super) fn numbers(&self) -> Numbers {
        self.0.0.iter().copied().collect()
    }

    /// Checks that `part` contains exactly the operands of the additions in the tracking set.
    pub(super) fn check(&self, part: Part) -> Result<(), String> {
        let (numbers, set, register, map) = &self.0;
        let mut expected = BTreeMap::<u64, Content>::new();
        for &number in numbers.iter() {
            let content = expected.entry(operand(number)).or_default();
            match (part, ItemUpdate::of(number)) {
                (Part::Set, _) => content.amount = Some(1),
                (Part::Register, _) => content.add(1),
                (Part::Map, ItemUpdate::Add(amount)) => content.add(amount),
                (Part::Map, ItemUpdate::Tag(tag)) => content.tags.push(tag),
            }
        }

        let mut found = BTreeMap::<u64, Content>::new();
        for (key, item) in map.iter() {
            let amount = item.field(Item::amount).map(|counter| counter.value());
            let tags = item.field(Item::tags).into_iter().flat_map(|tags| tags.iter().copied());
            found.insert(*key, Content { amount, tags: tags.collect() });
        }
        for &operand in set.iter().chain(register.values()) {
            found.entry(operand).or_default().add(1);
        }
        if found != expected {
            return Err(format!("those additions amount to {expected:?}"));
        }
        Ok(())
    }

    /// Checks the deltas that a store computes and discards: merged into the state before an
    /// update, each must give the state after it.
    pub(super) fn check_deltas(&self, operand: u64) -> Result<(), String> {
        let (_, set, _, map) = &self.0;
        let context = self.read_context();
        let Some(actor) = context.actors().last() else {
            return Ok(());
        };

        // A replica applies its own delta, so only a comparison with `OrSet` reveals a delta that
        // removes too much.
        let mut expected = set.clone();
        expected.remove(&operand);
        let set = DeltaSet::from(set.clone());
        let mut found = set.clone();
        found.remove(&operand);
        if !found.iter().eq(expected.iter()) {
            return Err(format!("the delta that removes {operand} from {set} leaves {found}"));
        }

        check_delta("an insert", &set, |set| set.insert(actor, operand).ok())?;
        check_delta("a remove", &set, |set| Some(set.remove(&operand)))?;
        check_delta("an addition", map, |map| {
            map.update(actor, operand, |item| item.field(Item::amount, |it| it.add(1))).ok()
        })?;
        check_delta("a remove", map, |map| map.remove(actor, &operand).ok())?;
        check_delta("a clear", map, |map| map.clear(actor).ok())?;
        check_delta("a compaction", map, |map| Some(map.compact(actor)))
    }

    /// Whether the documents are likely to be concurrent: `self` lacks the newest addition in
    /// `earlier`, but has an addition that `earlier` lacks.
    pub(super) fn may_conflict_with(&self, earlier: &Self) -> bool {
        let ours = &self.0.0;
        let theirs = &earlier.0.0;
        ours.iter().next_back() < theirs.iter().next_back()
            && ours.iter().any(|number| !theirs.contains(number))
    }

    /// Checks the merge of two documents, part by part: a tuple would hide one part's result.
    pub(super) fn check_merge(&self, key: &str, other: &Self) -> Result<Option<Self>, Violation> {
        merges::check(key, &self.0.1, &other.0.1)?;
        merges::check(key, &self.0.2, &other.0.2)?;
        merges::check(key, &self.0.3, &other.0.3)?;
        merges::check(key, self, other)
    }

    /// Returns the operands of the additions that only `self` has, in two sets: those that `other`
    /// has not seen, and those that `other` has removed.
    pub(super) fn difference(&self, other: &Self, merged: &Self) -> [BTreeSet<u64>; 2] {
        [true, false].map(|survives| {
            let own = self.0.0.iter().filter(|number| !other.0.0.contains(*number));
            let own = own.filter(|number| merged.0.0.contains(*number) == survives);
            own.copied().map(operand).collect()
        })
    }

    /// Splits an update into updates of the individual parts.
    fn steps(&self, update: Update) -> Vec<<Parts as Crdt>::Update> {
        let numbers = |update| (Some(update), None, None, None);
        let set_or_map = |part, numbers, set, map| match part {
            Part::Map => (numbers, None, None, Some(map)),
            Part::Set | Part::Register => (numbers, Some(set), None, None),
        };

        match update {
            Update::Add(Part::Register, number) => {
                let write = (Some(SetUpdate::Insert(number)), None, Some(operand(number)), None);
                vec![numbers(SetUpdate::Clear), write]
            }
            Update::Add(part, number) => {
                let insert = SetUpdate::Insert(operand(number));
                let add = MapUpdate::Update(operand(number), ItemUpdate::of(number));
                vec![set_or_map(part, Some(SetUpdate::Insert(number)), insert, add)]
            }
            Update::Remove(part, target) => {
                let remove =
                    set_or_map(part, None, SetUpdate::Remove(target), MapUpdate::Remove(target));
                let selected = self.0.0.iter().filter(|number| operand(**number) == target);
                selected.map(|number| numbers(SetUpdate::Remove(*number))).chain([remove]).collect()
            }
            Update::Clear(part) => {
                vec![set_or_map(part, Some(SetUpdate::Clear), SetUpdate::Clear, MapUpdate::Clear)]
            }
        }
    }
}

/// The state of one operand: its record fields in the map, or its number of occurrences in the set
/// or register.
#[derive(Debug, Default, PartialEq)]
struct Content {
    amount: Option<i128>,
    tags: Vec<u64>,
}

impl Content {
    fn add(&mut self, amount: i64) {
        *self.amount.get_or_insert(0) += i128::from(amount);
    }
}

fn check_delta<T: Clone + Display + Merge + PartialEq>(
    name: &str,
    before: &T,
    update: impl FnOnce(&mut T) -> Option<T>,
) -> Result<(), String> {
    let mut after = before.clone();
    let delta = update(&mut after).ok_or_else(|| format!("{name} fails"))?;

    let mut peer = before.clone();
    peer.merge(&delta);
    if peer != after {
        return Err(format!("{name} gives {after}, but its delta gives another state, {peer}"));
    }
    Ok(())
}

impl Display for Document {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (numbers, set, register, map) = &self.0;
        if !map.is_empty() {
            map.fmt(f)?;
        } else if !set.is_empty() {
            set.fmt(f)?;
        } else {
            register.fmt(f)?;
        }
        write!(f, " of additions {numbers}")
    }
}

impl Merge for Document {
    fn merge(&mut self, other: &Self) -> bool {
        self.0.merge(&other.0)
    }
}

impl Crdt for Document {
    type Update = Update;
    const OBSERVES: bool = Parts::OBSERVES;

    fn apply(&mut self, update: &Update, writer: Writer) -> Result<(), ClockError> {
        self.steps(*update).iter().try_for_each(|step| self.0.apply(step, writer))
    }

    fn read_context(&self) -> ReadContext {
        self.0.read_context()
    }

    fn apply_observed(
        &mut self,
        update: &Update,
        context: &ReadContext,
        writer: Writer,
    ) -> Result<(), ClockError> {
        self.steps(*update).iter().try_for_each(|step| self.0.apply_observed(step, context, writer))
    }

    fn reset(&mut self, context: &ReadContext, writer: Writer) -> Result<(), ClockError> {
        self.0.reset(context, writer)
    }

    fn repeat_reset(&mut self, cancelled: &ReadContext) {
        self.0.repeat_reset(cancelled);
    }
}
