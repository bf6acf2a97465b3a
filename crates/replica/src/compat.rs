//! Methods under the names of earlier releases. Each forwards to its current name.

use core::time::Duration;

use crate::Config;

impl<M> Config<M> {
    #[doc(hidden)]
    #[must_use]
    pub const fn patience(self, timeout: Duration) -> Self {
        self.request_timeout(timeout)
    }
}
