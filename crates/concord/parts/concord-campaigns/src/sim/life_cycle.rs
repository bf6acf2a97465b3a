//! Life-cycle simulation of a `concord serve` cluster, which some seeds of the `redis` campaign
//! run.
//!
//! The crate `simulator-lifecycle` has the hosts, the operator and the invariants. This module
//! installs the server's node on those hosts.
//!
//! With three or more nodes, every fourth seed (2, 6, and so on) is such a run. It draws its own
//! hosts and has one client, regardless of `--nodes`, `--clients` and `--ops`. It has neither
//! variants of faults nor the real write-ahead log, so a campaign that names a variant has no such
//! seeds. A violation includes the state of each host, and shrinking also removes unnecessary kinds
//! of actions.

mod server;

use std::cell::OnceCell;

use concord_harness::case::{Case, Setup};
use concord_harness::situations::Situations;
use concord_harness::system::{About, Entry, SeedRun, System};
use concord_harness::tally::Tally;
use serde::{Deserialize, Serialize};
use simulator::{Environment, Outcome, Settings, Tape};
use simulator_lifecycle::{
    BadSelection, Enumeration, Host, HostConfig, Operator, Plan, Simulation,
};
use transport::NodeId;
use transport::environment::Choose;

use self::server::Server;
use crate::error::TestbedError;

/// Runs a life cycle with the faults of `setup`. The plan determines the hosts and the client.
pub(super) fn run(
    plan: &Plan,
    case: &Case,
    setup: &Setup,
    tape: Tape,
) -> Result<SeedRun, TestbedError> {
    let limits = serde_json::to_value(plan).map_err(TestbedError::new)?;
    // The log belongs to a protocol process, but here the simulator steps whole hosts.
    let setup = Setup { limits, stores_log: false, ..setup.clone() };
    (Entry::of::<LifeCycle>().run)(&Case { nodes: plan.hosts(), ..*case }, &setup, tape)
}

/// Runs the selected sequences of operator actions against the server's node.
///
/// # Errors
///
/// Returns an error if `selection` matches no sequence.
pub fn enumerate(selection: &str) -> Result<Enumeration, BadSelection> {
    Enumeration::run(selection, "cargo run -p concord-campaigns --example sequences --", &install)
}

fn install(plan: Plan) -> Simulation {
    let server = Server { snapshot_entries: plan.snapshot_entries };
    Simulation::new(plan, server)
}

struct LifeCycle;

/// A plan, and the lazily created hosts of a single run.
#[derive(Deserialize, Serialize)]
#[serde(transparent)]
struct Run {
    plan: Plan,
    #[serde(skip)]
    simulation: OnceCell<Simulation>,
}

impl Run {
    fn simulation(&self) -> &Simulation {
        self.simulation.get_or_init(|| install(self.plan.clone()))
    }
}

impl System for LifeCycle {
    type Process = Host;
    type Limits = Run;
    type Clients = Operator;
    type Invariants = ();

    const ABOUT: About = About {
        name: "redis",
        what: "the life cycle of a cluster of `concord serve`",
        promise: "",
        checked: "",
        crates: &[],
        assumes: "",
        gives_up: None,
    };

    fn limits(choices: &mut impl Choose) -> Run {
        Run { plan: Plan::draw(choices), simulation: OnceCell::new() }
    }

    fn config(run: &Run, id: NodeId, _: &[NodeId]) -> Result<HostConfig, TestbedError> {
        Ok(run.simulation().host(id))
    }

    fn environment(_: &Run, settings: &mut Settings) -> Environment<Host> {
        Plan::adapt(settings);
        Environment::new()
    }

    fn players(_: &Case, run: &Run) -> (Operator, ()) {
        (run.simulation().operator(), ())
    }

    fn verdict(outcome: Outcome, operator: Operator, (): ()) -> SeedRun {
        let coverage = operator.coverage();
        let tally =
            Tally { ok: coverage.done, failed: coverage.not_executed, unknown: coverage.unknown };
        let mut situations = Situations::default();
        for (name, count) in coverage.situations {
            situations.add(name, count);
        }
        SeedRun::new(outcome, tally, situations)
    }
}

#[cfg(test)]
mod tests {
    use simulator::Tape;

    use crate::sim::Scenario;
    use concord_harness::case::{Drawn, Setup};

    #[test]
    fn life_cycle_replays_from_stored_setup() {
        let json = r#"{"protocol":"redis","nodes":3,"clients":3,"operations":50,"faults":"swarm"}"#;
        let scenario: Scenario = serde_json::from_str(json).unwrap();
        let setup = scenario.setup(2).unwrap();
        let first = scenario.run(&setup, Tape::seeded(2)).unwrap();
        assert_eq!(first.outcome.violation, None);
        assert!(first.situations.contains("life cycle in which every node votes at the end"));

        let stored: Setup = serde_json::from_str(&serde_json::to_string(&setup).unwrap()).unwrap();
        let drawn = Setup { drawn: Some(Drawn::text(0)), ..stored };
        let again = scenario.run(&drawn, Tape::replay(first.outcome.choices)).unwrap();
        assert_eq!(again.outcome.hash, first.outcome.hash);
        assert!(again.diagram.unwrap().outline().contains("is committed, with the members"));

        // An explicit fault list disables life-cycle runs.
        let listed = Scenario { faults: "crash".parse().unwrap(), ..scenario };
        assert_eq!(listed.setup(2).unwrap().life_cycle, None);
    }
}
