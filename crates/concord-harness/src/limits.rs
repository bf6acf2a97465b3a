//! Random selection of node limits, so that simulations reach them.

use transport::Choose;

/// One of three limits: the ordinary one, which is also the benign choice, and two others.
pub fn pick<T: Copy>(choices: &mut impl Choose, options: [T; 3]) -> T {
    let [ordinary, second, third] = options;
    match choices.choose(3) {
        0 => ordinary,
        1 => second,
        _ => third,
    }
}

/// The longest value that a store takes, in bytes.
pub const VALUE_BYTES_MAX: usize = 64;

/// Makes every eighth value as long as the store allows, and counts them. The text must not end with a point.
pub fn lengthen(text: String, number: u64, full: &mut u64) -> String {
    if !number.is_multiple_of(8) {
        return text;
    }
    *full += 1;
    format!("{text:.<VALUE_BYTES_MAX$}")
}
