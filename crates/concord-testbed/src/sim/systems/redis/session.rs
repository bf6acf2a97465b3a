//! The specification of one connection, which shares no code with the server.
//!
//! It turns the commands that a client sends into the requests that the node must get, and the
//! node's responses into the replies that the client must get. `model` checks those responses.
//!
//! | rule | holds if |
//! |---|---|
//! | `pipeline` | each command reaches the node once and in order, after the earlier ones have ended; each reply is that of its command |
//! | `transaction` | `EXEC` submits exactly the queued commands with the revisions of the watched keys, and nothing after an error while queueing |

use std::collections::VecDeque;
use std::time::Duration;

use redis_machine::{Access, Event, Refusal, Request, find_command};
use simulator::Violation;

use super::commands::{Call, call};
use super::replies;

/// A command of a client.
#[derive(Clone, Debug)]
pub(super) enum Input {
    /// A command of the log that does not wait.
    Plain(Call),
    Blocking(Blocking),
    /// A command that the server rejects by itself.
    Invalid(Call),
    Echo(u64),
    Watch(Vec<&'static str>),
    Unwatch,
    Multi,
    Exec,
    Discard,
    Reset,
    /// Switches to RESP3.
    Hello,
    /// Suppresses the reply to the next command.
    Skip,
    Quit,
    /// Bytes that are no request, after which the server closes the connection.
    Malformed,
}

#[derive(Clone, Debug)]
pub(super) struct Blocking {
    pub(super) call: Call,
    /// The index of the argument that holds the timeout.
    pub(super) timeout_at: usize,
    pub(super) timeout: Option<Duration>,
}

/// What the server must do for a command.
#[derive(Clone, Debug)]
enum Duty {
    /// Gives a reply that begins so.
    Reply(String),
    /// Forgets the watched keys.
    Unwatch,
    Submit(Call),
    Wait(Blocking),
    Watch(Vec<&'static str>),
    /// Submits the commands among these, and inserts the replies.
    Exec(Vec<Self>),
}

#[derive(Debug)]
struct Step {
    duty: Duty,
    protocol: u8,
    is_muted: bool,
}

#[derive(Default)]
pub(super) struct Session {
    /// The state after the commands that were sent.
    queued: Option<Vec<Duty>>,
    has_failed: bool,
    is_resp3: bool,
    mutes_next: bool,
    /// The steps that have not begun, and those of the request that the node has.
    waiting: VecDeque<Step>,
    submitted: Vec<Step>,
    /// The keys that are watched before the first waiting step, with their revisions.
    watched: Vec<(&'static str, i64)>,
    /// How each reply that is due begins.
    due: VecDeque<Vec<u8>>,
    /// The start of a reply that is still incomplete.
    received: Vec<u8>,
}

impl Input {
    pub(super) fn words(&self) -> Call {
        match self {
            Self::Plain(call) | Self::Invalid(call) | Self::Blocking(Blocking { call, .. }) => {
                call.clone()
            }
            Self::Echo(number) => call(&["ECHO", &number.to_string()]),
            Self::Watch(keys) => call(&[&["WATCH"], &keys[..]].concat()),
            Self::Unwatch => call(&["UNWATCH"]),
            Self::Multi => call(&["MULTI"]),
            Self::Exec => call(&["EXEC"]),
            Self::Discard => call(&["DISCARD"]),
            Self::Reset => call(&["RESET"]),
            Self::Hello => call(&["HELLO", "3"]),
            Self::Skip => call(&["CLIENT", "REPLY", "SKIP"]),
            Self::Quit => call(&["QUIT"]),
            Self::Malformed => Vec::new(),
        }
    }
}

impl Session {
    /// Notes a command that the client sends. It sends `Blocking`, `Hello` and `Skip` only outside of
    /// a transaction, and `Skip` only before `Plain`.
    pub(super) fn on_input(&mut self, input: Input) {
        let is_muted = std::mem::take(&mut self.mutes_next);
        let duties = match (input, self.queued.is_some()) {
            (Input::Plain(call), true) => self.queue(Duty::Submit(call)),
            (Input::Plain(call), false) => vec![Duty::Submit(call)],
            (Input::Echo(number), true) => self.queue(echo(number)),
            (Input::Echo(number), false) => vec![echo(number)],
            (Input::Unwatch, true) => self.queue(reply("+OK")),
            (Input::Unwatch, false) => vec![Duty::Unwatch, reply("+OK")],
            (Input::Invalid(_), is_queueing) => {
                self.has_failed |= is_queueing;
                vec![reply("-ERR")]
            }

            // These errors do not abort a transaction.
            (Input::Multi | Input::Watch(_), true) | (Input::Exec | Input::Discard, false) => {
                vec![reply("-ERR")]
            }
            (Input::Watch(keys), false) => vec![Duty::Watch(keys)],
            (Input::Multi, false) => {
                self.queued = Some(Vec::new());
                self.has_failed = false;
                vec![reply("+OK")]
            }
            (Input::Exec, true) if self.has_failed => self.discard("-EXECABORT"),
            (Input::Exec, true) => self.queued.take().map(Duty::Exec).into_iter().collect(),
            (Input::Discard, true) => self.discard("+OK"),
            (Input::Reset, _) => {
                self.is_resp3 = false;
                self.discard("+RESET")
            }

            (Input::Blocking(blocking), _) => vec![Duty::Wait(blocking)],
            (Input::Hello, _) => {
                self.is_resp3 = true;
                vec![reply("%7")]
            }
            (Input::Skip, _) => {
                self.mutes_next = true;
                Vec::new()
            }
            (Input::Quit, _) => vec![reply("+OK")],
            (Input::Malformed, _) => vec![reply("-ERR Protocol error")],
        };

        let protocol = if self.is_resp3 { 3 } else { 2 };
        self.waiting.extend(duties.into_iter().map(|duty| Step { duty, protocol, is_muted }));
        self.advance();
    }

