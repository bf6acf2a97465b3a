//! The configuration of a node with groups.

use alloc::collections::BTreeMap;
use core::fmt;

use super::GroupId;
use crate::limits::Verify;
use crate::{EncodingError, Recover};

/// The groups of a node, and how much of the shared log may be out of date.
///
/// | field | default | change it when |
/// |---|---|---|
/// | `weigh` | every record weighs nothing but its place, 32 bytes | records are longer than that: nearly always |
/// | `verify` | no record is checked | records contain a serde type of your own: pass `Bincode::verify` |
/// | `log_bytes` | 64 MiB | the log takes too much room on the disk (lower), or moving old records costs too much (higher) |
///
/// The log holds at most about three times the living records, or `log_bytes` and a quarter if that is more.
pub struct Config<P: Recover> {
    pub(super) groups: BTreeMap<GroupId, P::Config>,
    pub(super) weigh: fn(&P::Record) -> usize,
    pub(super) verify: Verify<P::Record>,
    pub(super) log_bytes: usize,
}

impl<P: Recover> Config<P> {
    /// A node with these groups. A group of which the node has no records begins anew, and one that was closed stays away.
    /// Of two configurations of one group, the last counts.
    pub fn new(groups: impl IntoIterator<Item = (GroupId, P::Config)>) -> Self {
        Self {
            groups: groups.into_iter().collect(),
            weigh: |_| 0,
            verify: |_| Ok(()),
            log_bytes: 64 << 20,
        }
    }

    /// Sets how to estimate the bytes of a record.
    #[must_use]
    pub const fn weigh(mut self, weigh: fn(&P::Record) -> usize) -> Self {
        self.weigh = weigh;
        self
    }

    /// Sets the function with which the groups check that a record can be decoded again: see
    /// [`Limits::verify`](crate::Limits::verify). The environment cannot provide it, because it sees only the records of all
    /// groups together.
    #[must_use]
    pub const fn verify(mut self, verify: fn(&P::Record) -> Result<(), EncodingError>) -> Self {
        self.verify = verify;
        self
    }

    /// Sets how large the log may grow before records that are out of date are removed from it.
    #[must_use]
    pub const fn log_bytes(mut self, log_bytes: usize) -> Self {
        self.log_bytes = log_bytes;
        self
    }
}

impl<P: Recover<Config: Clone>> Clone for Config<P> {
    fn clone(&self) -> Self {
        Self { groups: self.groups.clone(), ..*self }
    }
}

impl<P: Recover<Config: fmt::Debug>> fmt::Debug for Config<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("groups", &self.groups)
            .field("log_bytes", &self.log_bytes)
            .finish_non_exhaustive()
    }
}
