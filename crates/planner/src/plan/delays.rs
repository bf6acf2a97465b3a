//! One-way delays between zones. A delay given for one direction holds for both, unless both are
//! given.

/// The matrix of delays between zones, in milliseconds.
#[derive(Clone, Debug)]
pub(crate) struct Delays {
    zones: usize,
    /// The delays that the plan gives, in row-major order.
    given: Vec<Option<f64>>,
}

impl Delays {
    pub(super) fn none(zones: usize) -> Self {
        let given = vec![None; zones * zones];
        Self { zones, given }
    }

    pub(super) fn set(&mut self, from: usize, to: usize, delay_ms: f64) {
        if let Some(slot) = self.given.get_mut(from * self.zones + to) {
            *slot = Some(delay_ms);
        }
    }

    /// A pair of zones without a delay, if other pairs have one.
    pub(super) fn missing(&self) -> Option<(usize, usize)> {
        if self.given.iter().all(Option::is_none) {
            return None;
        }
        let pairs = (0..self.zones).flat_map(|from| (0..from).map(move |to| (to, from)));
        pairs.into_iter().find(|&(from, to)| self.between(from, to).is_none())
    }

    /// Returns the matrix, or `None` if no delay was given.
    pub(super) fn non_empty(self) -> Option<Self> {
        self.given.iter().any(Option::is_some).then_some(self)
    }

    /// Looks up the delay between two zones. The delay within a zone defaults to zero.
    fn between(&self, from: usize, to: usize) -> Option<f64> {
        let at = |from: usize, to: usize| self.given.get(from * self.zones + to).copied().flatten();
        let own = (from == to).then_some(0.0);
        at(from, to).or_else(|| at(to, from)).or(own)
    }

    /// The delay from one zone to another.
    pub(crate) fn ms(&self, from: usize, to: usize) -> f64 {
        self.between(from, to).unwrap_or(0.0)
    }

    /// The full matrix, indexed by source zone and then by target zone.
    pub(crate) fn rows(&self) -> Vec<Vec<f64>> {
        let row =
            |from| (0..self.zones).map(move |to| self.between(from, to).unwrap_or(0.0)).collect();
        (0..self.zones).map(row).collect()
    }
}
