//! Cluster health: whether an operator may stop the next node. Internal to the Concord workspace.
//!
//! A cluster is healthy if every member is ready, and linked to every other one. Readiness alone is
//! not enough: two followers without a link are both ready, but cannot replace their leader.
//! Both `ctl status` and the simulated operator use [`problems`].

use transport::NodeId;

/// A member's report about itself.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Report {
    /// The result of its readiness probe.
    pub is_ready: bool,
    /// The peers to which it has a link that is up.
    pub linked: Vec<NodeId>,
}

/// Why a member makes its cluster unhealthy.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Problem {
    /// It does not respond.
    Unreachable,
    /// Its readiness probe fails.
    NotReady,
    /// It has no link to this member, although both respond.
    Unlinked(NodeId),
}

/// The problems of all `members`, learners included. A healthy cluster has none. `report_of`
/// returns `None` for a member that does not respond.
pub fn problems(
    members: &[NodeId],
    mut report_of: impl FnMut(NodeId) -> Option<Report>,
) -> Vec<(NodeId, Problem)> {
    let mut problems = Vec::new();
    let mut reports = Vec::new();
    for &member in members {
        match report_of(member) {
            Some(report) => reports.push((member, report)),
            None => problems.push((member, Problem::Unreachable)),
        }
    }

    for (member, own) in &reports {
        if !own.is_ready {
            problems.push((*member, Problem::NotReady));
        }

        // A connection carries messages in both directions, whichever end has dialled.
        for (peer, other) in reports.iter().filter(|(peer, _)| peer != member) {
            if !own.linked.contains(peer) && !other.linked.contains(member) {
                problems.push((*member, Problem::Unlinked(*peer)));
            }
        }
    }
    problems
}
