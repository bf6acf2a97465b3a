//! The table of digests and verdicts, which nodes exchange by gossip.
//!
//! | at one entry, a node's digest | verdict |
//! |---|---|
//! | is that of a majority of the voters | agrees |
//! | differs from that of a majority, which has at least two nodes | diverged |
//! | differs from another one, without such a majority | differs |
//!
//! Only a later agreement clears *diverged* or *differs*. A row stores the latest log index of each
//! verdict, and merging takes the maximum, so gossip messages may be lost, duplicated and
//! reordered.

use alloc::vec::Vec;

use raft_core::{Index, Members};
use transport::NodeId;

/// Stands for a missing entry in the public API and on the wire. The log begins at index 1.
const NO_ENTRY: Index = Index(0);

/// The result of comparing a node's state with those of the others.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(rename_all = "lowercase"))]
#[non_exhaustive]
pub enum Verdict {
    /// Too few digests are known.
    #[default]
    Unknown,
    /// A majority of the voters has the same digest.
    Agrees,
    /// Another node has a different digest, and no majority decides. Both continue to serve.
    Differs,
    /// A majority of the voters, and at least two, agree on a different digest.
    Diverged,
}

impl Verdict {
    /// Returns its name in lower case.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Agrees => "agrees",
            Self::Differs => "differs",
            Self::Diverged => "diverged",
        }
    }

    /// Whether it is [`Differs`](Self::Differs) or [`Diverged`](Self::Diverged).
    #[must_use]
    pub const fn is_difference(self) -> bool {
        matches!(self, Self::Differs | Self::Diverged)
    }
}

/// The latest digest of a member, and its verdict.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Comparison<D> {
    /// The member.
    pub node: NodeId,
    /// The last entry that the digest includes.
    pub index: Index,
    /// The digest of its state.
    pub digest: D,
    /// The latest entry at which the member agreed with a majority, if any.
    agreed: Option<Index>,
    /// The latest entry at which it differed from any other node.
    differed: Option<Index>,
    /// The latest entry at which it differed from a majority.
    diverged: Option<Index>,
}

impl<D> Comparison<D> {
    /// Returns the verdict, and the entry of the comparison that led to it.
    #[must_use]
    pub fn verdict(&self) -> (Verdict, Index) {
        let verdict = self.current_verdict();
        let index = match verdict {
            Verdict::Diverged => self.diverged,
            Verdict::Differs => self.differed,
            Verdict::Agrees => self.agreed,
            Verdict::Unknown => None,
        };
        (verdict, index.unwrap_or(NO_ENTRY))
    }

    /// The verdict alone. `None` precedes every entry, so any difference stands until an agreement.
    pub(super) fn current_verdict(&self) -> Verdict {
        if self.diverged > self.agreed {
            Verdict::Diverged
        } else if self.differed > self.agreed {
            Verdict::Differs
        } else if self.agreed.is_some() {
            Verdict::Agrees
        } else {
            Verdict::Unknown
        }
    }

    /// The entry at which the member diverged, unless it has agreed since.
    pub(super) fn diverged_at(&self) -> Option<Index> {
        if self.current_verdict() == Verdict::Diverged { self.diverged } else { None }
    }
}

impl<D: Copy + Ord> Comparison<D> {
    pub(super) const fn new(node: NodeId, index: Index, digest: D) -> Self {
        Self { node, index, digest, agreed: None, differed: None, diverged: None }
    }

    /// The row of a restarted node, which has a stored verdict but no digest.
    pub(super) fn recalled(node: NodeId, diverged: Index, placeholder: D) -> Self {
        Self { diverged: entry(diverged), ..Self::new(node, NO_ENTRY, placeholder) }
    }

