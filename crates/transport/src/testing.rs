//! Support for the tests and benchmarks of the workspace. Not part of the public API.

mod links;
pub use links::{Links, graphs_with_a_hub};

/// Scales the number of seeds of a long test: `cargo xtask ci --only long-tests --times 10`
/// multiplies it by ten.
#[expect(clippy::disallowed_methods, clippy::expect_used, reason = "only tests call it")]
pub fn times<N: From<u16> + core::ops::Mul<Output = N>>(seeds: N) -> N {
    let times = std::env::var("LONG_TIMES").map_or(Ok(1), |text| text.parse::<u16>());
    N::from(times.expect("LONG_TIMES is an integer")) * seeds
}
