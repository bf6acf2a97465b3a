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

/// An ABD operation. In the query phase of a write, `best` has a timestamp but no value.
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
        self.responded = holders;
        self.full = Members::NONE;
        self.gate = gate;
    }

    /// Records a member's response to the query of a write.
    pub(super) fn record_timestamp(&mut self, index: usize, timestamp: Timestamp, has_room: bool) {
        if self.responded.contains(index) {
            return;
        }
        self.responded.insert(index);
        if !has_room {
            self.full.insert(index);
        }
        self.best.timestamp = self.best.timestamp.max(timestamp);
    }
}
