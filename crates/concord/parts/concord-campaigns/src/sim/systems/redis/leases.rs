//! Lease invariants: compare log time (the replicated clock by which keys expire) with the
//! simulator's true time.
//!
//! A lease ends when log time has advanced by its duration. So both rules compare the two times
//! between any two entries, and hold for every lease that a client could have taken.
//!
//! - `early-lease`: from a request to a later commit, log time advances no more than true time.
//! - `late-lease`: while keys have deadlines, log time falls behind by no more than the documented
//!   bound. That is the time during which a member is unresponsive, has no leader or lacks an entry,
//!   plus a heartbeat interval for each leader change, plus ten seconds if the new leader has just
//!   restarted or loaded a snapshot. A follower's long step is dated from its previous response.
//!
//! Both allow for the drift of the clocks.

use std::mem;
use std::time::Duration;

use raft_core::{Index, Role, Term};
use redis_machine::{Machine, Node};
use simulator::{Cluster, Violation};
use transport::internal::SortedMap;
use transport::{NodeId, Time};

use super::coverage;
use super::model::Model;

/// Simulated clocks run at most 10% fast or slow.
const DRIFT: f64 = 0.1;
const ROUNDING_MS: f64 = 3.0;
const LEADER_CHANGE_MS: f64 = 100.0;
const TICK_MS: f64 = 10_000.0;

#[derive(Default)]
pub(super) struct Leases {
    /// The minimum, over all requests, by which log time was ahead of the fastest permitted clock,
    /// and the log index of that request.
    min_lead: Option<(f64, Index)>,
    /// The true time and the log time of the last entry, while keys have deadlines.
    last: Option<(Time, u64)>,
    /// How much later a lease ends than the bound allows. A negative value is unused allowance.
    excess_ms: f64,
    /// Whether a member had no leader or lacked an entry at `observed_at`.
    is_unsettled: bool,
    observed_at: Time,
    /// The total time for which the cluster was settled.
    settled_ms: f64,
    /// `settled_ms` at the last allowance for a follower's long step. Pauses do not add up.
    excused_to_ms: f64,
    /// The total length of the slow steps of all running nodes, when they were last observed.
    busy_ms: f64,
    /// [`Cluster::unresponsive_time`] of each node, when it was last observed.
    unresponsive: SortedMap<NodeId, Duration>,
    term: Term,
    /// Nodes whose log clock resumed from an old entry. They stay here until they apply an entry
    /// with a later timestamp than this. The applied index is not enough: removing a member
    /// advances it without correcting the clock.
    stale: SortedMap<NodeId, u64>,
    /// The latest response of each follower at the leader.
    contacts: SortedMap<NodeId, Contact>,
}

#[derive(Clone, Copy)]
struct Contact {
    /// The arrival, by the leader's clock.
    heard: Time,
    is_keepalive: bool,
    /// [`Leases::settled_ms`] at the follower's last response that was not a keepalive.
    idle_at_ms: f64,
}

fn ms(time: Time) -> f64 {
    time.as_nanos() as f64 / 1e6
}

impl Leases {
    /// Checks an entry that the model has applied. `sent` is when its request was sent, and
    /// `is_last` means that no later entry is in flight.
    pub(super) fn on_entry(
        &mut self,
        machine: &Machine,
        sent: Option<Time>,
        is_last: bool,
        now: Time,
    ) -> Result<(), Violation> {
        // The rules begin with the first request. Earlier entries may have wall-clock timestamps.
        if sent.is_none() && self.min_lead.is_none() {
            return Ok(());
        }

        let (index, time_ms) = (machine.applied(), machine.time_ms());
        let lead = |at| time_ms as f64 - ms(at) * (1.0 + DRIFT);
        if let Some((least, since)) = self.min_lead
            && lead(now) > least + ROUNDING_MS
        {
            let early_ms = lead(now) - least;
            let detail = format!(
                "a lease of entry {since} can end {early_ms:.0} ms early, at entry {index}"
            );
            return Err(Violation::new("early-lease", detail));
        }
        if let Some(sent) = sent.filter(|&it| self.min_lead.is_none_or(|least| lead(it) < least.0))
        {
            self.min_lead = Some((lead(sent), index));
        }

        self.check_delay(time_ms, now, &format!("entry {index}"))?;
        // A new lease may begin here, so discard the unused allowance, unless an entry in flight
        // still needs it.
        if is_last {
            self.excess_ms = self.excess_ms.max(0.0);
        }
        self.last = machine.next_expiry_ms().map(|_| (now, time_ms));
        Ok(())
    }

