//! `Learn` requests: their results are linearizable, and they do not delay proposals.

use std::collections::BTreeMap;

use crate::common::clients::Ending;
use crate::common::{Net, majority};
use paxos_core::{Config, Event, Message, Paxos, Phase, Refusal, Request};
use transport::cluster::Cluster;
use transport::{Choose, Envelope, Input, NodeId, Process, RequestId, Seeded, Time};

/// The test network with messages that take about as long as `delay_ns`.
struct Timed {
    net: Net,
    under_way: BTreeMap<(Time, u64), Envelope<Message<u64>>>,
    random: Seeded,
    delay_ns: u64,
    sent: u64,
}

impl Timed {
    fn new(seed: u64, delay_ns: u64) -> Self {
        Self {
            net: Net::seeded(majority(3), seed, |config| config),
            under_way: BTreeMap::new(),
            random: Seeded::new(seed),
            delay_ns,
            sent: 0,
        }
    }

    /// The next message arrives, or the next node that is due wakes.
    fn turn(&mut self) {
        for envelope in std::mem::take(&mut self.net.wire) {
            let delay_ns = self.delay_ns * 3 / 4 + self.random.choose(self.delay_ns / 2);
            self.sent += 1;
            let at = self.net.now().plus_nanos(delay_ns);
            self.under_way.insert((at, self.sent), envelope);
        }
        let due = |id| Some((self.net.node(id).deadline()?, id));
        let wake = self.net.ids().filter_map(due).min();
        let arrival = self.under_way.keys().next().map(|&(at, _)| at);
        if let Some((due, id)) = wake.filter(|&(due, _)| arrival.is_none_or(|at| due < at)) {
            self.advance_to(due);
            self.net.step(id, Input::Wake);
        } else if let Some(((at, _), envelope)) = self.under_way.pop_first() {
            self.advance_to(at);
            self.net.wire.push_back(envelope);
            self.net.deliver(0);
        }
    }

    fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.net.now());
        self.net.advance(duration);
    }

    /// The latency of a proposal at node 0 while clients at these nodes send `Learn` in a loop.
    fn decide_beside(&mut self, askers: &[u32]) -> Option<u64> {
        let mut questions: Vec<_> = askers.iter().map(|&id| (id, self.net.learn(id))).collect();
        let start = self.net.now().plus_nanos(100_000_000);
        let end = start.plus_nanos(5_000_000_000);
        let mut proposal = None;
        while self.net.now() < end {
            if proposal.is_none() && self.net.now() >= start {
                proposal = Some(self.net.propose(0));
            }
            if let Some(Ending::Decided(..)) = proposal.and_then(|id| self.net.ending(id)) {
                let duration = self.net.now().since(start);
                return u64::try_from(duration.as_millis()).ok();
            }
            self.turn();
            for (id, question) in &mut questions {
                if self.net.ending(*question).is_some() {
                    *question = self.net.learn(*id);
                }
            }
        }
        None
    }
}

/// palantir/atlasdb#5816: serial reads of one table stop the cluster.
#[test]
fn a_client_that_asks_in_a_loop_starves_no_proposal() {
    // Two round trips, at most one and a quarter as long, and what a resent message needs.
    for (delay_ms, longest_ms) in [(1, 10), (40, 300)] {
        for askers in [&[1][..], &[0, 1, 2]] {
            for seed in 0..50 {
                let mut timed = Timed::new(seed, delay_ms * 1_000_000);
                let taken = timed.decide_beside(askers);
                assert!(
                    taken.is_some_and(|taken| taken <= longest_ms),
                    "{taken:?} ms with {delay_ms} ms one way, {askers:?} ask, seed {seed}"
                );
                timed.net.check_end();
            }
        }
    }
}

#[test]
fn learning_where_nothing_was_accepted_costs_no_ballot_and_no_record() {
    let mut net = Net::new(3);
    for _ in 0..10 {
        let learn = net.learn(1);
        net.deliver_all();
        assert_eq!(net.ending(learn), Some(Ending::Undecided));
    }
    assert_eq!((net.node(1).phase(), net.node(1).attempts()), (Phase::Quiet, 0));
    let records = net.nodes().values().map(|node| node.disk().durable().len());
    assert_eq!(records.sum::<usize>(), 0);
}

