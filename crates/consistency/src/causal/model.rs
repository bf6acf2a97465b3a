//! Dispatch from a causal model to its checker.

use super::graph::Graph;
use super::sessions::{self, Guarantee};
use super::view::{self, Kind};
use super::violation::{CheckResult, thin_air};
use super::{Certificate, visibility, writes_follow_reads};
use crate::Limits;
use crate::transactions::Transactions;
use crate::verdict::{Consistency, UnknownReason};

/// A model, with its parameters.
#[derive(Clone, Copy, Debug)]
pub(super) enum Model {
    Visibility { is_convergent: bool },
    View(Kind),
    Session(Guarantee),
    WritesFollowReads,
}

impl Model {
    pub(super) const fn of(level: Consistency) -> Option<Self> {
        match level {
            Consistency::Causal => Some(Self::Visibility { is_convergent: false }),
            Consistency::CausalConvergence => Some(Self::Visibility { is_convergent: true }),
            Consistency::CausalMemory => Some(Self::View(Kind::CausalMemory)),
            Consistency::Pram => Some(Self::View(Kind::Pram)),
            Consistency::ReadYourWrites => Some(Self::Session(Guarantee::ReadYourWrites)),
            Consistency::MonotonicReads => Some(Self::Session(Guarantee::MonotonicReads)),
            Consistency::MonotonicWrites => Some(Self::Session(Guarantee::MonotonicWrites)),
            Consistency::WritesFollowReads => Some(Self::WritesFollowReads),
            _ => None,
        }
    }

    /// Runs the model's checker. `graph` may be a subgraph of the history's graph.
    pub(super) fn check(
        self,
        history: &Transactions,
        graph: &Graph,
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<CheckResult<Certificate>, UnknownReason> {
        if graph.bytes() > limits.bytes_max {
            return Err(UnknownReason::MemoryBound);
        }

        let found = match (thin_air(graph), self) {
            (Some(violation), _) => Err(violation),
            (None, Self::Visibility { is_convergent }) => {
                visibility::check(graph, is_convergent, limits, keep_going)?
            }
            (None, Self::View(kind)) => view::check_all(history, graph, kind, limits, keep_going)?,
            (None, Self::Session(guarantee)) => sessions::check(graph, guarantee, keep_going)?,
            (None, Self::WritesFollowReads) => {
                writes_follow_reads::check(graph, limits, keep_going)?
            }
        };

        Ok(found.map_err(|mut violation| {
            violation.extend_support(graph.proofs_of_branches(&violation.support));
            violation
        }))
    }
}
