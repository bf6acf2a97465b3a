//! Simulated system for the Redis server: the node of `concord serve`, and its connections without
//! sockets.
//!
//! | module | contents |
//! |---|---|
//! | `features` | the features that a seed enables, and the configuration of its nodes |
//! | `commands` | random commands from the command table, scripts and transactions |
//! | `clients`, `timers`, `operator` | the phases of a run, its requests, and membership changes and restarts |
//! | `old_log` | the log of an earlier cluster version, from which some runs start |
//! | `load` | the requests between the faults and the repairs |
//! | `loads` | restores, and their rules |
//! | `interactions` | key selection that makes two features act on the same key |
//! | `connections`, `traffic` | clients that send RESP through the server's connection code |
//! | `session`, `replies` | the specification of such a connection |
//! | `model` | one sequential machine that applies the committed log, and the check of each reply against it |
//! | `entry`, `keys` | an applied entry and the keys before and after it, for rules that are independent of that machine |
//! | `effects`, `deadlines`, `watches`, `wakeups` | the rules that are independent of that machine |
//! | `replicas` | Raft's invariants; replicas, snapshots and their digests against the model |
//! | `forwarding` | the responses to forwarded requests |
//! | `messages` | the published messages that the nodes report |
//! | `leases`, `expired_reads`, `contest` | log time against the simulator's true time |
//! | `overload` | a flood of writes, and unknown outcomes without a fault |
//! | `coverage` | the rare situations that a campaign has to reach |
//!
//! The reference model runs the state machine under test, so it checks replication and not command
//! semantics. The independent rules on the results of entries apply from cluster version 5 on.
//!
//! Idle periods last up to two minutes, and minutes may pass between `WATCH` and `EXEC`.
//! Connections also send RESP3, inline and malformed requests. A quarter of the seeds start from a
//! log of an earlier cluster version. Half of the seeds have a small `transfer_log_bytes_max`, as
//! in the Raft campaign.

mod clients;
mod commands;
mod connections;
mod contest;
mod coverage;
mod deadlines;
mod effects;
mod entry;
mod expired_reads;
mod features;
mod forwarding;
mod interactions;
mod keys;
mod leases;
mod load;
mod loads;
mod messages;
mod model;
mod old_log;
mod operator;
mod overload;
mod replicas;
mod replies;
mod session;
mod timers;
mod traffic;
mod wakeups;
mod watches;

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::case::Case;
use concord_harness::faults::Faults;
use concord_harness::system::{About, SeedRun, System};
use redis_machine::{Node, NodeConfig};
use simulator::{Environment, Fault, Outcome, Settings};
use transport::NodeId;
use transport::environment::Choose;

use self::clients::Clients;
use self::features::Features;
use self::model::Model;
use self::replicas::Replicas;
use crate::error::TestbedError;

/// The Redis-compatible server on Raft.
pub(crate) struct Redis;

impl System for Redis {
    type Process = Node;
    type Limits = Features;
    type Clients = Clients;
    type Invariants = Replicas;

    const ABOUT: About = About {
        name: "redis",
        what: "the node of `concord serve`",
        promise: "replies of one sequential machine; equal replicas; leases never end early; blocked clients are served",
        checked: "each reply, replica and snapshot against a machine that applies the committed log; log time against true time; Raft's rules for quorums and acknowledgements; a quorum of disks holds every committed entry; a bounded log",
        crates: &["redis-machine", "replica", "raft-core"],
        assumes: "",
        gives_up: None,
    };

    const SEEDS: u64 = 500;

    const SITUATIONS: &[&str] = coverage::ALL;

    fn limits(choices: &mut impl Choose) -> Features {
        Features::draw(choices)
    }

    fn drop_forbidden_faults(features: &mut Features, faults: &Faults) {
        features.resumes_in_order = faults.forbids(Fault::UnorderedResume);
        if faults.forbids(Fault::SlowStep) {
            // Lock contention and the flood of writes both need a slow leader.
            features.contest = false;
            features.window_bytes = None;
        }
    }

    fn config(
        features: &Features,
        id: NodeId,
        nodes: &[NodeId],
    ) -> Result<NodeConfig, TestbedError> {
        features.config(id, nodes.len() as u32).map_err(TestbedError::new)
    }

    fn environment(features: &Features, settings: &mut Settings) -> Environment<Node> {
        features.environment(settings)
    }

    fn players(case: &Case, features: &Features) -> (Clients, Replicas) {
        let model = Rc::new(RefCell::new(Model::new(features)));
        (Clients::new(case, features, Rc::clone(&model)), Replicas::new(features, model))
    }

    fn rows(node: &Node) -> Vec<simulator::diagram::space_time::Row> {
        crate::sim::rows::raft(node.raft(), |_| String::new())
    }

    fn details(node: &Node) -> Option<String> {
        let members = concord_harness::raft_checks::membership(node.raft());
        let machine = node.machine();
        Some(format!(
            "{members}  version {}  applied {}",
            machine.cluster_version(),
            machine.applied()
        ))
    }

    fn verdict(mut outcome: Outcome, _: Clients, replicas: Replicas) -> SeedRun {
        // The workload makes steps slow even in a run without faults.
        if outcome.holds() && outcome.faults.iter().all(|(fault, _)| fault.is_variant()) {
            outcome.violation = replicas.needless_unknown();
        }
        let (tally, situations) = replicas.finish();
        SeedRun::new(outcome, tally, situations)
    }
}
