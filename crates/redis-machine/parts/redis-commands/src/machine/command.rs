//! The payload of a Raft log entry.

use serde::{Deserialize, Serialize};

use crate::Calls;

/// The payload of a log entry: a batch of Redis commands with the leader's timestamp.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub struct Command {
    /// The leader's timestamp in milliseconds: Unix time before cluster version 2, and log time
    /// from then on. See [`Machine::wall_ahead_ms`](crate::Machine::wall_ahead_ms).
    pub time_ms: u64,
    /// The commands to execute.
    pub calls: Calls,
}

impl Command {
    /// Creates the entry after a forced recovery that keeps fencing tokens rising. It skips one
    /// revision for each of the `dropped` entries, and later revisions are at least `minimum`.
    #[must_use]
    pub fn raise_revision(minimum: u64, dropped: u64) -> Self {
        let calls = Calls::new([&["REVISION", &minimum.to_string(), &dropped.to_string()][..]]);
        Self { time_ms: 0, calls }
    }
}

impl raft_core::Command for Command {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        // The time and the length take at most ten bytes each.
        self.calls.bytes_len() + 20
    }

    fn is_slow(&self) -> bool {
        self.calls.names().any(can_be_slow)
    }
}

/// Name prefixes of the commands that can be expensive even with short arguments.
const SLOW: [&str; 28] = [
    "BITOP",
    "COPY",
    "DUMP",
    "EVAL",
    "FCALL",
    "FLUSH",
    "FUNCTION",
    "GEORADIUS",
    "GEOSEARCH",
    "KEYS",
    "LCS",
    "LINSERT",
    "LPOS",
    "LREM",
    "PFMERGE",
    "RESTORE",
    "SCRIPT",
    "SDIFF",
    "SINTER",
    "SORT",
    "SUNION",
    "XAUTOCLAIM",
    "XGROUP",
    "ZDIFF",
    "ZINTER",
    "ZRANGESTORE",
    "ZREMRANGE",
    "ZUNION",
];

fn can_be_slow(name: &[u8]) -> bool {
    SLOW.iter().any(|slow| name.get(..slow.len()).is_some_and(|head| super::is_keyword(head, slow)))
}
