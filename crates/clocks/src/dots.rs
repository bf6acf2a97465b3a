//! Sets of [dots](crate::Dot), and dotted version vectors: the causal metadata of replicated data.
//!
//! [`DotSet`] and [`DotContext`] hold events with gaps, as delta CRDTs need. [`DvvSet`] and
//! [`DottedVersionVector`] track the concurrent versions of one key.

pub use crate::dot_context::DotContext;
pub use crate::dot_set::DotSet;
pub use crate::dotted::DottedVersionVector;
pub use crate::dvv_set::{DvvSet, ReadContext};
