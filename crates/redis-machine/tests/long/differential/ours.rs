//! The system under test: the state machine, with the connection state for `WATCH` and `MULTI`.

use std::time::{SystemTime, UNIX_EPOCH};

use raft_core::Index;
use redis_machine::{Access, Calls, CallsBuilder, Command, Machine, find_command};

use super::commands::PATTERNS;
use super::grammar::Call;
use super::reply::{Compare, Value};

pub(super) struct TestMachine {
    machine: Machine,
    protocol: u8,
    /// Watched keys and their revisions.
    watched: Vec<Vec<u8>>,
    /// The calls since `MULTI`.
    queued: Option<Vec<Call>>,
}

impl TestMachine {
    pub(super) fn new(protocol: u8) -> Self {
        Self { machine: Machine::newest(), protocol, watched: Vec::new(), queued: None }
    }

    /// Reloads the state from a snapshot. Returns `false` if that has changed the state.
    pub(super) fn reload(&mut self) -> bool {
        let (mut copy, mut snapshot) = (Machine::default(), self.machine.snapshot());
        for command in snapshot.by_ref() {
            copy.load(&command);
            self.machine.adopt(&command);
        }
        copy.loaded(snapshot.index());
        let is_equal = copy == self.machine;
        self.machine = copy;
        is_equal
    }

    /// Executes a call, and returns the reply and whether it matches `real`. Returns `None` for
    /// calls to which a connection replies by itself.
    pub(super) fn check_reply(&mut self, call: &Call, real: &Value) -> Option<(Value, bool)> {
        match &call[0].to_ascii_uppercase()[..] {
            b"MULTI" => {
                self.queued.get_or_insert_default();
                return None;
            }
            b"EXEC" => {
                let queued = self.queued.take()?;
                return Some(self.execute(&queued, real));
            }
            _ => {}
        }

        let is_watch = call[0].eq_ignore_ascii_case(b"WATCH");
        if let Some(queued) = &mut self.queued {
            // Inside a transaction `WATCH` is rejected, and the transaction continues.
            if !is_watch {
                queued.push(call.clone());
            }
            return None;
        }
        if is_watch {
            let revisions = self.read(&[call]).parts;
            for (key, revision) in call[1..].iter().zip(revisions) {
                self.watched.extend([key.clone(), revision.text]);
            }
            return None;
        }

        let compare = compare(call);
        let all = match compare {
            Compare::Random(list) | Compare::Removed(list) => Some(self.elements(list, call)),
            _ => None,
        };
        let is_read = find_command(&call[0]).is_some_and(|spec| spec.access() == Access::Read);
        let read = is_read.then(|| self.read(&[call]));
        let own = self.apply(&[call]);
        let agrees = match &all {
            Some(all) => own.agrees(real, compare) && has_only(&own, all, call),
            // A read must return the same reply whether or not it goes through the log.
            None => own.agrees(real, compare) && read.is_none_or(|read| read.agrees(&own, compare)),
        };
        Some((own, agrees))
    }

    /// Executes a single call, without comparing its reply.
    pub(super) fn reply(&mut self, call: &Call) -> Value {
        self.apply(&[call])
    }

    /// The requests of a backup.
    pub(super) fn backup(&self) -> Vec<Call> {
        let mut snapshot = self.machine.snapshot();
        let requests = std::iter::from_fn(|| snapshot.next_requests()).flatten();
        let requests: Vec<u8> = requests.collect();
        let mut rest = &requests[..];
        let values = std::iter::from_fn(|| Value::read(&mut rest));
        values.map(|request| request.parts.into_iter().map(|word| word.text).collect()).collect()
    }

    fn execute(&mut self, queued: &[Call], real: &Value) -> (Value, bool) {
        let mut exec = vec![b"EXEC".to_vec(), queued.len().to_string().into_bytes()];
        exec.append(&mut self.watched);
        let calls: Vec<&Call> = [&exec].into_iter().chain(queued).collect();
        let own = self.apply(&calls);
        let mut pairs = own.parts.iter().zip(&real.parts).zip(queued);
        let agrees = own.kind == real.kind
            && own.parts.len() == real.parts.len()
            && pairs.all(|((own, real), call)| own.agrees(real, compare(call)));
        (own, agrees)
    }

