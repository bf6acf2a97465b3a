//! Methods under the names of earlier releases. Each forwards to its current name.

use core::time::Duration;

use crate::{Config, ConfigError};

impl Config {
    #[doc(hidden)]
    #[must_use]
    pub fn patience(self, timeout: Duration) -> Self {
        self.request_timeout(timeout)
    }

    #[doc(hidden)]
    pub fn ask_interval(self, interval: Duration) -> Result<Self, ConfigError> {
        // The only error names the setting as the caller knows it.
        self.poll_interval(interval).map_err(|_| ConfigError::ZeroLimit { field: "ask_interval" })
    }
}
