//! The clients' writes in the log: their order, and the rule `lost-is-not-committed`.
//!
//! A write that a node rejects or reports as lost must never commit. The history rarely reveals
//! such a bug, because a client retries in its session, and ignores a response that arrives after
//! its timeout. So this rule counts the copies of each write in the log.

use std::collections::BTreeMap;

use consistency::history::OperationId;
use kv::{Command, Event, Machine, SessionId};
use raft_core::{Batch, Log};
use simulator::Violation;
use transport::RequestId;

use super::load;

/// The session and the sequence number of a write.
type Write = (SessionId, u64);

#[derive(Default)]
pub(super) struct Proposals {
    /// The attempts to write that may have entered the log.
    attempts: BTreeMap<RequestId, Write>,
    /// The history operation of each write. The sequence number of a failed write is reused.
    operations: BTreeMap<Write, OperationId>,
}

impl Proposals {
    pub(super) fn sent(&mut self, id: RequestId, write: Write, operation: OperationId) {
        self.attempts.insert(id, write);
        self.operations.insert(write, operation);
    }

    pub(super) fn on_event(&mut self, event: &Event) {
        match event {
            Event::Lost { id } => self.attempts.remove(id),
            Event::Refused { request, .. } => self.attempts.remove(&request.id),
            _ => None,
        };
    }

    /// The operations that `machine` executes when it applies the committed log, in order.
    pub(super) fn into_order(
        mut self,
        committed: &Log<Command>,
        mut machine: Machine,
    ) -> Vec<OperationId> {
        let mut order = Vec::new();
        for batch in committed.batches() {
            machine.apply_batch(batch, |index, result| {
                // Only the first copy of a write takes effect, and only in an open session.
                if let Some((write, _)) = committed.command(index).flatten().and_then(write_of)
                    && result.is_ok()
                {
                    order.extend(self.operations.remove(&write));
                }
            });
        }
        order
    }

    /// Each committed copy of a write needs an attempt of its own.
    pub(super) fn check(&self, committed: &Log<Command>) -> Result<(), Violation> {
        let mut attempts = BTreeMap::<Write, u64>::new();
        for write in self.attempts.values() {
            *attempts.entry(*write).or_default() += 1;
        }

        let entries = |batch| (Batch::first(batch).0..).zip(Batch::entries(batch));
        for (index, command) in committed.batches().iter().flat_map(entries) {
            let Some(((session, sequence), operation)) = write_of(command) else { continue };
            if **operation.key() == *load::KEY.as_bytes() {
                continue;
            }
            match attempts.get_mut(&(session, sequence)) {
                Some(left) if *left > 0 => *left -= 1,
                _ => {
                    let detail = format!(
                        "entry {index} has write {sequence} of session {session}, which was \
                         reported as lost or rejected"
                    );
                    return Err(Violation::new("lost-is-not-committed", detail));
                }
            }
        }
        Ok(())
    }
}

const fn write_of(command: &Command) -> Option<(Write, &kv::Operation)> {
    match *command {
        Command::Execute { session, sequence, ref operation }
        | Command::ExecuteWithin { session, sequence, ref operation, .. } => {
            Some(((session, sequence), operation))
        }
        _ => None,
    }
}
