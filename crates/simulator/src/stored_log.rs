//! Stored logs: a real write-ahead log that runs beside the simulator's model of one.
//!
//! The model still decides when an fsync ends, and supplies the records of a restart. The stored log
//! decides what a crash loses, and verifies that it recovers the same records.

use std::sync::{Mutex, PoisonError};

use serde::Serialize;
use transport::{Bincode, Choose, Codec, Process, Token};

use crate::world::Wire;
use crate::{Environment, Simulated};

/// An implementation of a write-ahead log on a simulated disk, for [`Environment::stored_log`]. An
/// error is a `log` violation.
pub trait StoredLog: Send {
    /// Buffers an encoded record. A checkpoint has `keep_from`.
    fn append(&mut self, token: Token, keep_from: Option<Token>, record: Vec<u8>);

    /// Makes the buffered records up to `last` durable.
    ///
    /// # Errors
    ///
    /// The log has failed.
    fn sync(&mut self, last: Token, choices: &mut dyn Choose) -> Result<(), String>;

    /// Crashes and recovers, and returns how many of the last buffered records are lost.
    ///
    /// # Errors
    ///
    /// The log has recovered anything else than its durable records and a prefix of the others.
    fn crash(&mut self, choices: &mut dyn Choose) -> Result<usize, String>;
}

type Create = fn(&mut dyn Choose) -> Box<dyn StoredLog>;

pub(crate) struct StoredLogs<R> {
    create: Create,
    encode: fn(&R) -> Vec<u8>,
}

impl<R> StoredLogs<R> {
    pub(crate) const fn copy(&self) -> Self {
        Self { ..*self }
    }
}

/// The stored log of a node, from its first record on. The mutex keeps a `Cluster` `Sync`.
#[derive(Default)]
pub(crate) struct NodeLog(Option<Mutex<Box<dyn StoredLog>>>);

impl<P: Process> Environment<P> {
    /// Also writes the records of each node to a log that `create` returns. That log then decides
    /// which unsynced records a crash loses, so a torn write may lose none.
    #[must_use]
    pub fn stored_log(mut self, create: fn(&mut dyn Choose) -> Box<dyn StoredLog>) -> Self
    where
        P::Record: Serialize,
    {
        let encode = |record: &P::Record| {
            let mut bytes = Vec::new();
            // It is for the option `codec` to report a record without an encoding.
            let _ = Bincode.encode(record, &mut bytes, usize::MAX);
            bytes
        };
        self.stored_logs = Some(StoredLogs { create, encode });
        self
    }
}

impl NodeLog {
    #[inline]
    pub(crate) fn append<P: Simulated>(
        &mut self,
        wire: &mut Wire<P>,
        token: Token,
        keep_from: Option<Token>,
        record: &P::Record,
    ) {
        let Some(StoredLogs { create, encode }) = &wire.environment.stored_logs else {
            return;
        };
        let log = self.0.get_or_insert_with(|| Mutex::new(create(&mut wire.tape)));
        unlocked(log).append(token, keep_from, encode(record));
    }

    #[inline]
    pub(crate) fn sync<P: Simulated>(&mut self, wire: &mut Wire<P>, node: u32, last: Token) {
        if let Some(log) = &mut self.0 {
            let result = unlocked(log).sync(last, &mut wire.tape);
            checked(result, wire, node);
        }
    }

    /// The number of lost records, if a stored log decides it.
    pub(crate) fn crash<P: Simulated>(&mut self, wire: &mut Wire<P>, node: u32) -> Option<usize> {
        let result = unlocked(self.0.as_mut()?).crash(&mut wire.tape);
        checked(result, wire, node)
    }
}

fn unlocked(log: &mut Mutex<Box<dyn StoredLog>>) -> &mut dyn StoredLog {
    &mut **log.get_mut().unwrap_or_else(PoisonError::into_inner)
}

fn checked<P: Simulated, T>(result: Result<T, String>, wire: &mut Wire<P>, node: u32) -> Option<T> {
    result.map_err(|why| wire.violate("log", format!("the log of n{node}: {why}"))).ok()
}
