//! Connections in a blocking command. The node manages the wait (`src/node/blocked.rs`); this
//! module notifies it when a client is unblocked or disconnects.

use runtime::Refused;
use transport::RequestId;

use super::EventLoop;
use crate::server::commands::blocking;
use crate::server::connection::{Call, Connection, Pending, Pop, Stage};
use crate::{CallsBuilder, Request};

impl EventLoop {
    /// Starts a blocking command.
    pub(super) fn wait(&mut self, slot: usize, call: &Call) {
        let Some(Some(connection)) = self.connections.get_mut(slot) else {
            return;
        };
        let arguments: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
        let timeout = match blocking::timeout_of(&arguments) {
            Ok(timeout) => timeout,
            Err(text) => return connection.replies().error(text),
        };

        let mut command = CallsBuilder::default();
        command.push(arguments);
        let command = command.finish(connection.protocol);
        let request = Request::blocking(RequestId(connection.id), &command, timeout);
        connection.stage = Stage::Waiting(Pending::Pop(Pop::Waiting));
        self.submit(slot, request.calls, false);
    }

    /// Writes the result of a blocking command.
    pub(super) fn popped(connection: &mut Connection, pop: Pop, reply: &[u8]) {
        match pop {
            _ if !matches!(reply, b"*-1\r\n" | b"_\r\n") => {}
            Pop::Unblocked(Some(text)) => return connection.replies().error(text),
            Pop::Stopping => return connection.stage = Stage::Closing,
            Pop::Waiting | Pop::Unblocked(None) => {}
        }
        connection.output.extend_from_slice(reply);
    }

    /// Notifies the node that a blocked client has disconnected.
    pub(super) fn abandon_wait(&mut self, connection: &Connection) {
        let id = RequestId(connection.id);
        if connection.is_waiting() && !self.startup_queue.forget(id) {
            self.unsent.push_back(Request::abandon(id));
            self.send_unsent();
        }
    }

    /// Submits the requests that unblock, abandon or withdraw others. None may be dropped, or a
    /// disconnected client would consume an element.
    pub(super) fn send_unsent(&mut self) {
        while let Some(request) = self.unsent.pop_front() {
            if let Err(Refused::Busy(request)) = self.shared.runtime.request(request) {
                return self.unsent.push_front(request);
            }
        }
    }

    /// Ends a wait without an element, unless an attempt in flight takes one. Returns whether the
    /// client was waiting.
    pub(super) fn end_wait(&mut self, slot: usize, reason: Pop) -> bool {
        let Some(Some(connection)) = self.connections.get_mut(slot) else {
            return false;
        };
        let Stage::Waiting(Pending::Pop(pop @ Pop::Waiting)) = &mut connection.stage else {
            return false;
        };

        *pop = reason;
        let id = RequestId(connection.id);
        if self.startup_queue.forget(id) {
            let mut nil = Vec::new();
            crate::Replies::new(&mut nil, connection.protocol).null_array();
            self.write_response(slot, &nil);
            self.woken.push(slot);
        } else {
            self.unsent.push_back(Request::unblock(id));
            self.send_unsent();
        }
        true
    }

    /// `CLIENT UNBLOCK id`: ends the wait as if it had timed out, or with an error.
    pub(super) fn unblock(&mut self, slot: usize, options: &[&[u8]]) {
        let id = crate::server::arguments::parse(options[0]);
        let error = match options.get(1).map(|word| word.to_ascii_uppercase()).as_deref() {
            None | Some(b"TIMEOUT") => Ok(None),
            Some(b"ERROR") => Ok(Some("UNBLOCKED client unblocked via CLIENT UNBLOCK")),
            Some(_) => Err("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"),
        };

        let outcome = error.and_then(|error| {
            let id = id.ok_or("ERR value is not an integer or out of range")?;
            let other = self.slot_of(id);
            Ok(other.is_some_and(|other| self.end_wait(other, Pop::Unblocked(error))))
        });
        if let Some(Some(connection)) = self.connections.get_mut(slot) {
            match outcome {
                Ok(is_ended) => connection.replies().integer(is_ended.into()),
                Err(text) => connection.replies().error(text),
            }
        }
    }
}
