//! The life cycle of a node, sans-IO: bootstrap, dialling, authentication and identity checks.
//!
//! [`Runtime`](crate::Runtime) drives a [`Lifecycle`] with real sockets and files, and the
//! simulator drives the same code with simulated ones. This module is internal to the workspace.
//!
//! | phase | the node | ends with |
//! |---|---|---|
//! | searching (by name only) | queries the other nodes for an ID: `discovery` | [`assignment`](Lifecycle::assignment), then [`open`](Lifecycle::open) |
//! | awaiting peers | connects to its peers, and drops their messages. A new node waits for the initial members, and a forcibly recovered node for the excluded peers | [`begin`](Lifecycle::begin) |
//! | checking | steps its process, but delivers no messages until it has checked each reachable peer against that peer's stored identity | the last check, or a timeout of one second |
//! | running | maintains links to the peers that its process reports: `dialling` | [`Action::Exit`] or a stop, then [`close`](Lifecycle::close) |
//!
//! Without the third phase, a leader that was elected with a rolled-back peer could overwrite the
//! last copy of the lost entries. It waits only for the first handshakes of outbound links, and
//! only for peers that are known to have had records.
//!
//! The environment calls [`tick`](Lifecycle::tick) before every input, and drains
//! [`next_action`](Lifecycle::next_action) after it.
//!
//! # Terms
//!
//! - The *process* is the protocol that the node runs. In `duplicates`, and wherever a *run ID*
//!   identifies it, it is the operating system's process.
//! - A *link* carries messages between two nodes, over one *connection* at a time. Other
//!   connections carry the queries of `discovery`.
//! - A *token* is the sequence number of a record in a node's write-ahead log. In `discovery`, it
//!   is instead a random number that identifies a data directory.
//! - A *verdict* is the stored cause of an exit (`files`), the result of a join request
//!   (`admissions`), or that of the check for a second process (`duplicates`).

mod authentication;
mod claim;
mod clocks;
mod cluster_id;
mod conflicts;
mod connections;
mod decision;
mod dialling;
mod discovery;
mod duplicates;
mod epochs;
mod files;
mod handshake;
mod hello;
mod identity;
mod log_end;
mod secret;
mod storage_ids;
mod suspicions;
mod zero_as_none;

pub use authentication::RequestKind;
pub(crate) use authentication::encryption_required;
pub use cluster_id::Origin;
pub(crate) use cluster_id::differ;
pub(crate) use dialling::LinkView;
pub use dialling::Route;
pub use discovery::Names;
pub use files::{File, Files, MemoryFiles, Verdict, cluster_id_in, exclude_peers, fork};
pub(crate) use hello::{MessageFormat, Parcel};
pub(crate) use log_end::accept_log_end;
pub use log_end::find_log_loss;
pub use secret::{Key, Keys};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::IpAddr;
use std::num::NonZeroU64;
use std::time::Duration;

use transport::environment::{Change, Choose, ClusterIdentity, ClusterVersions, Peers, Seeded};
use transport::{NodeId, Time, Token, Warning};

use crate::Error;
use crate::bootstrap::Assignment;
use clocks::Clocks;
use connections::{Connection, Selection};
use dialling::Links;
use discovery::Discovery;
use identity::Identity;
use secret::Entropy;

/// How long a node waits for the peers that its forced recovery has excluded.
const EXCLUDED_PEERS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a restarted node waits for the first handshakes before it delivers messages.
const PEER_CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// The minimum interval between two warnings of the same kind.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The life cycle state machine for one run of a node: see the header of its module.
#[derive(Clone, Debug)]
pub struct Lifecycle {
    settings: Settings,
    random: Seeded,
    /// The source of nonces. Peers see outputs of `random`, and could predict its next ones.
    entropy: Entropy,
    /// The monotonic clock. It never goes back, and all timers use it.
    now: Time,
    /// The wall clock. It is used only to measure the clock offsets of peers.
    wall: Time,
    phase: Phase,

