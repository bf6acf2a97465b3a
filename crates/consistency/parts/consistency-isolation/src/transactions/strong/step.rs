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
    /// The source read the last known version and wrote the key, so every writer that it did not
    /// see follows it. This is an rw edge, and also a ww edge under snapshot isolation and above.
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

/// The reason why saturation added an arc: earlier arcs order `from` before `to`, and `reader` read
/// a particular version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Forced {
    pub(crate) arc: u32,
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// [`NONE`](crate::transactions::facts::NONE) if the reason includes no read.
    pub(crate) reader: u32,
    /// The extra order that the derivation needs. Set by `Constraints::inherit`.
    pub(crate) extra_order: ExtraOrder,
    /// Whether the derivation needs an rw edge.
    pub(crate) needs_rw: bool,
}

/// The order that a cycle needs in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ExtraOrder {
    Nothing,
    Session,
    RealTime,
}
