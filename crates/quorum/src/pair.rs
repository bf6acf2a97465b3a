//! A pair of read and write formulas that are checked to intersect, with cached properties.

use alloc::vec::Vec;
use core::fmt::Debug;

use crate::formula::Formula;
use crate::intersection::find_disjoint;
use crate::node_set::NodeSet;
use crate::{Expression, MEMBERS_MAX, QuorumError, Side};

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Pair {
    reads: SideInfo,
    writes: SideInfo,
    /// A read quorum whose complement is also a read quorum.
    pub(crate) disjoint_reads: Option<NodeSet>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct SideInfo {
    formula: Formula,
    size_min: usize,
    resilience: usize,
}

impl SideInfo {
    fn new<N: Debug>(formula: Formula) -> Result<Self, QuorumError<N>> {
        Ok(Self { size_min: formula.size_min()?, resilience: formula.resilience()?, formula })
    }
}

type MembersAndPair<N> = (Vec<(N, u64)>, Pair);

impl Pair {
    /// Builds the pair, and returns it with its members, each of weight 1. `writes` defaults to the
    /// dual of `reads`.
    pub(crate) fn new<N: Clone + Debug + Ord>(
        reads: &Expression<N>,
        writes: Option<&Expression<N>>,
    ) -> Result<MembersAndPair<N>, QuorumError<N>> {
        let members = members(reads, writes)?;
        let (read_formula, write_formula) = match writes {
            Some(writes) => (reads.formula_over(&members), writes.formula_over(&members)),
            None => (reads.formula_over(&members), reads.formula_over(&members).dual()),
        };

        // The dual intersects every quorum by construction.
        if writes.is_some()
            && let Some(read) = find_disjoint(&read_formula, &write_formula)?
        {
            let (read, write) = split_members(&members, &read);
            return Err(QuorumError::Disjoint { read, write });
        }

        let disjoint_reads = find_disjoint(&read_formula, &read_formula)?;
        let pair = Self {
            reads: SideInfo::new(read_formula)?,
            writes: SideInfo::new(write_formula)?,
            disjoint_reads,
        };
        Ok((members, pair))
    }

    pub(crate) const fn formula(&self, side: Side) -> &Formula {
        &self.side_info(side).formula
    }

    pub(crate) const fn size_min(&self, side: Side) -> usize {
        self.side_info(side).size_min
    }

    pub(crate) const fn resilience(&self, side: Side) -> usize {
        self.side_info(side).resilience
    }

    const fn side_info(&self, side: Side) -> &SideInfo {
        match side {
            Side::Read => &self.reads,
            Side::Write => &self.writes,
        }
    }
}

fn members<N: Clone + Debug + Ord>(
    reads: &Expression<N>,
    writes: Option<&Expression<N>>,
) -> Result<Vec<(N, u64)>, QuorumError<N>> {
    let both = reads.nodes().chain(writes.into_iter().flat_map(Expression::nodes));
    let mut nodes: Vec<N> = both.cloned().collect();
    nodes.sort();
    nodes.dedup();

    if nodes.len() > MEMBERS_MAX {
        let count = nodes.len();
        return Err(QuorumError::TooManyMembers { count });
    }
    Ok(nodes.into_iter().map(|node| (node, 1)).collect())
}

/// Splits the members into those in `chosen` and the rest.
pub(crate) fn split_members<N: Clone>(members: &[(N, u64)], chosen: &NodeSet) -> (Vec<N>, Vec<N>) {
    let part = |is_chosen: bool| {
        let pairs = members.iter().enumerate();
        let kept = pairs.filter(|(index, _)| chosen.contains(*index) == is_chosen);
        kept.map(|(_, (node, _))| node.clone()).collect()
    };
    (part(true), part(false))
}
