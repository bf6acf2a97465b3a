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
    /// A non-blocking command that goes to the node.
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
    /// Bytes that are not a valid request, after which the server closes the connection.
    Malformed,
}

#[derive(Clone, Debug)]
pub(super) struct Blocking {
    pub(super) call: Call,
    /// The index of the argument that holds the timeout.
    pub(super) timeout_at: usize,
    pub(super) timeout: Option<Duration>,
}

/// The server's expected action for a command.
#[derive(Clone, Debug)]
enum Action {
    /// Sends a reply with this prefix.
    Reply(String),
    /// Forgets the watched keys.
    Unwatch,
    Submit(Call),
    Wait(Blocking),
    Watch(Vec<&'static str>),
    /// Submits the queued commands, and merges their replies with the local ones.
    Exec(Vec<Self>),
}

#[derive(Debug)]
struct Step {
    action: Action,
    protocol: u8,
    is_muted: bool,
}

#[derive(Default)]
pub(super) struct Session {
    /// The commands queued since `MULTI`, if a transaction is open.
    queued: Option<Vec<Action>>,
    has_failed: bool,
    is_resp3: bool,
    mutes_next: bool,
    /// The steps that have not begun.
    waiting: VecDeque<Step>,
    /// The steps of the request that is pending at the node.
    submitted: Vec<Step>,
    /// The keys that are watched before the first waiting step, with their revisions.
    watched: Vec<(&'static str, i64)>,
    /// The prefix of each expected reply.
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
    /// Notes a command that the client sends. It sends `Blocking`, `Hello` and `Skip` only outside
    /// of a transaction, and `Skip` only before `Plain`.
    pub(super) fn on_input(&mut self, input: Input) {
        let is_muted = std::mem::take(&mut self.mutes_next);
        let actions = match (input, self.queued.is_some()) {
            (Input::Plain(call), true) => self.queue(Action::Submit(call)),
            (Input::Plain(call), false) => vec![Action::Submit(call)],
            (Input::Echo(number), true) => self.queue(echo(number)),
            (Input::Echo(number), false) => vec![echo(number)],
            (Input::Unwatch, true) => self.queue(reply("+OK")),
            (Input::Unwatch, false) => vec![Action::Unwatch, reply("+OK")],
            (Input::Invalid(_), is_queueing) => {
                self.has_failed |= is_queueing;
                vec![reply("-ERR")]
            }

            // These errors do not abort a transaction.
            (Input::Multi | Input::Watch(_), true) | (Input::Exec | Input::Discard, false) => {
                vec![reply("-ERR")]
            }
            (Input::Watch(keys), false) => vec![Action::Watch(keys)],
            (Input::Multi, false) => {
                self.queued = Some(Vec::new());
                self.has_failed = false;
                vec![reply("+OK")]
            }
            (Input::Exec, true) if self.has_failed => self.discard("-EXECABORT"),
            (Input::Exec, true) => self.queued.take().map(Action::Exec).into_iter().collect(),
            (Input::Discard, true) => self.discard("+OK"),
            (Input::Reset, _) => {
                self.is_resp3 = false;
                self.discard("+RESET")
            }

            (Input::Blocking(blocking), _) => vec![Action::Wait(blocking)],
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
        self.waiting.extend(actions.into_iter().map(|action| Step { action, protocol, is_muted }));
        self.advance();
    }

    fn queue(&mut self, action: Action) -> Vec<Action> {
        self.queued.get_or_insert_default().push(action);
        vec![reply("+QUEUED")]
    }

    fn discard(&mut self, text: &str) -> Vec<Action> {
        self.queued = None;
        vec![Action::Unwatch, reply(text)]
    }

    /// Completes the leading steps that the server handles locally.
    fn advance(&mut self) {
        while let Some(step) = self.waiting.front_mut().filter(|_| self.submitted.is_empty()) {
            match &mut step.action {
                Action::Reply(start) => self.due.push_back(std::mem::take(start).into()),
                Action::Unwatch => self.watched.clear(),
                _ => return,
            }
            self.waiting.pop_front();
        }
    }

    /// Checks a request that the server submits for this connection.
    pub(super) fn on_request(&mut self, request: &Request) -> Result<(), Violation> {
        let calls: Vec<Vec<&[u8]>> = request.calls.iter().collect();
        let is_transaction = calls[0][0] == b"EXEC";
        let violation = |detail: &str| {
            let rule = if is_transaction { "transaction" } else { "pipeline" };
            Violation::new(rule, format!("the server submits `{:.40}`{detail}", request.calls))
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
            if !self.matches_calls(&step.action, calls) {
                let watched = &self.watched;
                return Err(violation(&format!(
                    " in place of {:.300}, watching {watched:?}",
                    format!("{:?}", step.action)
                )));
            }
            if step.protocol != request.calls.protocol() && !matches!(step.action, Action::Watch(_))
            {
                return Err(violation(" with the wrong version of RESP"));
            }
            self.submitted.push(step);
        }
        if is_transaction {
            self.watched.clear();
        }
        Ok(())
    }

    fn matches_calls(&self, action: &Action, calls: &[Vec<&[u8]>]) -> bool {
        let is_same = |sent: &Call, call: &[&[u8]]| {
            sent.iter().map(String::as_bytes).eq(call.iter().copied())
        };
        match (action, calls) {
            (Action::Submit(sent), [call]) => is_same(sent, call),
            (Action::Wait(sent), [header, call]) => {
                header[0] == b"BLOCK" && is_same(&sent.call, call)
            }
            (Action::Watch(keys), [call]) => is_same(&Input::Watch(keys.clone()).words(), call),
            (Action::Exec(queued), [header, calls @ ..]) => {
                let sent: Vec<&Action> =
                    queued.iter().filter(|it| matches!(it, Action::Submit(_))).collect();
                let mut expected = call(&["EXEC", &sent.len().to_string()]);
                expected.extend(
                    self.watched.iter().flat_map(|(key, it)| [key.to_string(), it.to_string()]),
                );
                is_same(&expected, header)
                    && sent.len() == calls.len()
                    && sent
                        .iter()
                        .zip(calls.chunks(1))
                        .all(|(action, call)| self.matches_calls(action, call))
            }
            _ => false,
        }
    }

    /// Records the response to the submitted request. Commands without a reply were postponed.
    pub(super) fn on_response(&mut self, event: &Event) {
        let mut steps = std::mem::take(&mut self.submitted).into_iter();
        let error = match event {
            Event::Done { replies, .. } => {
                for (reply, step) in replies::each(replies).zip(steps.by_ref()) {
                    let reply = self.client_reply(step.action, reply);
                    self.due.extend((!step.is_muted).then_some(reply));
                }
                steps.rev().for_each(|step| self.waiting.push_front(step));
                return self.advance();
            }
            Event::Refused { refusal: Refusal::Overloaded | Refusal::TimedOut, .. } => "-TRYAGAIN",
            Event::Refused { refusal: Refusal::TooLarge, .. } => "-ERR",
            Event::Refused { .. } => "-CLUSTERDOWN",
            _ => "-UNKNOWN",
        };
        self.due.extend(steps.filter(|step| !step.is_muted).map(|_| error.into()));
        self.advance();
    }

    fn client_reply(&mut self, action: Action, reply: &[u8]) -> Vec<u8> {
        match (action, replies::elements(reply)) {
            (Action::Watch(keys), Some(revisions)) => {
                self.watched.extend(keys.into_iter().zip(revisions.filter_map(replies::integer)));
                b"+OK".to_vec()
            }
            (Action::Exec(queued), Some(mut elements)) => {
                let mut merged = format!("*{}\r\n", queued.len()).into_bytes();
                for action in queued {
                    match action {
                        Action::Reply(line) => merged.extend((line + "\r\n").bytes()),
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
            if due.as_ref().is_none_or(|start| !is_match(reply, start)) {
                let expected = due.map_or("nothing".to_owned(), |start| quoted(&start));
                let detail = format!("a client gets {} in place of {expected}", quoted(reply));
                return Err(Violation::new("pipeline", detail));
            }
        }
        self.received.drain(..used);
        Ok(())
    }

    /// Checks that no work remains once the server and the client have read all bytes.
    pub(super) fn check_progress(&self) -> Result<(), Violation> {
        let detail = match (self.due.front(), self.waiting.front()) {
            (Some(start), _) => format!("a client does not get {}", quoted(start)),
            (None, Some(step)) if self.submitted.is_empty() => {
                format!("the server does not begin {:.300}", format!("{:?}", step.action))
            }
            _ => return Ok(()),
        };
        Err(Violation::new("pipeline", detail))
    }

    /// The blocking command that is pending at the node, if any.
    pub(super) fn blocking(&self) -> Option<&Blocking> {
        match &self.submitted.first()?.action {
            Action::Wait(blocking) => Some(blocking),
            _ => None,
        }
    }

    /// The number of commands that have not completed.
    pub(super) fn pending_len(&self) -> usize {
        self.waiting.len() + self.submitted.len()
    }
}

fn reply(start: &str) -> Action {
    Action::Reply(start.into())
}

/// Whether a reply has this start. In a pipeline, `REJECTED` may precede a code that clients retry.
fn is_match(reply: &[u8], start: &[u8]) -> bool {
    let Some(cause) = reply.strip_prefix(b"-REJECTED ") else {
        return reply.starts_with(start);
    };
    let retried = ["CLUSTERDOWN", "LOADING", "TRYAGAIN"].map(str::as_bytes);
    retried.iter().any(|code| cause.starts_with(code))
        && start.strip_prefix(b"-").is_some_and(|start| cause.starts_with(start))
}

fn echo(number: u64) -> Action {
    let digits = number.to_string();
    reply(&format!("${}\r\n{digits}", digits.len()))
}

fn quoted(reply: &[u8]) -> String {
    format!("`{:.200}`", reply.escape_ascii().to_string())
}
