//! The connection between a driver and a transport.

use core::time::Duration;

use super::{Driver, DriverError, Now, Output, OutputOf, READY_MAX};
use crate::environment::INPUTS_PER_WAKE;
use crate::network::{Envelope, ReceiveError, SendError};
use crate::{Effect, Limits, NodeId, Process, Time, Transport, Warning};

/// The maximum timeout, which prevents overflow when a transport computes its deadline.
const WAIT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

impl<P: Process> Driver<P> {
    /// Waits for a message or the deadline, steps the pending messages, and wakes the process if it
    /// is due.
    ///
    /// One call takes at most [`INPUTS_PER_WAKE`] messages. It does not wait while
    /// [`next_output`](Self::next_output) has work, or if room for requests has just become free. A
    /// thread that queues a request or completes an fsync ends the wait through the transport, for
    /// example with `ChannelEndpoint::waker`, so the loop never polls.
    ///
    /// # Errors
    ///
    /// [`DriverError::Receive`] when no input can arrive any more, or after an I/O error;
    /// and the errors of [`next_effect`](Self::next_effect) and [`fit`](Self::fit).
    pub fn pump<N: Into<Now>>(
        &mut self,
        transport: &mut impl Transport<Message = P::Message>,
        mut clock: impl FnMut() -> N,
    ) -> Result<(), DriverError> {
        self.check()?;
        self.fit_to(transport.bytes_max())?;

        let timeout = self.timeout(clock().into().monotonic);
        self.was_full = !self.has_room();

        let mut outcome = Ok(());
        for taken in 0..INPUTS_PER_WAKE {
            // The caller has not drained the outputs. Leave messages in the transport instead of
            // dropping them.
            if self.ready.len() >= READY_MAX {
                break;
            }

            let received = if taken == 0 && !timeout.is_zero() {
                transport.receive_timeout(timeout)
            } else {
                transport.try_receive()
            };
            match received {
                Ok(Some(Envelope { source, target, message })) if target == self.node => {
                    self.receive(source, message, clock());
                }
                Ok(Some(_)) => self.count_dropped(),
                Ok(None) => break,
                // Let the caller handle the effects of the last messages first. The next call
                // reports the disconnection.
                Err(ReceiveError::Disconnected) if taken > 0 => break,
                Err(error) => {
                    outcome = Err(error.into());
                    break;
                }
            }
        }

        self.wake(clock());
        outcome
    }

    /// Sends the released messages, and returns the next task for the caller. Call it until it
    /// returns `None`.
    ///
    /// A message that the transport rejects is [dropped](Self::dropped), as a network may do. An
    /// I/O error also causes a [warning](Self::next_warning), once until a send to that peer
    /// succeeds.
    ///
    /// [`Output::Sync`] comes after all other outputs, so one fsync covers a whole batch, and
    /// messages that need no record leave before it.
    ///
    /// # Errors
    ///
    /// [`DriverError::TooLarge`], [`DriverError::ForeignTransport`], and the errors of
    /// [`next_effect`](Self::next_effect) and [`fit`](Self::fit).
    pub fn next_output(
        &mut self,
        transport: &mut impl Transport<Message = P::Message>,
    ) -> Result<Option<OutputOf<P>>, DriverError> {
        self.fit_to(transport.bytes_max())?;

        while let Some(effect) = self.next_effect()? {
            let output = match effect {
                Effect::Send { to, message, .. } => {
                    let sent = transport.send(Envelope { source: self.node, target: to, message });
                    self.handle_send_result(to, sent)?;
                    continue;
                }
                Effect::Emit { event, .. } => Output::Event(event),
                Effect::Persist { token, record } => {
                    Output::Write { token, record, keep_from: None }
                }
                Effect::Checkpoint { token, record, keep_from } => {
                    Output::Write { token, record, keep_from: Some(keep_from) }
                }
            };
            return Ok(Some(output));
        }

        // All effects are drained, so one fsync can cover the whole batch.
        let is_unsynced = self.sync_to < self.written_to;
        self.sync_to = self.written_to;
        Ok(is_unsynced.then_some(Output::Sync(self.written_to)))
    }

    /// Applies the size limit of a transport to the process.
    fn fit_to(&mut self, bytes_max: Option<usize>) -> Result<(), DriverError> {
        match (bytes_max, self.bytes_max) {
            (None, _) => Ok(()),
            (Some(bytes_max), Some(fitted)) if fitted <= bytes_max => Ok(()),
            (Some(bytes_max), _) => self.fit(Limits::new(bytes_max).chosen()),
        }
    }

    fn handle_send_result<T>(
        &mut self,
        target: NodeId,
        sent: Result<(), SendError<T>>,
    ) -> Result<(), DriverError> {
        match sent {
            Ok(()) => {
                self.unreachable.remove(&target);
            }
            Err(SendError::ForeignSource(_)) => {
                return Err(DriverError::ForeignTransport { node: self.node });
            }
            Err(SendError::TooLarge(_)) => {
                self.count_dropped();
                return Err(DriverError::TooLarge { target });
            }
            // The route or interface may recover, so treat the error as a network partition.
            Err(SendError::Io(_, error)) => {
                self.count_dropped();
                if self.unreachable.insert(target) {
                    let message = format_args!("cannot send to {target}: {error}");
                    self.warnings.push(Warning::new("send-failed", message));
                    self.trim_warnings();
                }
            }
            Err(_) => self.count_dropped(),
        }
        Ok(())
    }

    fn timeout(&self, now: Time) -> Duration {
        let has_output = !self.ready.is_empty() || self.sync_to < self.written_to;
        let has_new_room = self.was_full && self.has_room();
        if has_output || has_new_room {
            return Duration::ZERO;
        }
        self.deadline().map_or(WAIT_MAX, |deadline| deadline.since(now).min(WAIT_MAX))
    }
}
