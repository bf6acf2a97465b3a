//! Random choices: the only source of randomness for a process.

use alloc::vec::Vec;

/// A source of random choices.
///
/// The simulator draws them from a seed, the model checker branches on them, and the runtime takes
/// them from the operating system.
pub trait Choose {
    /// Returns a number in `0..n`, or 0 if `n` is 0 or 1.
    ///
    /// By convention 0 is the benign choice, which shrinking prefers.
    // The model checker recognizes a randomized timeout by the location of the call.
    #[track_caller]
    fn choose(&mut self, n: u64) -> u64;
}

impl<C: Choose + ?Sized> Choose for &mut C {
    fn choose(&mut self, n: u64) -> u64 {
        (**self).choose(n)
    }
}

/// A fixed sequence of choices for tests and transcripts. It returns 0 once it is exhausted.
///
/// ```
/// use transport::environment::{Choose, Scripted};
/// let mut choices = Scripted::new([4, 9]);
/// assert_eq!(choices.choose(10), 4);
/// assert_eq!(choices.choose(5), 4); // 9 mod 5
/// assert_eq!(choices.choose(10), 0);
/// ```
#[derive(Clone, Debug, Default)]
pub struct Scripted {
    script: Vec<u64>,
    next: usize,
}

impl Scripted {
    /// Creates a source that returns these numbers, each modulo `n`, and then zeros.
    pub fn new(script: impl IntoIterator<Item = u64>) -> Self {
        Self { script: script.into_iter().collect(), next: 0 }
    }
}

impl Choose for Scripted {
    fn choose(&mut self, n: u64) -> u64 {
        let choice = self.script.get(self.next).copied().unwrap_or(0);
        self.next = self.next.saturating_add(1);
        choice.checked_rem(n).unwrap_or(0)
    }
}

/// Pseudorandom choices. A seed produces the same sequence on every platform and in every release.
///
/// It is intended for tests, simulations and randomized timeouts, and is not cryptographically
/// secure.
///
/// The generator is SplitMix64 (Steele, Lea and Flood: *Fast splittable pseudorandom number
/// generators*, OOPSLA 2014). A choice in `0..n` is the high word of the product with `n`; its bias
/// is below `n / 2^64`.
///
/// ```
/// use transport::environment::{Choose, Seeded};
/// let mut rng = Seeded::new(7);
/// let rolls: Vec<u64> = (0..6).map(|_| 1 + rng.choose(6)).collect();
/// assert_eq!(rolls, [3, 1, 6, 4, 3, 2]);
/// ```
#[derive(Clone, Debug)]
pub struct Seeded {
    state: u64,
}

impl Seeded {
    /// Creates a generator. Adjacent seeds produce unrelated sequences.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self { state: seed }
    }

    const fn next_u64(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let word = self.state;
        let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }
}

impl Choose for Seeded {
    fn choose(&mut self, n: u64) -> u64 {
        if n < 2 {
            return 0;
        }
        let product = u128::from(self.next_u64()) * u128::from(n);
        (product >> 64) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_matches_splitmix64_test_vector() {
        let mut choices = Seeded::new(1_234_567);
        let outputs: [u64; 5] = core::array::from_fn(|_| choices.next_u64());
        assert_eq!(
            outputs,
            [
                6_457_827_717_110_365_317,
                3_203_168_211_198_807_973,
                9_817_491_932_198_370_423,
                4_593_380_528_125_082_431,
                16_408_922_859_458_223_821,
            ]
        );
    }
}
