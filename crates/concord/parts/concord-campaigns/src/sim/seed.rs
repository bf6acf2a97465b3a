//! Scenarios: the options that, together with a seed, determine a simulated run.
//!
//! # What a seed selects
//!
//! The simulator's fault model describes the faults and their variants.
//!
//! - Each seed draws its faults and the nodes' limits, including small ones. For Raft, Paxos and
//!   `strong`, it also draws majorities, flexible quorums or weights.
//! - Three to six favoured commands make up half of a seed's traffic.
//! - In three of four seeds, events trigger faults. A Raft node is isolated, paused or crashed just
//!   after it votes, wins an election, starts a transfer, appends a membership entry, truncates its
//!   log, handles a snapshot or restarts.
//! - Every 32nd seed has an outage of 70 s. Its kind and its victim rotate. Clients spend about a
//!   fifth of their operations on it, so that most remain for the time after the timers have
//!   expired.
//! - During a slow step, a node's heartbeats are repeated, as in the server.
//! - Nodes of Paxos and `strong` also lose their disks, one at a time. A node whose disk may hold
//!   the only copy declines to rejoin and keeps its disk, which is counted as `return refused`.
//! - In the seeds that run the founding handshake, `paxos`, `groups`, `strong`, `eventual` and
//!   `counter` wipe disks without declaring it, and the node may stay out. `paxos` and `strong`
//!   keep a quorum, `groups` one node, and the others a copy of every version.
//! - Only swarm campaigns with crashes include quorum loss, restores from a global snapshot, and
//!   life cycles.
//!
//! In a minimized run, every check runs after every step.

use concord_harness::case::{Case, Setup, nanos};
use concord_harness::disks::EmptyLogs;
use concord_harness::faults::Faults;
use concord_harness::system::SeedRun;
use concord_models::explore::weaknesses;
use serde::{Deserialize, Serialize};
use simulator::{Fault, FaultPlan, FaultSet, Outage, Tape};
use simulator_lifecycle::Plan;
use transport::environment::Choose;
use transport::with_weakness;

use super::life_cycle;
use super::systems::Protocol;
use crate::error::TestbedError;

/// The random stream of a seed from which the variants of its faults are drawn.
const VARIANT_STREAM: u64 = 3;

/// The last of this many seeds has an outage. It is never the seed of a life cycle.
const SEEDS_PER_OUTAGE: u64 = 32;

/// The random stream of a seed from which its life cycle is drawn.
const LIFE_CYCLE_STREAM: u64 = 101;

/// One in this many seeds of the Raft-based protocols runs the real write-ahead log.
const SEEDS_PER_STORED_LOG: u64 = 8;
const STORED_LOG_STREAM: u64 = 102;

/// One seed in this many runs the founding handshake, and wipes disks.
const SEEDS_PER_FOUNDING: u64 = 4;
const FOUNDING_STREAM: u64 = 103;

/// The options of a campaign. Together with a seed, they determine a run.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The system under test.
    pub protocol: Protocol,
    /// The cluster size.
    pub nodes: u32,
    /// The number of concurrent clients.
    pub clients: u32,
    /// The maximum number of operations while faults are injected.
    pub operations: u64,
    /// The faults to inject.
    pub faults: Faults,
    /// Whether every seed has slow steps, regardless of `faults`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub slow_steps: bool,
    /// The name of a bug that is injected into every node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weaken: Option<String>,
    /// Faults and limits for every seed, in place of random ones.
    pub fixed: Option<Box<Setup>>,
}

