//! One CRDT with a set, a multi-value register and a map of counters, so that their campaigns share
//! one instance of the simulator.
//!
//! Every addition has a number, which the value shows for as long as the addition is in effect.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

use consistency::crdt::{
    ClockError, Counter, Crdt, MapUpdate, Merge, MvRegister, OrMap, OrSet, ReadContext, SetUpdate,
    Writer,
};
use serde::{Deserialize, Serialize};

/// This many consecutive additions go to one counter of the map, each as one decimal digit.
const DIGITS: u64 = 8;

type Parts = (OrSet<u64>, MvRegister<u64>, OrMap<u64, Counter>);
pub(super) type Update = <Parts as Crdt>::Update;

/// The part that a campaign uses.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Part {
    Set,
    Register,
    Map,
}

impl Part {
    /// The update that adds this number. In a register it also cancels what the client has read.
    pub(super) fn add(self, number: u64) -> Update {
        match self {
            Self::Set => (Some(SetUpdate::Insert(number)), None, None),
            Self::Register => (None, Some(number), None),
            Self::Map => {
                let amount = 10_i64.pow((number % DIGITS) as u32);
                (None, None, Some(MapUpdate::Update(number / DIGITS, amount)))
            }
        }
    }

    /// The update that removes the element or counter of this number; `None` for a register.
    pub(super) const fn remove(self, number: u64) -> Option<Update> {
        match self {
            Self::Set => Some((Some(SetUpdate::Remove(number)), None, None)),
            Self::Register => None,
            Self::Map => Some((None, None, Some(MapUpdate::Remove(number / DIGITS)))),
        }
    }

    /// Whether two numbers belong to the same element or counter.
    pub(super) const fn are_removed_together(self, a: u64, b: u64) -> bool {
        match self {
            Self::Set | Self::Register => a == b,
            Self::Map => a / DIGITS == b / DIGITS,
        }
    }

    /// The update that removes everything; `None` for a register.
    pub(super) const fn clear(self) -> Option<Update> {
        match self {
            Self::Set => Some((Some(SetUpdate::Clear), None, None)),
            Self::Register => None,
            Self::Map => Some((None, None, Some(MapUpdate::Clear))),
        }
    }
}

#[derive(Clone, Debug, Default, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Document(Parts);

impl Document {
    /// The numbers of the additions in effect; `None` if a counter is no sum of distinct ones.
    pub(super) fn numbers(&self) -> Option<BTreeSet<u64>> {
        let (set, register, map) = &self.0;
        let mut numbers: BTreeSet<u64> = set.iter().chain(register.values()).copied().collect();
        for (key, counter) in map.iter() {
            let mut rest = counter.value();
            for digit in 0..DIGITS {
                match rest % 10 {
                    0 => {}
                    1 => _ = numbers.insert(key * DIGITS + digit),
                    _ => return None,
                }
                rest /= 10;
            }
            if rest != 0 {
                return None;
            }
        }
        Some(numbers)
    }
}

impl Display for Document {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (set, register, map) = &self.0;
        if !map.is_empty() {
            map.fmt(f)
        } else if !set.is_empty() {
            set.fmt(f)
        } else {
            register.fmt(f)
        }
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
        self.0.apply(update, writer)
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
        self.0.apply_observed(update, context, writer)
    }

    fn reset(&mut self, context: &ReadContext, writer: Writer) -> Result<(), ClockError> {
        self.0.reset(context, writer)
    }

    fn repeat_reset(&mut self, cancelled: &ReadContext) {
        self.0.repeat_reset(cancelled);
    }
}
