//! A running node as its [bootstrap by name](runtime::bootstrap) sees it.

use std::sync::Arc;
use std::time::Duration;

use runtime::bootstrap::{Change, Cluster, View};
use transport::{NodeId, environment};

use super::shared::{Budget, Shared, lock};
use super::supervisor::{Queue, response};
use crate::server::Operation;

const VIEW_WAIT_MAX: Duration = Duration::from_secs(1);

pub(super) struct Admission {
    pub(super) shared: Arc<Shared>,
    pub(super) queue: Arc<Queue>,
}

impl Cluster for Admission {
    fn view(&self) -> Option<View> {
        let links = self.queue.runtime.get()?.status_within(VIEW_WAIT_MAX).ok()?.links;
        let (status, mut view) = (lock(&self.shared.view).server.clone(), View::default());
        view.leader = status.leader.map(NodeId);
        view.connected = links.iter().filter(|it| it.down.is_none()).map(|it| it.peer).collect();
        for member in status.members {
            let id = NodeId(member.id);
            view.members.push(id);
            view.voters.extend(member.is_voter.then_some(id));
            view.addresses.extend(member.address.map(|address| (id, address)));
        }
        Some(view)
    }

    fn change(&self, change: &Change) -> Result<NodeId, String> {
        let operation = Operation::Admit(match change.clone() {
            Change::Reserve(address) => environment::Change::Reserve(address),
            Change::Remove(id) => environment::Change::Remove(id),
            Change::Learn(id, address) => environment::Change::Learn(id, address),
            Change::Promote(id, address) => environment::Change::Promote(id, address),
        });
        // One at a time, and callers that fill the table must not prevent a repair.
        let admitted = self.shared.admit(operation, Budget::Requests(usize::MAX));
        let admitted = admitted.map(|(request, response)| {
            self.queue.push(request, &self.shared);
            response
        });
        let reply = pollster::block_on(response(admitted)).map_err(|error| error.to_string())?;
        Ok(NodeId(reply[..].try_into().map_or(0, u32::from_le_bytes)))
    }
}
