//! Visibility checks, for the rows of the table in [the parent module](super). Each method checks
//! that no read misses a writer that must be visible to it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};

use consistency_history::table::Table as _;

use super::{
    order::{INITIAL, Order},
    reads::Read,
};
use crate::Error;

/// The prefix of the order that a transaction must see. Each variant includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Snapshot {
    /// Up to the last transaction that it reads from, or follows in its session.
    Prefix,
    /// Also the earlier writers of the keys that it writes.
    Isolated,
    /// Also the transactions that had returned before its call.
    Fresh,
    /// All earlier transactions.
    Latest,
}

pub(super) struct Visibility<'a> {
    pub(super) order: &'a Order<'a>,
    /// Sorted by reader, and then in program order.
    pub(super) reads: &'a [Read],
}

impl Visibility<'_> {
    /// Monotonic atomic view: a read sees the transactions that its reader has read from before.
    pub(super) fn sees_earlier_sources(&self) -> Result<(), Error> {
        for reads in self.by_reader() {
            let mut visible = VisibleWriters::new(self.order, reads);
            for read in reads {
                self.require(read, visible.latest(read.key)?)?;
                visible.add(read.source)?;
            }
        }
        Ok(())
    }

    /// Read atomic: a transaction sees all writes of every transaction that it reads from.
    pub(super) fn sees_all_sources(&self) -> Result<(), Error> {
        for reads in self.by_reader() {
            let mut visible = VisibleWriters::new(self.order, reads);
            for read in reads {
                visible.add(read.source)?;
            }
            for read in reads {
                self.require(read, visible.latest(read.key)?)?;
            }
        }
        Ok(())
    }

    /// Read atomic: a read sees the earlier transactions of its session.
    pub(super) fn sees_own_session(&self) -> Result<(), Error> {
        // By session and key.
        let mut last_writers: BTreeMap<(u32, u32), usize> = BTreeMap::new();
        for (position, commit) in self.order.iter().filter(|(_, commit)| commit.is_committed()) {
            let session = commit.header.session;
            for read in self.reads_of(position) {
                if let Some(writer) = last_writers.get(&(session, read.key)) {
                    self.require(read, *writer)?;
                }
            }
            last_writers.extend(commit.written_keys().map(|key| ((session, key), position)));
        }
        Ok(())
    }

    /// Causal: a read sees the causal past of its reader.
    ///
    /// A *chain* is a session, or one indeterminate transaction. A causal past contains a
    /// prefix of each chain. The chains are taken one at a time, so that the memory is linear.
    pub(super) fn sees_causal_past(&self, sessions_count: usize) -> Result<(), Error> {
        let mut chains_count = sessions_count;
        let mut chain_of = Vec::with_capacity(self.order.positions_count());
        // Key, chain and position of each write.
        let mut writes = Vec::new();
        for (position, commit) in self.order.iter() {
            let mut chain = commit.header.session as usize;
            if !commit.is_committed() {
                chain = chains_count;
                chains_count += 1;
            }
            chain_of.push(chain);
            writes.extend(commit.written_keys().map(|key| (key, chain, position)));
        }
        writes.sort_unstable();
        let next_writers = self.reads.iter().map(|read| self.next_writer(read));
        let next_writers = next_writers.collect::<Result<Vec<_>, Error>>()?;

        // For each position, the last transaction of the chain in its causal past, including
        // itself.
        let mut known = vec![INITIAL; self.order.positions_count()];
        // For each list and element, the maximum of `known` over the writers up to that element.
        let has_lists = self.reads.iter().any(|read| read.elements > 0);
        let mut lists = vec![Vec::new(); if has_lists { self.order.keys.len() } else { 0 }];

        for chain in 0..chains_count {
            lists.iter_mut().for_each(Vec::clear);
            let mut end = 0;
            let mut chain_end = INITIAL;
            for ((position, commit), own_chain) in self.order.iter().zip(&chain_of) {
                let start = end;
                let mut past = *known.at(commit.previous)?;
                while let Some(read) = self.reads.get(end).filter(|read| read.reader == position) {
                    past = past.max(*known.at(read.source)?);
                    // A list adds nothing beyond its last writer, or beyond the chain so far.
                    if past < chain_end && past < read.source && read.elements > 0 {
                        let maxima = lists.at_mut(read.key as usize)?;
                        past = past.max(self.past_of_list(read, &known, maxima)?);
                    }
                    end += 1;
                }

                for index in start..end {
                    // Fast path: usually no chain has a newer writer at or before `past`.
                    if next_writers.at(index)?.is_none_or(|next| next > past) {
                        continue;
                    }
                    let read = self.reads.at(index)?;
                    let count = writes.partition_point(|write| *write <= (read.key, chain, past));
                    if let Some((key, its_chain, writer)) = writes.iter().take(count).next_back()
                        && (*key, *its_chain) == (read.key, chain)
                    {
                        self.require(read, *writer)?;
                    }
                }

                if *own_chain == chain {
                    chain_end = position;
                    past = position;
                }
                *known.at_mut(position)? = past;
            }
        }
        Ok(())
    }

    /// The maximum of `known` over the writers of all elements that were read. `maxima` caches it
    /// for each length of the list.
    fn past_of_list(
        &self,
        read: &Read,
        known: &[usize],
        maxima: &mut Vec<usize>,
    ) -> Result<usize, Error> {
        let writers = &self.order.versions(read.key)?.writers;
        for index in maxima.len()..read.elements {
            let own = *known.at(*writers.at(index)?)?;
            maxima.push(maxima.last().map_or(own, |earlier| own.max(*earlier)));
        }
        maxima.at(read.elements - 1).copied()
    }

    /// Parallel snapshot isolation: a reader does not depend on the next writer after the version
    /// that it read.
    pub(super) fn sees_dependencies(&self) -> Result<(), Error> {
        for read in self.reads {
            if let Some(next) = self.next_writer(read)?
                && next < read.reader
                && self.depends_on(read.reader, next)?
            {
                self.require(read, next)?;
            }
        }
        Ok(())
    }

    /// Prefix consistency, snapshot isolation and serializability: a read sees every transaction in
    /// its reader's snapshot.
    pub(super) fn sees_snapshot(&self, snapshot: Snapshot) -> Result<(), Error> {
        let returned =
            if snapshot == Snapshot::Fresh { self.latest_by_return() } else { Vec::new() };
        for reads in self.by_reader() {
            let position = reads.at(0)?.reader;
            let commit = self.order.commit(position)?;

            let mut horizon =
                reads.iter().map(|read| read.source).fold(commit.previous, usize::max);
            if snapshot >= Snapshot::Isolated {
                for key in commit.written_keys() {
                    let writer = self.order.versions(key)?.writer_before(position);
                    horizon = writer.into_iter().fold(horizon, usize::max);
                }
            }
            let count = returned.partition_point(|(end, _)| *end < commit.header.call.position);
            if let Some((_, latest)) = returned.iter().take(count).next_back() {
                horizon = horizon.max(*latest);
            }
            if snapshot == Snapshot::Latest {
                horizon = position - 1;
            }

            for read in reads {
                if let Some(next) = self.next_writer(read)?.filter(|next| *next <= horizon) {
                    self.require(read, next)?;
                }
            }
        }
        Ok(())
    }

    /// Checks that the read saw this writer of its key, or a later one.
    fn require(&self, read: &Read, writer: usize) -> Result<(), Error> {
        if writer > read.source {
            return Err(self.order.commit(read.reader)?.illegal());
        }
        Ok(())
    }

    /// The transaction that replaced the version read, if there is one.
    fn next_writer(&self, read: &Read) -> Result<Option<usize>, Error> {
        Ok(self.order.versions(read.key)?.writer_after(read.source))
    }

    fn by_reader(&self) -> impl Iterator<Item = &[Read]> {
        self.reads.chunk_by(|one, other| one.reader == other.reader)
    }

    fn reads_of(&self, reader: usize) -> impl Iterator<Item = &Read> {
        let start = self.reads.partition_point(|read| read.reader < reader);
        self.reads.iter().skip(start).take_while(move |read| read.reader == reader)
    }

    /// Whether sessions, reads and the order of versions lead from `earlier` to `later`.
    fn depends_on(&self, later: usize, earlier: usize) -> Result<bool, Error> {
        let mut visited = BTreeSet::new();
        let mut pending = vec![later];
        while let Some(position) = pending.pop() {
            if position == earlier {
                return Ok(true);
            }
            // Dependencies only lead backwards in the order.
            if position < earlier || !visited.insert(position) {
                continue;
            }

            let commit = self.order.commit(position)?;
            pending.push(commit.previous);
            pending.extend(self.reads_of(position).map(|read| read.source));
            for key in commit.written_keys() {
                pending.extend(self.order.versions(key)?.writer_before(position));
            }
        }
        Ok(false)
    }

    /// The return times in ascending order, each with the highest commit-order position among the
    /// transactions that have returned by then.
    fn latest_by_return(&self) -> Vec<(u64, usize)> {
        let returns = self.order.iter().map(|(position, it)| (it.header.end_position, position));
        let mut returns: Vec<(u64, usize)> = returns.collect();
        returns.sort_unstable();

        let mut latest = INITIAL;
        for (_, position) in &mut returns {
            latest = latest.max(*position);
            *position = latest;
        }
        returns
    }
}

