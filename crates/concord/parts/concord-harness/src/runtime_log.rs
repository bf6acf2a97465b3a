//! The write-ahead log of `runtime` as the simulator's stored log.
//!
//! In one of eight runs of `raft` and `redis`, each record also passes through that log, on a
//! simulated disk. A crash occurs between two file operations, also during recovery. Unsynced
//! sectors, renames and deletions persist in any order, or are lost. The log must recover every
//! acknowledged record, and nothing that an earlier crash has lost.

use runtime::internal::simulated::SimulatedLog;
use simulator::StoredLog;
use transport::Token;
use transport::environment::Choose;

struct RuntimeLog(SimulatedLog);

pub(super) fn create(choices: &mut dyn Choose) -> Box<dyn StoredLog> {
    Box::new(RuntimeLog(SimulatedLog::new(choices)))
}

impl StoredLog for RuntimeLog {
    fn append(&mut self, token: Token, keep_from: Option<Token>, record: Vec<u8>) {
        self.0.append(token, keep_from, record);
    }

    fn sync(&mut self, last: Token, choices: &mut dyn Choose) -> Result<(), String> {
        self.0.sync(last, choices)
    }

    fn crash(&mut self, choices: &mut dyn Choose) -> Result<usize, String> {
        self.0.crash(choices)
    }
}
