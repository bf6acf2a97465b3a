//! The rule `bounded-log` of the stores: checkpoints keep each log proportional to its state.
//!
//! | bound | applies |
//! |---|---|
//! | encoded bytes: three times the state, or the configured minimum | whenever all records of a node are durable, so that no checkpoint is in progress |
//! | records: as the system derives it from its settings | always; a crash raises it, because it may interrupt a checkpoint |

use serde::Serialize;
use simulator::{Cluster, Simulated, Violation};
use transport::codec::{Bincode, Codec};
use transport::{NodeId, Stored, Token};

/// The ratio of log to state that the stores guarantee.
const LOG_PER_STATE: usize = 3;
/// The records of a checkpoint that hold no keys, and the list of members in them.
const METADATA_BYTES: usize = 128;
const MEMBER_BYTES: usize = 4;

/// Checks that checkpoints bound each log.
pub struct LogBound {
    /// The maximum number of records in a log. It also bounds how many an incarnation adds without
    /// a checkpoint.
    records_max: Option<usize>,
    /// The store's `checkpoint_bytes_min`, unless its checkpoints ignore sizes.
    state_bytes_min: Option<usize>,
    logs: Vec<Log>,
}

#[derive(Clone, Default)]
struct Log {
    /// The first record, which changes with each checkpoint.
    first: Option<Token>,
    /// The number of crashes since `first` changed. Each may have interrupted a checkpoint.
    crashes: usize,
    /// The number of leading records that `bytes` covers.
    measured: usize,
    bytes: usize,
}

impl LogBound {
    /// Creates the check, with the bounds that the store's settings imply.
    pub fn new(nodes: u32, records_max: Option<usize>, state_bytes_min: Option<usize>) -> Self {
        Self { records_max, state_bytes_min, logs: vec![Log::default(); nodes as usize] }
    }

    /// Checks the durable log of a node after its step. Each record is measured once.
    pub fn check<P: Simulated<Record: Serialize>>(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, P>,
        state_bytes: impl Fn(&P) -> usize,
    ) -> Result<(), Violation> {
        let records = cluster.durable(node);
        self.check_count(node, records)?;

        let process = cluster.process(node).filter(|_| cluster.unsynced(node) == 0);
        let Some((process, bytes_min)) = process.zip(self.state_bytes_min) else {
            return Ok(());
        };
        let metadata_bytes = METADATA_BYTES + MEMBER_BYTES * self.logs.len();
        let log = &mut self.logs[node.0 as usize];
        if log.measured == records.len() {
            return Ok(());
        }

        let mut encoded = Vec::new();
        for stored in &records[log.measured..] {
            Bincode
                .encode(&stored.record, &mut encoded, usize::MAX)
                .expect("records are encodable");
        }
        log.measured = records.len();
        log.bytes += encoded.len();

        let state_bytes = state_bytes(process);
        let bound = state_bytes.max(bytes_min).saturating_mul(LOG_PER_STATE);
        if log.bytes <= bound.saturating_add(metadata_bytes) {
            return Ok(());
        }
        let detail =
            format!("{node} has a log of {} bytes for a state of {state_bytes}", log.bytes);
        Err(Violation::new("bounded-log", detail))
    }

    /// Checks the log after a crash, and raises its bound for the next incarnation.
    pub fn crashed<P: Simulated>(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.check_count(node, cluster.durable(node))?;

        // The node may restart with another disk, which must be measured from its start.
        let log = &mut self.logs[node.0 as usize];
        *log = Log { first: log.first, crashes: log.crashes + 1, ..Log::default() };
        Ok(())
    }

    fn check_count<R>(&mut self, node: NodeId, records: &[Stored<R>]) -> Result<(), Violation> {
        let first = records.first().map(|stored| stored.token);
        let log = &mut self.logs[node.0 as usize];
        if log.first != first {
            *log = Log { first, ..Log::default() };
        }

        let bound = self.records_max.unwrap_or(usize::MAX).saturating_mul(1 + log.crashes);
        if records.len() <= bound {
            return Ok(());
        }
        let detail = format!("{node} has {} records, and its limits allow {bound}", records.len());
        Err(Violation::new("bounded-log", detail))
    }
}
