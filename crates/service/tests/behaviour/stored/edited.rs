//! Builds of the [`Ledger`] with an edited `apply`, for the replay check. All have its serde form.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Context, Service};

use super::ledger::Ledger;

/// Keeps each line in upper case.
pub(crate) const OTHER_STATE: u8 = 1;
/// Replies in upper case.
pub(crate) const OTHER_REPLIES: u8 = 2;
/// Has the number of lines as its digest. With only this edit, it wrote `0.2.0-memory`.
pub(crate) const OWN_DIGEST: u8 = 4;

/// A ledger with a set of the edits above.
#[derive(Default, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct Edited<const VERSION: u32, const EDITS: u8>(pub(crate) Ledger<VERSION>);

impl<const VERSION: u32, const EDITS: u8> Service for Edited<VERSION, EDITS> {
    const VERSION: u32 = VERSION;
    type Command = String;
    type Reply = String;

    fn apply(&mut self, command: String, context: Context) -> String {
        let reply = self.0.apply(command, context);
        if EDITS & OTHER_STATE != 0 {
            self.0.lines.last_mut().unwrap().make_ascii_uppercase();
        }
        if EDITS & OTHER_REPLIES == 0 { reply } else { reply.to_ascii_uppercase() }
    }

    fn digest(&self) -> Option<u64> {
        (EDITS & OWN_DIGEST != 0).then_some(self.0.lines.len() as u64)
    }

    fn next_timer(&self) -> Option<Duration> {
        self.0.next_timer()
    }

    fn on_timer(&mut self, context: Context) {
        self.0.on_timer(context);
    }
}
