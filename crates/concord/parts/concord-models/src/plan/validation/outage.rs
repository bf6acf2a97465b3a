//! Validation of the model's distribution of failover time against simulated Raft.
//!
//! Three nodes run Raft, with a constant message delay and no disk latency. At a random time the
//! leader is isolated. The outage ends when another node has committed an entry of its own term. (A
//! write that this node receives at its election takes two more message delays, because the first
//! entry is sent alone.)
//!
//! The distributions are compared by their Kolmogorov–Smirnov distance, less the model's own
//! uncertainty.

use std::collections::BTreeMap;
use std::time::Duration;

use cap_model::partition::{LeaderChange, LeaderTiming, Succession};
use kv::{Event, Kv};
use quorum::QuorumSystem;
use raft_core::{Role, Term};
use serde::Serialize;
use simulator::{Cluster, Delay, Observer, Settings, Tape, Violation, Workload, WorkloadContext};
use transport::{NodeId, RequestId};

use super::probe::{Probe, Raft, Response, raft};
use crate::error::TestbedError;

/// The timers of the state machine, and the delay of every link.
const ELECTION_MS: [f64; 2] = [150.0, 300.0];
const HEARTBEAT_MS: f64 = 30.0;
const DELAY_NS: u64 = 1_000_000;

/// Describes the timers and the link delay of the failover simulation.
pub fn timers() -> String {
    let [low, high] = ELECTION_MS;
    let delay_ms = DELAY_NS as f64 / 1e6;
    format!(
        "election timeout {low} to {high} ms, heartbeat {HEARTBEAT_MS} ms, messages {delay_ms} ms"
    )
}

/// Simulated failover times, compared with the model's.
#[derive(Clone, Debug, Serialize)]
pub struct Change {
    /// The number of simulated leader changes.
    pub runs: u64,
    /// The simulated median and 99th percentile, in milliseconds.
    pub seen_ms: [f64; 2],
    /// The predicted median and 99th percentile, in milliseconds.
    pub model_ms: [f64; 2],
    /// The Kolmogorov–Smirnov distance between the distributions.
    pub distance: f64,
}

impl Change {
    /// The critical distance at a significance level of 0.001: 1.95 / sqrt(n).
    pub fn chance(&self) -> f64 {
        1.95 / (self.runs as f64).sqrt()
    }

    /// Whether the difference from the model is within sampling error.
    pub fn is_met(&self) -> bool {
        self.distance <= self.chance()
    }
}

/// Simulates this many leader failures in a cluster of three nodes.
pub(super) fn compare(runs: u64) -> Result<Change, TestbedError> {
    let delay_ms = DELAY_NS as f64 / 1e6;
    let timing =
        LeaderTiming::new(ELECTION_MS, HEARTBEAT_MS, delay_ms).map_err(TestbedError::new)?;
    let succession = Succession { candidates: 2, ..Succession::default() };
    let model = LeaderChange::new(&timing, &succession).map_err(TestbedError::new)?;

    let quorums = QuorumSystem::majority((0..3).map(NodeId)).map_err(TestbedError::new)?;
    let system = raft(&quorums)?;
    let mut observed: Vec<f64> = Vec::new();
    for seed in 0..runs {
        observed.push(measure_failover(&system, seed)? as f64 / 1e6);
    }
    observed.sort_by(f64::total_cmp);

    let count = observed.len() as f64;
    let mut distance = 0.0_f64;
    for (rank, &ms) in observed.iter().enumerate() {
        let [low, high] = model.over_by(ms);
        let (before, after) = (rank as f64 / count, (rank + 1) as f64 / count);
        distance = distance.max(low - after).max(before - high);
        // Also compare the distributions just before this sample.
        distance = distance.max(low - before - 1.0 / count).max(after - high - 1.0 / count);
    }

    let rank = |quantile: f64| ((quantile * count).ceil() as usize).saturating_sub(1);
    let at = |quantile| observed.get(rank(quantile)).copied().unwrap_or(f64::NAN);
    let outage = model.outage().map_err(TestbedError::new)?;
    Ok(Change {
        runs,
        seen_ms: [at(0.5), at(0.99)],
        model_ms: [outage.p50_ms, outage.p99_ms],
        distance,
    })
}

