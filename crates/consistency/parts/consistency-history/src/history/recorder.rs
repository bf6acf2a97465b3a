//! [`Recorder`]: records a history while the clients of a test run.
//!
//! States of a process: idle → (invoke) → open → (ok, fail, info) → idle. An operation completes
//! once. After an `info`, the process may continue under the same number, and the indeterminate
//! operation stays open forever.

use alloc::{collections::BTreeMap, vec::Vec};
use core::fmt;

use crate::{Completion, Error, Moment, Operation, OperationId, ProcessId};

/// A rejected call of the [`Recorder`]: the error, and the value that was passed in.
///
/// ```
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::model::{KvInput, KvOutput};
///
/// let mut recorder: Recorder<KvInput, KvOutput> = Recorder::new();
/// recorder.invoke(ProcessId(0), KvInput::get("x"), 0)?;
/// let rejected = recorder.invoke(ProcessId(0), KvInput::get("y"), 1).unwrap_err();
/// assert_eq!(rejected.value, KvInput::get("y"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused<T> {
    /// The reason: [`Error::ProcessBusy`] or [`Error::NotOpen`].
    pub error: Error,
    /// The value that was passed in.
    pub value: T,
}

impl<T> fmt::Display for Refused<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.error.fmt(f)
    }
}

impl<T: fmt::Debug> core::error::Error for Refused<T> {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        Some(&self.error)
    }
}

/// Collects typed operations while they run. Each call takes the next position, so the order of the
/// calls to the recorder is the order of time. `time_ns` is only for display. Every call is O(log
/// processes).
///
/// **Do not pass it operations that have already finished**, each with a call time and a return
/// time. It ignores that their timestamps overlap, so a correct history can appear as a violation.
/// Build each [`Operation`] with [`Moment::at`] instead, as "Finished operations" in the guide
/// `consistency::docs::checking` shows.
///
/// ```
/// use consistency::history::{Completion, ProcessId, Recorder};
/// use consistency::model::{KvInput, KvOutput};
///
/// let mut recorder = Recorder::new();
/// let put = recorder.invoke(ProcessId(0), KvInput::put("x", 1), 10)?;
/// let get = recorder.invoke(ProcessId(1), KvInput::get("x"), 11)?;
/// recorder.ok(get, KvOutput::Value(1.into()), 12)?;
/// let operations = recorder.finish(); // the put never returned
/// assert_eq!(operations[put.0].completion, Completion::Info { at: None });
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Recorder<I, O> {
    operations: Vec<Operation<I, O>>,
    open: BTreeMap<ProcessId, OperationId>,
    position: u64,
}

impl<I, O> Recorder<I, O> {
    /// Creates an empty recorder.
    #[must_use]
    pub const fn new() -> Self {
        Self { operations: Vec::new(), open: BTreeMap::new(), position: 0 }
    }

    /// Records that `process` calls `input`.
    ///
    /// # Errors
    /// [`Error::ProcessBusy`] while the process has an open operation. The error returns the input.
    pub fn invoke(
        &mut self,
        process: ProcessId,
        input: I,
        time_ns: u64,
    ) -> Result<OperationId, Refused<I>> {
        if let Some(open) = self.open.get(&process) {
            let opened = self.operations.get(open.0).map_or(0, |operation| operation.call.position);
            return Err(Refused {
                error: Error::ProcessBusy {
                    line: self.position.saturating_add(1),
                    process,
                    opened_line: opened.saturating_add(1),
                },
                value: input,
            });
        }

        let id = OperationId(self.operations.len());
        let call = self.moment(time_ns);
        self.operations.push(Operation {
            process,
            call,
            input,
            completion: Completion::Info { at: None },
        });
        self.open.insert(process, id);
        Ok(id)
    }

    /// Records that the operation happened and returned `output`. This includes a compare-and-set
    /// that found a different value.
    ///
    /// # Errors
    /// [`Error::NotOpen`] when the operation is complete or unknown. The error returns the output.
    pub fn ok(&mut self, id: OperationId, output: O, time_ns: u64) -> Result<(), Refused<O>> {
        if let Err(error) = self.close(id) {
            return Err(Refused { error, value: output });
        }
        let at = self.moment(time_ns);
        self.complete(id, Completion::Ok { at, output });
        Ok(())
    }

    /// Records that the operation definitely did not happen.
    ///
    /// # Errors
    /// [`Error::NotOpen`] when the operation is complete or unknown.
    pub fn fail(&mut self, id: OperationId, time_ns: u64) -> Result<(), Error> {
        self.close(id)?;
        let at = self.moment(time_ns);
        self.complete(id, Completion::Fail { at });
        Ok(())
    }

    /// Records that the outcome of the operation is unknown: it may have happened, or may happen
    /// later.
    ///
    /// # Errors
    /// [`Error::NotOpen`] when the operation is complete or unknown.
    pub fn info(&mut self, id: OperationId, time_ns: u64) -> Result<(), Error> {
        self.close(id)?;
        let at = Some(self.moment(time_ns));
        self.complete(id, Completion::Info { at });
        Ok(())
    }

    /// The operations so far, in the order of their calls. Open ones have the completion `Info`.
    #[must_use]
    pub fn operations(&self) -> &[Operation<I, O>] {
        &self.operations
    }

    /// Ends the recording. Every operation that is still open keeps the completion `Info`.
    #[must_use]
    pub fn finish(self) -> Vec<Operation<I, O>> {
        self.operations
    }

    fn close(&mut self, id: OperationId) -> Result<(), Error> {
        let not_open = Error::NotOpen { operation: id };
        let Some(operation) = self.operations.get(id.0) else {
            return Err(not_open);
        };
        if self.open.get(&operation.process) != Some(&id) {
            return Err(not_open);
        }
        self.open.remove(&operation.process);
        Ok(())
    }

    fn complete(&mut self, id: OperationId, completion: Completion<O>) {
        if let Some(operation) = self.operations.get_mut(id.0) {
            operation.completion = completion;
        }
    }

    fn moment(&mut self, time_ns: u64) -> Moment {
        let position = self.position;
        self.position = position.saturating_add(1);
        Moment { position, time_ns: Some(time_ns) }
    }
}

impl<I, O> Default for Recorder<I, O> {
    fn default() -> Self {
        Self::new()
    }
}
