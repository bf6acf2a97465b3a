//! Reports on transactions.

use alloc::{collections::BTreeMap, format, vec::Vec};

use super::argument::for_display;
use super::diagram::{Bar, Mark, Outcome, shown};
use super::steps::{line, outcome_text, steps, used_steps};
use super::{Finding, NUMBERS, Names, Report};
use crate::history::OperationId;
use crate::order::set_of;
use crate::transactions::{MicroOperation, TransactionOutcome, Transactions};
use crate::verdict::{Consistency, Edge, Judgement};

impl Report {
    /// A report on a judgement of transactions, with the commit order as its witness.
    ///
    /// ```
    /// use consistency::report::Report;
    /// use consistency::transactions::Builder;
    /// use consistency::verdict::{Consistency, Judgement};
    ///
    /// let history = Builder::new().finish();
    /// let judgement = Judgement::Holds(vec![]);
    /// let report = Report::transactions("none", &history, Consistency::Serializable, &judgement);
    /// assert_eq!(report.headline(), "The history satisfies serializable.");
    /// ```
    #[must_use]
    pub fn transactions(
        title: &str,
        history: &Transactions,
        level: Consistency,
        judgement: &Judgement<Vec<OperationId>>,
    ) -> Self {
        NUMBERS.transactions(title, history, level, judgement)
    }
}

impl Names {
    /// [`Report::transactions`] with these names.
    #[must_use]
    pub fn transactions(
        &self,
        title: &str,
        history: &Transactions,
        level: Consistency,
        judgement: &Judgement<Vec<OperationId>>,
    ) -> Report {
        let (finding, headline) = match judgement {
            Judgement::Holds(_) => {
                let headline = format!("The history satisfies {level}.");
                (Finding::Holds, headline)
            }
            Judgement::Violated(anomaly) => {
                let rule = anomaly.rule.name;
                let headline = format!("The history violates {level}: {rule}.");
                (Finding::Violated, headline)
            }
            Judgement::Unknown(reason) => {
                let headline = format!("Not decided: {reason}. This is not success.");
                (Finding::Unknown, headline)
            }
            Judgement::NotCheckable(reason) => {
                let headline = format!("The transactions cannot be checked for {level}: {reason}.");
                (Finding::Unknown, headline)
            }
        };

        let mut report = Report::new(title, finding, headline);
        let names = self.with_transactions(history);
        let name = |id| names.transaction(id);
        let width = names.transaction_width(history.len()).max(4);
        let line = |id, argument: &[Edge]| line(history, id, argument, &names, width);

        let mut marks = BTreeMap::new();
        let anomaly = judgement.anomaly().map(|anomaly| for_display(history, anomaly, &names));
        if let Some(anomaly) = &anomaly {
            for id in &anomaly.operations {
                marks.insert(id.0, Mark::Core(name(*id)));
            }
            report.anomaly(anomaly, &name, &|id| line(id, &anomaly.edges));
        }
        if let Judgement::Holds(order) = judgement {
            report.order(level, order, &|id| line(id, &[]));
        }

        let marked = set_of(marks.keys().copied());
        let mark = |id: &usize| marks.get(id).cloned().unwrap_or(Mark::None);
        report.bars_count = history.len();
        report.names.clone_from(self);
        report.noun = "transactions";
        report.bars = shown(history.len(), &marked)
            .iter()
            .filter_map(|id| bar(history, *id, mark(id)))
            .collect();
        if let Some(anomaly) = &anomaly {
            let is_marked = |bar: &&mut Bar| bar.mark != Mark::None;
            for bar in report.bars.iter_mut().filter(is_marked) {
                bar.short = used_steps(history, OperationId(bar.id), &anomaly.edges);
            }
        }

        report.is_timed = has_times(&report.bars);
        if !report.is_timed {
            place_in_sessions(&mut report.bars);
        }
        report
    }
}

/// Formats without times give every event the position 0.
fn has_times(bars: &[Bar]) -> bool {
    let is_placed = |bar: &Bar| bar.call.position > 0 || bar.end.is_some_and(|at| at.position > 0);
    bars.iter().any(is_placed)
}

/// Places the transactions of each session side by side.
fn place_in_sessions(bars: &mut [Bar]) {
    let mut nexts: BTreeMap<u64, u64> = BTreeMap::new();
    for bar in bars {
        let next = nexts.entry(bar.process).or_default();
        bar.call.position = *next;
        if let Some(end) = &mut bar.end {
            end.position = next.saturating_add(1);
        }
        *next = next.saturating_add(2);
    }
}

fn bar(history: &Transactions, id: usize, mark: Mark) -> Option<Bar> {
    let transaction = history.as_recorded(OperationId(id))?;
    let is_update = transaction.steps.iter().any(MicroOperation::is_write);
    Some(Bar {
        id,
        process: transaction.process.0,
        call: transaction.call,
        end: transaction.end,
        outcome: match transaction.outcome {
            TransactionOutcome::Committed => Outcome::Happened,
            TransactionOutcome::Aborted => Outcome::Failed,
            TransactionOutcome::Indeterminate => Outcome::Open,
        },
        is_update,
        key: None,
        short: None,
        call_text: steps(&transaction),
        end_text: outcome_text(transaction.outcome).into(),
        line: history.line(OperationId(id)),
        end_line: None,
        mark,
    })
}
