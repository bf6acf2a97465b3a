//! Node configuration: quorums, timeouts and limits.

use alloc::sync::Arc;
use core::time::Duration;

use quorum::QuorumSystem;
use transport::founding::Membership;
use transport::{LimitError, Limits, NodeId};

/// Upper bound on the overhead of a message or record: two ballots, tags and a length.
const OVERHEAD_BYTES: usize = 64;

const VALUE_BYTES_MAX: usize = (1 << 20) - OVERHEAD_BYTES;

/// The validated configuration of one node.
///
/// [`Config::new`] sets the defaults below. Each setting has a builder method of the same name.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `resend_interval` | 50 ms | A round trip plus an fsync takes longer. |
/// | `backoff` | 10 ms to 1 s | Raise both if many nodes propose at once over a slow network. |
/// | `poll_interval` | 1 s | To reduce idle traffic, or to let lagging nodes learn the decision sooner. |
/// | `request_timeout` | 10 s | Requests should time out sooner, or large values need longer on slow links. |
/// | `requests_max` | 1,024 | To limit the memory of pending requests. |
/// | `value_bytes_max` | 1 MiB, less overhead | Values are larger. [`fit`](transport::Process::fit) lowers it to the limit of the environment. |
/// | `records_max` | 64 | To trade the size of the log against the frequency of checkpoints. |
/// | `replaces_lost_disk` | off | This node has lost its stable storage. |
///
/// ```
/// use core::time::Duration;
/// use paxos_core::Config;
/// use paxos_core::quorum::QuorumSystem;
/// use paxos_core::transport::NodeId;
/// let quorums = QuorumSystem::majority([1, 2, 3].map(NodeId)).unwrap();
/// let config = Config::new(NodeId(1), quorums.clone())
///     .unwrap()
///     .backoff(Duration::from_millis(5), Duration::from_millis(80))
///     .unwrap();
/// assert_eq!(config.id(), NodeId(1));
/// assert!(Config::new(NodeId(4), quorums).is_err());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config {
    id: NodeId,
    quorums: QuorumSystem<NodeId>,
    /// `quorums` in the form that the log stores. Clones and records share it.
    pub(crate) membership: Arc<Membership>,
    pub(crate) resend_interval_ns: u64,
    pub(crate) backoff_min_ns: u64,
    pub(crate) backoff_max_ns: u64,
    pub(crate) poll_interval_ns: u64,
    pub(crate) request_timeout_ns: u64,
    pub(crate) requests_max: usize,
    pub(crate) value_bytes_max: usize,
    pub(crate) records_max: usize,
    pub(crate) replaces_lost_disk: bool,
}

/// An invalid [`Config`].
///
/// ```
/// use paxos_core::quorum::QuorumSystem;
/// use paxos_core::transport::NodeId;
/// use paxos_core::{Config, ConfigError};
/// let quorums = QuorumSystem::majority([1, 2, 3].map(NodeId)).unwrap();
/// let error = Config::new(NodeId(4), quorums).unwrap_err();
/// assert_eq!(error, ConfigError::NotAMember { id: NodeId(4) });
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node is not among the members of the quorum system.
    #[error("node {id} is not among the members")]
    NotAMember {
        /// The node.
        id: NodeId,
    },
    /// A limit is zero.
    #[error("{field} must be at least 1")]
    ZeroLimit {
        /// The name of the setting.
        field: &'static str,
    },
    /// The minimum backoff exceeds the maximum.
    #[error(
        "the minimum backoff ({:?}) exceeds the maximum ({:?})",
        Duration::from_nanos(*min_ns),
        Duration::from_nanos(*max_ns)
    )]
    Backoff {
        /// The minimum.
        min_ns: u64,
        /// The maximum.
        max_ns: u64,
    },
}

impl Config {
    /// Creates a configuration with the defaults above. `quorums` is the same on all members, and
    /// never changes.
    ///
    /// # Errors
    ///
    /// `id` is not a member of `quorums`.
    pub fn new(id: NodeId, quorums: QuorumSystem<NodeId>) -> Result<Self, ConfigError> {
        if !quorums.contains(&id) {
            return Err(ConfigError::NotAMember { id });
        }

        let membership = Membership::new(quorums.members().copied(), quorums.fingerprint());
        Ok(Self {
            id,
            quorums,
            membership: Arc::new(membership),
            resend_interval_ns: 50_000_000,
            backoff_min_ns: 10_000_000,
            backoff_max_ns: 1_000_000_000,
            poll_interval_ns: 1_000_000_000,
            request_timeout_ns: 10_000_000_000,
            requests_max: 1_024,
            value_bytes_max: VALUE_BYTES_MAX,
            records_max: 64,
            replaces_lost_disk: false,
        })
    }

