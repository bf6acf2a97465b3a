//! Tests of the health rule that `ctl status` and the simulated operator share.

use runtime::internal::health::{Problem, Report, problems};
use transport::NodeId;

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
