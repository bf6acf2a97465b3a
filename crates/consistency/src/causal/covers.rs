//! Covers: for each version of a key, the writes that directly overwrite it.
//!
//! [`visibility`](super::visibility) defines them, and shows why they suffice.

use alloc::{vec, vec::Vec};

use super::graph::{Graph, INITIAL};
use super::order::{Chains, NONE, Past};
use super::watched::Watched;

/// An operation of the graph.
pub(super) type NodeIndex = u32;
pub(super) type KeyIndex = u32;
/// A write of a key, or its initial value: see [`Graph::version`].
pub(super) type VersionIndex = u32;
/// A totally ordered sequence of nodes. Positions in it start at 1.
type ChainIndex = u32;

/// A covering write, identified by its chain and position.
#[derive(Clone, Copy, Debug)]
struct Cover {
    chain: ChainIndex,
    /// Zero when there is no cover yet.
    position: u32,
    /// The next write that covers the same version, in `more`.
    next: u32,
}

/// A write of a key. Writes are stored in the order of the walk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Walked {
    chain: ChainIndex,
    position: u32,
    pub(super) version: VersionIndex,
    /// The length of a prefix of the key's writes, in walk order, that all precede or equal this
    /// write.
    prefix_len: u32,
}

/// For each version the writes that cover it.
pub(super) struct Covers {
    /// The writes walked so far. Those of a key are stored from the index of its first version.
    walked: Vec<Walked>,
    /// For each walked version the number of writes of its key that were walked before it.
    pub(super) ranks: Vec<u32>,
    /// The number of walked writes for each key.
    walked_count: Vec<u32>,
    /// For each version the first write that covers it. The versions of a key are adjacent, because
    /// they are read together.
    first: Vec<Cover>,
    more: Vec<Cover>,
    covered: Vec<VersionIndex>,
}

impl Covers {
    pub(super) fn new(graph: &Graph) -> Self {
        let none = Cover { chain: 0, position: 0, next: NONE };
        let no_write = Walked { chain: 0, position: 0, version: NONE, prefix_len: 0 };
        Self {
            walked: vec![no_write; graph.nodes_count().min(graph.versions_count())],
            ranks: vec![0; graph.versions_count()],
            walked_count: vec![0; graph.keys_count],
            first: vec![none; graph.versions_count()],
            more: Vec::new(),
            covered: Vec::new(),
        }
    }

    /// The chain and position of a write in the clock `known` that covers this version.
    pub(super) fn cover_in(
        &self,
        version: VersionIndex,
        known: impl Fn(ChainIndex) -> u32,
    ) -> Option<(ChainIndex, u32)> {
        let mut cover = self.first.get(version as usize)?;
        if cover.position == 0 {
            return None;
        }
        loop {
            if known(cover.chain) >= cover.position {
                return Some((cover.chain, cover.position));
            }
            cover = self.more.get(cover.next as usize)?;
        }
    }

    /// Records that this write of the key covers the latest versions in its past.
    pub(super) fn cover(&mut self, graph: &Graph, node: NodeIndex, key: KeyIndex, past: Past<'_>) {
        let mut covered = core::mem::take(&mut self.covered);
        let prefix_len = self.replaced(graph, key, past, &mut covered);
        self.record(graph, node, key, prefix_len, covered);
    }

    /// [`Self::cover`] for the watched versions alone.
    pub(super) fn cover_watched(
        &mut self,
        graph: &Graph,
        node: NodeIndex,
        key: KeyIndex,
        past: Past<'_>,
        watched: &Watched,
    ) {
        let mut covered = core::mem::take(&mut self.covered);
        let mut prefix_len = 0;
        if watched.of(key).len() > graph.groups(key).len() {
            prefix_len = self.replaced(graph, key, past, &mut covered);
            covered.retain(|version| watched.has(*version));
        } else {
            let known = watched.of(key).iter().filter(|it| past.known(it.chain) >= it.position);
            let initial = Some(graph.version(key, INITIAL)).filter(|it| watched.has(*it));
            let versions = known.map(|it| it.version).chain(initial);
            covered.clear();
            covered.extend(
                versions.filter(|it| self.cover_in(*it, |chain| past.known(chain)).is_none()),
            );
        }

        self.record(graph, node, key, prefix_len, covered);
    }

    /// As [`Self::latest`], with "never written" if there is no other version.
    fn replaced(
        &self,
        graph: &Graph,
        key: KeyIndex,
        past: Past<'_>,
        covered: &mut Vec<VersionIndex>,
    ) -> u32 {
        let prefix_len = self.latest(graph, key, past, 0, covered);
        if covered.is_empty() {
            covered.push(graph.version(key, INITIAL));
        }
        prefix_len
    }

