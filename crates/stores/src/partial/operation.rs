//! The state of a partial-store operation: one round trip, which may continue as repair after the
//! client has its response.

use super::Request;
use crate::registers::{self, Members};

pub(super) type Operation = registers::Operation<Progress>;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Progress {
    pub(super) asked: Members,
    /// Whether its client has its response. The rest of the operation is repair.
    pub(super) is_told: bool,
}

impl Operation {
    pub(super) const fn is_write(&self) -> bool {
        matches!(self.request, Request::Write { .. })
    }

    pub(super) const fn has_answered(&self, place: usize) -> bool {
        self.answered.contains(place) || self.full.contains(place)
    }

    /// Whether all members that were asked have responded.
    pub(super) fn is_complete(&self) -> bool {
        self.answered.len().saturating_add(self.full.len()) >= self.state.asked.len()
    }
}
