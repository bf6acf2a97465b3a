//! The entries of a stream.
//!
//! An element of the packed sequence is the id, a byte, and the values. The byte says whether a block begins here, and the number of the
//! entry's shape: the names of its fields, which most entries share. Number 0: the names stand before the values.
//!
//! Blocks have up to 100 entries, as in Redis: `MAXLEN ~` and `MINID ~` remove whole ones.

use std::sync::Arc;

use super::id::Id;
use crate::packed::Packed;
use crate::varint::{read_number, write_number};

pub const BLOCK_LEN: usize = 100;
const BLOCK_BYTES: u64 = 4_096;

/// A stream remembers so many shapes, of so many bytes each.
const SHAPES_MAX: usize = 32;
const SHAPE_BYTES_MAX: usize = 512;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Entries {
    packed: Packed,
    shapes: Arc<Vec<Box<[u8]>>>,
    shapes_bytes: usize,
    /// The last block, with the entries that it has lost.
    pub block_len: u64,
    pub block_bytes: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    pub id: Id,
    names: &'a [u8],
    values: &'a [u8],
}

impl<'a> Entry<'a> {
    /// The names of its fields, and their values.
    pub fn fields(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        texts(self.names).zip(texts(self.values))
    }

    pub fn has_names_of(self, other: Self) -> bool {
        self.names == other.names
    }
}

fn texts(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let len = read_number(&mut bytes)?;
        let (text, rest) = bytes.split_at_checked(len)?;
        bytes = rest;
        Some(text)
    })
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_number(text.len(), out);
    out.extend_from_slice(text);
}

/// The place of the byte behind the id.
fn byte_at(element: &[u8]) -> usize {
    let mut rest = element;
    Id::read(&mut rest);
    element.len() - rest.len()
}

impl Entries {
    #[inline]
    pub const fn len(&self) -> usize {
        self.packed.len()
    }

    #[inline]
    pub const fn bytes(&self) -> usize {
        self.packed.bytes()
    }

    #[inline]
    pub const fn weight_bytes(&self) -> usize {
        self.packed.weight_bytes() + self.shapes_bytes
    }

    /// Appends an entry, whose id is greater than all others, with its names and values in turn.
    pub fn push(&mut self, id: Id, fields: &[&[u8]]) {
        let (mut names, mut values) = (Vec::new(), Vec::new());
        for field in fields.chunks_exact(2) {
            write_text(field[0], &mut names);
            write_text(field[1], &mut values);
        }
        let mut element = id.bytes();
        let shape = self.shape(&names);
        element.push(shape << 1);
        let byte = element.len() - 1;
        if shape == 0 {
            write_text(&names, &mut element);
        }
        element.extend_from_slice(&values);
        let size = element.len() as u64;
        if self.block_len == 0
            || self.block_len >= BLOCK_LEN as u64
            || self.block_bytes + size > BLOCK_BYTES
        {
            element[byte] |= 1;
            (self.block_len, self.block_bytes) = (0, 0);
        }
        self.block_len += 1;
        self.block_bytes += size;
        self.packed.push(&element);
    }

    /// The next entry begins a block.
    pub const fn begin_block(&mut self) {
        self.block_len = 0;
    }

    /// The number of a shape, from 1 on.
    fn shape(&mut self, names: &[u8]) -> u8 {
        let known = self.shapes.iter().position(|shape| **shape == *names);
        match known {
            Some(at) => at as u8 + 1,
            None if self.shapes.len() < SHAPES_MAX && names.len() <= SHAPE_BYTES_MAX => {
                self.add_shape(names);
                self.shapes.len() as u8
            }
            None => 0,
        }
    }

    pub fn add_shape(&mut self, names: &[u8]) {
        Arc::make_mut(&mut self.shapes).push(names.into());
        self.shapes_bytes += size_of::<Box<[u8]>>() + names.len();
    }

