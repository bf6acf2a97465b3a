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
//! | a turn is not used in time | the client is dropped, and the other clients of its node reserve nothing until that node is heard |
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
use super::{Args, Error, Machine, Ready, stream};
use crate::{Calls, CallsBuilder, CommandSpec, Replies};
use demand::{Demand, demands};

/// How long an element is reserved for a client, unless its node sets another time.
pub const TURN_MS: u64 = 1_000;

/// The start of the reply to an `XREAD` that waits for entries after `$`. The IDs that stand for `$` follow.
pub const READ_FROM: &str = "READFROM ";

/// The most clients in all queues. One more, and the queues start empty.
const CLIENTS_MAX: usize = 1 << 18;

/// The random number of a node, and the number of one of its clients.
pub type Client = (u64, u64);

/// What a node tells its machine about itself.
#[derive(Clone, Copy, Debug, Default)]
pub struct LocalNode {
    /// Its random number, once it has had a blocked client.
    pub number: Option<u64>,
    /// By how much turns are longer, because of a recent long step.
    pub extension_ms: u64,
}

/// A key that has something for a blocking command.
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
    silent: BTreeSet<u64>,
    local: LocalNode,
    /// Whether the present command is a later attempt.
    is_repeated: bool,
    /// Keys with a queue that the present top-level command has changed.
    changed: Vec<Box<[u8]>>,
    /// The turns that the present entry has assigned.
    pub(super) ready: Vec<Ready>,
    /// The replies that it has for readers of this node.
    served: Vec<(u64, Bytes)>,
}

#[derive(Clone, Debug, Default)]
struct Queue {
    /// By the entry of their first attempt, with the index of this key in their demands.
    clients: BTreeMap<u64, (Client, usize)>,
    /// How many of them wait for a stream.
    of_streams: usize,
}

#[derive(Clone, Debug)]
struct Wait {
    order: u64,
    demands: Vec<(Box<[u8]>, Demand)>,
    until_ms: u64,
    /// When it got its turn, and for which of its demands.
    turn: Option<(u64, usize)>,
    /// The command of a reader of this node.
    read: Option<Calls>,
}

impl Waits {
    pub(super) fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }

    /// Records that all keys are gone, which ends the waits of consumer groups.
    pub(super) fn signal_streams(&mut self) {
        let streams = self.queues.iter().filter(|(_, queue)| queue.of_streams > 0);
        self.changed = streams.map(|(key, _)| key.clone()).collect();
    }

    fn add(&mut self, client: Client, wait: Wait) {
        if self.clients.len() >= CLIENTS_MAX {
            (self.clients, self.queues, self.timeouts) = Default::default();
        }
        for (index, (key, demand)) in wait.demands.iter().enumerate() {
            let queue = self.queues.entry(key.clone()).or_default();
            queue.clients.insert(wait.order, (client, index));
            queue.of_streams += usize::from(demand.is_of_stream());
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
            queue.of_streams -= usize::from(demand.is_of_stream());
            if queue.clients.is_empty() {
                self.queues.remove(key);
            }
        }
        if self.clients.is_empty() {
            self.silent.clear();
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
        if is_for_other_key || self.silent.contains(&client.0) {
            return 0;
        }
        wait.demands[index].1.takes()
    }
}

/// The client that `AWAIT`, `LEAVE` or `RETURN` names.
pub(super) fn client(order: Args<'_>) -> Option<Client> {
    Some((unsigned(order.get(1)?)?, unsigned(order.get(2)?)?))
}

/// Parses a decimal argument of an internal command.
pub fn unsigned(word: &[u8]) -> Option<u64> {
    std::str::from_utf8(word).ok()?.parse().ok()
}

