//! The write-ahead log of a replica, and its checkpoints.
//!
//! A checkpoint replaces the log when the log has more changes than the table has keys. The log
//! thus stays within about twice the size of the table, and checkpoints cost no more than logging.
//! `src/pages.rs` describes checkpoints that span several records.

use alloc::vec::Vec;

use transport::{Bytes, Context, Token};

use super::exchange::estimated_bytes;
use super::{EventualStore, KeyVersions, Purges, Record};
use crate::pages::Pages;

/// One page of the table's keys, ready to be written to a record.
#[derive(Default)]
struct Keys {
    written: Vec<KeyVersions>,
    learned: Vec<KeyVersions>,
    last: Option<Bytes>,
    has_more: bool,
}

impl EventualStore {
    /// Persists a change to the table. The first record of a log lists the members.
    pub(super) fn persist(&mut self, record: Record, count: usize, cx: &mut Context<'_, Self>) {
        if self.newest == Token::NONE {
            let keys = self.page(None);
            if self.fits_one_record(&keys) {
                return self.write_single_record(keys, cx);
            }
            cx.persist(self.closing());
        }

        self.changes = self.changes.saturating_add(count);
        self.newest = cx.persist(record);
    }

    /// Records that the CRDT store's cluster version 1 is in force.
    #[cfg(feature = "codec")]
    pub(super) fn upgrade(&mut self, cx: &mut Context<'_, Self>) {
        if self.newest == Token::NONE {
            self.write_single_record(self.page(None), cx);
        }
        self.is_upgraded = true;
        self.newest = cx.persist(Record::Changed(Vec::new()));
    }

    /// Logs the cluster version again just before a checkpoint, which has no field for it.
    fn repeat_upgrade(&self, cx: &mut Context<'_, Self>) {
        if self.is_upgraded {
            cx.persist(Record::Changed(Vec::new()));
        }
    }

    /// Begins a checkpoint when one is due, or continues it.
    pub(super) fn checkpoint(&mut self, cx: &mut Context<'_, Self>) {
        if self.pages.is_some() {
            while let Some(pages) = &self.pages
                && pages.is_due(self.durable, self.changes as u64)
            {
                let keys = self.page(Some(&pages.last));
                self.write_page(pages.first, keys, cx);
            }
            return;
        }

        let due = self.config.checkpoint_changes.max(self.table.len());
        if self.changes < due {
            return;
        }

        let keys = self.page(None);
        if self.fits_one_record(&keys) {
            return self.write_single_record(keys, cx);
        }
        self.changes = 0;
        self.write_page(cx.last_token().next(), keys, cx);
    }

    /// Whether a single `Record::Checkpoint` can hold the whole replica.
    fn fits_one_record(&self, keys: &Keys) -> bool {
        !keys.has_more && self.purges == Purges::default() && !self.is_disk_lost
    }

    fn write_single_record(&mut self, keys: Keys, cx: &mut Context<'_, Self>) {
        self.changes = 0;
        let record = Record::Checkpoint {
            members: self.config.members().to_vec(),
            written: keys.written,
            learned: keys.learned,
        };

        let keep_from = cx.last_token().next();
        self.repeat_upgrade(cx);
        self.newest = cx.checkpoint(record, keep_from);
    }

    fn write_page(&mut self, first: Token, keys: Keys, cx: &mut Context<'_, Self>) {
        let Keys { written, learned, .. } = keys;
        let before = self.pages.as_ref().map_or(0, |pages| pages.size);
        let size = before.saturating_add((written.len() + learned.len()) as u64);

        let newest = cx.persist(Record::Page { written, learned });
        self.pages = match keys.last {
            Some(last) if keys.has_more => Some(Pages { first, newest, last, size }),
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
