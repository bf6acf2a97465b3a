//! Checks on simulated disks: trial recovery for durability invariants, and the replacement or
//! wiping of a lost disk.

use std::collections::BTreeSet;

use simulator::{Cluster, Simulated, Violation};
use transport::{NodeId, Recover, Stored, Token};

/// Steps between two checks of all disks. They are also checked at every crash.
const STEPS_PER_CHECK: u64 = 512;

/// A cache of the processes that would be recovered if every node crashed now. Durability checks
/// inspect them.
pub struct DiskChecks<P> {
    steps: u64,
    processes: Vec<P>,
    /// The contents of each disk when its process was recovered.
    versions: Vec<Version>,
}

/// The number of durable records, and the token of the first and the last one.
type Version = (usize, Option<Token>, Option<Token>);

impl<P: Simulated> Default for DiskChecks<P> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P: Simulated> DiskChecks<P> {
    /// Creates the checks for a run that has not begun.
    pub const fn new() -> Self {
        Self { steps: 0, processes: Vec::new(), versions: Vec::new() }
    }

    /// Counts a step, and returns whether a check is due. During minimization, a check is due after
    /// every step, so that the run stops at the root cause.
    pub fn is_due(&mut self, cluster: &Cluster<'_, P>) -> bool {
        self.steps += 1;
        cluster.is_thorough() || self.steps.is_multiple_of(STEPS_PER_CHECK)
    }

    /// Returns the recovered process of every node. Only changed disks are read again, in time
    /// linear in their records.
    pub fn recovered(&mut self, cluster: &Cluster<'_, P>) -> Result<&[P], Violation> {
        for (index, node) in cluster.nodes().enumerate() {
            let records = cluster.durable(node);
            let token = |stored: &Stored<_>| stored.token;
            let version = (records.len(), records.first().map(token), records.last().map(token));

            // Always recover from an empty disk: a node that lost its disk has a new configuration.
            if !records.is_empty() && self.versions.get(index) == Some(&version) {
                continue;
            }

            let process = recover(node, cluster)?;
            if index < self.versions.len() {
                self.versions[index] = version;
                self.processes[index] = process;
            } else {
                self.versions.push(version);
                self.processes.push(process);
            }
        }
        Ok(&self.processes)
    }
}

/// Recovers a process from the node's durable records, as after a crash.
pub fn recover<P: Simulated>(node: NodeId, cluster: &Cluster<'_, P>) -> Result<P, Violation> {
    let config = cluster.config(node).expect("every node of the cluster has a configuration");
    P::recover(config, cluster.durable(node).to_vec())
        .map_err(|error| Violation::new("recovery", format!("{node}: {error}")))
}

/// How a protocol treats a node with an empty log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum EmptyLogs {
    /// It has no founding handshake.
    Unchecked,
    /// The node stays out. Only the seeds that run the founding handshake lose disks.
    StayOut,
    /// The node stays out, unless the loss is declared. The seeds that run the founding handshake
    /// wipe disks, and the others replace them.
    StayOutOrRejoin,
}

/// Undeclared disk loss: a node restarts with an empty log and its usual configuration.
#[derive(Clone, Debug, Default)]
pub struct WipedDisks {
    wiped: BTreeSet<NodeId>,
}

impl WipedDisks {
    /// Wipes the disk of `node`, if the nodes that have never lost theirs remain enough for the
    /// protocol. `suffices` decides that, and must require at least one initial member.
    pub fn wipe<P: Simulated<Config: Clone>>(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, P>,
        suffices: impl FnOnce(&dyn Fn(&NodeId) -> bool) -> bool,
    ) -> Option<P::Config> {
        if !suffices(&|other| *other != node && !self.wiped.contains(other)) {
            return None;
        }
        self.wiped.insert(node);
        cluster.config(node).cloned()
    }

    /// Whether `node` has lost its disk, and so may stay out for ever.
    pub fn contains(&self, node: NodeId) -> bool {
        self.wiped.contains(&node)
    }
}

/// Disk loss, for protocols in which a node rebuilds its state from all others.
#[derive(Debug, Default)]
pub struct LostDisks {
    /// How often a process declined to rejoin, because its disk may have held the only copy.
    pub returns_refused: u64,
}

impl LostDisks {
    /// Whether `node` can lose its disk now, and rejoin with `config`. Two nodes without their
    /// disks would wait for each other, so every other node must either have its records or have
    /// durably rejoined.
    pub fn can_lose<P: Simulated>(
        &mut self,
        node: NodeId,
        config: &<P as Recover>::Config,
        cluster: &Cluster<'_, P>,
        is_rejoining: impl Fn(&P) -> bool,
    ) -> bool {
        if P::recover(config, Vec::new()).is_err() {
            self.returns_refused += 1;
            return false;
        }
        let mut others = cluster.nodes().filter(|&other| other != node);
        others.all(|other| recover(other, cluster).is_ok_and(|process| !is_rejoining(&process)))
    }
}
