//! Stored logs: a real write-ahead log that runs beside the simulator's model of one.
//!
//! The model still decides when an fsync ends, and supplies the records of a restart. The stored
//! log decides what a crash loses, and verifies that it recovers the same records.

use std::sync::{Mutex, PoisonError};

use serde::Serialize;
use transport::codec::{Bincode, Codec};
use transport::environment::Choose;
use transport::{Process, Token};

use crate::state::Engine;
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
    /// The recovered records are not the durable records followed by a prefix of the others.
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

/// A node's stored log, created when it writes its first record. The mutex is needed for `Cluster`
/// to be `Sync`.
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
            // Ignore encoding errors: the `codec` option reports them.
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
        engine: &mut Engine<P>,
        token: Token,
        keep_from: Option<Token>,
        record: &P::Record,
    ) {
        let Some(StoredLogs { create, encode }) = &engine.environment.stored_logs else {
            return;
        };
        let log = self.0.get_or_insert_with(|| Mutex::new(create(&mut engine.tape)));
        unlocked(log).append(token, keep_from, encode(record));
    }

    #[inline]
    pub(crate) fn sync<P: Simulated>(&mut self, engine: &mut Engine<P>, node: u32, last: Token) {
        if let Some(log) = &mut self.0 {
            let result = unlocked(log).sync(last, &mut engine.tape);
            checked(result, engine, node);
        }
    }

    /// The number of lost records, if a stored log decides it.
    pub(crate) fn crash<P: Simulated>(
        &mut self,
        engine: &mut Engine<P>,
        node: u32,
    ) -> Option<usize> {
        let result = unlocked(self.0.as_mut()?).crash(&mut engine.tape);
        checked(result, engine, node)
    }
}

fn unlocked(log: &mut Mutex<Box<dyn StoredLog>>) -> &mut dyn StoredLog {
    &mut **log.get_mut().unwrap_or_else(PoisonError::into_inner)
}

fn checked<P: Simulated, T>(
    result: Result<T, String>,
    engine: &mut Engine<P>,
    node: u32,
) -> Option<T> {
    result.map_err(|error| engine.violate("log", format!("the log of n{node}: {error}"))).ok()
}
