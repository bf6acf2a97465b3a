//! Restoring streams, including pending entries that are no longer in the stream.
//!
//! An *orphan* is a pending entry that was trimmed or deleted from its stream. No command creates
//! one directly, so a stream is restored in this order:
//!
//! 1. its entries, merged with a placeholder for each orphan;
//! 2. its groups, consumers and pending entries;
//! 3. the removal of the placeholders;
//! 4. `XSETID`, which overwrites the counters that the placeholders changed.

use std::collections::BTreeSet;

use super::Sink;

/// The time and the sequence number of an entry.
type Id = (u64, u64);

pub(super) type Orphans = BTreeSet<Id>;

/// Finds the orphans of one key.
#[derive(Debug, Default)]
pub(super) struct StreamScan {
    /// In ascending order.
    entries: Vec<Id>,
    orphans: Orphans,
}

impl StreamScan {
    pub(super) fn read(&mut self, request: &[&[u8]]) {
        match request {
            [b"XADD", _, id, ..] => self.entries.extend(parse(id)),
            [b"XCLAIM", _, _, _, _, id, ..] => {
                // No entry can have the ID 0-0.
                let is_orphan = |id: &Id| *id > (0, 0) && self.entries.binary_search(id).is_err();
                self.orphans.extend(parse(id).filter(is_orphan));
            }
            _ => {}
        }
    }

    pub(super) fn finish(self) -> Orphans {
        self.orphans
    }
}

/// Rewrites the requests of one key. Those of other types pass unchanged.
#[derive(Clone, Debug, Default)]
pub(super) struct StreamRestore {
    /// The orphans that have no placeholder yet.
    orphans: Orphans,
    placeholders: Vec<Id>,
    first: Option<Id>,
    entries_len: u64,
    /// The arguments of `XSETID`: the last ID, the number of entries ever added, and the greatest
    /// deleted ID.
    state: Option<[Vec<u8>; 3]>,
}

impl StreamRestore {
    pub(super) fn new(orphans: Orphans) -> Self {
        Self { orphans, ..Self::default() }
    }

    pub(super) fn read<E>(&mut self, request: &[&[u8]], send: Sink<'_, E>) -> Result<(), E> {
        match *request {
            // Skip the request that creates an empty stream. The placeholders create the stream
            // instead, and their IDs may be as low as the ID in this request.
            [b"XADD", _, b"MAXLEN", ..] if !self.orphans.is_empty() => Ok(()),
            [b"XADD", key, id, ..] => {
                if let Some(id) = parse(id) {
                    self.add_placeholders(key, id, send)?;
                    self.first.get_or_insert(id);
                    self.entries_len += 1;
                }
                send(request)
            }
            [b"XSETID", key, last, b"ENTRIESADDED", added, b"MAXDELETEDID", deleted] => {
                self.state = Some([last, counter(added), deleted].map(<[u8]>::to_vec));
                self.add_placeholders(key, (u64::MAX, u64::MAX), send)
            }
            [b"XGROUP", b"CREATE", .., b"ENTRIESREAD", read] => {
                send(&[&request[..request.len() - 1], &[counter(read)]].concat())
            }
            [b"XCLAIM", .., b"RETRYCOUNT", count, force, ids] => {
                send(&[&request[..request.len() - 3], &[counter(count), force, ids]].concat())
            }
            _ => send(request),
        }
    }

    pub(super) fn finish<E>(self, key: &[u8], send: Sink<'_, E>) -> Result<(), E> {
        // Leading placeholders are trimmed: `XDEL` sets the greatest deleted ID, which Redis cannot
        // reset to 0-0.
        let is_leading = |id: &Id| self.first.is_none_or(|first| *id < first);
        let leading_len = self.placeholders.partition_point(is_leading);
        for &id in &self.placeholders[leading_len..] {
            send(&[b"XDEL", key, &text(id)])?;
        }
        if leading_len > 0 {
            send(&[b"XTRIM", key, b"MAXLEN", self.entries_len.to_string().as_bytes()])?;
        }

        let Some([last, added, deleted]) = &self.state else { return Ok(()) };
        // The last ID can be below the greatest deleted ID, but one `XSETID` cannot set both that
        // way.
        let greatest = if parse(deleted) > parse(last) { deleted } else { last };
        send(&[b"XSETID", key, greatest, b"ENTRIESADDED", added, b"MAXDELETEDID", deleted])?;
        if greatest == last { Ok(()) } else { send(&[b"XSETID", key, last]) }
    }

    /// Adds the placeholders of the orphans up to `last`.
    fn add_placeholders<E>(&mut self, key: &[u8], last: Id, send: Sink<'_, E>) -> Result<(), E> {
        while let Some(&id) = self.orphans.first().filter(|&&id| id <= last) {
            self.orphans.remove(&id);
            self.placeholders.push(id);
            send(&[b"XADD", key, &text(id), b"", b""])?;
        }
        Ok(())
    }
}

/// Clamps a counter to the maximum that commands accept. It may have been set to that maximum and
/// then incremented.
fn counter(text: &[u8]) -> &[u8] {
    let is_accepted = std::str::from_utf8(text).is_ok_and(|text| text.parse::<i64>().is_ok());
    if is_accepted { text } else { b"9223372036854775807" }
}

fn parse(text: &[u8]) -> Option<Id> {
    let (ms, number) = std::str::from_utf8(text).ok()?.split_once('-')?;
    Some((ms.parse().ok()?, number.parse().ok()?))
}

fn text((ms, number): Id) -> Vec<u8> {
    format!("{ms}-{number}").into_bytes()
}
