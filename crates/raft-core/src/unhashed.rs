//! Fields that are left out when a model checker compares two states.

use core::hash::{Hash, Hasher};

/// A value that is equal to every other one of its type. No safety rule may depend on it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unhashed<T>(pub(crate) T);

impl<T> PartialEq for Unhashed<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Unhashed<T> {}

impl<T> Hash for Unhashed<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
