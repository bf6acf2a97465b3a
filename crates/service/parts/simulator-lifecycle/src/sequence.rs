//! Sequences of operator actions as plain data, and their enumeration up to a given depth.
//!
//! The name of a sequence lists its steps. In each step, the node at that position acts:
//!
//! - `stop:1`, `start:1`: stops until it is started, or until the repairs begin.
//! - `lose:1`, `lose:1+2`: restarts with an empty data directory.
//! - `move:1`: restarts at a new address.
//! - `replace:1`: gets a successor, which takes its position.
//! - `foreign-node:1`: gives its address to an empty node of another cluster.
//! - `foreign-server:1`: gives its address to a single server that has data.
//! - `start:1`, `older:1`, `newer:1`: during bootstrap: starts or restarts with no backup, or with
//!   one of two.
//!
//! These steps are not enumerated, but you can use them in the name of a sequence:
//!
//! - `join:4`: is added.
//! - `snapshot:1`, `roll-back:1`: gets a volume snapshot; restarts from it.
//! - `recover:1`: continues alone after a forced recovery. The others stay down until they are
//!   started. In `service`, which recovers by a restore, it only restarts.
//! - `hide:1`, `reveal:1`: has a name that its peers cannot resolve; can resolve again.
//! - `write:1`: receives 60 writes.

use std::fmt;

/// The numbers of initial and added members, for sequences on a running cluster.
const RUNNING_SIZES: [(u32, u32); 4] = [(1, 0), (3, 0), (1, 2), (3, 1)];

/// The numbers of initial members, for sequences that bootstrap a cluster.
const BOOTSTRAP_SIZES: [u32; 2] = [1, 3];

/// Longer sequences in which an outdated data directory returns: the size of the cluster, and the
/// steps.
const RETURNS: [(&str, &str); 8] = [
    // Rejected nodes run together while the node that rejected them is down.
    ("3+0", "recover:1,join:4,start:2,start:3,stop:1,start:1"),
    ("3+0", "snapshot:2,snapshot:3,stop:3,roll-back:2,roll-back:3,stop:1,recover:1"),
    // A copy of the first node meets its former peers, with and without their quorum, before and
    // after its log has overtaken theirs.
    ("1+0", "snapshot:1,join:2,join:3,hide:1,roll-back:1,reveal:1"),
    ("1+0", "snapshot:1,join:2,join:3,hide:1,roll-back:1,write:1,reveal:1"),
    ("1+0", "snapshot:1,join:2,join:3,stop:2,stop:3,roll-back:1,start:2,start:3"),
    ("1+0", "snapshot:1,join:2,join:3,stop:2,stop:3,roll-back:1,write:1,start:2,start:3"),
    // The outdated nodes form a quorum before they meet the node that would reject them.
    ("3+0", "recover:1,stop:1,start:2,start:3,start:1"),
    ("3+0", "stop:2,stop:3,snapshot:2,snapshot:3,start:2,stop:1,roll-back:2,roll-back:3,start:1"),
];

/// A family of sequences.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Family {
    Running,
    Founding,
    /// The sequences that begin with one of [`RETURNS`].
    Returning,
}

/// A cluster, and the actions that its operator takes in order. `Display` gives its name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Sequence {
    pub(crate) by_name: bool,
    pub(crate) initial_members: u32,
    pub(crate) added_members: u32,
    pub(crate) states_cluster_id: bool,
    /// Whether the steps begin before any node has started.
    pub(crate) is_bootstrap: bool,
    pub(crate) steps: Vec<Step>,
}

/// The position of a node in its cluster. A replacement inherits it.
pub(crate) type Slot = usize;

/// An action, including any stop and restart that it needs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Step {
    Stop(Slot),
    Start(Slot),
    LoseDisk(Slot),
    LoseDisks(Slot, Slot),
    Move(Slot),
    Replace(Slot),
    /// Reassigns the address that the slot had before a move or a replacement. If there is no such
    /// address, the slot's node is stopped and loses its current address.
    GiveAddress(Slot, ForeignNode),
    /// Starts or restarts an initial member.
    Launch(Slot, Option<Backup>),

    // The remaining steps are not enumerated, because they take effect only in combination.
    Join(Slot),
    Snapshot(Slot),
    RollBack(Slot),
    /// Kills all nodes, and restarts this one after a forced recovery.
    Recover(Slot),
    /// Makes the node's name unresolvable for its peers. Clients still reach it.
    Hide(Slot),
    Reveal(Slot),
    /// Sends a burst of writes to the node.
    Write(Slot),
}