    /// Checks `late-lease`: accumulates how far log time, now `time_ms`, has fallen behind true
    /// time since the last entry.
    fn check_delay(&mut self, time_ms: u64, now: Time, when: &str) -> Result<(), Violation> {
        self.settle(!self.is_unsettled, now);
        let Some((since, since_ms)) = self.last else {
            self.excess_ms = self.excess_ms.min(0.0);
            return Ok(());
        };

        let passed_ms = (ms(now) - ms(since)) * (1.0 - DRIFT);
        self.excess_ms += passed_ms - time_ms.saturating_sub(since_ms) as f64;
        if self.excess_ms > LEADER_CHANGE_MS {
            let detail = format!(
                "at {when} a lease is {:.0} ms later than the bound allows",
                self.excess_ms
            );
            return Err(Violation::new("late-lease", detail));
        }
        Ok(())
    }

    fn settle(&mut self, is_settled: bool, now: Time) {
        let elapsed_ms = ms(now) - ms(mem::replace(&mut self.observed_at, now));
        if mem::replace(&mut self.is_unsettled, !is_settled) {
            self.excess_ms -= elapsed_ms;
        } else {
            self.settled_ms += elapsed_ms;
        }
    }

    /// Records that a node has restarted, or loaded a snapshot. `time_ms` is the model's log time.
    pub(super) fn on_reset(&mut self, node: NodeId, time_ms: u64) {
        self.stale.insert(node, time_ms);
    }

    /// Records the responses that a node has received, if it is the current leader.
    pub(super) fn observe_leader(&mut self, node: &Node) {
        let raft = node.raft();
        if raft.role() != Role::Leader || raft.term() != self.term {
            return;
        }
        for peer in raft.status().peers {
            self.on_contact(peer.id, peer.heard, raft.is_peer_busy(peer.id, peer.heard));
        }
    }

    /// A keepalive does not say when its long step began. The follower may have held a reply ever
    /// since its previous response, so the leader must pause log time from then on.
    fn on_contact(&mut self, follower: NodeId, heard: Time, is_keepalive: bool) {
        if self.contacts.get(&follower).is_some_and(|it| it.heard == heard) {
            return;
        }

        let previous = self.contacts.get(&follower).copied().filter(|_| is_keepalive);
        let idle_at_ms = previous.map_or(self.settled_ms, |it| it.idle_at_ms);
        self.contacts.insert(follower, Contact { heard, is_keepalive, idle_at_ms });

        // An idle follower can send a single keepalive.
        if previous.is_some_and(|it| it.is_keepalive) {
            self.excess_ms -= self.settled_ms - idle_at_ms.max(self.excused_to_ms);
            self.excused_to_ms = self.settled_ms;
        }
    }

    /// The longest time for which a member was unresponsive since the last observation.
    fn unresponsive_ms(&mut self, model: &Model, cluster: &Cluster<'_, Node>) -> f64 {
        let mut longest = Duration::ZERO;
        for id in cluster.nodes() {
            let total = cluster.unresponsive_time(id);
            let before = self.unresponsive.insert(id, total).unwrap_or_default();
            if model.members.contains(&id) {
                longest = longest.max(total - before);
            }
        }
        ms(Time::ZERO + longest)
    }

