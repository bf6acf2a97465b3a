//! Pseudorandom numbers that depend only on the seed (SplitMix64: Steele, Lea and Flood 2014).

#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Rng(u64);

impl Rng {
    #[doc(hidden)]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    #[doc(hidden)]
    pub const fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }

    /// A number below `bound`; 0 when the bound is 0.
    #[doc(hidden)]
    pub fn below(&mut self, bound: usize) -> usize {
        let wide = u128::from(self.word()).wrapping_mul(bound as u128);
        (wide >> 64) as usize
    }

    /// Returns true with a probability of `times` in a thousand.
    pub(crate) fn per_mille(&mut self, times: u32) -> bool {
        (self.below(1_000) as u32) < times
    }
}
