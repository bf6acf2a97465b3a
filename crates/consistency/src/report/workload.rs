//! Reports on Maelstrom and Jepsen workloads.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

use super::diagram::Mark;
use super::object::View;
use super::text::{format_count, letter};
use super::{EVIDENCE, Finding, Report};
use crate::History;
use crate::properties::{Workload, WorkloadReport};
use crate::source::Typed;
use crate::workload::UntypedModel;

impl Report {
    /// A report on the result of [`Workload::check`].
    #[must_use]
    pub fn workload(
        title: &str,
        history: &History,
        workload: Workload,
        found: &WorkloadReport,
    ) -> Self {
        let (finding, headline) = match found.holds() {
            Some(true) => {
                let headline = format!("No violation in {} responses.", format_count(found.judged));
                (Finding::Holds, headline)
            }
            None if found.undecided > 0 => {
                let headline = format!(
                    "Polls without a recorded result may have returned the acknowledged messages that no other poll did: {}.",
                    format_count(found.undecided)
                );
                (Finding::Unknown, headline)
            }
            None => {
                let headline = "No response could be checked.".into();
                (Finding::Unknown, headline)
            }
            Some(false) => {
                let counts = found.counts.iter();
                let counts = counts.map(|(name, count)| format!("{} {name}", format_count(*count)));
                let headline = format!("Anomalies: {}.", counts.collect::<Vec<_>>().join(", "));
                (Finding::Violated, headline)
            }
        };

        let mut report = Self::new(title, finding, headline);
        let model = UntypedModel(workload);
        let typed = Typed { model: &model, history };
        let lines = |position| history.line(position);
        let view = View::new(&model, &typed, &lines);

        let mut marks: BTreeMap<usize, Mark> = BTreeMap::new();
        let mut evidence: Vec<String> = Vec::new();
        for id in found.faults.iter().flat_map(|fault| &fault.operations) {
            let index = marks.len();
            marks.entry(id.0).or_insert_with(|| {
                evidence.push(format!("{:<3}{}", letter(index), view.line(*id)));
                Mark::Core(letter(index))
            });
        }

        if finding == Finding::Violated {
            let faults = found.faults.iter();
            let sentences = faults.map(|fault| format!("{}: {}.", fault.name, fault.about));
            report.section(EVIDENCE, sentences, evidence);
        }
        view.draw(&mut report, &marks);
        report
    }
}
