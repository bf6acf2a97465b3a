//! Two array-based segment trees: one counts the intervals that cover each position, and one
//! answers range-maximum queries.

use alloc::{vec, vec::Vec};

/// A count per index, with range decrement and search for the first zero in O(log n).
///
/// Updates are not pushed down: a node's `least` is the minimum of its subtree, ignoring the
/// `lowered` values of its ancestors.
pub(super) struct CoverageTree {
    /// A power of two, and the index of the first leaf.
    size: usize,
    least: Vec<u32>,
    /// The amount by which a node's whole range was lowered.
    lowered: Vec<u32>,
}

impl CoverageTree {
    pub(super) fn new(counts: &[u32]) -> Self {
        let size = counts.len().next_power_of_two().max(2);
        let mut least = vec![u32::MAX; size.saturating_mul(2)];
        for (slot, count) in least.iter_mut().skip(size).zip(counts) {
            *slot = *count;
        }
        let mut tree = Self { size, least, lowered: vec![0; size] };
        for node in (1..size).rev() {
            tree.rebuild(node);
        }
        tree
    }

    /// Decrements the counts in `start..end`, which must all be positive.
    pub(super) fn lower(&mut self, start: usize, end: usize) {
        let (mut left, mut right) =
            (start.saturating_add(self.size), end.saturating_add(self.size));
        let (first, last) = (left, right.saturating_sub(1));
        while left < right {
            if left & 1 == 1 {
                self.lower_node(left);
                left = left.saturating_add(1);
            }
            if right & 1 == 1 {
                right = right.saturating_sub(1);
                self.lower_node(right);
            }
            left /= 2;
            right /= 2;
        }

        for leaf in [first, last] {
            let mut node = leaf / 2;
            while node > 0 {
                self.rebuild(node);
                node /= 2;
            }
        }
    }

    /// Returns the first index at or after `start` whose count is zero.
    pub(super) fn first_zero(&self, start: usize) -> Option<usize> {
        if start >= self.size {
            return None;
        }

        let mut node = start.saturating_add(self.size);
        // The sum of `lowered` over all nodes above this one.
        let mut above = 0_u32;
        let mut ancestor = node / 2;
        while ancestor > 0 {
            above = above.saturating_add(self.lowered_of(ancestor));
            ancestor /= 2;
        }

        while self.least_of(node) != above {
            // Continue with the next subtree to the right.
            while node & 1 == 1 {
                node /= 2;
                above = above.saturating_sub(self.lowered_of(node));
                if node <= 1 {
                    return None;
                }
            }
            node = node.saturating_add(1);
        }

        while node < self.size {
            above = above.saturating_add(self.lowered_of(node));
            node = node.saturating_mul(2);
            if self.least_of(node) != above {
                node = node.saturating_add(1);
            }
        }
        Some(node.saturating_sub(self.size))
    }

    fn lower_node(&mut self, node: usize) {
        if let Some(least) = self.least.get_mut(node) {
            *least = least.saturating_sub(1);
        }
        if let Some(lowered) = self.lowered.get_mut(node) {
            *lowered = lowered.saturating_add(1);
        }
    }

    fn rebuild(&mut self, node: usize) {
        let child = node.saturating_mul(2);
        let below = self.least_of(child).min(self.least_of(child.saturating_add(1)));
        let lowered = self.lowered_of(node);
        if let Some(least) = self.least.get_mut(node) {
            *least = below.saturating_sub(lowered);
        }
    }

    fn least_of(&self, node: usize) -> u32 {
        self.least.get(node).copied().unwrap_or(u32::MAX)
    }

    fn lowered_of(&self, node: usize) -> u32 {
        self.lowered.get(node).copied().unwrap_or(0)
    }
}

/// Range-maximum queries over optional scores, in O(log n).
pub(super) struct RangeMaxTree {
    size: usize,
    /// `score << 32 | index + 1`, or zero if the index has no score.
    best: Vec<u64>,
}

impl RangeMaxTree {
    pub(super) fn new(len: usize) -> Self {
        let size = len.next_power_of_two().max(2);
        Self { size, best: vec![0; size.saturating_mul(2)] }
    }

    pub(super) fn set(&mut self, index: usize, score: u32) {
        self.write(index, u64::from(score) << 32 | (index as u64).saturating_add(1));
    }

    pub(super) fn clear(&mut self, index: usize) {
        self.write(index, 0);
    }

    /// Returns the maximum score in `start..end`, and its index.
    pub(super) fn greatest(&self, start: usize, end: usize) -> Option<(u32, usize)> {
        let (mut left, mut right) =
            (start.saturating_add(self.size), end.saturating_add(self.size));
        let mut best = 0;
        while left < right {
            if left & 1 == 1 {
                best = best.max(self.best_of(left));
                left = left.saturating_add(1);
            }
            if right & 1 == 1 {
                right = right.saturating_sub(1);
                best = best.max(self.best_of(right));
            }
            left /= 2;
            right /= 2;
        }

        let index = (best as u32).checked_sub(1)?;
        Some(((best >> 32) as u32, index as usize))
    }

    fn write(&mut self, index: usize, word: u64) {
        let mut node = index.saturating_add(self.size);
        if let Some(slot) = self.best.get_mut(node) {
            *slot = word;
        }

        while node > 1 {
            let best = self.best_of(node).max(self.best_of(node ^ 1));
            node /= 2;
            match self.best.get_mut(node) {
                Some(slot) if *slot != best => *slot = best,
                _ => return,
            }
        }
    }

    fn best_of(&self, node: usize) -> u64 {
        self.best.get(node).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rng() -> impl FnMut(usize) -> usize {
        let mut state = 3_u64;
        move |bound| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as usize % bound
        }
    }

    #[test]
    fn first_zero_matches_linear_scan() {
        let mut random_below = rng();
        for len in [1, 2, 3, 5, 8, 33, 64] {
            let mut counts: Vec<u32> = (0..len).map(|_| random_below(6) as u32).collect();
            let mut tree = CoverageTree::new(&counts);
            for _ in 0..400 {
                let start = random_below(len);
                let end = start + random_below(len - start + 1);
                let found = counts[start..].iter().position(|count| *count == 0);
                assert_eq!(tree.first_zero(start), found.map(|it| it + start));

                if counts[start..end].iter().all(|count| *count > 0) {
                    tree.lower(start, end);
                    counts[start..end].iter_mut().for_each(|count| *count -= 1);
                }
            }
        }
    }

    #[test]
    fn range_maximum_matches_linear_scan() {
        let mut random_below = rng();
        for len in [1, 2, 5, 16, 33] {
            let mut scores: Vec<Option<u32>> = vec![None; len];
            let mut tree = RangeMaxTree::new(len);
            for _ in 0..400 {
                let index = random_below(len);
                if random_below(3) == 0 {
                    tree.clear(index);
                    scores[index] = None;
                } else {
                    let score = random_below(10) as u32;
                    tree.set(index, score);
                    scores[index] = Some(score);
                }

                let start = random_below(len);
                let end = start + random_below(len - start + 1);
                let expected = (start..end).filter_map(|it| Some((scores[it]?, it))).max();
                assert_eq!(tree.greatest(start, end), expected);
            }
        }
    }
}
