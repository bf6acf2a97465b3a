//! Observations of one process: its state after its last step, and the frames it has received.
//!
//! A node persists information about its peers within about a second. The checks rely on this only
//! after the process has run for a further [`STORE_TIME`], on a disk that is neither full nor slow.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use raft_core::Index;
use transport::{NodeId, Time, Token};

use super::Sender;
use crate::Backup;
use crate::network::Socket;
use crate::node::Progress;
use crate::volume::Volume;

/// The time that a node is given to persist information about its peers.
const STORE_TIME: Duration = Duration::from_secs(3);

/// How long an empty node waits before it joins a cluster with a different member list.
const LISTEN_TIME: Duration = Duration::from_secs(2);

/// The maximum number of handshake frames in one direction. Later control frames are keepalives.
const HANDSHAKE_FRAMES_MAX: u32 = 2;

/// A longer interval between two steps means that the host was paused.
const STEP_INTERVAL_MAX: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(crate) struct ProcessWatcher {
    pub(crate) node: Option<NodeId>,
    pub(crate) progress: Progress,
    pub(crate) is_ready: bool,
    /// Whether the node reported a cluster ID when it exited.
    pub(crate) has_cluster_id: bool,
    /// The host's clock in the current step.
    pub(crate) now: Time,
    /// The sender of the latest control frame.
    pub(super) last_sender: Option<Sender>,
    /// The backup in the log of the last restored node that sent a message.
    pub(super) received_backup: Option<Backup>,
    /// The cluster's commit index when the process started.
    pub(super) commit_at_start: Index,
    /// Whether a member contacted the node while the node was empty.
    pub(super) has_seen_cluster: bool,
    /// When a member last began a handshake with the empty node.
    pub(super) greeted_at: Option<Time>,
    /// Whether the empty node was contacted by a member that cannot detect its disk loss, because
    /// that member has seen none of the lost records.
    pub(super) has_non_witness_contact: bool,
    /// Whether the empty node was contacted by a member that is configured with the same member
    /// list.
    pub(super) has_seen_own_list: bool,

    started_at: Time,
    /// The running time, excluding pauses.
    uptime: Duration,
    stepped_at: Time,
    /// The uptime at the last message of each peer.
    last_received: BTreeMap<NodeId, Duration>,
    /// The number of control frames that each socket has delivered.
    control_frames: BTreeMap<Socket, u32>,

    /// Peer information received in the current [`STORE_TIME`] window.
    recent: PeerInfo,
    /// Peer information from the previous window. It counts as persisted when the current window
    /// ends.
    older: PeerInfo,
    /// The uptime at which the current window began.
    window_start: Duration,
}

#[derive(Default)]
struct PeerInfo {
    has_seen_cluster: bool,
    /// For each peer, the newest record that it is known to have made durable.
    watermarks: BTreeMap<NodeId, Token>,
}

impl ProcessWatcher {
    pub(crate) fn new(commit_at_start: Index, now: Time) -> Self {
        Self { commit_at_start, started_at: now, stepped_at: now, ..Self::default() }
    }

    pub(super) const fn on_member_contact(&mut self) {
        self.has_seen_cluster = true;
        self.recent.has_seen_cluster = true;
    }

    /// Whether the wait for a member with the same member list has timed out.
    pub(crate) fn has_missed_own_list(&self, now: Time) -> bool {
        !self.has_seen_own_list && self.started_at + LISTEN_TIME <= now
    }

    /// Counts a control frame. Two followers exchange no messages, but their keepalives show that
    /// the peer is not empty.
    pub(super) fn on_control(&mut self, socket: Socket, sender: &Sender) {
        let frames = self.control_frames.entry(socket).or_default();
        *frames += 1;
        if let Some(from) = sender.member.filter(|_| *frames > HANDSHAKE_FRAMES_MAX) {
            self.recent.watermarks.entry(from).or_insert(sender.newest.min(Token::NONE.next()));
        }
    }

    pub(super) fn is_first_frame(&self, socket: Socket) -> bool {
        self.control_frames.get(&socket) == Some(&1)
    }

    pub(super) fn on_message(&mut self, from: NodeId, sender: &Sender) {
        self.last_received.insert(from, self.uptime);
        let mark = self.recent.watermarks.entry(from).or_default();
        *mark = sender.newest.max(*mark);
    }

    /// Records in the volume what the node must have persisted by now. Called after each step.
    pub(crate) fn record_persisted(&mut self, volume: &mut Volume, now: Time) {
        self.uptime += now.since(mem::replace(&mut self.stepped_at, now)).min(STEP_INTERVAL_MAX);
        if volume.is_full {
            self.window_start = self.uptime;
        }
        if self.uptime < self.window_start + STORE_TIME || volume.is_syncing_files() {
            return;
        }

        self.window_start = self.uptime;
        let stored = mem::replace(&mut self.older, mem::take(&mut self.recent));
        volume.has_seen_cluster |= stored.has_seen_cluster;
        for (peer, newest) in stored.watermarks {
            let mark = volume.watermarks.entry(peer).or_default();
            *mark = newest.max(*mark);
        }
    }

    /// The running time since the last message from `peer`.
    pub(super) fn silence(&self, peer: NodeId) -> Duration {
        self.uptime - self.last_received.get(&peer).copied().unwrap_or_default()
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