    fn queue(&mut self, duty: Duty) -> Vec<Duty> {
        self.queued.get_or_insert_default().push(duty);
        vec![reply("+QUEUED")]
    }

    fn discard(&mut self, text: &str) -> Vec<Duty> {
        self.queued = None;
        vec![Duty::Unwatch, reply(text)]
    }

    /// Passes the steps that need no node.
    fn advance(&mut self) {
        while let Some(step) = self.waiting.front_mut().filter(|_| self.submitted.is_empty()) {
            match &mut step.duty {
                Duty::Reply(start) => self.due.push_back(std::mem::take(start).into()),
                Duty::Unwatch => self.watched.clear(),
                _ => return,
            }
            self.waiting.pop_front();
        }
    }

    /// Checks a request that the server submits for this connection.
    pub(super) fn on_request(&mut self, request: &Request) -> Result<(), Violation> {
        let calls: Vec<Vec<&[u8]>> = request.calls.iter().collect();
        let is_transaction = calls[0][0] == b"EXEC";
        let violation = |what: &str| {
            let rule = if is_transaction { "transaction" } else { "pipeline" };
            Violation::new(rule, format!("the server submits `{:.40}`{what}", request.calls))
        };
        if !self.submitted.is_empty() {
            return Err(violation(" before the previous request has ended"));
        }
        let is_read = |name| find_command(name).is_some_and(|it| it.access() == Access::Read);
        if request.is_read && !request.calls.names().all(is_read) {
            return Err(violation(" as a read"));
        }

        let is_batch = !matches!(calls[0][0], b"BLOCK" | b"EXEC" | b"WATCH");
        for calls in calls.chunks(if is_batch { 1 } else { calls.len() }) {
            let Some(step) = self.waiting.pop_front() else {
                return Err(violation(", although no command is due"));
            };
            if !self.is_done_by(&step.duty, calls) {
                let watched = &self.watched;
                return Err(violation(&format!(
                    " in place of {:.300}, watching {watched:?}",
                    format!("{:?}", step.duty)
                )));
            }
            if step.protocol != request.calls.protocol() && !matches!(step.duty, Duty::Watch(_)) {
                return Err(violation(" with the wrong version of RESP"));
            }
            self.submitted.push(step);
        }
        if is_transaction {
            self.watched.clear();
        }
        Ok(())
    }

