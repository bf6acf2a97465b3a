//! Diagnosis for compare-and-sets that succeeded more often than their expected value was written.

use alloc::{format, vec::Vec};

use super::{Diagnosis, Step, capitalized};
use crate::history::OperationId;
use crate::model::Notation;
use crate::report::object::View;
use crate::value::in_words;

/// `steps` are all operations of the key, and `is_initial` tests whether a step saw the initial
/// value.
pub(super) fn diagnose<M: Notation>(
    view: &View<'_, M>,
    evidence: &[OperationId],
    steps: &[Step],
    is_initial: &dyn Fn(&Step) -> bool,
) -> Option<Diagnosis> {
    let is_swap =
        |step: &&Step| step.saw.is_some() && step.wrote.is_some() && step.saw != step.wrote;
    let swaps = steps.iter().filter(is_swap).filter(|step| evidence.contains(&step.id));
    let swaps: Vec<&Step> = swaps.take(super::EVIDENCE_MAX).collect();

    swaps.iter().find_map(|swap| {
        let writes = steps.iter().filter(|step| step.wrote == swap.saw).count();
        let other = swaps.iter().find(|other| other.id != swap.id && other.saw == swap.saw);
        let (location, value) = (view.location(swap.id), in_words(swap.saw.as_ref()?));
        match (writes + usize::from(is_initial(swap)), other) {
            (0, _) => Some(Diagnosis {
                sentence: capitalized(&format!(
                    "{location} found {value}, which no operation wrote."
                )),
                operations: [swap.id].into(),
            }),
            (1, Some(other)) => Some(Diagnosis {
                sentence: format!(
                    "Both {location} and {} replaced {value}, which was there only once.",
                    view.location(other.id)
                ),
                operations: [swap.id, other.id].into(),
            }),
            _ => None,
        }
    })
}
