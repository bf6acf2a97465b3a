//! Dispatch of the commands that a node executes locally. The handlers are in the submodules.

mod acl;
mod backup;
pub(super) mod blocking;
pub(super) mod client;
pub(super) mod cluster;
mod compact;
mod config;
mod databases;
mod handshake;
mod info;
mod introspection;
mod memory;
pub(super) mod operator;
pub(super) mod sentinel;
mod transaction;

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use super::arguments::wrong_number;
use super::channels;
use super::connection::{Connection, Next, Pending, Stage};
use super::shared::Shared;
use super::subcommands;
use super::subscriptions::Kind;
use super::warning::Warning;
use crate::{Access, Calls, Replies, find_command};

const HTTP_WARNING_INTERVAL: Duration = Duration::from_secs(60);

impl Shared {
    /// Executes a command. Returns the next action if the event loop has to complete it.
    pub(super) fn execute_locally(
        &mut self,
        call: &[&[u8]],
        connection: &mut Connection,
    ) -> Option<Next> {
        let name = call.first()?.to_ascii_uppercase();
        self.commands += 1;
        if matches!(&name[..], b"POST" | b"HOST:") {
            self.warn_of_http(connection);
            return Some(Next::Close);
        }
        if connection.is_on_probation && !self.passes_probation(call, connection) {
            return None;
        }
        if !connection.is_authenticated
            && !matches!(&name[..], b"AUTH" | b"HELLO" | b"QUIT" | b"RESET")
        {
            connection.replies().error("NOAUTH Authentication required.");
            return None;
        }

        let Some(spec) = find_command(&name) else {
            return connection.fail(&unknown(call));
        };
        if !spec.takes(call.len()) || name == b"PING" && call.len() > 2 {
            return connection.fail(&wrong_number(spec.name));
        }
        if let Some(text) = subcommands::syntax_error(spec.name, call) {
            return connection.fail(&text);
        }
        if connection.is_in_subscriber_mode() && !is_allowed_for_subscribers(&name) {
            let text = format!(
                "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this \
                 context",
                spec.name.to_lowercase()
            );
            return connection.fail(&text);
        }
        if connection.has_wrong_database && spec.access() != Access::Connection {
            return connection.fail(WRONG_DATABASE);
        }

        if connection.transaction.is_some()
            && !matches!(&name[..], b"EXEC" | b"DISCARD" | b"QUIT" | b"RESET")
        {
            return self.queue(call, spec, connection);
        }
        if let Some(calls) = cluster::admin_command(call) {
            connection.stage = Stage::Waiting(Pending::Calls(1, Vec::new()));
            return Some(Next::Submit { calls, is_read: false });
        }
        if operator::is_for_connection(call) {
            return self.execute_operator_command(call, connection);
        }
        if let Some((kind, is_subscribe)) = Kind::of(&name) {
            return self.change_subscriptions(kind, is_subscribe, call, connection);
        }
        if blocking::is_blocking(spec.name, call) {
            return Some(Next::Wait(call.iter().map(|word| word.to_vec()).collect()));
        }

        match &name[..] {
            b"CLIENT" | b"INFO" => {
                return Some(Next::Introspect(call.iter().map(|word| word.to_vec()).collect()));
            }
            b"WATCH" => return Some(transaction::watch(call, connection)),
            b"EXEC" => return transaction::execute(&self.channels, connection),
            b"QUIT" => {
                connection.replies().ok();
                connection.stage = Stage::Closing;
            }
            b"HELLO" => self.hello(call, connection),
            b"AUTH" => self.auth(call, connection),
            b"RESET" => self.reset(connection),
            b"MONITOR" => {
                self.monitor.begin(connection);
                self.monitor.trace_scripts(&self.runtime);
            }
            b"SELECT" => databases::select(call[1], connection),
            b"CONFIG" => return self.config(call, connection),
            b"SLOWLOG" => self.slow.slowlog(call, &mut connection.replies()),
            b"LATENCY" if call[1].eq_ignore_ascii_case(b"HISTOGRAM") => {
                self.command_stats.histograms(&call[2..], &mut connection.replies());
            }
            b"LATENCY" => self.slow.latency(call, &mut connection.replies()),
            b"BACKUP" => backup::backup(call, &self.runtime, connection),
            b"MULTI" | b"DISCARD" | b"UNWATCH" => transaction::mark(&name, connection),
            b"PING" if connection.is_in_subscriber_mode() => {
                let mut replies = connection.replies();
                replies.array(2);
                replies.bulk(b"pong");
                replies.bulk(call.get(1).copied().unwrap_or_default());
            }
            _ => self.execute_stateless(&name, call, &mut connection.replies()),
        }
        None
    }