/// For one reader: the last visible writer of each key that it reads.
struct VisibleWriters<'a> {
    order: &'a Order<'a>,
    sources: BTreeSet<usize>,
    latest: BTreeMap<u32, usize>,
}

impl<'a> VisibleWriters<'a> {
    fn new(order: &'a Order<'a>, reads: &[Read]) -> Self {
        let latest = reads.iter().map(|read| (read.key, INITIAL)).collect();
        Self { order, sources: BTreeSet::new(), latest }
    }

    fn latest(&self, key: u32) -> Result<usize, Error> {
        self.latest.get(&key).copied().ok_or(Error::WitnessUnverified { index: key as usize })
    }

    /// Makes a transaction visible. Iterates over its steps or the reader's keys, whichever are
    /// fewer.
    fn add(&mut self, source: usize) -> Result<(), Error> {
        if source == INITIAL || !self.sources.insert(source) {
            return Ok(());
        }

        let commit = self.order.commit(source)?;
        if commit.steps.len() <= self.latest.len() {
            for key in commit.written_keys() {
                self.latest.entry(key).and_modify(|latest| *latest = source.max(*latest));
            }
        } else {
            for (key, latest) in &mut self.latest {
                if self.order.versions(*key)?.writers.binary_search(&source).is_ok() {
                    *latest = source.max(*latest);
                }
            }
        }
        Ok(())
    }
}
