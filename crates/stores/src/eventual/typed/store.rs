//! The process of the CRDT store, which wraps the eventual store.
//!
//! | input | condition | effect |
//! |---|---|---|
//! | request | the node has every write of the key that the token names | execute it |
//! | request | some are missing | wait, and send `Fetch` to all peers |
//! | versions from a peer | | merge; emit `Changed`; execute the requests that miss nothing now |
//! | `Fetch` | this node has seen one of the writes | send the key's versions |
//! | `Fetch` | this node accepted one of the writes, and has purged it | send `Purged` |
//! | `Purged` | | the write is no longer missing |
//! | wake | a request still waits | fetch again, or reject it at its deadline |
//!
//! Invariants:
//! - A write replaces all siblings at its node, so a key has at most one sibling per member.
//! - Every write, deletes included, has a dot. A node whose clock of a key covers a token's has
//!   therefore seen those writes.
//! - A node's own writes are durable before a token names them. If the node does not find one, a
//!   purge dropped it, and every member had seen its deletion.
//! - The wrapper has no records of its own. A crash loses only the waiting requests.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use clocks::{Dot, DriftPolicy, Hlc, VersionVector};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::{
    Bytes, Context, Effects, Input, LimitError, Limits, NodeId, Process, Recover, Stored, Time,
};

use super::value::Value;
use super::waiting::{Waiter, Waiting};
use super::{Action, Config, Event, Message, Refusal, Request, Session};
use crate::crdt::{Crdt, Merge, Writer};
use crate::eventual::store::Deletes;
use crate::eventual::{self, CausalContext, EventualStore, KeyVersions, Record, RecoverError};

/// How often a request fetches its missing writes within `wait_max`.
const FETCHES: u32 = 8;

/// One replica of an eventually consistent store whose values are CRDTs of type `T`. The
/// [module](super) has the guarantees and an example.
///
/// Its log consists of the eventual store's [records](Record). A request costs O(log keys + bytes
/// of the value and token).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct CrdtStore<T: Crdt> {
    config: Config,
    store: EventualStore,
    outbox: Effects<EventualStore>,
    waiting: Waiting<T::Update>,
}

impl<T: Crdt + DeserializeOwned + Serialize> CrdtStore<T> {
    /// The value of a key at this replica, including updates that are not durable yet.
    ///
    /// # Errors
    ///
    /// [`Refusal::Undecodable`].
    pub fn value(&self, key: &[u8]) -> Result<Option<T>, Refusal> {
        Ok(Value::of(self.store.versions(key))?.map(|value| value.state))
    }

    /// The underlying store, for its keys and statistics.
    #[must_use]
    pub const fn store(&self) -> &EventualStore {
        &self.store
    }

    /// The number of requests that wait for missing writes. It never exceeds `waiting_max`.
    #[must_use]
    pub fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    fn on_request(&mut self, request: Request<T::Update>, cx: &mut Context<'_, Self>) {
        match self.admit(&request) {
            Err(refusal) => cx.emit_early(Event::Refused { request, refusal }),
            Ok(missing) if missing.is_empty() => self.execute(request, cx),
            Ok(missing) => {
                let expires = cx.now() + self.config.wait_max;
                self.wait(Waiter { request, missing, expires }, cx);
            }
        }
    }

    /// Checks a request, and returns the writes that it must wait for.
    fn admit(&self, request: &Request<T::Update>) -> Result<Vec<Dot<NodeId>>, Refusal> {
        let (id, key) = (request.id, &request.key);
        if self.waiting.contains(id) {
            return Err(eventual::Refusal::RepeatedId.into());
        }
        self.store.check(&eventual::Request::Get { id, key: key.clone() })?;
        let Some(session) = &request.session else {
            return Ok(Vec::new());
        };
        self.check_size(session.keys().len())?;
        // The token is stored with the value, so a foreign entry would spread to every reader.
        let mut dots = session.keys().flat_map(|key| session.dots(key));
        if let Some(dot) = dots.find(|dot| slot(&self.store, dot.actor).is_none()) {
            return Err(Refusal::UnknownWrite { origin: dot.actor });
        }
        let is_missing = |dot: &_| !has_seen(&self.store, key, dot) && !self.has_purged(key, dot);
        let missing: Vec<_> = session.dots(key).filter(is_missing).collect();
        let origin = self.store.config.id();
        if missing.iter().any(|dot| dot.actor == origin) {
            return Err(Refusal::UnknownWrite { origin });
        }
        Ok(missing)
    }

    const fn check_size(&self, keys: usize) -> Result<(), Refusal> {
        let keys_max = self.config.session_keys_max;
        if keys > keys_max {
            return Err(Refusal::SessionTooLarge { keys, keys_max });
        }
        Ok(())
    }

    /// Whether this node accepted the write and has purged it since.
    fn has_purged(&self, key: &[u8], dot: &Dot<NodeId>) -> bool {
        dot.actor == self.store.config.id()
            && dot.number() <= self.store.purges.floor
            && !has_seen(&self.store, key, dot)
    }

