//! Pub/Sub: the subscriptions of this node's clients, and message delivery.
//!
//! A message is a log entry, and each node delivers it when it applies that entry. So the
//! subscribers of all nodes get the same messages in the same order, including each message whose
//! `PUBLISH` starts after the reply to their `SUBSCRIBE`. To guarantee this, a subscription starts
//! with a linearizable read of the applied index, and covers all later entries.
//!
//! The guarantee ends with the connection. A client that does not read is disconnected, and so are
//! all subscribers of a node that installs a snapshot. The disconnect signals that they may have
//! missed messages.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use redis_commands::internal::{EVENT_CHANNELS, glob_matches};
use transport::Bytes;

use super::connection::{Call, Connection};
use super::subscribers::{RemoteCounts, Reports};
use super::subscriptions::Kind;
use crate::{Publication, Replies};

/// The maximum total size of one connection's subscriptions, and the overhead charged per name.
const NAMES_BYTES_MAX: usize = 8 << 20;
const NAME_BYTES: usize = 64;

/// The connections that subscribe to a name, each with the last log index before its subscription.
type Listeners = BTreeMap<u64, u64>;

/// The subscriptions of all connections.
#[derive(Debug, Default)]
pub(super) struct Channels {
    names: [BTreeMap<Box<[u8]>, Listeners>; 3],
    pub(super) reports: Reports,
    remote: RemoteCounts,
}

impl Channels {
    pub(super) fn new(remote: RemoteCounts) -> Self {
        Self { remote, ..Self::default() }
    }

    /// How many clients of this node subscribe to exactly this name.
    pub(super) fn local_count(&self, kind: Kind, name: &[u8]) -> usize {
        self.names[kind as usize].get(name).map_or(0, Listeners::len)
    }

    /// The subscribed names, each with its number of subscribers.
    pub(super) fn names(&self, kind: Kind) -> impl Iterator<Item = (&[u8], usize)> {
        self.names[kind as usize].iter().map(|(name, listeners)| (&**name, listeners.len()))
    }

    /// Returns whether there are any subscribers, and whether any subscribe to keyspace events.
    pub(super) fn interest(&self) -> (bool, bool) {
        let [channels, patterns, shards] = &self.names;
        let is_any = !channels.is_empty() || !patterns.is_empty() || !shards.is_empty();
        let from = (Bound::Included(EVENT_CHANNELS), Bound::Unbounded);
        let next = channels.range::<[u8], _>(from).next();
        let wants_events = next.is_some_and(|(name, _)| name.starts_with(EVENT_CHANNELS))
            || patterns.keys().any(|pattern| may_match_events(pattern));
        (is_any, wants_events)
    }

    /// Adds subscriptions that start after the log index `entry`, and confirms them to the client.
    pub(super) fn subscribe(
        &mut self,
        kind: Kind,
        names: &[Vec<u8>],
        entry: u64,
        connection: &mut Connection,
    ) {
        for name in names {
            let bytes = connection.subscriptions.bytes + name.len() + NAME_BYTES;
            if bytes > NAMES_BYTES_MAX {
                connection.replies().error("ERR too many subscriptions");
                continue;
            }
            if connection.subscriptions.names[kind as usize].insert(name.as_slice().into()) {
                connection.subscriptions.bytes = bytes;
                let listeners = self.names[kind as usize].entry(name.as_slice().into());
                listeners.or_default().insert(connection.id, entry);
                self.reports.add(kind, name, connection);
            }
            confirm(kind, "subscribe", Some(name), connection);
        }
    }

    /// Removes the named subscriptions, or all of this kind if `names` is empty, and confirms that
    /// to the client.
    pub(super) fn unsubscribe(&mut self, kind: Kind, names: &[&[u8]], connection: &mut Connection) {
        let all: Vec<Box<[u8]>> = match names {
            [] => connection.subscriptions.names[kind as usize].iter().cloned().collect(),
            _ => names.iter().map(|&name| name.into()).collect(),
        };
        for name in &all {
            self.remove(kind, name, connection);
            confirm(kind, "unsubscribe", Some(name), connection);
        }
        if all.is_empty() {
            confirm(kind, "unsubscribe", None, connection);
        }
    }

    /// Ends all subscriptions of a connection.
    pub(super) fn forget(&mut self, connection: &mut Connection) {
        for kind in [Kind::Channel, Kind::Pattern, Kind::Shard] {
            while let Some(name) = connection.subscriptions.names[kind as usize].first().cloned() {
                self.remove(kind, &name, connection);
            }
        }
    }

    fn remove(&mut self, kind: Kind, name: &[u8], connection: &mut Connection) {
        if !connection.subscriptions.names[kind as usize].remove(name) {
            return;
        }
        connection.subscriptions.bytes -= name.len() + NAME_BYTES;
        self.reports.add(kind, name, connection);
        if let Some(listeners) = self.names[kind as usize].get_mut(name) {
            listeners.remove(&connection.id);
            if listeners.is_empty() {
                self.names[kind as usize].remove(name);
            }
        }
    }

    /// The number of subscriptions in the cluster that match a channel.
    pub(super) fn receivers(&self, channel: &[u8], is_shard: bool) -> i64 {
        let listeners = self.matching(channel, is_shard).map(|(.., listeners)| listeners.len());
        let remote = match is_shard {
            true => self.remote.count(Kind::Shard, channel),
            false => {
                self.remote.count(Kind::Channel, channel) + self.remote.count_matching(channel)
            }
        };
        listeners.sum::<usize>() as i64 + remote
    }

