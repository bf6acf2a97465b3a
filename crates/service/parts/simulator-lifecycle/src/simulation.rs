//! The entry point: host configurations and a workload for one simulated life cycle.
//!
//! A program implements `Application`, and a `Simulation` supplies the processes and the workload
//! for the crate `simulator`.
//!
//! A cluster has one to three initial members, and up to four nodes that are added at once. Its
//! nodes are configured either *by name* or *by ID*, with an address for each ID. For 24 s, a
//! client increments and reads a counter, the simulator injects its faults, and an operator acts at
//! random. At the end, each cluster must acknowledge a write, and each of its nodes must return it.
//!
//! These are not simulated:
//!
//! - Sockets, TLS and name resolution.
//! - The encoding of the process's messages and records, and the files of the write-ahead log.
//! - Slow steps.
//! - The commands of `ctl` and `serve --join`, whose requests the operator sends itself.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use simulator::{FaultPlan, FaultSet, Outcome, Settings, SimulatorError, Tape};
use transport::NodeId;

use crate::environment::Environment;
use crate::node::Installed;
use crate::{Application, Coverage, HostConfig, Operator, Plan};

/// The length of the chaos phase for which [`Simulation::run`] draws its faults.
const NOMINAL_CHAOS_NS: u64 = 4_000_000_000;

/// The hosts of one run, with empty disks and the program installed.
pub struct Simulation(Rc<RefCell<Environment>>);

impl Simulation {
    /// Prepares a run.
    pub fn new<A: Application>(plan: Plan, application: A) -> Self {
        Self(Rc::new(RefCell::new(Environment::new(plan, Rc::new(Installed(application))))))
    }

    /// The configuration of a host. `id` must be less than [`Plan::hosts`].
    #[must_use]
    pub fn host(&self, id: NodeId) -> HostConfig {
        HostConfig { id, env: Rc::clone(&self.0) }
    }

    /// The workload, which also reports the violations.
    #[must_use]
    pub fn operator(&self) -> Operator {
        Operator::new(Rc::clone(&self.0))
    }

    /// The current state of each host.
    #[must_use]
    pub fn host_states(&self) -> Vec<String> {
        let env = self.0.borrow();
        (0..env.plan.hosts()).map(|host| env.describe_host(NodeId(host))).collect()
    }

    /// Runs with default settings and the faults that `seed` selects. An enumerated sequence runs
    /// without faults.
    ///
    /// # Errors
    ///
    /// Returns any error from [`simulator::run`].
    pub fn run(&self, seed: u64) -> Result<(Outcome, Coverage), SimulatorError> {
        let hosts = self.0.borrow().plan.hosts();
        let mut choices = Tape::seeded_stream(seed, 1);
        let plan = FaultPlan::swarm(&mut choices, FaultSet::all(), NOMINAL_CHAOS_NS);
        let mut settings = Settings { plan, ..Settings::new(hosts) };
        settings.timeline_max = 2_000;
        settings.events_max = 2_000_000;
        Plan::adapt(&mut settings);

        if self.0.borrow().plan.sequence.is_some() {
            // The operator ends the chaos phase after the last step.
            settings.plan = FaultPlan::none();
            settings.chaos_ns = Settings::CHAOS_MAX_NS;
        }

        let configs: Vec<HostConfig> = (0..hosts).map(|id| self.host(NodeId(id))).collect();
        let mut operator = self.operator();
        let tape = Tape::seeded(seed).unrecorded();
        let outcome = simulator::run(&settings, &configs, &mut operator, &mut (), tape)?;
        Ok((outcome, operator.coverage()))
    }
}

impl fmt::Debug for Simulation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulation").finish_non_exhaustive()
    }
}
