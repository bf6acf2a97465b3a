//! Observers: invariants over the whole cluster, checked after every step.

use core::fmt;

use transport::{NodeId, Process, Recover, Stored, Time};

use crate::configs::Configs;
use crate::state::SimState;
use crate::{Simulated, Violation};

/// Checks invariants of the whole cluster. An error ends the run with that violation.
///
/// `()` checks nothing, and a pair of observers runs both.
///
/// ```
/// use simulator::transport::NodeId;
/// use simulator::{Cluster, Observer, Simulated, Violation};
///
/// /// Bounds the length of every log, so the process must write checkpoints.
/// struct LogsStayShort(usize);
///
/// impl<P: Simulated> Observer<P> for LogsStayShort {
///     fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
///         match cluster.durable(node).len() {
///             length if length > self.0 => {
///                 Err(Violation::new("log-bound", format!("{node} holds {length} records")))
///             }
///             _ => Ok(()),
///         }
///     }
/// }
/// ```
pub trait Observer<P: Simulated> {
    /// Called after `node` has taken a step and its effects that need no fsync have been released.
    ///
    /// # Errors
    ///
    /// The violated invariant.
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation>;

    /// Called when a message arrives, before the receiver handles it. The receiver may be paused or
    /// down.
    ///
    /// # Errors
    ///
    /// The violated invariant.
    fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &P::Message,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        let _ = (from, to, message, cluster);
        Ok(())
    }

    /// Called after `node` has crashed. Its durable records are those that it will recover from.
    ///
    /// # Errors
    ///
    /// The violated invariant.
    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        let _ = (node, cluster);
        Ok(())
    }

    /// Called after `node` has recovered, before its first step.
    ///
    /// # Errors
    ///
    /// The violated invariant.
    fn after_restart(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        let _ = (node, cluster);
        Ok(())
    }

    /// Called at the end of a run that had no violation and stayed within its event limit.
    ///
    /// # Errors
    ///
    /// The violated invariant.
    fn at_end(&mut self, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        let _ = cluster;
        Ok(())
    }

    /// Called at the end of every run, to record the state of the nodes for a report. After a
    /// `panic` violation, a process may have stopped in the middle of a step.
    fn after_run(&mut self, cluster: &Cluster<'_, P>) {
        let _ = cluster;
    }
}

impl<P: Simulated> Observer<P> for () {
    #[inline]
    fn after_step(&mut self, _: NodeId, _: &Cluster<'_, P>) -> Result<(), Violation> {
        Ok(())
    }
}

impl<P: Simulated, A: Observer<P>, B: Observer<P>> Observer<P> for (A, B) {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.0.after_step(node, cluster)?;
        self.1.after_step(node, cluster)
    }

    fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &P::Message,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.0.on_message(from, to, message, cluster)?;
        self.1.on_message(from, to, message, cluster)
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.0.after_crash(node, cluster)?;
        self.1.after_crash(node, cluster)
    }

    fn after_restart(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.0.after_restart(node, cluster)?;
        self.1.after_restart(node, cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.0.at_end(cluster)?;
        self.1.at_end(cluster)
    }

    fn after_run(&mut self, cluster: &Cluster<'_, P>) {
        self.0.after_run(cluster);
        self.1.after_run(cluster);
    }
}

/// A read-only view of the cluster for an [`Observer`].
pub struct Cluster<'a, P: Recover> {
    pub(crate) sim: &'a SimState<P>,
    pub(crate) configs: &'a Configs<'a, P::Config>,
}

impl<'a, P: Simulated> Cluster<'a, P> {
    /// Iterates over the IDs of all nodes.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<P> {
        (0..self.sim.engine.node_count).map(NodeId)
    }

    /// Returns the process of a node, or `None` while the node is down.
    #[must_use]
    pub fn process(&self, node: NodeId) -> Option<&'a P> {
        self.sim.nodes.get(node.0 as usize)?.process.as_ref()
    }

    /// Returns the records that survive any crash of the node: the newest durable checkpoint, if
    /// any, and then the durable records from its `keep_from` on.
    #[must_use]
    pub fn durable(&self, node: NodeId) -> &'a [Stored<P::Record>] {
        let state = self.sim.nodes.get(node.0 as usize);
        state.map_or(&[], |state| state.disk.durable())
    }

    /// Returns the number of the node's records that wait for an fsync.
    #[must_use]
    pub fn unsynced(&self, node: NodeId) -> usize {
        self.sim.nodes.get(node.0 as usize).map_or(0, |state| state.disk.unsynced())
    }

    /// Returns the current configuration of a node. The workload may replace it [after a lost
    /// disk](crate::Workload::replace_disk) or [at a restart](crate::Workload::reconfigure).
    #[must_use]
    pub fn config(&self, node: NodeId) -> Option<&'a P::Config> {
        self.configs.get(node.0 as usize)
    }

    /// Returns `true` if a node is up, and neither paused nor in a slow step.
    #[must_use]
    pub fn is_idle(&self, node: NodeId) -> bool {
        self.sim.nodes.get(node.0 as usize).is_some_and(|state| state.is_up() && !state.is_held())
    }

    /// Returns the total length of the node's completed slow steps since its last start, by its own
    /// clock. An observer is called only at the end of such a step.
    #[must_use]
    pub fn busy_time(&self, node: NodeId) -> core::time::Duration {
        let state = self.sim.nodes.get(node.0 as usize);
        state
            .map(|state| transport::environment::StepMonitor::busy_time(&state.timing.monitor))
            .unwrap_or_default()
    }

    /// Returns the total virtual time for which a node has been paused or in a slow step, in all its
    /// starts. An observer is not called when either begins.
    #[must_use]
    pub fn unresponsive_time(&self, node: NodeId) -> core::time::Duration {
        let state = self.sim.nodes.get(node.0 as usize);
        let held_ns = state.map_or(0, |state| state.held_ns(self.sim.engine.now_ns));
        core::time::Duration::from_nanos(held_ns)
    }

    /// Returns `true` if a check that is too expensive for every step should run after every step
    /// anyway. [`Environment::thorough`](crate::Environment::thorough) requests this.
    #[must_use]
    pub fn is_thorough(&self) -> bool {
        self.sim.engine.environment.is_thorough
    }

    /// Returns the virtual time.
    #[must_use]
    pub fn now(&self) -> Time {
        Time::from_nanos(self.sim.engine.now_ns)
    }

    /// Returns `true` if the chaos phase is over.
    #[must_use]
    pub fn is_healed(&self) -> bool {
        self.sim.engine.is_healed
    }
}

impl<P: Recover> fmt::Debug for Cluster<'_, P>
where
    P: Process,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster")
            .field("nodes", &self.sim.nodes.len())
            .field("now_ns", &self.sim.engine.now_ns)
            .finish_non_exhaustive()
    }
}
