//! Simulated system for single-decree Paxos.
//!
//! The success of a `Propose` or a `Learn` is checked by the history, and by the decision on a
//! write quorum of disks. One in 32 runs is still undecided when the faults end.

mod clients;
mod invariants;
mod poller;
mod step_checks;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{Clients, Expectations, LoadedClients};
use concord_harness::disks::EmptyLogs;
use concord_harness::limits::pick;
use concord_harness::quorums::Quorums;
use concord_harness::situations::Situations;
use concord_harness::system::{About, SeedRun, System, faults_and_lost_disks};
use paxos_core::invariants::InvariantChecker;
use paxos_core::{Config, Paxos as Node, Phase};
use serde::{Deserialize, Serialize};
use simulator::diagram::space_time::Row;
use simulator::{Environment, FaultSet, Outcome, Settings};
use transport::NodeId;
use transport::environment::Choose;

use self::clients::Proposals;
use self::invariants::Invariants;
use self::poller::PollingClients;
use crate::error::TestbedError;
use crate::sim::rows;

/// Single-decree Paxos.
pub(crate) struct Paxos;

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    /// The kind of quorum system.
    quorums: Quorums,
    backoff_min_ms: u64,
    backoff_max_ms: u64,
    resend_interval_ms: u64,
    #[serde(rename = "ask_interval_ms")]
    poll_interval_ms: u64,
    #[serde(rename = "patience_ms")]
    request_timeout_ms: u64,
    requests_max: usize,
    records_max: usize,
    /// Whether clients only read during the faults, so that the healed cluster has yet to decide.
    #[serde(default)]
    proposes_late: bool,
}

impl System for Paxos {
    type Process = Node<u64>;
    type Limits = Limits;
    type Clients = PollingClients;
    type Invariants = Invariants;

    const LEADER_IS_ELECTED: bool = false;

    const ABOUT: About = About {
        name: "paxos",
        what: "single-decree Paxos: a cluster that agrees on one value",
        promise: "linearizable; all nodes decide the same proposed value, permanently",
        checked: "agreement, monotonic promises, one value per ballot; the content of each promise, proposal and rejoin; a write quorum of disks holds the decision; the clients' history",
        crates: &["paxos-core"],
        assumes: "",
        gives_up: None,
    };

    const CHAOS: Duration = Duration::from_secs(2);
    const SITUATIONS: &[&str] = step_checks::SITUATIONS;
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOutOrRejoin;

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        let backoff_min_ms = pick(choices, [10, 2, 1]);
        let resend_interval_ms = pick(choices, [50, 10, 3]);
        let poll_interval_ms = pick(choices, [1_000, 100, 10]);
        let request_timeout_ms = pick(choices, [10_000, 300, 60]);
        let requests_max = pick(choices, [1_024, 1_024, 2]);
        let records_max = pick(choices, [64, 3, 1]);
        let quorums = Quorums::drawn(choices);
        Limits {
            quorums,
            backoff_min_ms,
            backoff_max_ms: 20 * backoff_min_ms,
            resend_interval_ms,
            poll_interval_ms,
            request_timeout_ms,
            requests_max,
            records_max,
            proposes_late: choices.choose(32) == 31,
        }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        let millis = Duration::from_millis;
        let (backoff_min, backoff_max) = (limits.backoff_min_ms, limits.backoff_max_ms);
        let quorums = limits.quorums.system(nodes, 1).map_err(TestbedError::new)?;
        let config = Config::new(id, quorums)
            .and_then(|config| config.backoff(millis(backoff_min), millis(backoff_max)))
            .and_then(|config| config.resend_interval(millis(limits.resend_interval_ms)))
            .and_then(|config| config.poll_interval(millis(limits.poll_interval_ms)))
            .and_then(|config| config.requests_max(limits.requests_max))
            .and_then(|config| config.records_max(limits.records_max))
            .map_err(TestbedError::new)?;
        Ok(config
            .value_bytes_max(size_of::<u64>())
            .request_timeout(millis(limits.request_timeout_ms)))
    }

    fn environment(_: &Limits, _: &mut Settings) -> Environment<Node<u64>> {
        let mut before = None;
        Environment::new().triggers(move |node: &Node<u64>, _| {
            let accepted = node.acceptor().accepted().map(|proposal| proposal.ballot);
            let (old_phase, old_accepted) = before.replace((node.phase(), accepted))?;
            match node.phase() {
                Phase::Preparing if old_phase != Phase::Preparing => Some("starts a ballot"),
                Phase::Accepting if old_phase != Phase::Accepting => Some("proposes a value"),
                Phase::Decided if old_phase != Phase::Decided => Some("learns the decision"),
                _ => (accepted > old_accepted).then_some("accepts a value"),
            }
        })
    }

    /// Clients and invariants share one checker, which verifies that nodes accept and decide only
    /// proposed values.
    fn players(case: &Case, limits: &Limits) -> (PollingClients, Invariants) {
        let checker: Rc<RefCell<InvariantChecker<u64>>> = Rc::default();
        let proposals =
            Proposals::new(case, Self::CHAOS, Rc::clone(&checker), limits.proposes_late);
        let invariants = Invariants::new(Rc::clone(&checker), Rc::clone(&proposals.wiped));
        let expectations = Expectations { has_room: true, has_purges: false };
        let clients = LoadedClients::new(Clients::new(case, Self::CHAOS, proposals), expectations);
        let workload = PollingClients::new(clients, checker);
        (workload, invariants)
    }

    fn rows(node: &Node<u64>) -> Vec<Row> {
        rows::paxos(node)
    }

    fn verdict(outcome: Outcome, workload: PollingClients, invariants: Invariants) -> SeedRun {
        let (clients, queries) = workload.finish();
        let (tally, proposals) = clients.finish();
        let mut situations = Situations::of("question in a loop", queries);
        situations.add("return refused", proposals.disks.returns_refused);
        situations.add(step_checks::STAYS_OUT, proposals.stays_out);
        situations.merge(&invariants.step_checks.situations);
        SeedRun { situations, ..proposals.history.check(outcome, tally) }
    }
}
