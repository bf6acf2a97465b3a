//! Stale-read detector: a client that reads at the nodes most likely to serve stale data.
//!
//! A history shows a stale read only if its key was written just before. This client checks the
//! conditions behind linearizable reads instead (dissertation §6.4):
//!
//! | rule | holds if |
//! |---|---|
//! | `stale-read` | a read is served from a state with every entry that was committed when it was sent |
//! | `read-quorum` | a leader serves a read only if a write quorum has been in contact with it since the read was sent, or with leases shortly before |
//!
//! It inspects the nodes after each event, and every 4 ms. It always reads at a leader that lacks a
//! committed entry or has lost its quorum, and at a lagging follower of a deposed leader. It
//! sometimes reads at other leaders and lagging followers.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use kv::{Ask, Command, Event, Request};
use raft_core::{Index, Members, Raft, Role, Term};
use simulator::Violation;
use transport::{FinalEvent, NodeId, RequestId, Time};

use super::KvNode;
use super::contacts::{Contacts, lease_before};
use super::workload::Cx;

const INTERVAL: Duration = Duration::from_millis(4);
/// The number of reads of each urgency that may be pending at one node.
const PENDING_MAX: usize = 2;

pub(super) struct Reader {
    /// The timer ID, and the base of the request IDs.
    base_id: u64,
    requests: u64,
    /// An optional read is sent once per this many events. Zero disables this client.
    events_per_read: u64,
    /// The highest commit index that any node has had.
    committed: Index,
    contacts: Rc<RefCell<Contacts>>,
    pending: Vec<Read>,
}

/// How likely a read at some node is to reveal a bug.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Urgency {
    /// The node must exchange messages before it responds, and is able to.
    Optional,
    /// A leader has lost its quorum, or is new.
    Unconfirmed,
    /// The node lacks entries of a newer leader.
    Deposed,
}

/// A pending read, with the state when it was sent.
struct Read {
    id: RequestId,
    node: NodeId,
    urgency: Urgency,
    sent: Time,
    committed: Index,
    /// The term and the membership of the node, if it was a leader.
    leadership: Option<(Term, Members)>,
}

impl Reader {
    /// Creates the client with this number, which follows those of the other clients.
    pub(super) fn new(number: u32, events_per_read: u64, contacts: Rc<RefCell<Contacts>>) -> Self {
        Self {
            base_id: u64::from(number) << 40,
            requests: 0,
            events_per_read,
            committed: Index(0),
            contacts,
            pending: Vec::new(),
        }
    }

    /// Schedules the next inspection of the nodes.
    pub(super) fn schedule_next(&self, cx: &mut Cx<'_>) {
        if self.events_per_read > 0 && !cx.is_healed() {
            cx.set_timer(cx.pace(INTERVAL), self.base_id);
        }
    }

    /// Handles any event. Returns `true` if it is the response to one of these reads.
    pub(super) fn on_event(&mut self, node: NodeId, event: &Event, cx: &mut Cx<'_>) -> bool {
        let ended = event.ends();
        let Some(own) = self.pending.iter().position(|it| Some(it.id) == ended && it.node == node)
        else {
            self.read(self.events_per_read, cx);
            return false;
        };

        let read = self.pending.swap_remove(own);
        if let (Event::Done { .. }, Some(kv)) = (event, cx.process(node))
            && let Err(violation) = self.check(&read, kv.raft())
        {
            cx.violate(violation);
        }
        true
    }

    /// Handles any timer. Returns `true` if it is this client's.
    pub(super) fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) -> bool {
        if timer == self.base_id {
            self.read(0, cx);
            self.schedule_next(cx);
        }
        timer == self.base_id
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.pending.retain(|read| read.node != node);
    }

    /// Checks a read that `raft` has just served.
    fn check(&self, read: &Read, raft: &Raft<Command>) -> Result<(), Violation> {
        let Read { node, committed, .. } = read;
        let applied = raft.applied();
        if applied < *committed {
            let detail = format!(
                "{node} serves a read at entry {applied}, but entry {committed} was committed before the read was sent"
            );
            return Err(Violation::new("stale-read", detail));
        }

        // The membership may have changed before or after the read was confirmed.
        let contacts = self.contacts.borrow();
        let since = contacts.earliest(read.sent);
        let is_confirmed = |members| contacts.confirm(raft, members, since);
        match &read.leadership {
            Some((term, before))
                if *term == raft.term()
                    && !raft.members().into_iter().chain([before]).any(is_confirmed) =>
            {
                let since_ms = since.as_nanos() as f64 / 1e6;
                let detail = format!(
                    "{node} serves a read, but no quorum has heard from it since {since_ms:.3} ms"
                );
                Err(Violation::new("read-quorum", detail))
            }
            _ => Ok(()),
        }
    }

    /// Sends the urgent reads, and each optional one with a probability of one in `one_in`, or
    /// never for zero.
    fn read(&mut self, one_in: u64, cx: &mut Cx<'_>) {
        if self.events_per_read == 0 || cx.is_healed() {
            return;
        }
        let mut newest = Term(0);
        for raft in cx.nodes().filter_map(|node| cx.process(node)).map(KvNode::raft) {
            self.committed = self.committed.max(raft.commit_index());
            newest = newest.max(raft.leader().map_or(Term(0), |_| raft.term()));
        }

        for node in cx.nodes() {
            let urgency = cx.process(node).and_then(|kv| self.urgency(kv.raft(), newest, cx.now()));
            if let Some(urgency) = urgency
                && (urgency != Urgency::Optional || cx.choose(one_in) == 1)
            {
                self.send(node, urgency, cx);
            }
        }
    }

    /// Rates how likely a read at this node is to reveal a bug, or returns `None` if it cannot.
    /// `newest` is the latest term with a leader.
    fn urgency(&self, raft: &Raft<Command>, newest: Term, now: Time) -> Option<Urgency> {
        let leads = raft.role() == Role::Leader;
        let forwards = raft.leader().is_some() && raft.config().has_follower_reads();
        let is_behind = raft.applied() < self.committed;
        let has_quorum = |members| self.contacts.borrow().confirm(raft, members, lease_before(now));

        if !(leads || forwards && is_behind) {
            None
        } else if is_behind && raft.term() < newest {
            Some(Urgency::Deposed)
        } else if leads && (is_behind || !raft.members().is_some_and(has_quorum)) {
            Some(Urgency::Unconfirmed)
        } else {
            Some(Urgency::Optional)
        }
    }

    fn send(&mut self, node: NodeId, urgency: Urgency, cx: &mut Cx<'_>) {
        let similar = self.pending.iter().filter(|it| it.node == node && it.urgency == urgency);
        let Some(raft) =
            cx.process(node).map(KvNode::raft).filter(|_| similar.count() < PENDING_MAX)
        else {
            return;
        };
        let members = raft.members().filter(|_| raft.role() == Role::Leader);
        let leadership = members.map(|members| (raft.term(), members.clone()));

        self.requests += 1;
        let id = RequestId(self.base_id + self.requests);
        let (sent, committed) = (cx.now(), self.committed);
        self.pending.push(Read { id, node, urgency, sent, committed, leadership });
        cx.request(node, Request { id, ask: Ask::Get { key: "k0".into() } });
    }
}
