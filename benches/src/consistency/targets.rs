//! The project's targets for a case of the `consistency` benchmark, and their check.

use std::fmt;

/// The targets of a case; `None` sets no target.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Targets {
    /// The maximum CPU time in seconds.
    pub seconds_max: Option<f64>,
    /// The maximum peak memory in MiB.
    pub mebibytes_max: Option<f64>,
    /// The minimum number of items (operations, transactions or bytes) per CPU-second.
    pub rate_min: Option<f64>,
}

/// The figures to which targets apply. They are `None` if no round completed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Measured {
    pub(super) cpu_s: Option<f64>,
    pub(super) peak_mib: Option<f64>,
    pub(super) rate: Option<f64>,
}

impl Targets {
    /// Whether every target is met. A figure that is missing meets no target.
    pub(super) fn are_met_by(&self, measured: Measured) -> bool {
        let at_most = |target: Option<f64>, figure: Option<f64>| {
            target.is_none_or(|target| figure.is_some_and(|figure| figure <= target))
        };
        let at_least = |target: Option<f64>, figure: Option<f64>| {
            target.is_none_or(|target| figure.is_some_and(|figure| figure >= target))
        };

        at_most(self.seconds_max, measured.cpu_s)
            && at_most(self.mebibytes_max, measured.peak_mib)
            && at_least(self.rate_min, measured.rate)
    }
}

impl fmt::Display for Targets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            self.seconds_max.map(|max| format!("<= {max} s")),
            self.mebibytes_max.map(|max| format!("<= {max} MiB")),
            self.rate_min.map(|min| format!(">= {} M/s", min / 1e6)),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        f.write_str(&parts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::{Measured, Targets};

    #[test]
    fn missing_measurement_fails_target() {
        let targets = Targets { seconds_max: Some(1.0), ..Targets::default() };
        let is_met = |cpu_s| targets.are_met_by(Measured { cpu_s, ..Measured::default() });
        assert!(!is_met(None));
        assert!(is_met(Some(1.0)));
        assert!(!is_met(Some(1.1)));
    }
}
