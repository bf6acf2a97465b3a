//! The observers of a campaign: the user's invariants, and the evidence for the notes.

use std::rc::Rc;

use transport::NodeId;

use crate::state::{Longest, Misaddressed};
use crate::{Cluster, Observer, Simulated, Violation};

/// A predicate that must hold after every step.
pub(super) struct Invariant<F> {
    pub(super) name: String,
    pub(super) holds: F,
}

impl<P: Simulated, F: Fn(&Cluster<'_, P>) -> bool> Observer<P> for Rc<Invariant<F>> {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        if (self.holds)(cluster) {
            return Ok(());
        }
        let detail = format!("it is false after a step of {node} at {}", cluster.now());
        Err(Violation::new(&self.name, detail))
    }
}

pub(super) struct Observers<'a, P> {
    pub(super) all: Vec<Box<dyn Observer<P> + 'a>>,
    pub(super) misaddressed: Option<Misaddressed>,
    pub(super) longest: Longest,
}

impl<P: Simulated> Observer<P> for Observers<'_, P> {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.all.iter_mut().try_for_each(|observer| observer.after_step(node, cluster))
    }

    fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &P::Message,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.all.iter_mut().try_for_each(|observer| observer.on_message(from, to, message, cluster))
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.all.iter_mut().try_for_each(|observer| observer.after_crash(node, cluster))
    }

    fn after_restart(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.all.iter_mut().try_for_each(|observer| observer.after_restart(node, cluster))
    }

    fn at_end(&mut self, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.all.iter_mut().try_for_each(|observer| observer.at_end(cluster))
    }

    fn after_run(&mut self, cluster: &Cluster<'_, P>) {
        self.misaddressed = cluster.sim.engine.misaddressed;
        self.longest = cluster.sim.engine.longest;
        self.all.iter_mut().for_each(|observer| observer.after_run(cluster));
    }
}
