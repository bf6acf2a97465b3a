//! Random selection of node limits, so that simulations reach them.

use transport::environment::Choose;

/// Picks one of three limits. The first is the normal limit, so that shrinking the choice to zero
/// selects it.
pub fn pick<T: Copy>(choices: &mut impl Choose, options: [T; 3]) -> T {
    let [ordinary, second, third] = options;
    match choices.choose(3) {
        0 => ordinary,
        1 => second,
        _ => third,
    }
}

/// Returns `limit` in one of `runs` runs. Otherwise the node keeps its default.
pub fn sometimes<T>(choices: &mut impl Choose, runs: u64, limit: T) -> Option<T> {
    (choices.choose(runs) == runs - 1).then_some(limit)
}

/// The usual maximum length of a stored value, in bytes.
pub const VALUE_BYTES_MAX: usize = 64;
/// A maximum at which one value outweighs all other keys of a store.
pub const LARGE_VALUE_BYTES: usize = 1_000;

/// Makes some values as long as the store allows, while the others have a few bytes.
pub struct Padding {
    bytes_max: usize,
    /// The number of padded values.
    pub count: u64,
}

impl Padding {
    /// Creates the padding for a store with this `value_bytes_max`.
    pub const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, count: 0 }
    }

    /// Pads every eighth value. The padding consists of periods, so `text` must not end with one.
    pub fn apply(&mut self, text: String, number: u64) -> String {
        if !number.is_multiple_of(8) {
            return text;
        }
        self.count += 1;
        let periods = ".".repeat(self.bytes_max.saturating_sub(text.len()));
        text + &periods
    }
}