impl Scenario {
    /// Draws the faults and limits of a seed. They use separate random streams, so that the run's
    /// tape holds only its own choices.
    pub fn setup(&self, seed: u64) -> Result<Setup, TestbedError> {
        if let Some(fixed) = &self.fixed {
            return Ok((**fixed).clone());
        }

        let system = self.protocol.entry();
        let mut enabled = self.enabled_faults()?;
        let is_short =
            enabled.is_empty() && !self.slow_steps && self.operations <= SHORT_OPERATIONS_MAX;
        let limits = if is_short {
            (system.plain_limits)()
        } else {
            (system.limits)(&mut Tape::seeded_stream(seed, 2), &self.faults)
        };
        let limits = limits.map_err(TestbedError::new)?;

        let life_cycle = (self.has_life_cycles() && Plan::is_due(seed))
            .then(|| Plan::draw(&mut Tape::seeded_stream(seed, LIFE_CYCLE_STREAM)));
        let runs_founding = !is_short && self.runs_founding(seed);
        if system.empty_logs == EmptyLogs::StayOut && !runs_founding {
            enabled.remove(Fault::LostDisk);
        }
        let mut plan = self.plan(seed, enabled);
        if life_cycle.is_some() {
            plan = Plan::supported_faults(plan);
        }

        Ok(Setup {
            life_cycle,
            plan,
            limits,
            is_thorough: false,
            stores_log: matches!(self.protocol, Protocol::Raft | Protocol::Redis)
                && Tape::seeded_stream(seed, STORED_LOG_STREAM).choose(SEEDS_PER_STORED_LOG) == 0,
            runs_founding,
            is_short,
            drawn: None,
        })
    }

    /// Runs one seed with these faults and limits, its choices taken from `tape`.
    pub fn run(&self, setup: &Setup, tape: Tape) -> Result<SeedRun, TestbedError> {
        let case = Case {
            nodes: self.nodes,
            clients: self.clients,
            operations: self.operations,
            runs_founding: setup.runs_founding,
            is_short: setup.is_short,
        };
        let run = || match &setup.life_cycle {
            Some(plan) => life_cycle::run(plan, &case, setup, tape),
            None => (self.protocol.entry().run)(&case, setup, tape),
        };

        let Some(name) = &self.weaken else {
            return run();
        };
        let (_, weakness) = weaknesses::find(name)
            .ok_or_else(|| TestbedError::new(format!("no injected bug is called `{name}`")))?;
        with_weakness(weakness.name, run).0
    }

    /// The situations that a campaign of the default size must cover.
    pub fn situations(&self) -> impl Iterator<Item = &'static str> + use<> {
        let life_cycles = self.has_life_cycles().then_some(simulator_lifecycle::SITUATIONS);
        self.protocol.entry().situations.iter().copied().chain(life_cycles.into_iter().flatten())
    }

    /// Draws the faults of a seed from those that are `enabled`.
    fn plan(&self, seed: u64, enabled: FaultSet) -> FaultPlan {
        let chaos_ns = nanos(self.protocol.entry().chaos);
        let choices = &mut Tape::seeded_stream(seed, 1);
        let plan = if self.faults.is_swarm() {
            FaultPlan::swarm(choices, enabled, chaos_ns)
        } else {
            FaultPlan::uniform(choices, enabled, chaos_ns)
        };

        let choices = &mut Tape::seeded_stream(seed, VARIANT_STREAM);
        let mut plan = plan.with_random_variants(choices, enabled);
        if self.slow_steps {
            plan.slow_step_ns = chaos_ns / 5;
        }

        // An outage costs as much as several other runs, so few seeds have one.
        let period = if self.faults.requires(Fault::Outage) { 1 } else { SEEDS_PER_OUTAGE };
        plan.outage = Outage::nth(seed / period, enabled).filter(|_| seed % period == period - 1);
        plan
    }

    /// Whether a seed runs the founding handshake. Every seed does if that is the only way to lose
    /// a disk, and the fault is required.
    fn runs_founding(&self, seed: u64) -> bool {
        let is_drawn = Tape::seeded_stream(seed, FOUNDING_STREAM).choose(SEEDS_PER_FOUNDING) == 0;
        match self.protocol.entry().empty_logs {
            EmptyLogs::Unchecked => false,
            EmptyLogs::StayOut => is_drawn || self.faults.requires(Fault::LostDisk),
            EmptyLogs::StayOutOrRejoin => is_drawn,
        }
    }

    /// Whether some seeds simulate a life cycle. That has faults and hosts of its own, but none of
    /// the variants, which every seed must have if they are named.
    fn has_life_cycles(&self) -> bool {
        self.protocol == Protocol::Redis
            && self.nodes >= 3
            && self.faults.allows_own_faults()
            && !self.faults.set().named().any(Fault::is_variant)
    }

    /// The faults from which a seed draws. Fails if the list has one that cannot occur.
    fn enabled_faults(&self) -> Result<FaultSet, TestbedError> {
        let possible = self.possible_faults();
        let enabled = self.faults.set_within(possible);
        match enabled.iter().find(|&fault| !possible.contains(fault)) {
            Some(fault) => Err(TestbedError::at("--faults", self.why_impossible(fault))),
            None => Ok(enabled),
        }
    }

    /// The faults that apply to this protocol and cluster size. A single node has no links and no
    /// peer to restore its disk from, and a partial partition needs three nodes.
    fn possible_faults(&self) -> FaultSet {
        let mut possible = (self.protocol.entry().faults)();
        if self.nodes < 3 {
            possible.remove(Fault::Partial);
        }
        // A node that stays out must leave a majority.
        if self.nodes < 3 && self.protocol.entry().empty_logs == EmptyLogs::StayOut {
            possible.remove(Fault::LostDisk);
        }
        if self.nodes < 2 {
            possible.remove(Fault::LostDisk);
            LINK_FAULTS.iter().for_each(|&fault| possible.remove(fault));
        }
        possible
    }

    fn why_impossible(&self, fault: Fault) -> String {
        let about = self.protocol.entry().about;
        if (self.protocol.entry().faults)().contains(fault) {
            format!("{fault} cannot occur with {} node(s)", self.nodes)
        } else {
            format!("{fault} does not apply to {}: {}", about.name, about.why_without(fault))
        }
    }
}

