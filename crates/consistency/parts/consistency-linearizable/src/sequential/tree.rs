//! Hash-consed persistent vectors of integers.
//!
//! A vector is a binary tree. Every node is an interned pair of children, so equal subtrees are
//! stored once. The ID of the root therefore identifies the vector: two vectors are equal
//! exactly when their roots are. Updating one element costs O(log n).

use alloc::vec::Vec;

use crate::intern::Interner;

#[derive(Debug)]
pub(super) struct Tree {
    /// The two children of each node, with the left one in the upper 32 bits. A child is a node ID,
    /// or an element at the lowest level.
    nodes: Interner<u64>,
    levels: u32,
}

impl Tree {
    /// Creates a store for vectors of `length` elements. Also returns the root of the zero vector.
    pub(super) fn new(length: usize) -> (Self, u32) {
        let levels = length.max(1).next_power_of_two().trailing_zeros();
        let mut tree = Self { nodes: Interner::new(), levels };
        let root = (0..levels).fold(0, |child, _| tree.nodes.intern(pair(child, child)));
        (tree, root)
    }

    /// Returns the root of a copy of the vector `root`, with `value` at `index`.
    pub(super) fn with(&mut self, root: u32, index: usize, value: u32) -> u32 {
        let mut siblings = Vec::with_capacity(self.levels as usize);
        let mut node = root;
        for level in (0..self.levels).rev() {
            let children = self.nodes.get(node).copied().unwrap_or(0);
            let (left, right) = ((children >> 32) as u32, children as u32);
            let is_right = index >> level & 1 == 1;
            siblings.push((is_right, if is_right { left } else { right }));
            node = if is_right { right } else { left };
        }

        siblings.into_iter().rev().fold(value, |child, (is_right, sibling)| {
            self.nodes.intern(if is_right { pair(sibling, child) } else { pair(child, sibling) })
        })
    }

    pub(super) fn bytes(&self) -> usize {
        self.nodes.bytes()
    }

    /// Whether the 32-bit node IDs are about to run out.
    pub(super) const fn is_full(&self) -> bool {
        self.nodes.len() > (u32::MAX / 2) as usize
    }
}

fn pair(left: u32, right: u32) -> u64 {
    u64::from(left) << 32 | u64::from(right)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_equality_matches_vector_equality() {
        for length in [0_usize, 1, 2, 3, 5, 8] {
            let (mut tree, zeros) = Tree::new(length);
            let mut known = Vec::from([(Vec::from_iter((0..length).map(|_| 0)), zeros)]);
            let mut random = 7_u64;
            for _ in 0..300 {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let (mut vector, root) = known[random as usize % known.len()].clone();
                if length == 0 {
                    continue;
                }

                let index = (random >> 32) as usize % length;
                let value = (random >> 48) as u32 % 3;
                vector[index] = value;
                let changed = tree.with(root, index, value);

                for (other, other_root) in &known {
                    assert_eq!(*other == vector, *other_root == changed, "{other:?} {vector:?}");
                }
                known.push((vector, changed));
            }
        }
    }
}