    /// Fetches the missing writes and parks the request, or rejects it.
    fn wait(&mut self, waiter: Waiter<T::Update>, cx: &mut Context<'_, Self>) {
        if cx.now() >= waiter.expires || self.waiting.len() >= self.config.waiting_max {
            let origin = waiter.missing.first().map_or(self.store.config.id(), |dot| dot.actor);
            let (request, refusal) = (waiter.request, Refusal::Behind { origin });
            return cx.emit_early(Event::Refused { request, refusal });
        }
        for peer in self.store.config.peers() {
            let (key, missing) = (waiter.request.key.clone(), waiter.missing.clone());
            cx.send_early(peer, Message::Fetch { key, missing });
        }
        let interval = (self.config.wait_max / FETCHES).max(Duration::from_millis(1));
        let alarm = waiter.expires.min(cx.now() + interval);
        self.waiting.insert(waiter, alarm);
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Store(message) => self.on_store_message(from, message, cx),
            _ if !self.store.config.is_peer(from) => {
                self.store.messages_refused = self.store.messages_refused.saturating_add(1);
            }
            Message::Fetch { key, missing } => self.on_fetch(from, key, &missing, cx),
            Message::Purged { key, number } => {
                let is_purged = |dot: &Dot<NodeId>| dot.actor == from && dot.number() <= number;
                for request in self.waiting.release(&key, is_purged) {
                    self.execute(request, cx);
                }
            }
        }
    }

    fn on_store_message(
        &mut self,
        from: NodeId,
        message: eventual::Message,
        cx: &mut Context<'_, Self>,
    ) {
        let items = match &message {
            eventual::Message::Versions { items, .. }
            | eventual::Message::VersionsSince { items, .. } => items.as_slice(),
            _ => &[],
        };
        let before: Vec<_> =
            items.iter().map(|item| (item.key.clone(), self.siblings(&item.key))).collect();
        self.nested(cx, |store, cx| store.step(Input::Message { from, message }, cx));
        for (key, siblings) in before {
            if self.siblings(&key) != siblings {
                cx.emit_after(Event::Changed { key: key.clone() }, self.store.newest);
            }
            for request in self.waiting.release(&key, |dot| has_seen(&self.store, &key, dot)) {
                self.execute(request, cx);
            }
        }
    }

    fn siblings(&self, key: &[u8]) -> Vec<Dot<usize>> {
        let siblings = self.store.versions(key).map_or(&[][..], |versions| versions.siblings());
        siblings.iter().map(|sibling| sibling.dot).collect()
    }

    fn on_fetch(&self, to: NodeId, key: Bytes, dots: &[Dot<NodeId>], cx: &mut Context<'_, Self>) {
        if dots.iter().any(|dot| has_seen(&self.store, &key, dot))
            && let Some(versions) = self.store.versions(&key)
        {
            let item = KeyVersions { key: key.clone(), versions: versions.clone() };
            let message = self.store.versions_message(vec![item], false);
            cx.send_after(to, Message::Store(message), self.store.newest);
        }
        if let Some(dot) = dots.iter().find(|dot| self.has_purged(&key, dot)) {
            cx.send_after(to, Message::Purged { key, number: dot.number() }, self.store.newest);
        }
    }

    /// Executes a request that misses no write.
    fn execute(&mut self, request: Request<T::Update>, cx: &mut Context<'_, Self>) {
        let result = self.prepare(&request, cx.wall()).and_then(|prepared| {
            let mut refused = None;
            self.nested(cx, |store, cx| {
                match store.perform(&prepared.request, Deletes::Numbered, cx) {
                    Ok(_) => store.await_disk(request.id),
                    Err(refusal) => refused = Some(refusal),
                }
            });
            refused.map_or(Ok(prepared), |refusal| Err(refusal.into()))
        });
        match result {
            Ok(Prepared { value, mut session, .. }) => {
                if let Some(session) = &mut session {
                    session.set(&request.key, self.seen(&request.key));
                }
                cx.emit_after(Event::Done { id: request.id, value, session }, self.store.newest);
            }
            Err(refusal) => cx.emit_early(Event::Refused { request, refusal }),
        }
        self.nested(cx, EventualStore::checkpoint);
    }

    /// Computes the outcome of a request without changing the store.
    fn prepare(&self, request: &Request<T::Update>, wall: Time) -> Result<Prepared<T>, Refusal> {
        let (id, key) = (request.id, request.key.clone());
        let held = self.store.versions(&key);
        let context = |key: &Bytes| match held {
            Some(versions) => CausalContext::new(key.clone(), versions.context().clone()),
            None => CausalContext::default(),
        };
        let mut session = request.session.clone();
        let (inner, value) = match &request.action {
            Action::Delete if !self.siblings(&key).is_empty() => {
                (eventual::Request::Delete { id, context: context(&key), key }, None)
            }
            Action::Get | Action::Delete => (eventual::Request::Get { id, key }, Value::of(held)?),
            Action::Update(update) => {
                let updated = self.updated(request, update, wall)?;
                let value = updated.encode(self.store.config.write_limits().value_bytes_max)?;
                (eventual::Request::Put { id, context: context(&key), key, value }, Some(updated))
            }
        };
        if let Some(session) = &mut session {
            if let Some(value) = &value {
                session.merge(&value.dependencies);
            }
            let others = session.keys().filter(|key| **key != request.key).count();
            self.check_size(others + usize::from(held.is_some() || value.is_some()))?;
        }
        Ok(Prepared { request: inner, value: value.map(|value| value.state), session })
    }

    /// The merged siblings after an update, with the writer's token among the dependencies.
    fn updated(
        &self,
        request: &Request<T::Update>,
        update: &T::Update,
        wall: Time,
    ) -> Result<Value<T>, Refusal> {
        let (key, config) = (&request.key, &self.store.config);
        let held = self.store.versions(key);
        let mut value = Value::<T>::of(held)?.unwrap_or_default();

        let mut past = request.session.clone().unwrap_or_default();
        let latest = past.stamp.max(value.dependencies.stamp);
        let stamp = Hlc::new(DriftPolicy::Off).receive(wall.as_nanos() / 1_000_000, latest);
        past.stamp = stamp.map_err(|_| Refusal::Overflow)?;
        if !T::OVERWRITES {
            past.merge(&value.dependencies);
        }
        // The clock of the key itself covers these.
        past.set(key, VersionVector::new());

        let previous = held.map_or(0, |versions| versions.context().get(config.slot()));
        let number = previous.max(self.store.first_above(key)).saturating_add(1);
        let writer = Writer::new(value.actor(config.id(), previous, number), past.stamp);
        value.state.apply(update, writer).map_err(|_| Refusal::Overflow)?;
        value.dependencies = past;
        Ok(value)
    }

    /// The writes of a key that this replica has seen and not purged.
    fn seen(&self, key: &[u8]) -> VersionVector<NodeId> {
        let counters = self.store.versions(key).map_or(&[][..], |it| it.context().as_slice());
        self.store.config.members().iter().copied().zip(counters.iter().copied()).collect()
    }

    /// Runs `step` on the underlying store, and forwards its effects.
    fn nested(
        &mut self,
        cx: &mut Context<'_, Self>,
        step: impl FnOnce(&mut EventualStore, &mut Context<'_, EventualStore>),
    ) {
        cx.nested(&mut self.outbox, |cx| step(&mut self.store, cx));
        for effect in self.outbox.drain() {
            cx.forward(effect.map(Message::Store, Event::Warning, |record| record));
        }
    }
}

