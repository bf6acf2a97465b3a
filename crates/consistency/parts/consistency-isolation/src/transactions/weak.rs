//! Checkers for the weak isolation levels: read committed, monotonic atomic view, read atomic,
//! causal transactions and parallel snapshot isolation, each with session order.
//!
//! Definition (Biswas and Enea, *On the complexity of checking transactional consistency*, OOPSLA
//! 2019, section 2.3). The history is consistent when its transactions have a *commit order*. This
//! is a total order that contains session order and *reads-from* and obeys one axiom: whenever `t3`
//! reads x from `t1`, another transaction `t2` writes x too, and `t3` had *seen* `t2`, then `t2`
//! precedes `t1`. The models differ in the meaning of "had seen":
//!
//! - monotonic atomic view (their *read committed*): `t3` read from `t2` in an earlier read;
//! - read atomic: `t3` reads from `t2`, or `t2` is an earlier transaction of the same session;
//! - causal: `t2` is in the causal past of `t3`, the transitive closure of session order and
//!   reads-from.
//!
//! Read committed (Adya 1999: PL-2) has no axiom: it only requires that a commit order exists.
//! Parallel snapshot isolation is in [`parallel`].
//!
//! The checker builds a graph of the transactions. Its edges are session order, reads-from, the
//! version order that reads of lists reveal, and the edges that the axiom forces. A commit order
//! exists exactly when this graph has no cycle. No premise of the axiom mentions the commit order,
//! so any topological order is a witness. For prefix consistency and stronger levels the premise
//! does mention it, and the problem is NP-complete.
//!
//! These rules apply to all isolation levels:
//!
//! - Committed transactions are included in the check, and aborted ones never are. An indeterminate
//!   transaction (one with an unknown outcome) is included if its writes were read. It then follows
//!   the earlier committed transactions of its session, but session order puts nothing after it.
//! - Transactions that did not abort must write each value to a key at most once. Otherwise the
//!   history is not checkable, because a read would not identify its writer.
//! - The initial state is an implicit first transaction that wrote every key, with the value "never
//!   written" or the empty list.
//! - A list is one version of its key, as in Elle: its reader reads from the writer of the last
//!   element that the reader did not append itself. The writers of the earlier elements are in the
//!   reader's causal past ([`prefixes`]).
//! - The elements of a list give the order of the key's versions. An append that is missing from
//!   the list is ordered after them.

mod access;
mod arcs;
mod causal;
mod decide;
mod explain;
mod parallel;
mod prefixes;
mod saturate;

pub(super) use decide::decide;