    /// Executes a command that does not depend on its connection.
    fn execute_stateless(&self, name: &[u8], call: &[&[u8]], replies: &mut Replies<'_>) {
        match name {
            b"PING" if call.len() == 1 => replies.status("PONG"),
            b"PING" | b"ECHO" => replies.bulk(call[1]),
            // A read is linearizable on every node, so there is nothing to switch.
            b"READONLY" | b"READWRITE" | b"ASKING" => replies.ok(),
            b"TIME" => {
                let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
                replies.array(2);
                replies.bulk(now.as_secs().to_string().as_bytes());
                replies.bulk(now.subsec_micros().to_string().as_bytes());
            }
            b"ROLE" => {
                replies.array(3);
                replies.bulk(b"master");
                replies.integer(0);
                replies.array(0);
            }
            // Every acknowledged write is durable on a majority that includes the leader.
            b"WAIT" => replies.integer(self.members().len() as i64 / 2),
            // Every acknowledged write is already durable.
            b"SAVE" => replies.ok(),
            b"BGSAVE" if call.get(1).is_none_or(|it| it.eq_ignore_ascii_case(b"SCHEDULE")) => {
                replies.status("Background saving started");
            }
            b"BGREWRITEAOF" => replies.status("Background append only file rewriting started"),
            b"LASTSAVE" => {
                let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
                replies.integer(now.as_secs() as i64);
            }
            b"MOVE" => databases::move_key(call[2], replies),
            b"SWAPDB" => databases::swap(call, replies),
            b"ACL" => self.acl(call, replies),
            b"MEMORY" => self.memory(call, replies),
            b"MODULE" => match &call[1].to_ascii_uppercase()[..] {
                b"LIST" => replies.array(0),
                b"HELP" => subcommands::help("MODULE", replies),
                _ => replies.error("ERR this server does not support modules"),
            },
            b"FUNCTION" => subcommands::help("FUNCTION", replies),
            b"OBJECT" => subcommands::help("OBJECT", replies),
            b"SCRIPT" => subcommands::help("SCRIPT", replies),
            b"COMMAND" => introspection::command(call, replies),
            b"CLUSTER" if call.len() == 2 && operator::is_subcommand(call, "CLUSTER", "ID") => {
                self.cluster_id(replies)
            }
            b"CLUSTER" => cluster::cluster(self, call, replies),
            b"SENTINEL" => sentinel::sentinel(self, call, replies),
            b"PUBSUB" => channels::pubsub(call, &self.channels, replies),
            _ => replies.error("ERR syntax error"),
        }
    }

    fn change_subscriptions(
        &mut self,
        kind: Kind,
        is_subscribe: bool,
        call: &[&[u8]],
        connection: &mut Connection,
    ) -> Option<Next> {
        if !is_subscribe {
            self.channels.unsubscribe(kind, &call[1..], connection);
            self.update_interest();
            return None;
        }
        connection.stage = Stage::Waiting(Pending::Subscribe(kind, channels::names(call)));
        Some(Next::Submit { calls: Calls::new([&["POSITION"][..]]), is_read: true })
    }

    /// Warns about an HTTP request at most once a minute, as Redis does.
    fn warn_of_http(&mut self, connection: &Connection) {
        if self.http_warned.is_none_or(|warned| warned.elapsed() > HTTP_WARNING_INTERVAL) {
            self.http_warned = Some(Instant::now());
            let client = connection.peer_address().ok();
            self.mailbox.warn(Warning::HttpRequest { client });
        }
    }
}

const WRONG_DATABASE: &str = "ERR there is one database, and the last SELECT asked for another: this command was not executed. SELECT 0 comes \
                      first";

/// The error for an unknown command. As in Redis, it quotes the first arguments.
fn unknown(call: &[&[u8]]) -> String {
    let shorten =
        |word: &[u8]| -> String { String::from_utf8_lossy(word).chars().take(128).collect() };
    let mut text =
        format!("ERR unknown command '{}', with args beginning with: ", shorten(call[0]));
    for argument in call[1..].iter().take(20) {
        if text.len() > 160 {
            break;
        }
        text.push_str(&format!("'{}' ", shorten(argument)));
    }
    text
}

/// Whether a command is allowed in subscriber mode.
fn is_allowed_for_subscribers(name: &[u8]) -> bool {
    Kind::of(name).is_some() || matches!(name, b"PING" | b"QUIT" | b"RESET")
}
