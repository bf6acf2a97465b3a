//! What an entry of the log tells the clients that listen: messages, and events of keys.
//!
//! It is no part of the state. A node collects it while one of its clients listens, and forgets it with the next entry.

pub(super) mod classes;

use transport::Bytes;

use super::keyspace::Keyspace;
use super::table::{CommandSpec, NONE, ONE, TWO, write};
use super::{Args, Done, Ready, TYPES, is};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("PUBLISH", 3, NONE, publish).since(TYPES),
    write("SPUBLISH", 3, ONE, publish).since(TYPES),
];

/// A message on a channel, for the clients of a node that listen to it.
///
/// An event of a key is a message, too, on the channels that Redis uses.
///
/// ```
/// use redis_machine::{Event, News};
/// fn texts(event: &Event) -> Vec<&[u8]> {
///     match event {
///         Event::News(news) => news.iter().map(|News { text, .. }| &**text).collect(),
///         _ => Vec::new(),
///     }
/// }
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct News {
    /// The entry of the log that has it.
    pub entry: u64,
    /// Whether `SPUBLISH` sent it.
    pub is_shard: bool,
    /// The channel.
    pub channel: Bytes,
    /// The message.
    pub text: Bytes,
}

/// How the channels for events of keys begin.
#[cfg(feature = "server")]
pub(crate) const EVENT_CHANNELS: &[u8] = b"__key";

#[cfg(feature = "server")]
impl News {
    /// A message of this node alone.
    pub(crate) fn local(channel: &str, text: &str) -> Self {
        Self { entry: u64::MAX, is_shard: false, channel: channel.into(), text: text.into() }
    }
}

/// The news of an entry, and which of them are wanted.
#[derive(Clone, Debug, Default)]
pub(super) struct Listening {
    pub(super) messages: bool,
    pub(super) events: bool,
    /// The classes that the running command suppresses.
    muted: u16,
    pub(super) news: Vec<News>,
}

/// The reply says nothing about the clients that get the message: it is the same on all nodes.
fn publish(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if keys.listening.messages {
        keys.tell(args[0] == b"SPUBLISH", args[1], args[2]);
    }
    out.integer(0);
    Ok(())
}

