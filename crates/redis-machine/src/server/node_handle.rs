//! `NodeHandle`: the interface through which connections access their node, so that they can also
//! run without a runtime.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use runtime::{Refused, Runtime, Status, Unavailable};
use transport::NodeId;

use crate::{Node, Request};

/// The node of a server. The methods mirror those of [`Runtime`].
#[derive(Debug)]
pub(super) enum NodeHandle {
    /// A node that runs on its own threads.
    Runtime(Arc<Runtime<Node>>),
    /// A node that the caller steps, with the requests from this queue. It cannot be inspected.
    Queue(RefCell<VecDeque<Request>>),
}

impl NodeHandle {
    pub(super) fn runtime(&self) -> Option<&Runtime<Node>> {
        match self {
            Self::Runtime(runtime) => Some(runtime),
            Self::Queue(_) => None,
        }
    }

    pub(super) fn request(&self, request: Request) -> Result<(), Refused<Request>> {
        match self {
            Self::Runtime(runtime) => runtime.request(request),
            Self::Queue(queue) => {
                queue.borrow_mut().push_back(request);
                Ok(())
            }
        }
    }

    pub(super) fn inspect<R: Send + 'static>(
        &self,
        query: impl FnOnce(&Node) -> R + Send + 'static,
    ) -> Option<R> {
        self.runtime()?.inspect(query)
    }

    pub(super) fn inspect_within<R: Send + 'static>(
        &self,
        timeout: Duration,
        query: impl FnOnce(&Node) -> R + Send + 'static,
    ) -> Result<R, Unavailable> {
        self.runtime().ok_or(Unavailable::Stopped)?.inspect_within(timeout, query)
    }

    pub(super) fn status(&self) -> Option<Status> {
        self.runtime()?.status()
    }

    pub(super) fn status_within(&self, timeout: Duration) -> Result<Status, Unavailable> {
        self.runtime().ok_or(Unavailable::Stopped)?.status_within(timeout)
    }

    pub(super) fn cluster_id(&self) -> Option<NonZeroU64> {
        self.runtime()?.cluster_id()
    }

    pub(super) fn has_begun(&self) -> bool {
        self.runtime().is_none_or(Runtime::has_begun)
    }

    pub(super) fn is_running(&self) -> bool {
        self.runtime().is_none_or(Runtime::is_running)
    }

    pub(super) fn is_disk_full(&self) -> bool {
        self.runtime().is_some_and(Runtime::is_disk_full)
    }

    pub(super) fn reject_write(&self) -> bool {
        self.runtime().is_some_and(Runtime::reject_write)
    }

    pub(super) fn connect_by_name(&self, peer: NodeId, address: impl Into<String>) {
        if let Some(runtime) = self.runtime() {
            runtime.connect_by_name(peer, address);
        }
    }
}
