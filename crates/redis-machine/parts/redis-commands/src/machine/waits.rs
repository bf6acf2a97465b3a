//! Wait queues: the blocked clients of all nodes, in arrival order. A *turn* reserves elements for
//! a client until its node pops them.
//!
//! `AWAIT node client milliseconds mode` precedes each attempt of a blocking command in the log.
//! `node` is a random number that the client's node draws at each start. `LEAVE node client`
//! cancels a wait.
//!
//! | mode | the attempt |
//! |---|---|
//! | `0` | is the first, and pops an element if there is one |
//! | `1` | is a retry, which treats keys of other types as empty |
//! | `2` | is the first, and pops nothing, because the leader found all elements reserved for earlier clients |
//!
//! | event | effect |
//! |---|---|
//! | an attempt finds nothing | its client joins the queue of each key, in the position of its first attempt |
//! | a key has unreserved elements | the first clients without a turn get one, which reserves as many elements as they take |
//! | a client with a turn makes its attempt, or leaves | the turns of all its keys are assigned again |
//! | a turn is not used in time | the client is dropped, and the other clients of its node reserve nothing until that node's next `AWAIT` or `LEAVE` |
//! | a stream gets an entry | each `XREAD` that waits for it is executed at once, by its own node |
//!
//! The queues are derived from the log but are not replicated state: no reply in the log depends on
//! them, and snapshots omit them. They only decide who tries first; `node/blocked.rs` of
//! `redis-machine` guarantees progress without them.

mod demand;

use std::collections::{BTreeMap, BTreeSet};

use transport::Bytes;

use super::keyspace::Keyspace;
use super::values::Typed;
use super::{Args, Error, Machine, NOT_LOGGED, Ready, stream};
use crate::{Calls, CallsBuilder, CommandSpec, Replies};
use demand::{Demand, demands};

/// How long an element is reserved for a client, unless its node sets another time.
pub const TURN_MS: u64 = 1_000;

/// The start of the reply to an `XREAD` that waits for entries after `$`. The IDs that stand for
/// `$` follow.
pub const READ_FROM: &str = "READFROM ";

/// The maximum number of queued clients. Exceeding it clears all queues.
const CLIENTS_MAX: usize = 1 << 18;

/// A blocked client: its node's random number, and its client ID on that node.
pub type Client = (u64, u64);

/// Parameters of the local node, which are not replicated.
#[derive(Clone, Copy, Debug, Default)]
pub struct LocalNode {
    /// The node's random number, once it has had a blocked client.
    pub number: Option<u64>,
    /// The extra duration of turns after a recent slow step.
    pub extension_ms: u64,
}

/// A key with elements available for a blocking command.
#[derive(Debug)]
pub struct Offer {
    pub key: Box<[u8]>,
    pub elements: usize,
    /// The key's revision, if the client is queued and each change of the key assigns turns.
    pub revision: Option<i64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Waits {
    clients: BTreeMap<Client, Wait>,
    queues: BTreeMap<Box<[u8]>, Queue>,
    timeouts: BTreeSet<(u64, Client)>,
    /// Nodes that have missed a turn.
    unresponsive: BTreeSet<u64>,
    local: LocalNode,
    /// Whether the current command is a retry.
    is_retry: bool,
    /// Keys with a queue that the current top-level command has changed.
    changed: Vec<Box<[u8]>>,
    /// The turns that the current entry has assigned.
    pub(super) ready: Vec<Ready>,
    /// Replies for the blocked `XREAD` clients of this node.
    served: Vec<(u64, Bytes)>,
}

#[derive(Clone, Debug, Default)]
struct Queue {
    /// The clients, ordered by the log index of their first attempt, each with the index of this
    /// key in its demands.
    clients: BTreeMap<u64, (Client, usize)>,
    /// The number of clients that wait for a stream.
    stream_waiters: usize,
}

#[derive(Clone, Debug)]
struct Wait {
    order: u64,
    demands: Vec<(Box<[u8]>, Demand)>,
    until_ms: u64,
    /// When the client got its turn, and the index of the demand that the turn is for.
    turn: Option<(u64, usize)>,
    /// The `XREAD` command, if the client is connected to this node.
    read: Option<Calls>,
}

impl Waits {
    pub(super) fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }

    /// Signals all stream queues after a flush, which unblocks the readers of consumer groups.
    pub(super) fn signal_streams(&mut self) {
        let streams = self.queues.iter().filter(|(_, queue)| queue.stream_waiters > 0);
        self.changed = streams.map(|(key, _)| key.clone()).collect();
    }

