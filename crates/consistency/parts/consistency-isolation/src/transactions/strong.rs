//! Checkers for prefix consistency, snapshot isolation, serializability and their real-time
//! variants, on lists and registers.
//!
//! # Definition
//!
//! A history satisfies a level if its transactions have a *commit order*: a total order that
//! respects session order and, for strict serializability, real-time order. It covers the committed
//! transactions, and the indeterminate ones whose writes were read. Each transaction T reads its
//! own writes and a *snapshot*, which is a prefix of the commit order. The levels differ in what
//! the snapshot must contain (this restates the axioms of Biswas and Enea 2019):
//!
//! | level | the snapshot of T contains |
//! |---|---|
//! | prefix consistency | the earlier transactions of T's session, and those that T reads from |
//! | snapshot isolation | also every earlier transaction that writes a key that T writes |
//! | serializability | every earlier transaction |
//!
//! Under strong snapshot isolation the order respects real time, and the snapshot also contains
//! every transaction that returned before T was called. Strong read committed has no snapshots: its
//! order respects real time, reads-from and the version order.
//!
//! An indeterminate transaction follows the earlier committed ones of its session. Session order
//! and real time do not order it before any transaction, because it may take effect late. Its own
//! reads are unknown and constrain nothing.
//!
//! # Algorithm
//!
//! The known dependencies form one graph ([`constraints`]). A cycle in it refutes the level. If the
//! graph determines all version orders, a topological order is the witness. Otherwise further edges
//! are derived ([`saturate`]), and a [`search`] decides the rest.

pub(super) mod chain;
pub(super) mod constraints;
mod decide;
pub(super) mod explain;
pub(super) mod name;
pub(super) mod open;
pub(super) mod saturate;
mod search;
pub(super) mod step;

pub(super) use decide::{decide, find_order};
