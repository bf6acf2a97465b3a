//! Per-node random streams, derived from the seed and the node ID.
//!
//! The generator is SplitMix64 (Steele, Lea and Flood 2014), tested against its published output. A
//! draw in `0..n` is the upper 64 bits of the product of `n` and a random 64-bit integer. Its bias
//! is below n / 2^64.

use transport::NodeId;
use transport::environment::Choose;

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Rng(u64);

/// The increment of the state.
const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// The output function of SplitMix64.
const fn mix(word: u64) -> u64 {
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

impl Rng {
    pub(super) const fn new(seed: u64, node: NodeId) -> Self {
        // Mixed twice, so that adjacent seeds and nodes do not share one stream.
        Self(mix(mix(seed).wrapping_add(node.0 as u64 + 1)))
    }

    const fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GAMMA);
        mix(self.0)
    }
}

impl Choose for Rng {
    fn choose(&mut self, n: u64) -> u64 {
        if n < 2 {
            return 0;
        }
        let product = u128::from(self.next()) * u128::from(n);
        (product >> 64) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_matches_splitmix64_test_vector() {
        let mut rng = Rng(1_234_567);
        let outputs: [u64; 3] = core::array::from_fn(|_| rng.next());
        assert_eq!(
            outputs,
            [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423,]
        );
    }

    #[test]
    fn draws_are_in_range_and_differ_by_node() {
        let draw = |node| {
            let mut rng = Rng::new(1, NodeId(node));
            [(); 64].map(|()| rng.choose(10))
        };
        assert!(draw(0).iter().all(|&number| number < 10));
        assert_ne!(draw(0), draw(1));
        assert_eq!(Rng::new(1, NodeId(0)).choose(0), 0);
    }
}
