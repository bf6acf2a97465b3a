//! How many seeds a campaign has: `cargo xtask ci --only long-tests --times 10` gives each one ten times its own.

pub(crate) fn times<N: From<u16> + std::ops::Mul<Output = N>>(seeds: N) -> N {
    let times = std::env::var("LONG_TIMES").map_or(Ok(1), |text| text.parse::<u16>());
    N::from(times.expect("a number of times")) * seeds
}
