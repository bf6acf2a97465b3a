//! The stream value, and its encoding in snapshots and backups.
//!
//! Each `LOAD` command of a snapshot holds one of these sections, in this order:
//!
//! | section | arguments |
//! |---|---|
//! | `shapes` | the lists of field names that entries share |
//! | `entries` | entries as they are stored |
//! | `state` | the last ID, the greatest deleted ID, the number of entries ever added, and the length and bytes of the last block |
//! | `group` | a name, the last ID, the count of entries read (empty if unknown), the number of the next consumer |
//! | `consumers` | the group's name, and consumers as they are stored |
//! | `pending` | the group's name, and pending entries as they are stored |

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use redis_types::stream::entries::Entries;
use redis_types::stream::group::{Group, read_consumer, read_pending};
use redis_types::stream::id::Id;

use super::super::values::Kind;

#[derive(Clone, Debug, Default, PartialEq)]
pub(in super::super) struct Stream {
    pub(super) entries: Entries,
    /// The greatest ID ever assigned.
    pub(super) last: Id,
    /// The greatest ID that `XDEL` has removed.
    pub(super) deleted: Id,
    /// The number of entries ever added.
    pub(super) added: u64,
    groups: Arc<BTreeMap<Box<[u8]>, Arc<Group>>>,
    groups_bytes: usize,
}

impl Kind for Stream {
    const REPRESENTATIONS: &'static [&'static str] = &["stream"];
    const REQUEST: &'static str = "XADD";
    const CAN_BE_EMPTY: bool = true;

    fn encoding(&self) -> &'static str {
        "stream"
    }

    fn len(&self) -> usize {
        self.entries.len()
    }

    fn weight_bytes(&self) -> usize {
        self.entries.weight_bytes() + self.groups_bytes
    }

    fn item_count(&self) -> usize {
        let groups = self.groups.values();
        2 + self.len() + groups.map(|group| group_items(group)).sum::<usize>()
    }

    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize {
        let mut begin = |section: &'static str| arguments.push(Cow::Borrowed(section.as_bytes()));
        if first == 0 {
            begin("shapes");
            arguments.extend(self.entries.shapes().map(Cow::Borrowed));
            return 1;
        }
        if first <= self.len() {
            begin("entries");
            arguments.extend(self.entries.part(first - 1, bytes_max).map(Cow::Borrowed));
            return first + arguments.len() - 1;
        }
        if first == self.len() + 1 {
            begin("state");
            let Entries { block_len, block_bytes, .. } = self.entries;
            let numbers = [self.added, block_len, block_bytes].map(text);
            arguments.extend([self.last, self.deleted].map(|id| Cow::Owned(id.text())));
            arguments.extend(numbers);
            return first + 1;
        }
        let mut at = first - self.len() - 2;
        for (name, group) in self.groups.iter() {
            if at < group_items(group) {
                return first + group_part(name, group, at, bytes_max, arguments);
            }
            at -= group_items(group);
        }
        self.item_count()
    }

    fn load(&mut self, arguments: &[&[u8]]) {
        let Some((&section, rest)) = arguments.split_first() else { return };
        match (section, rest) {
            (b"shapes", shapes) => shapes.iter().for_each(|shape| self.entries.add_shape(shape)),
            (b"entries", entries) => entries.iter().for_each(|entry| self.entries.load(entry)),
            (b"state", [last, deleted, added, len, bytes]) => {
                (self.last, self.deleted) = (id(last), id(deleted));
                self.added = number(added);
                (self.entries.block_len, self.entries.block_bytes) = (number(len), number(bytes));
            }
            (b"group", [name, last, read, next]) => {
                let entries_read = (!read.is_empty()).then(|| number(read));
                let mut group = Group::new(id(last), entries_read);
                group.next_number = number(next);
                self.add_group(name, group);
            }
            (b"consumers", [name, consumers @ ..]) => {
                self.change_group(name, |group| {
                    consumers.iter().for_each(|consumer| group.load_consumer(consumer));
                });
            }
            (b"pending", [name, pending @ ..]) => {
                self.change_group(name, |group| {
                    pending.iter().for_each(|pending| group.load_pending(pending));
                });
            }
            _ => {}
        }
    }
}

