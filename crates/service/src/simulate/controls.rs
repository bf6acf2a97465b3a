//! Administrative operations of the simulated operator: leadership transfers to a given node,
//! manual version upgrades, permanent learners, and stale reads that wait for an entry.

use std::sync::Arc;

use simulator::Violation;
use transport::{Bytes, NodeId, RequestId};

use super::operator::Cx;
use super::scenario::Scenario;
use crate::machine::StateMachine;
use crate::server::{Event, Operation, Query};

pub(super) struct Controls {
    spare: NodeId,
    has_learner: bool,
    /// The version that must stay in force, until the next one is requested.
    held_version: Option<u32>,
    /// The last entry that any node has applied.
    applied: u64,
    /// The latest stale read.
    read: Option<RequestId>,
}

impl Controls {
    pub(super) fn new(scenario: &Scenario<'_>) -> Self {
        let held_version = scenario.previous.map(|previous| previous.version);
        Self {
            spare: scenario.spare,
            has_learner: scenario.has_learner(),
            held_version,
            applied: 0,
            read: None,
        }
    }

    /// Draws a request, to be submitted with this ID.
    pub(super) fn draw(&mut self, id: RequestId, node: NodeId, cx: &mut Cx<'_>) -> Operation {
        match cx.choose(8) {
            _ if cx.is_healed() => self.raise_version(),
            0 => self.raise_version(),
            1..=3 => Operation::Transfer(node),
            _ => {
                self.read = Some(id);
                let index = self.applied;
                let check = move |machine: &StateMachine| {
                    let applied = machine.context().index;
                    if applied >= index {
                        return Bytes::default();
                    }
                    format!("waits for entry {index} at entry {applied}").as_str().into()
                };
                Operation::ReadStaleAfter(index, Query(Arc::new(check)))
            }
        }
    }

    fn raise_version(&mut self) -> Operation {
        self.held_version = None;
        Operation::RaiseVersion
    }

    /// Checks an event from a node. `is_upgraded` is true if the node runs the new build.
    pub(super) fn check(
        &mut self,
        node: NodeId,
        is_upgraded: bool,
        event: &Event,
    ) -> Result<(), Violation> {
        match event {
            Event::Applied(index) => self.applied = self.applied.max(*index),
            Event::Ended(id, Ok(problem)) if self.read == Some(*id) && !problem.is_empty() => {
                let problem = problem.escape_ascii();
                let detail = format!("{node} has served a stale read that {problem}");
                return Err(Violation::new("stale read", detail));
            }
            Event::Status(status) => {
                // An initial member without a log creates the cluster, and so activates its version
                // without a request.
                if is_upgraded && node != self.spare && status.commit + status.log_entries == 0 {
                    self.held_version = None;
                }
                if self.held_version.is_some_and(|held| status.version > held) {
                    let version = status.version;
                    let detail = format!("version {version} has begun at {node} without a request");
                    return Err(Violation::new("upgrade", detail));
                }

                let spare = status.members.iter().find(|member| member.id == self.spare.0);
                if self.has_learner && spare.is_some_and(|spare| spare.is_voter) {
                    let detail =
                        format!("{} votes, although it is configured as a learner", self.spare);
                    return Err(Violation::new("learner", detail));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
