//! The faults of a campaign, as `--faults` selects them.
//!
//! | list | each seed has |
//! |---|---|
//! | with `all`, or only removals | a random subset of the protocol's faults (swarm testing) |
//! | any other | all listed faults |
//!
//! In both cases, a seed has the variants that are named, and a random subset of the others.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use simulator::{Fault, FaultSet, SimulatorError};

const ALL: &str = "all";

/// A valid list of faults, such as `crash,slow-step` or `all,-outage`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub struct Faults {
    /// The text of `set`, which does not show whether that began as `all`.
    list: String,
    set: FaultSet,
}

impl Faults {
    /// Swarm testing with all faults.
    pub fn all() -> Self {
        Self { list: ALL.to_owned(), set: FaultSet::all() }
    }

    /// Returns the list with the removal of `fault`.
    #[must_use]
    pub fn without(&self, fault: Fault) -> Self {
        format!("{self},-{fault}").parse().expect("a valid list with a valid name")
    }

    /// The faults, regardless of the protocol.
    pub const fn set(&self) -> FaultSet {
        self.set
    }

    /// The faults for a protocol to which `all` means `possible`.
    pub fn set_within(&self, mut possible: FaultSet) -> FaultSet {
        if !self.is_swarm() {
            return self.set;
        }
        possible.extend(self.set.named());
        self.removals().for_each(|fault| possible.remove(fault));
        possible
    }

    /// Whether each seed has a random subset of the faults.
    pub fn is_swarm(&self) -> bool {
        self.names().any(|name| name == ALL) || self.names().all(|name| name.starts_with('-'))
    }

    /// Whether a workload may add faults of its own, all of which stop nodes.
    pub fn allows_own_faults(&self) -> bool {
        self.is_swarm() && self.set.contains(Fault::Crash)
    }

    /// Whether the list names `fault` as one to inject.
    pub fn requires(&self, fault: Fault) -> bool {
        self.set.named().any(|named| named == fault)
    }

    /// Whether the list removes `fault`, or removes its parents from `all`.
    pub fn forbids(&self, fault: Fault) -> bool {
        self.removals().any(|removed| removed == fault)
            || (self.is_swarm() && fault.is_variant() && !self.set.contains(fault))
    }

    fn removals(&self) -> impl Iterator<Item = Fault> {
        self.names().filter_map(|name| name.strip_prefix('-')?.parse().ok())
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.list.split(',')
    }
}

impl FromStr for Faults {
    type Err = SimulatorError;

    fn from_str(list: &str) -> Result<Self, SimulatorError> {
        let set = list.parse()?;

        // The order has no meaning, so shards that differ only in it belong together.
        let mut names = Vec::from_iter(list.split(',').map(str::trim));
        names.sort_unstable_by_key(|name| (name.starts_with('-'), *name));
        names.dedup();
        Ok(Self { list: names.join(","), set })
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.list)
    }
}

/// The form in replay files and shards.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Stored {
    Swarm,
    Listed(String),
}

impl From<Faults> for Stored {
    fn from(faults: Faults) -> Self {
        if faults.list == ALL { Self::Swarm } else { Self::Listed(faults.list) }
    }
}

impl TryFrom<Stored> for Faults {
    type Error = SimulatorError;

    fn try_from(stored: Stored) -> Result<Self, SimulatorError> {
        match stored {
            Stored::Swarm => Ok(Self::all()),
            Stored::Listed(list) => list.parse(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::faults_and_lost_disks;

    fn faults(list: &str) -> Faults {
        list.parse().unwrap()
    }

    #[test]
    fn only_lists_based_on_all_are_swarms() {
        for list in ["all", "all,-loss", "-loss,-outage", "outage,all"] {
            assert!(faults(list).is_swarm(), "{list}");
        }
        for list in ["none", "crash", "bandwidth", "crash,-outage", &FaultSet::all().to_string()] {
            assert!(!faults(list).is_swarm(), "{list}");
        }
    }

    #[test]
    fn all_means_the_faults_of_the_protocol() {
        let has_lost_disks =
            |list| faults(list).set_within(faults_and_lost_disks()).contains(Fault::LostDisk);
        assert!(has_lost_disks("all") && has_lost_disks("all,-loss"));
        assert!(!has_lost_disks("all,-lost-disk") && !has_lost_disks("crash"));
    }

    #[test]
    fn stored_list_names_the_same_faults() {
        for list in ["all", "all,-loss", "slow-step", "all,outage"] {
            let json = serde_json::to_string(&faults(list)).unwrap();
            let read: Faults = serde_json::from_str(&json).unwrap();
            assert_eq!(read, faults(list));
            assert!(read.set().named().eq(faults(list).set().named()), "{list}");
        }
        assert_eq!(faults("loss, crash"), faults("crash,loss"));
    }
}
