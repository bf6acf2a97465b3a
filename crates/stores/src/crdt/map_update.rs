//! [`Crdt`] implementation for the observed-remove map, and update operations for its values.

use clocks::{ClockError, HlcStamp};

use super::map::{Change, Edit, MapValue};
use super::simple::into_clock_result;
use super::{
    ActorId, Counter, Crdt, DeltaSet, LwwRegister, MvRegister, OrMap, ReadContext, SetUpdate,
    UpdateError, Writer,
};

/// An update of an [`OrMap`] whose values have updates of type `U`.
///
/// ```
/// use stores::crdt::{ActorId, Counter, Crdt, HlcStamp, MapUpdate, OrMap, Writer};
/// use stores::transport::NodeId;
///
/// let writer = Writer::new(ActorId::new(NodeId(0), 1), HlcStamp::MIN);
/// let mut cart = OrMap::<&str, Counter>::new();
/// cart.apply(&MapUpdate::Update("milk", 2), writer)?;
/// cart.apply(&MapUpdate::Remove("milk"), writer)?;
/// cart.apply(&MapUpdate::Update("milk", 1), writer)?;
/// assert_eq!(cart.to_string(), "{milk: 1}");
/// # Ok::<(), stores::crdt::ClockError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum MapUpdate<K, U> {
    /// Updates the value of a key. An absent key starts from an empty value.
    Update(K, U),
    /// Removes a key. Concurrent updates to its value survive.
    Remove(K),
    /// Removes all keys.
    Clear,
}

/// An [`OrMap`] value that accepts the same updates as the stand-alone type. It is implemented for
/// every [`MapValue`] with the default actor type, except for a [`record!`](super::record!), for
/// which you define the updates yourself:
///
/// ```
/// use stores::crdt::map::{Change, Edit};
/// use stores::crdt::{ClockError, Counter, Crdt, HlcStamp, MapCrdt, UpdateError, Writer, record};
///
/// record! {
///     #[derive(Default)]
///     struct Votes {
///         up: Counter,
///         down: Counter,
///     }
/// }
///
/// impl Crdt for Votes {
///     type Update = bool;
///
///     fn apply(&mut self, is_up: &bool, writer: Writer) -> Result<(), ClockError> {
///         if *is_up { self.up.apply(&1, writer) } else { self.down.apply(&1, writer) }
///     }
/// }
///
/// impl MapCrdt for Votes {
///     fn edit(
///         votes: Edit<'_, Self>,
///         is_up: &bool,
///         _: HlcStamp,
///     ) -> Result<Change<Self>, UpdateError> {
///         match is_up {
///             true => votes.field(Self::up, |up| up.add(1)),
///             false => votes.field(Self::down, |down| down.add(1)),
///         }
///     }
/// }
/// ```
pub trait MapCrdt: Crdt + MapValue<Actor = ActorId> + Sized {
    /// Applies an update to a value in a map.
    ///
    /// # Errors
    ///
    /// A counter is exhausted.
    fn edit(
        value: Edit<'_, Self>,
        update: &Self::Update,
        stamp: HlcStamp,
    ) -> Result<Change<Self>, UpdateError>;
}

impl<K: Ord + Clone, V: MapCrdt> Crdt for OrMap<K, V> {
    type Update = MapUpdate<K, V::Update>;
    const OBSERVES: bool = true;

    fn apply(&mut self, update: &Self::Update, writer: Writer) -> Result<(), ClockError> {
        self.apply_observed(update, &self.context(), writer)
    }

    fn read_context(&self) -> ReadContext {
        self.context()
    }

    fn apply_observed(
        &mut self,
        update: &Self::Update,
        context: &ReadContext,
        writer: Writer,
    ) -> Result<(), ClockError> {
        let actor = &writer.actor;
        let context = context.restricted_to(&self.context());
        self.skip_to(actor, writer.last);

        into_clock_result(match update {
            MapUpdate::Update(key, update) => {
                let edit = |value: Edit<'_, V>| V::edit(value, update, writer.stamp);
                self.update_observed(actor, key.clone(), &context, edit)
            }
            MapUpdate::Remove(key) => self.remove_observed(actor, key, &context),
            MapUpdate::Clear if !writer.creates_markers => {
                self.clear_without_markers(actor, &context)
            }
            MapUpdate::Clear => self.clear_observed(actor, &context),
        })?;

        // Compaction drops the tombstones of this actor's removed counter additions. It is safe
        // here, because the state contains all of the actor's updates.
        self.compact(actor);
        Ok(())
    }

    fn reset(&mut self, context: &ReadContext, writer: Writer) -> Result<(), ClockError> {
        self.apply_observed(&MapUpdate::Clear, context, writer)
    }

    fn repeat_reset(&mut self, cancelled: &ReadContext) {
        // This clear allocates no sequence number, so it can use any actor whose sequence numbers
        // are not exhausted.
        let cancelled = cancelled.restricted_to(&self.context());
        for actor in cancelled.actors() {
            if self.clear_without_markers(actor, &cancelled).is_ok() {
                break;
            }
        }
    }

    fn has_markers(&self) -> bool {
        self.has_dots()
    }
}

type EditResult<V> = Result<Change<V>, UpdateError>;

impl MapCrdt for Counter {
    fn edit(counter: Edit<'_, Self>, amount: &i64, _: HlcStamp) -> EditResult<Self> {
        counter.add(*amount)
    }
}

impl<T: Clone + PartialEq> MapCrdt for LwwRegister<T> {
    fn edit(register: Edit<'_, Self>, value: &T, stamp: HlcStamp) -> EditResult<Self> {
        register.set_at(value.clone(), stamp)
    }
}

impl<T: Clone + PartialEq> MapCrdt for MvRegister<T> {
    fn edit(register: Edit<'_, Self>, value: &T, _: HlcStamp) -> EditResult<Self> {
        register.set(value.clone())
    }
}

impl<T: Ord + Clone> MapCrdt for DeltaSet<T> {
    fn edit(set: Edit<'_, Self>, update: &SetUpdate<T>, _: HlcStamp) -> EditResult<Self> {
        match update {
            SetUpdate::Insert(element) => set.insert(element.clone()),
            SetUpdate::Remove(element) => set.remove(element),
            SetUpdate::Clear => set.clear(),
        }
    }
}

impl<K: Ord + Clone, V: MapCrdt> MapCrdt for OrMap<K, V> {
    fn edit(map: Edit<'_, Self>, update: &Self::Update, stamp: HlcStamp) -> EditResult<Self> {
        match update {
            MapUpdate::Update(key, update) => {
                map.update(key.clone(), |value| V::edit(value, update, stamp))
            }
            MapUpdate::Remove(key) => map.remove(key),
            MapUpdate::Clear => map.clear(),
        }
    }
}
