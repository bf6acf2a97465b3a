//! Methods under the names of earlier releases. Each forwards to its current name.

use crate::{Actor, ClockError, DriftPolicy, Hlc};

impl<I> Actor<I> {
    #[doc(hidden)]
    pub fn next_life(self) -> Result<Self, ClockError> {
        self.next_incarnation()
    }
}

impl Hlc {
    #[doc(hidden)]
    #[must_use]
    pub const fn first_life(policy: DriftPolicy) -> Self {
        Self::first_incarnation(policy)
    }
}