    /// The bootstrap by name. `None` if the node is configured with an ID.
    discovery: Option<Discovery>,
    /// `None` until [`open`](Self::open), while the node has no ID.
    identity: Option<Identity>,

    /// The peers that this node dials.
    links: Links,
    /// Every connection that is not closed: inbound, outbound, and those of queries.
    connections: BTreeMap<ConnectionId, Connection>,
    /// The number of connections so far, which is also the ID of the newest.
    connection_count: u64,
    /// Inbound connections that were closed for malformed data, another link version or a wrong
    /// secret.
    refused_count: u64,
    /// A bounded set of addresses from which a caller has proved the secret.
    proved_hosts: BTreeSet<IpAddr>,
    /// When heartbeats are next sent, to all peers at once.
    next_heartbeat: Time,
    clocks: Clocks,

    /// When each kind of warning was last issued.
    last_warned_at: BTreeMap<&'static str, Time>,
    /// The actions that the environment has yet to take. [`Action::Store`] is never queued.
    actions: VecDeque<Action>,
}

/// The part of a node's configuration that its life cycle depends on.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name of the cluster.
    pub cluster: String,
    /// See [`Config::secret`](crate::Config::secret).
    pub keys: Keys,
    /// See [`Config::message_bytes_max`](crate::Config::message_bytes_max).
    pub message_bytes_max: u32,
    /// See [`Config::allow_lost_disks`](crate::Config::allow_lost_disks).
    pub may_lose_disks: bool,
    /// The newest cluster version that the process supports.
    pub supported_version: u32,
    /// See [`Config::cluster_id`](crate::Config::cluster_id).
    pub cluster_id: Option<NonZeroU64>,
    /// See [`Config::origin`](crate::Config::origin). It is 0 if none is configured.
    pub origin: u64,
    /// See [`Config::advertise`](crate::Config::advertise).
    pub address: Option<String>,
    /// The configured addresses of peers.
    pub peers: Vec<(NodeId, String)>,
}

/// A connection, inbound or outbound. A `Lifecycle` never uses an ID twice.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ConnectionId(pub u64);

/// An instruction to the environment.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Action {
    /// Connects to a `host:port`. [`Lifecycle::connected`] or [`Lifecycle::closed`] follows.
    Dial(ConnectionId, String),
    /// Sends whole frames.
    Send(ConnectionId, Vec<u8>),
    /// Closes a connection, after its pending sends.
    Close(ConnectionId),
    /// Replaces a file in the background. [`Lifecycle::stored`] follows.
    Store(File, Vec<u8>),
    /// Requests a membership change from the process. [`Lifecycle::changed`] follows.
    Change(Change),
    /// Warns the operator.
    Warn(Warning),
    /// Reports a rejected peer, with the error that makes it exit.
    Rejected(Error),
    /// Stops the node. [`Lifecycle::close`] follows.
    Exit(Error),
}

/// The phases of the [module](self)'s table. `since` is when the phase began.
#[derive(Clone, Debug)]
enum Phase {
    Searching,
    AwaitingPeers {
        since: Time,
    },
    /// This includes the checking phase.
    Running {
        since: Time,
    },
    /// [`Action::Exit`] was issued with this error. Timers and received data are ignored.
    Exited(Error),
}

impl Settings {
    /// The defaults of [`Config`](crate::Config), without peers.
    pub fn new(cluster: impl Into<String>) -> Self {
        Self {
            cluster: cluster.into(),
            keys: Keys::default(),
            message_bytes_max: 16 << 20,
            may_lose_disks: false,
            supported_version: 0,
            cluster_id: None,
            origin: 0,
            address: None,
            peers: Vec::new(),
        }
    }
}