    pub fn shapes(&self) -> impl Iterator<Item = &[u8]> {
        self.shapes.iter().map(|shape| &**shape)
    }

    /// An entry as it is stored here.
    pub fn read<'a>(&'a self, element: &'a [u8]) -> Entry<'a> {
        let mut rest = element;
        let id = Id::read(&mut rest);
        let (&byte, mut rest) = rest.split_first().unwrap_or((&0, &[]));
        let names = match (byte >> 1).checked_sub(1) {
            Some(shape) => self.shapes.get(usize::from(shape)).map_or(&[][..], |shape| shape),
            None => {
                let len = read_number(&mut rest).unwrap_or_default();
                let (names, values) = rest.split_at_checked(len).unwrap_or_default();
                rest = values;
                names
            }
        };
        Entry { id, names, values: rest }
    }

    /// Entries as they are stored, from a place on, until they have so many bytes: at least one of them.
    pub fn part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        self.packed.part(first, bytes_max)
    }

    /// Appends an entry that [`part`](Self::part) gave.
    pub fn load(&mut self, element: &[u8]) {
        self.packed.push(element);
    }

    /// How many entries have a smaller id.
    pub fn place(&self, id: Id) -> usize {
        self.packed.search(&id.bytes()).0
    }

    pub fn get(&self, id: Id) -> Option<Entry<'_>> {
        let element = self.packed.search(&id.bytes()).1?;
        Some(self.read(element)).filter(|entry| entry.id == id)
    }

    pub fn at(&self, place: usize) -> Option<Entry<'_>> {
        self.packed.get(place).map(|element| self.read(element))
    }

    pub fn last(&self) -> Option<Entry<'_>> {
        self.at(self.len().checked_sub(1)?)
    }

    pub fn iter_from(&self, place: usize) -> impl Iterator<Item = Entry<'_>> {
        self.packed.iter_from(place).map(|element| self.read(element))
    }

    /// The entries before a place, the last one first.
    pub fn iter_back(&self, end: usize) -> impl Iterator<Item = Entry<'_>> {
        self.packed.iter_back(end).map(|element| self.read(element))
    }

    /// All entries, and whether a block begins with them.
    pub fn in_blocks(&self) -> impl Iterator<Item = (bool, Entry<'_>)> {
        self.packed.iter().map(|element| (begins_block(element), self.read(element)))
    }

    /// How many blocks there are.
    pub fn blocks(&self) -> usize {
        self.packed.iter().filter(|element| begins_block(element)).count()
    }

    /// The length of the first block.
    pub fn first_block(&self) -> usize {
        let rest = self.packed.iter_from(1).position(begins_block);
        rest.map_or(self.len(), |rest| rest + 1)
    }

    /// Removes an entry, and returns whether it was there.
    pub fn remove(&mut self, id: Id) -> bool {
        let place = self.place(id);
        let Some(element) = self.packed.get(place) else { return false };
        if self.read(element).id != id {
            return false;
        }
        let begins = begins_block(element);
        self.packed.remove(place);
        self.mend(place, begins);
        true
    }

    /// Removes the first entries.
    pub fn remove_first(&mut self, count: usize) {
        if count > 0 {
            self.packed.remove_range(0, count);
            self.mend(0, true);
        }
    }

    /// After a removal: a block whose first entry has left begins with the next one.
    fn mend(&mut self, place: usize, begins: bool) {
        if self.len() == 0 {
            *self = Self::default();
        } else if begins {
            match self.packed.get(place) {
                Some(next) if begins_block(next) => {}
                Some(next) => {
                    let mut next = next.to_vec();
                    let byte = byte_at(&next);
                    next[byte] |= 1;
                    self.packed.replace(place, &next);
                }
                None => (self.block_len, self.block_bytes) = (0, 0),
            }
        }
    }
}

fn begins_block(element: &[u8]) -> bool {
    element.get(byte_at(element)).is_some_and(|byte| byte & 1 == 1)
}
