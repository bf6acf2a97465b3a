//! Fault kinds, sets of them, and counts of injected faults.

use core::fmt;
use core::str::FromStr;
use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::SimulatorError;

/// A kind of fault. [`FaultSet`] parses its [name](Self::name), and [`FaultCounts`] prints it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// A message is lost.
    Loss,
    /// A message arrives twice.
    Duplicate,
    /// A message overtakes an earlier one on the same link.
    Reorder,
    /// Messages take longer than the maximum latency of the healthy network.
    Delay,
    /// A network partition: two groups of nodes cannot communicate.
    Partition,
    /// An asymmetric partition: messages between two groups are lost in one direction.
    OneWay,
    /// A partial partition: some pairs of nodes cannot communicate, although both reach a third
    /// node. In one variant, the only node that reaches all others was isolated before, and lags
    /// behind.
    Partial,
    /// A node crashes, may lose records that were not fsynced, and restarts.
    Crash,
    /// A torn write: a node crashes while writing a record, and recovery discards the incomplete
    /// tail.
    Torn,
    /// Fsyncs are slow.
    SlowDisk,
    /// An fsync fails. The node crashes and restarts.
    DiskFailure,
    /// A node pauses, and its inputs are queued.
    Pause,
    /// Clocks start with an offset.
    ClockOffset,
    /// Clocks run fast or slow.
    ClockDrift,
    /// A wall clock jumps.
    ClockJump,
    /// A node crashes and loses its disk. It restarts without any records, if the workload
    /// [replaces the disk](crate::Workload::replace_disk).
    LostDisk,
}

impl Fault {
    /// The faults that apply to any process: all except [`LostDisk`](Self::LostDisk).
    pub const ALL: [Self; 15] = [
        Self::Loss,
        Self::Duplicate,
        Self::Reorder,
        Self::Delay,
        Self::Partition,
        Self::OneWay,
        Self::Partial,
        Self::Crash,
        Self::Torn,
        Self::SlowDisk,
        Self::DiskFailure,
        Self::Pause,
        Self::ClockOffset,
        Self::ClockDrift,
        Self::ClockJump,
    ];

    /// [`ALL`](Self::ALL), followed by `LostDisk`.
    pub(crate) const EVERY: [Self; 16] = {
        let mut every = [Self::LostDisk; 16];
        let mut index = 0;
        while index < Self::ALL.len() {
            every[index] = Self::ALL[index];
            index += 1;
        }
        every
    };

    /// Returns the name of the fault.
    ///
    /// ```
    /// assert_eq!(simulator::Fault::OneWay.name(), "one-way");
    /// ```
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Loss => "loss",
            Self::Duplicate => "duplicate",
            Self::Reorder => "reorder",
            Self::Delay => "delay",
            Self::Partition => "partition",
            Self::OneWay => "one-way",
            Self::Partial => "partial",
            Self::Crash => "crash",
            Self::Torn => "torn",
            Self::SlowDisk => "slow-disk",
            Self::DiskFailure => "disk-failure",
            Self::Pause => "pause",
            Self::ClockOffset => "clock-offset",
            Self::ClockDrift => "clock-drift",
            Self::ClockJump => "clock-jump",
            Self::LostDisk => "lost-disk",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Fault {
    type Err = SimulatorError;

    fn from_str(name: &str) -> Result<Self, SimulatorError> {
        let found = Self::EVERY.into_iter().find(|fault| fault.name() == name);
        found.ok_or_else(|| SimulatorError::UnknownFault {
            name: name.into(),
            valid: format!("{}, all, none", Self::EVERY.into_iter().collect::<FaultSet>()),
        })
    }
}

/// A set of faults. It parses from a list such as `loss,crash,clock-drift`, or from `all` or
/// `none`.
///
/// ```
/// use simulator::{Fault, FaultSet};
/// let set: FaultSet = "crash, loss".parse()?;
/// assert!(set.contains(Fault::Crash) && !set.contains(Fault::Pause));
/// assert_eq!(set.to_string(), "loss,crash");
/// assert!("crush".parse::<FaultSet>().is_err());
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct FaultSet(u32);

impl FaultSet {
    /// Returns the empty set.
    #[must_use]
    pub const fn none() -> Self {
        Self(0)
    }

