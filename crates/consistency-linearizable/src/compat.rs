//! Methods under the names of earlier releases. Each forwards to its current name.

use crate::{Model, Online, OnlineVerdict};

impl<M: Model> Online<M> {
    #[doc(hidden)]
    pub const fn standing(&self) -> &OnlineVerdict<M::Key> {
        self.verdict()
    }
}
