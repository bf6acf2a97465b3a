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

#[cfg(test)]
mod tests {
    use super::*;

    fn ready(linked: &[u32]) -> Report {
        Report { is_ready: true, linked: linked.iter().copied().map(NodeId).collect() }
    }

    /// The problems of the nodes 0 to 2. Those without a report are down.
    fn check(reports: &[Report]) -> Vec<(NodeId, Problem)> {
        problems(&[0, 1, 2].map(NodeId), |node| reports.get(node.0 as usize).cloned())
    }

    #[test]
    fn one_link_per_pair_is_healthy() {
        assert_eq!(check(&[ready(&[1, 2]), ready(&[2]), ready(&[])]), []);
    }

    #[test]
    fn unlinked_followers_are_unhealthy() {
        let unlinked = |node, peer| (NodeId(node), Problem::Unlinked(NodeId(peer)));
        let found = check(&[ready(&[1, 2]), ready(&[0]), ready(&[0])]);
        assert_eq!(found, [unlinked(1, 2), unlinked(2, 1)]);
    }

    #[test]
    fn only_failing_members_are_reported() {
        let found = check(&[ready(&[1]), Report { is_ready: false, ..ready(&[0]) }]);
        assert_eq!(found, [(NodeId(2), Problem::Unreachable), (NodeId(1), Problem::NotReady)]);
    }
}