    /// Sets the initial retransmission timeout. It doubles with each retransmission, up to the
    /// maximum backoff.
    ///
    /// # Errors
    ///
    /// The interval is zero.
    pub fn resend_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.resend_interval_ns = positive(nanos(interval), "resend_interval")?;
        Ok(self)
    }

    /// Sets the randomized exponential backoff of a preempted proposer.
    ///
    /// The proposer waits for `min` plus a random time within a window. The window starts at `min`
    /// and doubles with each failure, up to `max`.
    ///
    /// # Errors
    ///
    /// `min` is zero, or above `max`.
    pub fn backoff(mut self, min: Duration, max: Duration) -> Result<Self, ConfigError> {
        let min_ns = positive(nanos(min), "backoff")?;
        let max_ns = nanos(max);
        if min_ns > max_ns {
            return Err(ConfigError::Backoff { min_ns, max_ns });
        }

        self.backoff_min_ns = min_ns;
        self.backoff_max_ns = max_ns;
        Ok(self)
    }

    /// Sets how long an idle node waits before it polls a peer for the decision, or completes a
    /// proposal that it has accepted. Each wait is a random time of one to two intervals.
    ///
    /// In [`Groups`](transport::groups::Groups), many idle instances poll less often: together about
    /// as often as 64 would.
    ///
    /// # Errors
    ///
    /// The interval is zero.
    pub fn poll_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.poll_interval_ns = positive(nanos(interval), "poll_interval")?;
        Ok(self)
    }

    /// Sets the timeout of client requests.
    #[must_use]
    pub fn request_timeout(mut self, timeout: Duration) -> Self {
        self.request_timeout_ns = nanos(timeout);
        self
    }

    /// Sets the maximum number of pending requests. Further requests are rejected as overload.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn requests_max(mut self, requests_max: usize) -> Result<Self, ConfigError> {
        self.requests_max = positive(requests_max, "requests_max")?;
        Ok(self)
    }

    /// Sets the maximum size of a value that this node proposes, by
    /// [`Value::weight_bytes`](crate::Value).
    #[must_use]
    pub const fn value_bytes_max(mut self, bytes_max: usize) -> Self {
        self.value_bytes_max = bytes_max;
        self
    }

    /// The maximum size of a message in bytes of `transport::codec::Bincode`, assuming that
    /// [`Value::weight_bytes`](crate::Value) does not underestimate.
    ///
    /// The codec's frame limit must be at least this. An oversized message is never delivered, so
    /// an acceptor that holds an oversized value could never send a promise again.
    ///
    /// ```
    /// use paxos_core::Config;
    /// use paxos_core::quorum::QuorumSystem;
    /// use paxos_core::transport::NodeId;
    /// let config = Config::new(NodeId(1), QuorumSystem::majority([NodeId(1)]).unwrap()).unwrap();
    /// assert_eq!(config.frame_bytes_max(), 1 << 20);
    /// ```
    #[must_use]
    pub const fn frame_bytes_max(&self) -> usize {
        self.value_bytes_max.saturating_add(OVERHEAD_BYTES)
    }

    /// The maximum size of a record, in the same encoding.
    #[must_use]
    pub fn record_bytes_max(&self) -> usize {
        // A record of the members has a fingerprint, tags and at most five bytes for each ID.
        self.frame_bytes_max().max(16 + 5 * self.quorums.size())
    }

    /// Sets the maximum number of promises and acceptances between two checkpoints.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn records_max(mut self, records_max: usize) -> Result<Self, ConfigError> {
        self.records_max = positive(records_max, "records_max")?;
        Ok(self)
    }

    /// Declares that an empty log means lost storage. Without this setting, a node whose log is empty
    /// stays out of a cluster that exists.
    ///
    /// With this setting, a node without records does not participate until every other member has
    /// sent its acceptor state. Until then it rejects requests with
    /// [`Refusal::Rejoining`](crate::Refusal::Rejoining). A node with records rejoins only if it
    /// has detected a loss itself, so the setting can stay on. Do not set it at the first start of a
    /// cluster, which then never begins.
    ///
    /// ```
    /// use paxos_core::quorum::QuorumSystem;
    /// use paxos_core::transport::cluster::Cluster;
    /// use paxos_core::transport::{NodeId, RequestId};
    /// use paxos_core::{Config, Event, Paxos, Phase, Refusal, Request};
    /// let [one, two, three] = [1, 2, 3].map(NodeId);
    /// let quorums = QuorumSystem::majority([one, two, three]).unwrap();
    /// // Node 3 has a new disk.
    /// let config = |id| Config::new(id, quorums.clone()).unwrap().replaces_lost_disk(id == three);
    /// let mut cluster = Cluster::<Paxos<u64>>::new([one, two, three], config).start()?;
    ///
    /// let request = Request::Propose { id: RequestId(1), value: 42 };
    /// cluster.request(three, request.clone())?;
    /// let refusal = Refusal::Rejoining;
    /// assert_eq!(cluster.events(three), [Event::Refused { request, refusal }]);
    /// cluster.settle()?;
    /// assert_eq!(cluster.process(three).map(Paxos::phase), Some(Phase::Quiet));
    /// # Ok::<(), paxos_core::transport::cluster::ClusterError>(())
    /// ```
    #[must_use]
    pub const fn replaces_lost_disk(mut self, is_lost: bool) -> Self {
        self.replaces_lost_disk = is_lost;
        self
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The members and their quorums. Phase 1 needs a read quorum, and phase 2 a write quorum.
    #[must_use]
    pub const fn quorums(&self) -> &QuorumSystem<NodeId> {
        &self.quorums
    }

    /// Lowers the value size limit to fit the environment's limits.
    pub(crate) fn fit<R>(&mut self, limits: &Limits<R>) -> Result<(), LimitError> {
        let bytes_max = limits.bytes_max();
        let value_limit = bytes_max.saturating_sub(OVERHEAD_BYTES);

        // A default limit is lowered silently, but a conflict between two explicit limits is a
        // configuration error.
        let are_both_explicit = limits.is_chosen() && self.value_bytes_max != VALUE_BYTES_MAX;
        if value_limit == 0 || are_both_explicit && self.value_bytes_max > value_limit {
            let bytes = self.frame_bytes_max();
            return Err(LimitError { limit: "value_bytes_max", bytes, bytes_max });
        }

        self.value_bytes_max = self.value_bytes_max.min(value_limit);
        Ok(())
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

fn positive<N: Default + PartialEq>(value: N, field: &'static str) -> Result<N, ConfigError> {
    if value == N::default() {
        return Err(ConfigError::ZeroLimit { field });
    }
    Ok(value)
}
