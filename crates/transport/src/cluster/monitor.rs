//! Monitors: invariants checked while a cluster runs.

use super::Nodes;
use crate::network::Envelope;
use crate::{NodeId, Recover, Stored};

/// Callbacks that observe a running [`Cluster`](super::Cluster), typically to assert invariants
/// after every step.
///
/// Every method does nothing by default, and `()` is the empty monitor.
///
/// ```
/// # use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};
/// # #[derive(Default)]
/// # struct Counter { count: u64 }
/// # impl Process for Counter {
/// #     type Message = (); type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) { self.count += 1; }
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// # impl Recover for Counter {
/// #     type Config = (); type Error = core::convert::Infallible;
/// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Self::Error> { Ok(Self::default()) }
/// # }
/// use transport::cluster::{Cluster, Monitor, Nodes};
///
/// /// Checks that the counters differ by at most one.
/// struct BoundedSkew;
///
/// impl Monitor<Counter> for BoundedSkew {
///     fn stepped(&mut self, _: NodeId, nodes: &Nodes<Counter>) {
///         let counts = || nodes.values().filter_map(|node| node.process()).map(|it| it.count);
///         assert!(counts().max() <= counts().min().map(|least| least + 1));
///     }
/// }
///
/// let cluster = Cluster::<Counter>::new([1, 2].map(NodeId), |_| ());
/// let mut cluster = cluster.with_monitor(BoundedSkew).start()?;
/// cluster.request(NodeId(2), ())?;
/// # Ok::<(), transport::cluster::ClusterError>(())
/// ```
pub trait Monitor<P: Recover> {
    /// Called after `node` has taken a step and its unblocked effects have been executed.
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<P>) {
        let _ = (node, nodes);
    }

    /// Called when a message leaves its sender.
    fn sent(&mut self, envelope: &Envelope<P::Message>, nodes: &Nodes<P>) {
        let _ = (envelope, nodes);
    }

    /// Called when the client of `node` receives an event.
    fn emitted(&mut self, node: NodeId, event: &P::Event, nodes: &Nodes<P>) {
        let _ = (node, event, nodes);
    }

    /// Called when a record of `node` becomes durable, through a sync or by surviving a crash.
    fn synced(&mut self, node: NodeId, stored: &Stored<P::Record>) {
        let _ = (node, stored);
    }

    /// Called after `node` has crashed. Its disk holds the records that it will recover from.
    fn crashed(&mut self, node: NodeId, nodes: &Nodes<P>) {
        let _ = (node, nodes);
    }

    /// Called after `node` has recovered, before its first step.
    fn recovered(&mut self, node: NodeId, nodes: &Nodes<P>) {
        let _ = (node, nodes);
    }
}

impl<P: Recover> Monitor<P> for () {}
