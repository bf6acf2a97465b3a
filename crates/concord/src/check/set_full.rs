//! Checker for eventually consistent sets (Jepsen's `set-full`).

use std::time::Instant;

use consistency::History;
use consistency::model::Set;
use consistency::properties::visibility_in_history;
use consistency::report::Report;

use super::finding::Finding;
use super::models::ModelName;
use crate::exit::BadInput;

/// The property that is reported in place of a consistency model.
const PROPERTY: &str = "nothing lost";

pub(super) fn decide(title: &str, history: &History) -> Result<Finding, BadInput> {
    let start = Instant::now();
    let operations = history.operations(&Set).map_err(BadInput::new)?;
    let found = visibility_in_history(history, &operations).map_err(BadInput::new)?;
    let seconds = start.elapsed().as_secs_f64();

    let lines = |position| history.line(position);
    let report = Report::visibility(title, &operations, &found, &lines);
    let delays_ms = found.delays_ns([50, 95, 99, 100]).map(|delays| {
        let names = ["p50", "p95", "p99", "max"].into_iter();
        names.zip(delays.map(|delay| delay as f64 / 1e6)).collect()
    });
    let reason = found.holds().is_none().then(|| report.headline().to_owned());
    let name = ModelName::SetFull.name();
    Ok(Finding {
        reason,
        property_label: Some("eventual visibility"),
        delays_ms: delays_ms.unwrap_or_default(),
        ..Finding::new(Some(&name), PROPERTY, operations.len(), seconds, report)
    })
}