impl Keyspace {
    /// Executes an attempt of a blocking command.
    pub(super) fn take_or_wait(
        &mut self,
        order: Args<'_>,
        call: &mut [&[u8]],
        out: &mut Replies<'_>,
    ) {
        let (Some(client), Some(left_ms)) =
            (client(order), order.get(3).and_then(|it| unsigned(it)))
        else {
            return out.error("ERR not a command of the log");
        };
        let (mode, begin) = (order.get(4).copied(), out.len());
        self.waits.silent.remove(&client.0);
        let before = self.waits.remove(client);
        let mut wanted = demands(call);
        if mode == Some(b"2") {
            out.null_array();
        } else {
            let source = wanted.iter().find(|(key, demand)| demand.supply(self, key) > 0);
            let receipt = source.and_then(|(key, _)| self.draft_receipt(client, call[0], key));
            self.waits.is_repeated = mode == Some(b"1");
            super::call(self, call, out);
            self.waits.is_repeated = false;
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

    /// Ends a wait early.
    pub(super) fn leave(&mut self, order: Args<'_>) {
        let Some(client) = client(order) else { return };
        self.waits.silent.remove(&client.0);
        self.drop_waits([client]);
    }

    /// Removes clients from the queues, and passes on what they have reserved.
    fn drop_waits(&mut self, clients: impl IntoIterator<Item = Client>) {
        let waits = clients.into_iter().filter_map(|client| self.waits.remove(client));
        let keys = waits.flat_map(|wait| wait.demands).map(|(key, _)| key).collect();
        self.assign_turns(keys);
    }

    /// The first of these keys that has a value of this type. To a later attempt, others are absent.
    pub(super) fn first_of<'a, T: Typed>(
        &self,
        names: &[&'a [u8]],
    ) -> Result<Option<&'a [u8]>, Error> {
        for &name in names {
            match self.value::<T>(name) {
                Ok(None) => {}
                Ok(Some(_)) => return Ok(Some(name)),
                Err(_) if self.waits.is_repeated => {}
                Err(fault) => return Err(fault),
            }
        }
        Ok(None)
    }

    /// Whether the present command is a later attempt of a blocked client.
    pub(super) const fn has_waited(&self) -> bool {
        self.waits.is_repeated
    }

    /// Records that a command has changed a key. Its queue is served when the top-level command has ended.
    pub(super) fn signal_ready(&mut self, spec: &CommandSpec, key: &[u8]) {
        // A stream changes with each acknowledgement, but only these commands give it unread entries.
        let can_supply = !spec.name.starts_with('X') || matches!(spec.name, "XADD" | "XGROUP");
        let is_new = self.waits.changed.last().is_none_or(|last| **last != *key);
        if can_supply && is_new && self.waits.queues.contains_key(key) {
            self.waits.changed.push(key.into());
        }
    }

    /// Serves the queues after a top-level command: a client's command, a whole script or a whole transaction.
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

    /// Executes the `XREAD`s for which a stream has entries. They change nothing, so they need no entry of the log.
    fn serve_readers(&mut self, key: &[u8]) {
        if self.waits.queues.get(key).is_none_or(|queue| queue.of_streams == 0) {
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
                self.waits.served.push((client.1, stream::read_now(self, &read)));
            } else if has_entries || self.waits.local.number != Some(client.0) {
                // A program that sends `AWAIT` itself makes its own attempts.
                others.push(client);
            }
        }
        if !others.is_empty() {
            self.waits.ready.push((key.into(), others));
        }
    }

    /// Gives turns until the elements of these keys are reserved.
    fn assign_turns(&mut self, mut keys: Vec<Box<[u8]>>) {
        let now_ms = self.now_ms();
        while let Some(key) = keys.pop() {
            let (turns, missed) = self.next_turns(&key);
            if !missed.is_empty() {
                for client in missed {
                    self.waits.silent.insert(client.0);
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

    /// The clients that are due a turn for a key, and those among the first that have missed one.
    fn next_turns(&self, key: &[u8]) -> (Vec<(Client, usize)>, Vec<Client>) {
        let (mut turns, mut missed) = (Vec::new(), Vec::new());
        let of_streams = self.waits.queues.get(key).map_or(0, |queue| queue.of_streams);
        let mut elements = demand::elements(self, key);
        // Each group of a stream has all its entries.
        let mut groups = BTreeMap::new();
        for (client, wait, index) in self.waits.queue(key) {
            if elements == 0 && of_streams == 0 {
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
            // An error is for all.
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
        if left == 0 || demand.is_of_stream() {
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

    /// The calls of a first attempt that has to wait for its turn, as they should stand in the log.
    pub(super) fn in_turn(&self, calls: &Calls) -> Option<Calls> {
        if self.waits.is_empty() || calls.first_name() != Some(b"AWAIT") {
            return None;
        }
        let mut each = calls.iter();
        let (mut order, call) = (each.next()?, each.next()?);
        let mode = order.get_mut(4).filter(|mode| **mode == b"0")?;
        if !self.is_reserved(&call) {
            return None;
        }
        *mode = b"2";
        let mut builder = CallsBuilder::default();
        builder.push(order);
        builder.push(call);
        Some(builder.finish(calls.protocol()))
    }
}

impl Machine {
    #[doc(hidden)]
    pub const fn set_local_node(&mut self, local: LocalNode) {
        self.keys.waits.local = local;
    }

    /// The replies that the last entries had for blocked readers of this node, by their numbers.
    #[doc(hidden)]
    pub fn take_served(&mut self) -> Vec<(u64, Bytes)> {
        std::mem::take(&mut self.keys.waits.served)
    }

    /// What an attempt of a blocked client would find, whoever has reserved it.
    #[doc(hidden)]
    pub fn offer(&self, client: Client, call: Args<'_>) -> Option<Offer> {
        demands(call).into_iter().find_map(|(key, demand)| {
            let elements = demand.supply(&self.keys, &key);
            let is_queued = self.keys.waits.clients.contains_key(&client);
            // Trimming a stream assigns no turns, so it must not restart the wait for a missed one.
            let assigns_turns = is_queued && !demand.is_of_stream();
            let revision = assigns_turns.then(|| self.keys.revision(&key));
            (elements > 0).then_some(Offer { key, elements, revision })
        })
    }
}
