//! `CLIENT`: inspection and control of this node's connections.

use std::fmt::Write;
use std::time::{Duration, Instant};

use super::handshake;
use super::info;
use crate::server::arguments::parse;
use crate::server::connection::{Connection, Pending, ReplyMode, Stage};
use crate::server::shared::{Pause, Shared};
use crate::server::subcommands;
use crate::server::subscriptions::Kind;

/// The longest pause, so that an excessive timeout cannot block all clients forever.
const PAUSE_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The connection filter of `CLIENT KILL` and `CLIENT LIST`.
#[derive(Default)]
struct Filter {
    ids: Option<Vec<u64>>,
    address: Option<String>,
    own_address: Option<String>,
    kind: Option<&'static str>,
    matches_nothing: bool,
}

impl Filter {
    fn accepts(&self, connection: &Connection) -> bool {
        let matches_address =
            |wanted: &Option<String>, found: std::io::Result<std::net::SocketAddr>| {
                wanted.as_ref().is_none_or(|wanted| found.is_ok_and(|it| it.to_string() == *wanted))
            };
        !self.matches_nothing
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&connection.id))
            && self.kind.is_none_or(|wanted| wanted == kind(connection))
            && matches_address(&self.address, connection.peer_address())
            && matches_address(&self.own_address, connection.local_address())
    }

    /// Reads one option with its value.
    fn add(&mut self, option: &[u8], value: &[u8]) -> Result<(), String> {
        let text = || Some(String::from_utf8_lossy(value).into_owned());
        match &option.to_ascii_uppercase()[..] {
            b"ID" => {
                let id = parse(value).filter(|&id: &u64| id > 0);
                self.ids = Some(vec![id.ok_or("ERR client-id should be greater than 0")?]);
            }
            b"ADDR" => self.address = text(),
            b"LADDR" => self.own_address = text(),
            b"USER" if value == b"default" => {}
            b"USER" => {
                return Err(format!("ERR No such user '{}'", String::from_utf8_lossy(value)));
            }
            b"TYPE" => match &value.to_ascii_lowercase()[..] {
                b"normal" => self.kind = Some("normal"),
                b"pubsub" => self.kind = Some("pubsub"),
                b"master" | b"slave" | b"replica" => self.matches_nothing = true,
                _ => {
                    let value = String::from_utf8_lossy(value);
                    return Err(format!("ERR Unknown client type '{value}'"));
                }
            },
            _ => return Err("ERR syntax error".into()),
        }
        Ok(())
    }
}

/// The state that `CLIENT` and `INFO` work on: all connections of this node.
pub(in crate::server) struct Clients<'a> {
    pub(in crate::server) connections: &'a mut [Option<Connection>],
    /// The slots of the connections that a command has changed, which the loop must advance.
    pub(in crate::server) woken: &'a mut Vec<usize>,
    pub(in crate::server) shared: &'a mut Shared,
}

