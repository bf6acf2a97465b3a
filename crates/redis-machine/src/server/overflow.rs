//! Overflow: the rest of a pipeline that does not fit into the budget for `read_ahead`.
//!
//! Each of its commands gets an error, and none is executed. The connection stays open, because
//! most clients would otherwise resend the commands that were executed. The errors are only counted
//! until the client reads, so a pipeline of any length takes constant memory.
//!
//! An overflow ends when the client has sent nothing more, and all errors are in the output buffer.

use super::connection::{Connection, Stage, Transaction};
use super::parser::Invalid;

const TOO_LONG: &str = "ERR the pipeline is too long, and this command was not executed";

/// The state of a connection that overflows.
#[derive(Debug, Default)]
pub(super) struct Overflow {
    /// The number of errors that are not in the output buffer yet.
    errors_due: usize,
}

impl Connection {
    /// Rejects the buffered commands of a connection that overflows.
    #[cold]
    pub(super) fn reject_overflow(&mut self, mut overflow: Overflow) {
        if let Some((_, pending)) = self.postponed.take() {
            overflow.errors_due += if self.is_muted() { 0 } else { pending.replies() };
        }
        match self.discard_commands() {
            Ok(count) => overflow.errors_due += count,
            Err(error) => return self.reject_invalid(error),
        }

        debug_assert!(matches!(self.stage, Stage::Ready), "an overflow submits no request");
        while overflow.errors_due > 0 && !self.is_backlogged() {
            overflow.errors_due -= 1;
            self.replies().error(TOO_LONG);
        }

        let is_drained = self.read_ahead.is_empty()
            && (self.has_input_ended || !self.has_more_input() && !self.stream.is_readable());
        self.overflow = (overflow.errors_due > 0 || !is_drained).then_some(overflow);
    }

    /// Discards the complete commands of the input buffer. Returns how many expect a reply.
    fn discard_commands(&mut self) -> Result<usize, Invalid> {
        let mut count = 0;
        let mut used = 0;
        loop {
            used += self.parser.skip(&self.input[used..])?;
            if self.parser.is_skipping() {
                break;
            }

            let input = &self.input[used..];
            let name = match self.parser.is_complete(input, self.is_authenticated) {
                Ok(false) => break,
                Ok(true) => {
                    let call = self.parser.arguments(input);
                    let name = call.first().map(|name| name.to_ascii_uppercase());
                    used += self.parser.reset();
                    // An empty line gets no reply.
                    let Some(name) = name else { continue };
                    name
                }
                Err(Invalid::TooLarge) => {
                    self.parser.begin_skip();
                    Vec::new()
                }
                Err(error) => return Err(error),
            };

            self.discard_command(&name);
            self.begin_command("NULL", 0);
            count += usize::from(!self.is_muted());
        }
        self.input.drain(..used);
        Ok(count)
    }

    /// Tracks transactions, so that no part of one is executed if the overflow ends within it.
    fn discard_command(&mut self, name: &[u8]) {
        match name {
            b"EXEC" | b"DISCARD" => {
                self.transaction = None;
                self.watched.clear();
            }
            _ if name == b"MULTI" || self.transaction.is_some() => {
                self.transaction = Some(Transaction { has_failed: true, ..Transaction::default() });
            }
            _ => {}
        }
    }
}
