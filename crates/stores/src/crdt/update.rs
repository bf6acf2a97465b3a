//! Updates as values, so that a client can send them to the replica that applies them.

use alloc::collections::BTreeMap;

use clocks::{Actor, ClockError, HlcStamp};
use transport::NodeId;

use super::{Counter, LwwRegister, Merge, MvRegister, OrSet};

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
}

impl Writer {
    /// A writer with these fields.
    #[must_use]
    pub const fn new(actor: ActorId, stamp: HlcStamp) -> Self {
        Self { actor, stamp }
    }
}

/// A CRDT whose updates are values. A store needs this to apply them for its clients.
///
/// | type | update |
/// |---|---|
/// | [`Counter`] | the amount to add |
/// | [`OrSet`] | a [`SetUpdate`] |
/// | [`LwwRegister`], [`MvRegister`] | the new value |
/// | `BTreeMap<K, V>` | a key and an update of its value |
/// | a tuple | an optional update for each field |
///
/// A type of your own:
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
pub trait Crdt: Merge + Default {
    /// One update.
    type Update;

    /// Whether every update replaces the whole visible value. The result then has no causal
    /// dependency on the old value.
    const OVERWRITES: bool = false;

    /// Applies an update.
    ///
    /// # Errors
    ///
    /// A counter is exhausted. A map or a tuple may then be partly updated; a store discards it.
    fn apply(&mut self, update: &Self::Update, writer: Writer) -> Result<(), ClockError>;
}

/// An update of an [`OrSet`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum SetUpdate<T> {
    /// [`OrSet::insert`].
    Insert(T),
    /// [`OrSet::remove`].
    Remove(T),
    /// [`OrSet::clear`].
    Clear,
}

impl Crdt for Counter {
    type Update = i64;

    fn apply(&mut self, amount: &i64, writer: Writer) -> Result<(), ClockError> {
        self.add(&writer.actor, *amount)
    }
}

impl<T: Ord + Clone> Crdt for OrSet<T> {
    type Update = SetUpdate<T>;

    fn apply(&mut self, update: &SetUpdate<T>, writer: Writer) -> Result<(), ClockError> {
        match update {
            SetUpdate::Insert(element) => _ = self.insert(&writer.actor, element.clone())?,
            SetUpdate::Remove(element) => _ = self.remove(element),
            SetUpdate::Clear => self.clear(),
        }
        Ok(())
    }
}

impl<T: Clone> Crdt for LwwRegister<T> {
    type Update = T;
    const OVERWRITES: bool = true;

    fn apply(&mut self, value: &T, writer: Writer) -> Result<(), ClockError> {
        self.set_at(&writer.actor, value.clone(), writer.stamp);
        Ok(())
    }
}

impl<T: Clone> Crdt for MvRegister<T> {
    type Update = T;
    const OVERWRITES: bool = true;

    fn apply(&mut self, value: &T, writer: Writer) -> Result<(), ClockError> {
        self.set(&writer.actor, value.clone())
    }
}

impl<K: Ord + Clone, V: Crdt + Clone> Crdt for BTreeMap<K, V> {
    type Update = (K, V::Update);

    fn apply(&mut self, (key, update): &Self::Update, writer: Writer) -> Result<(), ClockError> {
        self.entry(key.clone()).or_default().apply(update, writer)
    }
}

macro_rules! update_fields {
    ($($field:ident $index:tt),+) => {
        impl<$($field: Crdt),+> Crdt for ($($field,)+) {
            type Update = ($(Option<$field::Update>,)+);

            fn apply(&mut self, update: &Self::Update, writer: Writer) -> Result<(), ClockError> {
                $(if let Some(update) = &update.$index {
                    self.$index.apply(update, writer)?;
                })+
                Ok(())
            }
        }
    };
}

update_fields!(A 0, B 1);
update_fields!(A 0, B 1, C 2);
update_fields!(A 0, B 1, C 2, D 3);
update_fields!(A 0, B 1, C 2, D 3, E 4);
update_fields!(A 0, B 1, C 2, D 3, E 4, F 5);