    /// Records a walked write and the versions that it covers.
    fn record(
        &mut self,
        graph: &Graph,
        node: NodeIndex,
        key: KeyIndex,
        prefix_len: u32,
        covered: Vec<VersionIndex>,
    ) {
        self.push_walked(graph, node, key, prefix_len);
        let (chain, position) = graph.position(node);
        for version in &covered {
            if let Some(first) = self.first.get_mut(*version as usize) {
                let mut cover = Cover { chain, position, next: NONE };
                if first.position > 0 {
                    cover.next = self.more.len() as u32;
                    self.more.push(*first);
                }
                *first = cover;
            }
        }
        self.covered = covered;
    }

    /// Appends a write to the walked writes of its key.
    fn push_walked(&mut self, graph: &Graph, node: NodeIndex, key: KeyIndex, prefix_len: u32) {
        let (chain, position) = graph.position(node);
        let (begin, _) = graph.versions(key);
        let count = &mut self.walked_count[key as usize];

        self.ranks[graph.version(key, node) as usize] = *count;
        let at = begin.saturating_add(*count);
        self.walked[at as usize] = Walked {
            chain,
            position,
            version: graph.version(key, node),
            prefix_len: if prefix_len == *count {
                prefix_len.saturating_add(1)
            } else {
                prefix_len
            },
        };
        *count = count.saturating_add(1);
    }

    /// The writes of a key that are walked so far.
    pub(super) fn walked(&self, graph: &Graph, key: KeyIndex) -> &[Walked] {
        let (begin, _) = graph.versions(key);
        &self.walked[begin as usize..][..self.walked_count[key as usize] as usize]
    }

    /// The greatest distance in the walk between two writes of a key that `order` reverses.
    pub(super) fn widest_reversal(&self, graph: &Graph, order: &[u32]) -> u32 {
        // The greatest rank so far, for each key.
        let mut highest = vec![0; graph.keys_count];
        let writes = order.iter().filter_map(|node| Some((*node, graph.written(*node)?)));
        let reversals = writes.map(|(node, key)| {
            let (rank, highest) =
                (self.ranks[graph.version(key, node) as usize], &mut highest[key as usize]);
            *highest = rank.max(*highest);
            *highest - rank
        });
        reversals.max().unwrap_or(0)
    }

    /// Finds the versions of a key with a rank of at least `floor` that are in this past and not
    /// known to be overwritten there. With a floor of 0, returns the length of a prefix of the
    /// key's walked writes that lies in this past.
    ///
    /// Scans backwards from the last walked write until all remaining writes are known to precede a
    /// write in this past. That takes a step or two when sessions are up to date. After more steps
    /// than there are chains that write the key, it falls back to a search of each chain.
    pub(super) fn latest(
        &self,
        graph: &Graph,
        key: KeyIndex,
        past: Past<'_>,
        floor: u32,
        found: &mut Vec<VersionIndex>,
    ) -> u32 {
        found.clear();
        let all = self.walked(graph, key);
        let count = all.len() as u32;
        let known = |chain: ChainIndex| past.known(chain);
        let groups = graph.groups(key);

        let (mut prefix_len, mut first_unknown) = (floor, count);
        let listed = (0..count).rev().zip(all.iter().rev());
        for (step, (at, write)) in listed.enumerate() {
            if at < prefix_len {
                break;
            }
            if step > groups.len() {
                self.latest_of_chains(graph, key, past, found);
                found.retain(|version| self.ranks[*version as usize] >= floor);
                return prefix_len;
            }

            if known(write.chain) < write.position {
                first_unknown = at;
                continue;
            }
            prefix_len = write.prefix_len.max(prefix_len);
            if self.cover_in(write.version, known).is_none() {
                found.push(write.version);
            }
        }
        first_unknown
    }

    fn latest_of_chains(
        &self,
        graph: &Graph,
        key: KeyIndex,
        past: Past<'_>,
        found: &mut Vec<VersionIndex>,
    ) {
        found.clear();
        for group in graph.groups(key) {
            if let Some(version) = graph.last_known(group, past.known(group.chain))
                && self.cover_in(version, |chain| past.known(chain)).is_none()
            {
                found.push(version);
            }
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let covers = self.more.len().saturating_add(self.first.len());
        let walked = self.walked.len().saturating_mul(size_of::<Walked>() + size_of::<u32>());
        covers.saturating_mul(size_of::<Cover>()).saturating_add(walked)
    }
}