    pub(super) fn after_step(&mut self, model: &mut Model, cluster: &Cluster<'_, Node>) {
        // A slow step or a pause delays entries. Without a step of another node, it is first observed
        // at its end, which may be a crash.
        let busy_ms = cluster.nodes().map(|id| ms(Time::ZERO + cluster.busy_time(id))).sum();
        let growth_ms = busy_ms - mem::replace(&mut self.busy_ms, busy_ms);
        let unresponsive_ms = self.unresponsive_ms(model, cluster);
        if !self.is_unsettled {
            self.excess_ms -= unresponsive_ms.max(growth_ms * (1.0 + DRIFT));
        }

        let mut is_settled = !model.members.is_empty();
        for id in cluster.nodes() {
            let Some(node) = cluster.process(id) else {
                is_settled &= !model.members.contains(&id);
                continue;
            };
            let raft = node.raft();
            if !model.members.contains(&id) {
                self.stale.insert(id, model.machine.time_ms());
            } else if self.stale.get(&id).is_some_and(|&at_ms| node.machine().time_ms() > at_ms) {
                self.stale.remove(&id);
            }

            if raft.leader() == Some(id) && raft.term() > self.term {
                self.term = raft.term();
                let is_stale = self.stale.contains_key(&id);
                self.excess_ms -= LEADER_CHANGE_MS + if is_stale { TICK_MS } else { 0.0 };
                let is_quiet =
                    self.last.is_some_and(|(at, _)| ms(cluster.now()) - ms(at) > 2_000.0);
                model.situations.add(coverage::QUIET_LEADER_CHANGE, is_quiet.into());
            }

            let is_current = raft.term() == self.term
                && raft.leader().is_some()
                && (raft.leader() != Some(id) || node.open_len() == 0)
                && raft.applied() == model.index
                && raft.log().last().index == model.index;
            is_settled &= is_current && cluster.is_idle(id) || !model.members.contains(&id);
        }
        self.settle(is_settled, cluster.now());
    }

    /// Checks that keys expire on time even though no client writes.
    pub(super) fn at_end(&mut self, machine: &Machine, now: Time) -> Result<(), Violation> {
        machine.next_expiry_ms().map_or(Ok(()), |due_ms| self.check_delay(due_ms, now, "the end"))
    }
}

#[cfg(test)]
mod tests {
    use simulator::Tape;

    use super::*;
    use crate::sim::Scenario;

    const FOLLOWER: NodeId = NodeId(1);

    /// Whether log time may pause from 0 to 600 ms, if a follower is cut off from `cut_ms`
    /// until then, and has a leader until 300 ms.
    fn allows_pause(cut_ms: u64, keepalives: u64) -> bool {
        let [cut, leaderless, end] = [cut_ms, 300, 600].map(Time::from_millis);
        let mut leases = Leases { last: Some((Time::ZERO, 0)), ..Leases::default() };

        leases.settle(true, cut);
        leases.on_contact(FOLLOWER, cut, false);
        leases.settle(false, leaderless);
        leases.settle(false, end);
        for number in 0..keepalives {
            leases.on_contact(FOLLOWER, Time::from_millis(600 + number), true);
        }
        leases.check_delay(0, end, "the end").is_ok()
    }

    #[test]
    fn long_step_is_dated_from_previous_response() {
        assert!(allows_pause(30, 2));
        assert!(!allows_pause(270, 9));
        assert!(!allows_pause(30, 1));
    }

    /// The only node is paused for over a minute, and crashes before its next entry is durable.
    #[test]
    fn pause_of_sole_node_may_delay_leases() {
        let json =
            r#"{"protocol":"redis","nodes":1,"clients":5,"operations":200,"faults":"swarm"}"#;
        let faults = "all,outage".parse().unwrap();
        let scenario = Scenario { faults, ..serde_json::from_str(json).unwrap() };
        let run = scenario.run(&scenario.setup(23).unwrap(), Tape::seeded(23)).unwrap();
        assert_eq!(run.outcome.violation, None);
    }
}
