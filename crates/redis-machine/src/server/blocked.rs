//! Connections in a blocking command. The node does the waiting (`src/node/blocked.rs`); this module tells it when a client gives up.

use std::time::Duration;

use redis_commands::internal::block_ms;
use runtime::Refused;
use transport::RequestId;

use super::connection::{Call, Connection, Question, Stage};
use super::front::Front;
use crate::{CallsBuilder, Request, find_command};

/// The commands that wait, and whether their time stands first or last.
const BLOCKING: &[(&str, bool)] = &[
    ("BLMOVE", false),
    ("BLMPOP", true),
    ("BLPOP", false),
    ("BRPOP", false),
    ("BRPOPLPUSH", false),
    ("BZMPOP", true),
    ("BZPOPMAX", false),
    ("BZPOPMIN", false),
];

pub(super) fn is_blocking(name: &str, call: &[&[u8]]) -> bool {
    match name.as_bytes().first() {
        Some(b'B') => BLOCKING.iter().any(|(own, _)| *own == name),
        Some(b'X') => block_ms(call).is_some(),
        _ => false,
    }
}

/// Why a blocked client ends early, if it does.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Pop {
    Waiting,
    /// `CLIENT UNBLOCK`, with the error that stands for nil.
    Unblocked(Option<&'static str>),
    /// The server stops. Without an element the connection closes without a reply, so that its client repeats the command elsewhere.
    Stopping,
}

impl Front {
    /// Begins a command that may wait.
    pub(super) fn wait(&mut self, at: usize, call: &Call) {
        let Some(Some(connection)) = self.connections.get_mut(at) else {
            return;
        };
        let words: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
        let spec = find_command(words[0]);
        let is_first = spec.is_some_and(|spec| BLOCKING.contains(&(spec.name, true)));
        let timeout = match block_ms(&words) {
            // The reply to another word is an error, which the machine gives.
            Some(ms) => {
                let ms = super::clients::parse(ms).filter(|&ms| ms > 0);
                Ok(ms.map(Duration::from_millis))
            }
            None => timeout(words[if is_first { 1 } else { words.len() - 1 }]),
        };
        let timeout = match timeout {
            Ok(timeout) => timeout,
            Err(text) => return connection.replies().error(text),
        };
        let mut command = CallsBuilder::default();
        command.push(words);
        let command = command.finish(connection.protocol);
        let request = Request::blocking(RequestId(connection.id), &command, timeout);
        connection.stage = Stage::Waiting(Question::Pop(Pop::Waiting));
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
    pub(super) fn part_from(&mut self, connection: &Connection) {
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
        let Stage::Waiting(Question::Pop(pop @ Pop::Waiting)) = &mut connection.stage else {
            return false;
        };
        *pop = reason;
        let id = RequestId(connection.id);
        if self.early.forget(id) {
            let mut nil = Vec::new();
            crate::Replies::new(&mut nil, connection.protocol).null_array();
            self.answer(at, &nil);
            self.stirred.push(at);
        } else {
            self.unsent.push_back(Request::unblock(id));
            self.send_unsent();
        }
        true
    }

    /// `CLIENT UNBLOCK id`, as at the end of its time or with an error.
    pub(super) fn unblock(&mut self, at: usize, options: &[&[u8]]) {
        let id = super::clients::parse(options[0]);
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

/// The seconds that a client waits at most. `None`: for ever.
fn timeout(word: &[u8]) -> Result<Option<Duration>, &'static str> {
    let seconds = super::clients::parse::<f64>(word).filter(|seconds| !seconds.is_nan());
    let seconds = seconds.ok_or("ERR timeout is not a float or out of range")?;
    if seconds < 0.0 {
        return Err("ERR timeout is negative");
    }
    let timeout = Duration::try_from_secs_f64(seconds);
    let timeout = timeout.ok().filter(|timeout| timeout.as_millis() < i64::MAX as u128);
    let timeout = timeout.ok_or("ERR timeout is out of range")?;
    // Less than a millisecond is a millisecond, and not for ever.
    Ok((seconds > 0.0).then_some(timeout.max(Duration::from_millis(1))))
}

#[cfg(test)]
mod tests {
    use super::timeout;

    #[test]
    fn a_time_is_a_number_of_seconds() {
        assert_eq!(timeout(b"0"), Ok(None));
        assert_eq!(timeout(b"0.0001").unwrap().unwrap().as_micros(), 1_000);
        assert_eq!(timeout(b"1.5").unwrap().unwrap().as_millis(), 1_500);
        for word in ["x", "nan", "-1", "inf", "1e300", "9223372036854775807"] {
            assert!(timeout(word.as_bytes()).is_err(), "{word}");
        }
    }
}
