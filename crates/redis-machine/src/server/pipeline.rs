//! Pipelining: batches a connection's commands into one request, which takes one log entry.
//!
//! Where a pipeline is split depends on how its bytes arrive, but its results must not. So the
//! machine applies its limits to each command. If it ends an entry early, the remaining commands
//! are resubmitted before any later one.

use std::time::Instant;

use redis_commands::internal::{POSTPONED, first_len};

use super::commands::blocking;
use super::connection::{Addition, Connection, Next, Part, Pending, ReplyMode, Stage};
use super::counters::Failure;
use super::parser::Invalid;
use super::shared::Shared;
use super::subcommands;
use crate::{Access, Calls, CallsBuilder, CommandSpec, find_command};

/// The limits on one log entry of a pipeline. The byte limit is approximate.
const CALLS_MAX: usize = 1_024;
const SCRIPTS_MAX: usize = 64;
const CALLS_BYTES_MAX: usize = 1 << 18;

impl Shared {
    /// Executes the buffered commands, up to the first batch that needs the node.
    pub(super) fn next(&mut self, connection: &mut Connection) -> Next {
        if matches!(connection.stage, Stage::Lost) {
            return Next::Close;
        }
        if let Some(overflow) = connection.overflow.take() {
            connection.reject_overflow(overflow);
            if connection.overflow.is_some() {
                return Next::Idle;
            }
        }
        if connection.is_ready()
            && let Some((calls, pending)) = connection.postponed.take()
        {
            connection.stage = Stage::Waiting(pending);
            let access = |name| find_command(name).map(CommandSpec::access);
            let is_read = calls.names().all(|name| access(name) == Some(Access::Read));
            return Next::Submit { calls, is_read };
        }

        let mut batch = CallsBuilder::default();
        let mut additions = Vec::new();
        let mut is_read = true;
        let mut used = 0;
        let mut scripts = 0;
        // The last command name, and its number of consecutive calls.
        let mut run = ("", 0);
        connection.is_held = false;
        if !connection.input.is_empty() {
            connection.activity.last = Instant::now();
        }

        while connection.is_ready()
            && batch.len() < CALLS_MAX
            && batch.bytes_len() < CALLS_BYTES_MAX
            // A command whose reply is skipped forms a batch by itself.
            && (batch.is_empty() || connection.reply_mode != ReplyMode::Skip)
        {
            if connection.parser.is_skipping() {
                match connection.parser.skip(&connection.input[used..]) {
                    Ok(len) => used += len,
                    Err(invalid) => {
                        connection.reject_invalid(invalid);
                        return Next::Idle;
                    }
                }
                if connection.parser.is_skipping() {
                    break;
                }
            }

            let input = &connection.input[used..];
            match connection.parser.is_complete(input, connection.is_authenticated) {
                Ok(true) => {}
                Ok(false) => break,
                Err(_) if !batch.is_empty() => break,
                Err(invalid) => {
                    if invalid == Invalid::TooLarge {
                        self.mailbox.counts.failed(Failure::TooLarge);
                    }
                    connection.input.drain(..std::mem::take(&mut used));
                    connection.reject_invalid(invalid);
                    continue;
                }
            }

            let call = connection.parser.arguments(input);
            if self.is_paused(&call, connection) {
                connection.is_held = batch.is_empty();
                break;
            }

            let access = access(&call, connection);
            let Some((name, access)) = access else {
                // Earlier commands must complete first.
                if !batch.is_empty() {
                    break;
                }

                self.monitor.show(&call, connection);
                let call: Vec<Vec<u8>> = call.iter().map(|argument| argument.to_vec()).collect();
                let len = connection.parser.reset();
                used += len;
                let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                let name = call.first().and_then(|name| find_command(name));
                connection.begin_command(name.map_or("NULL", |spec| spec.name), len);

                let begin = connection.output.len();
                let next = self.execute_locally(&call, connection);
                let time = connection.activity.last.elapsed();
                if connection.is_authenticated && self.slow.wants(time) {
                    self.slow.record(&call, time, connection);
                }
                if let Some(spec) = name {
                    let is_error = connection.output.get(begin) == Some(&b'-');
                    self.command_stats.record_local(spec, is_error);
                }

                connection.suppress_reply(begin);
                if let Some(next) = next {
                    connection.input.drain(..used);
                    return next;
                }
                continue;
            };

            // Scripts begin a batch of their own, so that the commands before them do not wait with
            // a slow script under overload.
            let is_script = name.starts_with("EVAL") || name.starts_with("FCALL");
            if is_script && (batch.len() > scripts || scripts == SCRIPTS_MAX) {
                break;
            }
            scripts += usize::from(is_script);

            self.monitor.show(&call, connection);
            self.commands += 1;
            is_read &= access == Access::Read;
            if matches!(name, "PUBLISH" | "SPUBLISH") {
                let receivers = self.channels.receivers(call[1], name == "SPUBLISH");
                additions.push(Addition { index: batch.len(), part: Part::Receivers(receivers) });
            }
            if name != run.0 {
                self.command_stats.count(run.0, run.1);
                run = (name, 0);
            }
            run.1 += 1;

            batch.push(call);
            let len = connection.parser.reset();
            connection.begin_command(name, len);
            used += len;
        }

        connection.input.drain(..used);
        if batch.is_empty() {
            return Next::Idle;
        }
        self.command_stats.count(run.0, run.1);
        connection.stage = Stage::Waiting(Pending::Calls(batch.len(), additions));
        let calls = batch.finish(connection.protocol);
        Next::Submit { calls, is_read }
    }
}

impl Connection {
    /// Stores the calls that the machine has postponed. Returns the executed part of the request,
    /// with its replies.
    pub(super) fn postpone<'a>(
        &mut self,
        pending: Pending,
        submitted: Option<&Calls>,
        replies: &'a [u8],
    ) -> (Pending, &'a [u8]) {
        let (len, mut additions, submitted) = match (pending, submitted) {
            (Pending::Calls(len, additions), Some(submitted)) if replies.ends_with(POSTPONED) => {
                (len, additions, submitted)
            }
            (pending, _) => return (pending, replies),
        };

        // Parse the replies one by one, because a value may end with the bytes of `POSTPONED`.
        let (mut executed, mut end) = (0, 0);
        while executed < len && !replies[end..].starts_with(POSTPONED) {
            end += first_len(&replies[end..]).unwrap_or(replies.len() - end);
            executed += 1;
        }

        if executed < len {
            let mut rest = CallsBuilder::default();
            submitted.iter().skip(executed).for_each(|call| rest.push(call));
            let mut later =
                additions.split_off(additions.partition_point(|it| it.index < executed));
            later.iter_mut().for_each(|addition| addition.index -= executed);
            let pending = Pending::Calls(len - executed, later);
            self.postponed = Some((rest.finish(submitted.protocol()), pending));
        }
        (Pending::Calls(executed, additions), &replies[..end])
    }
}

/// The name and access mode of a command, if it can be submitted directly to the node.
fn access(call: &[&[u8]], connection: &Connection) -> Option<(&'static str, Access)> {
    let name = call.first()?;
    if connection.transaction.is_some()
        || !connection.is_authenticated
        || connection.is_on_probation
        || connection.has_wrong_database
        || connection.is_in_subscriber_mode()
    {
        return None;
    }

    let spec = find_command(name).filter(|spec| spec.takes(call.len()))?;
    let is_direct = spec.access() != Access::Connection
        && !subcommands::is_handled_locally(spec.name, call)
        && spec.name != "WATCH"
        && !blocking::is_blocking(spec.name, call);
    is_direct.then_some((spec.name, spec.access()))
}
