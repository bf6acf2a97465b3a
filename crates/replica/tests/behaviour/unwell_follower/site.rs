//! A cluster whose links, disks and processes follow a [`Schedule`] of faults, in fixed ticks.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft_core::Message;
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{Input, NodeId, Time};

use super::node::{Node, Row};
use super::{Fault, SLOW_ROW_TIME, STATE_ROWS, Schedule};

pub(super) const TICK: Duration = Duration::from_millis(1);
const RESTART_DELAY: Duration = Duration::from_secs(2);
/// The socket buffers of a paused node hold this many messages.
const BUFFERED_MESSAGES_MAX: usize = 100;

pub(super) struct Site {
    pub(super) cluster: Cluster<Node>,
    schedule: Schedule,
    hosts: BTreeMap<NodeId, Host>,
}

#[derive(Default)]
struct Host {
    /// The messages on the ordered link to this node.
    inbox: VecDeque<Envelope<Message<Row>>>,
    /// The time that the slow link or disk has spent on its current message or record.
    spent: Duration,
    /// The rows of snapshots that have arrived since the start.
    snapshot_rows: usize,
    restart_due: Time,
}

impl Host {
    /// Lets the slow link or disk work for a tick. Returns whether it has finished these rows.
    fn finishes(&mut self, rows: usize) -> bool {
        self.spent += TICK;
        let is_finished = self.spent >= SLOW_ROW_TIME * rows as u32;
        if is_finished {
            self.spent = Duration::ZERO;
        }
        is_finished
    }
}

impl Site {
    pub(super) fn new(mut cluster: Cluster<Node>, schedule: Schedule) -> Self {
        cluster.sync_at_once(false);
        Self { cluster, schedule, hosts: schedule.ids().map(|id| (id, Host::default())).collect() }
    }

    pub(super) fn tick(&mut self) {
        self.cluster.advance(TICK);
        let now = self.cluster.now();
        for envelope in self.cluster.wire.drain(..) {
            self.hosts.get_mut(&envelope.target).unwrap().inbox.push_back(envelope);
        }

        for id in self.schedule.ids() {
            let fault = self.schedule.fault(id, now);
            if self.supervise(id, fault) {
                self.receive(id, fault);
                if self.cluster.nodes().get(&id).unwrap().deadline().is_some_and(|due| due <= now) {
                    self.cluster.step(id, Input::Wake).unwrap();
                }
                self.store(id, fault);
            }
        }
    }

    pub(super) fn node(&self, id: NodeId) -> &Node {
        self.cluster.running(id).unwrap()
    }

    /// The most rows that are queued for one node.
    pub(super) fn queued_rows(&self) -> usize {
        let queued = |host: &Host| host.inbox.iter().map(|it| rows(&it.message)).sum();
        self.hosts.values().map(queued).max().unwrap()
    }

    /// Stops or restarts a node. Returns whether it runs in this tick.
    fn supervise(&mut self, id: NodeId, fault: Option<Fault>) -> bool {
        let now = self.cluster.now();
        let host = self.hosts.get_mut(&id).unwrap();
        // It dies late in each transfer, as for lack of memory.
        if fault == Some(Fault::RestartLoop) && host.snapshot_rows >= STATE_ROWS * 3 / 4 {
            host.restart_due = now + RESTART_DELAY;
        }

        let is_up = self.cluster.process(id).is_some();
        if fault == Some(Fault::Down) || now < host.restart_due {
            *host = Host { restart_due: host.restart_due, ..Host::default() };
            if is_up {
                self.cluster.crash(id, 0).unwrap();
            }
            return false;
        }

        if !is_up {
            self.cluster.restart(id).unwrap();
        }
        if fault == Some(Fault::Paused) {
            host.inbox.truncate(BUFFERED_MESSAGES_MAX);
            return false;
        }
        true
    }

    fn receive(&mut self, id: NodeId, fault: Option<Fault>) {
        let host = self.hosts.get_mut(&id).unwrap();
        while let Some(rows) = host.inbox.front().map(|it| rows(&it.message))
            && (fault != Some(Fault::SlowLink) || host.finishes(rows))
        {
            let Envelope { source, message, .. } = host.inbox.pop_front().unwrap();
            if message.is_snapshot_chunk() {
                host.snapshot_rows += rows;
            }
            self.cluster.step(id, Input::Message { from: source, message }).unwrap();
        }
    }

    fn store(&mut self, id: NodeId, fault: Option<Fault>) {
        let unsynced = self.cluster.nodes().get(&id).unwrap().disk().unsynced();
        if unsynced == 0 || fault == Some(Fault::FullDisk) {
            return;
        }
        if fault != Some(Fault::SlowDisk) {
            return self.cluster.sync(id).unwrap();
        }

        let records = &self.node(id).record_rows;
        let rows = records[records.len() - unsynced];
        if self.hosts.get_mut(&id).unwrap().finishes(rows) {
            self.cluster.sync_first(id, 1).unwrap();
        }
    }
}

fn rows(message: &Message<Row>) -> usize {
    match message {
        Message::Append { entries, .. }
        | Message::InstallSnapshot { commands: entries, .. }
        | Message::CatchUpReply { entries, .. }
        | Message::CatchUpChunk { commands: entries, .. } => entries.len(),
        _ => 0,
    }
}
