//! Blocked requests, and the order in which they are planned again.
//!
//! A *pass* plans each blocked request again, oldest first, over several steps if necessary.
//!
//! | event | effect |
//! |---|---|
//! | the state changes | a pass begins, or follows the current one |
//! | [`SUBMITTED_MAX`] waiters have a command in flight | the pass pauses until one of them ends, or the state changes again |
//! | a waiter's command succeeds | the pass starts over, so that the oldest waiter is next |
//!
//! # Invariant
//!
//! After a change of the state, every request that was blocked then is planned again. Other changes
//! do not restart a pass, and each restart before it reaches a request ends an older one.
//!
//! # State
//!
//! Owns [`Blocked`], and changes nothing else.

use alloc::collections::BTreeSet;

/// The number of waiters that may have a command in flight for one change of the state. It is small
/// because they often compete for the same resource. Reads take nothing, and are not limited.
const SUBMITTED_MAX: usize = 64;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Blocked {
    /// Exactly the requests in the stage `Wait`.
    tickets: BTreeSet<u64>,
    /// Whether the state has changed since the last pass began.
    has_state_changed: bool,
    pass: Option<Remaining>,
    /// The commands that waiters have proposed since the state last changed, less those that have
    /// ended since. It never exceeds the number in flight, so a paused pass continues.
    submitted: usize,
}

/// The tickets that a pass has yet to visit, including both ends.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Remaining {
    first: u64,
    last: u64,
}

impl Blocked {
    pub(crate) fn insert(&mut self, ticket: u64) {
        self.tickets.insert(ticket);
    }

    pub(crate) fn remove(&mut self, ticket: u64) {
        self.tickets.remove(&ticket);
    }

    pub(crate) const fn note_state_change(&mut self) {
        self.has_state_changed = true;
        self.submitted = 0;
    }

    pub(crate) const fn note_submitted(&mut self) {
        self.submitted += 1;
    }

    pub(crate) const fn note_settled(&mut self) {
        self.submitted = self.submitted.saturating_sub(1);
    }

    /// Records that the command of a waiter has succeeded.
    pub(crate) const fn start_over(&mut self) {
        self.pass = None;
        self.has_state_changed = true;
    }

    /// The next request to plan again, if the pass can continue. It stays blocked.
    pub(crate) fn next(&mut self) -> Option<u64> {
        while self.has_replans() {
            let Some(Remaining { first, last }) = self.pass.take() else {
                self.has_state_changed = false;
                self.pass = self.tickets.last().map(|&last| Remaining { first: 0, last });
                continue;
            };

            if let Some(&ticket) = self.tickets.range(first..=last).next() {
                self.pass = (ticket < last).then(|| Remaining { first: ticket + 1, last });
                return Some(ticket);
            }
        }
        None
    }

    /// Whether a pass can begin or continue now.
    #[inline]
    pub(crate) const fn has_replans(&self) -> bool {
        (self.has_state_changed || self.pass.is_some()) && self.submitted < SUBMITTED_MAX
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tickets.is_empty()
    }
}