    /// Returns the faults of [`Fault::ALL`]. Insert [`Fault::LostDisk`] if the workload replaces
    /// disks.
    #[must_use]
    pub const fn all() -> Self {
        Self((1 << Fault::ALL.len()) - 1)
    }

    /// Returns `true` if `fault` is in the set.
    #[must_use]
    pub const fn contains(self, fault: Fault) -> bool {
        self.0 & (1 << fault as u32) != 0
    }

    /// Adds `fault`.
    pub const fn insert(&mut self, fault: Fault) {
        self.0 |= 1 << fault as u32;
    }

    /// Removes `fault`.
    pub const fn remove(&mut self, fault: Fault) {
        self.0 &= !(1 << fault as u32);
    }

    /// Returns `true` if the set is empty.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Iterates over the faults in the order of [`Fault::ALL`], with [`Fault::LostDisk`] last.
    pub fn iter(self) -> impl Iterator<Item = Fault> {
        Fault::EVERY.into_iter().filter(move |&fault| self.contains(fault))
    }
}

impl FromIterator<Fault> for FaultSet {
    fn from_iter<I: IntoIterator<Item = Fault>>(faults: I) -> Self {
        let mut set = Self::none();
        faults.into_iter().for_each(|fault| set.insert(fault));
        set
    }
}

impl FromStr for FaultSet {
    type Err = SimulatorError;

    fn from_str(list: &str) -> Result<Self, SimulatorError> {
        match list.trim() {
            "all" => return Ok(Self::all()),
            "none" => return Ok(Self::none()),
            _ => {}
        }
        list.split(',').map(|name| name.trim().parse()).collect()
    }
}

impl fmt::Display for FaultSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("none");
        }
        for (index, fault) in self.iter().enumerate() {
            let comma = if index > 0 { "," } else { "" };
            write!(f, "{comma}{fault}")?;
        }
        Ok(())
    }
}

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

    /// Returns the faults of `enabled` that were never injected. If there are any, the campaign has
    /// not tested what it claims to.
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
    fn fault_names_round_trip() {
        for (index, fault) in Fault::EVERY.into_iter().enumerate() {
            assert_eq!(fault.name().parse(), Ok(fault));
            assert_eq!(fault as usize, index, "the discriminant is the index in sets and counts");
        }
        assert_eq!("all".parse(), Ok(FaultSet::all()));
        assert_eq!("none".parse(), Ok(FaultSet::none()));
        assert_eq!(FaultSet::all().to_string().parse(), Ok(FaultSet::all()));
    }

    #[test]
    fn unknown_fault_error_lists_valid_names() {
        let Err(error) = "loss,quake".parse::<FaultSet>() else {
            panic!("an unknown fault was accepted");
        };
        let text = error.to_string();
        assert!(text.contains("\"quake\""));
        assert!(Fault::EVERY.into_iter().all(|fault| text.contains(fault.name())));
    }

    #[test]
    fn all_excludes_lost_disk() {
        assert!(!FaultSet::all().contains(Fault::LostDisk));
        assert_eq!("all".parse(), Ok(FaultSet::all()));
        let text = "crash,lost-disk";
        let set: Result<FaultSet, _> = text.parse();
        assert_eq!(set.map(|set| set.to_string()), Ok(text.to_owned()));
    }

    #[test]
    fn silent_lists_enabled_faults_never_injected() {
        let mut counts = FaultCounts::default();
        counts.add(Fault::Loss, 1);
        let enabled = [Fault::Loss, Fault::Pause].into_iter().collect();
        assert_eq!(counts.silent(enabled), [Fault::Pause]);
    }
}
