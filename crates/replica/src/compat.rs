//! Methods under the names of earlier releases. Each forwards to its current name.

use core::time::Duration;

use transport::RequestOutcome;

use crate::{Config, Event};

impl<M> Config<M> {
    #[doc(hidden)]
    #[must_use]
    pub const fn patience(self, timeout: Duration) -> Self {
        self.request_timeout(timeout)
    }
}

impl<Q, R> Event<Q, R> {
    #[doc(hidden)]
    pub fn ended(self) -> Option<RequestOutcome<R>> {
        self.outcome()
    }
}
