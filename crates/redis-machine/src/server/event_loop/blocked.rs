//! Connections in a blocking command. The node does the waiting (`src/node/blocked.rs`); this module tells it when a client gives up.

use runtime::Refused;
use transport::RequestId;

use super::EventLoop;
use crate::server::commands::blocking;
use crate::server::connection::{Call, Connection, Pending, Pop, Stage};
use crate::{CallsBuilder, Request};

impl EventLoop {
    /// Begins a command that may wait.
    pub(super) fn wait(&mut self, at: usize, call: &Call) {
        let Some(Some(connection)) = self.connections.get_mut(at) else {
            return;
        };
        let words: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
        let timeout = match blocking::timeout_of(&words) {
            Ok(timeout) => timeout,
            Err(text) => return connection.replies().error(text),
        };
        let mut command = CallsBuilder::default();
        command.push(words);
        let command = command.finish(connection.protocol);
        let request = Request::blocking(RequestId(connection.id), &command, timeout);
        connection.stage = Stage::Waiting(Pending::Pop(Pop::Waiting));
        self.ask(at, request.calls, false);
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

    /// Tells the node about a blocked client that has left.
    pub(super) fn abandon_wait(&mut self, connection: &Connection) {
        let id = RequestId(connection.id);
        if connection.is_waiting() && !self.early.forget(id) {
            self.unsent.push_back(Request::abandon(id));
            self.send_unsent();
        }
    }

    /// Gives the node the requests that end waits. None may be dropped, or a client that has left would take an element.
    pub(super) fn send_unsent(&mut self) {
        while let Some(request) = self.unsent.pop_front() {
            if let Err(Refused::Busy(request)) = self.shared.runtime.request(request) {
                return self.unsent.push_front(request);
            }
        }
    }

    /// Ends a wait without an element, unless an attempt in flight takes one. Returns whether the client was waiting.
    pub(super) fn end_wait(&mut self, at: usize, reason: Pop) -> bool {
        let Some(Some(connection)) = self.connections.get_mut(at) else {
            return false;
        };
        let Stage::Waiting(Pending::Pop(pop @ Pop::Waiting)) = &mut connection.stage else {
            return false;
        };
        *pop = reason;
        let id = RequestId(connection.id);
        if self.early.forget(id) {
            let mut nil = Vec::new();
            crate::Replies::new(&mut nil, connection.protocol).null_array();
            self.answer(at, &nil);
            self.woken.push(at);
        } else {
            self.unsent.push_back(Request::unblock(id));
            self.send_unsent();
        }
        true
    }

    /// `CLIENT UNBLOCK id`, as at the end of its time or with an error.
    pub(super) fn unblock(&mut self, at: usize, options: &[&[u8]]) {
        let id = crate::server::arguments::parse(options[0]);
        let error = match options.get(1).map(|word| word.to_ascii_uppercase()).as_deref() {
            None | Some(b"TIMEOUT") => Ok(None),
            Some(b"ERROR") => Ok(Some("UNBLOCKED client unblocked via CLIENT UNBLOCK")),
            Some(_) => Err("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"),
        };
        let outcome = error.and_then(|error| {
            let id = id.ok_or("ERR value is not an integer or out of range")?;
            let other = self.place(id);
            Ok(other.is_some_and(|other| self.end_wait(other, Pop::Unblocked(error))))
        });
        if let Some(Some(connection)) = self.connections.get_mut(at) {
            match outcome {
                Ok(is_ended) => connection.replies().integer(is_ended.into()),
                Err(text) => connection.replies().error(text),
            }
        }
    }
}
