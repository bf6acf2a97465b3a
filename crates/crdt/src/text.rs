//! `Display` for the CRDTs: the visible value, without metadata.

use core::fmt::{self, Display, Formatter};

use crate::map::{MapValue, View};
use crate::{Counter, DeltaSet, LwwRegister, MvRegister, OrMap, OrSet};

/// Formats the counter's value.
impl<A> Display for Counter<A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.value().fmt(f)
    }
}

/// Formats the elements as `{a, b}`.
impl<T: Display, A> Display for OrSet<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.iter(), f)
    }
}

/// Formats the concurrent values as `{a, b}`.
impl<T: Display, A> Display for MvRegister<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.values(), f)
    }
}

/// Formats the value, or `unset` before the first write.
impl<T: Display, A> Display for LwwRegister<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.get() {
            Some(value) => value.fmt(f),
            None => f.pad("unset"),
        }
    }
}

/// Formats the elements as `{a, b}`.
impl<T: Display, A> Display for DeltaSet<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.iter(), f)
    }
}

/// Formats the entries as `{a: 1, b: 2}`.
impl<K: Display + Ord + Clone, V: MapValue> Display for OrMap<K, V>
where
    for<'a> View<'a, V>: Display,
{
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.iter().map(|(key, value)| Entry { key, value }), f)
    }
}

impl<K: Display + Ord + Clone, V: MapValue> Display for View<'_, OrMap<K, V>>
where
    for<'a> View<'a, V>: Display,
{
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.iter().map(|(key, value)| Entry { key, value }), f)
    }
}

impl<A: Ord + Clone> Display for View<'_, Counter<A>> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.value().fmt(f)
    }
}

impl<T: Display + Ord + Clone, A: Ord + Clone> Display for View<'_, DeltaSet<T, A>> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.iter(), f)
    }
}

impl<T: Display + Clone + PartialEq, A: Ord + Clone> Display for View<'_, MvRegister<T, A>> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.values(), f)
    }
}

impl<T: Display + Clone + PartialEq, A: Ord + Clone> Display for View<'_, LwwRegister<T, A>> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

struct Entry<K, V> {
    key: K,
    value: V,
}

impl<K: Display, V: Display> Display for Entry<K, V> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.value)
    }
}

fn braced(items: impl Iterator<Item: Display>, f: &mut Formatter<'_>) -> fmt::Result {
    f.write_str("{")?;
    for (index, item) in items.enumerate() {
        write!(f, "{}{item}", if index == 0 { "" } else { ", " })?;
    }
    f.write_str("}")
}