impl Clients<'_> {
    /// Executes `CLIENT` or `INFO`, which need access to all connections.
    pub(in crate::server) fn introspect(&mut self, caller: usize, call: &[&[u8]]) {
        if call[0].eq_ignore_ascii_case(b"INFO") {
            self.shared.rate.measure(self.shared.commands, Instant::now());
            // Unless `CLIENT PAUSE` is active, a held command is only waiting for a busy node, and
            // does not count as blocked.
            let counts =
                |it: &&Connection| is_blocked(it) && (!it.is_held || self.shared.pause.is_some());
            let blocked = self.connections.iter().flatten().filter(counts).count();
            let text = info::text(self.shared, blocked, &call[1..]);
            return self.reply(caller, |connection| connection.replies().bulk(text.as_bytes()));
        }

        let subcommand = call[1].to_ascii_uppercase();
        match (&subcommand[..], &call[2..]) {
            (b"LIST", options) => self.list(caller, options),
            (b"KILL", options) if !options.is_empty() => self.kill(caller, options),
            (b"PAUSE", options @ ([_] | [_, _])) => self.pause(caller, options),
            (b"UNPAUSE", []) => {
                self.resume();
                self.reply(caller, |connection| connection.replies().ok());
            }
            (b"INFO", []) => self.reply(caller, |connection| {
                let text = line(connection, Some("client|info"));
                connection.replies().bulk(text.as_bytes());
            }),
            (subcommand, options) => self
                .reply(caller, |connection| execute_on_connection(subcommand, options, connection)),
        }
    }

    fn reply(&mut self, caller: usize, write: impl FnOnce(&mut Connection)) {
        if let Some(Some(connection)) = self.connections.get_mut(caller) {
            write(connection);
        }
    }

    fn list(&mut self, caller: usize, options: &[&[u8]]) {
        let filter = match options {
            [] => Ok(Filter::default()),
            [option, kind] if option.eq_ignore_ascii_case(b"TYPE") => {
                let mut filter = Filter::default();
                filter.add(b"TYPE", kind).map(|()| filter)
            }
            [option, ids @ ..] if option.eq_ignore_ascii_case(b"ID") && !ids.is_empty() => {
                let ids: Option<Vec<u64>> = ids.iter().map(|id| parse(id)).collect();
                let ids = ids.ok_or("ERR Invalid client ID".to_owned());
                ids.map(|ids| Filter { ids: Some(ids), ..Filter::default() })
            }
            _ => Err("ERR syntax error".into()),
        };

        let text = filter.map(|filter| {
            let each = self.connections.iter().enumerate();
            let each = each.filter_map(|(slot, it)| Some((slot, it.as_ref()?)));
            let found = each.filter(|(_, connection)| filter.accepts(connection));
            let line = |(slot, it)| line(it, (slot == caller).then_some("client|list"));
            found.map(line).collect::<String>()
        });
        self.reply(caller, |connection| match text {
            Ok(text) => connection.replies().bulk(text.as_bytes()),
            Err(text) => connection.replies().error(&text),
        });
    }

    /// `CLIENT KILL`, with an address or with filter options.
    fn kill(&mut self, caller: usize, options: &[&[u8]]) {
        let (mut filter, mut skips_own) = (Filter::default(), options.len() > 1);
        let mut outcome = Ok(());
        for option in options.chunks(2) {
            outcome = outcome.and(match option {
                [address] if options.len() == 1 => filter.add(b"ADDR", address),
                [option, value] if option.eq_ignore_ascii_case(b"SKIPME") => {
                    skips_own = value.eq_ignore_ascii_case(b"YES");
                    let is_valid = skips_own || value.eq_ignore_ascii_case(b"NO");
                    is_valid.then_some(()).ok_or("ERR syntax error".into())
                }
                [option, value] => filter.add(option, value),
                _ => Err("ERR syntax error".into()),
            });
        }
        if let Err(text) = outcome {
            return self.reply(caller, |connection| connection.replies().error(&text));
        }

        let mut count = 0;
        for (slot, connection) in self.connections.iter_mut().enumerate() {
            let Some(connection) = connection else { continue };
            if !filter.accepts(connection) || slot == caller && skips_own {
                continue;
            }
            count += 1;
            // The caller receives its reply before its connection closes.
            connection.stage = if slot == caller { Stage::Closing } else { Stage::Lost };
            self.woken.push(slot);
        }

        self.reply(caller, |connection| match (options.len(), count) {
            (1, 0) => connection.replies().error("ERR No such client"),
            (1, _) => connection.replies().ok(),
            _ => connection.replies().integer(count),
        });
    }

    /// `CLIENT PAUSE milliseconds`, for all commands or for writes. It never shortens an active
    /// pause.
    fn pause(&mut self, caller: usize, options: &[&[u8]]) {
        let mode = options.get(1).map(|mode| mode.to_ascii_uppercase());
        let timeout = parse::<i64>(options[0]);
        let text = match (timeout, mode.as_deref()) {
            (_, Some(mode)) if !matches!(mode, b"WRITE" | b"ALL") => {
                Err("ERR CLIENT PAUSE mode must be WRITE or ALL")
            }
            (None, _) => Err("ERR timeout is not an integer or out of range"),
            (Some(timeout), _) => u64::try_from(timeout).map_err(|_| "ERR timeout is negative"),
        };

        if let Ok(timeout) = text {
            let until = Instant::now() + Duration::from_millis(timeout).min(PAUSE_MAX);
            let is_for_writes = mode.as_deref() == Some(b"WRITE");
            let new = Pause { until, is_for_writes };
            let old = self.shared.pause.take();
            self.shared.pause = Some(old.map_or(new, |old| Pause {
                until: old.until.max(until),
                is_for_writes: old.is_for_writes && is_for_writes,
            }));
        }

        self.reply(caller, |connection| match text {
            Ok(_) => connection.replies().ok(),
            Err(text) => connection.replies().error(text),
        });
    }

    /// Ends a pause.
    pub(in crate::server) fn resume(&mut self) {
        self.shared.pause = None;
        self.retry_held();
    }

    pub(in crate::server) fn retry_held(&mut self) {
        let held = self.connections.iter().enumerate();
        let held = held.filter(|(_, it)| it.as_ref().is_some_and(|it| it.is_held));
        self.woken.extend(held.map(|(slot, _)| slot));
    }
}