/// A node of an unrelated cluster with the same name.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ForeignNode {
    /// One of two initial members that have never run.
    Empty,
    /// A single server that has acknowledged writes.
    Server,
}

/// A backup that an initial member can restore.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Backup {
    /// The backup with fewer writes.
    Older,
    /// The backup with more writes.
    Newer,
}

impl Backup {
    /// The log index of both backups, so that they differ only in their contents.
    pub const INDEX: u64 = 1_000;

    pub(crate) const CHOICES: [Option<Self>; 3] = [None, Some(Self::Older), Some(Self::Newer)];

    /// The number of writes in the backup.
    #[must_use]
    pub const fn writes(self) -> u64 {
        match self {
            Self::Older => 10,
            Self::Newer => 20,
        }
    }
}

impl Sequence {
    /// All sequences of a family with at most `depth` further steps, the shallowest first.
    pub(crate) fn all(family: Family, depth: usize) -> Vec<Self> {
        let mut all = if family == Family::Returning { Self::returns() } else { Self::roots() };
        all.retain(|root| root.is_bootstrap == (family == Family::Founding));

        let mut deepest = 0;
        for _ in 0..depth {
            let extensions: Vec<Self> = all[deepest..].iter().flat_map(Self::extensions).collect();
            deepest = all.len();
            all.extend(extensions);
        }
        all
    }

    /// Looks up a sequence by name.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let terminated = format!("{name},");
        let mut candidates = Self::roots();
        loop {
            let is_prefix = |it: &Self| terminated.starts_with(&format!("{it},"));
            let prefix = candidates.into_iter().find(is_prefix)?;
            if prefix.to_string() == name {
                return Some(prefix);
            }
            candidates = prefix.extensions();
            candidates.extend(prefix.named_steps().into_iter().map(|step| prefix.with(step)));
        }
    }

    /// The number of hosts that the cluster and the steps need.
    pub(crate) fn hosts(&self) -> u32 {
        let spares = self.steps.iter().map(|step| match step {
            Step::Replace(_) | Step::Join(_) => 1,
            Step::GiveAddress(_, foreign_node) => foreign_node.hosts(),
            _ => 0,
        });
        self.initial_members + self.added_members + spares.sum::<u32>()
    }

    /// The sequences without a step.
    fn roots() -> Vec<Self> {
        let mut roots = Vec::new();
        for by_name in [false, true] {
            let root = |(initial_members, added_members), states_cluster_id, is_bootstrap| Self {
                by_name,
                initial_members,
                added_members,
                states_cluster_id,
                is_bootstrap,
                steps: Vec::new(),
            };
            for is_stated in [false, true] {
                roots.extend(RUNNING_SIZES.map(|size| root(size, is_stated, false)));
            }
            roots.extend(BOOTSTRAP_SIZES.map(|size| root((size, 0), false, true)));
        }
        roots
    }

    /// Each of [`RETURNS`], in each style of configuration.
    fn returns() -> Vec<Self> {
        let mut all = Vec::new();
        for (size, steps) in RETURNS {
            for naming in ["by-id", "by-name"] {
                for state in ["unstated", "stated"] {
                    let name = format!("{naming},{size},{state},{steps}");
                    all.push(Self::named(&name).expect("the steps are valid"));
                }
            }
        }
        all
    }

    fn slots(&self) -> Slot {
        let joins = self.steps.iter().filter(|step| matches!(step, Step::Join(_))).count();
        (self.initial_members + self.added_members) as Slot + joins
    }

    fn with(&self, step: Step) -> Self {
        Self { steps: [&self.steps[..], &[step]].concat(), ..*self }
    }

    /// The next steps that only a name selects.
    fn named_steps(&self) -> Vec<Step> {
        if self.is_bootstrap {
            return Vec::new();
        }
        let kinds =
            [Step::Snapshot, Step::RollBack, Step::Recover, Step::Hide, Step::Reveal, Step::Write];
        let steps = kinds.into_iter().flat_map(|kind| (0..self.slots()).map(kind));
        steps.chain([Step::Join(self.slots())]).collect()
    }

    /// The sequences with one more enumerated step.
    fn extensions(&self) -> Vec<Self> {
        let slots = self.slots();
        let mut steps = Vec::new();
        for slot in 0..slots {
            if self.is_bootstrap {
                steps.extend(Backup::CHOICES.map(|backup| Step::Launch(slot, backup)));
                continue;
            }
            steps.extend([
                if self.leaves_stopped(slot) { Step::Start(slot) } else { Step::Stop(slot) },
                Step::LoseDisk(slot),
                Step::Move(slot),
                Step::Replace(slot),
                Step::GiveAddress(slot, ForeignNode::Empty),
                Step::GiveAddress(slot, ForeignNode::Server),
            ]);
            steps.extend((slot + 1..slots).map(|other| Step::LoseDisks(slot, other)));
        }

        steps.into_iter().map(|step| self.with(step)).collect()
    }

    fn leaves_stopped(&self, slot: Slot) -> bool {
        let mut is_stopped = false;
        let mut has_former_address = false;
        for &step in &self.steps {
            match step {
                Step::Stop(it) if it == slot => is_stopped = true,
                Step::Start(it) | Step::LoseDisk(it) if it == slot => is_stopped = false,
                Step::Join(it) | Step::RollBack(it) if it == slot => is_stopped = false,
                Step::Recover(it) => is_stopped = it != slot,
                Step::LoseDisks(one, other) if one == slot || other == slot => is_stopped = false,
                Step::Move(it) | Step::Replace(it) if it == slot => {
                    is_stopped = false;
                    has_former_address = true;
                }
                Step::GiveAddress(it, _) if it == slot => {
                    is_stopped |= !has_former_address;
                    has_former_address = false;
                }
                _ => {}
            }
        }
        is_stopped
    }
}