/// A run without faults is meant to be read if it has at most this many operations.
const SHORT_OPERATIONS_MAX: u64 = 20;

const LINK_FAULTS: [Fault; 6] =
    [Fault::Loss, Fault::Duplicate, Fault::Reorder, Fault::Delay, Fault::Partition, Fault::OneWay];

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(protocol: Protocol, faults: &str) -> Scenario {
        Scenario {
            protocol,
            nodes: 3,
            clients: 3,
            operations: 60,
            faults: faults.parse().unwrap(),
            slow_steps: false,
            weaken: None,
            fixed: None,
        }
    }

    fn seeds_with(fault: Fault, scenario: &Scenario) -> Vec<u64> {
        let has_fault = |seed: &u64| scenario.setup(*seed).unwrap().plan.enabled().contains(fault);
        (0..100).filter(has_fault).collect()
    }

    #[test]
    fn few_seeds_have_an_outage_unless_it_is_named() {
        let seeds = |faults| seeds_with(Fault::Outage, &scenario(Protocol::Redis, faults));
        for faults in ["all", "all,-loss", "crash"] {
            assert_eq!(seeds(faults), [31, 63, 95], "{faults}");
        }
        assert_eq!(seeds("all,outage").len(), 100);
        assert!(seeds("all,-outage").is_empty() && seeds("loss").is_empty());
    }

    #[test]
    fn removal_leaves_a_swarm_of_the_other_faults() {
        let scenario = scenario(Protocol::Paxos, "all,-duplicate");
        for fault in [Fault::Duplicate, Fault::LateDuplicate] {
            assert!(seeds_with(fault, &scenario).is_empty(), "{fault}");
        }
        for fault in [Fault::Crash, Fault::LostDisk] {
            assert!((30..70).contains(&seeds_with(fault, &scenario).len()), "{fault}");
        }
    }

    #[test]
    fn outage_outlasts_a_minute_in_every_protocol() {
        for protocol in Protocol::ALL {
            let scenario = scenario(protocol, "outage");
            let run = scenario.run(&scenario.setup(0).unwrap(), Tape::seeded(0)).unwrap();
            let (name, outcome) = (protocol.name(), run.outcome);
            assert!(outcome.holds(), "{name}: {:?}", outcome.violation);
            assert_eq!(outcome.faults.get(Fault::Outage), 1, "{name}");
            assert!(outcome.virtual_ns > 70_000_000_000, "{name}");
        }
    }
}