    /// The connections that get a message, with the kind and the name of their subscription.
    pub(super) fn deliver(&self, publication: &Publication) -> Vec<(u64, Kind, Box<[u8]>)> {
        let matched = self.matching(&publication.channel, publication.is_shard);
        let each = matched.flat_map(|(kind, name, listeners)| {
            let present = listeners.iter().filter(|&(_, &entry)| entry < publication.entry);
            present.map(move |(&id, _)| (id, kind, Box::from(name)))
        });
        each.collect()
    }

    fn matching(
        &self,
        channel: &[u8],
        is_shard: bool,
    ) -> impl Iterator<Item = (Kind, &[u8], &Listeners)> {
        let kind = if is_shard { Kind::Shard } else { Kind::Channel };
        let own = self.names[kind as usize].get_key_value(channel);
        let patterns = self.names[Kind::Pattern as usize].iter();
        let patterns = patterns.filter(move |(name, _)| !is_shard && glob_matches(name, channel));
        let own = own.into_iter().map(move |(name, listeners)| (kind, &**name, listeners));
        own.chain(patterns.map(|(name, listeners)| (Kind::Pattern, &**name, listeners)))
    }
}

/// Whether a pattern can match a keyspace event channel, based on its literal prefix.
fn may_match_events(pattern: &[u8]) -> bool {
    let end = pattern.iter().position(|byte| b"*?[\\".contains(byte));
    let plain = &pattern[..end.unwrap_or(pattern.len())];
    plain.starts_with(EVENT_CHANNELS) || end.is_some() && EVENT_CHANNELS.starts_with(plain)
}

/// Writes a message for a subscription.
pub(super) fn write(kind: Kind, name: &[u8], publication: &Publication, replies: &mut Replies<'_>) {
    replies.push(if kind == Kind::Pattern { 4 } else { 3 });
    replies.bulk(format!("{}message", kind.prefix()).as_bytes());
    if kind == Kind::Pattern {
        replies.bulk(name);
    }
    replies.bulk(&publication.channel);
    replies.bulk(&publication.text);
}

fn confirm(kind: Kind, action: &str, name: Option<&[u8]>, connection: &mut Connection) {
    let count = connection.subscriptions.reported_count(kind);
    let mut replies = connection.pushes();
    replies.push(3);
    replies.bulk(format!("{}{action}", kind.prefix()).as_bytes());
    replies.optional(name);
    replies.integer(count);
}

/// `PUBSUB`: the subscriptions of the cluster.
pub(super) fn pubsub(call: &[&[u8]], channels: &Channels, replies: &mut Replies<'_>) {
    let subcommand = call[1].to_ascii_uppercase();
    let kind = if subcommand.starts_with(b"SHARD") { Kind::Shard } else { Kind::Channel };
    let all_names = |kind| -> BTreeSet<Bytes> {
        let local = channels.names(kind).map(|(name, _)| name.into());
        local.chain(channels.remote.names(kind)).collect()
    };
    match (&subcommand[..], &call[2..]) {
        (b"CHANNELS" | b"SHARDCHANNELS", rest @ ([] | [_])) => {
            let mut names = all_names(kind);
            names.retain(|name| rest.first().is_none_or(|pattern| glob_matches(pattern, name)));
            replies.array(names.len());
            names.iter().for_each(|name| replies.bulk(name));
        }
        (b"NUMSUB" | b"SHARDNUMSUB", names) => {
            replies.array(2 * names.len());
            for &name in names {
                let local = channels.local_count(kind, name) as i64;
                replies.bulk(name);
                replies.integer(local + channels.remote.count(kind, name));
            }
        }
        (b"NUMPAT", []) => replies.integer(all_names(Kind::Pattern).len() as i64),
        (b"HELP", _) => super::subcommands::help("PUBSUB", replies),
        _ => replies.error(&super::subcommands::too_many("PUBSUB", call[1])),
    }
}

/// Copies the names from a command, to store them until the subscription starts.
pub(super) fn names(call: &[&[u8]]) -> Call {
    call[1..].iter().map(|name| name.to_vec()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscription_receives_only_later_entries() {
        let mut channels = Channels::default();
        for (kind, name) in [(Kind::Channel, "a"), (Kind::Pattern, "[ab]"), (Kind::Pattern, "b*")] {
            let listeners = channels.names[kind as usize].entry(name.as_bytes().into());
            listeners.or_default().insert(7, 5);
        }
        let mut publication =
            Publication { entry: 5, is_shard: false, channel: "a".into(), text: "x".into() };
        assert_eq!(channels.deliver(&publication), []);
        publication.entry = 6;
        let matched: Vec<Kind> =
            channels.deliver(&publication).into_iter().map(|matched| matched.1).collect();
        assert_eq!(matched, [Kind::Channel, Kind::Pattern]);
        assert_eq!((channels.receivers(b"a", false), channels.receivers(b"a", true)), (2, 0));
    }

    #[test]
    fn event_patterns_are_detected_by_prefix() {
        for (pattern, expected) in [
            ("*", true),
            ("__key*", true),
            ("__keyevent@0__:expired", true),
            ("_[_]key*", true),
            ("__", false),
            ("chat.*", false),
            ("__kez*", false),
        ] {
            assert_eq!(may_match_events(pattern.as_bytes()), expected, "{pattern}");
        }
    }
}
