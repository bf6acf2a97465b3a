//! The state of a partial-store operation: one round trip, which may continue as repair after the
//! client has its response.

use super::{Request, Timestamp};
use crate::registers::{self, Members};

pub(super) type Operation = registers::Operation<Progress>;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Progress {
    pub(super) contacted: Members,
    /// Whether the client has its response. The rest of the operation is repair.
    pub(super) has_replied: bool,
    /// The latest repair of the key that another read has sent since this one began.
    pub(super) repair: Option<Repair>,
}

/// A version that read repair has sent.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Repair {
    pub(super) timestamp: Timestamp,
    pub(super) targets: Members,
}

impl Progress {
    /// The members to which another read has sent this version or a newer one.
    pub(super) fn repaired(&self, timestamp: Timestamp) -> Members {
        let repair = self.repair.filter(|repair| repair.timestamp >= timestamp);
        repair.map_or(Members::NONE, |repair| repair.targets)
    }
}

impl Operation {
    pub(super) const fn is_write(&self) -> bool {
        matches!(self.request, Request::Write { .. })
    }

    pub(super) const fn has_responded(&self, index: usize) -> bool {
        self.responded.contains(index) || self.full.contains(index)
    }

    /// Whether all contacted members have responded.
    pub(super) fn is_complete(&self) -> bool {
        self.responded.len().saturating_add(self.full.len()) >= self.state.contacted.len()
    }
}
