//! Updates as values, so that a client can send them to the replica that applies them.
//!
//! # One context for all parts
//!
//! Each field of a tuple and each value of a `BTreeMap` counts the dots of an actor independently.
//! A store's [`Writer`] makes a part continue above the actor's last dot in *any* part. The union
//! of their read contexts then covers, in each part, exactly the updates that were read.

use clocks::{Actor, ClockError, HlcStamp};
use transport::NodeId;

use super::{Merge, ReadContext};

/// The default actor type, which a store assigns: a node and an incarnation number.
pub type ActorId = Actor<NodeId>;

/// The actor and the time of an update.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Writer {
    /// The actor. The state contains all its earlier updates.
    pub actor: ActorId,
    /// Greater than the timestamp of every update in the state.
    pub stamp: HlcStamp,
    /// The actor for parts without a reset, which lose their history in a delete. Only a store's
    /// writer has one.
    renewed: Option<ActorId>,
    /// The number of the actor's last dot in any part of the value.
    pub(super) last: u64,
    /// Whether a reset leaves markers of the counters in a map.
    pub(crate) creates_markers: bool,
}

impl Writer {
    /// Creates a writer from an actor and a timestamp.
    #[must_use]
    pub const fn new(actor: ActorId, stamp: HlcStamp) -> Self {
        Self { actor, stamp, renewed: None, last: 0, creates_markers: true }
    }

    /// A writer whose `actor` lasts across resets.
    #[cfg(feature = "codec")]
    pub(crate) const fn across_resets(
        actor: ActorId,
        renewed: ActorId,
        last: u64,
        stamp: HlcStamp,
    ) -> Self {
        Self { actor, stamp, renewed: Some(renewed), last, creates_markers: true }
    }

    /// The writer for a part of this type.
    pub(crate) const fn for_part<P: Crdt>(self) -> Self {
        match self.renewed {
            Some(renewed) if !P::OBSERVES => Self::new(renewed, self.stamp),
            _ => self,
        }
    }

    /// Updates one part of a value. In a store, later parts then get higher dots.
    pub(super) fn write_part<P: Crdt>(
        &mut self,
        part: &mut P,
        write: impl FnOnce(&mut P, Self) -> Result<(), ClockError>,
    ) -> Result<(), ClockError> {
        write(part, self.for_part::<P>())?;
        if self.renewed.is_some() {
            self.last = self.last.max(part.read_context().last(&self.actor));
        }
        Ok(())
    }
}

/// A CRDT whose updates are values. A store needs this to apply them for its clients.
///
/// | type | update | read contexts and reset |
/// |---|---|---|
/// | [`Counter`](super::Counter) | the amount to add | only inside an `OrMap` |
/// | [`LwwRegister`](super::LwwRegister) | the new value | only inside an `OrMap` |
/// | [`MvRegister`](super::MvRegister) | the new value | yes |
/// | [`OrSet`](super::OrSet), [`DeltaSet`](super::DeltaSet) | a [`SetUpdate`](super::SetUpdate) | yes |
/// | [`OrMap`](super::OrMap) | a [`MapUpdate`](super::MapUpdate) | yes |
/// | `BTreeMap<K, V>` | a key and an update of its value | if `V` has them |
/// | a tuple | an optional update for each field | for the fields that have them |
///
/// A type of your own needs only [`apply`](Self::apply):
///
/// ```
/// use stores::crdt::{ClockError, Crdt, Merge, Writer};
///
/// #[derive(Default)]
/// struct HighScore(u32);
///
/// impl Merge for HighScore {
///     fn merge(&mut self, other: &Self) -> bool {
///         let is_higher = other.0 > self.0;
///         self.0 = self.0.max(other.0);
///         is_higher
///     }
/// }
///
/// impl Crdt for HighScore {
///     type Update = u32;
///
///     fn apply(&mut self, score: &u32, _: Writer) -> Result<(), ClockError> {
///         self.merge(&Self(*score));
///         Ok(())
///     }
/// }
/// ```
///
/// To get read contexts and a reset, wrap one of the types above, or a tuple of them, and forward
/// all constants and methods to it.
pub trait Crdt: Merge + Default {
    /// One update.
    type Update;

    /// Whether every update replaces the whole visible value, as far as the client has read it. The
    /// result then has no causal dependency on the old value.
    const OVERWRITES: bool = false;

    /// Whether the type has read contexts and a [`reset`](Self::reset). Otherwise a store deletes a
    /// value by discarding it.
    const OBSERVES: bool = false;

    /// Whether a state must be kept after its [`reset`](Self::reset), because it holds metadata
    /// that [`repeat_reset`](Self::repeat_reset) cannot reconstruct, such as the amounts that were
    /// removed from a map. A `BTreeMap` then empties its entries instead of dropping them.
    const OUTLIVES_RESET: bool = Self::OBSERVES;

    /// Applies an update that has seen the whole state.
    ///
    /// # Errors
    ///
    /// A counter is exhausted. A map or a tuple may then be partly updated; a store discards it.
    fn apply(&mut self, update: &Self::Update, writer: Writer) -> Result<(), ClockError>;

    /// The updates that a reader of this state has seen.
    fn read_context(&self) -> ReadContext {
        ReadContext::new()
    }

    /// Applies an update that cancels only what `context` covers. The context may also cover
    /// updates that the state does not have.
    ///
    /// # Errors
    ///
    /// Those of [`apply`](Self::apply).
    fn apply_observed(
        &mut self,
        update: &Self::Update,
        context: &ReadContext,
        writer: Writer,
    ) -> Result<(), ClockError> {
        let _ = context;
        self.apply(update, writer)
    }

    /// Cancels the updates that `context` covers, for a delete.
    ///
    /// With [`OBSERVES`](Self::OBSERVES), the state must remember them, so that a merge does not
    /// restore them, and so that their actors can continue. The default discards the state.
    ///
    /// # Errors
    ///
    /// Those of [`apply`](Self::apply).
    fn reset(&mut self, context: &ReadContext, writer: Writer) -> Result<(), ClockError> {
        let _ = (context, writer);
        *self = Self::default();
        Ok(())
    }

    /// Reapplies earlier resets after a merge. This is needed inside a `BTreeMap`, whose reset may
    /// drop entries together with their metadata.
    fn repeat_reset(&mut self, cancelled: &ReadContext) {
        let _ = cancelled;
    }

    /// Whether this state, after a reset, holds markers of amounts that were removed from a map. A
    /// delete without room for all entries of a `BTreeMap` keeps only the entries with markers.
    fn has_markers(&self) -> bool {
        Self::OUTLIVES_RESET
    }
}

/// Whether `context` covers every update of `other`. A store replicates whole states, so its
/// contexts have no gaps.
pub(crate) fn covers(context: &ReadContext, other: &ReadContext) -> bool {
    other.actors().all(|actor| other.last(actor) <= context.last(actor))
}
