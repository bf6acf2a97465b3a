//! The write-ahead log of a replica, and its checkpoints.
//!
//! The log is measured in bytes, and `src/pages.rs` decides when a checkpoint replaces it. With
//! `checkpoint_changes` it is measured in keys instead, and replaced when it has that many changes,
//! and at least as many as the table has keys.

use alloc::vec::Vec;

use transport::{Bytes, Context, Token};

use super::page::estimated_bytes;
use super::{Config, EventualStore, KeyVersions, Purges, Record, Versions};
use crate::pages::{LogSize, Pages};

/// The approximate size of a change besides its keys and versions.
const OVERHEAD_BYTES: usize = 24;

/// One page of the table's keys, ready to be written to a record.
#[derive(Default)]
struct Keys {
    written: Vec<KeyVersions>,
    learned: Vec<KeyVersions>,
    last: Option<Bytes>,
    has_more: bool,
}

/// The typical size of a key and its versions in the log, where a small counter takes one byte.
pub(super) fn entry_bytes(key: &[u8], versions: &Versions) -> usize {
    /// A few small integers: the lengths of an entry, or the dot and the length of a value.
    const HEADER_BYTES: usize = 4;
    let counter_bytes = |counter: &u64| 1 + counter.checked_ilog2().unwrap_or(0) as usize / 7;

    let clock: usize = versions.context().as_slice().iter().map(counter_bytes).sum();
    let values: usize = versions.values().map(|value| HEADER_BYTES + value.len()).sum();
    HEADER_BYTES + key.len() + clock + values
}

impl Config {
    /// Adds a record to the size of a log.
    pub(super) fn measure(&self, record: &Record, log: &mut LogSize) {
        let size = |keys: usize, bytes: usize| match self.checkpoint_changes {
            Some(_) => keys as u64,
            None => bytes as u64,
        };
        let change = |keys: usize, bytes: usize| size(keys.max(1), bytes + OVERHEAD_BYTES);
        let item_bytes = |item: &KeyVersions| entry_bytes(&item.key, &item.versions);
        let bytes = |items: &[KeyVersions]| items.iter().map(item_bytes).sum::<usize>();

        match record {
            Record::Written(item) => log.add_change(change(1, item_bytes(item))),
            Record::Changed(items) => log.add_change(change(items.len(), bytes(items))),
            Record::Purged { keys, .. } => {
                log.add_change(change(keys.len(), keys.iter().map(|key| key.len()).sum()));
            }
            Record::DiskLost => log.add_change(change(1, 0)),
            Record::Checkpoint { written, learned, .. } | Record::Page { written, learned } => {
                log.add_page(size(written.len() + learned.len(), bytes(written) + bytes(learned)));
            }
            Record::Closing { .. } => {}
        }
    }
}

impl EventualStore {
    /// Persists a change to the table. The first record of a log lists the members.
    pub(super) fn persist(&mut self, record: Record, cx: &mut Context<'_, Self>) {
        if self.newest == Token::NONE {
            let keys = self.page(None);
            if self.fits_one_record(&keys) {
                return self.write_single_record(keys, cx);
            }
            cx.persist(self.closing());
        }

        self.config.measure(&record, &mut self.log);
        self.newest = cx.persist(record);
    }

    /// Records that the CRDT store's cluster version 1 is in force.
    #[cfg(feature = "codec")]
    pub(super) fn upgrade(&mut self, cx: &mut Context<'_, Self>) {
        if self.newest == Token::NONE {
            self.write_single_record(self.page(None), cx);
        }
        self.is_upgraded = true;
        self.newest = cx.persist(Record::UPGRADE);
    }

    /// Logs the cluster version again just before a checkpoint, which has no field for it.
    fn repeat_upgrade(&self, cx: &mut Context<'_, Self>) {
        if self.is_upgraded {
            cx.persist(Record::UPGRADE);
        }
    }

    /// Begins a checkpoint when one is due, or continues it.
    pub(super) fn checkpoint(&mut self, cx: &mut Context<'_, Self>) {
        if self.pages.is_some() {
            while let Some(pages) = &self.pages
                && pages.is_due(self.durable, self.log)
            {
                let keys = self.page(Some(&pages.last));
                self.write_page(pages.first, keys, cx);
            }
            return;
        }

        let state_bytes = self.table.estimated_bytes() as u64;
        let is_due = match self.config.checkpoint_changes {
            Some(changes) => self.log.changes >= changes.max(self.table.len()) as u64,
            None => self.log.exceeds(state_bytes.max(self.config.checkpoint_bytes_min)),
        };
        if !is_due {
            return;
        }

        let keys = self.page(None);
        if self.fits_one_record(&keys) {
            return self.write_single_record(keys, cx);
        }
        self.log = LogSize::default();
        self.write_page(cx.last_token().next(), keys, cx);
    }

    /// Whether a single `Record::Checkpoint` can hold the whole replica.
    fn fits_one_record(&self, keys: &Keys) -> bool {
        !keys.has_more && self.purges == Purges::default() && !self.is_disk_lost
    }

    fn write_single_record(&mut self, keys: Keys, cx: &mut Context<'_, Self>) {
        self.log = LogSize::default();
        let record = Record::Checkpoint {
            members: self.config.members().to_vec(),
            written: keys.written,
            learned: keys.learned,
        };
        self.config.measure(&record, &mut self.log);

        let keep_from = cx.last_token().next();
        self.repeat_upgrade(cx);
        self.newest = cx.checkpoint(record, keep_from);
    }

    fn write_page(&mut self, first: Token, keys: Keys, cx: &mut Context<'_, Self>) {
        let page = Record::Page { written: keys.written, learned: keys.learned };
        self.config.measure(&page, &mut self.log);

        let newest = cx.persist(page);
        self.pages = match keys.last {
            Some(last) if keys.has_more => Some(Pages { first, newest, last }),
            _ => {
                self.repeat_upgrade(cx);
                cx.checkpoint(self.closing(), first);
                None
            }
        };
    }

    fn closing(&self) -> Record {
        Record::Closing {
            members: self.config.members().to_vec(),
            purges: self.purges,
            is_disk_lost: self.is_disk_lost,
        }
    }

    /// One page of the keys after `last`.
    fn page(&self, last: Option<&Bytes>) -> Keys {
        let (mut keys, mut bytes) = (Keys::default(), 0_usize);
        for (item, is_written) in self.table.after(last) {
            bytes = bytes.saturating_add(estimated_bytes(&item));
            if bytes > self.config.page_bytes_max && keys.last.is_some() {
                keys.has_more = true;
                break;
            }

            keys.last = Some(item.key.clone());
            if is_written {
                keys.written.push(item);
            } else {
                keys.learned.push(item);
            }
        }
        keys
    }
}
