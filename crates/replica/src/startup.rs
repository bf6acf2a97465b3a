//! The startup queue: requests that arrive before a node can accept them.
//!
//! | the node | a request | at its deadline |
//! |---|---|---|
//! | waits for its cluster to form, or to be added | is held | times out |
//! | runs below its newest cluster version | is held if it needs a later version | is submitted |
//! | runs | is submitted | |
//!
//! # Invariant
//!
//! A request overtakes a held request only if the latter needs a later cluster version. To ensure
//! this, the queue's phase changes only when the held requests are re-evaluated.

use alloc::vec::Vec;
use core::mem;

use transport::Time;

/// The startup progress of a node.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum StartupPhase {
    /// Its process has not started, or it has not been added.
    #[default]
    Forming,
    /// It serves the requests that need at most this cluster version.
    Upgrading(u32),
    /// It serves all requests. This phase is final.
    Running,
}

/// A request that leaves a [`StartupQueue`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Released<R> {
    /// The node can accept the request.
    Submit(R),
    /// The cluster did not form in time. The request was not executed.
    TimedOut(R),
}

/// Holds requests while a node is starting. The caller must limit their number.
///
/// ```
/// use replica::{Released, StartupPhase, StartupQueue};
/// use transport::Time;
/// let mut queue = StartupQueue::default();
/// assert_eq!(queue.push("get", 0, Time::from_millis(4_000)), None);
/// assert_eq!(queue.advance(StartupPhase::Running, Time::ZERO), [Released::Submit("get")]);
/// assert_eq!(queue.push("set", 0, Time::from_millis(4_000)), Some("set"));
/// ```
#[derive(Clone, Debug)]
pub struct StartupQueue<R> {
    /// Changes only in `advance`, and never after `Running`.
    phase: StartupPhase,
    /// The requests that `phase` does not allow, oldest first.
    held: Vec<Held<R>>,
}

#[derive(Clone, Debug)]
struct Held<R> {
    request: R,
    /// The cluster version that the request needs.
    version: u32,
    /// When it leaves the queue at the latest.
    deadline: Time,
}

impl<R> Default for StartupQueue<R> {
    fn default() -> Self {
        Self { phase: StartupPhase::Forming, held: Vec::new() }
    }
}

impl<R> StartupQueue<R> {
    /// Holds a request that needs the cluster version `version`, or returns it for submission.
    pub fn push(&mut self, request: R, version: u32, deadline: Time) -> Option<R> {
        match self.phase {
            StartupPhase::Running => Some(request),
            StartupPhase::Upgrading(in_force) if version <= in_force => Some(request),
            StartupPhase::Forming | StartupPhase::Upgrading(_) => {
                self.held.push(Held { request, version, deadline });
                None
            }
        }
    }

    /// Updates the phase, and returns the requests whose wait has ended, oldest first.
    pub fn advance(&mut self, phase: StartupPhase, now: Time) -> Vec<Released<R>> {
        if self.phase != StartupPhase::Running {
            self.phase = phase;
        }

        // Before its deadline, a request is treated like a new one, and may be held again.
        let held = mem::take(&mut self.held);
        let release = |Held { request, version, deadline }| match self.phase {
            _ if now < deadline => self.push(request, version, deadline).map(Released::Submit),
            StartupPhase::Forming => Some(Released::TimedOut(request)),
            StartupPhase::Upgrading(_) | StartupPhase::Running => Some(Released::Submit(request)),
        };
        held.into_iter().filter_map(release).collect()
    }

    /// Removes the requests that match, and returns them.
    pub fn cancel(&mut self, mut matches: impl FnMut(&R) -> bool) -> Vec<R> {
        self.held.extract_if(.., |held| matches(&held.request)).map(|held| held.request).collect()
    }

    /// The phase of the last [`advance`](Self::advance).
    #[must_use]
    pub const fn phase(&self) -> StartupPhase {
        self.phase
    }

    /// Whether no request is held.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.held.is_empty()
    }
}