/// The proposer crashes after its own acceptance, or after another one that made a quorum.
#[test]
fn learning_finishes_what_may_be_chosen_and_nothing_else() {
    for is_chosen in [false, true] {
        let mut net = Net::new(3);
        let request = net.propose(0);
        net.pass(0, 1);
        net.pass(1, 0);
        if is_chosen {
            net.pass(0, 1);
        }
        net.crash(0, 0);
        net.wire.clear();
        let learn = net.learn(2);
        net.deliver_all();
        assert_eq!(net.node(2).attempts(), 0, "a proposer has time to finish");
        let undecided = (!is_chosen).then_some(Ending::Undecided);
        assert_eq!(net.ending(learn), undecided);
        net.run_ms(100);
        let ending = undecided.unwrap_or(Ending::Decided(request.0, false));
        assert_eq!(net.ending(learn), Some(ending));
    }
}

/// An earlier query may have been answered before a value was chosen.
#[test]
fn learning_is_not_answered_by_a_question_that_began_before() {
    let mut net = Net::new(5);
    let early = net.learn(0);
    net.pass(0, 1);
    net.pass(1, 0);
    let [Message::Question { number }] = net.take(0, 2)[..] else { panic!("one question") };
    // Two of the three answers are in. Now others decide.
    let winner = net.propose(4);
    for _ in 0..2 {
        (2..4).for_each(|id| net.pass(4, id));
        (2..4).for_each(|id| net.pass(id, 4));
    }
    assert_eq!(net.chosen(), Some(winner.0));
    let late = net.learn(0);
    // An answer from before arrives late and completes the quorum.
    let has_accepted = false;
    net.hear(0, 2, Message::Answer { number, has_accepted });
    assert_eq!(net.ending(early), Some(Ending::Undecided), "it was first");
    assert_eq!(net.ending(late), None);
    net.run_ms(2_000);
    assert_eq!(net.ending(late), Some(Ending::Decided(winner.0, false)));
}

#[test]
fn an_answer_to_a_former_life_does_not_count() {
    let mut net = Net::new(3);
    net.learn(0);
    net.pass(0, 1);
    let late = net.take(1, 0);
    assert_eq!(late.len(), 1);
    net.crash(0, 0);
    net.wire.clear();
    let winner = net.propose(1);
    net.pass(1, 2);
    net.pass(2, 1);
    net.pass(1, 2);
    assert_eq!(net.chosen(), Some(winner.0), "and node 0 does not know");
    net.restart(0);
    let learn = net.learn(0);
    for message in late {
        net.hear(0, 1, message);
    }
    assert_eq!(net.ending(learn), None);
    net.run_ms(2_000);
    assert_eq!(net.ending(learn), Some(Ending::Decided(winner.0, false)));
}

#[test]
fn lost_questions_and_answers_are_repeated_to_those_who_have_not_answered() {
    let mut net = Net::new(5);
    let learn = net.learn(0);
    net.pass(0, 1);
    net.pass(1, 0);
    net.wire.clear();
    net.time_out(0);
    let asked: Vec<u32> = net.wire.iter().map(|packet| packet.target.0).collect();
    assert_eq!(asked, [2, 3, 4]);
    net.deliver_all();
    assert_eq!(net.ending(learn), Some(Ending::Undecided));
}

#[test]
fn a_learner_that_reaches_no_quorum_is_told_so() {
    let mut net = Net::new(3);
    net.isolate(0);
    let learn = net.learn(0);
    net.run_ms(20_000);
    assert_eq!(net.ending(learn), Some(Ending::Refused(Refusal::GaveUp)));
    assert_eq!(net.node(0).attempts(), 0);
}

/// ahelwer/PaxosCluster#3: a request and its retry under one name.
#[test]
fn a_name_ends_once() {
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
