//! `MULTI`, `EXEC` and `WATCH`: the queueing of a transaction.
//!
//! The keyspace commands form one log entry. Connection commands are executed locally once that
//! entry is applied, and their replies are merged in at their positions.

use super::{cluster, operator};
use crate::server::channels::Channels;
use crate::server::connection::{Addition, Connection, Next, Part, Pending, Stage, Transaction};
use crate::server::shared::Shared;
use crate::server::subcommands;
use crate::{Access, CallsBuilder, CommandSpec};

impl Shared {
    /// Queues a command until `EXEC`.
    pub(super) fn queue(
        &self,
        call: &[&[u8]],
        spec: &CommandSpec,
        connection: &mut Connection,
    ) -> Option<Next> {
        if matches!(spec.name, "MULTI" | "WATCH") {
            connection.replies().error(match spec.name {
                "MULTI" => "ERR MULTI calls can not be nested",
                _ => "ERR WATCH inside MULTI is not allowed",
            });
            return None;
        }

        let is_local =
            spec.access() == Access::Connection || subcommands::is_handled_locally(spec.name, call);
        let is_administrative =
            cluster::admin_command(call).is_some() || operator::is_for_connection(call);
        if is_local && (is_administrative || matches!(spec.name, "BACKUP" | "MONITOR")) {
            return connection.fail("ERR Command not allowed inside a transaction");
        }
        // Fail the transaction, or its later commands would run against database 0.
        if spec.name == "SELECT" && call[1] != b"0" {
            return connection.fail("ERR DB index is out of range");
        }

        let transaction = connection.transaction.as_mut()?;
        let bytes = transaction.calls.bytes_len() + transaction.additions_bytes;
        if bytes > crate::server::parser::REQUEST_BYTES_MAX {
            return connection.fail("ERR the transaction is too long");
        }

        let index = transaction.len;
        transaction.len += 1;
        let config =
            (spec.name == "CONFIG").then(|| self.replicate_config(call, &mut transaction.calls));
        if is_local {
            let call: Vec<Vec<u8>> = call.iter().map(|argument| argument.to_vec()).collect();
            transaction.additions_bytes +=
                call.iter().map(|argument| argument.len() + 32).sum::<usize>();
            let part = config.flatten().unwrap_or(Part::Call(call));
            transaction.additions.push(Addition { index, part });
        } else {
            if matches!(spec.name, "PUBLISH" | "SPUBLISH") {
                let at = transaction.additions.len();
                transaction.publications.push((at, call[1].into(), spec.name == "SPUBLISH"));
                transaction.additions.push(Addition { index, part: Part::Receivers(0) });
            }
            transaction.calls.push(call.iter().copied());
        }
        connection.replies().status("QUEUED");
        None
    }
}

/// `MULTI`, `DISCARD` and `UNWATCH`.
pub(super) fn mark(name: &[u8], connection: &mut Connection) {
    if name == b"MULTI" {
        connection.transaction = Some(Transaction::default());
    } else if name == b"DISCARD" && connection.transaction.take().is_none() {
        return connection.replies().error("ERR DISCARD without MULTI");
    } else {
        connection.watched.clear();
    }
    connection.replies().ok();
}

pub(super) fn watch(call: &[&[u8]], connection: &mut Connection) -> Next {
    let mut calls = CallsBuilder::default();
    calls.push(call.iter().copied());
    let keys = call[1..].iter().map(|&key| key.into()).collect();
    connection.stage = Stage::Waiting(Pending::Watch(keys));
    Next::Submit { calls: calls.finish(2), is_read: true }
}

pub(super) fn execute(channels: &Channels, connection: &mut Connection) -> Option<Next> {
    let Some(mut transaction) = connection.transaction.take() else {
        connection.replies().error("ERR EXEC without MULTI");
        return None;
    };
    let watched = std::mem::take(&mut connection.watched);
    if transaction.has_failed {
        let text = "EXECABORT Transaction discarded because of previous errors.";
        connection.replies().error(text);
        return None;
    }

    for (at, channel, is_shard) in &transaction.publications {
        transaction.additions[*at].part = Part::Receivers(channels.receivers(channel, *is_shard));
    }

    let count = transaction.calls.len().to_string();
    let revisions: Vec<String> = watched.iter().map(|(_, r)| r.to_string()).collect();
    let mut exec: Vec<&[u8]> = vec![b"EXEC", count.as_bytes()];
    for ((key, _), revision) in watched.iter().zip(&revisions) {
        exec.extend([&**key, revision.as_bytes()]);
    }

    let mut calls = CallsBuilder::default();
    calls.push(exec);
    calls.append(&transaction.calls);
    connection.stage = Stage::Waiting(Pending::Exec(transaction.additions));
    Some(Next::Submit { calls: calls.finish(connection.protocol), is_read: false })
}
