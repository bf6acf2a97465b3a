//! Checkers for the weak isolation levels: read committed, monotonic atomic view, read atomic,
//! causal transactions and parallel snapshot isolation, each with session order.
//!
//! Definition (Biswas and Enea, *On the complexity of checking transactional consistency*, OOPSLA 2019, section 2.3).
//! The history is consistent when its transactions have a *commit order*. This is a total order that contains session
//! order and *reads-from* and obeys one axiom: whenever `t3` reads x from `t1`, another transaction `t2` writes x too,
//! and `t3` had *seen* `t2`, then `t2` precedes `t1`. The models differ in the meaning of "had seen":
//!
//! - monotonic atomic view (their *read committed*): `t3` read from `t2` in an earlier read;
//! - read atomic: `t3` reads from `t2`, or `t2` is an earlier transaction of the same session;
//! - causal: `t2` is in the causal past of `t3`, the transitive closure of session order and reads-from.
//!
//! Read committed (Adya 1999: PL-2) has no axiom: it needs only the commit order. Parallel snapshot
//! isolation is in [`parallel`].
//!
//! The edges of the graph are session order, reads-from, the order of versions that lists show, and the edges that the
//! axiom forces. The commit order exists exactly when this graph has no cycle. No premise of the axiom mentions the
//! commit order, so any topological order is a witness. (From prefix consistency on this no longer holds, and the
//! problem is NP-complete.)
//!
//! Rules common to all levels of transactions:
//!
//! - A committed transaction counts. An indeterminate one counts when its writes were read. It then follows the earlier
//!   committed ones of its session, and precedes none of that session. An aborted one never counts.
//! - Each value is written to a key once (by transactions that did not abort). Otherwise the question is not checkable,
//!   because a read would not identify its writer. The initial state is a transaction before all others that wrote
//!   every key: "never written", or the empty list.
//! - The read of a list is a read of its last element that the reader did not append itself. Its elements are the
//!   versions in their order. An append that is not in the list follows it.

mod arcs;
mod causal;
mod decide;
mod explain;
mod parallel;
mod reading;
mod saturate;

pub(super) use decide::decide;
