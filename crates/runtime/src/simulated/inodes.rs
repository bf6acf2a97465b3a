//! The files and directories of a simulated disk, each with its cached state, its durable state and
//! its unsynced changes.

use std::collections::BTreeMap;

/// A part of the disk that reaches the medium independently of the others.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Unsynced {
    /// The sector with this number, in any file.
    Sector(#[cfg_attr(not(test), expect(dead_code, reason = "tests tear at an offset"))] usize),
    /// The length of a file.
    Length,
    /// One creation, rename or deletion.
    Name,
}

/// Given a part and its number of unsynced changes, returns how many of them survive a power loss.
/// A `Name` always has one change.
pub(super) type Survivors<'a> = &'a mut dyn FnMut(Unsynced, usize) -> usize;

#[derive(Clone, Default)]
pub(super) struct File {
    pub(super) cached: Vec<u8>,
    durable: Vec<u8>,
    changes: Vec<Change>,
    /// The number of leading changes that a failed fsync marked as clean. No later fsync writes
    /// them.
    abandoned: usize,
}

#[derive(Clone)]
pub(super) enum Change {
    Write {
        offset: usize,
        bytes: Vec<u8>,
    },
    Resize(usize),
    /// New content, which persists as a whole or not at all.
    Replace(Vec<u8>),
}

impl File {
    pub(super) fn durable(bytes: Vec<u8>) -> Self {
        Self { cached: bytes.clone(), durable: bytes, ..Self::default() }
    }

    pub(super) fn change(&mut self, change: Change) {
        change.apply(&mut self.cached);
        self.changes.push(change);
    }

    pub(super) fn sync(&mut self) {
        for change in self.changes.drain(..).skip(self.abandoned) {
            change.apply(&mut self.durable);
        }
        self.durable.resize(self.cached.len(), 0);
        self.abandoned = 0;
    }

    pub(super) const fn fail_sync(&mut self) {
        self.abandoned = self.changes.len();
    }

    pub(super) fn lose_power(&mut self, sector_bytes: usize, survivors: Survivors<'_>) {
        if self.changes.is_empty() && self.cached == self.durable {
            return;
        }

        let count = self.changes.len();
        let length_changes = survivors(Unsynced::Length, count);
        let mut sector_changes = BTreeMap::new();
        let mut content = std::mem::take(&mut self.durable);
        let mut len = content.len();

        for (number, change) in self.changes.iter().enumerate() {
            let has_length = number < length_changes;
            let Change::Write { offset, bytes } = change else {
                if has_length {
                    change.apply(&mut content);
                    len = content.len();
                }
                continue;
            };

            let end = offset + bytes.len();
            if has_length {
                len = len.max(end);
            }
            for sector in offset / sector_bytes..end.div_ceil(sector_bytes) {
                let received = sector_changes.entry(sector);
                if number < *received.or_insert_with(|| survivors(Unsynced::Sector(sector), count))
                {
                    let from = (sector * sector_bytes).max(*offset);
                    let to = ((sector + 1) * sector_bytes).min(end);
                    write(&mut content, from, &bytes[from - offset..to - offset]);
                }
            }
        }

        content.resize(len, 0);
        *self = Self::durable(content);
    }
}

impl Change {
    fn apply(&self, content: &mut Vec<u8>) {
        match self {
            Self::Write { offset, bytes } => write(content, *offset, bytes),
            Self::Resize(len) => content.resize(*len, 0),
            Self::Replace(bytes) => content.clone_from(bytes),
        }
    }
}

fn write(content: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    let end = offset + bytes.len();
    content.resize(content.len().max(end), 0);
    content[offset..end].copy_from_slice(bytes);
}

/// The inode number of a file or directory.
pub(super) type Inode = u64;

type Names = BTreeMap<String, Inode>;

#[derive(Clone, Default)]
pub(super) struct Directory {
    pub(super) cached: Names,
    durable: Names,
    pub(super) changes: Vec<Rename>,
}

/// An atomic change of a name. A creation has no source, and a deletion no target.
#[derive(Clone)]
pub(super) struct Rename {
    pub(super) inode: Inode,
    pub(super) source: Option<String>,
    pub(super) target: Option<String>,
}

impl Directory {
    pub(super) fn change(&mut self, rename: Rename) {
        rename.apply(&mut self.cached);
        self.changes.push(rename);
    }

    pub(super) fn sync(&mut self) {
        self.durable.clone_from(&self.cached);
        self.changes.clear();
    }

    pub(super) fn lose_power(&mut self, survivors: Survivors<'_>) {
        for rename in self.changes.drain(..) {
            if survivors(Unsynced::Name, 1) > 0 {
                rename.apply(&mut self.durable);
            }
        }
        self.cached.clone_from(&self.durable);
    }

    /// The inodes that have a name here, or may have one after a power loss.
    pub(super) fn inodes(&self) -> impl Iterator<Item = Inode> {
        self.durable.values().copied().chain(self.changes.iter().map(|rename| rename.inode))
    }
}

impl Rename {
    /// Applies the rename. Earlier changes may have been lost, so the inode can have any name or
    /// none.
    fn apply(&self, names: &mut Names) {
        if self.source.is_some() {
            names.retain(|_, inode| *inode != self.inode);
        }
        names.extend(self.target.clone().map(|target| (target, self.inode)));
    }
}