/// Executes a subcommand that concerns only the calling connection.
fn execute_on_connection(subcommand: &[u8], options: &[&[u8]], connection: &mut Connection) {
    let id = connection.id as i64;
    match (subcommand, options) {
        (b"ID", []) => connection.replies().integer(id),
        (b"GETNAME", []) => {
            let name = connection.name.clone();
            let mut replies = connection.replies();
            replies.optional(Some(&name[..]).filter(|name| !name.is_empty()));
        }
        (b"SETNAME", [name]) => handshake::set_name(name, connection),
        (b"SETINFO", [field, value]) => {
            let fields = ["LIB-NAME", "LIB-VER"];
            let index = fields.iter().position(|it| field.eq_ignore_ascii_case(it.as_bytes()));
            match index {
                Some(index) if handshake::is_name(value) => {
                    connection.library[index] = value.to_vec();
                    connection.replies().ok();
                }
                Some(_) => connection.replies().error(
                    "ERR CLIENT SETINFO values cannot contain spaces, newlines or special characters.",
                ),
                None => connection.replies().error("ERR Unrecognized option"),
            }
        }
        // Client eviction and tracking are not implemented.
        (b"NO-EVICT", [mode]) if is_switch(mode) => connection.replies().ok(),
        (b"TRACKING", [mode]) if mode.eq_ignore_ascii_case(b"OFF") => connection.replies().ok(),
        (b"TRACKING", [mode, ..]) if mode.eq_ignore_ascii_case(b"ON") => {
            connection.replies().error("ERR this server does not track the keys that clients read");
        }
        (b"GETREDIR", []) => connection.replies().integer(-1),
        (b"TRACKINGINFO", []) => {
            let mut replies = connection.replies();
            replies.map(3);
            replies.bulk(b"flags");
            replies.set(1);
            replies.bulk(b"off");
            replies.bulk(b"redirect");
            replies.integer(-1);
            replies.bulk(b"prefixes");
            replies.array(0);
        }
        (b"CACHING", [_]) => connection.replies().error(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
        ),
        (b"REPLY", [mode]) => match &mode.to_ascii_uppercase()[..] {
            b"ON" => {
                connection.reply_mode = ReplyMode::All;
                connection.replies().ok();
            }
            b"OFF" => connection.reply_mode = ReplyMode::None,
            b"SKIP" if connection.reply_mode == ReplyMode::None => {}
            b"SKIP" => connection.reply_mode = ReplyMode::SkipNext,
            _ => connection.replies().error("ERR syntax error"),
        },
        (b"HELP", _) => subcommands::help("CLIENT", &mut connection.replies()),
        _ => connection.replies().error("ERR syntax error"),
    }
}

fn is_switch(mode: &[u8]) -> bool {
    mode.eq_ignore_ascii_case(b"ON") || mode.eq_ignore_ascii_case(b"OFF")
}

fn kind(connection: &Connection) -> &'static str {
    if connection.subscriptions.is_empty() { "normal" } else { "pubsub" }
}

/// Whether the client is in a blocking command, or is held by a pause.
fn is_blocked(connection: &Connection) -> bool {
    connection.is_held || matches!(connection.stage, Stage::Waiting(Pending::Pop(_)))
}

/// Formats a connection for `CLIENT LIST`. `command` is set if it is the calling connection.
fn line(connection: &Connection, command: Option<&str>) -> String {
    let activity = &connection.activity;
    let address = |found: std::io::Result<std::net::SocketAddr>| {
        found.map_or("?:0".to_owned(), |address| address.to_string())
    };
    let count = |kind| connection.subscriptions.len(kind);
    let transaction = connection.transaction.as_ref();

    let mut flags = String::new();
    let marks = [
        ('P', kind(connection) == "pubsub"),
        ('x', transaction.is_some()),
        ('b', is_blocked(connection)),
    ];
    flags.extend(marks.iter().filter(|mark| mark.1).map(|mark| mark.0));
    if flags.is_empty() {
        flags.push('N');
    }

    let request = if command.is_some() { activity.request_bytes } else { connection.input.len() };
    let request = request + connection.read_ahead.len();
    let buffers_bytes =
        connection.input.capacity() + connection.read_ahead.len() + connection.output.capacity();
    let name = String::from_utf8_lossy(&connection.name);
    let mut line = String::new();
    // Writing to a string does not fail.
    let _ = writeln!(
        line,
        "id={} addr={} laddr={} fd={} name={name} age={} idle={} flags={flags} db=0 sub={} psub={} ssub={} multi={} \
         qbuf={request} qbuf-free={} argv-mem=0 multi-mem={} rbs={} rbp=0 obl={} oll=0 omem=0 tot-mem={} events=r cmd={} \
         user=default redir=-1 resp={} lib-name={} lib-ver={}",
        connection.id,
        address(connection.peer_address()),
        address(connection.local_address()),
        // The slot identifies a connection, as the file descriptor does in Redis.
        connection.slot(),
        activity.begin.elapsed().as_secs(),
        activity.last.elapsed().as_secs(),
        count(Kind::Channel),
        count(Kind::Pattern),
        count(Kind::Shard),
        transaction.map_or(-1, |transaction| transaction.len as i64),
        connection.input.capacity() - connection.input.len(),
        transaction.map_or(0, |it| it.calls.bytes_len() + it.additions_bytes),
        connection.output.capacity(),
        connection.unread_len(),
        buffers_bytes + size_of::<Connection>(),
        command.map_or(activity.command.to_lowercase(), str::to_owned),
        connection.protocol,
        String::from_utf8_lossy(&connection.library[0]),
        String::from_utf8_lossy(&connection.library[1]),
    );
    line
}