fn measure_failover(system: &Raft, seed: u64) -> Result<u64, TestbedError> {
    let settings = Settings {
        delay: Delay::Constant { ns: DELAY_NS },
        sync: Delay::ZERO,
        chaos_ns: 60_000_000_000,
        ..Settings::new(3)
    };
    let mut workload = Failover { system, session: None, leader: None, cut_ns: None };
    let tape = Tape::seeded(seed).unrecorded();
    let mut commits = Commits::default();
    let outcome = simulator::run(&settings, system.configs(), &mut workload, &mut commits, tape);
    let outcome = outcome.map_err(TestbedError::new)?;

    let recovered_ns = commits.first_ns.last_entry().map(|last| *last.get());
    let outage_ns = recovered_ns.zip(workload.cut_ns);
    outage_ns
        .and_then(|(recovered_ns, cut_ns)| recovered_ns.checked_sub(cut_ns))
        .ok_or_else(|| TestbedError::new(format!("no leader was elected: {:?}", outcome.violation)))
}

struct Failover<'a> {
    system: &'a Raft,
    session: Option<kv::SessionId>,
    leader: Option<NodeId>,
    cut_ns: Option<u64>,
}

/// For each term, the time at which its leader first committed an entry of that term.
#[derive(Default)]
struct Commits {
    first_ns: BTreeMap<Term, u64>,
}

impl Observer<Kv> for Commits {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, Kv>) -> Result<(), Violation> {
        let Some(raft) = cluster.process(node).map(Kv::raft) else {
            return Ok(());
        };
        let term = raft.term();
        if raft.role() == Role::Leader && raft.log().term_at(raft.commit_index()) == Some(term) {
            let now_ns = cluster.now().as_nanos();
            self.first_ns.entry(term).or_insert(now_ns);
        }
        Ok(())
    }
}

const PREPARE: RequestId = RequestId(0);
const WRITE: RequestId = RequestId(10);

impl Workload<Kv> for Failover<'_> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Kv>) {
        cx.set_timer(Duration::from_secs(1), 0);
        let offset_ns = cx.choose((HEARTBEAT_MS * 1e6) as u64);
        let cut = Duration::from_secs(2) + Duration::from_nanos(offset_ns);
        cx.set_timer(cut, 1);
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Kv>) {
        if timer == 0 {
            for node in cx.nodes() {
                if let Some(request) = self.system.prepare(PREPARE) {
                    cx.request(node, request);
                }
            }
            return;
        }

        let Some(leader) = self.leader else {
            return cx.stop();
        };
        let others = cx.nodes().filter(|&node| node != leader);
        let links: Vec<_> = others.flat_map(|node| [(leader, node), (node, leader)]).collect();
        cx.cut(links);
        self.cut_ns = Some(cx.now().as_nanos());
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut WorkloadContext<'_, Kv>) {
        match (&event, self.cut_ns) {
            (Event::Leader { leader, .. }, Some(_)) if *leader == Some(node) => {
                let session = self.session.as_ref();
                if let Some(request) = self.system.write(WRITE, "new", session) {
                    cx.request(node, request);
                }
                return;
            }
            _ => {}
        }

        match self.system.decode(&event) {
            Some((_, Response::Prepared(session))) => {
                (self.session, self.leader) = (Some(session), Some(node));
            }
            Some((WRITE, Response::Written)) => {
                cx.stop();
            }
            _ => {}
        }
    }

    fn is_done(&self) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(runs: u64) {
        let change = compare(runs).unwrap();
        println!("{change:?} {}", change.chance());
        assert!(change.is_met(), "{change:?}");
        let [observed, model] = [change.seen_ms, change.model_ms].map(|[median, _]| median);
        assert!((observed / model - 1.0).abs() < 0.1, "{change:?}");
    }

    #[test]
    fn failover_time_matches_model() {
        check(150);
    }

    #[test]
    #[ignore = "five thousand leader changes"]
    fn failover_time_matches_model_closely() {
        check(5_000);
    }
}
