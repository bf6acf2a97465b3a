//! Methods under the names of earlier releases. Each forwards to its current name.

use alloc::vec::Vec;

use crate::cluster::{Cluster, ClusterError, Monitor};
use crate::{NodeId, Recover};

impl<P: Recover<Record: Clone>, M: Monitor<P>> Cluster<P, M> {
    #[doc(hidden)]
    pub fn hear(
        &mut self,
        node: NodeId,
        from: NodeId,
        message: P::Message,
    ) -> Result<Vec<P::Message>, ClusterError> {
        self.inject(node, from, message)
    }
}