    fn add(&mut self, client: Client, wait: Wait) {
        if self.clients.len() >= CLIENTS_MAX {
            (self.clients, self.queues, self.timeouts) = Default::default();
        }
        for (index, (key, demand)) in wait.demands.iter().enumerate() {
            let queue = self.queues.entry(key.clone()).or_default();
            queue.clients.insert(wait.order, (client, index));
            queue.stream_waiters += usize::from(demand.is_stream());
        }
        self.timeouts.insert((wait.until_ms, client));
        self.clients.insert(client, wait);
    }

    fn remove(&mut self, client: Client) -> Option<Wait> {
        let wait = self.clients.remove(&client)?;
        self.timeouts.remove(&(wait.until_ms, client));
        for (key, demand) in &wait.demands {
            let Some(queue) = self.queues.get_mut(key) else { continue };
            queue.clients.remove(&wait.order);
            queue.stream_waiters -= usize::from(demand.is_stream());
            if queue.clients.is_empty() {
                self.queues.remove(key);
            }
        }
        if self.clients.is_empty() {
            self.unresponsive.clear();
        }
        Some(wait)
    }

    /// The clients that wait for a key, in order, with the index of that key in their demands.
    fn queue(&self, key: &[u8]) -> impl Iterator<Item = (Client, &Wait, usize)> {
        let clients = self.queues.get(key).into_iter().flat_map(|queue| queue.clients.values());
        clients.filter_map(|&(client, index)| Some((client, self.clients.get(&client)?, index)))
    }

    fn has_missed_turn(&self, wait: &Wait, now_ms: u64) -> bool {
        let turn_ms = TURN_MS + self.local.extension_ms;
        wait.turn.is_some_and(|(since_ms, _)| since_ms + turn_ms <= now_ms)
    }

    /// How many elements of one of its keys a client reserves.
    fn reserves(&self, client: Client, wait: &Wait, index: usize) -> usize {
        let is_for_other_key = wait.turn.is_some_and(|(_, own)| own != index);
        if is_for_other_key || self.unresponsive.contains(&client.0) {
            return 0;
        }
        wait.demands[index].1.takes()
    }
}

/// Parses the client from an `AWAIT`, `LEAVE` or `RETURN` call.
pub(super) fn client(header: Args<'_>) -> Option<Client> {
    Some((unsigned(header.get(1)?)?, unsigned(header.get(2)?)?))
}

/// Parses a decimal argument of an internal command.
pub fn unsigned(word: &[u8]) -> Option<u64> {
    std::str::from_utf8(word).ok()?.parse().ok()
}

impl Keyspace {
    /// Executes an attempt of a blocking command.
    pub(super) fn take_or_wait(
        &mut self,
        header: Args<'_>,
        call: &mut [&[u8]],
        out: &mut Replies<'_>,
    ) {
        let (Some(client), Some(left_ms)) =
            (client(header), header.get(3).and_then(|it| unsigned(it)))
        else {
            return out.error(NOT_LOGGED);
        };

        let (mode, begin) = (header.get(4).copied(), out.len());
        self.waits.unresponsive.remove(&client.0);
        let before = self.waits.remove(client);
        let mut wanted = demands(call);
        if mode == Some(b"2") {
            out.null_array();
        } else {
            let source = wanted.iter().find(|(key, demand)| demand.supply(self, key) > 0);
            let receipt = source.and_then(|(key, _)| self.draft_receipt(client, call[0], key));
            self.waits.is_retry = mode == Some(b"1");
            super::call(self, call, out);
            self.waits.is_retry = false;
            if let Some(receipt) = receipt.filter(|_| out.is_array_from(begin)) {
                self.keep_receipt(receipt);
            }
        }

        let keys: Vec<Box<[u8]>> = wanted.iter().map(|(key, _)| key.clone()).collect();
        if out.is_null_from(begin) {
            let mut call = call.to_vec();
            let ids = stream::last_ids(self, &call);
            if let Some(ids) = &ids {
                out.truncate(begin);
                out.error(&format!("{READ_FROM}{}", ids.join(" ")));
                call.splice(call.len() - ids.len().., ids.iter().map(String::as_bytes));
                wanted = demands(&call);
            }
            let is_read = wanted.first().is_some_and(|(_, demand)| demand.is_read());
            let read = (is_read && self.waits.local.number == Some(client.0)).then(|| {
                let mut builder = CallsBuilder::default();
                builder.push(call);
                builder.finish(out.protocol())
            });
            let until_ms =
                if left_ms == 0 { u64::MAX } else { self.now_ms().saturating_add(left_ms) };
            let order = before.map_or(self.entry(), |wait| wait.order);
            self.waits.add(client, Wait { order, demands: wanted, until_ms, turn: None, read });
        }
        self.assign_turns(keys);
    }

