//! `MONITOR`: shows the commands of this node's clients, and those that scripts call.
//!
//! Every node executes every script, so `MONITOR` on any node shows the commands that scripts call
//! anywhere in the cluster.

use std::fmt::Write;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use redis_commands::internal::TRACED_ARGUMENT_BYTES_MAX;

use super::connection::Connection;
use super::node_handle::NodeHandle;
use crate::Calls;

/// The maximum output that is buffered per loop iteration. Further commands are not shown.
pub(super) const BYTES_MAX: usize = 1 << 20;

/// The `MONITOR` clients, and their pending output.
#[derive(Debug, Default)]
pub(super) struct Monitor {
    pub(super) clients: Vec<u64>,
    pub(super) text: String,
    /// Whether the node reports the calls of scripts.
    is_tracing: bool,
}

impl Monitor {
    pub(super) fn begin(&mut self, connection: &mut Connection) {
        connection.replies().ok();
        if !self.clients.contains(&connection.id) {
            self.clients.push(connection.id);
        }
    }

    pub(super) fn forget(&mut self, connection: &Connection) {
        self.clients.retain(|id| *id != connection.id);
    }

    /// Logs a command, with passwords redacted.
    pub(super) fn show(&mut self, call: &[&[u8]], connection: &Connection) {
        if !self.clients.is_empty() && connection.is_authenticated && !call.is_empty() {
            let client = connection.peer_address();
            self.write(call, &client.map_or("?:0".to_owned(), |address| address.to_string()));
        }
    }

    pub(super) fn show_script_calls(&mut self, calls: &Calls) {
        calls.iter().for_each(|call| self.write(&call, "lua"));
    }

    fn write(&mut self, call: &[&[u8]], client: &str) {
        if self.text.len() > BYTES_MAX {
            return;
        }

        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let is_secret =
            call[0].eq_ignore_ascii_case(b"AUTH") || call[0].eq_ignore_ascii_case(b"HELLO");
        // Writing to a string does not fail.
        let _ = write!(self.text, "+{}.{:06} [0 {client}]", now.as_secs(), now.subsec_micros());
        for (index, argument) in call.iter().enumerate() {
            let shown = &argument[..argument.len().min(TRACED_ARGUMENT_BYTES_MAX)];
            let _ = match is_secret && index > 0 {
                true => write!(self.text, " \"(redacted)\""),
                false => write!(self.text, " \"{}\"", shown.escape_ascii()),
            };
        }
        self.text.push_str("\r\n");
    }

    /// Makes the node report the calls of scripts while there is a `MONITOR` client.
    pub(super) fn trace_scripts(&mut self, runtime: &NodeHandle) {
        let is_wanted = !self.clients.is_empty();
        if std::mem::replace(&mut self.is_tracing, is_wanted) != is_wanted {
            let timeout = if is_wanted { Duration::MAX } else { Duration::ZERO };
            let _ = runtime.inspect_within(timeout, move |node| node.monitor(is_wanted));
        }
    }
}
