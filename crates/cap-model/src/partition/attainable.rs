//! The strongest consistency models that any protocol could provide with a given availability.
//!
//! - *Linearizable*, if only one side is served. Its nodes are strongly connected, so a node can
//!   wait until all of them know an update. If a write and a read are served on different sides,
//!   waiting does not help, and the read may miss the write (Gilbert and Lynch 2002, theorem 1;
//!   corollary 1.1 for one-way links).
//! - Otherwise *sequential*, if at most one side serves both operations and clients stay on their
//!   side. That side keeps a log. A read-only side serves an arbitrarily old prefix of it. The
//!   updates of a write-only side are seen by no local read, so they can be ordered where the log
//!   learns of them, or last. The same argument covers local reads with majority writes.
//! - *Causal*, if two sides serve both operations and clients stay on their side. Nothing stronger
//!   than real-time causal consistency is always available and convergent (Mahajan, Alvisi and
//!   Dahlin 2011). Sequential consistency is unattainable, because each side sees its own update
//!   before the other's (Lipton and Sandberg 1988). Read-your-writes requires sticky clients
//!   (Bailis and others 2014). Causal memory and causal convergence are each attainable, and
//!   neither implies the other.
//! - *Monotonic reads, monotonic writes and writes-follow-reads*, if clients move between sides
//!   (Bailis and others 2014).

use objects::Consistency;

use super::rules::Responders;
use crate::measure::Availability;
use crate::{Operation, Side};

/// The strongest attainable models, none of which implies another. Empty if no client is served.
pub(super) fn attainable(
    operation: Operation,
    (side, sides): (Side, &[Side]),
    availability: Availability,
    responders: &Responders,
) -> &'static [Consistency] {
    let other = match operation {
        Operation::Update => responders.reads,
        Operation::Observe | Operation::Prepare => responders.writes,
    };
    let has_both =
        |side: &&Side| side.bits() & responders.reads != 0 && side.bits() & responders.writes != 0;

    match availability {
        Availability::None => &[],
        _ if other & !side.bits() == 0 => &[Consistency::Linearizable],
        Availability::Total => &[
            Consistency::MonotonicReads,
            Consistency::MonotonicWrites,
            Consistency::WritesFollowReads,
        ],
        _ if sides.iter().filter(has_both).count() < 2 => &[Consistency::Sequential],
        _ => &[Consistency::CausalMemory, Consistency::CausalConvergence],
    }
}