    /// Encodes the row for a note, as six little-endian numbers of 8 bytes: the node, the index,
    /// the `number` of the digest, and the last entries at which it agreed, differed and diverged.
    #[must_use]
    pub fn encode(&self, number: fn(D) -> u64) -> Vec<u8> {
        let Self { node, index, digest, agreed, differed, diverged } = *self;
        let [agreed, differed, diverged] =
            [agreed, differed, diverged].map(|index| index.unwrap_or(NO_ENTRY));
        let numbers = [node.0.into(), index.0, number(digest), agreed.0, differed.0, diverged.0];
        numbers.map(u64::to_le_bytes).as_flattened().to_vec()
    }

    /// Decodes the result of [`encode`](Self::encode). Returns `None` for malformed input.
    #[must_use]
    pub fn decode(bytes: &[u8], digest: fn(u64) -> D) -> Option<Self> {
        let (numbers, []) = bytes.as_chunks() else { return None };
        let numbers: [[u8; 8]; 6] = numbers.try_into().ok()?;
        let [node, index, number, verdicts @ ..] = numbers.map(u64::from_le_bytes);
        let [agreed, differed, diverged] = verdicts.map(Index).map(entry);
        let node = NodeId(node.try_into().ok()?);
        Some(Self { node, index: Index(index), digest: digest(number), agreed, differed, diverged })
    }

    /// Merges another row of the same member. The order of merges does not matter.
    fn merge(&mut self, other: &Self) {
        (self.index, self.digest) = (self.index, self.digest).max((other.index, other.digest));
        self.agreed = self.agreed.max(other.agreed);
        self.differed = self.differed.max(other.differed);
        self.diverged = self.diverged.max(other.diverged);
    }
}

/// Converts an index that may be [`NO_ENTRY`].
fn entry(index: Index) -> Option<Index> {
    (index != NO_ENTRY).then_some(index)
}

/// Identifies the function that has computed a digest.
pub(super) type Definition<D> = fn(D) -> u32;

/// At most one row for each member, in the order of their IDs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Table<D> {
    rows: Vec<Comparison<D>>,
}

impl<D: Copy + Ord> Table<D> {
    pub(super) const fn new() -> Self {
        Self { rows: Vec::new() }
    }

    pub(super) fn of(row: Comparison<D>) -> Self {
        Self { rows: alloc::vec![row] }
    }

    /// Merges `rows`, drops the rows of peers that are no longer members, and recomputes the
    /// verdicts.
    pub(super) fn merge(
        &mut self,
        rows: &[Comparison<D>],
        members: &Members,
        own: NodeId,
        definition: Definition<D>,
    ) {
        let mut ids = members.ids();
        // A node can still be elected while its removal is not committed.
        ids.push(own);
        self.rows.retain(|row| ids.contains(&row.node));

        for row in rows.iter().filter(|row| ids.contains(&row.node)) {
            let at = self.rows.partition_point(|known| known.node < row.node);
            match self.rows.get_mut(at) {
                Some(known) if known.node == row.node => known.merge(row),
                _ => self.rows.insert(at, *row),
            }
        }

        for at in 0..self.rows.len() {
            self.rows[at] = self.with_verdict(self.rows[at], members, definition);
        }
    }

    /// Returns the row with its verdict updated from the digests at the same entry.
    fn with_verdict(
        &self,
        mut row: Comparison<D>,
        members: &Members,
        definition: Definition<D>,
    ) -> Comparison<D> {
        // A recalled row has only a placeholder for a digest.
        let Some(index) = entry(row.index) else {
            return row;
        };

        // Digests of another entry or definition differ even between correct nodes.
        let comparable = self.rows.iter().filter(|other| other.index == index);
        let own_definition = definition(row.digest);
        let comparable = comparable.filter(|other| definition(other.digest) == own_definition);
        // The number of voters that have a digest.
        let support = |digest: D| {
            let equal = comparable.clone().filter(|other| other.digest == digest);
            equal.filter(|other| members.voters().contains(&other.node)).count()
        };

        // In a joint configuration, only the new voters count.
        let majority = members.voters().members().count() / 2 + 1;
        if support(row.digest) >= majority {
            row.agreed = row.agreed.max(Some(index));
        }
        for other in comparable.clone().filter(|other| other.digest != row.digest) {
            row.differed = row.differed.max(Some(index));
            // A mismatch between a single voter and a learner does not show which one is wrong.
            if support(other.digest) >= majority.max(2) {
                row.diverged = row.diverged.max(Some(index));
            }
        }
        row
    }
}

