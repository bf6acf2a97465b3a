//! The step monitor: informs a process about long steps and a full disk.

use core::time::Duration;

use crate::{Time, Token};

/// The environment's implementation of the long-step methods of [`Context`](crate::Context).
///
/// An environment with a non-zero step limit follows three rules:
///
/// 1. While a node is busy, it retransmits the node's
///    [`Keepalives`](crate::environment::Keepalives), for at most the step limit since it last
///    executed effects.
/// 2. It queues the inputs that arrive in the meantime, up to a bound.
/// 3. It executes the effects of a long step before it steps another input.
///
/// ```
/// use std::time::Duration;
/// struct Limit;
/// impl transport::environment::StepMonitor for Limit {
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

    /// The time since which inputs may have been queued behind long steps, or `None` if the node
    /// has caught up. See [`Context::caught_up_to`](crate::Context::caught_up_to).
    fn backlog_since(&self) -> Option<Time> {
        None
    }

    /// See [`Context::should_yield`](crate::Context::should_yield).
    fn should_yield(&self) -> bool {
        false
    }

    /// See [`Context::is_disk_full`](crate::Context::is_disk_full).
    fn is_disk_full(&self) -> bool {
        false
    }

    /// See [`Context::has_rejected_write`](crate::Context::has_rejected_write).
    fn has_rejected_write(&self) -> bool {
        false
    }

    /// See [`Context::has_rewrite_request`](crate::Context::has_rewrite_request).
    fn has_rewrite_request(&self) -> bool {
        false
    }

    /// See [`Context::take_rewrite_request`](crate::Context::take_rewrite_request).
    fn take_rewrite_request(&self) -> bool {
        false
    }

    /// See [`Context::discard`](crate::Context::discard).
    fn discard(&self, records: &[Token]) {
        let _ = records;
    }

    /// See [`Context::applying`](crate::Context::applying).
    fn applying(&self, index: Option<u64>, is_recovered: bool) {
        let _ = (index, is_recovered);
    }
}
