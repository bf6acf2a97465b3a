//! Pages: the versions that one repair message carries.

use alloc::vec;
use alloc::vec::Vec;

use super::{Config, KeyVersions};

/// The keys of one message. Unless it has only one key, it is within `page_keys_max` and
/// `page_bytes_max`.
#[derive(Debug, Default)]
pub(super) struct Page {
    items: Vec<KeyVersions>,
    /// The sum of the [`estimated_bytes`] of `items`.
    bytes: usize,
}

impl Page {
    /// A page that begins with `item`, however large that is.
    pub(super) fn of(item: KeyVersions) -> Self {
        Self { bytes: estimated_bytes(&item), items: vec![item] }
    }

    /// Appends `item`, or returns it when the page is full. The first item always fits, because a
    /// key is never split.
    #[expect(clippy::result_large_err, reason = "the item is returned")]
    pub(super) fn push(&mut self, item: KeyVersions, config: &Config) -> Result<(), KeyVersions> {
        let bytes = self.bytes.saturating_add(estimated_bytes(&item));
        let is_full = self.items.len() >= config.page_keys_max || bytes > config.page_bytes_max;
        if is_full && !self.items.is_empty() {
            return Err(item);
        }

        self.bytes = bytes;
        self.items.push(item);
        Ok(())
    }

    /// The estimated size of the page.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn into_items(self) -> Vec<KeyVersions> {
        self.items
    }
}

/// An estimate of the encoded size of a key and its versions, for the limits of a page. It is not
/// an upper bound: `Config::frame_bytes_max` allows for twice as much.
pub(super) fn estimated_bytes(KeyVersions { key, versions }: &KeyVersions) -> usize {
    const COUNTER_BYTES: usize = 8;
    const DOT_BYTES: usize = 16;

    let clock_bytes = versions.context().slots().saturating_mul(COUNTER_BYTES);
    let sibling_bytes = versions.values().map(|value| value.len().saturating_add(DOT_BYTES));
    sibling_bytes.fold(key.len().saturating_add(clock_bytes), usize::saturating_add)
}
