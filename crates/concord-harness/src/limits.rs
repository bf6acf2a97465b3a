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

/// The maximum length of a stored value, in bytes.
pub const VALUE_BYTES_MAX: usize = 64;

/// Pads every eighth value to the maximum length, and counts those values in `full`. The padding
/// consists of periods, so `text` must not end with one.
pub fn lengthen(text: String, number: u64, full: &mut u64) -> String {
    if !number.is_multiple_of(8) {
        return text;
    }
    *full += 1;
    format!("{text:.<VALUE_BYTES_MAX$}")
}
