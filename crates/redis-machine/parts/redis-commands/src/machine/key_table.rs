//! The hash table of the keyspace: a fixed number of buckets, allocated in pages.
//!
//! A page is allocated on the first insertion into one of its buckets. A table with few keys is
//! therefore cheap to create, clone, compare and scan.

use std::ops::{Index, IndexMut};

use super::buckets::Bucket;

/// `SCAN` returns whole buckets, and its cursor is the number of the next one.
pub(super) const BUCKETS: usize = 1 << 14;

/// The number of buckets per page.
const PAGE: usize = 32;

const PAGES: usize = BUCKETS / PAGE;

type Page = [Bucket; PAGE];

#[derive(Clone, Debug)]
pub(super) struct KeyTable {
    pages: Box<[Option<Box<Page>>; PAGES]>,
}

impl KeyTable {
    /// Iterates over the non-empty buckets and their numbers, starting at `first`.
    pub(super) fn occupied(&self, first: usize) -> impl Iterator<Item = (usize, &Bucket)> {
        let pages = self.pages.iter().enumerate().skip(first / PAGE);
        let pages = pages.filter_map(|(number, page)| Some((number, page.as_deref()?)));
        let buckets = pages.flat_map(|(number, page)| (number * PAGE..).zip(page));
        buckets.filter(move |(number, bucket)| *number >= first && !bucket.is_empty())
    }
}

impl Default for KeyTable {
    fn default() -> Self {
        Self { pages: Box::new([const { None }; PAGES]) }
    }
}

/// An absent page equals a page whose keys have all been removed.
impl PartialEq for KeyTable {
    fn eq(&self, other: &Self) -> bool {
        self.pages.iter().zip(other.pages.iter()).all(|pages| match pages {
            (None, None) => true,
            (Some(own), Some(other)) => own == other,
            (Some(page), None) | (None, Some(page)) => page.iter().all(Bucket::is_empty),
        })
    }
}

impl Index<usize> for KeyTable {
    type Output = Bucket;

    #[inline]
    fn index(&self, number: usize) -> &Bucket {
        static EMPTY: Bucket = Bucket::EMPTY;
        self.pages[number / PAGE].as_ref().map_or(&EMPTY, |page| &page[number % PAGE])
    }
}

impl IndexMut<usize> for KeyTable {
    #[inline]
    fn index_mut(&mut self, number: usize) -> &mut Bucket {
        &mut self.pages[number / PAGE].get_or_insert_default()[number % PAGE]
    }
}

#[cfg(test)]
mod tests {
    use transport::Bytes;

    use super::super::buckets::Entry;
    use super::*;

    fn table_with(numbers: &[usize]) -> KeyTable {
        let mut table = KeyTable::default();
        for &number in numbers {
            table[number].insert(Entry::text(&Bytes::default(), b"key", b"value"));
        }
        table
    }

    #[test]
    fn iteration_starts_at_any_bucket() {
        let numbers = [0, PAGE - 1, PAGE, 5 * PAGE + 3, BUCKETS - 1];
        let table = table_with(&numbers);
        for first in [0, 1, PAGE - 1, PAGE, PAGE + 1, BUCKETS - 1, BUCKETS, usize::MAX] {
            let found: Vec<usize> = table.occupied(first).map(|(number, _)| number).collect();
            let expected: Vec<usize> = numbers.into_iter().filter(|&it| it >= first).collect();
            assert_eq!(found, expected, "from bucket {first}");
        }
    }

    #[test]
    fn equality_ignores_which_pages_exist() {
        let mut table = table_with(&[7]);
        assert_ne!(table, KeyTable::default());
        assert_ne!(KeyTable::default(), table);
        assert_ne!(table, table_with(&[8]));

        table[7].remove(b"key");
        assert_eq!(table, KeyTable::default());
    }
}
