//! Fields that concern only the environment, and are left out when a model checker compares two
//! states.

use core::hash::{Hash, Hasher};

/// A value that is equal to every other one of its type.
#[derive(Clone, Debug)]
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