/// The request to the underlying store, and the response if that succeeds.
struct Prepared<T> {
    request: eventual::Request,
    value: Option<T>,
    session: Option<Session>,
}

fn slot(store: &EventualStore, node: NodeId) -> Option<usize> {
    store.config.members().binary_search(&node).ok()
}

fn has_seen(store: &EventualStore, key: &[u8], dot: &Dot<NodeId>) -> bool {
    let found = store.versions(key).zip(slot(store, dot.actor));
    found.is_some_and(|(versions, slot)| versions.has_seen(dot.map(|_| slot)))
}

impl<T: Crdt + DeserializeOwned + Serialize> Process for CrdtStore<T> {
    type Message = Message;
    type Request = Request<T::Update>;
    type Event = Event<T, T::Update>;
    type Record = Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let input = match input {
            Input::Request(request) => return self.on_request(request, cx),
            Input::Message { from, message } => return self.on_message(from, message, cx),
            Input::Start => Input::Start,
            Input::Durable(token) => Input::Durable(token),
            Input::Wake => {
                while let Some(waiter) = self.waiting.pop_due(cx.now()) {
                    self.wait(waiter, cx);
                }
                Input::Wake
            }
        };
        self.nested(cx, |store, cx| store.step(input, cx));
    }

    fn deadline(&self) -> Option<Time> {
        [self.store.deadline(), self.waiting.next_alarm()].into_iter().flatten().min()
    }

    fn fit(&mut self, limits: Limits<Record>) -> Result<(), LimitError> {
        // The tag of `Message::Store` takes one byte of the slack in the store's estimates.
        self.store.fit(limits)
    }
}

impl<T: Crdt + DeserializeOwned + Serialize> Recover for CrdtStore<T> {
    type Config = Config;
    type Error = RecoverError;

    fn recover(config: &Config, records: Vec<Stored<Record>>) -> Result<Self, RecoverError> {
        let store = EventualStore::recover(&config.store, records)?;
        Ok(Self { config: config.clone(), store, outbox: Effects::new(), waiting: Waiting::new() })
    }
}
