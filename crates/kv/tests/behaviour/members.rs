//! A membership change must leave a running quorum.

use std::time::Duration;

use kv::{Ask, Config, Event, Refusal, Reply};
use raft_core::Members;

use crate::harness::{Harness, put};

#[test]
fn change_without_a_running_quorum_is_refused() {
    let allow = |config: Config| Config::new(config.raft().clone().allow_membership_changes());
    let mut harness = Harness::with(3, 1, allow);
    let session = harness.session();
    let leader = harness.await_leader();
    let others: Vec<_> = harness.ids().into_iter().filter(|&id| id != leader).collect();
    let with = |other| Ask::Change { members: Members::majority([leader, other]).unwrap().into() };

    // The last responses of the crashed node must arrive before the request does.
    harness.crash(others[0]);
    harness.run_for(Duration::from_millis(20));
    let event = harness.call_node(leader, with(others[0]));
    assert!(matches!(event, Event::Refused { refusal: Refusal::NoLiveQuorum, .. }), "{event:?}");
    assert_eq!(harness.call(put(session, 1, "x", "1")), Reply::Written);

    assert_eq!(harness.call(with(others[1])), Reply::Changed);
    assert_eq!(harness.call(put(session, 2, "x", "2")), Reply::Written);
}