impl Lifecycle {
    /// Creates the life cycle of a process. `seed` must be different at each start.
    #[must_use]
    pub fn new(settings: Settings, seed: u64, now: Time) -> Self {
        Self {
            settings,
            random: Seeded::new(seed),
            entropy: Entropy::from_seed(seed),
            now,
            wall: Time::ZERO,
            phase: Phase::Searching,
            discovery: None,
            identity: None,
            links: Links::default(),
            connections: BTreeMap::new(),
            connection_count: 0,
            refused_count: 0,
            proved_hosts: BTreeSet::new(),
            next_heartbeat: now,
            clocks: Clocks::default(),
            last_warned_at: BTreeMap::new(),
            actions: VecDeque::new(),
        }
    }

    /// Begins the bootstrap by name. `log_owner` is the node whose log is in the data directory.
    ///
    /// # Errors
    ///
    /// The file `member` is damaged, or cannot be read or written.
    pub fn look_for_cluster(
        &mut self,
        names: Names,
        log_owner: Option<NodeId>,
        files: &mut dyn Files,
    ) -> Result<(), Error> {
        let token = self.random.choose(u64::MAX);
        let mut discovery = Discovery::open(names, log_owner, token, self.now, files)?;
        discovery.configure(&self.settings);
        self.discovery = Some(discovery);
        Ok(())
    }

    /// Changes the settings before [`open`](Self::open).
    pub(crate) fn configure(&mut self, change: impl FnOnce(&mut Settings)) {
        change(&mut self.settings);
        if let Some(discovery) = &mut self.discovery {
            discovery.configure(&self.settings);
        }
    }

    /// Replaces the source of nonces with secret random bytes, before the first connection.
    pub(crate) const fn set_entropy(&mut self, bytes: [u8; 32]) {
        self.entropy = Entropy(bytes);
    }

    /// Loads the identity of `node`, whose process has recovered from the records up to `newest`.
    ///
    /// # Errors
    ///
    /// The node must not start, or its files cannot be read or written.
    pub fn open(
        &mut self,
        node: NodeId,
        newest: Token,
        cluster_view: ClusterIdentity,
        files: &mut dyn Files,
    ) -> Result<(), Error> {
        if let Some(verdict) = Verdict::read(files)? {
            return Err(verdict.error(node));
        }

        let seed = self.random.choose(u64::MAX);
        let mut identity = Identity::read(node, &self.settings, seed, files)?;
        identity.observe(cluster_view);
        identity.begin_epoch(newest, files)?;

        // A joining node has not stored a cluster ID yet, so it expects the ID of the cluster that
        // admitted it.
        let admitting = self.discovery.as_ref().and_then(Discovery::cluster_id);
        identity.expect_cluster(admitting);

        if let Some(discovery) = &mut self.discovery {
            // A backup that was configured after the cluster was created is not its origin.
            let began_empty = Origin::of(identity.ids.cluster().origin) == Origin::Empty;
            discovery.set_backup(if began_empty { None } else { identity.required_backup() });
        }

        self.links.configure(&self.settings.peers);
        self.identity = Some(identity);
        self.phase = Phase::AwaitingPeers { since: self.now };
        self.share_cluster_id();
        self.reconcile_links();
        Ok(())
    }

    /// Updates the process's view of the cluster.
    pub fn observe(&mut self, cluster_view: ClusterIdentity, peers: Option<Peers>) {
        if cluster_view.members.len() > 1 {
            self.warn_if_id_unconfigured();
        }

        let Some(identity) = &mut self.identity else { return };
        if let Some(discovery) = &mut self.discovery {
            discovery.observe_cluster(&cluster_view);
        }
        identity.observe(cluster_view);

        if self.links.reported != peers {
            identity.observe_peers(peers.as_ref());
            self.links.reported = peers;
            self.share_peers();
            self.reconcile_links();
        }
    }

