//! The operator of a campaign: a second workload that runs beside the clients.

use transport::NodeId;

use crate::{Cluster, Simulated, Workload, WorkloadContext};

/// The first timer ID of the operator of a [`Campaign`](crate::Campaign). Lower IDs belong to the
/// clients.
pub const OPERATOR_TIMER: u64 = 1 << 63;

pub(super) type Operator<'a, P> = Box<dyn Workload<P> + 'a>;

pub(super) struct WithOperator<'a, P, C> {
    pub(super) clients: C,
    pub(super) operator: Operator<'a, P>,
}

impl<P: Simulated, C: Workload<P>> Workload<P> for WithOperator<'_, P, C> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
        self.clients.start(cx);
        self.operator.start(cx);
    }

    fn on_event(&mut self, node: NodeId, event: P::Event, cx: &mut WorkloadContext<'_, P>) {
        self.operator.on_event(node, event.clone(), cx);
        self.clients.on_event(node, event, cx);
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        if timer < OPERATOR_TIMER {
            self.clients.on_timer(timer, cx);
        } else {
            self.operator.on_timer(timer, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, P>) {
        self.clients.on_crash(node, cx);
        self.operator.on_crash(node, cx);
    }

    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Option<P::Config> {
        self.operator.replace_disk(node, cluster)
    }

    fn reconfigure(&mut self, node: NodeId) -> Option<P::Config> {
        self.operator.reconfigure(node).or_else(|| self.clients.reconfigure(node))
    }

    fn on_failed_start(
        &mut self,
        node: NodeId,
        error: &str,
        cx: &mut WorkloadContext<'_, P>,
    ) -> bool {
        self.operator.on_failed_start(node, error, cx)
    }

    fn on_restart(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, P>) {
        self.clients.on_restart(node, cx);
        self.operator.on_restart(node, cx);
    }

    fn on_triggered_fault(
        &mut self,
        node: NodeId,
        event: &'static str,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        self.clients.on_triggered_fault(node, event, cx);
        self.operator.on_triggered_fault(node, event, cx);
    }

    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, P>) {
        self.clients.on_heal(cx);
        self.operator.on_heal(cx);
    }

    fn is_done(&self) -> bool {
        self.clients.is_done() && self.operator.is_done()
    }
}
