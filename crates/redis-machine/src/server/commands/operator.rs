//! The commands with which `ctl` administers a cluster through one node.
//!
//! | call | reply |
//! |---|---|
//! | `CLUSTER ID` | the cluster ID as 16 hexadecimal digits; nil until the cluster has one |
//! | `CLUSTER RELAY node command...` | that member's reply, in RESP2 |
//! | `CLUSTER POSITION` | the index of a log entry at or after every acknowledged write; a linearizable read |
//! | `CLUSTER SNAPSHOT index` | the last entry that this node has applied. If that is `index` or later, the call also acts as `BACKUP BEGIN` |
//! | `CLUSTER LOADER number` | `OK`; the connection's further commands come from this loader |
//! | `CLUSTER LOAD marker text revision` | `OK` once that loader has begun a load: see `machine/loading.rs` of `redis-commands` |

use redis_commands::internal::{BEGIN_LOAD, LOADER};
use transport::NodeId;

use super::info;
use crate::phrases::TOO_MANY_CLIENTS;
use crate::server::arguments::parse;
use crate::server::connection::{Connection, Next, Pending, Stage};
use crate::server::mailbox::INSPECTION_MAX;
use crate::server::shared::Shared;
use crate::server::subcommands;
use crate::{Access, Calls, CallsBuilder, Replies, find_command};

/// The client name that allows a connection to keep a reserved slot.
const OPERATOR: &[u8] = b"concord-ctl";
const BUSY: &str = "TRYAGAIN the node is busy";

/// Whether a call is an operator command that needs access to its connection.
pub(super) fn is_for_connection(call: &[&[u8]]) -> bool {
    ["RELAY", "POSITION", "SNAPSHOT", "LOADER", "LOAD"]
        .iter()
        .any(|word| is_subcommand(call, "CLUSTER", word))
}

pub(super) fn is_subcommand(call: &[&[u8]], name: &str, subcommand: &str) -> bool {
    matches!(call, [first, second, ..]
        if first.eq_ignore_ascii_case(name.as_bytes()) && second.eq_ignore_ascii_case(subcommand.as_bytes()))
}

/// Marks a request on keys as that of a loader. Other requests are unchanged.
pub(in crate::server) fn from_loader(loader: u64, calls: Calls) -> Calls {
    let first = calls.first_name().and_then(find_command);
    if first.is_none_or(|spec| spec.access() == Access::Connection && spec.name != "EXEC") {
        return calls;
    }
    let mut prefix = CallsBuilder::default();
    prefix.push([LOADER, loader.to_string().as_bytes()]);
    calls.after(&prefix)
}

impl Shared {
    /// Executes a call for which [`is_for_connection`] holds.
    pub(super) fn execute_operator_command(
        &self,
        call: &[&[u8]],
        connection: &mut Connection,
    ) -> Option<Next> {
        let number = call.get(2).and_then(|word| parse::<u64>(word));
        let node = number.and_then(|number| number.try_into().ok()).map(NodeId);
        let next = match (&call[1].to_ascii_uppercase()[..], call.len(), number, node) {
            (b"RELAY", 4.., _, Some(node)) => {
                Next::Relay(node, call[3..].iter().map(|word| word.to_vec()).collect())
            }
            (b"POSITION", 2, ..) => {
                Next::Submit { calls: Calls::new([&["POSITION"][..]]), is_read: true }
            }
            (b"SNAPSHOT", 3, Some(index), _) => {
                self.snapshot_from(index, connection);
                return None;
            }
            (b"LOADER", 3, Some(loader), _) => {
                connection.loader = Some(loader);
                connection.replies().ok();
                return None;
            }
            (b"LOAD", 5, ..) if let Some(loader) = connection.loader => {
                let mut calls = CallsBuilder::default();
                calls.push([BEGIN_LOAD, loader.to_string().as_bytes(), call[2], call[3], call[4]]);
                Next::Submit { calls: calls.finish(2), is_read: false }
            }
            _ => return connection.fail("ERR syntax error"),
        };
        connection.stage = Stage::Waiting(Pending::Calls(1, Vec::new()));
        Some(next)
    }

    /// Reads the index and the state in a single inspection, because a follower may start to load a
    /// snapshot between two inspections.
    fn snapshot_from(&self, index: u64, connection: &mut Connection) {
        let query = move |node: &crate::Node| {
            // A diverged node reports index 0, so that `ctl` falls back to the leader.
            let applied = if node.is_diverged() { 0 } else { node.machine().applied().0 };
            (applied, (applied >= index.max(1)).then(|| Box::new(node.machine().snapshot())))
        };
        let Some((applied, snapshot)) =
            self.is_idle().then(|| self.runtime.inspect(query)).flatten()
        else {
            return connection.replies().error(BUSY);
        };
        connection.backup = snapshot;
        connection.replies().integer(applied as i64);
    }

    pub(super) fn cluster_id(&self, replies: &mut Replies<'_>) {
        let id = self.runtime.cluster_id().map(|id| format!("{id:016x}"));
        replies.optional(id.as_ref().map(String::as_bytes));
    }

    /// The reply to a relayed command. `blocked` is the number of blocked clients.
    pub(in crate::server) fn reply_to_relayed(&self, call: &[&[u8]], blocked: usize) -> Vec<u8> {
        let mut reply = Vec::new();
        let mut replies = Replies::new(&mut reply, 2);
        let spec = call.first().and_then(|name| find_command(name)).filter(|spec| {
            spec.access() == Access::Connection
                && spec.takes(call.len())
                && subcommands::syntax_error(spec.name, call).is_none()
        });
        match spec {
            None => replies.error("ERR this command cannot be relayed"),
            Some(_) if !self.is_idle() => replies.error(BUSY),
            Some(spec) if spec.name == "INFO" => {
                replies.bulk(info::text(self, blocked, &call[1..]).as_bytes());
            }
            Some(spec) => self.execute_stateless(spec.name.as_bytes(), call, &mut replies),
        }
        reply
    }

    /// Whether the node can be inspected without blocking all connections.
    fn is_idle(&self) -> bool {
        self.runtime.inspect_within(INSPECTION_MAX, |_| ()).is_ok()
    }

    /// Whether a connection on probation (above the client limit, and not yet identified as `ctl`)
    /// may execute this call. If not, the connection is closed.
    pub(super) fn passes_probation(&mut self, call: &[&[u8]], connection: &mut Connection) -> bool {
        if is_subcommand(call, "CLIENT", "SETNAME") && call[2..] == [OPERATOR] {
            connection.is_on_probation = !connection.is_authenticated;
        } else if !call[0].eq_ignore_ascii_case(b"AUTH") {
            self.record_rejected_client();
            connection.replies().error(TOO_MANY_CLIENTS);
            (connection.stage, connection.is_on_probation) = (Stage::Closing, false);
            return false;
        }
        true
    }
}
