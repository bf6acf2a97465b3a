//! Enumeration of read-once expressions, without duplicates.
//!
//! 1. A *shape* is an expression tree whose leaves are classes of identical nodes. Swapping two
//!    nodes of a class changes no metric, so only one representative is generated.
//! 2. A gate `k` of `m` has at least two operands. An any-of is never an operand of an any-of, nor
//!    an all-of of an all-of. A threshold (`1 < k < m`) may occur anywhere.
//! 3. Operands are ordered by the smallest class that earlier operands have not used up, then by
//!    shape ID. Each multiset of operands therefore occurs once.
//! 4. A gate's minimum cost follows from its operands: `k` of `m` takes the `k` cheapest, and its
//!    dual takes the `m - k + 1` cheapest duals.
//!
//! Different shapes have different quorums, because the modular decomposition of a monotone
//! read-once function is unique (Möhring and Radermacher 1984), and a threshold has no proper
//! modules except its operands. For 2, 3, 4, … distinct nodes there are 2, 8, 52, 472, 5,504 shapes
//! without thresholds (the labelled series-parallel networks), and 2, 9, 74, 885, 13,684, 258,489,
//! 5,768,538 with them.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::ControlFlow;

use super::sets::NODES_MAX;

/// A multiset of nodes: the number of nodes of each class.
type Multiset = [u8; NODES_MAX];

/// The index of a shape.
pub(super) type ShapeId = u32;

/// The properties of a shape that can be computed without enumerating quorums. Each pair holds the
/// value for the shape itself (reads) and for its dual (writes).
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Traits {
    /// The size of a smallest quorum.
    pub(super) size: [u8; 2],
    /// The least latency of a quorum: that of its slowest node.
    pub(super) latency_ms: [f64; 2],
    /// The number of gates.
    pub(super) gates: u8,
    depth: u8,
}

/// A leaf or a gate.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Shape {
    /// For a gate, the number of needed parts. For a leaf, 0.
    needed: u8,
    /// For a gate, the number of its parts. For a leaf, its class.
    of: u8,
    first: u32,
    pub(super) traits: Traits,
}

impl Traits {
    /// The traits of a single node.
    pub(super) const fn of_node(latency_ms: f64) -> Self {
        Self { size: [1, 1], latency_ms: [latency_ms, latency_ms], gates: 0, depth: 0 }
    }
}

impl Shape {
    const fn is_leaf(self) -> bool {
        self.needed == 0
    }

    const fn is_any(self) -> bool {
        self.needed == 1
    }

    const fn is_all(self) -> bool {
        self.needed == self.of && !self.is_leaf()
    }
}

/// A borrowed view of a gate or a leaf.
pub(super) enum ShapeView<'a> {
    /// A node of this class.
    Leaf(usize),
    /// At least this many of these parts.
    Gate(usize, &'a [ShapeId]),
}

/// A visitor of gates. It gets the number of needed parts, the parts and the traits.
pub(super) type Visit<'a, B> = dyn FnMut(usize, &[ShapeId], Traits) -> ControlFlow<B> + 'a;

/// The maximum number of cached shapes. Eight distinct nodes with unlimited depth would need more.
pub(super) const SHAPES_MAX: usize = 1 << 20;

/// The reason why enumeration ended early.
pub(super) enum Halt {
    /// The caller stopped the search.
    Stopped,
    /// More than [`SHAPES_MAX`] would have to be kept.
    Full,
}

/// Shapes and their parts; a shape comes after its parts.
pub(super) struct Shapes {
    shapes: Vec<Shape>,
    parts: Vec<ShapeId>,
    /// The number of nodes of each class.
    multiset: Multiset,
    /// For each multiset index, the multisets that the next operand can use, with their shapes.
    options: Vec<Vec<Choice>>,
    depth_max: u8,
}

/// A multiset that an operand can use, by index, and the range of shapes over that multiset.
#[derive(Clone, Copy)]
struct Choice {
    taken: usize,
    from: ShapeId,
    to: ShapeId,
}

/// A backtracking frame: the state of the search for one operand.
struct Frame {
    /// The index of the multiset of nodes that remain for this operand and the later ones.
    left: usize,
    /// The lower bound on this operand's shape ID, if its smallest class equals that of the
    /// previous operand.
    least: ShapeId,
    /// The next option, and the next of its shapes.
    option: usize,
    next: ShapeId,
}

