//! Workloads: the clients of the simulated nodes.

use core::fmt;
use core::time::Duration;

use transport::environment::Choose;
use transport::{NodeId, Process, Time};

use crate::nemesis::describe_cut;
use crate::state::{Event, SimState};
use crate::{Cluster, Simulated, Violation};

/// The clients of a run: they send requests, receive events, and report when they have finished.
///
/// `()` sends nothing and is finished at once.
///
/// ```
/// use simulator::transport::{NodeId, Process};
/// use simulator::{Simulated, Workload, WorkloadContext};
/// use std::time::Duration;
///
/// /// Polls random nodes until it has received 100 responses.
/// #[derive(Default)]
/// struct Poller {
///     responses: u32,
/// }
///
/// impl<P: Simulated + Process<Request = ()>> Workload<P> for Poller {
///     fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
///         cx.set_timer(Duration::from_millis(10), 0);
///     }
///
///     fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, P>) {
///         let nodes = cx.nodes().count() as u64;
///         let node = NodeId(cx.choose(nodes) as u32);
///         cx.request(node, ()); // `false` when the node is down: try again later
///         cx.set_timer(Duration::from_millis(10), 0);
///     }
///
///     fn on_event(&mut self, _: NodeId, _: P::Event, _: &mut WorkloadContext<'_, P>) {
///         self.responses += 1;
///     }
///
///     fn is_done(&self) -> bool {
///         self.responses >= 100
///     }
/// }
/// ```
pub trait Workload<P: Simulated> {
    /// Called once, after every node has started.
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>);

    /// Called when a node emits an event, such as a response, to its local client.
    fn on_event(&mut self, node: NodeId, event: P::Event, cx: &mut WorkloadContext<'_, P>);

    /// Called when a timer from [`WorkloadContext::set_timer`] fires.
    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        let _ = (timer, cx);
    }

    /// Called when a node crashes. Its pending requests get no response.
    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, P>) {
        let _ = (node, cx);
    }

    /// Called before a running node loses its disk. Returns the configuration with which the node
    /// restarts from an empty log, or `None` if the node must not lose its disk now.
    ///
    /// This is called only if the plan has [`FaultPlan::lost_disk`](crate::FaultPlan::lost_disk). A
    /// node without its disk may need the other nodes in order to rejoin, so check their state
    /// before a second node loses its disk.
    ///
    /// ```
    /// use simulator::transport::{NodeId, Recover};
    /// use simulator::*;
    ///
    /// /// Replaces the disk of the last node only.
    /// struct Operator;
    ///
    /// impl<P: Simulated<Config = u32>> Workload<P> for Operator {
    ///     fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Option<u32> {
    ///         (Some(node) == cluster.nodes().last()).then_some(7)
    ///     }
    ///     # fn start(&mut self, _: &mut WorkloadContext<'_, P>) {}
    ///     # fn on_event(&mut self, _: NodeId, _: P::Event, _: &mut WorkloadContext<'_, P>) {}
    ///     # fn is_done(&self) -> bool { true }
    /// }
    /// ```
    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Option<P::Config> {
        let _ = (node, cluster);
        None
    }

    /// Called before a node restarts. Returns its new configuration, as for an upgrade, or by
    /// default `None` to keep the current one.
    fn reconfigure(&mut self, node: NodeId) -> Option<P::Config> {
        let _ = node;
        None
    }

    /// Called when the recovery of a restarting node fails. Returns `true` if the workload has
    /// caused that, for example by damaging a database; the node then starts again a moment later.
    /// By default it is a `recovery` violation.
    fn on_failed_start(
        &mut self,
        node: NodeId,
        error: &str,
        cx: &mut WorkloadContext<'_, P>,
    ) -> bool {
        let _ = (node, error, cx);
        false
    }

    /// Called after a node has restarted.
    fn on_restart(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, P>) {
        let _ = (node, cx);
    }

    /// Called when `event` of `node` has just [triggered a fault](crate::Environment::triggers), so
    /// that clients and operators can time their requests against it.
    fn on_triggered_fault(
        &mut self,
        node: NodeId,
        event: &'static str,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        let _ = (node, event, cx);
    }

    /// Called when the chaos phase ends. Every link works, and every node is up unless it is
    /// [halted](WorkloadContext::halt).
    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, P>) {
        let _ = cx;
    }

    /// Returns `true` if the workload has finished, which ends the run. It is called after each
    /// event that follows the chaos phase. Not finishing in time is a `progress` violation.
    fn is_done(&self) -> bool;
}

impl<P: Simulated> Workload<P> for () {
    fn start(&mut self, _: &mut WorkloadContext<'_, P>) {}

    fn on_event(&mut self, _: NodeId, _: P::Event, _: &mut WorkloadContext<'_, P>) {}

    fn is_done(&self) -> bool {
        true
    }
}

/// The interface through which a [`Workload`] observes and controls the run.
pub struct WorkloadContext<'a, P: Process> {
    pub(crate) sim: &'a mut SimState<P>,
}

impl<P: Simulated> WorkloadContext<'_, P> {
    /// Returns the virtual time. Clients share a perfect clock, which a history of operations
    /// needs.
    #[must_use]
    pub fn now(&self) -> Time {
        Time::from_nanos(self.sim.engine.now_ns)
    }

    /// Draws a number in `0..n` from the run's tape. Let zero stand for the benign alternative.
    pub fn choose(&mut self, n: u64) -> u64 {
        self.sim.engine.tape.draw(n)
    }

