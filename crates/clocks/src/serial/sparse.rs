//! Serde support for version vectors and deltas.
//!
//! - [`VersionVector`]: a sequence of (actor, counter) pairs. Human-readable formats also accept a
//!   map such as `{"alice": 3}`, as other libraries write it, in any order and with zero counters;
//! - [`Span`]: `actor`, `after`, `last`;
//! - [`Delta`]: the sequence of its spans; [`VectorDelta`]: `epoch`, `spans`.
//!
//! Serialization is canonical. Decoding a sequence rejects unsorted entries, duplicate actors and
//! zero counters, and allocates only for the items actually received.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::bounded::reserved;
use crate::delta::{Delta, Span, VectorDelta};
use crate::{Dot, VectorClock, VersionVector};

impl<A: Serialize> Serialize for VersionVector<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self)
    }
}

impl<'de, A: Deserialize<'de> + Ord + Clone> Deserialize<'de> for VersionVector<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_any(VectorVisitor(PhantomData))
        } else {
            deserializer.deserialize_seq(VectorVisitor(PhantomData))
        }
    }
}

/// Reads the sequence of pairs, or a map.
struct VectorVisitor<A>(PhantomData<A>);

impl<'de, A: Deserialize<'de> + Ord + Clone> Visitor<'de> for VectorVisitor<A> {
    type Value = VersionVector<A>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries_max = VersionVector::<A>::ENTRIES_MAX;
        write!(f, "at most {entries_max} pairs of actor and counter in sorted order, or a map")
    }

    fn visit_seq<S: SeqAccess<'de>>(self, sequence: S) -> Result<Self::Value, S::Error> {
        let sorted = SortedVisitor::<Dot<A>>::new(VersionVector::<A>::ENTRIES_MAX);
        let dots = sorted.visit_seq(sequence)?;
        Ok(VersionVector::from_sorted_vec(dots))
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Self::Value, M::Error> {
        let mut pairs: Vec<(A, u64)> = Vec::new();
        while let Some(pair) = map.next_entry()? {
            if pairs.len() == VersionVector::<A>::ENTRIES_MAX {
                return Err(M::Error::invalid_length(pairs.len() + 1, &self));
            }
            pairs.push(pair);
        }
        VersionVector::from_pairs(pairs).map_err(M::Error::custom)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Span", deny_unknown_fields)]
struct SpanForm<A> {
    actor: A,
    after: u64,
    last: u64,
}

impl<A: Serialize> Serialize for Span<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let form = SpanForm { actor: &self.actor, after: self.after(), last: self.last() };
        form.serialize(serializer)
    }
}

impl<'de, A: Deserialize<'de>> Deserialize<'de> for Span<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let SpanForm { actor, after, last } = SpanForm::deserialize(deserializer)?;
        Self::new(actor, after, last).ok_or_else(|| D::Error::custom("the span is empty"))
    }
}

impl<A: Serialize> Serialize for Delta<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.spans())
    }
}

impl<'de, A: Deserialize<'de> + Ord> Deserialize<'de> for Delta<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let sorted = SortedVisitor::<Span<A>>::new(VersionVector::<A>::ENTRIES_MAX);
        deserializer.deserialize_seq(sorted).map(Self::new)
    }
}

impl Serialize for VectorDelta {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(rename = "VectorDelta")]
        struct Form<'a> {
            epoch: u64,
            spans: &'a [Span<usize>],
        }
        let form = Form { epoch: self.epoch(), spans: self.spans() };
        form.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for VectorDelta {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(rename = "VectorDelta", deny_unknown_fields)]
        struct Form {
            epoch: u64,
            spans: Delta<usize>,
        }

        let Form { epoch, spans } = Form::deserialize(deserializer)?;
        let spans = spans.into_spans();
        match spans.last() {
            Some(last) if last.actor >= VectorClock::SLOTS_MAX => {
                Err(D::Error::custom(format_args!("slot {} is out of range", last.actor)))
            }
            _ => Ok(Self::new(epoch, spans)),
        }
    }
}

/// An item of a sequence in strictly increasing order.
pub(super) trait Sorted: Sized {
    /// The serialized representation of an item.
    type Form;

    fn from_form(form: Self::Form) -> Result<Self, &'static str>;

    /// Whether this item may follow `previous`.
    fn follows(&self, previous: &Self) -> bool;
}

impl<A: Ord> Sorted for Dot<A> {
    type Form = (A, u64);

    fn from_form((actor, counter): (A, u64)) -> Result<Self, &'static str> {
        Self::new(actor, counter).ok_or("a counter is zero")
    }

    fn follows(&self, previous: &Self) -> bool {
        previous.actor < self.actor
    }
}

impl<A: Ord> Sorted for Span<A> {
    type Form = Self;

    fn from_form(span: Self) -> Result<Self, &'static str> {
        Ok(span)
    }

    fn follows(&self, previous: &Self) -> bool {
        previous.actor < self.actor
    }
}

/// Deserializes a strictly sorted sequence of at most `length_max` items.
pub(super) struct SortedVisitor<T> {
    length_max: usize,
    items: PhantomData<T>,
}

impl<T> SortedVisitor<T> {
    pub(super) const fn new(length_max: usize) -> Self {
        let items = PhantomData;
        Self { length_max, items }
    }
}

impl<'de, T> Visitor<'de> for SortedVisitor<T>
where
    T: Sorted,
    T::Form: Deserialize<'de>,
{
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at most {} entries in sorted order", self.length_max)
    }

    fn visit_seq<S: SeqAccess<'de>>(self, mut sequence: S) -> Result<Vec<T>, S::Error> {
        let claimed = sequence.size_hint().unwrap_or(0);
        if claimed > self.length_max {
            return Err(S::Error::invalid_length(claimed, &self));
        }

        let mut items: Vec<T> = Vec::with_capacity(reserved::<T>(claimed));
        while let Some(form) = sequence.next_element::<T::Form>()? {
            if items.len() == self.length_max {
                return Err(S::Error::invalid_length(items.len() + 1, &self));
            }
            let item = T::from_form(form).map_err(S::Error::custom)?;
            if items.last().is_some_and(|last| !item.follows(last)) {
                return Err(S::Error::custom("the entries are not strictly sorted"));
            }
            items.push(item);
        }
        Ok(items)
    }
}