/// A key that a command has changed, and the event if it does not follow from the command.
pub(super) type Touched = (Box<[u8]>, Option<&'static str>);

impl Keyspace {
    fn tell(&mut self, is_shard: bool, channel: &[u8], text: &[u8]) {
        let (entry, channel, text) = (self.entry(), channel.into(), text.into());
        self.listening.news.push(News { entry, is_shard, channel, text });
    }

    /// Takes note of a change, if that matters to anybody.
    pub(super) fn touch(&mut self, key: &[u8]) {
        if self.listening.events || !self.waits.is_empty() {
            self.touched.push((key.into(), None));
        }
    }

    /// Takes note of an event of a key that the name of the command does not tell.
    pub(super) fn touch_as(&mut self, event: &'static str, key: &[u8]) {
        if self.listening.events || !self.waits.is_empty() {
            self.touched.push((key.into(), Some(event)));
        }
    }

    /// Tells what a command did, and calls up the clients that wait for its keys.
    pub(super) fn follow_up(&mut self, spec: &CommandSpec, args: Args<'_>) {
        if self.touched.is_empty() {
            return;
        }
        let mut touched = std::mem::take(&mut self.touched);
        touched.dedup();
        let is_of_stream = spec.name.starts_with('X');
        for (key, event) in touched {
            match event {
                _ if !self.listening.events => {}
                Some(event) => self.tell_event(event, &key),
                None if is_of_stream => {}
                None => self.tell_change(spec, args, &key),
            }
            self.signal_ready(spec, &key);
        }
    }

    pub(super) fn take_news(&mut self) -> (Vec<News>, Vec<Ready>) {
        let news = std::mem::take(&mut self.listening.news);
        (news, std::mem::take(&mut self.waits.ready))
    }

    pub(super) fn forget_news(&mut self) {
        self.touched.clear();
        self.listening.news.clear();
        self.waits.ready.clear();
    }

    /// Publishes a keyspace event, if its class is enabled.
    pub(super) fn notify(&mut self, class: u16, event: &str, key: &[u8]) {
        let enabled = self.settings.event_classes.unwrap_or(classes::DEFAULT);
        if !self.listening.events || enabled & class == 0 || self.listening.muted & class != 0 {
            return;
        }
        if enabled & classes::KEYSPACE != 0 {
            self.tell(false, &[b"__keyspace@0__:", key].concat(), event.as_bytes());
        }
        if enabled & classes::KEYEVENT != 0 {
            self.tell(false, format!("__keyevent@0__:{event}").as_bytes(), key);
        }
    }

    /// Publishes the events of a key that was set. `was_live`: whether the entry that it replaces, if any, had not expired.
    pub(super) fn notify_put(&mut self, key: &[u8], was_live: Option<bool>) {
        if was_live == Some(false) {
            self.tell_event("expired", key);
        }
        if was_live != Some(true) {
            self.notify(classes::NEW, "new", key);
        }
    }

    /// Runs the commands with which `RESTORE` builds a value. Only the creation of the key is an event.
    pub(super) fn without_events<R>(&mut self, build: impl FnOnce(&mut Self) -> R) -> R {
        self.listening.muted = !classes::NEW;
        let result = build(self);
        self.listening.muted = 0;
        result
    }

    /// Tells an event of a key on both of its channels.
    pub(super) fn tell_event(&mut self, event: &str, key: &[u8]) {
        if self.listening.events {
            self.tell(false, &[b"__keyspace@0__:", key].concat(), event.as_bytes());
            self.tell(false, format!("__keyevent@0__:{event}").as_bytes(), key);
        }
    }

    /// Tells what a command did to a key.
    pub(super) fn tell_change(&mut self, spec: &CommandSpec, args: Args<'_>, key: &[u8]) {
        let is_source = args.get(1).is_some_and(|first| *first == key);
        let deadline = self.deadline(key);
        let event = event(spec.name, args, is_source, deadline.flatten().is_some());
        let is_del = matches!(event, "del" | "expire") || event.ends_with("store");
        if deadline.is_some() || !is_del {
            self.tell_event(event, key);
        }
        if spec.keys == TWO && matches!(event, "lpop" | "rpop") && args[2] == key {
            // A list that is rotated.
            self.tell_event(self::event(spec.name, args, false, false), key);
        }
        if deadline.is_none() && event != "rename_from" {
            self.tell_event("del", key);
        }
        if event == "set" && deadline.flatten().is_some() {
            self.tell_event("expire", key);
        }
    }
}

/// The name that Redis gives the change.
fn event(
    command: &'static str,
    args: Args<'_>,
    is_source: bool,
    has_deadline: bool,
) -> &'static str {
    let side = |place: usize, left, right| match args.get(place) {
        Some(word) if is(word, "LEFT") => left,
        _ => right,
    };
    let has = |word| args.iter().any(|argument| is(argument, word));
    match command {
        "SET" | "SETEX" | "PSETEX" | "SETNX" | "MSET" | "MSETNX" | "GETSET" | "BITOP" => "set",
        "INCR" | "DECR" | "INCRBY" | "DECRBY" => "incrby",
        "DEL" | "UNLINK" | "GETDEL" => "del",
        "EXPIRE" | "PEXPIRE" | "EXPIREAT" | "PEXPIREAT" => "expire",
        "GETEX" if has_deadline => "expire",
        "GETEX" | "PERSIST" => "persist",
        "LPUSHX" | "LPUSH" => "lpush",
        "RPUSHX" | "RPUSH" => "rpush",
        "BLPOP" | "LPOP" => "lpop",
        "BRPOP" | "RPOP" => "rpop",
        "LMPOP" | "BLMPOP" => {
            if has("LEFT") {
                "lpop"
            } else {
                "rpop"
            }
        }
        "LMOVE" | "BLMOVE" if is_source => side(3, "lpop", "rpop"),
        "LMOVE" | "BLMOVE" => side(4, "lpush", "rpush"),
        "RPOPLPUSH" | "BRPOPLPUSH" => {
            if is_source {
                "rpop"
            } else {
                "lpush"
            }
        }
        "RENAME" | "RENAMENX" => {
            if is_source {
                "rename_from"
            } else {
                "rename_to"
            }
        }
        "HSET" | "HMSET" | "HSETNX" => "hset",
        "SMOVE" => {
            if is_source {
                "srem"
            } else {
                "sadd"
            }
        }
        "GEOADD" => "zadd",
        "GEORADIUS" | "GEORADIUSBYMEMBER" => "georadiusstore",
        "PFMERGE" => "pfadd",
        "ZINCRBY" => "zincr",
        "BZPOPMIN" => "zpopmin",
        "BZPOPMAX" => "zpopmax",
        "ZMPOP" | "BZMPOP" => {
            if has("MIN") {
                "zpopmin"
            } else {
                "zpopmax"
            }
        }
        "BITFIELD" => "setbit",
        "COPY" => "copy_to",
        "SORT" => "sortstore",
        other => lower(other),
    }
}

/// The other events have the names of their commands.
fn lower(command: &'static str) -> &'static str {
    const NAMES: &[&str] = &[
        "append",
        "geosearchstore",
        "hdel",
        "hincrby",
        "hincrbyfloat",
        "incrbyfloat",
        "linsert",
        "lrem",
        "lset",
        "ltrim",
        "pfadd",
        "restore",
        "sadd",
        "sdiffstore",
        "setbit",
        "setrange",
        "sinterstore",
        "spop",
        "srem",
        "sunionstore",
        "zadd",
        "zdiffstore",
        "zinterstore",
        "zpopmax",
        "zpopmin",
        "zrangestore",
        "zrem",
        "zremrangebylex",
        "zremrangebyrank",
        "zremrangebyscore",
        "zunionstore",
    ];
    NAMES.iter().find(|name| name.eq_ignore_ascii_case(command)).copied().unwrap_or("change")
}
