//! The kinds of faults, and their names.
//!
//! # Adding a fault
//!
//! 1. Add it at the end of `Fault`, with its parents if it is a variant, and add a field to
//!    `FaultPlan`, off by default. While it is off, it must draw no random choice, so that existing
//!    seeds keep their runs.
//! 2. Inject and count it. Handle it in `FaultPlan::enabled` and `without`; a variant also needs a
//!    bit in `simulation/scenario.rs`.
//! 3. Test it with a process that fails only under this fault.
//! 4. Draw it in `swarm.rs`. That changes the runs of users' seeds too, so say it in the changelog.
//! 5. Run `cargo xtask golden`, and update `docs/faults.md`.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::SimulatorError;

/// A kind of fault. [`FaultSet`](crate::FaultSet) parses its [name](Self::name), and
/// [`FaultCounts`](crate::FaultCounts) prints it.
///
/// The last six are [variants](Self::VARIANTS): harsher forms of other faults, their *parents*.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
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
    /// A message arrives again long after its first copy. A variant of `Duplicate`.
    LateDuplicate,
    /// A node that resumes reads its peers, its clients and its disk in a random order. A variant
    /// of `Pause`.
    UnorderedResume,
    /// A step takes long, and its effects wait. A variant of `Pause`.
    SlowStep,
    /// Links have a limited bandwidth. A variant of `Delay` and `Loss` together.
    Bandwidth,
    /// A partition, pause or crash just after an [event](crate::Environment::triggers) of a node.
    Triggered,
    /// A partition, pause or crash that outlasts the protocol's timers: see
    /// [`Outage`](crate::Outage).
    Outage,
}

impl Fault {
    /// The faults that apply to any process: all except [`LostDisk`](Self::LostDisk) and the
    /// [variants](Self::VARIANTS).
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

    /// The variants. A set of faults has those of its members, unless they are removed from it.
    pub const VARIANTS: [Self; 6] = [
        Self::LateDuplicate,
        Self::UnorderedResume,
        Self::SlowStep,
        Self::Bandwidth,
        Self::Triggered,
        Self::Outage,
    ];

    /// [`ALL`](Self::ALL), `LostDisk` and the [variants](Self::VARIANTS).
    pub(crate) const EVERY: [Self; 22] = {
        let mut every = [Self::LostDisk; 22];
        let (all, rest) = every.split_at_mut(Self::ALL.len());
        all.copy_from_slice(&Self::ALL);
        rest.split_at_mut(1).1.copy_from_slice(&Self::VARIANTS);
        every
    };

    /// Returns `true` for the [variants](Self::VARIANTS).
    #[must_use]
    pub const fn is_variant(self) -> bool {
        !self.parents().is_empty()
    }

    /// The alternative groups of faults that allow this variant. Other faults have none.
    pub(crate) const fn parents(self) -> &'static [&'static [Self]] {
        use Fault::{Crash, OneWay, Partial, Partition, Pause};
        match self {
            Self::LateDuplicate => &[&[Self::Duplicate]],
            Self::UnorderedResume | Self::SlowStep => &[&[Pause]],
            Self::Bandwidth => &[&[Self::Delay, Self::Loss]],
            Self::Triggered => &[&[Partition], &[OneWay], &[Pause], &[Crash]],
            Self::Outage => &[&[Partition], &[OneWay], &[Partial], &[Pause], &[Crash]],
            _ => &[],
        }
    }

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
            Self::LateDuplicate => "late-duplicate",
            Self::UnorderedResume => "unordered-resume",
            Self::SlowStep => "slow-step",
            Self::Bandwidth => "bandwidth",
            Self::Triggered => "triggered",
            Self::Outage => "outage",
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
            valid: format!("{}, all, none", Self::EVERY.map(Self::name).join(",")),
        })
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
    }

    #[test]
    fn unknown_fault_error_lists_valid_names() {
        let text = "quake".parse::<Fault>().unwrap_err().to_string();
        assert!(text.contains("\"quake\""));
        assert!(Fault::EVERY.into_iter().all(|fault| text.contains(fault.name())));
    }
}
