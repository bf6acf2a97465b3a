//! The internal form of an expression: a tree of threshold gates over node indexes, in postorder.
//!
//! # Invariants
//!
//! 1. A step is a node, or a gate that needs `needed` of the preceding `of` operands (*parts*).
//!    Any-of is `needed = 1`, and all-of is `needed = of`. The last step is the root.
//! 2. The form is canonical: no gate has a single operand, and no any-of or all-of is an operand of
//!    a gate of the same kind. Operands keep their order, and duplicates count twice.
//! 3. Every traversal uses an explicit stack, so that deep input cannot overflow the call stack.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use crate::node_set::NodeSet;
use crate::{ExpressionError, Price};

/// The maximum size of an expression: the number of gates plus the number of node occurrences.
pub const EXPRESSION_SIZE_MAX: usize = 65_535;

/// The maximum nesting depth of an expression.
pub const EXPRESSION_DEPTH_MAX: usize = 4_096;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Step {
    /// A node, by its index in the sorted table of names.
    Node(u16),
    /// A gate that requires `needed` of the preceding `of` operands.
    Choose { needed: u16, of: u16 },
}

/// The kind of a gate with at least two operands.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Kind {
    Any,
    All,
    Choose,
}

impl Kind {
    pub(crate) const fn of(needed: u16, of: u16) -> Self {
        match needed {
            1 => Self::Any,
            _ if needed == of => Self::All,
            _ => Self::Choose,
        }
    }
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Formula {
    steps: Vec<Step>,
    /// The maximum height of the evaluation stack.
    height: usize,
    is_read_once: bool,
    is_separable: bool,
}

/// An input gate with operands that the backward scan in `canonical` has not reached yet.
struct PendingGate {
    /// The index of the gate that receives its operands. `None` for the root.
    target: Option<usize>,
    parts: u16,
    depth: usize,
}

impl Formula {
    /// Validates `raw` and converts it to canonical form, by removing single-operand gates and
    /// flattening nested gates of the same kind. O(steps).
    pub(crate) fn canonical(raw: &[Step]) -> Result<Self, ExpressionError> {
        if raw.len() > EXPRESSION_SIZE_MAX {
            return Err(ExpressionError::TooLarge { size: raw.len() });
        }

        // A backward scan visits each gate before its operands, so they can be merged into it.
        let mut steps: Vec<Step> = Vec::new();
        let mut pending: Vec<PendingGate> = Vec::new();
        let mut is_complete = false;
        for &step in raw.iter().rev() {
            if is_complete {
                return Err(ExpressionError::Malformed);
            }

            let (target, depth) =
                pending.last().map_or((None, 0), |gate| (gate.target, gate.depth));
            match step {
                Step::Node(_) => {
                    steps.push(step);

                    // This node may be the last missing operand of several nested gates.
                    while let Some(gate) = pending.last_mut() {
                        gate.parts = gate.parts.saturating_sub(1);
                        if gate.parts > 0 {
                            break;
                        }
                        pending.pop();
                    }
                    is_complete = pending.is_empty();
                }
                Step::Choose { needed, of } => {
                    if needed == 0 || needed > of {
                        return Err(ExpressionError::out_of_reach(needed.into(), of.into()));
                    }

                    let is_merged = of == 1 || try_merge(&mut steps, target, needed, of);
                    let target = match is_merged {
                        true => target,
                        false => {
                            steps.push(step);
                            Some(steps.len() - 1)
                        }
                    };

                    let depth = depth + usize::from(!is_merged);
                    if depth > EXPRESSION_DEPTH_MAX {
                        return Err(ExpressionError::TooDeep { depth });
                    }
                    pending.push(PendingGate { target, parts: of, depth });
                }
            }
        }

        if !is_complete {
            return Err(ExpressionError::Malformed);
        }
        steps.reverse();
        Ok(Self::from_canonical(steps))
    }

    /// The formula that consists of node 0.
    pub(crate) fn node() -> Self {
        Self::from_canonical(vec![Step::Node(0)])
    }

    /// The node indexes that occur in the formula.
    pub(crate) fn node_set(&self) -> NodeSet {
        let mut indexes = NodeSet::empty();
        for step in &self.steps {
            if let Step::Node(index) = *step {
                indexes.insert(index.into());
            }
        }
        indexes
    }

