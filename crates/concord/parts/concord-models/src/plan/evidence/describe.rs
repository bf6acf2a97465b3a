//! Text descriptions of the evidence from partition experiments, using the plan's node names.

use cap_model::evidence::Answered;
use cap_model::measure::{Availability, Cell, Measurement};
use cap_model::pacelc::{Claim, Early, InvariantViolation};
use cap_model::{Operation, Subject};
use planner::Names;

use crate::cap::subjects::{AnyObject, AnyOutput, AnySubject};

/// Formats witnesses, using the names of a candidate's nodes.
#[derive(Clone, Copy)]
pub(super) struct Describer<'a>(pub(super) Names<'a>);

impl Describer<'_> {
    /// The property that an operation gives up in a partition, with the evidence.
    pub(super) fn partition(self, subject: &AnySubject, claim: &Claim<AnyObject>) -> String {
        let (answered, total) = claim.partition.answered_within(u64::MAX);
        let mut parts = Vec::new();
        if let Some(InvariantViolation { update_side, splice }) = &claim.partition.broken {
            let other = update_side.complement(subject.nodes());
            parts.push(format!(
                "split {update_side} | {other}: {}; then {}; not linearizable",
                format_response(subject, &splice.update),
                format_response(subject, &splice.observe),
            ));
        }

        if let Some(failure) = &claim.partition.unanswered {
            let failure = failure.describe(subject.operation_name(failure.operation));
            parts.push(format!("{answered} of {total} clients answered: {failure}"));
        } else {
            parts.push(format!("all {total} clients answered"));
        }
        if claim.partition.broken.is_none() && claim.partition.unanswered.is_none() {
            parts.push("never wrongly: the other operation pays".to_owned());
        }

        let doubts = claim.doubts.iter();
        parts.extend(doubts.map(|doubt| format!("not confirmed: {doubt}")));
        self.0.renamed(&parts.join("; "))
    }

    /// The property that an operation gives up when no link is cut.
    pub(super) fn otherwise(
        self,
        subject: &AnySubject,
        claim: &Claim<AnyObject>,
    ) -> Option<String> {
        let text = match claim.otherwise.early.as_ref()? {
            Early::Lagging(splice) => format!(
                "{}; then {}",
                format_response(subject, &splice.update),
                format_response(subject, &splice.observe),
            ),
            Early::Inversion(inversion) => format!(
                "while a {} at {} is under way: {}; then {}",
                subject.operation_name(Operation::Update),
                inversion.update_at,
                format_response(subject, &inversion.seen),
                format_response(subject, &inversion.missed),
            ),
        };
        Some(self.0.renamed(&text))
    }

    /// Describes the evidence for one cell of the partition matrix.
    pub(super) fn cell(
        self,
        subject: &AnySubject,
        measured: &Measurement<AnyObject>,
        cell: &Cell,
    ) -> String {
        let mut trials = measured
            .trials
            .iter()
            .filter(|trial| trial.operation == cell.operation && cell.side.contains(trial.node));
        let mut parts = Vec::new();
        if let Some((fastest, slowest)) = cell.latency {
            let answered = trials.clone().filter(|trial| trial.result.is_ok()).count();
            let range = if fastest == slowest {
                fastest.to_string()
            } else {
                format!("{fastest} to {slowest}")
            };
            // Clients do not follow redirects, so this must not be mistaken for an outage.
            let caveat = if answered < cell.side.len() as usize {
                " (clients here ask only their own node)"
            } else {
                ""
            };
            parts.push(format!(
                "{answered} of {} clients answered, after {range}{caveat}",
                cell.side.len()
            ));
        }

        let is_complete = !matches!(
            cell.availability,
            Availability::None | Availability::Partly(_) | Availability::LeaderBound(_)
        );
        if let Some(failure) = trials.find_map(|trial| trial.result.as_ref().err())
            && !is_complete
        {
            parts.push(failure.describe(subject.operation_name(failure.operation)));
        }

        let at = |pair: &cap_model::measure::Pair<AnyObject>| match cell.operation {
            Operation::Update => pair.update_at,
            Operation::Prepare | Operation::Observe => pair.observe_at,
        };
        let mut pairs = measured.pairs.iter();
        let worst = pairs.find(|pair| {
            cell.side.contains(at(pair)) && cell.consistency == Some(pair.consistency)
        });
        if let Some(splice) = worst.and_then(|pair| pair.evidence.as_ref()) {
            parts.push(format!(
                "{}; then {}; not linearizable",
                format_response(subject, &splice.update),
                format_response(subject, &splice.observe),
            ));
        }
        self.0.renamed(&parts.join("; "))
    }
}

/// Formats a response in the checkers' notation, such as `ok null`.
fn format_response(subject: &AnySubject, response: &Answered<AnyOutput>) -> String {
    let input = subject.input(response.operation);
    let output = match subject.model().to_notation(&input, &response.output) {
        Some((kind, value)) => format!("{} {value}", kind.name()),
        None => format!("{:?}", response.output),
    };
    response.describe(subject.operation_name(response.operation), output)
}

#[cfg(test)]
mod tests {
    use cap_model::sample::SampleStore;
    use consistency::Value;
    use consistency::model::{ObjectOutput, RegisterOutput};
    use transport::{NodeId, Time};

    use super::*;
    use crate::cap::subjects::any;

    #[test]
    fn responses_use_checker_notation() {
        let response = |operation, output| Answered {
            operation,
            client: NodeId(0),
            node: NodeId(1),
            from: Time::ZERO,
            at: Time::ZERO,
            output: AnyOutput::Object(ObjectOutput::Register(output)),
            requests: 1,
        };
        let store = any(SampleStore::local(2).expect("two nodes"));

        let read = format_response(
            &store,
            &response(Operation::Observe, RegisterOutput::Value(Value::Nil)),
        );
        assert!(read.ends_with("completed by n1 at 0.000 ms: ok null"), "{read}");
        let write = format_response(&store, &response(Operation::Update, RegisterOutput::Done));
        assert!(write.contains(": ok ") && !write.contains("Done"), "{write}");
    }
}
