//! Sets of faults.
//!
//! 1. A variant is a member while its parents are, unless it was removed. Inserting a variant
//!    inserts its parents, so a variant never occurs without them.
//! 2. A set remembers the members that were *named*: inserted or parsed one by one. A campaign has no
//!    verdict unless each of them occurs. Neither `all` nor a removal names a fault.

use core::fmt;
use core::hash::{Hash, Hasher};
use core::str::FromStr;

use crate::{Fault, SimulatorError};

/// A set of faults, with their [variants](Fault::VARIANTS).
///
/// It parses from a list such as `loss,crash,clock-drift`. The list may also have `all` or `none`,
/// and `-` before a name removes that fault. Sets with the same members are equal.
///
/// ```
/// use simulator::{Fault, FaultSet};
/// let set: FaultSet = "crash, loss".parse()?;
/// assert!(set.contains(Fault::Crash) && !set.contains(Fault::Pause));
/// assert_eq!(set.to_string(), "loss,crash");
/// assert!("crush".parse::<FaultSet>().is_err());
///
/// let set: FaultSet = "all,-duplicate,-outage".parse()?;
/// assert!(set.contains(Fault::SlowStep) && !set.contains(Fault::LateDuplicate));
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Copy, Debug, Default, Eq)]
pub struct FaultSet {
    members: u32,
    /// A subset of `members`.
    named: u32,
    /// The faults that were removed, and not inserted since.
    removed: u32,
}

const fn bit(fault: Fault) -> u32 {
    1 << fault as u32
}

const fn bits(mut faults: &[Fault]) -> u32 {
    let mut bits = 0;
    while let [fault, rest @ ..] = faults {
        bits |= bit(*fault);
        faults = rest;
    }
    bits
}

const VARIANTS: u32 = bits(&Fault::VARIANTS);

impl FaultSet {
    /// Returns the empty set.
    #[must_use]
    pub const fn none() -> Self {
        Self { members: 0, named: 0, removed: 0 }
    }

    /// Returns the faults of [`Fault::ALL`], and all variants. Insert [`Fault::LostDisk`] if the
    /// workload replaces disks.
    #[must_use]
    pub const fn all() -> Self {
        Self { members: bits(&Fault::ALL) | VARIANTS, ..Self::none() }
    }

    /// Returns a set that names these faults, and has no other variants.
    pub(crate) fn exactly(faults: impl Iterator<Item = Fault>) -> Self {
        let members = faults.fold(0, |members, fault| members | bit(fault));
        Self { members, named: members, removed: 0 }
    }

    /// Adds `fault`, with its variants. A variant whose parents are missing adds them; for
    /// `Triggered` and `Outage`, that is `Partition`.
    pub const fn insert(&mut self, fault: Fault) {
        if fault.is_variant() && self.allowed_variants() & bit(fault) == 0 {
            self.members |= bits(fault.parents()[0]);
        }
        self.named |= bit(fault);
        self.removed &= !bit(fault);
        self.members |= bit(fault);
        self.members |= self.allowed_variants() & !self.removed;
    }

    /// Removes `fault`, and the variants that have no other parent in the set.
    pub const fn remove(&mut self, fault: Fault) {
        self.removed |= bit(fault);
        self.members &= !bit(fault);
        self.members &= !VARIANTS | self.allowed_variants();
        self.named &= self.members;
    }

    /// Returns `true` if `fault` is in the set.
    #[must_use]
    pub const fn contains(self, fault: Fault) -> bool {
        self.members & bit(fault) != 0
    }

    /// Returns `true` if the set is empty.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.members == 0
    }

    /// Iterates over the faults in the order of their declaration. A variant is listed only if it
    /// was named.
    pub fn iter(self) -> impl Iterator<Item = Fault> {
        faults_of(self.members & !VARIANTS | self.named)
    }

    /// Iterates over the members that were inserted or parsed by name, and not as part of `all` or
    /// of another fault.
    pub fn named(self) -> impl Iterator<Item = Fault> {
        faults_of(self.named)
    }

    /// The variants whose parents are members.
    const fn allowed_variants(self) -> u32 {
        let mut allowed = 0;
        let mut variants = Fault::VARIANTS.as_slice();
        while let [variant, other_variants @ ..] = variants {
            let mut groups = variant.parents();
            while let [group, other_groups @ ..] = groups {
                if bits(group) & !self.members == 0 {
                    allowed |= bit(*variant);
                }
                groups = other_groups;
            }
            variants = other_variants;
        }
        allowed
    }
}

