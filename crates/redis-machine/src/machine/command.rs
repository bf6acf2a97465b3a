//! The entries of the replicated log.

use serde::{Deserialize, Serialize};

use crate::Calls;

/// One entry of the log: what clients asked, and when the leader took it.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub struct Command {
    /// The leader's wall clock, in milliseconds since 1970.
    pub time_ms: u64,
    /// The operation to execute.
    pub calls: Calls,
}

impl raft_core::Command for Command {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        // The time and the length take at most ten bytes each.
        self.calls.bytes_len() + 20
    }

    /// A script is the first call of its entry, unless a transaction has it.
    fn is_slow(&self) -> bool {
        let is_script = |name: &[u8]| name.len() >= 4 && name[..4].eq_ignore_ascii_case(b"EVAL");
        match self.calls.first_name() {
            Some(b"EXEC") => self.calls.iter().any(|call| is_script(call[0])),
            Some(name) => is_script(name),
            None => false,
        }
    }
}
