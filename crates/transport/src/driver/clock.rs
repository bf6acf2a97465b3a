//! The clocks of the operating system.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "an event loop reads the time here, and passes it to the sans-IO code"
)]

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use super::Now;
use crate::Time;

/// Reads the monotonic clock and the wall clock of the operating system, for a
/// [`Driver`](super::Driver).
///
/// Use one clock, or copies of it, for the lifetime of a driver. It does not exist on
/// `wasm32-unknown-unknown`: build a [`Now`] from the clocks of the host there.
///
/// ```
/// use transport::driver::SystemClock;
///
/// let clock = SystemClock::new();
/// let (earlier, later) = (clock.now(), clock.now());
/// assert!(earlier.monotonic <= later.monotonic);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct SystemClock {
    origin: Instant,
}

impl SystemClock {
    /// Creates a clock whose monotonic time starts at zero.
    #[must_use]
    pub fn new() -> Self {
        Self { origin: Instant::now() }
    }

    /// Reads both clocks. A wall clock that is set before 1970 reads as the Unix epoch.
    #[must_use]
    pub fn now(&self) -> Now {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Now { monotonic: Time::ZERO + self.origin.elapsed(), wall: Time::ZERO + since_epoch }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}
