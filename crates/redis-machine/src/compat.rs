//! Methods under the names of earlier releases. Each forwards to its current name.

use std::time::Duration;

use crate::NodeConfig;

impl NodeConfig {
    #[doc(hidden)]
    #[must_use]
    pub fn patience(self, timeout: Duration) -> Self {
        self.request_timeout(timeout)
    }
}
