//! The fencing token at which a cluster continues after it has lost the end of its history.

use transport::Time;

/// 2025-01-01, UTC. The floor is zero until then.
const FLOOR_START: Time = Time::from_millis(1_735_689_600_000);
/// The floor rises by one in this time, so by 100,000 per second.
const FLOOR_STEP_NS: u64 = 10_000;
/// The floor stops here, in 2056, so that a wrong clock leaves tokens below 10¹⁴. Lua prints those
/// exactly.
const FLOOR_MAX: u64 = 99_000_000_000_000;

/// The first fencing token after a restore or a forced recovery at the wall-clock time `wall`.
/// `recorded` is the highest token that the remaining state knows of.
///
/// The lost history may have issued higher tokens. The result exceeds those too, if the clock is
/// right and the cluster has averaged fewer than 100,000 tokens per second since its last restore.
///
/// ```
/// use transport::Time;
/// let now = Time::from_millis(1_800_000_000_000);
/// assert_eq!(replica::first_token(611, now), 6_431_040_000_001);
/// assert_eq!(replica::first_token(611, Time::ZERO), 612);
/// assert!(replica::first_token(611, Time::MAX) < 100_000_000_000_000);
/// ```
#[must_use]
pub fn first_token(recorded: u64, wall: Time) -> u64 {
    let floor = wall.as_nanos().saturating_sub(FLOOR_START.as_nanos()) / FLOOR_STEP_NS;
    recorded.max(floor.min(FLOOR_MAX)).saturating_add(1)
}
