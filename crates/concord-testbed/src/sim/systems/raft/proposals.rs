//! The rule `lost-is-not-committed`: a write that a node calls lost or rejects never commits.
//!
//! The history rarely shows such a mistake, because a client retries in its session, and ignores an
//! answer that comes after its timeout. So this rule counts the copies of each write in the log.

use std::collections::BTreeMap;

use kv::{Command, Event, SessionId};
use raft_core::{Batch, Log};
use simulator::Violation;
use transport::RequestId;

/// The session and the sequence number of a write.
type Write = (SessionId, u64);

/// The attempts to write that may have entered the log.
#[derive(Default)]
pub(super) struct Proposals(BTreeMap<RequestId, Write>);

impl Proposals {
    pub(super) fn sent(&mut self, id: RequestId, write: Write) {
        self.0.insert(id, write);
    }

    pub(super) fn heard(&mut self, event: &Event) {
        match event {
            Event::Lost { id } => self.0.remove(id),
            Event::Refused { request, .. } => self.0.remove(&request.id),
            _ => None,
        };
    }

    /// Each committed copy of a write needs an attempt of its own.
    pub(super) fn check(&self, committed: &Log<Command>) -> Result<(), Violation> {
        let mut attempts = BTreeMap::<Write, u64>::new();
        for write in self.0.values() {
            *attempts.entry(*write).or_default() += 1;
        }

        let entries = |batch| (Batch::first(batch).0..).zip(Batch::entries(batch));
        for (index, command) in committed.batches().iter().flat_map(entries) {
            let &Command::Execute { session, sequence, .. } = command else { continue };
            match attempts.get_mut(&(session, sequence)) {
                Some(left) if *left > 0 => *left -= 1,
                _ => {
                    let detail =
                        format!("entry {index} is committed, but was reported as lost or rejected");
                    return Err(Violation::new("lost-is-not-committed", detail));
                }
            }
        }
        Ok(())
    }
}
