//! Prefix consistency, snapshot isolation, serializability and the levels that keep real time, for lists and registers.
//!
//! Definition. There is one order of the committed transactions, and of those indeterminate ones whose writes were
//! read, that keeps each session's order (and for strict serializability real time). Each transaction reads from a
//! *snapshot*, which is a prefix of that order, plus its own writes. The snapshot contains
//!
//! * prefix: the earlier transactions of its session, and those it reads from;
//! * snapshot isolation: also every earlier transaction in the order that writes a key that it writes;
//! * serializable: every earlier transaction in the order (Biswas and Enea 2019, with the axioms read as snapshots).
//!
//! Under strong snapshot isolation the order keeps real time, and a snapshot also contains every transaction that had returned.
//! Strong read committed has no snapshots: its order keeps real time, reads-from and the order of versions.
//!
//! An indeterminate transaction follows those of its session that committed before it. Session and time place it before
//! no other transaction, because it may take effect late. Its own reads are unknown and constrain nothing.
//!
//! Algorithm. All certain order forms one graph ([`constraints`]). A cycle in it refutes the level. If it leaves no choice
//! open, a topological order of it is the proof. Otherwise more order follows ([`saturate`]), and the rest is a
//! [`search`].

pub(super) mod chain;
pub(super) mod constraints;
mod decide;
pub(super) mod explain;
pub(super) mod name;
pub(super) mod open;
pub(super) mod saturate;
mod search;
pub(super) mod step;

pub(super) use decide::decide;