    /// Whether the process may start now. Call it until it returns `true`.
    ///
    /// # Errors
    ///
    /// The file `identity` cannot be written.
    pub fn begin(&mut self, files: &mut dyn Files) -> Result<bool, Error> {
        if !matches!(self.phase, Phase::AwaitingPeers { .. }) || !self.awaited().is_empty() {
            return Ok(false);
        }

        if let Some(identity) = &mut self.identity {
            identity.begin_process(files)?;
        }
        self.phase = Phase::Running { since: self.now };
        Ok(true)
    }

    /// Stores the origin of a new log, and reports it to the peers. Call it after the first step at
    /// whose end the process has a log, before any effect of that step is executed.
    ///
    /// A later [`observe`](Self::observe) may find the first entry compacted, and a follower that
    /// starts from a snapshot never sees that entry.
    ///
    /// # Errors
    ///
    /// The file `identity` cannot be written.
    pub fn begin_log(
        &mut self,
        cluster_view: ClusterIdentity,
        files: &mut dyn Files,
    ) -> Result<(), Error> {
        let Some(identity) = &mut self.identity else { return Ok(()) };
        if identity.has_log() {
            return Ok(());
        }

        // A log without a durable origin could link to the log of another backup after a crash.
        identity.begin_log(cluster_view);
        identity.ids.store_changes(files)?;
        self.share_cluster_id();

        // Any connection can become the route to its peer before the next heartbeat.
        self.send_heartbeats(Selection::All);
        Ok(())
    }

    /// Records that every record up to `newest` is durable.
    pub const fn durable(&mut self, newest: Token) {
        if let Some(identity) = &mut self.identity {
            identity.ids.own.newest = newest.0;
        }
    }

    /// Stores higher cluster versions, and closes the links of peers that do not support the one
    /// in force.
    ///
    /// # Errors
    ///
    /// This build does not support them, or the file `identity` cannot be written.
    pub fn raise(&mut self, versions: ClusterVersions, files: &mut dyn Files) -> Result<(), Error> {
        let Some(identity) = &mut self.identity else { return Ok(()) };
        identity.ids.raise(versions, files)?;
        identity.ids.check_version(self.settings.supported_version)?;

        let needed = identity.ids.versions.active;
        self.close_incompatible(needed);
        self.share_cluster_id();
        Ok(())
    }

    /// Persists the state that the next start needs: the newest tokens of this node and its peers,
    /// and the cause of an exit that a restart must not undo.
    pub fn close(&mut self, files: &mut dyn Files) {
        let Some(identity) = &mut self.identity else { return };

        // Write errors are ignored. The next start then has to learn the cause from a peer again.
        if let Phase::Exited(error) = &self.phase {
            if let Error::Removed { peer, .. } = error {
                identity.ids.mark_removed(*peer);
            }
            if let Some(verdict) = identity.verdict(error, self.links.reported.as_ref()) {
                let _ = verdict.store(files);
            }
        }

        // Record where the log ends, so that the next start notices if it was shortened. A
        // directory that was emptied must not get its identity back for this.
        if matches!(files.read(File::Identity), Ok(Some(_))) {
            let newest = Token(identity.ids.own.newest);
            identity.ids.end_epoch(self.random.choose(u64::MAX), newest);
        }
        let _ = identity.ids.store_changes(files);
    }

    /// Sets the monotonic and the wall clock, and runs the timers that are due.
    pub fn tick(&mut self, now: Time, wall: Time) {
        self.advance_clock(now);
        self.wall = wall;
        if matches!(self.phase, Phase::Exited(_)) {
            return;
        }

        self.expire_connections();
        self.dial_due_links();
        self.send_due_heartbeats();
        self.advance_discovery();
    }

    /// Sets the monotonic clock without running a timer.
    pub(crate) fn advance_clock(&mut self, now: Time) {
        self.now = self.now.max(now);
    }

