//! Methods under the names of earlier releases. Each forwards to its current name.

use core::time::Duration;

use crate::eventual::invariants::InvariantChecker;
use crate::eventual::{Event, Request};
use crate::partial::{self, ReadFanout};
use crate::registers::{self, ConfigError};

impl<Q> registers::Config<Q> {
    #[doc(hidden)]
    pub fn patience(self, timeout: Duration) -> Result<Self, ConfigError> {
        // The only error names the setting as the caller knows it.
        self.request_timeout(timeout).map_err(|_| ConfigError::ZeroLimit { field: "patience" })
    }
}

impl partial::Config {
    #[doc(hidden)]
    #[must_use]
    pub const fn asks(self, fanout: ReadFanout) -> Self {
        self.read_fanout(fanout)
    }
}

impl InvariantChecker {
    #[doc(hidden)]
    pub fn asked(&mut self, request: &Request) {
        self.on_request(request);
    }

    #[doc(hidden)]
    pub fn answered(&mut self, request: &Request, event: &Event) {
        self.on_response(request, event);
    }
}
