//! Staleness check (k-atomicity): by how many versions reads lag.
//!
//! The verdict is *holds* with the smallest k for which the history is k-atomic, and *violated* if
//! no k suffices.

use std::time::Instant;

use consistency::history::Operations;
use consistency::model::{Notation as _, Object};
use consistency::properties::staleness;
use consistency::transactions::Transactions;
use consistency::verdict::{Judgement, NotCheckable, UnknownReason};

use super::finding::{Finding, invalid_witness_reason};
use super::job::Job;
use super::options::Property;
use super::witnesses;

/// Checks these operations. `flat` is their translation into reads and writes.
pub(super) fn decide(
    job: &Job<'_>,
    model: &Object,
    operations: &Operations<Object>,
    flat: Result<Transactions, NotCheckable>,
) -> Finding {
    let start = Instant::now();
    let (judgement, failure) = match flat {
        Ok(flat) => {
            let judgement =
                job.budget.run_single(|limits, keep_going| staleness(&flat, limits, keep_going));
            let error = match &judgement {
                Judgement::Holds(keys) => witnesses::verify_stalest(&flat, keys).err(),
                _ => None,
            };
            match error {
                Some(error) => (
                    Judgement::Unknown(UnknownReason::Interrupted),
                    Some(invalid_witness_reason(&error)),
                ),
                None => (judgement, None),
            }
        }
        Err(reason) => (Judgement::NotCheckable(reason), None),
    };
    let seconds = start.elapsed().as_secs_f64();

    let lines = |position| job.history.line(position);
    let report = job.names.staleness(job.title, model, operations, &judgement, &lines);
    let mut finding = Finding {
        is_minimal: judgement.anomaly().is_some_and(|anomaly| anomaly.is_minimal),
        core: judgement.anomaly().map_or_else(Vec::new, |anomaly| anomaly.operations.clone()),
        reason: failure.or_else(|| job.budget.unknown_reason(&judgement)),
        ..Finding::new(
            Some(model.name()),
            Property::Staleness.name(),
            operations.len(),
            seconds,
            report,
        )
    };
    if let Judgement::Holds(keys) = &judgement {
        let lower = keys.iter().map(|key| key.lower).max().unwrap_or(1);
        let upper = keys.iter().map(|key| key.upper).max().unwrap_or(1);
        finding.staleness = Some([lower, upper]);
    }
    finding
}
