//! Timeouts that are extended while the cluster is busy with long steps.
//!
//! # State
//!
//! Changes none. Other modules keep a [`Timer`] in their own state.

use core::time::Duration;

use transport::{Context, Process, Time};

use super::Replica;
use crate::Machine;

/// The start of a wait for other nodes.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Timer {
    pub(super) started: Time,
    /// [`Replica::stalled`] at that time.
    stalled: Duration,
}

impl<M: Machine, W> Replica<M, W> {
    pub(super) fn start_timer<P: Process>(&self, cx: &Context<'_, P>) -> Timer {
        Timer { started: cx.now(), stalled: self.stalled(cx) }
    }

    /// Whether `timeout` has passed. Long steps do not count, up to twice the step limit: followers
    /// apply a command after their leader.
    pub(super) fn has_expired<P: Process>(
        &self,
        timer: Timer,
        timeout: Duration,
        cx: &Context<'_, P>,
    ) -> bool {
        let stalled = self.stalled(cx).saturating_sub(timer.stalled);
        timer.started + timeout + stalled.min(cx.step_limit().saturating_mul(2)) <= cx.now()
    }
}