    /// Creates a formula from canonical steps, and computes its cached properties.
    fn from_canonical(steps: Vec<Step>) -> Self {
        let (mut stack_len, mut height) = (0_usize, 0);
        let mut seen = NodeSet::empty();
        let (mut is_read_once, mut is_separable) = (true, true);
        for step in &steps {
            match *step {
                Step::Node(index) => {
                    stack_len += 1;
                    is_read_once &= seen.insert(index.into());
                }
                Step::Choose { of, .. } => stack_len = (stack_len + 1).saturating_sub(of.into()),
            }
            height = height.max(stack_len);
        }

        // A read-once formula is always separable.
        let mut formula = Self { steps, height, is_read_once, is_separable };
        if !is_read_once {
            formula.fold(NodeSet::singleton, |needed, parts: &mut [NodeSet]| {
                let mut all = NodeSet::empty();
                for part in &*parts {
                    is_separable &= needed == 1 || !all.intersects(part);
                    all.extend(part);
                }
                all
            });
            formula.is_separable = is_separable;
        }

        formula
    }

    pub(crate) fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Whether no node occurs twice.
    pub(crate) const fn is_read_once(&self) -> bool {
        self.is_read_once
    }

    /// Whether nodes repeat only across different operands of an any-of. Choosing the cheapest
    /// operands of each gate then counts no node twice.
    pub(crate) const fn is_separable(&self) -> bool {
        self.is_separable
    }

    /// Evaluates the formula bottom-up. `gate` receives its threshold and the values of its
    /// operands, in order. O(steps).
    pub(crate) fn fold<T>(
        &self,
        mut node: impl FnMut(usize) -> T,
        mut gate: impl FnMut(usize, &mut [T]) -> T,
    ) -> Option<T> {
        let mut parts: Vec<T> = Vec::new();
        for step in &self.steps {
            let value = match *step {
                Step::Node(index) => node(index.into()),
                Step::Choose { needed, of } => {
                    let start = parts.len().checked_sub(of.into())?;
                    let value = gate(needed.into(), parts.get_mut(start..)?);
                    parts.truncate(start);
                    value
                }
            };
            parts.push(value);
        }
        parts.pop()
    }

    /// Whether `has` is a quorum. O(steps). Allocates only if the evaluation stack exceeds the
    /// capacity of [`NodeSet`].
    pub(crate) fn holds(&self, has: &NodeSet) -> bool {
        if self.height > NodeSet::CAPACITY {
            let satisfied = self.fold(
                |index| has.contains(index),
                |needed, parts| parts.iter().filter(|&&part| part).count() >= needed,
            );
            return satisfied == Some(true);
        }

        // The bit set serves as a stack of booleans, which avoids an allocation.
        let mut stack = NodeSet::empty();
        let mut count: usize = 0;
        for step in &self.steps {
            let satisfied = match *step {
                Step::Node(index) => has.contains(index.into()),
                Step::Choose { needed, of } => {
                    let start = count.saturating_sub(of.into());
                    let satisfied = (start..count).filter(|&part| stack.contains(part));
                    let satisfied = satisfied.count() >= needed.into();
                    count = start;
                    satisfied
                }
            };
            stack.set(count, satisfied);
            count += 1;
        }
        stack.contains(0)
    }

    /// The greatest value that all members of some quorum have reached. The value of a gate is the
    /// `needed`-th greatest of its parts.
    pub(crate) fn watermark<V: Copy + Ord>(&self, value_of: impl FnMut(usize) -> V) -> Option<V> {
        self.fold(value_of, |needed, parts| {
            let last = parts.len().saturating_sub(needed);
            let (_, value, _) = parts.select_nth_unstable(last);
            *value
        })
    }

    /// The dual, whose quorums intersect every quorum: `k` of `n` becomes `n - k + 1` of `n`.
    pub(crate) fn dual(&self) -> Self {
        let steps = self.steps.iter().map(|&step| match step {
            Step::Node(_) => step,
            Step::Choose { needed, of } => Step::Choose { needed: of - needed + 1, of },
        });
        Self::from_canonical(steps.collect())
    }

    /// Returns the formula with each node index mapped by `index_of`.
    pub(crate) fn map_indexes(&self, index_of: impl Fn(usize) -> usize) -> Self {
        let steps = self.steps.iter().map(|&step| match step {
            Step::Node(index) => match u16::try_from(index_of(index.into())) {
                Ok(index) => Step::Node(index),
                Err(_) => step,
            },
            Step::Choose { .. } => step,
        });
        Self::from_canonical(steps.collect())
    }

    /// For each step, the index of the first step of its subtree.
    pub(crate) fn starts(&self) -> Vec<usize> {
        let mut starts: Vec<usize> = Vec::with_capacity(self.steps.len());
        for (end, step) in self.steps.iter().enumerate() {
            let of = match *step {
                Step::Node(_) => 0,
                Step::Choose { of, .. } => of,
            };
            let start =
                (0..of).try_fold(end, |after, _| starts.get(after.checked_sub(1)?).copied());
            starts.push(start.unwrap_or(end));
        }
        starts
    }

