//! The measurement of one check: its time, its verdict and the peak memory of this process.

use crate::{Round, Usage, measure};

/// Measures `work`, which returns a verdict on so many operations, transactions or bytes.
pub(super) fn measure_check(items: u64, work: impl FnOnce() -> String) -> Round {
    let (verdict, usage) = measure(work);
    round_of(items, verdict, usage)
}

/// The round of a check that has just ended.
pub(super) fn round_of(items: u64, verdict: String, usage: Usage) -> Round {
    let ns = usage.cpu_ns.max(1) as f64;
    Round { result: Some(verdict), ..Round::new(ns) }
        .with_figure("items", items as f64)
        .with_figure("rate", items as f64 * 1e9 / ns)
        .with_figure("peak_mib", peak_mib())
}

/// The peak resident memory of this process, including the input, if the system reports it.
fn peak_mib() -> Option<f64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: f64 = peak.split_whitespace().next()?.parse().ok()?;
    Some(kib / 1024.0)
}
