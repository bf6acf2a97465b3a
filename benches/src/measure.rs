//! Resource measurement: CPU time of the process, and allocations of the current thread.
//!
//! Allocations are counted only with the feature `counted`. Otherwise a [`Usage`] has zeros.

use serde::{Deserialize, Serialize};

/// The clock that [`cpu_ns`] reads on this system, for labels such as "CPU time".
pub const CLOCK: &str = if cfg!(unix) { "CPU" } else { "wall" };

/// The CPU time and allocations of a measured run.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Usage {
    /// User and system CPU time of the whole process, including helper threads, in nanoseconds.
    pub cpu_ns: u64,
    /// The number of allocations by this thread, including reallocations.
    pub allocations: u64,
    /// The total bytes requested by those allocations.
    pub bytes: u64,
}

/// One measured run of one contender.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Sample {
    /// The work done: commits for Raft, messages for a simulator.
    pub operations: u64,
    /// The number of messages between nodes during the run.
    pub messages: u64,
    /// The cost of the run.
    #[serde(flatten)]
    pub usage: Usage,
}

/// Runs `work`, and returns its result and resource usage.
///
/// ```
/// let (result, usage) = benches::measure(|| vec![7_u8; 64]);
/// assert_eq!(result.len(), 64);
/// # #[cfg(feature = "counted")]
/// assert_eq!((usage.allocations, usage.bytes), (1, 64));
/// ```
pub fn measure<T>(work: impl FnOnce() -> T) -> (T, Usage) {
    let mut result = None;
    let mut usage = Usage::default();
    let timed = || {
        let start = cpu_ns();
        result = Some(work());
        usage.cpu_ns = cpu_ns().saturating_sub(start);
    };

    #[cfg(not(feature = "counted"))]
    timed();
    #[cfg(feature = "counted")]
    {
        let counted = allocation_counter::measure(timed);
        usage.allocations = counted.count_total;
        usage.bytes = counted.bytes_total;
    }

    match result {
        Some(result) => (result, usage),
        None => unreachable!("the counter runs the closure it is given"),
    }
}

/// Replaces `{clock}` in a text with [`CLOCK`], and `{time}` with its definition.
#[must_use]
pub fn name_clock(text: &str) -> String {
    let time = if cfg!(unix) { "user and system time" } else { "elapsed real time" };
    text.replace("{clock}", CLOCK).replace("{time}", time)
}

/// CPU time this process has used, user and system, all threads, in nanoseconds.
///
/// ```
/// let before = benches::cpu_ns();
/// assert!(benches::cpu_ns() >= before);
/// ```
#[cfg(unix)]
#[must_use]
pub fn cpu_ns() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(time.tv_nsec).unwrap_or(0);
    seconds.saturating_mul(1_000_000_000).saturating_add(nanos)
}

/// Returns wall-clock nanoseconds since the first call, as a fallback on platforms without a
/// supported CPU clock.
#[cfg(not(unix))]
#[must_use]
pub fn cpu_ns() -> u64 {
    use std::{sync::OnceLock, time::Instant};
    static START: OnceLock<Instant> = OnceLock::new();
    u64::try_from(START.get_or_init(Instant::now).elapsed().as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::cpu_ns;

    #[test]
    fn cpu_time_grows_with_work() {
        let start = cpu_ns();
        let mut x = 1_u64;
        while cpu_ns() - start < 1_000_000 {
            x = std::hint::black_box(x.wrapping_mul(3));
        }
        assert_ne!(x, 0);
    }
}
