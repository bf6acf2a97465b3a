//! The threads that continue the bootstrap beside a running node.
//!
//! One completes this node's join and stores the addresses of the members. The other admits new
//! nodes while this one leads.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use transport::NodeId;

use super::machine::{Change, Query, Stage, View, Waiting};
use super::rpc::Rpc;
use super::{Bootstrap, ROUND_PAUSE, TICK};
use crate::Error;

/// The replicated process of a running node, as the bootstrap needs it. Calls may block.
pub trait Cluster: Send + Sync {
    /// Returns the node's view. `None`: it is busy, or has exited.
    fn view(&self) -> Option<View>;

    /// Commits a change. Returns the new ID for [`Change::Reserve`], and any ID otherwise.
    ///
    /// # Errors
    ///
    /// Why it is not known to be committed. It is tried again later.
    fn change(&self, change: &Change) -> Result<NodeId, String>;
}

/// The handle of the threads of [`Bootstrap::spawn_controller`]. After it is dropped they write nothing, and
/// exit when their current call returns.
#[derive(Debug)]
pub struct Controller(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    rpc: Arc<Rpc>,
    /// `None`: the handle was dropped.
    bootstrap: Mutex<Option<Bootstrap>>,
    waiting: Mutex<Option<Waiting>>,
}

impl Controller {
    pub(super) fn start(bootstrap: Bootstrap, cluster: Arc<dyn Cluster>) -> Result<Self, Error> {
        let (rpc, bootstrap) = (Arc::clone(&bootstrap.rpc), Mutex::new(Some(bootstrap)));
        let controller = Self(Arc::new(Shared { rpc, bootstrap, waiting: Mutex::default() }));
        for job in [Shared::follow, Shared::admit] {
            let (shared, cluster) = (Arc::clone(&controller.0), Arc::clone(&cluster));
            let run = move || while job(&shared, &*cluster).is_some() {};
            let thread = thread::Builder::new().name("bootstrap".into()).spawn(run);
            thread.map_err(Error::io("start a thread"))?;
        }
        Ok(controller)
    }

    /// The addresses at which to dial the members, this node included. They replace those in the
    /// log, and change with the membership.
    #[must_use]
    pub fn members(&self) -> Vec<(NodeId, String)> {
        self.0.rpc.state().report.state.peers.clone()
    }

    /// Whether this node has founded the cluster, or has completed its join.
    #[must_use]
    pub fn has_joined(&self) -> bool {
        matches!(self.0.rpc.state().report.state.stage, Stage::Member(_))
    }

    /// Why its join is not complete.
    #[must_use]
    pub fn waiting(&self) -> Option<Waiting> {
        lock(&self.0.waiting).clone()
    }
}

impl Drop for Controller {
    fn drop(&mut self) {
        lock(&self.0.bootstrap).take();
    }
}

/// Each method is one turn of a thread, and returns `None` when the thread must exit.
impl Shared {
    fn follow(&self, cluster: &dyn Cluster) -> Option<()> {
        let view = cluster.view();
        let mut guard = lock(&self.bootstrap);
        let bootstrap = guard.as_mut()?;
        let mut round = None;
        if let Some(view) = view {
            let needs_round = bootstrap.machine.observe(&view);
            // A full disk must not stop a member. The next turn tries again.
            if bootstrap.store().is_ok() && needs_round {
                round = Some(bootstrap.machine.round());
            }
            let mut state = self.rpc.state();
            state.report.has_leader = view.leader.is_some();
            state.leads = view.leader == bootstrap.machine.state.stage.id();
        }
        drop(guard);
        let mut pause = ROUND_PAUSE;
        if let Some((query, targets)) = round {
            // A member only looks for the addresses of nodes that were configured with an ID.
            pause *= if query.stage.is_some() { 1 } else { 10 };
            let replies = self.rpc.round(&query, targets);
            let mut guard = lock(&self.bootstrap);
            let bootstrap = guard.as_mut()?;
            bootstrap.machine.step(&replies);
            let _ = bootstrap.store();
            lock(&self.waiting).clone_from(&bootstrap.machine.waiting);
        }
        thread::sleep(pause);
        Some(())
    }

    fn admit(&self, cluster: &dyn Cluster) -> Option<()> {
        lock(&self.bootstrap).as_ref()?;
        let Some(query) = self.rpc.state().requests.first().cloned() else {
            thread::sleep(5 * TICK);
            return Some(());
        };
        let named = self.rpc.ask(&Query { stage: None, ..query.clone() }, &query.address);
        let view = cluster.view();
        let change = {
            let mut guard = lock(&self.bootstrap);
            let machine = &mut guard.as_mut()?.machine;
            view.filter(|view| view.leader == machine.state.stage.id()).map(|view| {
                // The namesake may have joined since the other thread's last turn.
                machine.observe(&view);
                machine.state.admit(&view, &query, named)
            })
        };
        let execute = |change: Change| cluster.change(&change).map(|id| change.completed(id));
        let verdict = change.and_then(|change| change.and_then(execute).transpose());
        self.rpc.state().finish(verdict);
        Some(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
