//! Search for dependency cycles of a given class: breadth first over pairs of a node and an
//! automaton state.
//!
//! The search starts from each arc that a cycle of the class must contain: a *wr* (read dependency)
//! for G1c, an *rw* (anti-dependency) for G-single and the remaining classes. It looks for the
//! shortest path from the arc's target back to its source that the class allows. The automaton
//! tracks whether the path contains a second rw, and whether its last arc was an rw, so each node
//! is visited in up to four states.

use alloc::{vec, vec::Vec};

use crate::transactions::{
    facts::NONE,
    graph::{Arc, Graph},
    strong::{constraints::Constraints, step::Kind},
};

/// The edges that a cycle may and must contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CycleClass {
    /// Only ww.
    Writes,
    /// At least one wr; the other edges are ww or wr.
    Flow,
    /// Exactly one rw; the other edges are ww or wr.
    Single,
    /// Two rw or more, none directly after another.
    Nonadjacent,
    /// Two rw or more.
    Several,
}

impl CycleClass {
    pub(super) const ALL: [Self; 5] =
        [Self::Writes, Self::Flow, Self::Single, Self::Nonadjacent, Self::Several];

    const fn first(self) -> Kind {
        match self {
            Self::Writes => Kind::Overwrites,
            Self::Flow => Kind::ReadsFrom,
            _ => Kind::Misses,
        }
    }

    /// Whether a cycle may begin with an arc of this kind.
    fn begins_with(self, kind: Kind) -> bool {
        kind == self.first() || (kind == Kind::Follows && self.first() == Kind::Misses)
    }

    /// The state after one more arc, or `None` if the class forbids it.
    fn step(self, state: u8, kind: Kind) -> Option<u8> {
        let carried = state & HAS_SECOND_RW;
        match kind {
            Kind::Session | Kind::RealTime | Kind::Overwrites | Kind::Own => Some(carried),
            Kind::Follows => (self.first() == Kind::Misses).then_some(carried),
            Kind::ReadsFrom => (self != Self::Writes).then_some(carried),
            Kind::Misses => match self {
                Self::Nonadjacent if state & AFTER_RW == 0 => Some(HAS_SECOND_RW | AFTER_RW),
                Self::Several => Some(HAS_SECOND_RW | AFTER_RW),
                _ => None,
            },
        }
    }

    const fn is_accepting(self, state: u8) -> bool {
        match self {
            Self::Nonadjacent => state == HAS_SECOND_RW,
            Self::Several => state & HAS_SECOND_RW != 0,
            _ => true,
        }
    }
}

/// The path contains a second rw.
const HAS_SECOND_RW: u8 = 1;
/// The previous arc was an rw.
const AFTER_RW: u8 = 2;

/// The search state. Its tables are reused for every starting arc.
#[derive(Debug)]
pub(super) struct Cycles<'c, 'f, 'a> {
    constraints: &'c Constraints<'f, 'a>,
    graph: &'c Graph,
    /// The component of each node, or [`NONE`].
    component_of: Vec<u32>,
    /// For each node and state, the last search that visited it.
    seen: Vec<u32>,
    search: u32,
    queue: Vec<(u32, u8)>,
    parents: Vec<(u32, Arc)>,
    pub(super) steps: u64,
}

impl<'c, 'f, 'a> Cycles<'c, 'f, 'a> {
    /// `graph` must be built from `constraints`, with arc indices as labels.
    pub(super) fn new(
        constraints: &'c Constraints<'f, 'a>,
        graph: &'c Graph,
        components: &[Vec<u32>],
    ) -> Self {
        let mut component_of = vec![NONE; graph.nodes_count()];
        for (number, component) in (0_u32..).zip(components) {
            for node in component {
                component_of[*node as usize] = number;
            }
        }

        Self {
            constraints,
            graph,
            component_of,
            seen: vec![0; graph.nodes_count().saturating_mul(4)],
            search: 0,
            queue: Vec::new(),
            parents: Vec::new(),
            steps: 0,
        }
    }

    /// Whether a cycle of this class may begin with this arc.
    pub(super) fn is_first(&self, arc: Arc, class: CycleClass) -> bool {
        self.constraints.nodes.transaction(arc.source).is_some()
            && class.begins_with(Kind::of(self.constraints.label(arc)))
            && self.component_of[arc.source as usize] == self.component_of[arc.target as usize]
            && self.component_of[arc.source as usize] != NONE
    }

    /// A shortest cycle of the class that begins with this arc and visits no transaction twice.
    pub(super) fn through(&mut self, first: Arc, class: CycleClass) -> Option<Vec<Arc>> {
        let nodes = self.constraints.nodes;
        let component = self.component_of[first.source as usize];
        self.search = self.search.wrapping_add(1);
        self.queue.clear();
        self.parents.clear();

        let state = if class.first() == Kind::Misses { AFTER_RW } else { 0 };
        self.queue.push((first.target, state));
        self.parents.push((NONE, first));

        let mut index = 0;
        while let Some((node, state)) = self.queue.get(index).copied() {
            for arc in self.graph.out(node) {
                self.steps = self.steps.wrapping_add(1);
                if self.component_of[arc.target as usize] != component {
                    continue;
                }

                // A path through an auxiliary node (a hub) counts as one arc, of the kind that
                // entered the hub.
                let kind = Kind::of(self.constraints.label(arc));
                let state = match nodes.transaction(node) {
                    Some(_) => class.step(state, kind),
                    None => Some(state),
                };
                let Some(state) = state else { continue };
                let is_end = arc.target == first.source;
                if is_end && !class.is_accepting(state) {
                    continue;
                }

                let mark = arc.target.wrapping_mul(4).wrapping_add(u32::from(state));
                if self.seen[mark as usize] == self.search {
                    continue;
                }
                self.seen[mark as usize] = self.search;
                self.queue.push((arc.target, state));
                self.parents.push((index as u32, arc));
                if is_end {
                    return self.trace_path();
                }
            }
            index = index.saturating_add(1);
        }
        None
    }

    fn trace_path(&self) -> Option<Vec<Arc>> {
        let mut path = Vec::new();
        let mut index = self.parents.len().saturating_sub(1);
        while let Some((from, arc)) = self.parents.get(index) {
            path.push(*arc);
            index = *from as usize;
        }
        path.reverse();

        let mut sources: Vec<u32> = path.iter().map(|arc| arc.source).collect();
        sources.sort_unstable();
        let nodes = self.constraints.nodes;
        let transactions = sources.iter().filter_map(|node| nodes.transaction(*node));
        let is_trivial = transactions.count() < 2;
        let is_simple =
            sources.iter().zip(sources.iter().skip(1)).all(|(left, right)| left != right);
        (is_simple && !is_trivial).then_some(path)
    }
}
