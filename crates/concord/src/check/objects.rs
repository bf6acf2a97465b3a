//! Consistency checks for a history of single operations on one object model.

use std::collections::BTreeMap;
use std::time::Instant;

use consistency::Verdict;
use consistency::causal::{self, Certificate};
use consistency::classification::ModelMap;
use consistency::history::{HistoryKeys, OperationId, Operations};
use consistency::linearizable::{Checked, replay_sequential};
use consistency::model::{Notation as _, Object};
use consistency::report::Report;
use consistency::transactions::Transactions;
use consistency::verdict::{Consistency, Judgement, UnknownReason};

use super::finding::{Finding, invalid_witness_reason};
use super::job::Job;
use super::options::Property;
use super::{convergence, footprint, map, shard, staleness, witnesses};
use crate::exit::BadInput;

impl Job<'_> {
    /// Checks the history against this object model.
    pub(super) fn decide(&self, model: &Object) -> Result<Finding, BadInput> {
        let count = self.history.operations_count();
        if self.property == Property::One(Consistency::Linearizable) {
            let keys = model.split(self.history).map_err(BadInput::new)?;
            let bytes = footprint::of_keys(count, keys.len(), self.budget.jobs());
            return self.with_reserved(bytes, model, |job| Ok(job.linearizable(model, &keys)));
        }
        self.with_reserved(footprint::of_property(self.property, count), model, |job| {
            let operations = job.history.operations(model).map_err(BadInput::new)?;
            job.decide_operations(model, &operations)
        })
    }

    /// Runs a check with `bytes` of memory reserved. If they do not fit, the verdict is unknown.
    fn with_reserved(
        &self,
        bytes: usize,
        model: &Object,
        check: impl FnOnce(Job<'_>) -> Result<Finding, BadInput>,
    ) -> Result<Finding, BadInput> {
        let Some(budget) = &self.budget.reserve(bytes) else {
            let count = self.history.operations_count();
            let reason = self.budget.out_of_memory_reason();
            let (name, property) = (Some(model.name()), self.property.name());
            return Ok(Finding::unchecked(self.title, name, property, count, &reason));
        };
        check(Job { budget, ..*self })
    }

    fn decide_operations(
        &self,
        model: &Object,
        operations: &Operations<Object>,
    ) -> Result<Finding, BadInput> {
        match self.property {
            Property::One(Consistency::Sequential) => Ok(self.sequential(model, operations)),
            Property::One(level) if model.has_reads_and_writes() => {
                let start = Instant::now();
                let (judgement, failure) = match model.reads_and_writes(operations) {
                    Ok(flat) => self.causal(&flat, level),
                    Err(reason) => (Judgement::NotCheckable(reason), None),
                };
                Ok(self.finding_for_level(model, operations, level, &judgement, failure, start))
            }
            Property::One(level) => {
                let message = "applies to reads and writes; this object supports linearizable, sequential, or all";
                Err(BadInput::new(format!("{level} {message}")))
            }
            Property::All => Ok(self.all(model, operations, |_| {})),
            Property::Staleness if model.has_reads_and_writes() => {
                Ok(staleness::decide(self, model, operations, model.reads_and_writes(operations)))
            }
            Property::Staleness => Err(BadInput::new(
                "staleness applies to reads and writes; for an eventually consistent set, use --model set-full",
            )),
            Property::Convergence => {
                let flat = model.reads_and_writes(operations).map_err(|_| {
                    BadInput::new("convergence applies to reads and writes; for an eventually consistent set, use --model set-full")
                })?;
                Ok(convergence::decide(self, model, operations, &flat))
            }
        }
    }

    /// Checks a causal model, and verifies its certificate with separate code.
    fn causal(
        &self,
        flat: &Transactions,
        level: Consistency,
    ) -> (Judgement<Vec<OperationId>>, Option<String>) {
        let budget = self.budget.reserve(footprint::of_flat_keys(flat));
        let verifier_bytes = footprint::of_causal_verifier(flat.len());
        let Some(budget) = budget.filter(|budget| budget.reserve(verifier_bytes).is_some()) else {
            let reason = Some(self.budget.out_of_memory_reason());
            return (Judgement::Unknown(UnknownReason::MemoryBound), reason);
        };

        let judgement =
            budget.run_single(|limits, keep_going| causal::check(flat, level, limits, keep_going));
        if let Judgement::Holds(certificate) = &judgement
            && let Err(error) = witnesses::verify_causal(flat, level, certificate)
        {
            let failure = Some(invalid_witness_reason(&error));
            return (Judgement::Unknown(UnknownReason::Interrupted), failure);
        }
        (judgement.map(order_of), None)
    }

    /// Checks all models. `revise` may revise their verdicts.
    pub(super) fn all(
        &self,
        model: &Object,
        operations: &Operations<Object>,
        revise: impl FnOnce(&mut ModelMap),
    ) -> Finding {
        let start = Instant::now();
        let mut map = self
            .budget
            .run_shared(|limits, timeout| model.check_all_within(operations, limits, timeout));
        revise(&mut map);
        let verified = witnesses::verify_models(&map, model, operations);
        let seconds = start.elapsed().as_secs_f64();

        let lines = |position| self.history.line(position);
        let name = Some(model.name());
        let line = |id: OperationId| lines(operations.get(id.0)?.call.position);
        map::finding(
            &map,
            self.budget,
            name,
            operations.len(),
            seconds,
            &map.with_positions(self.names.unit(), &line),
            |level, judgement| {
                self.names.judged(self.title, model, operations, level, judgement, &lines)
            },
        )
        .unless_invalid(verified)
    }

    fn linearizable(&self, model: &Object, keys: &HistoryKeys<'_>) -> Finding {
        let start = Instant::now();
        let attempts = self.budget.linearizable(keys, self.part.is_some());
        let outcomes = self.part.map_or_else(Vec::new, |_| shard::outcomes(&attempts));
        let checked = Checked::combine(attempts.into_iter().map(|attempt| attempt.checked));

        let mut verdict = checked.verdict;
        let mut reason = match &verdict {
            Verdict::Unknown { reason, .. } => Some(self.budget.reason(*reason)),
            _ => None,
        };
        if let Verdict::Holds(order) = &verdict
            && let Err(error) = keys.replay(order)
            && let Some((key, _)) = order.orders.first()
        {
            reason = Some(invalid_witness_reason(&error));
            let (key, why) = (key.clone(), UnknownReason::Interrupted);
            verdict = Verdict::Unknown { key, reason: why };
        }
        let seconds = start.elapsed().as_secs_f64();

        let mut methods = BTreeMap::new();
        for (_, method) in &checked.methods {
            *methods.entry(method.to_string()).or_default() += 1;
        }
        let line = |id: &OperationId| self.history.line_of(*id);
        let order = match &verdict {
            Verdict::Holds(found) if self.is_order_wanted => {
                let orders = found.orders.iter();
                orders.map(|(_, ids)| ids.iter().map(line).collect()).collect()
            }
            _ => Vec::new(),
        };

        let mut report = keys.report_with(self.names, self.title, &verdict);
        if let Some(part) = self.part {
            report = report.within(part.operations());
        }
        add_methods(&mut report, &methods);
        let (name, level) = (Some(model.name()), Consistency::Linearizable.name());
        Finding {
            is_minimal: matches!(&verdict, Verdict::Violated(violation) if violation.is_minimal),
            order,
            core: match &verdict {
                Verdict::Violated(violation) => violation.operations.clone(),
                _ => Vec::new(),
            },
            reason,
            methods,
            keys: outcomes,
            ..Finding::new(name, level, self.history.operations_count(), seconds, report)
        }
    }

    fn sequential(&self, model: &Object, operations: &Operations<Object>) -> Finding {
        let start = Instant::now();
        let mut judgement = self.budget.run_single(|limits, keep_going| {
            model.check_sequential(operations, limits, keep_going)
        });
        let mut reason = None;
        if let Judgement::Holds(order) = &judgement
            && let Err(error) = replay_sequential(model, operations, order)
        {
            reason = Some(invalid_witness_reason(&error));
            judgement = Judgement::Unknown(UnknownReason::Interrupted);
        }

        let level = Consistency::Sequential;
        self.finding_for_level(model, operations, level, &judgement, reason, start)
    }

    fn finding_for_level(
        &self,
        model: &Object,
        operations: &Operations<Object>,
        level: Consistency,
        judgement: &Judgement<Vec<OperationId>>,
        reason: Option<String>,
        start: Instant,
    ) -> Finding {
        let seconds = start.elapsed().as_secs_f64();
        let lines = |position| self.history.line(position);
        let report = self.names.judged(self.title, model, operations, level, judgement, &lines);
        let (name, level) = (Some(model.name()), level.name());

        let anomaly = judgement.anomaly();
        let line = |id: &OperationId| lines(operations.get(id.0)?.call.position);
        let order = match judgement {
            Judgement::Holds(ids) if !ids.is_empty() => vec![ids.iter().map(line).collect()],
            _ => Vec::new(),
        };
        Finding {
            order,
            is_minimal: anomaly.is_some_and(|anomaly| anomaly.is_minimal),
            core: anomaly.map_or_else(Vec::new, |anomaly| anomaly.operations.clone()),
            reason: reason.or_else(|| self.budget.unknown_reason(judgement)),
            ..Finding::new(name, level, operations.len(), seconds, report)
        }
    }
}

/// The total order that explains every response, if the model has one.
fn order_of(certificate: Certificate) -> Vec<OperationId> {
    match certificate {
        Certificate::Order(order) => order,
        _ => Vec::new(),
    }
}

fn add_methods(report: &mut Report, methods: &BTreeMap<String, usize>) {
    let keys = |count: &usize| if *count == 1 { "key" } else { "keys" };
    let sentences: Vec<String> = methods
        .iter()
        .map(|(method, count)| format!("{count} {} decided by: {method}.", keys(count)))
        .collect();
    if !sentences.is_empty() {
        report.add("How it was decided", &sentences, &[]);
    }
}
