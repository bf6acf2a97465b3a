//! The causal context: the versions of one key that a client has seen.

use clocks::VectorClock;
use transport::Bytes;

use super::KeyVersions;
use super::versions::is_zero;

/// The versions of a key that a client has seen. The client takes it from a response, and passes it
/// with its next write of that key.
///
/// A context is rejected for any other key, because counters of different keys are unrelated, and
/// it could cover future writes. The store cannot verify that a context is authentic. A forged one
/// can discard writes of its key, including future ones, but cannot prevent convergence or exhaust
/// a counter.
///
/// The [`Default`] context is empty and valid for every key. A write with it replaces nothing.
///
/// ```
/// use stores::eventual::{CausalContext, KeyVersions, Versions};
/// let mut fruit = KeyVersions { key: "fruit".into(), versions: Versions::new(2)? };
/// fruit.versions.put(0, &Default::default(), "apple".into())?;
/// let context = fruit.context();
/// assert!(context.is_of(b"fruit") && !context.is_of(b"herbs"));
/// assert!(CausalContext::default().is_of(b"herbs"));
/// # Ok::<(), stores::clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct CausalContext {
    key: Bytes,
    clock: VectorClock,
}

impl CausalContext {
    /// Builds a context from its parts, for programs that encode contexts in their own format.
    /// Clients normally get theirs from [`Reply::context`](super::Reply::context).
    #[must_use]
    pub const fn new(key: Bytes, clock: VectorClock) -> Self {
        Self { key, clock }
    }

    /// The key of the context. It has no meaning when the context is empty.
    #[must_use]
    pub const fn key(&self) -> &Bytes {
        &self.key
    }

    /// The writes that the client has seen.
    #[must_use]
    pub const fn clock(&self) -> &VectorClock {
        &self.clock
    }

    /// Whether the client has seen nothing. O(slots).
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_zero(&self.clock)
    }

    /// Whether the context is valid for `key`, that is, it belongs to that key or is empty.
    #[must_use]
    pub fn is_of(&self, key: &[u8]) -> bool {
        *self.key == *key || self.is_empty()
    }
}

impl KeyVersions {
    /// The context for a write that is based on these versions. O(slots).
    #[must_use]
    pub fn context(&self) -> CausalContext {
        CausalContext::new(self.key.clone(), self.versions.context().clone())
    }
}
