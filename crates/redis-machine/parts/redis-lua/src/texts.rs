//! String storage and interning for the heap.
//!
//! A long result of `..` is a prefix of a buffer that grows in place, so `s = s .. x` costs time
//! and memory only for `x`. Strings are interned only when they become table keys. The first
//! interned copy is the *atom*, which represents all equal strings.

use std::ops::Deref;
use std::rc::Rc;

use foldhash::HashMap;

use super::heap::Id;
use super::meter::Meter;

/// The memory overhead of a string, and of an entry in the intern table.
const TEXT_BYTES: usize = 56;
const ATOM_BYTES: usize = 48;

/// Above this many atoms, lookups miss the CPU cache.
const CACHED_ATOMS: usize = 1 << 14;

const NO_ATOM: Id = Id::MAX;

#[derive(Debug, Default)]
pub(super) struct Texts {
    slots: Vec<Slot>,
    buffers: Vec<Rc<Vec<u8>>>,
    atoms: HashMap<Rc<[u8]>, Id>,
    /// The number of slots and buffers when the heap was sealed. Sealed buffers never grow.
    sealed: (usize, usize),
    /// The strings interned since the heap was sealed.
    interned: Vec<Id>,
}

#[derive(Debug)]
struct Slot {
    stored: Stored,
    atom: Id,
}

#[derive(Debug)]
enum Stored {
    Whole(Rc<[u8]>),
    Prefix { buffer: u32, len: u32 },
}

/// A handle to a string's bytes that stays valid while the heap changes.
#[derive(Clone, Debug)]
pub enum Text {
    /// A string with its own allocation.
    Whole(Rc<[u8]>),
    /// The first bytes of a growing buffer.
    Prefix(Rc<Vec<u8>>, usize),
}

impl Deref for Text {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Self::Whole(bytes) => bytes,
            Self::Prefix(buffer, len) => &buffer[..*len],
        }
    }
}

impl From<&[u8]> for Text {
    fn from(bytes: &[u8]) -> Self {
        Self::Whole(bytes.into())
    }
}

impl Texts {
    pub(super) fn add(&mut self, bytes: &[u8], meter: &mut Meter) -> Id {
        meter.allocate(bytes.len());
        self.push(Stored::Whole(bytes.into()), meter)
    }

    /// Concatenates a string and `tail`, charging before it copies. Returns `None` if a limit is
    /// exceeded.
    pub(super) fn append(&mut self, head: Id, tail: &[u8], meter: &mut Meter) -> Option<Id> {
        let head_len = self.bytes(head).len();
        // The memory limit keeps lengths below `u32::MAX`.
        let len = u32::try_from(head_len + tail.len()).ok()?;

        if let Stored::Prefix { buffer, .. } = self.slots[head as usize].stored
            && buffer as usize >= self.sealed.1
            && let Some(bytes) = Rc::get_mut(&mut self.buffers[buffer as usize])
            && bytes.len() == head_len
        {
            // The buffer doubles when it is full.
            meter.allocate(2 * tail.len());
            meter.check().ok()?;
            bytes.extend_from_slice(tail);
            return Some(self.push(Stored::Prefix { buffer, len }, meter));
        }

        meter.surcharge(head_len / super::STEP_BYTES);
        meter.allocate(TEXT_BYTES + len as usize);
        meter.check().ok()?;
        self.buffers.push(Rc::new([self.bytes(head), tail].concat()));
        Some(self.push(Stored::Prefix { buffer: self.buffers.len() as u32 - 1, len }, meter))
    }

    fn push(&mut self, stored: Stored, meter: &mut Meter) -> Id {
        meter.allocate(TEXT_BYTES);
        self.slots.push(Slot { stored, atom: NO_ATOM });
        (self.slots.len() - 1) as Id
    }

    /// The atom of a string.
    #[inline]
    pub(super) fn atom(&mut self, id: Id, meter: &mut Meter) -> Id {
        match self.slots[id as usize].atom {
            NO_ATOM => self.intern(id, meter),
            atom => atom,
        }
    }

    fn intern(&mut self, id: Id, meter: &mut Meter) -> Id {
        let bytes = self.bytes(id);
        let search = if self.atoms.len() > CACHED_ATOMS { 10 } else { 1 };
        meter.surcharge(search + bytes.len() / super::STEP_BYTES);
        let atom = self.find(bytes).unwrap_or(id);
        if atom == id {
            meter.allocate(ATOM_BYTES);
            let key = match &self.slots[id as usize].stored {
                Stored::Whole(bytes) => Rc::clone(bytes),
                Stored::Prefix { .. } => {
                    meter.allocate(bytes.len());
                    bytes.into()
                }
            };
            self.atoms.insert(key, id);
        }
        self.slots[id as usize].atom = atom;
        self.interned.push(id);
        atom
    }

    /// Records the state that [`Self::reset`] restores.
    pub(super) fn seal(&mut self) {
        self.sealed = (self.slots.len(), self.buffers.len());
        self.interned.clear();
    }

    pub(super) fn reset(&mut self) {
        while let Some(id) = self.interned.pop() {
            if std::mem::replace(&mut self.slots[id as usize].atom, NO_ATOM) == id {
                let bytes = self.shared(id);
                self.atoms.remove(&*bytes);
            }
        }
        self.slots.truncate(self.sealed.0);
        self.buffers.truncate(self.sealed.1);
    }

    /// The atom with these bytes, if there is one.
    pub(super) fn find(&self, bytes: &[u8]) -> Option<Id> {
        self.atoms.get(bytes).copied()
    }

    pub(super) fn bytes(&self, id: Id) -> &[u8] {
        match &self.slots[id as usize].stored {
            Stored::Whole(bytes) => bytes,
            Stored::Prefix { buffer, len } => &self.buffers[*buffer as usize][..*len as usize],
        }
    }

    pub(super) fn shared(&self, id: Id) -> Text {
        match &self.slots[id as usize].stored {
            Stored::Whole(bytes) => Text::Whole(Rc::clone(bytes)),
            Stored::Prefix { buffer, len } => {
                Text::Prefix(Rc::clone(&self.buffers[*buffer as usize]), *len as usize)
            }
        }
    }
}
