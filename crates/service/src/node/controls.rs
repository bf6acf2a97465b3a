//! The methods of `Node` that control the leadership and the cluster version.

use transport::NodeId;

use crate::server::Operation;
use crate::{Error, Node, Replicated};

impl<S: Replicated> Node<S> {
    /// Makes the voter `id` the leader, and returns when this node follows it. Writes pause for
    /// about one round trip. If `id` has much of its log still to apply, as after a restart, the call
    /// first waits for that, up to the timeout.
    ///
    /// # Errors
    ///
    /// [`Reason::Invalid`](crate::Reason::Invalid) if `id` is not a running voter. The call can be
    /// repeated after any error.
    pub async fn transfer_leadership(&self, id: u32) -> Result<(), Error> {
        self.handle.submit(Operation::Transfer(NodeId(id))).await.map(drop)
    }

    /// Activates the cluster version and the entry version of this node's build, in a cluster that
    /// is configured for [manual upgrades](crate::Config::raise_version_on_request). Afterwards no
    /// node can be rolled back.
    ///
    /// # Errors
    ///
    /// [`Reason::Invalid`](crate::Reason::Invalid) names the members that are down or run an older
    /// build. The call can be repeated after any error.
    pub async fn raise_version(&self) -> Result<(), Error> {
        self.handle.submit(Operation::RaiseVersion).await.map(drop)
    }

    /// Blocking form of [`transfer_leadership`](Self::transfer_leadership).
    pub fn transfer_leadership_blocking(&self, id: u32) -> Result<(), Error> {
        self.handle.block_on(self.transfer_leadership(id))
    }

    /// Blocking form of [`raise_version`](Self::raise_version).
    pub fn raise_version_blocking(&self) -> Result<(), Error> {
        self.handle.block_on(self.raise_version())
    }
}
