//! The evidence in the result of a check.
//!
//! A [`Verdict`](crate::Verdict) on linearizability holds a [`Linearization`] or a [`Violation`].
//! The checkers of the weaker models return a [`Judgement`], which names an [`Anomaly`].

#[doc(inline)]
pub use consistency_history::{
    Anomaly, Consistency, Edge, Judgement, Linearization, NotCheckable, Reason, Rule,
    UnknownReason, Violation,
};
