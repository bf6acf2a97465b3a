//! `Learn` requests: their results are linearizable, and they do not delay proposals.

use std::collections::BTreeMap;

use crate::common::clients::Outcome;
use crate::common::{Net, majority};
use paxos_core::{Config, Event, Message, Paxos, Phase, Refusal, Request};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{Input, NodeId, Process, RequestId, Time};

/// A test network whose one-way message delay is within 25% of `delay_ns`.
struct TimedNet {
    net: Net,
    in_flight: BTreeMap<(Time, u64), Envelope<Message<u64>>>,
    random: Seeded,
    delay_ns: u64,
    sent: u64,
}

impl TimedNet {
    fn new(seed: u64, delay_ns: u64) -> Self {
        Self {
            net: Net::seeded(majority(3), seed, |config| config),
            in_flight: BTreeMap::new(),
            random: Seeded::new(seed),
            delay_ns,
            sent: 0,
        }
    }

    /// Delivers the next message or fires the next timer, whichever is due first.
    fn run_next_event(&mut self) {
        for envelope in std::mem::take(&mut self.net.wire) {
            let delay_ns = self.delay_ns * 3 / 4 + self.random.choose(self.delay_ns / 2);
            self.sent += 1;
            let at = self.net.now().plus_nanos(delay_ns);
            self.in_flight.insert((at, self.sent), envelope);
        }

        let due = |id| Some((self.net.node(id).deadline()?, id));
        let wake = self.net.ids().filter_map(due).min();
        let arrival = self.in_flight.keys().next().map(|&(at, _)| at);
        if let Some((due, id)) = wake.filter(|&(due, _)| arrival.is_none_or(|at| due < at)) {
            self.advance_to(due);
            self.net.step(id, Input::Wake);
        } else if let Some(((at, _), envelope)) = self.in_flight.pop_first() {
            self.advance_to(at);
            self.net.wire.push_back(envelope);
            self.net.deliver(0);
        }
    }

    fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.net.now());
        self.net.advance(duration);
    }

    /// Returns the latency in milliseconds of a proposal at node 0, while a client at each node in
    /// `pollers` sends `Learn` in a loop.
    fn proposal_latency_ms(&mut self, pollers: &[u32]) -> Option<u64> {
        let mut reads: Vec<_> = pollers.iter().map(|&id| (id, self.net.learn(id))).collect();
        let start = self.net.now().plus_nanos(100_000_000);
        let end = start.plus_nanos(5_000_000_000);

        let mut proposal = None;
        while self.net.now() < end {
            if proposal.is_none() && self.net.now() >= start {
                proposal = Some(self.net.propose(0));
            }
            if let Some(Outcome::Decided(..)) = proposal.and_then(|id| self.net.outcome(id)) {
                let duration = self.net.now().since(start);
                return u64::try_from(duration.as_millis()).ok();
            }

            self.run_next_event();
            for (id, read) in &mut reads {
                if self.net.outcome(*read).is_some() {
                    *read = self.net.learn(*id);
                }
            }
        }
        None
    }
}

/// Regression test for palantir/atlasdb#5816, where serial reads of one table stalled the cluster.
#[test]
fn polling_clients_do_not_starve_proposal() {
    // The bound covers two round trips at 1.25 times the delay, plus a retransmission.
    for (delay_ms, latency_max_ms) in [(1, 10), (40, 300)] {
        for pollers in [&[1][..], &[0, 1, 2]] {
            for seed in 0..50 {
                let mut timed = TimedNet::new(seed, delay_ms * 1_000_000);
                let latency_ms = timed.proposal_latency_ms(pollers);
                assert!(
                    latency_ms.is_some_and(|latency_ms| latency_ms <= latency_max_ms),
                    "{latency_ms:?} ms with a delay of {delay_ms} ms, pollers {pollers:?}, seed {seed}"
                );
                timed.net.check_final_state();
            }
        }
    }
}

#[test]
fn undecided_learn_needs_no_ballot_or_record() {
    let mut net = Net::new(3);
    for _ in 0..10 {
        let learn = net.learn(1);
        net.deliver_all();
        assert_eq!(net.outcome(learn), Some(Outcome::Undecided));
    }
    assert_eq!((net.node(1).phase(), net.node(1).attempts()), (Phase::Quiet, 0));
    let records = net.nodes().values().map(|node| node.disk().durable().len());
    assert_eq!(records.sum::<usize>(), 0);
}

