//! The two phases of an ABD operation.
//!
//! | phase | response | transition |
//! |---|---|---|
//! | query of a write | timestamp | a read quorum has responded, and a write quorum has room → update |
//! | query of a read | version | a read quorum has responded → update, or done if a write quorum has the newest version |
//! | update | stored | a write quorum has stored it → done |

use transport::Token;

use super::{Timestamp, Version};
use crate::registers::{self, Members};

/// The query of a write returns no values, so its `best` is a timestamp alone.
pub(super) type Operation = registers::Operation<Phase>;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum Phase {
    Query,
    Update,
}

impl Operation {
    /// Begins the second phase with `version`, which `holders` already hold.
    pub(super) fn begin_update(&mut self, version: Version, holders: Members, gate: Token) {
        self.state = Phase::Update;
        self.best = version;
        self.answered = holders;
        self.full = Members::NONE;
        self.gate = gate;
    }

    /// Records a member's response to the query of a write.
    pub(super) fn hear_timestamp(&mut self, place: usize, timestamp: Timestamp, has_room: bool) {
        if self.answered.contains(place) {
            return;
        }
        self.answered.insert(place);
        if !has_room {
            self.full.insert(place);
        }
        self.best.timestamp = self.best.timestamp.max(timestamp);
    }
}