fn faults_of(bits: u32) -> impl Iterator<Item = Fault> {
    Fault::EVERY.into_iter().filter(move |&fault| bits & bit(fault) != 0)
}

impl PartialEq for FaultSet {
    fn eq(&self, other: &Self) -> bool {
        self.members == other.members
    }
}

impl Hash for FaultSet {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.members.hash(state);
    }
}

impl Extend<Fault> for FaultSet {
    fn extend<I: IntoIterator<Item = Fault>>(&mut self, faults: I) {
        // Variants come last, so that they add a parent only if the list has none.
        faults_of(Self::exactly(faults.into_iter()).members).for_each(|fault| self.insert(fault));
    }
}

impl FromIterator<Fault> for FaultSet {
    fn from_iter<I: IntoIterator<Item = Fault>>(faults: I) -> Self {
        let mut set = Self::none();
        set.extend(faults);
        set
    }
}

impl FromStr for FaultSet {
    type Err = SimulatorError;

    fn from_str(list: &str) -> Result<Self, SimulatorError> {
        let (removed, added): (Vec<&str>, Vec<&str>) =
            list.split(',').map(str::trim).partition(|name| name.starts_with('-'));

        // A list of removals alone refers to all faults.
        let has_all = added.is_empty() || added.contains(&"all");
        let mut set = if has_all { Self::all() } else { Self::none() };
        let names = added.into_iter().filter(|name| !matches!(*name, "all" | "none"));
        set.extend(names.map(str::parse).collect::<Result<Vec<Fault>, _>>()?);
        for name in removed {
            set.remove(name[1..].parse()?);
        }
        Ok(set)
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
        faults_of(self.removed & self.allowed_variants()).try_for_each(|it| write!(f, ",-{it}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(list: &str) -> FaultSet {
        list.parse().unwrap()
    }

    fn variants(list: &str) -> Vec<Fault> {
        Fault::VARIANTS.into_iter().filter(|variant| set(list).contains(*variant)).collect()
    }

    #[test]
    fn lists_round_trip() {
        assert_eq!(set("all"), FaultSet::all());
        assert_eq!(set("none"), FaultSet::none());
        assert_eq!(set(&FaultSet::all().to_string()), FaultSet::all());
        for list in ["crash,lost-disk", "pause,slow-step,-outage", "crash,outage"] {
            assert_eq!(set(list).to_string(), list);
        }
    }

    #[test]
    fn unknown_names_are_rejected() {
        for list in ["", "loss,", "loss,quake", "all,-quake", "-", "-all"] {
            assert!(list.parse::<FaultSet>().is_err(), "{list}");
        }
    }

    #[test]
    fn all_excludes_lost_disk() {
        assert!(!FaultSet::all().contains(Fault::LostDisk));
        assert!(FaultSet::all().iter().eq(Fault::ALL));
    }

    #[test]
    fn variants_follow_their_parents() {
        assert_eq!(variants("all"), Fault::VARIANTS);
        assert_eq!(variants("duplicate,loss"), [Fault::LateDuplicate]);
        assert_eq!(variants("crash,-triggered"), [Fault::Outage]);
        assert_eq!(
            variants("-duplicate,-pause,-delay"),
            [Fault::Triggered, Fault::Outage],
            "these two have other parents"
        );
        assert_eq!(set("late-duplicate,-duplicate"), FaultSet::none());
    }

    #[test]
    fn variant_adds_only_missing_parents() {
        assert_eq!(set("bandwidth").to_string(), "loss,delay,bandwidth");
        assert_eq!(set("outage").to_string(), "partition,outage");
        assert_eq!(set("outage,crash").to_string(), "crash,outage");
    }

    #[test]
    fn removal_names_no_fault() {
        assert_eq!(set("all,-loss").named().count(), 0);
        assert!(set("all,lost-disk,-loss").named().eq([Fault::LostDisk]));
        assert!(set("crash,pause,-pause").named().eq([Fault::Crash]));
    }
}
