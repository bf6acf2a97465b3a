//! The connection between a driver and a transport.

use core::time::Duration;

use super::{Driver, DriverError, Now, Output, OutputOf, READY_MAX};
use crate::{Effect, Envelope, INPUTS_PER_WAKE, Process, SendError, Time, Transport};

/// The longest wait, so that no transport overflows its clock.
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
    /// [`DriverError::Receive`] when no input can arrive any more, and [`DriverError::Contract`].
    pub fn pump<N: Into<Now>>(
        &mut self,
        transport: &mut impl Transport<Message = P::Message>,
        mut clock: impl FnMut() -> N,
    ) -> Result<(), DriverError> {
        self.check()?;
        let timeout = self.timeout(clock().into().monotonic);
        self.was_full = !self.has_room();
        let mut outcome = Ok(());
        for taken in 0..INPUTS_PER_WAKE {
            // The caller is behind, not the disk: messages can wait in the transport.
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
                Err(error) => {
                    // The caller first handles what the last messages caused; the next call reports
                    // the error.
                    if taken == 0 {
                        outcome = Err(error.into());
                    }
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
    /// A message that the transport rejects is [dropped](Self::dropped), as a network may do.
    /// [`Output::Sync`] comes after all other outputs, so one fsync covers a whole batch, and
    /// messages that need no record leave before it.
    ///
    /// # Errors
    ///
    /// [`DriverError::ForeignTransport`] and [`DriverError::Contract`].
    pub fn next_output(
        &mut self,
        transport: &mut impl Transport<Message = P::Message>,
    ) -> Result<Option<OutputOf<P>>, DriverError> {
        while let Some(effect) = self.next_effect()? {
            let output = match effect {
                Effect::Send { to, message, .. } => {
                    match transport.send(Envelope { source: self.node, target: to, message }) {
                        Ok(()) => {}
                        Err(SendError::ForeignSource(_)) => {
                            return Err(DriverError::ForeignTransport { node: self.node });
                        }
                        Err(_) => self.count_dropped(),
                    }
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
        let is_unsynced = self.sync_to < self.written_to;
        self.sync_to = self.written_to;
        Ok(is_unsynced.then_some(Output::Sync(self.written_to)))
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