    /// The operands of the root gate, in reverse order.
    pub(crate) fn parts(&self) -> Vec<Self> {
        let starts = self.starts();
        let Some((_, mut body)) = self.steps.split_last() else {
            return Vec::new();
        };

        let mut parts = Vec::new();
        while let Some(start) = body.len().checked_sub(1).and_then(|end| starts.get(end)) {
            let (rest, part) = body.split_at_checked(*start).unwrap_or((&[], body));
            parts.push(Self::from_canonical(part.to_vec()));
            body = rest;
        }
        parts
    }

    /// Whether the formulas are equal up to operand order. This implies equal quorums, but the
    /// converse does not hold. O(steps · log steps).
    pub(crate) fn eq_up_to_order(&self, other: &Self) -> bool {
        let mut gate_ids = BTreeMap::new();
        let mut root_id = |formula: &Self| {
            formula.fold(
                |index| index,
                |needed, parts| {
                    parts.sort_unstable();
                    // Identifiers of gates start above all node indexes.
                    let next = NodeSet::CAPACITY + gate_ids.len();
                    *gate_ids.entry((needed, parts.to_vec())).or_insert(next)
                },
            )
        };
        root_id(self) == root_id(other)
    }

    /// A cheapest quorum among the priced nodes, and its price. Each gate takes its `needed`
    /// cheapest operands, the earliest on a tie. Correct only for separable formulas. O(steps · log
    /// steps).
    pub(crate) fn cheapest_separable<P: Price>(
        &self,
        prices: &[Option<P>],
    ) -> Option<(P, Vec<usize>)> {
        // Bottom-up: compute the price of each step and, for a gate, the range of its cheapest
        // operands in `picked`.
        let mut priced: Vec<(Option<P>, usize, usize)> = Vec::with_capacity(self.steps.len());
        let mut picked: Vec<usize> = Vec::new();
        let mut stack: Vec<usize> = Vec::new();
        let mut parts: Vec<(P, usize)> = Vec::new();
        for (at, step) in self.steps.iter().enumerate() {
            let from = picked.len();
            let price = match *step {
                Step::Node(index) => prices.get(usize::from(index)).copied().flatten(),
                Step::Choose { needed, of } => {
                    let start = stack.len().checked_sub(of.into())?;
                    parts.clear();
                    parts.extend(stack.drain(start..).filter_map(|part| {
                        let (price, _, _) = priced.get(part)?;
                        price.map(|price| (price, part))
                    }));
                    keep_cheapest(&mut parts, needed.into());
                    picked.extend(parts.iter().map(|(_, part)| *part));
                    let sum = parts.iter().fold(P::ZERO, |sum, part| sum.plus(part.0));
                    (parts.len() == usize::from(needed)).then_some(sum)
                }
            };
            priced.push((price, from, picked.len()));
            stack.push(at);
        }

        // Top-down: follow the picked operands to collect the nodes.
        let root = self.steps.len().checked_sub(1)?;
        let price = priced.get(root)?.0?;
        let (mut indexes, mut open) = (Vec::new(), vec![root]);
        while let Some(at) = open.pop() {
            match *self.steps.get(at)? {
                Step::Node(index) => indexes.push(usize::from(index)),
                Step::Choose { .. } => {
                    let &(_, from, to) = priced.get(at)?;
                    open.extend_from_slice(picked.get(from..to)?);
                }
            }
        }

        indexes.sort_unstable();
        Some((price, indexes))
    }
}

/// Merges a gate into its parent if both are any-of or both are all-of. Returns whether it did.
fn try_merge(steps: &mut [Step], target: Option<usize>, needed: u16, of: u16) -> bool {
    let parent = target.and_then(|target| steps.get_mut(target));
    let Some(Step::Choose { needed: parent_needed, of: parent_of }) = parent else {
        return false;
    };

    let kind = Kind::of(needed, of);
    if kind != Kind::of(*parent_needed, *parent_of) || kind == Kind::Choose {
        return false;
    }

    // `EXPRESSION_SIZE_MAX` keeps both sums from overflowing.
    *parent_of = parent_of.saturating_add(of - 1);
    *parent_needed = parent_needed.saturating_add(needed - 1);
    true
}

/// Keeps the `count` cheapest operands, sorted by price.
fn keep_cheapest<P: Price>(parts: &mut Vec<(P, usize)>, count: usize) {
    parts.sort_by(|one, other| {
        let order = one.0.partial_cmp(&other.0);
        order.unwrap_or(core::cmp::Ordering::Equal)
    });
    parts.truncate(count);
}
