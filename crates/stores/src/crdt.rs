//! Conflict-free replicated data types (CRDTs): values that replicas update independently and merge
//! without coordination.
//!
//! The types are state-based (Shapiro, Preguiça, Baquero and Zawirski, "Conflict-free replicated
//! data types", SSS 2011). A replica sends its whole state, and the receiver calls
//! [`Merge::merge`]. States may be lost, duplicated and reordered: replicas that have received the
//! same updates are equal. The types need no store and no network. To have them stored and
//! replicated, use `eventual::typed::CrdtStore`.
//!
//! | type | concurrent updates | size |
//! |---|---|---|
//! | [`Counter`] | all count | two integers per actor |
//! | [`OrSet`] | an insert wins over a remove | one integer per actor, and the present elements |
//! | [`LwwRegister`] | the greatest hybrid timestamp wins | one value |
//! | [`MvRegister`] | all values are kept until the next write | one integer per actor, and the concurrent values |
//! | `BTreeMap<K, V>` and tuples of these | merged per key or field | the sum of the parts |
//!
//! ```
//! use stores::crdt::{Counter, Merge};
//!
//! let (mut paris, mut tokyo) = (Counter::new(), Counter::new());
//! paris.add(&"paris", 3)?;
//! tokyo.add(&"tokyo", 5)?;
//! tokyo.add(&"tokyo", -1)?;
//!
//! paris.merge(&tokyo);
//! paris.merge(&tokyo); // A duplicate changes nothing.
//! assert_eq!(paris.value(), 7);
//! # Ok::<(), clocks::ClockError>(())
//! ```
//!
//! # Actors
//!
//! Every update names its *actor*, of any ordered type. **An actor updates one replica only, and
//! that replica never loses state.** Otherwise two updates get the same sequence number, and a
//! merge discards one of them. A replica that restarts empty or from a backup must continue as a
//! new actor; [`clocks::Actor`] adds an incarnation number to a name for this purpose. Use one
//! actor per replica, not per client: an actor's entry is never removed.

#[doc(no_inline)]
pub use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};

mod counter;
pub use counter::Counter;

mod lww_register;
pub use lww_register::LwwRegister;

mod merge;
pub use merge::Merge;

mod mv_register;
pub use mv_register::MvRegister;

mod or_set;
pub use or_set::OrSet;

#[cfg(feature = "serde")]
mod serial;

mod text;

mod update;
pub use update::{ActorId, Crdt, SetUpdate, Writer};
