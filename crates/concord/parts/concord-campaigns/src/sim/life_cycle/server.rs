//! Adapter that runs the server's node on a simulated host, and builds the requests that
//! `serve --join` and `ctl` would send.

use std::time::Duration;

use raft_core::forced_recovery::{ForcedRecovery, Loss};
use raft_core::{Config, Members, Raft};
use redis_machine::{Calls, Command, Endpoint, Event, Node, NodeConfig, Request};
use simulator_lifecycle::{Application, Launch, Operation, Outcome, Records};
use transport::environment::Managed;
use transport::{NodeId, RequestId, Token};

/// The ID of requests whose replies are ignored.
const FIRE_AND_FORGET: RequestId = RequestId(1 << 40);

pub(super) struct Server {
    pub(super) snapshot_entries: u64,
}

impl Application for Server {
    type Process = Node;
    type Command = Command;

    const ASSIGNS_IDS: bool = true;
    const PORTS: &str = "6379@7379";

    fn config(&self, launch: &Launch<'_>) -> Result<NodeConfig, String> {
        let raft = launch.raft.clone().outcome_timeout(Duration::from_secs(1));
        Ok(NodeConfig::new(raft).snapshots(self.snapshot_entries, 1 << 20))
    }

    fn supported_version(&self) -> u32 {
        Node::CLUSTER_VERSION
    }

    fn peer_address(address: &str) -> String {
        Endpoint::parse(NodeId(0), address).map(|it| it.peer().to_owned()).unwrap_or_default()
    }

    fn request(&self, id: RequestId, operation: &Operation) -> Option<Request> {
        let member_command =
            |name, node: &NodeId| Calls::new([&[name, &node.0.to_string()[..]][..]]);
        let calls = match operation {
            Operation::Write => Calls::new([&["INCR", "writes"][..]]),
            Operation::Read => Calls::new([&["GET", "writes"][..]]),
            Operation::Reserve(address) => {
                let own = Endpoint::parse(NodeId(0), address)?;
                Calls::new([&["MEET", own.client(), own.peer()][..]])
            }
            Operation::Add(node, _) => member_command("LEARN", node),
            Operation::Promote(node, _) => member_command("VOTE", node),
            Operation::Remove(node) => member_command("FORGET", node),
            Operation::HandOver => return Some(Request::handover(id)),
        };
        Some(Request { id, calls, is_read: *operation == Operation::Read })
    }

    fn periodic_request(node: &Node, address: &str) -> Option<Request> {
        let own = Endpoint::parse(node.raft().config().id(), address)?;
        // Every simulated address has a host name, and so belongs in the log.
        let calls = node.address_entry(&own, true)?;
        Some(Request { id: FIRE_AND_FORGET, calls, is_read: false })
    }

    fn outcome(event: Event) -> Result<Option<(RequestId, Outcome)>, String> {
        use Outcome::{Done, NotExecuted, Unknown};
        Ok(match event {
            Event::Done { id, replies } => {
                let reply = String::from_utf8_lossy(&replies);
                let outcome = match reply.trim_end().split_at_checked(1) {
                    Some(("-", error)) => NotExecuted(error.to_owned()),
                    Some((":", number)) => Done(number.parse().map_err(|_| reply.to_string())?),
                    Some(("$", bulk)) => {
                        let number = bulk.lines().nth(1).unwrap_or("0");
                        Done(number.parse().map_err(|_| reply.to_string())?)
                    }
                    _ => Done(0),
                };
                Some((id, outcome))
            }
            Event::Refused { id, refusal } => Some((id, NotExecuted(refusal.to_string()))),
            Event::Unknown { id } => Some((id, Unknown)),
            _ => None,
        })
    }

    fn raft(node: &Node) -> &Raft<Command> {
        node.raft()
    }

    fn retires_ids(node: &Node) -> bool {
        node.machine().cluster_version() >= 7
    }

    fn is_handing_over(node: &Node) -> bool {
        node.is_handing_over()
    }

    fn force_recovery(
        node: NodeId,
        records: Records<Node>,
        newest: Token,
    ) -> Option<(Records<Node>, Loss)> {
        let config = Config::joining(node).ok()?.allow_membership_changes();
        let plan = ForcedRecovery::plan(&config, records, Members::majority([node]).ok()?).ok()?;
        let loss = plan.loss().clone();
        Some((plan.accept_loss(newest), loss))
    }

    fn is_ready(node: &Node, is_disk_full: bool) -> bool {
        node.readiness().with_disk(is_disk_full).is_ready()
    }
}