impl Shapes {
    /// Generates all shapes over proper subsets of the nodes, given the node count and latency of
    /// each class. Calls `keep_going` periodically.
    pub(super) fn below(
        counts: &[usize],
        latencies_ms: &[f64],
        depth_max: usize,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Self, Halt> {
        let mut multiset = [0; NODES_MAX];
        for (slot, count) in multiset.iter_mut().zip(counts) {
            *slot = *count as u8;
        }
        let mut shapes = Self {
            shapes: Vec::new(),
            parts: Vec::new(),
            multiset,
            options: Vec::new(),
            depth_max: depth_max.min(NODES_MAX) as u8,
        };

        let all = shapes.index_of(&multiset);
        let multisets: Vec<Multiset> = (0..=all).map(|index| shapes.multiset_at(index)).collect();
        let mut ranges: Vec<Choice> = Vec::new();
        ranges.extend((0..=all).map(|taken| Choice { taken, from: 0, to: 0 }));
        shapes.options = vec![Vec::new(); all + 1];

        let mut indices: Vec<usize> = (1..=all).collect();
        indices.sort_by_key(|index| size(multisets.get(*index)));
        for index in indices {
            let Some(multiset) = multisets.get(index) else {
                continue;
            };
            // Every operand has fewer nodes than its gate, so its shapes already exist.
            let options = options(multiset, &multisets, &ranges);
            if let Some(slot) = shapes.options.get_mut(index) {
                *slot = options;
            }
            if index == all {
                break;
            }

            let from = shapes.shapes.len() as ShapeId;
            match multiset.iter().position(|count| *count > 0) {
                Some(class) if size(Some(multiset)) == 1 => {
                    let latency_ms = latencies_ms.get(class).copied().unwrap_or(0.0);
                    shapes.shapes.push(leaf(class, latency_ms));
                }
                _ => shapes.grow(index, keep_going)?,
            }

            let range = Choice { taken: index, from, to: shapes.shapes.len() as ShapeId };
            if let Some(slot) = ranges.get_mut(index) {
                *slot = range;
            }
            if let Some(slot) = shapes.options.get_mut(index) {
                slot.push(range);
            }
        }
        Ok(shapes)
    }

    /// Generates and caches all gates over one multiset.
    fn grow(&mut self, index: usize, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Halt> {
        let (mut generated, mut parts) = (Vec::new(), Vec::new());
        let base = self.parts.len();
        let room = SHAPES_MAX.saturating_sub(self.shapes.len());
        let depth = self.depth_max.saturating_sub(1);
        let ended = self.gates_of(index, depth, &mut |needed, of, traits| {
            let first = (base + parts.len()) as u32;
            parts.extend_from_slice(of);
            generated.push(gate(needed, of.len(), first, traits));
            if generated.len() > room {
                return ControlFlow::Break(Halt::Full);
            }
            if generated.len() % POLL_INTERVAL == 0 && !keep_going() {
                return ControlFlow::Break(Halt::Stopped);
            }
            ControlFlow::Continue(())
        });

        if let ControlFlow::Break(halt) = ended {
            return Err(halt);
        }
        self.shapes.append(&mut generated);
        self.parts.append(&mut parts);
        Ok(())
    }

    /// Visits every gate over all nodes. There is none for a single node.
    pub(super) fn visit_root_gates<B>(&self, visit: &mut Visit<'_, B>) -> ControlFlow<B> {
        self.gates_of(self.index_of(&self.multiset), self.depth_max, visit)
    }

    pub(super) fn traits(&self, shape: ShapeId) -> Option<Traits> {
        Some(self.shapes.get(shape as usize)?.traits)
    }

    pub(super) fn view(&self, shape: ShapeId) -> Option<ShapeView<'_>> {
        let shape = self.shapes.get(shape as usize)?;
        if shape.is_leaf() {
            return Some(ShapeView::Leaf(usize::from(shape.of)));
        }
        let first = shape.first as usize;
        let parts = self.parts.get(first..first + usize::from(shape.of))?;
        Some(ShapeView::Gate(usize::from(shape.needed), parts))
    }

    /// The number of cached shapes. Operands have lower IDs than their gates.
    pub(super) fn len(&self) -> usize {
        self.shapes.len()
    }

    /// Visits every gate of at most this depth that uses exactly the nodes of one multiset.
    fn gates_of<B>(&self, whole: usize, depth: u8, visit: &mut Visit<'_, B>) -> ControlFlow<B> {
        if depth == 0 {
            return ControlFlow::Continue(());
        }

        let mut parts: Vec<ShapeId> = Vec::with_capacity(NODES_MAX);
        // The stack has at most one frame per node.
        let mut stack = vec![Frame::new(whole, 0)];
        while let Some(frame) = stack.last_mut() {
            let option = self.options.get(frame.left).and_then(|options| options.get(frame.option));
            let Some(option) = option else {
                stack.pop();
                parts.pop();
                continue;
            };

            let part = frame.next.max(option.from).max(frame.least);
            if part >= option.to || option.taken == whole {
                (frame.option, frame.next) = (frame.option + 1, 0);
                continue;
            }
            frame.next = part + 1;
            if self.traits(part).is_none_or(|traits| traits.depth >= depth) {
                continue;
            }

            parts.push(part);
            // The operand's multiset is a subset of the remainder, so the mixed-radix subtraction
            // never borrows.
            let left = frame.left.saturating_sub(option.taken);
            if left == 0 {
                self.thresholds(&parts, visit)?;
                parts.pop();
                continue;
            }

            let is_same_class = self.least_class(left) == self.least_class(frame.left);
            let least = if is_same_class { part } else { 0 };
            stack.push(Frame::new(left, least));
        }
        ControlFlow::Continue(())
    }

    fn least_class(&self, index: usize) -> usize {
        let multiset = self.multiset_at(index);
        multiset.iter().position(|count| *count > 0).unwrap_or(0)
    }

    /// Visits each gate that these parts can form.
    fn thresholds<B>(&self, parts: &[ShapeId], visit: &mut Visit<'_, B>) -> ControlFlow<B> {
        let shapes = parts.iter().filter_map(|part| self.shapes.get(*part as usize));
        let shapes = shapes.copied();
        let has_any = shapes.clone().any(Shape::is_any);
        let has_all = shapes.clone().any(Shape::is_all);

        let of = parts.len();
        let mut sizes = [[0_u8; NODES_MAX]; 2];
        let mut latencies = [[0.0_f64; NODES_MAX]; 2];
        let mut gates = 1_u8;
        let mut depth = 0;
        for (at, shape) in shapes.enumerate().take(NODES_MAX) {
            for side in 0..2 {
                sizes[side][at] = shape.traits.size[side];
                latencies[side][at] = shape.traits.latency_ms[side];
            }
            gates = gates.saturating_add(shape.traits.gates);
            depth = depth.max(shape.traits.depth);
        }

        let of_all = of.min(NODES_MAX);
        for side in 0..2 {
            sizes[side][..of_all].sort_unstable();
            latencies[side][..of_all].sort_unstable_by(f64::total_cmp);
        }

        for needed in 1..=of_all {
            if needed == 1 && has_any || needed == of && has_all {
                continue;
            }
            let counts = [needed, of_all - needed + 1];
            let size = |side: usize| sizes[side].iter().take(counts[side]).sum();
            let latency = |side: usize| latencies[side][counts[side] - 1];
            let traits = Traits {
                size: [size(0), size(1)],
                latency_ms: [latency(0), latency(1)],
                gates,
                depth: depth + 1,
            };
            visit(needed, parts, traits)?;
        }
        ControlFlow::Continue(())
    }

    /// The index of a multiset: a mixed-radix number with one digit per class.
    fn index_of(&self, multiset: &Multiset) -> usize {
        let digits = multiset.iter().zip(&self.multiset).rev();
        digits.fold(0, |index, (digit, max)| index * (usize::from(*max) + 1) + usize::from(*digit))
    }

    fn multiset_at(&self, mut index: usize) -> Multiset {
        let mut multiset = [0; NODES_MAX];
        for (digit, max) in multiset.iter_mut().zip(&self.multiset) {
            let base = usize::from(*max) + 1;
            *digit = (index % base) as u8;
            index /= base;
        }
        multiset
    }
}

/// The number of shapes between two calls of `keep_going`.
const POLL_INTERVAL: usize = 4_096;

impl Frame {
    const fn new(left: usize, least: ShapeId) -> Self {
        Self { left, least, option: 0, next: 0 }
    }
}

fn size(multiset: Option<&Multiset>) -> u8 {
    multiset.map_or(0, |multiset| multiset.iter().sum())
}

/// The proper subsets of this multiset that contain its smallest class.
fn options(multiset: &Multiset, multisets: &[Multiset], ranges: &[Choice]) -> Vec<Choice> {
    let least = multiset.iter().position(|count| *count > 0).unwrap_or(0);
    let fits = |taken: &Multiset| {
        let is_within = taken.iter().zip(multiset).all(|(one, left)| one <= left);
        is_within && taken != multiset && taken.get(least).is_some_and(|count| *count > 0)
    };
    let both = multisets.iter().zip(ranges);
    let fitting = both.filter(|(taken, _)| fits(taken));
    fitting.map(|(_, range)| *range).collect()
}

const fn leaf(class: usize, latency_ms: f64) -> Shape {
    Shape { needed: 0, of: class as u8, first: 0, traits: Traits::of_node(latency_ms) }
}

const fn gate(needed: usize, of: usize, first: u32, traits: Traits) -> Shape {
    Shape { needed: needed as u8, of: of as u8, first, traits }
}
