//! Checkers for prefix consistency, snapshot isolation, serializability and their real-time
//! variants, on lists and registers.
//!
//! Definition. There is a total order of the committed transactions, and of the indeterminate ones
//! whose writes were read, that respects session order (and real-time order, for strict
//! serializability). Each transaction reads from a *snapshot*, which is a prefix of that order,
//! plus its own writes. The snapshot contains
//!
//! * prefix: the earlier transactions of its session, and those it reads from;
//! * snapshot isolation: also every earlier transaction in the order that writes a key that it writes;
//! * serializable: every earlier transaction in the order (Biswas and Enea 2019, with the axioms read as snapshots).
//!
//! Under strong snapshot isolation the order respects real time, and a snapshot also contains every
//! transaction that had returned. Strong read committed has no snapshots: its order respects real
//! time, reads-from and the version order.
//!
//! An indeterminate transaction follows the earlier committed ones of its session. Session order
//! and real time do not order it before any transaction, because it may take effect late. Its own
//! reads are unknown and constrain nothing.
//!
//! Algorithm. The known dependencies form one graph ([`constraints`]). A cycle in it refutes the
//! level. If it determines all version orders, a topological order is the witness. Otherwise
//! further edges are derived ([`saturate`]), and a [`search`] decides the rest.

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
