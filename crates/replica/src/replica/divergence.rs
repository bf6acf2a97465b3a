//! The divergence marker: a log record that persists this node's `Diverged` verdict across
//! restarts.
//!
//! It is encoded as a chunk of a snapshot that is never completed. Raft's recovery therefore skips
//! it in every release, and no new record type is needed.
//!
//! | event | effect |
//! |---|---|
//! | the node diverges, or agrees again | writes a marker with the comparison's log index, or with zero if it agrees |
//! | a diverged node writes a checkpoint | the newest marker is kept, and a new marker follows the checkpoint |
//! | the node starts as the only voter, as after a forced recovery | the verdict is dropped |
//!
//! # Invariant
//!
//! No checkpoint deletes the only marker of a diverged node, wherever a crash truncates the log.
//!
//! # State
//!
//! Owns [`Marker`]. A new verdict also sets `wake_at`.

use core::mem;

use raft_core::{Batch, Index, Position, Raft, Record, Term};
use transport::{Context, Process, Stored, Time, Token};

use super::Replica;
use crate::Machine;

/// No snapshot has this term.
const MARKER_TERM: Term = Term(u64::MAX);

/// The content of one marker record.
struct MarkerRecord {
    diverged_at: Option<Index>,
}

impl MarkerRecord {
    fn encode<C: raft_core::Command>(self) -> Record<C> {
        let position = Position { term: MARKER_TERM, index: self.diverged_at.unwrap_or(Index(0)) };
        Record::Snapshot { position, commands: Batch::blank(MARKER_TERM, Index(1)) }
    }

    /// Returns `None` for Raft's own records.
    fn decode<C>(record: &Record<C>) -> Option<Self> {
        match *record {
            Record::Snapshot { position: Position { term: MARKER_TERM, index }, .. } => {
                Some(Self { diverged_at: (index > Index(0)).then_some(index) })
            }
            _ => None,
        }
    }
}

/// This node's verdict, and its record in the log.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Marker {
    /// The index of the comparison that found this node diverged, until it agrees again.
    diverged_at: Option<Index>,
    /// The token of the newest marker, if that records a divergence.
    token: Option<Token>,
    /// Whether a record must be written at the end of the step.
    is_due: bool,
    /// Whether the requests that were open at the verdict have yet to be ended.
    is_new: bool,
}

impl Marker {
    /// The node has not diverged, and its log does not say otherwise.
    pub(super) const NONE: Self =
        Self { diverged_at: None, token: None, is_due: false, is_new: false };

    /// Processes the next record of the recovered log.
    pub(super) fn recover<C>(&mut self, stored: &Stored<Record<C>>) {
        if let Some(marker) = MarkerRecord::decode(&stored.record) {
            self.diverged_at = marker.diverged_at;
            self.token = self.diverged_at.map(|_| stored.token);
        }
    }

    /// Clears the verdict if this node is the only voter. Its state is then authoritative, and a
    /// forced recovery may have truncated the log before the comparison entry.
    pub(super) fn end_recovery<C>(&mut self, raft: &Raft<C>) {
        let Some(members) = raft.members() else { return };
        let voters = members.ids().into_iter().filter(|id| members.is_voter(*id));
        if voters.eq([raft.config().id()]) {
            self.is_due = self.diverged_at.take().is_some();
        }
    }

    /// Returns the first record that a checkpoint must keep. Raft itself needs the records from
    /// `keep_from` on.
    pub(super) fn on_checkpoint(&mut self, keep_from: Token) -> Token {
        let Some(token) = self.token else { return keep_from };
        debug_assert!(
            self.diverged_at.is_some() || self.is_due,
            "only a divergence retains the log"
        );
        // A new marker lets the next checkpoint delete this one.
        self.is_due = true;
        keep_from.min(token)
    }

    /// Appends a record with the current verdict.
    #[cold]
    pub(super) fn write<C, P: Process<Record = Record<C>>>(&mut self, cx: &mut Context<'_, P>)
    where
        C: raft_core::Command,
    {
        let token = cx.persist(MarkerRecord { diverged_at: self.diverged_at }.encode());
        self.token = self.diverged_at.map(|_| token);
        self.is_due = false;
    }

    /// Returns `true` once after the node has diverged.
    #[inline]
    pub(super) fn take_new_verdict(&mut self) -> bool {
        self.is_new && mem::take(&mut self.is_new)
    }

    pub(super) const fn is_due(&self) -> bool {
        self.is_due
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Stores [`Comparisons::diverged_at`](crate::comparison::Comparisons::diverged_at) in the
    /// write-ahead log, if it has changed. Call it between the steps of the replica.
    ///
    /// After a new divergence, the next step ends the open requests of this node's clients, apart from
    /// cluster changes and follow-ups. Writes in flight end as unknown. The caller must reject later
    /// requests.
    pub fn store_divergence<P>(&mut self, diverged_at: Option<Index>, cx: &mut Context<'_, P>)
    where
        P: Process<Record = Record<M::Command>>,
    {
        if self.marker.diverged_at != diverged_at {
            if self.marker.diverged_at.is_none() {
                self.marker.is_new = true;
                self.wake_at = Some(Time::ZERO);
            }
            self.marker.diverged_at = diverged_at;
            self.marker.write(cx);
        }
    }

    /// The most recently [stored](Self::store_divergence) value, which survives restarts.
    #[must_use]
    pub const fn stored_divergence(&self) -> Option<Index> {
        self.marker.diverged_at
    }
}
