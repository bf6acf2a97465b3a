//! Held commands: commands that wait until `CLIENT PAUSE` ends, or until the node is no longer
//! busy.
//!
//! As in Redis, `PAUSE WRITE` holds the commands that may change data or publish a message, and an
//! `EXEC` that contains one. A malformed command gets its error at once in any pause.
//!
//! A command that inspects the node, such as `INFO`, is held while the node is busy. Otherwise it
//! would block the thread of all connections, and with it the `PING` of a liveness probe.

use std::time::{Duration, Instant};

use runtime::Unavailable;

use super::connection::Connection;
use super::mailbox::INSPECTION_MAX;
use super::shared::Shared;
use super::subcommands;
use crate::{Access, CallsBuilder, find_command};

/// How long a held command waits before the loop inspects a busy node again.
const RETRY_INTERVAL: Duration = Duration::from_millis(80);

const INSPECTING: [&[u8]; 6] = [b"BACKUP", b"CONFIG", b"INFO", b"MEMORY", b"MONITOR", b"SENTINEL"];

impl Shared {
    /// Whether this command of a connection is held.
    pub(super) fn is_paused(&self, call: &[&[u8]], connection: &Connection) -> bool {
        let is_named = |name: &&[u8]| INSPECTING.iter().any(|it| it.eq_ignore_ascii_case(name));
        if call.first().is_some_and(is_named) && connection.is_authenticated && self.is_node_busy()
        {
            return true;
        }

        let Some(pause) = &self.pause else {
            return false;
        };
        let Some(spec) = call.first().and_then(|name| find_command(name)) else {
            return false;
        };
        if !spec.takes(call.len()) || subcommands::syntax_error(spec.name, call).is_some() {
            return false;
        }

        match &connection.transaction {
            _ if !pause.is_for_writes => true,
            Some(transaction) if spec.name == "EXEC" => {
                let calls = transaction.calls.clone().finish(2);
                calls.iter().any(|call| self.may_write(&call))
            }
            _ => self.may_write(call),
        }
    }

    fn is_node_busy(&self) -> bool {
        if self.busy_until.get().is_none()
            && let Err(Unavailable::Busy | Unavailable::Stuck) =
                self.runtime.inspect_within(INSPECTION_MAX, |_| ())
        {
            self.busy_until.set(Some(Instant::now() + RETRY_INTERVAL));
        }
        self.busy_until.get().is_some()
    }

    fn may_write(&self, call: &[&[u8]]) -> bool {
        let Some(spec) = find_command(call[0]) else {
            return false;
        };
        match spec.name {
            "EVAL_RO" | "EVALSHA_RO" | "FCALL_RO" | "SCRIPT" => false,
            "EVAL" | "EVALSHA" | "FCALL" => !self.is_read_only_script(call),
            "FUNCTION" => {
                let writes = ["DELETE", "FLUSH", "LOAD", "RESTORE"];
                writes.iter().any(|word| call[1].eq_ignore_ascii_case(word.as_bytes()))
            }
            // In Redis this is a write, because it caches the count in the value.
            "PFCOUNT" => true,
            _ => spec.access() == Access::Write,
        }
    }

    /// Whether the script or function of a call has the flag `no-writes`.
    fn is_read_only_script(&self, call: &[&[u8]]) -> bool {
        let mut calls = CallsBuilder::default();
        calls.push(call.iter().copied().take(3));
        let calls = calls.finish(2);
        let has_flag = move |node: &crate::Node| {
            calls.iter().all(|call| node.machine().is_read_only_script(&call))
        };
        self.runtime.inspect(has_flag).unwrap_or(false)
    }
}
