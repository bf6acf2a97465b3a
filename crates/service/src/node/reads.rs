//! Reads whose query also receives the log position.

use crate::machine::StateMachine;
use crate::server::{Operation, Query};
use crate::{Context, Error, Node, Reason, Replicated};

impl<S: Replicated> Node<S> {
    /// Like [`read`](Self::read). The query also gets the position of the state: the index, log
    /// time and cluster version after the last applied entry. While a timer is set, a cluster with
    /// a leader appends an entry at least every 5 s; otherwise only writes advance that time.
    ///
    /// # Errors
    ///
    /// The same errors as [`read`](Self::read).
    pub async fn read_with_context<T: Send + 'static>(
        &self,
        query: impl FnOnce(&S::State, Context) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.query_with_context(Operation::Read, query).await
    }

    /// Like [`read_stale`](Self::read_stale), once this node has reached `index`. The
    /// query gets the position of the state, as in [`read_with_context`](Self::read_with_context).
    ///
    /// To read your own write at any node, return [`Context::index`] in its reply, and pass that.
    /// For monotonic reads, pass the index that your last query saw. With 0 it does not wait.
    ///
    /// # Errors
    ///
    /// [`Reason::Timeout`] if the entry is not applied within the
    /// [timeout](crate::Config::timeout), and any error from [`read_stale`](Self::read_stale).
    pub async fn read_stale_after<T: Send + 'static>(
        &self,
        index: u64,
        query: impl FnOnce(&S::State, Context) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.query_with_context(|query| Operation::ReadStaleAfter(index, query), query).await
    }

    /// Blocking form of [`read_with_context`](Self::read_with_context).
    pub fn read_with_context_blocking<T: Send + 'static>(
        &self,
        query: impl FnOnce(&S::State, Context) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.handle.block_on(self.read_with_context(query))
    }

    /// Blocking form of [`read_stale_after`](Self::read_stale_after).
    pub fn read_stale_after_blocking<T: Send + 'static>(
        &self,
        index: u64,
        query: impl FnOnce(&S::State, Context) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.handle.block_on(self.read_stale_after(index, query))
    }

    async fn query_with_context<T: Send + 'static>(
        &self,
        operation: impl FnOnce(Query) -> Operation,
        query: impl FnOnce(&S::State, Context) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let query = |machine: &StateMachine| {
            machine.state().downcast_ref().map(|state| query(state, machine.context()))
        };
        let submit = |query| self.handle.submit(operation(query));
        Self::inspect(submit, query).await?.ok_or(Error::NotExecuted(Reason::Stopped))
    }
}
