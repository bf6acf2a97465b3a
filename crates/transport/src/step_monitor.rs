//! The step monitor: what an environment in which steps take time tells a process about them.

use core::time::Duration;

use crate::Time;

/// The source of the [`Context`](crate::Context)'s answers about long steps, for environments. Each method is documented there.
///
/// An environment whose limit is not zero keeps three rules:
///
/// 1. While a node is busy, it repeats the node's [`Keepalives`](crate::Keepalives), until the limit has passed since it last
///    carried out effects.
/// 2. Inputs that arrive meanwhile wait, within a bound.
/// 3. It carries out the effects of a long step before it takes another input.
///
/// ```
/// use std::time::Duration;
/// struct Limit;
/// impl transport::StepMonitor for Limit {
///     fn step_limit(&self) -> Duration {
///         Duration::from_secs(10)
///     }
/// }
/// ```
pub trait StepMonitor {
    /// See [`Context::step_limit`](crate::Context::step_limit).
    fn step_limit(&self) -> Duration;

    /// See [`Context::busy_time`](crate::Context::busy_time).
    fn busy_time(&self) -> Duration {
        Duration::ZERO
    }

    /// The time since which inputs may have been waiting behind long steps; `None`: the node has caught up. See
    /// [`Context::caught_up_to`](crate::Context::caught_up_to).
    fn backlog_since(&self) -> Option<Time> {
        None
    }

    /// See [`Context::should_yield`](crate::Context::should_yield).
    fn should_yield(&self) -> bool {
        false
    }

    /// See [`Context::applying`](crate::Context::applying).
    fn applying(&self, index: Option<u64>, is_recovered: bool) {
        let _ = (index, is_recovered);
    }
}
