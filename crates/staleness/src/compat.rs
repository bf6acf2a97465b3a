//! Methods under the names of earlier releases. Each forwards to its current name.

use crate::{Exact, ReadFanout};

impl Exact {
    #[doc(hidden)]
    #[must_use]
    pub const fn asks(&self) -> ReadFanout {
        self.read_fanout()
    }
}