    /// Executes `LEAVE`, which cancels a wait.
    pub(super) fn leave(&mut self, header: Args<'_>) {
        let Some(client) = client(header) else { return };
        self.waits.unresponsive.remove(&client.0);
        self.drop_waits([client]);
    }

    /// Removes clients from the queues, and reassigns the elements that they had reserved.
    fn drop_waits(&mut self, clients: impl IntoIterator<Item = Client>) {
        let waits = clients.into_iter().filter_map(|client| self.waits.remove(client));
        let keys = waits.flat_map(|wait| wait.demands).map(|(key, _)| key).collect();
        self.assign_turns(keys);
    }

    /// Returns the first existing key. A key of another type is an error, but is skipped on a
    /// retry.
    pub(super) fn first_of<'a, T: Typed>(
        &self,
        names: &[&'a [u8]],
    ) -> Result<Option<&'a [u8]>, Error> {
        for &name in names {
            match self.value::<T>(name) {
                Ok(None) => {}
                Ok(Some(_)) => return Ok(Some(name)),
                Err(_) if self.waits.is_retry => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Whether the current command is a retry of a blocked client.
    pub(super) const fn has_waited(&self) -> bool {
        self.waits.is_retry
    }

    /// Records that a command has changed a key. Its queue is served when the top-level command has
    /// ended.
    pub(super) fn signal_ready(&mut self, spec: &CommandSpec, key: &[u8]) {
        // A stream changes with each acknowledgement, but only these commands give it unread
        // entries.
        let can_supply = !spec.name.starts_with('X') || matches!(spec.name, "XADD" | "XGROUP");
        let is_new = self.waits.changed.last().is_none_or(|last| **last != *key);
        if can_supply && is_new && self.waits.queues.contains_key(key) {
            self.waits.changed.push(key.into());
        }
    }

    /// Serves the queues after a top-level command: a client's command, a whole script or a whole
    /// transaction.
    pub(super) fn serve_waiters(&mut self) {
        self.settle_receipts();
        if self.waits.is_empty() {
            return self.waits.changed.clear();
        }

        let now_ms = self.now_ms();
        let late = self.waits.timeouts.iter().take_while(|(until_ms, _)| *until_ms <= now_ms);
        self.drop_waits(late.map(|&(_, client)| client).collect::<Vec<_>>());

        let mut changed = std::mem::take(&mut self.waits.changed);
        changed.sort_unstable();
        changed.dedup();
        for key in &changed {
            self.serve_readers(key);
        }
        self.assign_turns(changed);
    }

    /// Executes the blocked `XREAD`s for which a stream has entries. As reads, they need no log
    /// entry.
    fn serve_readers(&mut self, key: &[u8]) {
        if self.waits.queues.get(key).is_none_or(|queue| queue.stream_waiters == 0) {
            return;
        }
        let readers = self.waits.queue(key).filter_map(|(client, wait, index)| {
            let demand = &wait.demands[index].1;
            demand.is_read().then(|| (client, demand.supply(self, key) > 0))
        });
        let readers: Vec<(Client, bool)> = readers.collect();
        let mut others = Vec::new();
        for (client, has_entries) in readers {
            let wait = if has_entries { self.waits.remove(client) } else { None };
            if let Some(read) = wait.and_then(|wait| wait.read) {
                let reply = match self.load {
                    Some(load) => format!("-{}\r\n", load.error()).as_str().into(),
                    None => stream::read_now(self, &read),
                };
                self.waits.served.push((client.1, reply));
            } else if has_entries || self.waits.local.number != Some(client.0) {
                // An application that sends `AWAIT` itself also sends its own retries.
                others.push(client);
            }
        }
        if !others.is_empty() {
            self.waits.ready.push((key.into(), others));
        }
    }

    /// Assigns turns until the elements of these keys are reserved.
    fn assign_turns(&mut self, mut keys: Vec<Box<[u8]>>) {
        let now_ms = self.now_ms();
        while let Some(key) = keys.pop() {
            let (turns, missed) = self.next_turns(&key);
            if !missed.is_empty() {
                for client in missed {
                    self.waits.unresponsive.insert(client.0);
                    let demands = self.waits.remove(client).into_iter().flat_map(|it| it.demands);
                    keys.extend(demands.map(|(key, _)| key));
                }
            } else if !turns.is_empty() {
                for &(client, index) in &turns {
                    if let Some(wait) = self.waits.clients.get_mut(&client) {
                        wait.turn = Some((now_ms, index));
                    }
                }
                self.waits.ready.push((key, turns.into_iter().map(|(client, _)| client).collect()));
            }
        }
    }

    /// Returns the clients that get a turn for a key, and those at the front that missed theirs.
    fn next_turns(&self, key: &[u8]) -> (Vec<(Client, usize)>, Vec<Client>) {
        let (mut turns, mut missed) = (Vec::new(), Vec::new());
        let stream_waiters = self.waits.queues.get(key).map_or(0, |queue| queue.stream_waiters);
        let mut elements = demand::elements(self, key);
        // Each consumer group reads the stream independently, so track the supply per group.
        let mut groups = BTreeMap::new();
        for (client, wait, index) in self.waits.queue(key) {
            if elements == 0 && stream_waiters == 0 {
                break;
            }
            let demand = &wait.demands[index].1;
            let left = match demand.group() {
                Some(name) => groups.entry(name).or_insert_with(|| demand.supply(self, key)),
                None if !demand.is_read() && demand.supply(self, key) > 0 => &mut elements,
                None => continue,
            };
            if *left == 0 {
                continue;
            }
            if self.waits.has_missed_turn(wait, self.now_ms()) {
                missed.push(client);
                continue;
            }
            // `usize::MAX` stands for an error, which wakes every client.
            if *left != usize::MAX {
                *left = left.saturating_sub(self.waits.reserves(client, wait, index));
            }
            if wait.turn.is_none() {
                turns.push((client, index));
            }
        }
        (turns, missed)
    }

    /// Whether the elements that a new command would pop are reserved for earlier clients.
    fn is_reserved(&self, call: Args<'_>) -> bool {
        let mut wanted = demands(call).into_iter();
        let Some((key, demand)) = wanted.find(|(key, _)| self.get(key).is_some()) else {
            return false;
        };
        let mut left = demand.supply(self, &key);
        if left == 0 || demand.is_stream() {
            return false;
        }
        self.waits.queue(&key).any(|(client, wait, index)| {
            let has_turn = wait.turn.is_some() && !self.waits.has_missed_turn(wait, self.now_ms());
            if has_turn {
                left = left.saturating_sub(self.waits.reserves(client, wait, index));
            }
            left == 0
        })
    }

    /// Rewrites a first attempt to mode `2` if its elements are reserved for earlier clients.
    pub(super) fn in_turn(&self, calls: &Calls) -> Option<Calls> {
        if self.waits.is_empty() || calls.first_name() != Some(b"AWAIT") {
            return None;
        }
        let mut each = calls.iter();
        let (mut header, call) = (each.next()?, each.next()?);
        let mode = header.get_mut(4).filter(|mode| **mode == b"0")?;
        if !self.is_reserved(&call) {
            return None;
        }
        *mode = b"2";
        let mut builder = CallsBuilder::default();
        builder.push(header);
        builder.push(call);
        Some(builder.finish(calls.protocol()))
    }
}

impl Machine {
    #[doc(hidden)]
    pub const fn set_local_node(&mut self, local: LocalNode) {
        self.keys.waits.local = local;
    }

    /// Takes the replies for this node's blocked `XREAD` clients, each with its client ID.
    #[doc(hidden)]
    pub fn take_served(&mut self) -> Vec<(u64, Bytes)> {
        std::mem::take(&mut self.keys.waits.served)
    }

    /// The elements available to a blocked client, ignoring reservations.
    #[doc(hidden)]
    pub fn offer(&self, client: Client, call: Args<'_>) -> Option<Offer> {
        demands(call).into_iter().find_map(|(key, demand)| {
            let elements = demand.supply(&self.keys, &key);
            let is_queued = self.keys.waits.clients.contains_key(&client);
            // Trimming a stream assigns no turns, so it must not restart the missed-turn timeout.
            let assigns_turns = is_queued && !demand.is_stream();
            let revision = assigns_turns.then(|| self.keys.revision(&key));
            (elements > 0).then_some(Offer { key, elements, revision })
        })
    }
}
