//! Observations of one process: its state after its last step, and what it has heard.
//!
//! A node stores what it hears within a second or so. The checks rely on that only after the process
//! has run for a whole [`STORE_TIME`] longer, with a disk that has room and keeps up.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use raft_core::Index;
use transport::{NodeId, Time, Token};

use super::Sender;
use crate::network::Socket;
use crate::node::Progress;
use crate::volume::Volume;

const STORE_TIME: Duration = Duration::from_secs(3);

/// An empty node waits for so long before it joins a cluster with another list.
const LISTEN_TIME: Duration = Duration::from_secs(2);

/// A handshake has at most so many frames in one direction. Later ones are the pulses of a link.
const HANDSHAKE_FRAMES_MAX: u32 = 2;

/// A longer time between two steps is a pause of the host.
const STEP_INTERVAL_MAX: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(crate) struct Watch {
    pub(crate) node: Option<NodeId>,
    pub(crate) progress: Progress,
    pub(crate) is_ready: bool,
    /// The commit index of its cluster when it started.
    pub(super) commit_at_start: Index,
    /// Whether a member has spoken to it while it was empty.
    pub(super) has_seen_cluster: bool,
    /// Whether a member that knows nothing of its lost disk has spoken to it while it was empty.
    pub(super) has_met_unaware_member: bool,
    /// Whether a member with the same list has spoken to it while it was empty.
    pub(super) has_heard_own_list: bool,

    started_at: Time,
    /// The time for which it has run, without pauses, and its clock at its last step.
    uptime: Duration,
    stepped_at: Time,
    /// The uptime at the last message of each peer.
    heard: BTreeMap<NodeId, Duration>,
    /// The number of control frames that each socket has delivered.
    control_frames: BTreeMap<Socket, u32>,

    /// The knowledge since `rotated`, and that of the period before.
    recent: Knowledge,
    older: Knowledge,
    rotated: Duration,
}

#[derive(Default)]
struct Knowledge {
    has_seen_cluster: bool,
    marks: BTreeMap<NodeId, Token>,
}

impl Watch {
    pub(crate) fn new(commit_at_start: Index, now: Time) -> Self {
        Self { commit_at_start, started_at: now, stepped_at: now, ..Self::default() }
    }

    pub(super) const fn on_call_of_member(&mut self) {
        self.has_seen_cluster = true;
        self.recent.has_seen_cluster = true;
    }

    /// Whether it has listened for a member with its list in vain.
    pub(crate) fn has_missed_own_list(&self, now: Time) -> bool {
        !self.has_heard_own_list && self.started_at + LISTEN_TIME <= now
    }

    /// Two followers exchange no messages, but their link shows each that the other is not empty.
    pub(super) fn on_control(&mut self, socket: Socket, sender: &Sender) {
        let frames = self.control_frames.entry(socket).or_default();
        *frames += 1;
        if let Some(from) = sender.member.filter(|_| *frames > HANDSHAKE_FRAMES_MAX) {
            self.recent.marks.entry(from).or_insert(sender.newest.min(Token::NONE.next()));
        }
    }

    pub(super) fn is_first_frame(&self, socket: Socket) -> bool {
        self.control_frames.get(&socket) == Some(&1)
    }

    pub(super) fn on_message(&mut self, from: NodeId, sender: &Sender) {
        self.heard.insert(from, self.uptime);
        let mark = self.recent.marks.entry(from).or_default();
        *mark = sender.newest.max(*mark);
    }

    /// Notes in the volume what the node must have stored by now. It is called after each step.
    pub(crate) fn store_knowledge(&mut self, volume: &mut Volume, now: Time) {
        self.uptime += now.since(mem::replace(&mut self.stepped_at, now)).min(STEP_INTERVAL_MAX);
        if volume.is_full {
            self.rotated = self.uptime;
        }
        if self.uptime < self.rotated + STORE_TIME || volume.is_syncing_files() {
            return;
        }

        self.rotated = self.uptime;
        let stored = mem::replace(&mut self.older, mem::take(&mut self.recent));
        volume.has_seen_cluster |= stored.has_seen_cluster;
        for (peer, newest) in stored.marks {
            let mark = volume.marks.entry(peer).or_default();
            *mark = newest.max(*mark);
        }
    }

    /// For how long it has run without a message of a peer.
    pub(super) fn silence(&self, peer: NodeId) -> Duration {
        self.uptime - self.heard.get(&peer).copied().unwrap_or_default()
    }

    pub(crate) fn leads(&self) -> bool {
        self.node.is_some() && self.progress.leader == self.node
    }

    pub(crate) fn describe(&self) -> String {
        let Progress { term, leader, last, applied, .. } = self.progress;
        let readiness = if self.is_ready { "is ready" } else { "is not ready" };
        let leader = leader.map_or("no leader".to_owned(), |it| format!("the leader {}", it.0));
        let (term, applied, last) = (term.0, applied.0, last.0);
        format!(
            "{readiness}, knows {leader} in term {term}, has applied {applied} of {last} entries"
        )
    }
}