/// The number of snapshot items of a group: its header, consumers and pending entries.
fn group_items(group: &Group) -> usize {
    1 + group.consumers_len() + group.pending_len()
}

/// Writes the section of a group that starts at item `at`, and returns the number of items written.
fn group_part<'a>(
    name: &'a [u8],
    group: &'a Group,
    at: usize,
    bytes_max: usize,
    arguments: &mut Vec<Cow<'a, [u8]>>,
) -> usize {
    let (section, consumers_end) = match at {
        0 => ("group", 0),
        _ if at <= group.consumers_len() => ("consumers", 0),
        _ => ("pending", group.consumers_len()),
    };
    arguments.extend([section.as_bytes(), name].map(Cow::Borrowed));
    let index = at.saturating_sub(1 + consumers_end);
    match section {
        "group" => {
            let read = group.entries_read.map_or(Cow::Borrowed(&[][..]), text);
            arguments.extend([Cow::Owned(group.last.text()), read, text(group.next_number)]);
            return 1;
        }
        "consumers" => {
            arguments.extend(group.consumers_part(index, bytes_max).map(Cow::Borrowed));
        }
        _ => arguments.extend(group.pending_part(index, bytes_max).map(Cow::Borrowed)),
    }
    arguments.len() - 2
}

fn text(number: u64) -> Cow<'static, [u8]> {
    Cow::Owned(number.to_string().into_bytes())
}

fn id(text: &[u8]) -> Id {
    Id::parse(text, 0).unwrap_or_default()
}

fn number(text: &[u8]) -> u64 {
    std::str::from_utf8(text).ok().and_then(|text| text.parse().ok()).unwrap_or_default()
}

impl Stream {
    /// The ID of the first entry, or `0-0`.
    pub(super) fn first(&self) -> Id {
        self.entries.at(0).map_or(Id::MIN, |entry| entry.id)
    }

    /// Appends an entry. Its ID must be greater than the last ID.
    pub(super) fn push(&mut self, id: Id, fields: &[&[u8]]) {
        self.entries.push(id, fields);
        self.last = id;
        self.added = self.added.saturating_add(1);
    }

    pub(super) fn groups(&self) -> impl ExactSizeIterator<Item = (&[u8], &Group)> {
        self.groups.iter().map(|(name, group)| (&**name, &**group))
    }

    pub(super) fn group(&self, name: &[u8]) -> Option<&Group> {
        self.groups.get(name).map(|group| &**group)
    }

    /// Adds a group. Returns `false` if the name is taken.
    pub(super) fn add_group(&mut self, name: &[u8], group: Group) -> bool {
        let is_new = !self.groups.contains_key(name);
        if is_new {
            self.groups_bytes += name.len() + group.weight_bytes();
            Arc::make_mut(&mut self.groups).insert(name.into(), Arc::new(group));
        }
        is_new
    }

    pub(super) fn remove_group(&mut self, name: &[u8]) -> bool {
        if !self.groups.contains_key(name) {
            return false;
        }
        let removed = Arc::make_mut(&mut self.groups).remove(name);
        self.groups_bytes -= removed.map_or(0, |group| name.len() + group.weight_bytes());
        true
    }

    pub(super) fn change_group<R>(
        &mut self,
        name: &[u8],
        change: impl FnOnce(&mut Group) -> R,
    ) -> Option<R> {
        let group = Arc::make_mut(Arc::make_mut(&mut self.groups).get_mut(name)?);
        let before = group.weight_bytes();
        let result = change(group);
        self.groups_bytes = self.groups_bytes + group.weight_bytes() - before;
        Some(result)
    }

