//! Offsets in a snapshot transfer, which chunks and their responses carry.
//!
//! An offset is one 64-bit integer, in memory and on the wire, so that it does not enlarge
//! [`Message`](crate::Message).
//!
//! | snapshot | encoding |
//! |---|---|
//! | ordinary | bit 63 is clear, and the others count the commands |
//! | external | bit 63 is set, bits 40 to 62 identify the transfer, and bits 0 to 39 count the parts |

use core::fmt;

use crate::Index;
use crate::compaction::ViewId;

const EXTERNAL_FLAG: u64 = 1 << 63;
const PARTS_BITS: u32 = 40;
const PARTS_MASK: u64 = (1 << PARTS_BITS) - 1;

/// How much of a snapshot precedes a chunk: a number of commands, or an [`ExternalOffset`].
///
/// ```
/// use raft_core::Index;
/// use raft_core::parts::SnapshotOffset;
/// let offset = SnapshotOffset::from(Index(7));
/// assert_eq!((offset.commands(), offset.external()), (Some(Index(7)), None));
/// ```
#[derive(Clone, Copy, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename = "Index"))]
pub struct SnapshotOffset(u64);

impl SnapshotOffset {
    /// The number of commands before the offset, if the snapshot is an ordinary one.
    #[must_use]
    pub const fn commands(self) -> Option<Index> {
        if self.0 & EXTERNAL_FLAG == 0 { Some(Index(self.0)) } else { None }
    }

    /// The transfer and its progress, if the snapshot is external.
    #[must_use]
    pub const fn external(self) -> Option<ExternalOffset> {
        if self.commands().is_some() {
            return None;
        }
        Some(ExternalOffset::new(ViewId(self.0 >> PARTS_BITS), self.0 & PARTS_MASK))
    }
}

/// The offset after this many commands of an ordinary snapshot. It saturates at 2⁶³ - 1.
impl From<Index> for SnapshotOffset {
    fn from(Index(commands): Index) -> Self {
        Self(commands.min(EXTERNAL_FLAG - 1))
    }
}

impl From<ExternalOffset> for SnapshotOffset {
    fn from(ExternalOffset { transfer, parts }: ExternalOffset) -> Self {
        Self(EXTERNAL_FLAG | transfer << PARTS_BITS | parts & PARTS_MASK)
    }
}

impl fmt::Debug for SnapshotOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.external() {
            Some(offset) => write!(f, "{offset:?}"),
            None => write!(f, "{:?}", Index(self.0)),
        }
    }
}

/// Displays the number of parts if the snapshot is external, and else the number of commands.
impl fmt::Display for SnapshotOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.external().map_or(self.0, |offset| offset.parts))
    }
}

/// An offset in the transfer of an [external snapshot](crate::docs::external_snapshots).
///
/// ```
/// use raft_core::parts::{ExternalOffset, SnapshotOffset};
/// let external = ExternalOffset { transfer: 5, parts: 2 };
/// let offset = SnapshotOffset::from(external);
/// assert_eq!((offset.commands(), offset.external()), (None, Some(external)));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct ExternalOffset {
    /// Identifies the transfer, modulo 2²³. The snapshot's position does not, because two views of
    /// one state may order their commands differently.
    pub transfer: u64,
    /// The number of parts (chunks) before this offset, modulo 2⁴⁰.
    pub parts: u64,
}

impl ExternalOffset {
    pub(crate) const fn new(view: ViewId, parts: u64) -> Self {
        Self { transfer: view.0 % (EXTERNAL_FLAG >> PARTS_BITS), parts }
    }
}
