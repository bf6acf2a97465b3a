//! Blocking forms of the methods of `Node`.

use crate::{Error, Failure, Node, Replicated};

/// Each method blocks the calling thread, and otherwise behaves as the `async` one. It panics
/// inside a query of the same node, which it would deadlock.
impl<S: Replicated> Node<S> {
    /// Blocking form of [`write`](Self::write).
    pub fn write_blocking(&self, command: S::Command) -> Result<S::Reply, Error> {
        self.handle.block_on(self.write(command))
    }

    /// Blocking form of [`write_with_key`](Self::write_with_key).
    pub fn write_with_key_blocking(
        &self,
        key: impl AsRef<[u8]>,
        command: S::Command,
    ) -> Result<S::Reply, Error> {
        self.handle.block_on(self.write_with_key(key, command))
    }

    /// Blocking form of [`read`](Self::read).
    pub fn read_blocking<T: Send + 'static>(
        &self,
        query: impl FnOnce(&S::State) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.handle.block_on(self.read(query))
    }

    /// Blocking form of [`read_stale`](Self::read_stale).
    pub fn read_stale_blocking<T: Send + 'static>(
        &self,
        query: impl FnOnce(&S::State) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.handle.block_on(self.read_stale(query))
    }

    /// Blocking form of [`add`](Self::add).
    pub fn add_blocking(&self, id: u32, address: impl Into<String>) -> Result<(), Error> {
        self.handle.block_on(self.add(id, address))
    }

    /// Blocking form of [`remove`](Self::remove).
    pub fn remove_blocking(&self, id: u32) -> Result<(), Error> {
        self.handle.block_on(self.remove(id))
    }

    /// Blocking form of [`shutdown`](Self::shutdown).
    pub fn shutdown_blocking(&self) -> Result<(), Failure> {
        self.handle.block_on(self.shutdown())
    }

    /// Blocking form of [`stopped`](Self::stopped).
    pub fn stopped_blocking(&self) -> Result<(), Failure> {
        self.handle.block_on(self.stopped())
    }
}