    fn is_done_by(&self, duty: &Duty, calls: &[Vec<&[u8]>]) -> bool {
        let is_same = |sent: &Call, call: &[&[u8]]| {
            sent.iter().map(String::as_bytes).eq(call.iter().copied())
        };
        match (duty, calls) {
            (Duty::Submit(sent), [call]) => is_same(sent, call),
            (Duty::Wait(sent), [header, call]) => {
                header[0] == b"BLOCK" && is_same(&sent.call, call)
            }
            (Duty::Watch(keys), [call]) => is_same(&Input::Watch(keys.clone()).words(), call),
            (Duty::Exec(queued), [header, calls @ ..]) => {
                let sent: Vec<&Duty> =
                    queued.iter().filter(|it| matches!(it, Duty::Submit(_))).collect();
                let mut right = call(&["EXEC", &sent.len().to_string()]);
                right.extend(
                    self.watched.iter().flat_map(|(key, it)| [key.to_string(), it.to_string()]),
                );
                is_same(&right, header)
                    && sent.len() == calls.len()
                    && sent
                        .iter()
                        .zip(calls.chunks(1))
                        .all(|(duty, call)| self.is_done_by(duty, call))
            }
            _ => false,
        }
    }

    /// Notes the end of the submitted request. The node has postponed the commands that have no reply.
    pub(super) fn on_response(&mut self, event: &Event) {
        let mut steps = std::mem::take(&mut self.submitted).into_iter();
        let error = match event {
            Event::Done { replies, .. } => {
                for (reply, step) in replies::each(replies).zip(steps.by_ref()) {
                    let reply = self.client_reply(step.duty, reply);
                    self.due.extend((!step.is_muted).then_some(reply));
                }
                steps.rev().for_each(|step| self.waiting.push_front(step));
                return self.advance();
            }
            Event::Refused { refusal: Refusal::Overloaded, .. } => "-TRYAGAIN",
            Event::Refused { refusal: Refusal::TooLarge, .. } => "-ERR",
            Event::Refused { .. } => "-CLUSTERDOWN",
            _ => "-UNKNOWN",
        };
        self.due.extend(steps.filter(|step| !step.is_muted).map(|_| error.into()));
        self.advance();
    }

    fn client_reply(&mut self, duty: Duty, reply: &[u8]) -> Vec<u8> {
        match (duty, replies::elements(reply)) {
            (Duty::Watch(keys), Some(revisions)) => {
                self.watched.extend(keys.into_iter().zip(revisions.filter_map(replies::integer)));
                b"+OK".to_vec()
            }
            (Duty::Exec(queued), Some(mut elements)) => {
                let mut merged = format!("*{}\r\n", queued.len()).into_bytes();
                for duty in queued {
                    match duty {
                        Duty::Reply(line) => merged.extend((line + "\r\n").bytes()),
                        _ => merged.extend(elements.next().unwrap_or_default()),
                    }
                }
                merged
            }
            _ => reply.to_vec(),
        }
    }

    /// Checks bytes that the client reads.
    pub(super) fn on_output(&mut self, bytes: &[u8]) -> Result<(), Violation> {
        self.received.extend_from_slice(bytes);
        let mut used = 0;
        for reply in replies::each(&self.received) {
            used += reply.len();
            let due = self.due.pop_front();
            if due.as_ref().is_none_or(|start| !reply.starts_with(start)) {
                let right = due.map_or("nothing".to_owned(), |start| shown(&start));
                let what = format!("a client gets {} in place of {right}", shown(reply));
                return Err(Violation::new("pipeline", what));
            }
        }
        self.received.drain(..used);
        Ok(())
    }

    /// Checks that nothing is left to do, after the server has got all bytes and the client has read all.
    pub(super) fn check_progress(&self) -> Result<(), Violation> {
        let what = match (self.due.front(), self.waiting.front()) {
            (Some(start), _) => format!("a client does not get {}", shown(start)),
            (None, Some(step)) if self.submitted.is_empty() => {
                format!("the server does not begin {:.300}", format!("{:?}", step.duty))
            }
            _ => return Ok(()),
        };
        Err(Violation::new("pipeline", what))
    }

    /// The blocking command that the node has.
    pub(super) fn blocking(&self) -> Option<&Blocking> {
        match &self.submitted.first()?.duty {
            Duty::Wait(blocking) => Some(blocking),
            _ => None,
        }
    }

    /// The number of commands that have not ended.
    pub(super) fn open_len(&self) -> usize {
        self.waiting.len() + self.submitted.len()
    }
}

fn reply(start: &str) -> Duty {
    Duty::Reply(start.into())
}

fn echo(number: u64) -> Duty {
    let digits = number.to_string();
    reply(&format!("${}\r\n{digits}", digits.len()))
}

fn shown(reply: &[u8]) -> String {
    format!("`{:.200}`", reply.escape_ascii().to_string())
}
