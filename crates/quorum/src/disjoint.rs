//! Intersection check for weighted quorums, by the subset-sum dynamic program.
//!
//! Disjoint sets with weights of at least `first_min` and `second_min` exist if and only if some
//! subset has a weight between `first_min` and `total - second_min`. For each reachable sum, the
//! table records the member that reached it first. The remainder of that sum was reached by earlier
//! members, so backtracking uses each member at most once.

use alloc::vec;
use alloc::vec::Vec;

const WORD_BITS: usize = 64;

/// Partitions the members into sets with weights of at least `first_min` and `second_min`, and
/// marks the members of the first. Returns `None` if no such partition exists.
///
/// O(members × total / 64 + total) time and O(total) space, or O(1) if `first_min + second_min`
/// exceeds `total`.
pub(crate) fn disjoint<N>(
    members: &[(N, u64)],
    total: u64,
    first_min: u64,
    second_min: u64,
) -> Option<Vec<bool>> {
    let sum_max = total.checked_sub(second_min)?;
    if first_min > sum_max {
        return None;
    }

    let (first_min, sum_max) = (usize::try_from(first_min).ok()?, usize::try_from(sum_max).ok()?);
    let mut sums = Sums::up_to(sum_max);
    for (index, (_, weight)) in members.iter().enumerate() {
        sums.add(index, usize::try_from(*weight).ok()?);
    }

    // Backtrack from the smallest reachable sum in the range to find its members.
    let mut sum = (first_min..=sum_max).find(|&sum| sums.reached_by(sum).is_some())?;
    let mut chosen = vec![false; members.len()];
    while let Some(index) = sums.reached_by(sum) {
        *chosen.get_mut(index)? = true;
        sum = sum.checked_sub(usize::try_from(members.get(index)?.1).ok()?)?;
    }
    Some(chosen)
}

/// The reachable subset sums.
struct Sums {
    /// One bit per sum. The last word may have bits set above the maximum sum; they are ignored.
    reached: Vec<u64>,
    /// The index of the member that first reached each sum. `None` for the empty sum.
    first: Vec<Option<u16>>,
}

impl Sums {
    fn up_to(sum_max: usize) -> Self {
        let mut reached = vec![0; sum_max / WORD_BITS + 1];
        if let Some(lowest) = reached.first_mut() {
            *lowest = 1;
        }
        Self { reached, first: vec![None; sum_max + 1] }
    }

    fn reached_by(&self, sum: usize) -> Option<usize> {
        self.first.get(sum).copied().flatten().map(usize::from)
    }

    /// Adds a member: every reachable sum plus `weight` becomes reachable.
    fn add(&mut self, index: usize, weight: usize) {
        let (words, bits) = (weight / WORD_BITS, (weight % WORD_BITS) as u32);

        // Iterate from the highest word down, so that each word is read before it is updated.
        for word in (words..self.reached.len()).rev() {
            let lower = word - words;
            let shifted = self.word(lower) << bits;
            let carried = lower
                .checked_sub(1)
                .and_then(|below| self.word(below).checked_shr(WORD_BITS as u32 - bits))
                .unwrap_or(0);

            let mut new_sums = (shifted | carried) & !self.word(word);
            if let Some(reached) = self.reached.get_mut(word) {
                *reached |= new_sums;
            }

            while new_sums != 0 {
                let sum = word * WORD_BITS + new_sums.trailing_zeros() as usize;
                if let Some(first) = self.first.get_mut(sum) {
                    *first = u16::try_from(index).ok();
                }
                new_sums &= new_sums - 1;
            }
        }
    }

    fn word(&self, index: usize) -> u64 {
        self.reached.get(index).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The textbook recurrence, one bit at a time.
    fn sums(weights: &[u64], sum_max: usize) -> Vec<bool> {
        let mut reached = vec![false; sum_max + 1];
        reached[0] = true;
        for &weight in weights {
            for sum in (weight as usize..=sum_max).rev() {
                reached[sum] |= reached[sum - weight as usize];
            }
        }
        reached
    }

    fn weights(seed: u64) -> Vec<u64> {
        let mut state = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(1);
        let mut draw = |below: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) % below
        };
        let weight_max = [3, 63, 64, 65, 129, 1_000][draw(6) as usize];
        (0..=draw(12)).map(|_| 1 + draw(weight_max)).collect()
    }

    #[test]
    fn bitset_sums_match_naive_recurrence() {
        for seed in 0..500 {
            let weights = weights(seed);
            let sum_max: u64 = weights.iter().sum();
            let mut found = Sums::up_to(sum_max as usize);
            for (index, &weight) in weights.iter().enumerate() {
                found.add(index, weight as usize);
            }

            let expected = sums(&weights, sum_max as usize);
            for (sum, &expected) in expected.iter().enumerate().skip(1) {
                assert_eq!(found.reached_by(sum).is_some(), expected, "{sum} of {weights:?}");
            }
        }
    }

    #[test]
    fn partition_is_found_iff_it_exists() {
        for seed in 0..500 {
            let members: Vec<((), u64)> =
                weights(seed).iter().map(|&weight| ((), weight)).collect();
            let total: u64 = members.iter().map(|(_, weight)| weight).sum();
            let reached = sums(&weights(seed), total as usize);

            for first_min in (1..=total).step_by(1 + total as usize / 20) {
                for second_min in (1..=total).step_by(1 + total as usize / 17) {
                    let found = disjoint(&members, total, first_min, second_min);
                    let sum_max = total - second_min;
                    let exists = (first_min..=sum_max).any(|sum| reached[sum as usize]);
                    assert_eq!(
                        found.is_some(),
                        exists,
                        "{first_min} and {second_min} of {members:?}"
                    );

                    let Some(chosen) = found else { continue };
                    let pairs = members.iter().zip(&chosen);
                    let weight: u64 =
                        pairs.filter(|pair| *pair.1).map(|(member, _)| member.1).sum();
                    assert!(weight >= first_min && total - weight >= second_min);
                }
            }
        }
    }
}
