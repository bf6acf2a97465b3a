//! Partition adapter for `raft-core`, in its default configuration.

use std::time::Duration;

use raft_core::{Config, Event, Outcome, Raft, Request, Role};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

use super::{Connectivity, Net, TICKS};
use crate::Error;

/// The default election timeout.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
/// The number of the first command that is proposed after the links fail.
const AWAITED: u64 = 1 << 32;

pub(super) struct Ours {
    cluster: Cluster<Raft<u64>>,
    proposed: u64,
}

fn library_error(why: impl ToString) -> Error {
    Error::Refused { contender: Ours::NAME, why: why.to_string() }
}

impl Net for Ours {
    const NAME: &'static str = "raft-core";

    fn new(nodes: u32) -> Result<Self, Error> {
        let ids = || (1..=nodes).map(NodeId);
        let config = |id| Config::new(id, ids()).expect("the voter set is valid");
        let cluster = Cluster::new(ids(), config).start().map_err(library_error)?;
        Ok(Self { cluster, proposed: 0 })
    }

    fn tick(&mut self, links: &Connectivity) -> Result<(), Error> {
        self.cluster.heal();
        for &(from, to) in &links.blocked {
            self.cluster.cut_one_way(NodeId(from), NodeId(to));
        }
        if let Some(down) = links.down.map(NodeId)
            && self.cluster.process(down).is_some()
        {
            self.cluster.crash(down, 0).map_err(library_error)?;
        }
        self.cluster.run(ELECTION_TIMEOUT / TICKS).map_err(library_error)
    }

    fn is_leader(&self, node: u32) -> bool {
        let process = self.cluster.process(NodeId(node));
        process.is_some_and(|raft| raft.role() == Role::Leader)
    }

    fn propose(&mut self, node: u32, is_awaited: bool) {
        self.proposed += 1;
        let command = self.proposed + if is_awaited { AWAITED } else { 0 };
        let request = Request::Propose { id: RequestId(command), command };
        // A node that is down proposes nothing.
        let _ = self.cluster.request(NodeId(node), request);
    }

    fn is_done(&self) -> bool {
        let is_commit = |event: &Event<u64>| matches!(event, Event::Proposed { id, outcome: Outcome::Committed { .. } } if id.0 > AWAITED);
        self.cluster.nodes().values().any(|node| node.events().iter().any(is_commit))
    }
}
