//! Cluster management: what an environment with real disks and sockets needs from a process, to
//! upgrade a cluster, to keep it apart from others and to admit nodes.

use alloc::string::String;
use core::fmt;

use super::{Change, ClusterIdentity, ClusterVersions, Peers};
use crate::{NodeId, Process};

/// A process that manages a cluster: its versions, its identity and its members.
///
/// Most processes need none of this. One that does implements this trait, and sets
/// [`Process::MANAGEMENT`] to `Some(Management::new())`, through which environments reach it. No
/// item has a default, so a wrapper cannot forget one. A wrapper that adds nothing uses
/// [`forward_process!`](crate::forward_process) instead.
///
/// ```
/// use transport::environment::{
///     Change, ClusterIdentity, ClusterVersions, Managed, Management, Peers,
/// };
/// use transport::{Context, Input, NodeId, Process, Time};
///
/// /// A node of a cluster with fixed members.
/// struct Node {
///     members: Vec<NodeId>,
/// }
///
/// impl Process for Node {
///     const MANAGEMENT: Option<Management<Self>> = Some(Management::new());
/// #   type Message = (); type Request = (); type Event = (); type Record = ();
/// #   fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #   fn deadline(&self) -> Option<Time> { None }
///     // The other items are as usual.
/// }
///
/// impl Managed for Node {
///     const CLUSTER_VERSION: u32 = 0;
///
///     fn cluster_versions(&self) -> ClusterVersions {
///         ClusterVersions::default()
///     }
///
///     fn cluster_identity(&self) -> Option<ClusterIdentity> {
///         Some(ClusterIdentity {
///             members: self.members.clone(),
///             initial_members: self.members.clone(),
///             configured_members: self.members.clone(),
///             has_log: true,
///             was_member: true,
///             ..ClusterIdentity::default()
///         })
///     }
///
///     fn peers(&self) -> Option<Peers> {
///         None
///     }
///
///     fn change_request(&self, _: &Change) -> Option<()> {
///         None
///     }
///
///     fn change_outcome(_: &()) -> Option<Result<NodeId, String>> {
///         None
///     }
/// }
///
/// let node = Node { members: vec![NodeId(1), NodeId(2)] };
/// assert_eq!(Management::cluster_identity(&node).unwrap().members, node.members);
/// ```
pub trait Managed: Process {
    /// The highest cluster version that this build supports, or 0 if the process has no versions.
    /// See [`ClusterVersions`].
    const CLUSTER_VERSION: u32;

    /// The cluster versions that this node has advertised and activated.
    ///
    /// The environment calls this after every step, before it executes the effects of that step.
    fn cluster_versions(&self) -> ClusterVersions;

    /// The cluster identity and membership known to this node. With `None`, the node is exempt from
    /// the comparison with its peers.
    ///
    /// The environment calls this between steps, a few times per second. Until
    /// [`has_log`](ClusterIdentity::has_log) is set, it calls this after every step, so that it
    /// sees the initial members before they can be compacted.
    fn cluster_identity(&self) -> Option<ClusterIdentity>;

    /// The members and their addresses, which an environment with a real network connects to.
    ///
    /// The environment calls this together with [`cluster_identity`](Self::cluster_identity). With
    /// `None`, the application decides which peers to connect to.
    fn peers(&self) -> Option<Peers>;

    /// The request that commits a membership change, for an environment that admits new nodes.
    /// Returns `None` if the process does not support membership changes.
    ///
    /// The environment steps the request at the leader, and makes no other until
    /// [`change_outcome`](Self::change_outcome) has recognized its final event. So one fixed
    /// request ID suffices.
    fn change_request(&self, change: &Change) -> Option<Self::Request>;

    /// The outcome in the final event of a [`change_request`](Self::change_request), or `None` for
    /// any other event. The environment does not deliver that event to the client.
    ///
    /// On success, the outcome is the new node ID for [`Change::Reserve`], and an arbitrary ID for
    /// other changes. On failure, it is the reason why the change is not known to be committed.
    fn change_outcome(event: &Self::Event) -> Option<Result<NodeId, String>>;
}

/// The implementation of [`Managed`] as a value, for [`Process::MANAGEMENT`].
///
/// Environments call its functions with any process. For one that manages no cluster, they return
/// version 0 or `None`. The value is a constant, so they compile to direct calls.
///
/// ```
/// use transport::Process;
/// use transport::environment::Management;
///
/// fn is_new<P: Process>(process: &P) -> bool {
///     Management::cluster_identity(process).is_some_and(|identity| !identity.has_log)
/// }
/// ```
pub struct Management<P: Process> {
    // The fields are public only for `forward_management!`.
    #[doc(hidden)]
    pub cluster_version: u32,
    #[doc(hidden)]
    pub cluster_versions: fn(&P) -> ClusterVersions,
    #[doc(hidden)]
    pub cluster_identity: fn(&P) -> Option<ClusterIdentity>,
    #[doc(hidden)]
    pub peers: fn(&P) -> Option<Peers>,
    #[doc(hidden)]
    pub change_request: fn(&P, &Change) -> Option<P::Request>,
    #[doc(hidden)]
    pub change_outcome: fn(&P::Event) -> Option<ChangeOutcome>,
}

type ChangeOutcome = Result<NodeId, String>;

impl<P: Managed> Management<P> {
    /// Refers to the process's own implementation of [`Managed`].
    #[must_use]
    #[expect(clippy::new_without_default, reason = "it is only of use in a constant")]
    pub const fn new() -> Self {
        Self {
            cluster_version: P::CLUSTER_VERSION,
            cluster_versions: P::cluster_versions,
            cluster_identity: P::cluster_identity,
            peers: P::peers,
            change_request: P::change_request,
            change_outcome: P::change_outcome,
        }
    }
}

impl<P: Process> Management<P> {
    /// [`Managed::CLUSTER_VERSION`] of any process.
    pub const CLUSTER_VERSION: u32 = match P::MANAGEMENT {
        Some(management) => management.cluster_version,
        None => 0,
    };

    /// [`Managed::cluster_versions`] of any process.
    #[inline]
    pub fn cluster_versions(process: &P) -> ClusterVersions {
        match P::MANAGEMENT {
            Some(management) => (management.cluster_versions)(process),
            None => ClusterVersions::default(),
        }
    }

    /// [`Managed::cluster_identity`] of any process.
    #[inline]
    pub fn cluster_identity(process: &P) -> Option<ClusterIdentity> {
        (P::MANAGEMENT?.cluster_identity)(process)
    }

    /// [`Managed::peers`] of any process.
    #[inline]
    pub fn peers(process: &P) -> Option<Peers> {
        (P::MANAGEMENT?.peers)(process)
    }

    /// [`Managed::change_request`] of any process.
    #[inline]
    pub fn change_request(process: &P, change: &Change) -> Option<P::Request> {
        (P::MANAGEMENT?.change_request)(process, change)
    }

    /// [`Managed::change_outcome`] of any process.
    #[inline]
    pub fn change_outcome(event: &P::Event) -> Option<Result<NodeId, String>> {
        (P::MANAGEMENT?.change_outcome)(event)
    }
}

impl<P: Process> fmt::Debug for Management<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Management")
            .field("cluster_version", &self.cluster_version)
            .finish_non_exhaustive()
    }
}
