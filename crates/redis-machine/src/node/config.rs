//! The configuration of a node.

use std::time::Duration;

use redis_commands::internal::{Layout, MemoryOptions};
use transport::NodeId;

use crate::{Endpoint, Eviction};

/// The configuration of a node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NodeConfig(
    pub(super) replica::Config<()>,
    pub(super) MemoryOptions,
    pub(super) Options,
    pub(crate) Naming,
);

/// Host names for the members of a cluster: see [`NodeConfig::naming`].
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct Naming {
    /// Addresses that replace those in `ServerConfig::members`. A name is resolved at each dial,
    /// and the peer's certificate is verified for it.
    pub endpoints: Vec<Endpoint>,
    /// Whether host names are advertised to clients. Otherwise their IP addresses are.
    pub shows_names: bool,
    /// Whether the addresses in the log are ignored, because the program passes every member to
    /// `Server::introduce`.
    pub ignores_log: bool,
}

/// Options for simulations, and for programs that use a node without the server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Options {
    pub(super) reports_messages: bool,
    pub(super) layout: Layout,
    pub(super) comparison_interval: Option<Duration>,
}

impl Options {
    const DEFAULT: Self = Self {
        reports_messages: false,
        layout: Layout::STANDARD,
        comparison_interval: Some(Duration::from_secs(60)),
    };
}

impl Default for Options {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl NodeConfig {
    /// Creates a configuration with the defaults: a request timeout of 4 s, at most 65,536 open
    /// requests, and a snapshot after 65,536 entries or 16 MiB of log.
    #[must_use]
    pub const fn new(raft: raft_core::Config) -> Self {
        Self(
            replica::Config::new(raft, ()),
            MemoryOptions { bytes_max: None, default_bytes_max: 0, eviction: Eviction::None },
            Options::DEFAULT,
            Naming { endpoints: Vec::new(), shows_names: false, ignores_log: false },
        )
    }

    /// Returns the ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.0.raft().id()
    }

    /// Sets the request timeout, after which a request is rejected or its outcome reported as
    /// unknown.
    #[must_use]
    pub fn request_timeout(self, timeout: Duration) -> Self {
        Self(self.0.request_timeout(timeout), self.1, self.2, self.3)
    }

    /// Sets the number of log entries, and of their bytes, that triggers a snapshot.
    #[must_use]
    pub fn snapshots(self, entries: u64, bytes: usize) -> Self {
        Self(self.0.snapshots(entries, bytes), self.1, self.2, self.3)
    }

    /// Sets the maximum number of open requests.
    #[must_use]
    pub fn requests_max(self, requests_max: usize) -> Self {
        Self(self.0.requests_max(requests_max), self.1, self.2, self.3)
    }

    /// Sets [`replica::Config::window_bytes`]: how much is in flight before further requests wait.
    #[must_use]
    pub fn window_bytes(self, bytes: usize) -> Self {
        Self(self.0.window_bytes(bytes), self.1, self.2, self.3)
    }

    #[cfg(feature = "server")]
    pub(crate) const fn memory(&self) -> MemoryOptions {
        self.1
    }

    /// Sets the limit on [`Machine::weight_bytes`](crate::Machine::weight_bytes), beyond which keys
    /// are evicted or commands that could need more memory are rejected. It applies while this node
    /// leads, until `CONFIG SET maxmemory` gives the cluster a limit. Zero means no limit.
    #[must_use]
    pub fn memory_max(self, bytes: usize) -> Self {
        Self(self.0, MemoryOptions { bytes_max: Some(bytes), ..self.1 }, self.2, self.3)
    }

    /// Sets the limit that applies without [`memory_max`](Self::memory_max), unless the cluster was
    /// founded before cluster version 9. Derive it from the memory that the process may use: a
    /// sans-IO node cannot, so by default it has no limit.
    #[must_use]
    pub fn default_memory_max(self, bytes: usize) -> Self {
        Self(self.0, MemoryOptions { default_bytes_max: bytes, ..self.1 }, self.2, self.3)
    }

    /// Sets the eviction policy; by default nothing is evicted. `CONFIG SET maxmemory-policy`
    /// overrides it.
    ///
    /// ```
    /// use redis_machine::{Eviction, NodeConfig};
    /// use transport::NodeId;
    /// let raft = raft_core::Config::new(NodeId(1), [NodeId(1)])?;
    /// let cache = NodeConfig::new(raft).memory_max(1 << 30).eviction(Eviction::AllLru);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn eviction(self, eviction: Eviction) -> Self {
        Self(self.0, MemoryOptions { eviction, ..self.1 }, self.2, self.3)
    }

    /// Sets the host names under which the node's server dials and advertises the members. By
    /// default it uses their IP addresses. A node without a server ignores this setting.
    ///
    /// ```
    /// use redis_machine::{Endpoint, Naming, NodeConfig};
    /// use transport::NodeId;
    /// let mut naming = Naming::default();
    /// naming.endpoints.extend(Endpoint::parse(NodeId(1), "store-1:6379@7379"));
    /// naming.shows_names = true;
    /// let raft = raft_core::Config::new(NodeId(1), [NodeId(1)])?;
    /// let config = NodeConfig::new(raft).naming(naming);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn naming(mut self, naming: Naming) -> Self {
        self.3 = naming;
        self
    }

    /// Makes the node report every published message as
    /// [`Event::Published`](crate::Event::Published). The server does so while it has subscribers.
    #[must_use]
    pub const fn report_messages(mut self) -> Self {
        self.2.reports_messages = true;
        self
    }

    /// Sets the interval between [comparisons of the replicas](crate::docs::divergence) while this
    /// node leads: 60 s by default, a year at most, and longer for a large state. With zero, they
    /// are compared only on [request](crate::Request::comparison).
    #[must_use]
    pub fn comparison_interval(mut self, interval: Duration) -> Self {
        let year = Duration::from_secs(365 * 86_400);
        self.2.comparison_interval = (!interval.is_zero()).then(|| interval.min(year));
        self
    }

    /// For snapshot tests: ends each command after `command_bytes` instead of 64 KiB, splits large
    /// ones into pieces of `piece_bytes` instead of 4 MiB, and selects the first key by `order`.
    #[must_use]
    pub fn snapshot_layout(
        mut self,
        command_bytes: usize,
        piece_bytes: usize,
        order: usize,
    ) -> Self {
        let (command_bytes, piece_bytes) = (command_bytes.max(1), piece_bytes.max(1));
        self.2.layout = Layout { command_bytes, piece_bytes, first_bucket: order };
        self
    }
}
