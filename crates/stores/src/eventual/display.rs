//! Text descriptions of the eventual store's messages, events and states, for traces and diagrams.
//!
//! `x = a | b` is a key with two concurrent values.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use transport::{Bytes, Describe, Summary};

use super::{Event, EventualStore, KeyVersions, Message, Reply, Request, Versions};

/// The maximum number of keys shown.
const KEYS_SHOWN: usize = 6;

impl Describe for EventualStore {
    fn message(message: &Message) -> String {
        match message {
            Message::Versions { items, is_answer_wanted }
            | Message::VersionsSince { items, is_answer_wanted, .. } => {
                let suffix = if *is_answer_wanted { ". And yours?" } else { "" };
                let items = items.iter().map(|KeyVersions { key, versions }| (key, versions));
                format!("versions  {}{suffix}", keys_text(items))
            }
            Message::Compare { parts } => match parts.len() {
                1 => "compare   1 part of the keys".into(),
                count => format!("compare   {count} parts of the keys"),
            },
            Message::Purge { purge, items } => {
                format!("purge     {purge}: who holds these {} deleted keys?", items.len())
            }
            Message::PurgeHeld { purge, places } => {
                format!("held      {purge}: {} deleted keys", places.len())
            }
            Message::PurgeEnd { purge, places } => {
                format!("drop      {purge}: {} deleted keys", places.len())
            }
        }
    }

    fn request(request: &Request) -> String {
        let (id, key) = (request.id(), request.key().escape_ascii());
        match request {
            Request::Get { .. } => format!("{id}: get {key}"),
            Request::Put { value, .. } => format!("{id}: put {key} = {}", value.escape_ascii()),
            Request::Delete { .. } => format!("{id}: delete {key}"),
        }
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Done { id, reply } => match reply {
                Reply::Found { item } => format!("answers {id}: {}", values_text(&item.versions)),
                Reply::Written { item, .. } => {
                    format!("answers {id}: written, now {}", values_text(&item.versions))
                }
                Reply::Deleted { item } => {
                    format!("answers {id}: deleted, now {}", values_text(&item.versions))
                }
            },
            Event::Refused { request, refusal } => format!("refuses {}: {refusal}", request.id()),
            Event::LimitsDiffer { peer, key } => {
                format!("cannot hold {} of {peer}: their limits differ", key.escape_ascii())
            }
            Event::DiskLost { peer, key } => {
                format!("lacks its own write of {} that {peer} has", key.escape_ascii())
            }
        })
    }

    fn summary(&self) -> Summary {
        let rest = keys_text(self.iter());
        Summary { role: "a replica".to_string(), rest, ..Summary::default() }
    }
}

fn keys_text<'a>(items: impl Iterator<Item = (&'a Bytes, &'a Versions)>) -> String {
    let mut items =
        items.map(|(key, versions)| format!("{} = {}", key.escape_ascii(), values_text(versions)));
    let shown: Vec<String> = items.by_ref().take(KEYS_SHOWN).collect();
    let more = if items.next().is_some() { "  …" } else { "" };
    shown.join("  ") + more
}

fn values_text(versions: &Versions) -> String {
    if versions.is_tombstone() {
        return "deleted".into();
    }
    let values: Vec<String> =
        versions.values().map(|value| value.escape_ascii().to_string()).collect();
    if values.is_empty() { "nothing".into() } else { values.join(" | ") }
}
