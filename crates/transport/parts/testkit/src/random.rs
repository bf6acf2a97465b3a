//! Seeded random inputs for tests.

use transport::environment::{Choose, Seeded};

/// A [`Seeded`] generator, with the distributions that tests need.
#[derive(Clone, Debug)]
pub struct Random(Seeded);

impl Random {
    /// Creates a generator. The same seed gives the same numbers in every build.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(Seeded::new(seed))
    }

    /// A number in `0..end`, or 0 if that range is empty.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0.choose(end)
    }

    /// An index in `0..len`, or 0 if that range is empty.
    pub fn index(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    /// True with the probability `1 / count`.
    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    /// A number in `0.0..1.0`.
    pub fn fraction(&mut self) -> f64 {
        const STEPS: u64 = 1 << f64::MANTISSA_DIGITS;
        self.below(STEPS) as f64 / STEPS as f64
    }

    /// A random item of a non-empty slice.
    pub fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())]
    }
}