    /// Sends a request to a node, which receives it at once, or when its pause ends. Returns
    /// `false` and drops the request if the node is down. If the node crashes first,
    /// [`Workload::on_crash`] is called.
    pub fn request(&mut self, node: NodeId, request: P::Request) -> bool {
        let Some(state) = self.sim.nodes.get(node.0 as usize) else {
            return false;
        };
        if !state.is_up() {
            return false;
        }

        let (node, incarnation) = (node.0, state.incarnation);
        let engine = &mut self.sim.engine;
        let event = Event::Request { node, incarnation, request };
        engine.queue.push(engine.now_ns, event);
        true
    }

    /// Schedules a call of [`Workload::on_timer`] with `timer` after `delay`.
    pub fn set_timer(&mut self, delay: Duration, timer: u64) {
        let engine = &mut self.sim.engine;
        let at = Time::from_nanos(engine.now_ns) + delay;
        engine.queue.push(at.as_nanos(), Event::Timer { id: timer });
    }

    /// Returns `true` if a node is up. A paused node counts as up.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        let state = self.sim.nodes.get(node.0 as usize);
        state.is_some_and(crate::state::Node::is_up)
    }

    /// Returns the process of a node, or `None` while the node is down. A workload can use it to
    /// target its requests, for example at a deposed leader that has not yet stepped down.
    #[must_use]
    pub fn process(&self, node: NodeId) -> Option<&P> {
        self.sim.nodes.get(node.0 as usize)?.process.as_ref()
    }

    /// Iterates over the IDs of all nodes.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<P> {
        (0..self.sim.engine.node_count).map(NodeId)
    }

    /// Returns `true` if the chaos phase is over.
    #[must_use]
    pub fn is_healed(&self) -> bool {
        self.sim.engine.is_healed
    }

    /// Ends the chaos phase now.
    pub fn heal(&mut self) {
        let engine = &mut self.sim.engine;
        if !engine.is_healed {
            engine.queue.push(engine.now_ns, Event::Heal);
        }
    }

    /// Cuts directed links, each given as sender and receiver, until the chaos phase ends.
    ///
    /// Use this for a fixed partition instead of the plan's random ones. Messages in flight on
    /// these links are dropped too. Drops count as [`Fault::Partial`](crate::Fault::Partial).
    /// Returns `false` and cuts nothing if a node is not in the cluster, or if the chaos phase is
    /// over, so a run without a fault plan needs a nonzero `chaos_ns`.
    ///
    /// ```
    /// # use simulator::*;
    /// # use simulator::transport::*;
    /// # struct Idle;
    /// # impl Process for Idle {
    /// #     type Message = (); type Request = (); type Event = (); type Record = ();
    /// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// # impl Recover for Idle {
    /// #     type Config = (); type Error = std::convert::Infallible;
    /// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Self::Error> { Ok(Idle) }
    /// # }
    /// /// Drops the messages from node 1 to node 0, but not those in the other direction.
    /// struct OneWay;
    ///
    /// impl<P: Simulated> Workload<P> for OneWay {
    ///     fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
    ///         assert!(cx.cut([(NodeId(1), NodeId(0))]));
    ///         assert!(!cx.cut([(NodeId(1), NodeId(2))]));
    ///     }
    ///     # fn on_event(&mut self, _: NodeId, _: P::Event, _: &mut WorkloadContext<'_, P>) {}
    ///     # fn is_done(&self) -> bool { true }
    /// }
    /// # let settings = Settings { chaos_ns: 1, ..Settings::new(2) };
    /// # run::<Idle, _, _>(&settings, &[(), ()], &mut OneWay, &mut (), Tape::seeded(1)).unwrap();
    /// ```
    pub fn cut(&mut self, links: impl IntoIterator<Item = (NodeId, NodeId)>) -> bool {
        let engine = &mut self.sim.engine;
        let links: Vec<(NodeId, NodeId)> = links.into_iter().collect();
        let exists = |node: NodeId| node.0 < engine.node_count;
        if engine.is_healed || !links.iter().all(|&(from, to)| exists(from) && exists(to)) {
            return false;
        }

        for &(from, to) in &links {
            engine.network.cut(from.0 as usize, to.0 as usize);
        }

        let pairs = links.iter().map(|(from, to)| (from.0 as usize, to.0 as usize)).collect();
        let count = engine.node_count as usize;
        engine.note_links(move || describe_cut(pairs, count));
        true
    }

    /// Crashes a node and restarts it after `downtime`, even after the chaos phase. This counts as
    /// a crash fault. Returns `false` if the node is down.
    pub fn restart(&mut self, node: NodeId, downtime: Duration) -> bool {
        let Some(state) = self.sim.nodes.get(node.0 as usize).filter(|state| state.is_up()) else {
            return false;
        };
        let (incarnation, downtime_ns) = (state.incarnation, (Time::ZERO + downtime).as_nanos());
        let engine = &mut self.sim.engine;
        engine.queue.push(engine.now_ns, Event::Stop { node: node.0, incarnation, downtime_ns });
        true
    }

    /// Ends the run now, without the progress check.
    pub fn stop(&mut self) {
        self.sim.engine.is_stopped = true;
    }

    /// Reports a violation that a client observed, and ends the run.
    pub fn violate(&mut self, violation: Violation) {
        self.sim.engine.violate(&violation.rule, violation.detail);
    }

    /// Adds a line to the timeline.
    pub fn note(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.sim.engine.note(|| text);
    }
}

impl<P: Simulated> Choose for WorkloadContext<'_, P> {
    fn choose(&mut self, n: u64) -> u64 {
        self.sim.engine.tape.draw(n)
    }
}

impl<P: Process> fmt::Debug for WorkloadContext<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkloadContext")
            .field("now_ns", &self.sim.engine.now_ns)
            .finish_non_exhaustive()
    }
}