    /// The number of entries ever added up to `id`, or `None` if it cannot be determined.
    pub(super) fn entries_until(&self, id: Id) -> Option<u64> {
        let len = self.len() as u64;
        match () {
            () if self.added == 0 => Some(0),
            () if len == 0 && id <= self.last || id == self.last => Some(self.added),
            () if id > self.last => None,
            // There are no deletions between the remaining entries.
            () if self.deleted == Id::MIN || self.deleted < self.first() => {
                match id.cmp(&self.first()) {
                    std::cmp::Ordering::Less => Some(self.added.saturating_sub(len)),
                    std::cmp::Ordering::Equal => Some(self.added.saturating_sub(len) + 1),
                    std::cmp::Ordering::Greater => None,
                }
            }
            () => None,
        }
    }

    /// Whether an entry at or after `id` may have been deleted.
    pub(super) fn has_gaps_from(&self, id: Id) -> bool {
        self.len() > 0 && self.deleted != Id::MIN && id <= self.deleted
    }

    /// The number of entries that a group has not read, or `None` if it cannot be determined.
    pub(super) fn lag(&self, group: &Group) -> Option<u64> {
        if self.added == 0 {
            return Some(0);
        }
        let read = group.entries_read.filter(|_| !self.has_gaps_from(group.last));
        read.or_else(|| self.entries_until(group.last)).map(|read| self.added.wrapping_sub(read))
    }
}

/// Turns the sections of snapshots into requests for any Redis server.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct Requests {
    /// The shared field name lists of the entries that follow.
    shapes: Entries,
    /// How many entries the stream has.
    len: u64,
    /// The consumers of the group whose deliveries follow.
    names: BTreeMap<u64, Vec<u8>>,
}

impl Requests {
    /// Passes the requests for one section to `send`. `wall_ahead_ms` converts log time to Unix
    /// time.
    pub(in super::super) fn section(
        &mut self,
        key: &[u8],
        arguments: &[&[u8]],
        wall_ahead_ms: i64,
        mut send: impl FnMut(&[&[u8]]),
    ) {
        match arguments {
            [b"shapes", ..] => {
                *self = Self::default();
                arguments[1..].iter().for_each(|shape| self.shapes.add_shape(shape));
            }
            [b"entries", entries @ ..] => {
                for element in entries {
                    let entry = self.shapes.read(element);
                    let id = entry.id.text();
                    let fields = entry.fields().flat_map(|(name, value)| [name, value]);
                    let call = [&b"XADD"[..], key, &id].into_iter().chain(fields);
                    send(&call.collect::<Vec<_>>());
                    self.len += 1;
                }
            }
            [b"state", last, deleted, added, ..] => {
                if self.len == 0 {
                    // This is the only way to create an empty stream without a group.
                    send(&[b"XADD", key, b"MAXLEN", b"0", b"0-1", b"", b""]);
                }
                send(&[b"XSETID", key, last, b"ENTRIESADDED", added, b"MAXDELETEDID", deleted]);
            }
            [b"group", name, last, read, ..] => {
                let read = if read.is_empty() { &b"-1"[..] } else { read };
                send(&[b"XGROUP", b"CREATE", key, name, last, b"ENTRIESREAD", read]);
                self.names.clear();
            }
            [b"consumers", group, consumers @ ..] => {
                for consumer in consumers.iter().map(|element| read_consumer(element)) {
                    send(&[b"XGROUP", b"CREATECONSUMER", key, group, consumer.name]);
                    self.names.insert(consumer.number, consumer.name.to_vec());
                }
            }
            [b"pending", group, pending @ ..] => {
                for pending in pending.iter().map(|element| read_pending(element)) {
                    let Some(name) = self.names.get(&pending.consumer) else { continue };
                    let time = pending.delivered_ms.saturating_add_signed(wall_ahead_ms);
                    let (id, time, count) =
                        (pending.id.text(), text(time), text(pending.deliveries));
                    let head: [&[u8]; 8] = [b"XCLAIM", key, group, name, b"0", &id, b"TIME", &time];
                    send(&[&head[..], &[b"RETRYCOUNT", &count, b"FORCE", b"JUSTID"]].concat());
                }
            }
            _ => {}
        }
    }
}
