//! Notifications: Pub/Sub messages and keyspace events that a log entry produces.
//!
//! Each command publishes its own events, with the names and in the order of Redis 7.0. A rollback
//! drops the notifications of the commands that it undoes.
//!
//! Notifications are not part of the replicated state. A node collects them only while it has
//! subscribers, and discards them at the next entry.

pub(super) mod classes;
#[cfg(test)]
mod tests;

use transport::Bytes;

use super::keyspace::Keyspace;
use super::table::{CommandSpec, NONE, ONE, write};
use super::values::Typed;
use super::{Args, Done, Ready, V3};
use crate::Replies;
use classes::GENERIC;

pub(super) const COMMANDS: &[CommandSpec] =
    &[write("PUBLISH", 3, NONE, publish).since(V3), write("SPUBLISH", 3, ONE, publish).since(V3)];

/// A Pub/Sub message for the subscribers of a node.
///
/// Keyspace events are messages too, on the same channels as in Redis.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Publication {
    /// The index of the log entry that published it.
    pub entry: u64,
    /// Whether `SPUBLISH` sent it.
    pub is_shard: bool,
    /// The channel.
    pub channel: Bytes,
    /// The message.
    pub text: Bytes,
}

/// The common prefix of the channels for keyspace events.
pub const EVENT_CHANNELS: &[u8] = b"__key";

impl Publication {
    /// Creates a message that only this node delivers.
    #[doc(hidden)]
    pub fn local(channel: &str, text: &str) -> Self {
        Self { entry: u64::MAX, is_shard: false, channel: channel.into(), text: text.into() }
    }
}

/// The notifications of an entry, and which kinds to collect.
#[derive(Clone, Debug, Default)]
pub(super) struct Listening {
    pub(super) messages: bool,
    pub(super) events: bool,
    /// The classes that the running command suppresses.
    muted: u16,
    pub(super) publications: Vec<Publication>,
}

/// The reply does not count subscribers, because it must be the same on all nodes.
fn publish(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    // The message stays in memory until the entry ends. Its cost is the same whether or not this
    // node has subscribers.
    keys.meter.grow(args[1].len() + args[2].len())?;
    if keys.listening.messages {
        keys.push_message(args[0] == b"SPUBLISH", args[1], args[2]);
    }
    out.integer(0);
    Ok(())
}

/// A key that a command has changed.
pub(super) type Touched = Box<[u8]>;

impl Keyspace {
    fn push_message(&mut self, is_shard: bool, channel: &[u8], text: &[u8]) {
        let (entry, channel, text) = (self.entry(), channel.into(), text.into());
        self.listening.publications.push(Publication { entry, is_shard, channel, text });
    }

    /// Records a changed key, if any clients are blocked.
    pub(super) fn touch(&mut self, key: &[u8]) {
        if !self.waits.is_empty() {
            self.touched.push(key.into());
        }
    }

    /// Signals the keys that a command has changed to the clients that are blocked on them.
    pub(super) fn signal_touched(&mut self, spec: &CommandSpec, _: Args<'_>) {
        if self.touched.is_empty() {
            return;
        }
        let mut touched = std::mem::take(&mut self.touched);
        touched.dedup();
        for key in touched {
            self.signal_ready(spec, &key);
        }
    }

    pub(super) fn take_publications(&mut self) -> (Vec<Publication>, Vec<Ready>) {
        let publications = std::mem::take(&mut self.listening.publications);
        (publications, std::mem::take(&mut self.waits.ready))
    }

    pub(super) fn clear_notifications(&mut self) {
        self.touched.clear();
        self.listening.publications.clear();
        self.waits.ready.clear();
    }

    /// Publishes a keyspace event, if its class is enabled.
    pub(super) fn notify(&mut self, class: u16, event: &str, key: &[u8]) {
        let enabled = self.settings.event_classes.unwrap_or(classes::DEFAULT);
        if !self.listening.events || enabled & class == 0 || self.listening.muted & class != 0 {
            return;
        }
        if enabled & classes::KEYSPACE != 0 {
            self.push_message(false, &[b"__keyspace@0__:", key].concat(), event.as_bytes());
        }
        if enabled & classes::KEYEVENT != 0 {
            self.push_message(false, format!("__keyevent@0__:{event}").as_bytes(), key);
        }
    }

    /// Publishes the events for a key that was set. `was_live` is `None` if there was no previous
    /// entry, and `Some(false)` if it had expired.
    pub(super) fn notify_put(&mut self, key: &[u8], was_live: Option<bool>) {
        if was_live == Some(false) {
            self.notify_dropped("expired", key);
        }
        if was_live != Some(true) {
            self.notify(classes::NEW, "new", key);
        }
    }

    /// Runs `build` with all events except `new` suppressed. `RESTORE` uses this to build a value.
    pub(super) fn without_events<R>(&mut self, build: impl FnOnce(&mut Self) -> R) -> R {
        self.listening.muted = !classes::NEW;
        let result = build(self);
        self.listening.muted = 0;
        result
    }

    /// Publishes an `expired` or `evicted` event.
    pub(super) fn notify_dropped(&mut self, event: &str, key: &[u8]) {
        let class = if event == "expired" { classes::EXPIRED } else { classes::EVICTED };
        self.notify(class, event, key);
    }

    /// Publishes the removal of elements, and `del` if they were the last ones.
    pub(super) fn notify_removal(&mut self, class: u16, event: &str, key: &[u8]) {
        self.notify(class, event, key);
        if self.listening.events && self.get(key).is_none() {
            self.notify(GENERIC, "del", key);
        }
    }

    /// Publishes `new` for a key that `RENAME` or `COPY` is about to replace, because Redis deletes
    /// and recreates it.
    pub(super) fn notify_replaced(&mut self, key: &[u8]) {
        if self.listening.events && self.get(key).is_some() {
            self.notify(classes::NEW, "new", key);
        }
    }

    /// Stores a command's result, and publishes the lowercase command name as the event. An empty
    /// result deletes the key.
    pub(super) fn store<T: Typed>(&mut self, key: &[u8], value: T, class: u16, name: &[u8]) {
        if value.is_absent() {
            self.delete(key);
            return;
        }
        self.put_value(key, value, None);
        if self.listening.events {
            self.notify(class, &String::from_utf8_lossy(name).to_lowercase(), key);
        }
    }
}
