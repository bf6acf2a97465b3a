//! Bootstrap controller: reports the join progress of a running node, and adapts processes that do
//! not implement `Process::peers`.

use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use transport::NodeId;
use transport::environment::Change as Step;

use super::{View, Waiting};
use crate::Error;
use crate::lifecycle::Lifecycle;
use crate::sockets::lock;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The bootstrap's interface to the replicated process of a running node. Calls may block.
///
/// A process that implements [`peers`](transport::Process::peers) and
/// [`change_request`](transport::Process::change_request) does not need it.
pub trait Cluster: Send + Sync {
    /// Returns the node's view, or `None` if the node is busy or has exited.
    fn view(&self) -> Option<View>;

    /// Commits a change. Returns the new ID for [`Change::Reserve`], and any ID otherwise.
    ///
    /// # Errors
    ///
    /// The change may not have been committed, for the given reason. It is retried later.
    fn change(&self, change: &Change) -> Result<NodeId, String>;
}

/// A membership change with which the leader admits a node. Each change is complete once it is
/// committed, and is safe to retry.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Change {
    /// Allocates an ID that was never used, for a node at this address.
    Reserve(String),
    /// Removes a member.
    Remove(NodeId),
    /// Adds a learner at this address.
    Learn(NodeId, String),
    /// Promotes the learner at this address.
    Promote(NodeId, String),
}

/// The progress of a bootstrap in a running node. After it is dropped, the threads of
/// [`Bootstrap::spawn_controller`](super::Bootstrap::spawn_controller) exit when their current call
/// returns.
#[derive(Debug)]
pub struct Controller(Arc<Mailbox>);

/// The state that a controller shares with the event loop.
#[derive(Debug, Default)]
pub(crate) struct Mailbox(Mutex<Shared>);

#[derive(Debug, Default)]
struct Shared {
    members: Vec<(NodeId, String)>,
    has_joined: bool,
    waiting: Option<Waiting>,
    view: Option<View>,
    change: Option<Step>,
    outcome: Option<Result<NodeId, String>>,
    is_dropped: bool,
}

impl Controller {
    pub(super) const fn new(mailbox: Arc<Mailbox>) -> Self {
        Self(mailbox)
    }

    /// The addresses at which to dial the members, this node included. They replace those in the
    /// log, and change with the membership.
    #[must_use]
    pub fn members(&self) -> Vec<(NodeId, String)> {
        lock(&self.0.0).members.clone()
    }

    /// Whether this node is an initial member, or has completed its join.
    #[must_use]
    pub fn has_joined(&self) -> bool {
        lock(&self.0.0).has_joined
    }

    /// The reason why the join is not complete.
    #[must_use]
    pub fn waiting(&self) -> Option<Waiting> {
        lock(&self.0.0).waiting.clone()
    }

    /// A change can take seconds, so the view is refreshed on a separate thread.
    pub(super) fn spawn(&self, cluster: &Arc<dyn Cluster>) -> Result<(), Error> {
        for job in [Mailbox::refresh_view, Mailbox::execute_change] {
            let mailbox = Arc::clone(&self.0);
            let cluster = Arc::clone(cluster);
            let run = move || {
                while !lock(&mailbox.0).is_dropped {
                    job(&mailbox, &*cluster);
                    thread::sleep(POLL_INTERVAL);
                }
            };
            let thread = thread::Builder::new().name("bootstrap".into()).spawn(run);
            thread.map_err(Error::io("start a thread"))?;
        }
        Ok(())
    }
}

impl Drop for Controller {
    fn drop(&mut self) {
        lock(&self.0.0).is_dropped = true;
    }
}

impl Mailbox {
    /// Passes a new view to the life cycle, and publishes its progress.
    pub(crate) fn exchange(&self, lifecycle: &mut Lifecycle) {
        let view = lock(&self.0).view.take();
        view.into_iter().for_each(|view| lifecycle.observe_view(view));
        self.publish(lifecycle);
    }

    pub(crate) fn publish(&self, lifecycle: &Lifecycle) {
        let mut shared = lock(&self.0);
        lifecycle.members().clone_into(&mut shared.members);
        shared.has_joined = lifecycle.has_joined();
        shared.waiting = lifecycle.waiting().cloned();
    }

    pub(crate) fn request(&self, change: Step) {
        lock(&self.0).change = Some(change);
    }

    pub(crate) fn take_outcome(&self) -> Option<Result<NodeId, String>> {
        lock(&self.0).outcome.take()
    }

    fn refresh_view(&self, cluster: &dyn Cluster) {
        let view = cluster.view();
        lock(&self.0).view = view;
    }

    fn execute_change(&self, cluster: &dyn Cluster) {
        let Some(step) = lock(&self.0).change.take() else { return };
        let outcome = match step {
            Step::Reserve(address) => cluster.change(&Change::Reserve(address)),
            Step::Learn(id, address) => cluster.change(&Change::Learn(id, address)),
            Step::Replace { old, new, address } => cluster
                .change(&Change::Remove(old))
                .and_then(|_| cluster.change(&Change::Learn(new, address))),
            Step::Remove(id) => cluster.change(&Change::Remove(id)),
            Step::Promote(id, address) => cluster.change(&Change::Promote(id, address)),
        };

        // The next step must not be planned with a view from before this one.
        self.refresh_view(cluster);
        lock(&self.0).outcome = Some(outcome);
    }
}

impl From<Change> for Step {
    fn from(change: Change) -> Self {
        match change {
            Change::Reserve(address) => Self::Reserve(address),
            Change::Remove(id) => Self::Remove(id),
            Change::Learn(id, address) => Self::Learn(id, address),
            Change::Promote(id, address) => Self::Promote(id, address),
        }
    }
}
