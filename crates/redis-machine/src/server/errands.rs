//! Requests that the server makes for itself: readiness probes, its own address, and the membership
//! changes of the bootstrap.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core::Members;
use runtime::Runtime;
use runtime::bootstrap::{Change, Cluster, View};
use transport::{Ends, NodeId, RequestId};

use super::mailbox::Mailbox;
use crate::{Calls, Endpoint, Event, Node, Request};

/// Between the IDs of connections and the fixed IDs at the end of the range.
const IDS: std::ops::Range<u64> = 0xe << 60..0xf << 60;
const VIEW_WAIT_MAX: Duration = Duration::from_secs(1);
const CHANGE_WAIT_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Errands {
    table: Mutex<Table>,
    ended: Condvar,
}

#[derive(Debug, Default)]
struct Table {
    count: u64,
    /// One for each thread that waits, with the reply once it has come.
    open: Vec<(RequestId, Option<String>)>,
}

impl Errands {
    /// Returns the first line of the reply. `None`: there is none within `timeout`.
    pub(super) fn run(
        &self,
        runtime: &Runtime<Node>,
        (calls, is_read): (Calls, bool),
        timeout: Duration,
    ) -> Option<String> {
        let mut table = self.table();
        let id = RequestId(IDS.start + table.count);
        table.count += 1;
        table.open.push((id, None));
        drop(table);
        let is_taken = runtime.request(Request { id, calls, is_read }).is_ok();
        let waits = |table: &mut Table| is_taken && table.open.contains(&(id, None));
        let waited = self.ended.wait_timeout_while(self.table(), timeout, waits);
        let mut table = waited.unwrap_or_else(PoisonError::into_inner).0;
        let at = table.open.iter().position(|open| open.0 == id)?;
        table.open.swap_remove(at).1.filter(|line| !line.is_empty())
    }

    /// Takes the event if it ends one of these requests.
    pub(super) fn takes(&self, event: &Event) -> bool {
        let Some(id) = event.ends().filter(|id| IDS.contains(&id.0)) else {
            return false;
        };
        if let Some(open) = self.table().open.iter_mut().find(|open| open.0 == id) {
            let reply = if let Event::Done { replies, .. } = event { &replies[..] } else { &[] };
            open.1 = Some(String::from_utf8_lossy(reply).lines().next().unwrap_or("").to_owned());
        }
        self.ended.notify_all();
        true
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A server as its bootstrap sees it. Addresses have the form of [`Endpoint::parse`].
pub(super) struct Admission {
    pub(super) runtime: Arc<Runtime<Node>>,
    pub(super) mailbox: Arc<Mailbox>,
}

impl Admission {
    fn order(&self, words: &[&str]) -> Result<String, String> {
        let request = (Calls::new([words]), false);
        let reply = self.mailbox.errands.run(&self.runtime, request, CHANGE_WAIT_MAX);
        let reply = reply.ok_or("no majority has responded")?;
        reply.strip_prefix('-').map(str::to_owned).map_or(Ok(reply), Err)
    }
}

impl Cluster for Admission {
    fn view(&self) -> Option<View> {
        let links = self.runtime.status_within(VIEW_WAIT_MAX).ok()?.links;
        let view = self.runtime.inspect_within(VIEW_WAIT_MAX, |node| {
            let (raft, mut view) = (node.raft(), View::default());
            view.leader = raft.leader();
            view.members = raft.members().map_or(Vec::new(), Members::ids);
            view.voters.clone_from(&view.members);
            view.voters.retain(|id| raft.members().is_some_and(|it| it.is_voter(*id)));
            for id in raft.members_at(raft.commit()).map_or(Vec::new(), Members::ids) {
                view.members.extend((!view.members.contains(&id)).then_some(id));
            }
            let known = node.endpoints().into_iter().filter(|it| it.ports().1 != 0);
            view.addresses = known.map(|it| (it.id(), it.to_string())).collect();
            view
        });
        let mut view = view.ok()?;
        view.connected = links.iter().filter(|it| it.down.is_none()).map(|it| it.peer).collect();
        Some(view)
    }

    fn change(&self, change: &Change) -> Result<NodeId, String> {
        let (name, id) = match change {
            Change::Reserve(address) => {
                let endpoint = Endpoint::parse(NodeId(0), address).ok_or("not an address")?;
                let reply = match self.order(&["MEET", endpoint.client(), endpoint.peer()]) {
                    // The log takes names from cluster version 5 on, which a lost member can hold
                    // back. The new node dials the others, and records its name later.
                    Err(why) if why.starts_with("ERR") => self.order(&["MEET", NOWHERE, NOWHERE]),
                    reply => reply,
                }?;
                return reply.trim_start_matches(':').parse().map(NodeId).map_err(|_| reply);
            }
            Change::Remove(id) => ("FORGET", id),
            Change::Learn(id, _) => ("LEARN", id),
            Change::Promote(id, _) => ("VOTE", id),
        };
        self.order(&[name, &id.0.to_string()]).map(|_| *id)
    }
}

const NOWHERE: &str = "0.0.0.0:0";
