//! Text descriptions of the strong store's messages, events and states, for traces and diagrams.
//!
//! `5@n1` is a timestamp, and `for 1.7` is the ID of an operation.

use alloc::format;
use alloc::string::{String, ToString};

use transport::{Describe, Summary};

use super::{Answer, Message, Standing, Store, Wanted};
use crate::registers::{Event, Request, Version};

/// The maximum number of registers shown.
const KEYS_SHOWN: usize = 6;

impl Describe for Store {
    fn message(message: &Message) -> String {
        match message {
            Message::Query { operation, key, wanted } => {
                let key = key.escape_ascii();
                let wanted = match wanted {
                    Wanted::Timestamp => "the timestamp of ",
                    Wanted::Version => "",
                };
                format!("query     {wanted}{key}, for {operation}")
            }
            Message::Update { operation, key, version }
            | Message::UpdateSince { operation, key, version, .. } => {
                let (key, version) = (key.escape_ascii(), version_text(version));
                format!("update    {key} = {version}, for {operation}")
            }
            Message::Reply { operation, answer } => match answer {
                Answer::Timestamp { timestamp, has_room } => {
                    let room = if *has_room { "" } else { ", no room for the key" };
                    format!("timestamp {timestamp}, for {operation}{room}")
                }
                Answer::Version(version) => {
                    format!("version   {}, for {operation}", version_text(version))
                }
                Answer::Stored => format!("stored    for {operation}"),
                Answer::Full => format!("full      for {operation}"),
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
            Message::DiskLost { number } => format!("returns   without its disk, {number}"),
            Message::DiskLostHeard { number } => format!("heard     of the lost disk, {number}"),
            Message::Copy { number, after } => {
                let after = after.as_ref().map(|key| format!(" after {}", key.escape_ascii()));
                format!("copy      the versions{}, {number}", after.unwrap_or_default())
            }
            Message::Versions { number, registers, has_more, .. } => {
                let more = if *has_more { ", and more" } else { "" };
                format!("versions  {number}: {} keys{more}", registers.len())
            }
        }
    }

    fn request(request: &Request) -> String {
        let (id, key) = (request.id(), request.key().escape_ascii());
        match request {
            Request::Read { .. } => format!("{id}: read {key}"),
            Request::Write { value: Some(value), .. } => {
                format!("{id}: write {key} = {}", value.escape_ascii())
            }
            Request::Write { value: None, .. } => format!("{id}: delete {key}"),
        }
    }

    fn event(event: &Event) -> Option<String> {
        Some(match event {
            Event::Read { id, version, .. } => format!("answers {id}: {}", version_text(version)),
            Event::Written { id, timestamp, .. } => format!("answers {id}: written at {timestamp}"),
            Event::Refused { request, refusal } => format!("refuses {}: {refusal}", request.id()),
            Event::Unknown { id } => format!("answers {id}: unknown"),
            Event::DiskLost { peer, key } => {
                format!("lacks its own version of {} that {peer} has", key.escape_ascii())
            }
        })
    }

    fn summary(&self) -> Summary {
        let count = self.operations_len();
        let (role, rank) = match self.standing() {
            Standing::Member if count == 0 => ("a replica", 0),
            Standing::Member => ("a coordinator", 2),
            Standing::Rejoining => ("rejoining", 1),
            Standing::DiskLost => ("without its disk", 1),
        };

        let registers = self.versions().take(KEYS_SHOWN);
        let registers = registers
            .map(|(key, version)| format!("{} = {}", key.escape_ascii(), version_text(version)));
        let more = if self.versions().len() > KEYS_SHOWN { "  …" } else { "" };
        let rest = registers.collect::<alloc::vec::Vec<_>>().join("  ") + more;
        Summary { role: role.to_string(), rank, rest, ..Summary::default() }
    }
}

fn version_text(version: &Version) -> String {
    let timestamp = version.timestamp;
    match &version.value {
        Some(value) => format!("{} at {timestamp}", value.escape_ascii()),
        None if timestamp.counter == 0 => "nothing".into(),
        None => format!("deleted at {timestamp}"),
    }
}
