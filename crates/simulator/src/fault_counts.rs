//! Counts of injected faults.

use core::fmt;
use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Fault, FaultSet};

/// The number of times each fault was injected. In serde, a map from name to nonzero count.
///
/// ```
/// use simulator::{Fault, FaultCounts};
/// let mut counts = FaultCounts::default();
/// counts.add(Fault::Crash, 2);
/// assert_eq!((counts.get(Fault::Crash), counts.get(Fault::Loss)), (2, 0));
/// assert_eq!(counts.to_string(), "crash 2");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct FaultCounts([u64; Fault::EVERY.len()]);

impl FaultCounts {
    /// Adds `times` to the count of `fault`.
    #[inline]
    pub const fn add(&mut self, fault: Fault, times: u64) {
        self.0[fault as usize] = self.0[fault as usize].saturating_add(times);
    }

    /// Returns the number of times `fault` was injected.
    #[must_use]
    pub const fn get(&self, fault: Fault) -> u64 {
        self.0[fault as usize]
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &Self) {
        Fault::EVERY.into_iter().for_each(|fault| self.add(fault, other.get(fault)));
    }

    /// Iterates over the faults that were injected at least once, with their counts.
    pub fn iter(&self) -> impl Iterator<Item = (Fault, u64)> + '_ {
        let counted = Fault::EVERY.into_iter().map(|fault| (fault, self.get(fault)));
        counted.filter(|&(_, count)| count > 0)
    }

    /// Returns the faults that `enabled` [lists](FaultSet::iter), and that were never injected.
    #[must_use]
    pub fn silent(&self, enabled: FaultSet) -> Vec<Fault> {
        enabled.iter().filter(|&fault| self.get(fault) == 0).collect()
    }
}

impl fmt::Display for FaultCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (fault, count)) in self.iter().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            write!(f, "{comma}{fault} {count}")?;
        }
        Ok(())
    }
}

impl Serialize for FaultCounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter().map(|(fault, count)| (fault.name(), count)))
    }
}

impl<'de> Deserialize<'de> for FaultCounts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut counts = Self::default();
        for (name, count) in BTreeMap::<String, u64>::deserialize(deserializer)? {
            let fault = name.parse().map_err(serde::de::Error::custom)?;
            counts.add(fault, count);
        }
        Ok(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_lists_enabled_faults_never_injected() {
        let mut counts = FaultCounts::default();
        counts.add(Fault::Loss, 1);
        let enabled = [Fault::Loss, Fault::Pause, Fault::SlowStep].into_iter().collect();
        assert_eq!(counts.silent(enabled), [Fault::Pause, Fault::SlowStep]);
    }
}