    /// The time at which the next [`tick`](Self::tick) is due.
    #[must_use]
    pub fn deadline(&self) -> Option<Time> {
        let phase_timeout = match self.phase {
            Phase::Exited(_) => return None,
            Phase::Searching => None,
            Phase::AwaitingPeers { since } => Some(since + EXCLUDED_PEERS_TIMEOUT),
            Phase::Running { since } => Some(since + PEER_CHECK_TIMEOUT),
        };
        // A phase can outlast its timeout, which is then no longer a deadline.
        let phase_timeout = phase_timeout.filter(|timeout| *timeout > self.now);

        let loss = self.identity.as_ref().and_then(|identity| identity.unconfirmed_loss(self.now));
        let deadlines = [
            phase_timeout,
            self.connection_deadline(),
            self.links.deadline(),
            self.identity.as_ref().and_then(|identity| identity.ids.deadline()),
            self.discovery.as_ref().and_then(Discovery::deadline),
            loss.map(|report| report.until),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Returns the next action for the environment to execute.
    pub fn next_action(&mut self) -> Option<Action> {
        if let Some(action) = self.actions.pop_front() {
            return Some(action);
        }
        if matches!(self.phase, Phase::Exited(_)) {
            return None;
        }

        // Encode the file as late as possible, so that a queued background write cannot overwrite a
        // newer blocking write.
        if let Some(identity) = &mut self.identity
            && let Some(bytes) = identity.ids.begin_store(self.now)
        {
            return Some(Action::Store(File::Identity, bytes));
        }
        let bytes = self.discovery.as_mut()?.begin_store(self.now)?;
        Some(Action::Store(File::Member, bytes))
    }

    /// Handles the result of an [`Action::Store`]. A failed write is retried later.
    pub fn stored(&mut self, file: File, result: io::Result<()>) {
        let has_node_id = self.identity.is_some();
        if has_node_id && let Err(error) = &result {
            let text = format!(
                "the file `{}` cannot be written: {error}. Until it can, no node can join, and the rollback of a peer may go unnoticed",
                file.name()
            );
            self.warn(Warning::new("write-failed", text));
        }

        match file {
            File::Identity => {
                let Some(identity) = &mut self.identity else { return };
                let was_storing_id = identity.ids.reported_cluster().is_storing;
                identity.ids.end_store(result.is_ok());

                // Propagate a new cluster ID immediately, because this node may be lost or removed.
                if was_storing_id && result.is_ok() {
                    self.next_heartbeat = self.now;
                }
                self.share_cluster_id();
            }
            File::Member => {
                let Some(discovery) = &mut self.discovery else { return };
                discovery.end_store(result.is_ok(), self.now);

                // A full disk must not stop a member, but it prevents an empty node from starting.
                if !has_node_id && let Err(error) = result {
                    self.exit(file.write_error(error));
                }
            }
            // It is never written in the background.
            File::Verdict => {}
        }
    }

    /// Whether messages may be passed to the process, or have to wait.
    #[must_use]
    pub fn takes_messages(&self) -> bool {
        let (Phase::Running { since }, Some(identity)) = (&self.phase, &self.identity) else {
            return false;
        };

        // A new node that may have lost its disk must neither vote nor win an election, and without
        // messages it cannot.
        if !identity.has_log() && identity.unconfirmed_loss(self.now).is_some() {
            return false;
        }

        // The checking phase: a peer that had records may have been rolled back, which its first
        // handshake would show.
        let has_known_records = |peer| identity.ids.mark(peer).token > 0;
        self.now >= *since + PEER_CHECK_TIMEOUT || !self.links.opening().any(has_known_records)
    }

    /// The nodes that this one must reach before its process starts.
    #[must_use]
    pub fn awaited(&self) -> Vec<NodeId> {
        let (Phase::AwaitingPeers { since }, Some(identity)) = (&self.phase, &self.identity) else {
            return Vec::new();
        };

        // A new node waits for all initial members, or it could create a second cluster. In a
        // bootstrap by name, they have already responded, and one may have failed since.
        let mut awaited = if self.discovery.is_some() { Vec::new() } else { identity.unreached() };
        if awaited.is_empty() {
            awaited.extend(identity.unconfirmed_loss(self.now).map(|report| report.caller));
        }

        // An excluded peer may have been recovered too. If this node must exit for that, it has to
        // learn it before it serves clients.
        if self.now < *since + EXCLUDED_PEERS_TIMEOUT {
            awaited.extend(self.links.opening().filter(|peer| identity.ids.is_excluded(*peer)));

            // This node may have no address for a peer that joined late, so wait for that peer to
            // dial.
            let unaddressed =
                identity.ids.newly_excluded().filter(|peer| !self.links.contains(*peer));
            awaited.extend(unaddressed);
        }
        awaited
    }

    /// Whether the process skips the [founding handshake](transport::founding), because it has a
    /// member list, and so starts only once [`awaited`](Self::awaited) is empty.
    ///
    /// The members that it has reached by then store its storage ID, and reject a new one. Unlike the
    /// handshake, this admits an initial member that has crashed before its first record, also into
    /// a cluster that was restored from a backup.
    #[must_use]
    pub fn vouches_for_log(&self) -> bool {
        self.identity.as_ref().is_some_and(Identity::is_empty_initial_member)
    }

    /// The durable ID of the cluster.
    #[must_use]
    pub fn cluster_id(&self) -> Option<NonZeroU64> {
        self.identity.as_ref()?.ids.reported_cluster().id.random
    }

    /// The encoded [`Origin`] of the cluster, which is 0 if it is unknown.
    #[must_use]
    pub fn origin(&self) -> u64 {
        let origin = self.identity.as_ref().and_then(|identity| identity.ids.cluster().origin);
        zero_as_none::encode(origin)
    }

    /// The ID and the initial membership that the bootstrap by name has found and stored.
    #[must_use]
    pub fn assignment(&self) -> Option<Assignment> {
        self.discovery.as_ref()?.assignment()
    }

    /// Whether the node was configured with an ID, is an initial member, or has completed its join.
    #[must_use]
    pub fn has_joined(&self) -> bool {
        self.discovery.as_ref().is_none_or(Discovery::has_joined)
    }

    /// Sets whether messages are queued behind slow work. Heartbeats are then too old to measure
    /// clock offsets.
    pub(crate) const fn set_backlog(&mut self, has_backlog: bool) {
        self.clocks.has_backlog = has_backlog;
    }

    /// Warns once a minute while the cluster has an ID, and the configuration lacks it.
    fn warn_if_id_unconfigured(&mut self) {
        const ID_UNSTATED: &str = "cluster-id-unstated";
        if self.settings.cluster_id.is_some() || !self.is_warning_due(ID_UNSTATED) {
            return;
        }

        if let Some(id) = self.cluster_id() {
            let text = format!(
                "the initial members would found a second cluster if they lost their disks. \
                 State the cluster ID {id:016x}"
            );
            self.warn(Warning::new(ID_UNSTATED, text));
        }
    }

    /// Issues a warning, rate-limited for each kind.
    pub(crate) fn warn(&mut self, warning: Warning) {
        if self.is_warning_due(warning.kind) {
            self.last_warned_at.insert(warning.kind, self.now);
            self.actions.push_back(Action::Warn(warning));
        }
    }

    fn is_warning_due(&self, kind: &str) -> bool {
        self.last_warned_at.get(kind).is_none_or(|last| self.now >= *last + WARNING_INTERVAL)
    }

    /// Ends the rate limit of a warning whose cause is over, so that a new one is reported at once.
    pub(crate) fn rearm_warning(&mut self, kind: &str) {
        self.last_warned_at.remove(kind);
    }

    /// Stops the node. Only the first error counts.
    fn exit(&mut self, error: Error) {
        if !matches!(self.phase, Phase::Exited(_)) {
            self.phase = Phase::Exited(error.clone());
            self.actions.push_back(Action::Exit(error));
        }
    }
}

#[cfg(test)]
mod tests;
