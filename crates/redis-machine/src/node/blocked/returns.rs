//! Returning popped elements to their key when the blocked client has disconnected.
//! The conditions are described in `machine/receipts.rs` of `redis-commands`.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use redis_commands::internal::{RECEIPTS_MAX, VALID_MS, first_len};
use transport::{Bytes, RequestId, Time};

use crate::{Calls, CallsBuilder, Event, find_command};

const RECEIPT_LIFETIME: Duration = Duration::from_millis(VALID_MS);

/// The maximum total size of the recent replies, excluding the latest.
const RECENT_BYTES_MAX: usize = 16 << 20;

/// The delay before a return is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The result of a blocking pop.
#[derive(Debug)]
pub(super) struct Popped {
    pub(super) number: u64,
    pub(super) command: Calls,
    pub(super) reply: Bytes,
}

#[derive(Debug, Default)]
pub(super) struct Returns {
    /// Recently emitted results, with their times. A client may disconnect before it receives its
    /// result.
    recent: VecDeque<(RequestId, Time, Popped)>,
    recent_bytes: usize,
    /// Pending returns, each with the time to submit it and the deadline for retries.
    due: VecDeque<(Time, Time, Popped)>,
    in_flight: BTreeMap<u64, (Time, Popped)>,
}

impl Returns {
    /// Records the result of the request `id`. Without a request, schedules its return immediately.
    pub(super) fn keep(&mut self, id: Option<RequestId>, popped: Popped, now: Time) {
        if popped.push().is_none() {
            return;
        }
        let Some(id) = id else {
            return self.due.push_front((now, now + RECEIPT_LIFETIME, popped));
        };
        while self.recent.len() >= RECEIPTS_MAX || self.recent_bytes > RECENT_BYTES_MAX {
            self.take_recent(0);
        }
        self.recent_bytes += popped.reply.len();
        self.recent.push_back((id, now, popped));
    }

    fn take_recent(&mut self, index: usize) -> Option<Popped> {
        let (_, _, popped) = self.recent.remove(index)?;
        self.recent_bytes -= popped.reply.len();
        Some(popped)
    }

    /// Removes the last result for an ID. Reuse of the ID shows that its client received the
    /// result.
    pub(super) fn forget(&mut self, id: RequestId) -> Option<Popped> {
        let index = self.recent.iter().rposition(|recent| recent.0 == id)?;
        self.take_recent(index)
    }

    /// Schedules the return of the last result for this ID, which never reached its client.
    pub(super) fn undelivered(&mut self, id: RequestId, now: Time) {
        if let Some(popped) = self.forget(id) {
            self.keep(None, popped, now);
        }
    }

    /// The next return to submit, with the number of its wait.
    pub(super) fn next(&mut self, node: Option<u64>, now: Time) -> Option<(u64, Calls)> {
        while self.recent.front().is_some_and(|recent| recent.1 + RECEIPT_LIFETIME <= now) {
            self.take_recent(0);
        }

        self.due.front().filter(|due| due.0 <= now)?;
        let (_, until, popped) = self.due.pop_front()?;
        let (name, number) = (popped.push()?, popped.number);
        let (node, client) = (node?.to_string(), number.to_string());
        let scalars = scalars(&popped.reply);
        let (key, elements) = scalars.split_first()?;

        let mut call = vec![&b"RETURN"[..], node.as_bytes(), client.as_bytes(), name, key];
        // Reversing pushes the first element last, and puts scores before their members.
        call.extend(elements.iter().rev());
        let mut builder = CallsBuilder::default();
        builder.push(call);

        self.in_flight.insert(number, (until, popped));
        Some((number, builder.finish(2)))
    }

    pub(super) fn on_response(&mut self, number: u64, response: &Event, now: Time) {
        let Some((until, popped)) = self.in_flight.remove(&number) else { return };
        // A return uses up the receipt of its pop, so a retry is safe.
        if !matches!(response, Event::Done { .. }) && now < until {
            self.due.push_back((now + RETRY_DELAY, until, popped));
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.due.front().map(|due| due.0)
    }
}

impl Popped {
    /// The command that puts the elements back, or `None` if they were moved to another list or are
    /// pending in a consumer group.
    fn push(&self) -> Option<&'static [u8]> {
        let call = self.command.iter().next()?;
        let is_left = || {
            let keys: usize = std::str::from_utf8(call.get(2)?).ok()?.parse().ok()?;
            Some(call.get(keys.checked_add(3)?)?.eq_ignore_ascii_case(b"LEFT"))
        };
        match find_command(call[0])?.name {
            "BLPOP" => Some(b"LPUSH"),
            "BLMPOP" if is_left()? => Some(b"LPUSH"),
            "BRPOP" | "BLMPOP" => Some(b"RPUSH"),
            "BZMPOP" | "BZPOPMAX" | "BZPOPMIN" => Some(b"ZADD"),
            _ => None,
        }
    }
}

/// Extracts the strings and numbers of a reply, flattening nested arrays.
fn scalars(mut reply: &[u8]) -> Vec<&[u8]> {
    let mut scalars = Vec::new();
    while let Some(head) = reply.iter().position(|&byte| byte == b'\n') {
        let len = if reply[0] == b'$' { first_len(reply) } else { Some(head + 1) };
        let Some(len) = len else { break };
        if reply[0] == b'$' {
            scalars.push(&reply[head + 1..(len - 2).max(head + 1)]);
        } else if reply[0] == b',' {
            scalars.push(reply[1..head].trim_ascii_end());
        }
        reply = &reply[len..];
    }
    scalars
}

#[cfg(test)]
mod tests {
    use super::scalars;

    #[test]
    fn scalars_flattens_nested_arrays() {
        let reply = b"*2\r\n$1\r\nk\r\n*2\r\n$0\r\n\r\n$3\r\na\nb\r\n";
        assert_eq!(scalars(reply), [&b"k"[..], b"", b"a\nb"]);
        assert_eq!(scalars(b"-ERR x\r\n"), [b""; 0]);
    }
}
