//! Conversions between HLC timestamps and `SystemTime`.

#![expect(clippy::disallowed_types, reason = "a given time is converted, and no clock is read")]

use core::time::Duration;
use std::time::{SystemTime, UNIX_EPOCH};

use super::HlcStamp;
use crate::ClockError;

/// The first timestamp of the millisecond that contains the time. A time before 1970 or after the
/// year 10889 gives [`ClockError::TimeExhausted`].
///
/// ```
/// use std::time::SystemTime;
///
/// use clocks::{DriftPolicy, Hlc, HlcStamp};
///
/// let now = HlcStamp::try_from(SystemTime::now())?;
/// let mut clock = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 500 });
/// assert_eq!(clock.tick(now.physical_ms())?, now);
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl TryFrom<SystemTime> for HlcStamp {
    type Error = ClockError;

    fn try_from(time: SystemTime) -> Result<Self, ClockError> {
        let since_epoch = time.duration_since(UNIX_EPOCH).map_err(|_| ClockError::TimeExhausted)?;
        Self::new(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX), 0)
    }
}

/// The physical part of the timestamp, without its logical counter. A time that the platform cannot
/// represent gives [`ClockError::TimeExhausted`].
///
/// ```
/// use std::time::{Duration, SystemTime, UNIX_EPOCH};
///
/// let stamp = clocks::HlcStamp::new(1_500, 7)?;
/// assert_eq!(SystemTime::try_from(stamp)?, UNIX_EPOCH + Duration::from_millis(1_500));
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl TryFrom<HlcStamp> for SystemTime {
    type Error = ClockError;

    fn try_from(stamp: HlcStamp) -> Result<Self, ClockError> {
        let since_epoch = Duration::from_millis(stamp.physical_ms());
        UNIX_EPOCH.checked_add(since_epoch).ok_or(ClockError::TimeExhausted)
    }
}
