//! Loading: while a restore or an import fills an empty cluster, other clients get `LOADING`.
//!
//! These calls exist from cluster version 9 on:
//!
//! | call | effect |
//! |---|---|
//! | `BEGINLOAD loader marker text revision` | if there is no key, or the key `marker` has this text: sets that key, begins a load, and raises the revision to at least `revision` |
//! | `LOADER loader` | a prefix without a reply: the further calls of its entry or read come from this loader |
//!
//! A loader is a random number for one attempt. [`GUEST`] stands for an import that may run beside
//! live keys, and for the checks before a load.
//!
//! | sender | without a load | during its own load | during another load |
//! |---|---|---|---|
//! | a client | any command | | `PUBLISH`, `GET` of a marker, and the commands that end the load |
//! | a guest | any command | | as a client, and reads; during an import, any command |
//! | a loader | reads, and `DEL` of a marker | any command | nothing |
//!
//! `DEL marker` ends a load and keeps its keys. `FLUSHALL` ends it and discards them.
//!
//! # Invariants
//!
//! - *Isolated*: no client reads or writes a key between the beginning and the end of a load. The
//!   eviction of the marker does not end it.
//! - *Fenced*: a loader writes nothing after its load has ended, or another attempt has begun.

use super::keyspace::Keyspace;
use super::table::{Access, find_command};
use super::waits::unsigned;
use super::{Args, Done, Error, NOT_LOGGED, is_keyword};
use crate::{CallsBuilder, Replies};

/// The key that marks an unfinished restore.
pub const RESTORE_MARKER: &str = "concord:restore";
/// The key that marks an unfinished import.
pub const IMPORT_MARKER: &str = "concord:import";

/// The name of the call that begins a load.
pub const BEGIN_LOAD: &[u8] = b"BEGINLOAD";
/// The name of the prefix that identifies a loader.
pub const LOADER: &[u8] = b"LOADER";
/// The loader that owns no load.
pub const GUEST: u64 = 0;

/// The reply to [`BEGIN_LOAD`] in a cluster that has other keys.
pub const NOT_EMPTY: Error = "ERR the cluster has keys";

const RESTORING: Error = "LOADING a restore is running or was interrupted. Unless it is running: \
    run it again, discard its keys with FLUSHALL, or accept them with DEL concord:restore";
const IMPORTING: Error = "LOADING an import is running or was interrupted. Unless it is running: \
    run it again, discard its keys with FLUSHALL, or accept them with DEL concord:import";
const FENCED: Error = "ERR another client has ended this load, or has begun it again";

/// A restore or an import that has not ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Load {
    loader: u64,
    marker: &'static str,
}

impl Load {
    pub(super) fn parse(loader: &[u8], marker: &[u8]) -> Option<Self> {
        Some(Self { loader: unsigned(loader)?, marker: find_marker(marker)? })
    }

    /// Appends the snapshot call.
    pub(super) fn write(self, calls: &mut CallsBuilder) {
        calls.push(["LOADING", &self.loader.to_string(), self.marker].map(str::as_bytes));
    }

    /// The error for other clients.
    pub(super) fn error(self) -> Error {
        if self.marker == IMPORT_MARKER { IMPORTING } else { RESTORING }
    }

    fn is_ended_by(self, call: Args<'_>) -> bool {
        marker_of(call, "DEL") == Some(self.marker) || is_keyword(call[0], "FLUSHALL")
    }

    fn is_open_to_clients(self, call: Args<'_>) -> bool {
        let publishes = is_keyword(call[0], "PUBLISH") || is_keyword(call[0], "SPUBLISH");
        publishes || marker_of(call, "GET").is_some() || self.is_ended_by(call)
    }
}

impl Keyspace {
    /// Executes [`BEGIN_LOAD`].
    pub(super) fn begin_load(&mut self, call: Args<'_>, out: &mut Replies<'_>) {
        let &[_, loader, marker, text, revision] = call else { return out.error(NOT_LOGGED) };
        let (Some(load), Some(revision)) = (Load::parse(loader, marker), unsigned(revision)) else {
            return out.error(NOT_LOGGED);
        };
        if self.len() > 0 && self.text(marker) != Ok(Some(text)) {
            return out.error(NOT_EMPTY);
        }

        self.load = Some(load);
        self.raise_revision(revision, 0);
        super::call(self, &mut [b"SET", marker, text], out);
    }

    /// Ends the load if this command, which has succeeded, ends it.
    #[inline]
    pub(super) fn end_load_after(&mut self, call: Args<'_>) {
        self.load.take_if(|load| load.is_ended_by(call));
    }

    /// Checks that a top-level call may run. `loader` is `None` for a client.
    #[inline]
    pub(super) fn check_load(&self, loader: Option<u64>, call: Args<'_>) -> Done {
        if self.load.is_none() && loader.is_none() {
            return Ok(());
        }
        self.check_sender(loader, call)
    }

    #[cold]
    fn check_sender(&self, loader: Option<u64>, call: Args<'_>) -> Done {
        let is_read = match find_command(call[0]) {
            Some(spec) => spec.access() == Access::Read,
            None if call[0] == b"AWAIT" => false,
            // The cluster is administered as usual.
            None => return Ok(()),
        };

        match (self.load, loader) {
            (None, None | Some(GUEST)) => Ok(()),
            // A loader repeats its last request if the outcome was unknown.
            (None, Some(_)) if is_read || marker_of(call, "DEL").is_some() => Ok(()),
            (Some(load), Some(GUEST)) if is_read || load.marker == IMPORT_MARKER => Ok(()),
            (Some(load), None | Some(GUEST)) if load.is_open_to_clients(call) => Ok(()),
            (Some(load), None | Some(GUEST)) => Err(load.error()),
            (Some(load), Some(loader)) if loader == load.loader => Ok(()),
            (_, Some(_)) => Err(FENCED),
        }
    }
}

fn find_marker(key: &[u8]) -> Option<&'static str> {
    [RESTORE_MARKER, IMPORT_MARKER].into_iter().find(|marker| marker.as_bytes() == key)
}

/// The marker that is the only argument of a call, if the call has this name.
fn marker_of(call: Args<'_>, name: &str) -> Option<&'static str> {
    let [own, key] = call else { return None };
    find_marker(key).filter(|_| is_keyword(own, name))
}