impl<D> Table<D> {
    pub(super) fn rows(&self) -> &[Comparison<D>] {
        &self.rows
    }

    pub(super) fn verdict_of(&self, node: NodeId) -> Verdict {
        self.rows
            .iter()
            .find(|row| row.node == node)
            .map_or(Verdict::Unknown, Comparison::current_verdict)
    }

    pub(super) fn has_difference(&self) -> bool {
        self.rows.iter().any(|row| row.current_verdict().is_difference())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;

    /// Rows from `(node, index, digest)`.
    fn rows(digests: &[(u32, u64, u64)]) -> Vec<Comparison<u64>> {
        let row = |&(node, index, digest): &(u32, u64, u64)| {
            Comparison::new(NodeId(node), Index(index), digest)
        };
        digests.iter().map(row).collect()
    }

    /// Voters `1..=voters`, and learners 8 and 9.
    fn members(voters: u32) -> Members {
        let members = Members::majority((1..=voters).map(NodeId)).unwrap();
        members.with_learners([8, 9].map(NodeId)).unwrap()
    }

    /// The verdicts at node 0, which was removed, after the digests have arrived one by one.
    fn verdicts(voters: u32, digests: &[(u32, u64, u64)]) -> String {
        let mut table = Table::new();
        rows(digests)
            .iter()
            .for_each(|row| table.merge(&[*row], &members(voters), NodeId(0), |_| 0));
        table.rows().iter().map(|row| row.verdict().0.name()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn divergence_requires_majority_of_at_least_two() {
        assert_eq!(verdicts(3, &[(3, 5, 2), (1, 5, 1), (2, 5, 1)]), "agrees agrees diverged");
        assert_eq!(verdicts(3, &[(1, 5, 1), (2, 5, 2), (3, 5, 3)]), "differs differs differs");
        assert_eq!(verdicts(4, &[(1, 5, 1), (2, 5, 1), (3, 5, 2)]), "differs differs differs");
        assert_eq!(verdicts(3, &[(1, 5, 1), (8, 5, 2), (9, 5, 2)]), "differs differs differs");
        assert_eq!(verdicts(2, &[(1, 5, 1), (2, 5, 1), (8, 5, 2)]), "agrees agrees diverged");
        assert_eq!(verdicts(1, &[(1, 5, 1), (8, 5, 2)]), "agrees differs");
        assert_eq!(verdicts(3, &[(1, 5, 1), (7, 5, 2)]), "unknown", "node 7 is not a member");
        assert_eq!(verdicts(2, &[(0, 5, 2), (1, 5, 1), (2, 5, 1)]), "diverged agrees agrees");
    }

    #[test]
    fn digests_of_different_entries_are_not_compared() {
        assert_eq!(verdicts(3, &[(1, 6, 1), (2, 6, 1), (3, 5, 2)]), "agrees agrees unknown");
    }

    #[test]
    fn only_later_agreement_clears_verdict() {
        let after = |later: &[(u32, u64, u64)]| {
            verdicts(3, &[&[(1, 5, 1), (2, 5, 1), (3, 5, 2)], later].concat())
        };
        assert_eq!(after(&[(1, 6, 3), (2, 6, 3)]), "agrees agrees diverged");
        assert_eq!(after(&[(1, 6, 3), (3, 6, 4)]), "differs agrees diverged");
        assert_eq!(after(&[(1, 6, 3), (3, 6, 3), (3, 5, 2)]), "agrees agrees agrees");
    }
}