/// The proposer crashes after its own acceptance, or after a second acceptance completes a quorum.
#[test]
fn learn_completes_only_possibly_chosen_proposal() {
    for is_chosen in [false, true] {
        let mut net = Net::new(3);
        let request = net.propose(0);
        net.deliver_link(0, 1);
        net.deliver_link(1, 0);
        if is_chosen {
            net.deliver_link(0, 1);
        }
        net.crash(0, 0);
        net.wire.clear();

        let learn = net.learn(2);
        net.deliver_all();
        assert_eq!(net.node(2).attempts(), 0, "the query preempted the proposer");
        let undecided = (!is_chosen).then_some(Outcome::Undecided);
        assert_eq!(net.outcome(learn), undecided);

        net.run_ms(100);
        let outcome = undecided.unwrap_or(Outcome::Decided(request.0, false));
        assert_eq!(net.outcome(learn), Some(outcome));
    }
}

/// The responses to an earlier query may predate the choice of a value.
#[test]
fn earlier_query_does_not_complete_learn() {
    let mut net = Net::new(5);
    let early = net.learn(0);
    net.deliver_link(0, 1);
    net.deliver_link(1, 0);
    let [Message::Question { number }] = net.take(0, 2)[..] else { panic!("expected one query") };

    // Node 0 has two of the three responses that it needs. Meanwhile, nodes 2 to 4 choose a value.
    let winner = net.propose(4);
    for _ in 0..2 {
        (2..4).for_each(|id| net.deliver_link(4, id));
        (2..4).for_each(|id| net.deliver_link(id, 4));
    }
    assert_eq!(net.chosen(), Some(winner.0));
    let late = net.learn(0);

    // A delayed response completes the quorum of the first query.
    let has_accepted = false;
    net.inject(0, 2, Message::Answer { number, has_accepted });
    assert_eq!(net.outcome(early), Some(Outcome::Undecided), "this request predates the decision");
    assert_eq!(net.outcome(late), None);

    net.run_ms(2_000);
    assert_eq!(net.outcome(late), Some(Outcome::Decided(winner.0, false)));
}

#[test]
fn query_response_from_before_restart_is_ignored() {
    let mut net = Net::new(3);
    net.learn(0);
    net.deliver_link(0, 1);
    let late = net.take(1, 0);
    assert_eq!(late.len(), 1);
    net.crash(0, 0);
    net.wire.clear();

    // A value is chosen while node 0 is down.
    let winner = net.propose(1);
    net.deliver_link(1, 2);
    net.deliver_link(2, 1);
    net.deliver_link(1, 2);
    assert_eq!(net.chosen(), Some(winner.0));

    net.restart(0);
    let learn = net.learn(0);
    for message in late {
        net.inject(0, 1, message);
    }
    assert_eq!(net.outcome(learn), None);

    net.run_ms(2_000);
    assert_eq!(net.outcome(learn), Some(Outcome::Decided(winner.0, false)));
}

#[test]
fn query_is_retransmitted_only_to_pending_acceptors() {
    let mut net = Net::new(5);
    let learn = net.learn(0);
    net.deliver_link(0, 1);
    net.deliver_link(1, 0);
    net.wire.clear();
    net.time_out(0);
    let targets: Vec<u32> = net.wire.iter().map(|packet| packet.target.0).collect();
    assert_eq!(targets, [2, 3, 4]);
    net.deliver_all();
    assert_eq!(net.outcome(learn), Some(Outcome::Undecided));
}

#[test]
fn learn_without_quorum_times_out() {
    let mut net = Net::new(3);
    net.isolate(0);
    let learn = net.learn(0);
    net.run_ms(20_000);
    assert_eq!(net.outcome(learn), Some(Outcome::Refused(Refusal::GaveUp)));
    assert_eq!(net.node(0).attempts(), 0);
}

/// Regression test for ahelwer/PaxosCluster#3: a request and its retry have the same ID.
#[test]
fn duplicate_request_id_is_rejected() {
    let config = |id| Config::new(id, majority(3)).unwrap();
    let cluster = Cluster::<Paxos<u64>>::new((0..3).map(NodeId), config);
    let mut cluster = cluster.start().unwrap();

    let (node, id) = (NodeId(0), RequestId(7));
    let retry = Request::Propose { id, value: 2 };
    cluster.request(node, Request::Propose { id, value: 1 }).unwrap();
    cluster.request(node, retry.clone()).unwrap();
    cluster.request(node, Request::Learn { id }).unwrap();
    let refusal = Refusal::RepeatedId;
    let refused = [retry, Request::Learn { id }].map(|request| Event::Refused { request, refusal });
    assert_eq!(cluster.take_events(node), refused);

    cluster.settle().unwrap();
    let (value, is_own) = (1, true);
    let ended = [Event::Learned { value }, Event::Decided { id, value, is_own }];
    assert_eq!(cluster.take_events(node), ended);
}
