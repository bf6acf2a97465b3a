//! Promotion under steady writes, with more entries in flight than one request carries.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::parts::AppendResult;
use raft_core::{Config, Event, Index, Members, Message, Outcome, Raft, Request};
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{NodeId, Process, RequestId};

const LEADER: NodeId = NodeId(1);
const LEARNER: NodeId = NodeId(4);
const VOTERS: [NodeId; 3] = [LEADER, NodeId(2), NodeId(3)];
const IDS: [NodeId; 4] = [LEADER, NodeId(2), NodeId(3), LEARNER];
const CHANGE: RequestId = RequestId(0);

/// A cluster under load, with 16 entries in a request.
struct Test {
    cluster: Cluster<Raft<u64>>,
    /// The messages by the millisecond in which they arrive.
    delayed: BTreeMap<u64, Vec<Envelope<Message<u64>>>>,
    now_ms: u64,
    writes_per_ms: u64,
    /// The one-way delay between voters, and that of the learner's link.
    voter_ms: u64,
    learner_ms: u64,
    /// The last entry that the learner acknowledges, once its disk has stalled.
    stalled_at: Option<Index>,
}

impl Test {
    fn new(voter_ms: u64, learner_ms: u64) -> Self {
        let config = |id| {
            let config = if id == LEARNER { Config::joining(id) } else { Config::new(id, VOTERS) };
            config.unwrap().allow_membership_changes().append_entries_max(16).unwrap()
        };
        let mut cluster = Cluster::new(IDS, config).start().unwrap();
        cluster.wake(LEADER).unwrap();
        cluster.settle().unwrap();

        let members = Members::majority(VOTERS).unwrap().with_learners([LEARNER]).unwrap().into();
        cluster.request(LEADER, Request::Change { id: CHANGE, members }).unwrap();
        cluster.run(Duration::from_millis(100)).unwrap();
        cluster.take_events(LEADER);

        let mut test = Self {
            cluster,
            delayed: BTreeMap::new(),
            now_ms: 0,
            writes_per_ms: 1,
            voter_ms,
            learner_ms,
            stalled_at: None,
        };
        test.run(1_500, |_| false);
        test
    }

    /// Runs under load, and drops the selected messages to the learner.
    fn run(&mut self, duration_ms: u64, is_lost: fn(&Message<u64>) -> bool) {
        for _ in 0..duration_ms {
            self.now_ms += 1;
            for command in 0..self.writes_per_ms {
                self.cluster
                    .request(LEADER, Request::Propose { id: RequestId(1), command })
                    .unwrap();
            }

            self.cluster.advance(Duration::from_millis(1));
            for envelope in self.delayed.remove(&self.now_ms).unwrap_or_default() {
                if envelope.target != LEARNER || !is_lost(&envelope.message) {
                    self.cluster.wire.push_front(envelope);
                    self.cluster.deliver(0).unwrap();
                }
            }
            for id in IDS {
                let deadline = self.cluster.running(id).unwrap().deadline();
                if deadline.is_some_and(|deadline| deadline <= self.cluster.now()) {
                    self.cluster.wake(id).unwrap();
                }
            }

            self.cluster.flush().unwrap();
            for mut envelope in self.cluster.wire.drain(..) {
                if let Some(stalled_at) = self.stalled_at.filter(|_| envelope.source == LEARNER)
                    && let Message::AppendReply { verdict, .. } = &mut envelope.message
                    && let AppendResult::Matched { index } = verdict
                {
                    *index = stalled_at.min(*index);
                }
                let is_of_learner = [envelope.source, envelope.target].contains(&LEARNER);
                let delay_ms = if is_of_learner { self.learner_ms } else { self.voter_ms };
                self.delayed.entry(self.now_ms + delay_ms).or_default().push(envelope);
            }
        }
    }

    /// Requests the promotion every few milliseconds, and returns whether it commits.
    fn promote(&mut self, attempts: u32, is_lost: fn(&Message<u64>) -> bool) -> bool {
        for _ in 0..attempts {
            let members = Members::majority(IDS).unwrap().into();
            self.cluster.request(LEADER, Request::Change { id: CHANGE, members }).unwrap();
            self.run(7, is_lost);
        }

        self.cluster.events(LEADER).iter().any(|event| {
            matches!(event, Event::Proposed { id: CHANGE, outcome: Outcome::Committed { .. } })
        })
    }
}

fn has_entries(message: &Message<u64>) -> bool {
    matches!(message, Message::Append { entries, .. } if !entries.is_empty())
}

#[test]
fn current_learner_is_promoted() {
    for (voter_ms, learner_ms) in [(40, 40), (1, 40), (40, 1)] {
        assert!(
            Test::new(voter_ms, learner_ms).promote(100, |_| false),
            "{voter_ms}, {learner_ms}"
        );
    }
}

#[test]
fn learner_that_stores_late_is_rejected() {
    // It responds all the time, but a round trip exceeds the election timeout.
    assert!(!Test::new(1, 100).promote(100, |_| false));
}

#[test]
fn learner_that_stops_storing_is_rejected() {
    for is_lost in [has_entries, |_: &_| true] {
        let mut test = Test::new(1, 40);
        test.writes_per_ms = 0;
        test.run(200, is_lost);
        assert!(!test.promote(100, is_lost));
    }
}

#[test]
fn learner_with_stalled_disk_is_rejected() {
    let mut test = Test::new(1, 40);
    test.stalled_at = Some(test.cluster.running(LEARNER).unwrap().log().last().index);
    test.writes_per_ms = 0;
    test.run(300, |_| false);
    assert!(!test.promote(100, |_| false));
}

#[test]
fn learner_that_lacks_a_burst_is_rejected() {
    let mut test = Test::new(1, 40);
    test.writes_per_ms = 100;
    test.run(10, |_| false);
    test.writes_per_ms = 1;
    assert!(!test.promote(5, |_| false));
    assert!(test.promote(100, |_| false));
}
