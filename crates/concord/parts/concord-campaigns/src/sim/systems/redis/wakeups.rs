//! The rule `wake-up`: an entry that makes an element available to a blocked client must also wake
//! a client that waits for that key.
//!
//! The rule derives the waiting clients from the log, and does not use the machine's queues. It
//! does not check their order. A check at the client would miss a lost wake-up, because the node's
//! periodic scan hides it.

use redis_machine::{Calls, CallsBuilder, Command, Machine};
use simulator::Violation;
use transport::internal::SortedMap;

use super::entry::Entry;
use super::keys::KeySet;
use super::replies;

/// A client ID: the node's random ID, and a client number within that node.
pub(super) type Client = (u64, u64);

#[derive(Default)]
pub(super) struct Wakeups(SortedMap<Client, Waiter>);

struct Waiter {
    command: Calls,
    keys: KeySet,
    until_ms: i64,
    /// Whether it was woken since its last attempt. Elements may then be reserved for it.
    is_woken: bool,
}

impl Wakeups {
    /// Checks an entry that has woken the clients in `woken`.
    pub(super) fn check(
        &mut self,
        entry: &Entry<'_>,
        woken: &[Client],
        machine: &Machine,
    ) -> Result<(), Violation> {
        let changed = entry.named.union(self.update_waiters(entry));
        for client in woken {
            let Some(waiter) = self.0.get_mut(client) else { continue };
            waiter.is_woken = true;
            // A reader reserves nothing, and is served without another attempt.
            if waiter.command.first_name() == Some(b"XREAD") {
                self.0.remove(client);
            }
        }

        let is_reserved = |keys| self.0.values().any(|it| it.is_woken && it.keys.intersects(keys));
        let is_missed = |waiter: &&Waiter| {
            waiter.keys.intersects(changed)
                && waiter.keys.iter().any(|key| entry.after[key].exists())
                && !is_reserved(waiter.keys)
                && can_be_served(&waiter.command, machine)
        };
        self.0.values().find(is_missed).map_or(Ok(()), |waiter| {
            let detail = format!("wakes nobody, although `{:.40}` could be served", waiter.command);
            Err(entry.violation("wake-up", &detail))
        })
    }

    /// The keys for which clients wait.
    pub(super) fn awaited(&self) -> KeySet {
        self.0.values().fold(KeySet::default(), |keys, waiter| keys.union(waiter.keys))
    }

    /// Updates the waiting clients for an entry. Returns the keys of those that stopped waiting.
    fn update_waiters(&mut self, entry: &Entry<'_>) -> KeySet {
        let leaving = entry.calls.first().filter(|call| matches!(call[0], b"AWAIT" | b"LEAVE"));
        let leaving = leaving.map(|header| client(header));
        let mut released = KeySet::default();
        self.0.retain(|&client, waiter| {
            let stays = entry.time_ms < waiter.until_ms && Some(client) != leaving;
            if !stays {
                released = released.union(waiter.keys);
            }
            stays
        });

        if let Some([header, call]) = entry.attempt().filter(|_| replies::would_block(entry.reply))
        {
            let left_ms = replies::number(header[3]).filter(|&left_ms| left_ms > 0);
            let waiter = Waiter {
                command: next_attempt(call, entry.reply, 2),
                keys: KeySet::of(call),
                until_ms: left_ms.map_or(i64::MAX, |left_ms| entry.time_ms + left_ms),
                is_woken: false,
            };
            self.0.insert(client(header), waiter);
        }
        released
    }
}

fn client(header: &[&[u8]]) -> Client {
    let number = |word| String::from_utf8_lossy(word).parse().expect("a node writes numbers");
    (number(header[1]), number(header[2]))
}

/// The command for a blocked client's next attempt. `reply` may resolve `$` to a stream ID.
pub(super) fn next_attempt(call: &[&[u8]], reply: &[u8], protocol: u8) -> Calls {
    let mut call = call.to_vec();
    if let Some((id, last)) = reply.strip_prefix(b"-READFROM ").zip(call.last_mut()) {
        *last = id.trim_ascii_end();
    }
    let mut builder = CallsBuilder::default();
    builder.push(call);
    builder.finish(protocol)
}

/// Whether an attempt of a blocking command would find something.
pub(super) fn can_be_served(command: &Calls, machine: &Machine) -> bool {
    let mut calls = CallsBuilder::default();
    calls.push(["AWAIT", "0", "0", "0", "1"].map(str::as_bytes));
    command.iter().for_each(|call| calls.push(call));
    let attempt = Command { time_ms: 0, calls: calls.finish(2) };

    let mut reply = Vec::new();
    machine.clone().apply(machine.applied().next(), &attempt, Some(&mut reply));
    !replies::is_null(&reply) && !replies::is_error(&reply)
}
