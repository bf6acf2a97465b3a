//! Dispatch from a causal model to its checker.

use super::{
    Certificate,
    graph::Graph,
    sessions::{self, Guarantee},
    view::{self, Kind},
    violation::{Found, thin_air},
    visibility, writes_follow_reads,
};
use crate::{Consistency, Limits, UnknownReason, transactions::Transactions};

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

    /// The graph may be a part of the history's.
    pub(super) fn examine(
        self,
        history: &Transactions,
        graph: &Graph,
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Found<Certificate>, UnknownReason> {
        if graph.bytes() > limits.bytes_max {
            return Err(UnknownReason::MemoryBound);
        }
        let found = match (thin_air(graph), self) {
            (Some(flaw), _) => Err(flaw),
            (None, Self::Visibility { is_convergent }) => {
                visibility::examine(graph, is_convergent, limits, keep_going)?
            }
            (None, Self::View(kind)) => {
                view::examine_all(history, graph, kind, limits, keep_going)?
            }
            (None, Self::Session(guarantee)) => sessions::examine(graph, guarantee, keep_going)?,
            (None, Self::WritesFollowReads) => {
                writes_follow_reads::examine(graph, limits, keep_going)?
            }
        };
        Ok(found.map_err(|mut flaw| {
            flaw.rest_on(graph.proofs_of_branches(&flaw.support));
            flaw
        }))
    }
}
