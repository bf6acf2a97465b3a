//! Estimation of the CPU clock rate, from a dependency chain of known latency.

use std::hint::black_box;

use crate::cpu_ns;

/// Returns the CPU cycles per nanosecond, or `None` on architectures where the chain's latency is
/// unknown.
///
/// A dependent multiplication and XOR take 3 + 1 cycles on every x86-64 core of the last ten years,
/// regardless of issue width. The fastest of nine runs is used.
#[must_use]
pub fn cycles_per_ns() -> Option<f64> {
    const LINKS: u64 = 1_000_000;
    if !cfg!(target_arch = "x86_64") {
        return None;
    }

    let chain = || {
        let factor = black_box(0x9e37_79b9_7f4a_7c15_u64);
        let mut link = black_box(1_u64);
        let start = cpu_ns();
        for _ in 0..LINKS {
            link = link.wrapping_mul(factor) ^ factor;
        }
        black_box(link);
        cpu_ns().saturating_sub(start)
    };
    let best = (0..9).map(|_| chain()).min()?;
    Some(4.0 * LINKS as f64 / best.max(1) as f64)
}

#[cfg(test)]
mod tests {
    #[test]
    fn estimated_frequency_is_plausible() {
        // An unoptimized build has a longer chain, which only lowers the estimate.
        if let Some(cycles) = super::cycles_per_ns() {
            assert!((0.05..10.0).contains(&cycles), "{cycles}");
        }
    }
}
