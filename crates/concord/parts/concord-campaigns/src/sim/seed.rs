//! Scenarios: the options that, together with a seed, determine a simulated run.

use concord_harness::case::{Case, Faults, Setup, nanos};
use concord_harness::system::SeedRun;
use concord_models::explore::weaknesses;
use serde::{Deserialize, Serialize};
use simulator::{EnvironmentPlan, Fault, FaultPlan, FaultSet, SlowSteps, Tape};
use simulator_lifecycle::Plan;
use transport::environment::Choose;
use transport::internal::with_weakness;

use super::life_cycle;
use super::systems::Protocol;
use crate::error::TestbedError;

/// The random stream of a seed from which its environment options are drawn.
const ENVIRONMENT_STREAM: u64 = 3;

/// The random stream of a seed from which its life cycle is drawn.
const LIFE_CYCLE_STREAM: u64 = 101;

/// One in this many seeds of the Raft-based protocols runs the real write-ahead log.
const SEEDS_PER_STORED_LOG: u64 = 8;
const STORED_LOG_STREAM: u64 = 102;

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
    /// Whether slow steps are injected.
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
        let chaos_ns = nanos(system.chaos);
        let possible = self.possible_faults();
        let mut choices = Tape::seeded_stream(seed, 1);
        let (plan, enabled) = match &self.faults {
            Faults::Swarm => (FaultPlan::swarm(&mut choices, possible, chaos_ns), possible),
            Faults::Listed(list) => {
                let set: FaultSet = list.parse().map_err(TestbedError::new)?;
                if let Some(fault) = set.iter().find(|&fault| !possible.contains(fault)) {
                    return Err(TestbedError::at("--faults", self.why_impossible(fault)));
                }
                (FaultPlan::uniform(&mut choices, set, chaos_ns), set)
            }
        };

        let is_short =
            enabled.is_empty() && !self.slow_steps && self.operations <= SHORT_OPERATIONS_MAX;
        let limits = if is_short {
            (system.plain_limits)()
        } else {
            (system.limits)(&mut Tape::seeded_stream(seed, 2), &self.faults)
        };
        let limits = limits.map_err(TestbedError::new)?;

        // Some slow steps deliberately exceed the step limit.
        let slow = SlowSteps::new(system.chaos / 5).random(system.chaos / 2, system.chaos / 4);
        let mut choices = Tape::seeded_stream(seed, ENVIRONMENT_STREAM);
        let environment = EnvironmentPlan::swarm(&mut choices, enabled, chaos_ns);
        let life_cycle = (self.has_life_cycles() && Plan::is_due(seed))
            .then(|| Plan::draw(&mut Tape::seeded_stream(seed, LIFE_CYCLE_STREAM)));

        Ok(Setup {
            life_cycle,
            plan,
            limits,
            slow_steps: self.slow_steps.then_some(slow),
            codec: false,
            environment,
            is_thorough: false,
            stores_log: matches!(self.protocol, Protocol::Raft | Protocol::Redis)
                && Tape::seeded_stream(seed, STORED_LOG_STREAM).choose(SEEDS_PER_STORED_LOG) == 0,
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

    /// Whether some seeds simulate a life cycle, which has faults and hosts of its own.
    fn has_life_cycles(&self) -> bool {
        self.protocol == Protocol::Redis && self.faults == Faults::Swarm && self.nodes >= 3
    }

    /// The faults that apply to this protocol and cluster size. A single node has no links and no
    /// peer to restore its disk from, and a partial partition needs three nodes.
    fn possible_faults(&self) -> FaultSet {
        let mut possible = (self.protocol.entry().faults)();
        if self.nodes < 3 {
            possible.remove(Fault::Partial);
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
