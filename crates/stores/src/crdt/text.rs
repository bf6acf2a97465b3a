//! `Display` for the CRDTs: the visible value, without metadata.

use core::fmt::{self, Display, Formatter};

use super::{Counter, LwwRegister, MvRegister, OrSet};

/// The sum.
impl<A> Display for Counter<A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.value().fmt(f)
    }
}

/// `{a, b}`.
impl<T: Display, A> Display for OrSet<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.iter(), f)
    }
}

/// The concurrent values: `{a, b}`.
impl<T: Display, A> Display for MvRegister<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        braced(self.values(), f)
    }
}

/// The value, or `unset`.
impl<T: Display, A> Display for LwwRegister<T, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.get() {
            Some(value) => value.fmt(f),
            None => f.pad("unset"),
        }
    }
}

fn braced(items: impl Iterator<Item: Display>, f: &mut Formatter<'_>) -> fmt::Result {
    f.write_str("{")?;
    for (index, item) in items.enumerate() {
        write!(f, "{}{item}", if index == 0 { "" } else { ", " })?;
    }
    f.write_str("}")
}
