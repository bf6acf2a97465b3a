//! `Watch`: waiting for a value of the state to change.
//!
//! A watch is pull-based: it sleeps until the node has applied further entries, and then reads
//! again. So it has no queue, and a slow or abandoned watch costs the node nothing. A waiting watch
//! runs its query after each batch of entries, within a budget that all watches share.

use std::fmt;
use std::sync::Arc;

use crate::server::Operation;
use crate::{Error, Node, Replicated};

type Query<S, T> = Arc<dyn Fn(&S) -> T + Send + Sync>;

/// The successive values of a query, from [`Node::watch`].
///
/// Values never go back in log order, but a value that is replaced quickly can be skipped. To see
/// every change, keep a numbered list of changes in the state, and watch its length.
///
/// A node that is cut off from the majority sees no changes, and reports no error. A watch counts
/// as a handle of its node.
///
/// ```
/// # use service::{Error, Node, Service};
/// async fn wait_until<S: Service>(node: &Node<S>, holds: fn(&S) -> bool) -> Result<(), Error> {
///     let mut watch = node.watch(holds);
///     while !watch.next().await? {}
///     Ok(())
/// }
/// ```
pub struct Watch<S: Replicated, T> {
    node: Node<S>,
    query: Query<S::State, T>,
    /// The last value, and a log index that the state had reached before it was computed.
    last: Option<(T, u64)>,
}

impl<S: Replicated, T> Watch<S, T> {
    pub(super) fn new(node: Node<S>, query: Query<S::State, T>) -> Self {
        Self { node, query, last: None }
    }
}

impl<S: Replicated, T: Clone + PartialEq + Send + 'static> Watch<S, T> {
    /// The first call returns the current value, by a linearizable read. Each later call waits,
    /// without a timeout, until the value differs from the last one. It is cancel safe.
    ///
    /// # Errors
    ///
    /// The same errors as [`Node::read`], except overload. The watch remains usable.
    pub async fn next(&mut self) -> Result<T, Error> {
        let (handle, shared) = (&self.node.handle, &self.node.handle.shared);
        loop {
            if let Some((_, index)) = &self.last {
                shared.applied_beyond(*index).await;
            }
            let (index, query) = (shared.applied(), Arc::clone(&self.query));
            let query = move |state: &S::State| query(state);
            let operation =
                if self.last.is_none() { Operation::Read } else { Operation::ReadStale };
            let value =
                Node::<S>::query(|it| handle.submit_for_watch(operation(it)), query).await?;
            let previous = self.last.replace((value.clone(), index));
            if previous.is_none_or(|(previous, _)| previous != value) {
                return Ok(value);
            }
        }
    }

    /// Blocking form of [`next`](Self::next).
    pub fn next_blocking(&mut self) -> Result<T, Error> {
        Arc::clone(&self.node.handle).block_on(self.next())
    }
}

impl<S: Replicated, T> fmt::Debug for Watch<S, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").finish_non_exhaustive()
    }
}
