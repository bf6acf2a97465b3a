//! The edges of the commit-order graph, and the encoding of their labels.

use alloc::{vec, vec::Vec};

use super::{
    access::{AccessSets, INITIAL},
    saturate::Forced,
};
use crate::transactions::{
    budget::{Budget, Stop},
    graph::Arc,
};

/// The arc kinds, stored in the low bits of a label. The upper bits of a [`VERSION`] arc are its
/// version index. Those of a [`FORCED`] arc are zero if an axiom forces it directly, and otherwise
/// the index of its [`Cause`] plus one. Those of a [`READ`] arc are zero, or the key plus one if it
/// leads through the prefixes of a list.
pub(super) const SESSION: u32 = 0;
pub(super) const READ: u32 = 1;
pub(super) const FORCED: u32 = 2;
pub(super) const VERSION: u32 = 3;
pub(super) const KINDS: u32 = 4;

/// The reason for an arc that follows from earlier arcs: `reader` read `key` from `read_from`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cause {
    pub(super) reader: u32,
    pub(super) key: u32,
    pub(super) read_from: u32,
}

/// The index of a forced arc's cause.
pub(super) fn cause_of(arc: Arc) -> Option<usize> {
    let number = (arc.label % KINDS == FORCED).then_some(arc.label / KINDS)?;
    (number as usize).checked_sub(1)
}

/// Session order and reads-from.
pub(super) fn base_arcs(access: &AccessSets) -> Vec<Arc> {
    let mut arcs = vec![];
    for target in access.included() {
        let follows = access.follows.get(target as usize).copied();
        if let Some(source) = follows.filter(|source| *source != INITIAL) {
            arcs.push(Arc { source, target, label: SESSION });
        }

        let mut last = INITIAL;
        for read in access.reads.row(target) {
            if read.writer != INITIAL && read.writer != last {
                last = read.writer;
                arcs.push(Arc { source: read.writer, target, label: READ });
            }
        }
    }
    arcs
}

pub(super) fn add(
    arcs: &mut Vec<Arc>,
    forced: &[Forced],
    access: &AccessSets,
    budget: &Budget<'_>,
) -> Result<(), Stop> {
    let more = forced.len().saturating_add(access.versions.len());
    let all = arcs.len().saturating_add(more);
    budget.check_memory(all.saturating_mul(2 * size_of::<Arc>()))?;
    arcs.reserve_exact(more);

    arcs.extend(forced.iter().map(|pair| Arc {
        source: pair.earlier,
        target: pair.later,
        label: FORCED,
    }));
    arcs.extend(versions(access));
    Ok(())
}

/// The arcs for the version order of lists.
pub(super) fn versions(access: &AccessSets) -> impl Iterator<Item = Arc> + '_ {
    let versions = (0_u32..).zip(&access.versions);
    versions.map(|(index, version)| Arc {
        source: version.earlier,
        target: version.later,
        label: index.wrapping_mul(KINDS) | VERSION,
    })
}