    /// Runs the command `list` to get all elements from which `call` chooses at random.
    fn elements(&self, list: &str, call: &Call) -> Vec<Vec<u8>> {
        let words = list.split(' ').map(|word| match word {
            "key" => call.get(1).cloned().unwrap_or_default(),
            word => word.as_bytes().to_vec(),
        });
        let all = self.read(&[&words.collect()]);
        all.texts().into_iter().map(<[u8]>::to_vec).collect()
    }

    fn read(&self, calls: &[&Call]) -> Value {
        let mut replies = Vec::new();
        self.machine.read(&self.calls(calls), &mut replies);
        Value::read(&mut &replies[..]).expect("a reply")
    }

    fn apply(&mut self, calls: &[&Call]) -> Value {
        let calls = self.calls(calls);
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let command = Command { time_ms: now.as_millis() as u64, calls };
        let index = Index(self.machine.applied().0 + 1);
        let mut replies = Vec::new();
        self.machine.apply(index, &command, Some(&mut replies));

        let mut rest = &replies[..];
        let reply = Value::read(&mut rest).expect("a reply");
        assert!(rest.is_empty(), "more than one reply: {}", replies.escape_ascii());
        reply
    }

    fn calls(&self, calls: &[&Call]) -> Calls {
        let mut builder = CallsBuilder::default();
        for call in calls {
            builder.push(call.iter().map(|word| &word[..]));
        }
        builder.finish(self.protocol)
    }
}

fn compare(call: &Call) -> Compare {
    let name = String::from_utf8_lossy(&call[0]).to_uppercase();
    let is_match = |text: &str| text.split(' ').next() == Some(&name);
    PATTERNS.iter().find(|(text, _)| is_match(text)).map_or(Compare::Same, |row| row.1)
}

/// Whether all elements of a reply are in `all`, and are distinct unless a negative count allows
/// repetitions.
fn has_only(own: &Value, all: &[Vec<u8>], call: &Call) -> bool {
    let texts = own.texts();
    let can_repeat = call.get(2).is_some_and(|count| count.starts_with(b"-"));
    let is_repeated = own.parts.iter().enumerate().any(|(at, part)| own.parts[..at].contains(part));
    let is_text = matches!(own.kind, '$' | '*' | '~');
    !is_text
        || texts.iter().all(|text| text.is_empty() || all.iter().any(|known| known == text))
            && (can_repeat || call.len() > 3 || !is_repeated)
}

/// The subcommands of `XGROUP` and `XINFO`, with their minimum and maximum arity.
const SUBCOMMANDS: [(&str, usize, usize); 9] = [
    ("CONSUMERS", 4, 4),
    ("CREATE", 5, usize::MAX),
    ("CREATECONSUMER", 5, 5),
    ("DELCONSUMER", 5, 5),
    ("DESTROY", 4, 4),
    ("GROUPS", 3, 3),
    ("HELP", 2, 2),
    ("SETID", 5, usize::MAX),
    ("STREAM", 3, usize::MAX),
];

/// Whether the subcommand, if any, is valid. `redis-server` checks this before it executes a
/// transaction.
fn is_subcommand_valid(call: &Call) -> bool {
    let accepts = |&&(name, min, max): &&(&str, usize, usize)| {
        call[1].eq_ignore_ascii_case(name.as_bytes()) && (min..=max).contains(&call.len())
    };
    let is_container =
        ["XGROUP", "XINFO"].iter().any(|name| call[0].eq_ignore_ascii_case(name.as_bytes()));
    !is_container || call.len() > 1 && SUBCOMMANDS.iter().any(|row| accepts(&row))
}

/// Whether a call can be compared. Its arity must be valid, because the server rejects other calls
/// before they reach the state machine. `LPOS` with the minimum rank is excluded, because it
/// overflows in Redis 7.0.
pub(super) fn is_comparable(call: &Call) -> bool {
    let min = i64::MIN.to_string();
    let overflows = call[0] == b"LPOS" && call.iter().any(|word| *word == min.as_bytes());
    is_subcommand_valid(call)
        && !overflows
        && find_command(&call[0]).is_some_and(|spec| spec.takes(call.len()))
}
