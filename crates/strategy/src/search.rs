//! Exhaustive search for the best read-once quorum system over a set of nodes.
//!
//! The search covers every system whose read quorums are an expression that uses each node exactly
//! once, and whose write quorums are the dual (Whittaker et al. 2021, §5). Each system is visited
//! once, up to permutations of nodes with the same costs, failure probability and zone. To allow
//! systems that omit nodes, search over subsets.
//!
//! # Method
//!
//! This is a branch-and-bound search. Systems are generated in batches, and processed in order of a
//! lower bound on their objective. The bound takes one pass over the expression: node prices that
//! were optimal for one system bound the load of all others by weak duality, and bounds on latency,
//! network load and resilience follow from the expression. A linear program is solved only for
//! systems that could enter the Pareto front, so the result equals that of solving every system.
//!
//! | distinct nodes | systems |
//! |---|---|
//! | 2, 3, 4, 5 | 2, 9, 74, 885 |
//! | 6 | 13,684 |
//! | 7 | 258,489 |
//! | 8 | 5,768,538 (rejected unless the depth is limited) |

mod bound;

mod dominance;
pub use dominance::{Better, dominates, dominators, pareto_front};

mod front;

mod question;
pub use question::{
    Found, SEARCH_NODES_MAX, SearchError, SearchOutcome, SearchQuestion, Unreliability,
};

mod sets;

mod shapes;

mod solve;

mod walk;

use alloc::vec::Vec;
use core::fmt::Debug;

use crate::Costs;

/// Finds the best system over `nodes`, and the Pareto front over load, latency, network load,
/// resilience and, if failure probabilities are given, unavailability.
///
/// `costs_of` is called once per node. `keep_going` is called before each linear program, and every
/// few thousand systems. If it returns `false`, the search returns the front so far, marked as
/// incomplete. Results are deterministic and bit-identical.
///
/// The [module documentation](self) gives the number of systems. Memory is bounded by batches of
/// 65,536 systems and 1,048,576 cached subexpressions of about 60 bytes each.
///
/// # Errors
///
/// There are no nodes or more than [`SEARCH_NODES_MAX`], a node is repeated, an input is out of
/// range, the depth limit is zero, or there are too many subexpressions.
///
/// ```
/// use strategy::search::{SearchQuestion, search};
/// use strategy::{Costs, Question, ReadFractions};
///
/// // Two fast nodes and two slow ones; any one of them may fail.
/// let costs_of = |node: &&str| match *node {
///     "a" | "b" => Costs { read_capacity: 4_000.0, write_capacity: 2_000.0, latency_ms: 1.0 },
///     _ => Costs { read_capacity: 2_000.0, write_capacity: 1_000.0, latency_ms: 3.0 },
/// };
/// let question = Question {
///     objective: Default::default(),
///     limits: Default::default(),
///     read_fractions: ReadFractions::one(0.5)?,
///     failures: 0,
/// };
/// let question = SearchQuestion { resilience_min: 1, ..SearchQuestion::new(question) };
/// let outcome = search(["a", "b", "c", "d"], costs_of, &question, || true)?;
/// let best = outcome.best().unwrap();
/// assert!(outcome.is_complete && best.resilience == 1);
/// assert!(best.optimum.metrics.capacity > 2_500.0);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn search<N: Clone + Debug + Ord>(
    nodes: impl IntoIterator<Item = N>,
    costs_of: impl Fn(&N) -> Costs,
    question: &SearchQuestion,
    mut keep_going: impl FnMut() -> bool,
) -> Result<SearchOutcome<N>, SearchError<N>> {
    // The iterator may be infinite.
    let nodes: Vec<N> = nodes.into_iter().take(SEARCH_NODES_MAX + 1).collect();
    let costs: Vec<Costs> = nodes.iter().map(costs_of).collect();
    walk::Walk::new(nodes, costs, question)?.run(&mut keep_going)
}
