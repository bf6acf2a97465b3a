//! Serde support for the CRDTs whose invariants are validated on deserialization.
//!
//! Each CRDT is serialized as a pair of sequences. Maps are avoided, because JSON allows only
//! string keys.

mod causal;
mod record;

use alloc::vec::Vec;

use clocks::{Dot, VersionVector};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Counter, MvRegister, OrSet};

/// Serializes a collection as a sequence of its items.
struct Items<C>(C);

impl<C: Copy + IntoIterator<Item: Serialize>> Serialize for Items<C> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0)
    }
}

fn vector<A: Ord + Clone, E: Error>(pairs: Vec<(A, u64)>) -> Result<VersionVector<A>, E> {
    VersionVector::from_pairs(pairs).map_err(E::custom)
}

fn check_dots<'a, A: Ord + Clone + 'a, E: Error>(
    mut dots: impl Iterator<Item = &'a Dot<A>> + Clone,
    seen: &VersionVector<A>,
) -> Result<(), E> {
    if !dots.clone().is_sorted_by(|a, b| a < b) {
        return Err(E::custom("the dots are not in ascending order"));
    }
    if !dots.all(|dot| seen.contains(dot)) {
        return Err(E::custom("the version vector does not cover a dot"));
    }
    Ok(())
}

impl<A: Serialize> Serialize for Counter<A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (Items(&self.increments), Items(&self.decrements)).serialize(serializer)
    }
}

impl<'de, A: Deserialize<'de> + Ord + Clone> Deserialize<'de> for Counter<A> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (increments, decrements) = Deserialize::deserialize(deserializer)?;
        Ok(Self { increments: vector(increments)?, decrements: vector(decrements)? })
    }
}

impl<T: Serialize, A: Serialize> Serialize for OrSet<T, A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (Items(&self.seen), Items(&self.elements)).serialize(serializer)
    }
}

impl<'de, T, A> Deserialize<'de> for OrSet<T, A>
where
    T: Deserialize<'de> + Ord,
    A: Deserialize<'de> + Ord + Clone,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (seen, elements) = <(_, Vec<(T, Vec<Dot<A>>)>)>::deserialize(deserializer)?;
        let seen = vector(seen)?;
        if !elements.is_sorted_by(|a, b| a.0 < b.0) {
            return Err(D::Error::custom("the elements are not in ascending order"));
        }
        for (_, dots) in &elements {
            if dots.is_empty() {
                return Err(D::Error::custom("an element has no dot"));
            }
            check_dots(dots.iter(), &seen)?;
        }
        Ok(Self { seen, elements: elements.into_iter().collect() })
    }
}

impl<T: Serialize, A: Serialize> Serialize for MvRegister<T, A> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (Items(&self.seen), &self.values).serialize(serializer)
    }
}

impl<'de, T, A> Deserialize<'de> for MvRegister<T, A>
where
    T: Deserialize<'de>,
    A: Deserialize<'de> + Ord + Clone,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (seen, values) = <(_, Vec<(Dot<A>, T)>)>::deserialize(deserializer)?;
        let seen = vector(seen)?;
        check_dots(values.iter().map(|(dot, _)| dot), &seen)?;
        Ok(Self { seen, values })
    }
}
