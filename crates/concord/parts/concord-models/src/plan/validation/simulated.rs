//! Result of `concord plan --simulate` for one candidate, as it appears in JSON.

use serde::Serialize;

use super::cells::Cells;
use super::curve::Difference;
use super::outage::Change;

/// The results of the real state machine of a candidate, compared with the model.
#[derive(Debug, Default, Serialize)]
pub struct Simulated {
    /// Why nothing was run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
    /// The comparison with the partition matrix.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partitions: Option<Cells>,
    /// A curve for each kind of delay.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub staleness: Vec<Difference>,
    /// The duration of a leader change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_change: Option<Change>,
}

impl Simulated {
    /// Whether the state machine matches the model, within sampling error.
    pub fn is_met(&self) -> bool {
        self.partitions.as_ref().is_none_or(Cells::is_met)
            && self.staleness.iter().all(Difference::is_met)
            && self.leader_change.as_ref().is_none_or(Change::is_met)
    }
}
