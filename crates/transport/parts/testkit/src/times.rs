//! The scale of the long tests.

use std::env;
use std::ops::Mul;

/// Scales the number of seeds of a long test: `cargo xtask ci --only long-tests --times 10`
/// multiplies it by ten.
pub fn times<N: From<u16> + Mul<Output = N>>(seeds: N) -> N {
    let times = env::var("LONG_TIMES").map_or(Ok(1), |text| text.parse::<u16>());
    N::from(times.expect("LONG_TIMES is an integer")) * seeds
}