impl ForeignNode {
    pub(crate) const fn hosts(self) -> u32 {
        match self {
            Self::Empty => 2,
            Self::Server => 1,
        }
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let naming = if self.by_name { "by-name" } else { "by-id" };
        let state = match (self.is_bootstrap, self.states_cluster_id) {
            (true, _) => "new",
            (false, true) => "stated",
            (false, false) => "unstated",
        };
        write!(f, "{naming},{}+{},{state}", self.initial_members, self.added_members)?;
        self.steps.iter().try_for_each(|step| write!(f, ",{step}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, slot) = match *self {
            Self::LoseDisks(one, other) => return write!(f, "lose:{}+{}", one + 1, other + 1),
            Self::Stop(slot) => ("stop", slot),
            Self::Start(slot) | Self::Launch(slot, None) => ("start", slot),
            Self::LoseDisk(slot) => ("lose", slot),
            Self::Move(slot) => ("move", slot),
            Self::Replace(slot) => ("replace", slot),
            Self::GiveAddress(slot, ForeignNode::Empty) => ("foreign-node", slot),
            Self::GiveAddress(slot, ForeignNode::Server) => ("foreign-server", slot),
            Self::Launch(slot, Some(Backup::Older)) => ("older", slot),
            Self::Launch(slot, Some(Backup::Newer)) => ("newer", slot),
            Self::Join(slot) => ("join", slot),
            Self::Snapshot(slot) => ("snapshot", slot),
            Self::RollBack(slot) => ("roll-back", slot),
            Self::Recover(slot) => ("recover", slot),
            Self::Hide(slot) => ("hide", slot),
            Self::Reveal(slot) => ("reveal", slot),
            Self::Write(slot) => ("write", slot),
        };
        write!(f, "{verb}:{}", slot + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enumeration_has_expected_size() {
        let up_to = |depth, steps: usize| (0..=depth).map(|it| steps.pow(it)).sum::<usize>();
        let running = up_to(2, 6) + 2 * up_to(2, 21) + up_to(2, 30);
        assert_eq!(Sequence::all(Family::Running, 2).len(), 4 * running);
        assert_eq!(Sequence::all(Family::Founding, 4).len(), 2 * (up_to(4, 3) + up_to(4, 9)));
    }

    #[test]
    fn sequence_names_round_trip() {
        let all = [Sequence::all(Family::Running, 2), Sequence::all(Family::Founding, 3)].concat();
        for sequence in all.into_iter().step_by(11) {
            assert_eq!(Sequence::named(&sequence.to_string()), Some(sequence));
        }
        assert_eq!(Sequence::named("by-id,3+0,stated,start:1"), None);
        assert_eq!(Sequence::named("by-id,3+0,stated,stop:4"), None);
    }
}
