//! Sets of [dots](crate::Dot), and dotted version vectors: the causal metadata of replicated data.
//!
//! [`DotSet`] and [`DotContext`] hold events that may arrive out of order, and so leave gaps.
//! [`DvvSet`] and [`DottedVersionVector`] track the concurrent versions of one key.

mod dot_context;
pub use dot_context::DotContext;

pub(crate) mod dot_set;
pub use dot_set::DotSet;

mod dotted;
pub use dotted::DottedVersionVector;

pub(crate) mod dvv_set;
pub use dvv_set::{DvvSet, ReadContext};
