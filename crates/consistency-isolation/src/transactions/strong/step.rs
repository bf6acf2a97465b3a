//! The edges of a dependency cycle, and their reasons.

/// One step of a cycle between transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) source: u32,
    pub(crate) target: u32,
    pub(crate) kind: Kind,
    pub(crate) key: u32,
    /// The reason for the step, if saturation added it.
    pub(crate) forced: Option<Forced>,
}

/// The meaning of an arc.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Session,
    RealTime,
    ReadsFrom,
    Overwrites,
    Misses,
    /// The source read the last known version and wrote the key. Every other writer that it did not see follows it. The
    /// arc is a missed write, and also a later version than the source's own if every level concerned is at least
    /// snapshot isolation.
    Follows,
    /// From a transaction's start to its commit.
    Own,
}

impl Kind {
    const ALL: [Self; 7] = [
        Self::Session,
        Self::RealTime,
        Self::ReadsFrom,
        Self::Overwrites,
        Self::Misses,
        Self::Follows,
        Self::Own,
    ];

    pub(super) const fn label(self, key: u32) -> u32 {
        (key << 3) | self as u32
    }

    pub(crate) fn of(label: u32) -> Self {
        let kind = Self::ALL.get((label & 7) as usize);
        kind.copied().unwrap_or(Self::Own)
    }
}

/// The key of a label.
pub(crate) const fn key_of(label: u32) -> u32 {
    label >> 3
}

/// The reason why an arc was added: earlier arcs order `from` before `to`, and `reader` read a certain version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Forced {
    pub(crate) arc: u32,
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// [`NONE`](crate::transactions::facts::NONE) if the reason includes no read.
    pub(crate) reader: u32,
    /// The orders besides dependencies on which the reason depends. `Constraints::inherit` sets it.
    pub(crate) besides: Besides,
    /// Whether the reason depends on a missed write.
    pub(crate) needs_missed: bool,
}

/// The orders of sessions and of time that a cycle needs besides dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Besides {
    Nothing,
    Session,
    RealTime,
}
