//! The process of the eventual store: input dispatch and client requests.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use clocks::ClockError;
use transport::{
    Bytes, Context, Input, LimitError, Limits, Process, Recover, RequestId, Stored, Time, Token,
};

use super::dropped::Dropped;
use super::fit::WriteLimits;
use super::in_flight::InFlight;
use super::partner::Partner;
use super::record;
use super::table::Table;
use super::versions::CLAIM_MAX;
use super::{
    CausalContext, Config, Event, KeyVersions, Message, Purges, Record, RecoverError, Refusal,
    Reply, Request, Versions,
};
use crate::pages::{LogSize, Pages};
use crate::purge::Purge;

/// One replica of the eventually consistent store. The [module](super) describes its rules, with an
/// example.
///
/// It holds all keys in memory; a request costs O(log keys + members + bytes of the key's
/// siblings).
///
/// ```
/// use stores::eventual::{Config, EventualStore};
/// use stores::transport::{NodeId, Recover};
/// let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId)).unwrap();
/// let store = EventualStore::recover(&config, vec![]).unwrap();
/// assert_eq!(store.keys_len(), 0);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct EventualStore {
    pub(super) config: Config,
    pub(super) table: Table,
    /// The time of the next comparison with a peer.
    pub(super) exchange_at: Option<Time>,
    pub(super) partner: Partner,
    pub(super) in_flight: InFlight,
    pub(super) purges: Purges<u64>,
    pub(super) purge: Purge<KeyVersions>,
    pub(super) dropped: Dropped,
    /// This node has detected that it lost its storage.
    pub(super) is_disk_lost: bool,
    /// Whether the log records that the CRDT store's cluster version 1 is in force.
    pub(super) is_upgraded: bool,
    pub(super) log: LogSize,
    pub(super) pages: Option<Pages>,
    /// The newest record of this replica, for which responses and messages wait. Records of a
    /// wrapper do not count.
    pub(super) newest: Token,
    /// Every record up to here is durable.
    pub(super) durable: Token,
    /// Requests whose responses wait for the disk, in the order of their tokens.
    waiting: VecDeque<(Token, RequestId)>,
    /// The IDs of the requests in `waiting`.
    waiting_ids: BTreeSet<RequestId>,
    pub(super) messages_refused: u64,
    pub(super) messages_shed: u64,
    pub(super) messages_outdated: u64,
}

impl EventualStore {
    /// The versions of a key at this replica, including those that are not durable yet; `None` if
    /// the replica has seen no write of it. O(log keys).
    #[must_use]
    pub fn versions(&self, key: &[u8]) -> Option<&Versions> {
        self.table.get(key)
    }

    /// All keys with their versions, in order, deleted ones included.
    pub fn iter(&self) -> impl Iterator<Item = (&Bytes, &Versions)> {
        self.table.iter()
    }

    /// The number of keys on this replica, including tombstones. It never exceeds 2 × members ×
    /// `keys_max`.
    #[must_use]
    pub fn keys_len(&self) -> usize {
        self.table.len()
    }

    /// The number of keys for which this node has assigned a dot. It never exceeds `keys_max`.
    #[must_use]
    pub const fn keys_written(&self) -> usize {
        self.table.written_len()
    }

    /// The number of responses that wait for the disk. It never exceeds `requests_max`.
    #[must_use]
    pub fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    /// The number of messages, or keys in them, that were rejected because no member could have
    /// sent them.
    #[must_use]
    pub const fn messages_refused(&self) -> u64 {
        self.messages_refused
    }

    /// The number of messages that were dropped because the disk was too far behind.
    #[must_use]
    pub const fn messages_shed(&self) -> u64 {
        self.messages_shed
    }

    /// The number of messages that were dropped because they are older than a purge. Repair sends
    /// their content again.
    #[must_use]
    pub const fn messages_outdated(&self) -> u64 {
        self.messages_outdated
    }

    /// The number of deleted keys that have not been purged.
    #[must_use]
    pub fn keys_deleted(&self) -> usize {
        self.table.deleted_len()
    }

    /// The replica's purge state.
    #[must_use]
    pub const fn purges(&self) -> Purges<u64> {
        self.purges
    }

    /// The configuration.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }
}

impl Process for EventualStore {
    type Message = Message;
    type Request = Request;
    type Event = Event;
    type Record = Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => {
                self.schedule(cx);
                self.schedule_purge(1, cx);
            }
            Input::Message { from, message } => self.on_message(from, message, cx),
            Input::Request(request) => self.on_request(request, cx),
            Input::Durable(token) => {
                self.on_durable(token);
                self.try_complete_purge(cx);
            }
            Input::Wake => {
                self.exchange_if_due(cx);
                self.purge_if_due(cx);
            }
        }

        self.checkpoint(cx);
        debug_assert_eq!(
            self.waiting.len(),
            self.waiting_ids.len(),
            "each waiting request has one ID"
        );
        debug_assert!(self.keys_written() <= self.table.len(), "written keys are held");
    }

    fn deadline(&self) -> Option<Time> {
        match (self.exchange_at, self.purge.due) {
            (Some(exchange), Some(purge)) => Some(exchange.min(purge)),
            (exchange, purge) => exchange.or(purge),
        }
    }

    fn fit(&mut self, limits: Limits<Record>) -> Result<(), LimitError> {
        self.fit_to(&limits)
    }
}

/// Whether a delete of a known key advances the key's clock.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Deletes {
    Plain,
    /// A delete gets a dot like a put, so that a session can wait for it.
    Numbered,
}

// Requests.
impl EventualStore {
    fn on_request(&mut self, request: Request, cx: &mut Context<'_, Self>) {
        let id = request.id();
        match self.perform(&request, Deletes::Plain, cx) {
            // A read waits for the disk too: it may show a write that is not durable yet.
            Ok(reply) => {
                cx.emit_after(Event::Done { id, reply }, self.newest);
                self.await_disk(id);
            }
            Err(refusal) => cx.emit_early(Event::Refused { request, refusal }),
        }
    }

    pub(super) fn perform(
        &mut self,
        request: &Request,
        deletes: Deletes,
        cx: &mut Context<'_, Self>,
    ) -> Result<Reply, Refusal> {
        self.check(request)?;

        let (slot, key) = (self.config.slot(), request.key());
        let held = self.table.get(key);
        let mut versions = held.unwrap_or(self.config.unwritten()).clone();

        let first_above = self.first_above(key);
        let delete_has_dot = held.is_none() || deletes == Deletes::Numbered;
        let (dot, has_changed) = match request {
            Request::Get { .. } => (None, false),
            Request::Put { value, context, .. } => {
                self.check_room(key, value, &versions, context)?;
                let value = value.clone();
                versions.begin_above(slot, first_above).map_err(refusal)?;
                let dot = versions.put(slot, context.clock(), value);
                (Some(dot.map_err(refusal)?), true)
            }
            Request::Delete { context, .. } if delete_has_dot && !context.is_empty() => {
                // A key that this node first learns from a client's context counts as written here.
                self.check_keys(key)?;
                versions.begin_above(slot, first_above).map_err(refusal)?;
                let dot = versions.delete_with_dot(slot, context.clock());
                (Some(dot.map_err(refusal)?), true)
            }
            Request::Delete { context, .. } => {
                let has_changed = versions.delete(context.clock());
                (None, has_changed.map_err(refusal)?)
            }
        };

        let key = key.clone();
        let item = KeyVersions { key, versions };
        if has_changed {
            self.set_versions(&item, dot.is_some());
            let record = match dot {
                Some(_) => Record::Written(item.clone()),
                None => Record::Changed(vec![item.clone()]),
            };
            self.persist(record, cx);
            self.replicate(&item, cx);
        }

        Ok(match (request, dot) {
            (Request::Get { .. }, _) => Reply::Found { item },
            (Request::Put { .. }, Some(dot)) => Reply::Written { dot, item },
            (Request::Put { .. } | Request::Delete { .. }, _) => Reply::Deleted { item },
        })
    }

    /// The number that this node's next write of the key must exceed. Its first write of a key is
    /// numbered above all its writes of purged keys.
    pub(super) fn first_above(&self, key: &[u8]) -> u64 {
        match self.table.is_written(key) {
            true => 0,
            false => self.purges.floor,
        }
    }

    /// Validates a request before it is executed.
    pub(super) fn check(&self, request: &Request) -> Result<(), Refusal> {
        let config = &self.config;
        if self.waiting_ids.contains(&request.id()) {
            return Err(Refusal::RepeatedId);
        }
        if self.waiting.len() >= config.requests_max {
            let requests_max = config.requests_max;
            return Err(Refusal::Overloaded { requests_max });
        }

        // A key that was stored before the limits were lowered stays accessible.
        let writes = config.write_limits();
        if request.key().len() > writes.key_bytes_max && self.table.get(request.key()).is_none() {
            let bytes_max = writes.key_bytes_max;
            return Err(Refusal::KeyTooLong { bytes_max });
        }

        if self.is_disk_lost && request.context().is_some() {
            return Err(Refusal::DiskLost);
        }
        if let Request::Put { value, .. } = request
            && value.len() > writes.merged_bytes_max
        {
            let bytes_max = writes.merged_bytes_max;
            return Err(Refusal::ValueTooLong { bytes_max });
        }
        if let Request::Delete { key, context, .. } = request
            && context.is_empty()
            && !config.allows_empty_deletes
            && self.table.get(key).is_some_and(|versions| !versions.siblings().is_empty())
        {
            return Err(Refusal::EmptyContext);
        }

        request.context().map_or(Ok(()), |context| self.check_context(request.key(), context))
    }

    /// Validates a context. It may be ahead of this replica, except in this node's own counter.
    fn check_context(&self, key: &[u8], context: &CausalContext) -> Result<(), Refusal> {
        if !context.is_of(key) {
            return Err(Refusal::ContextOfAnotherKey);
        }

        let context = context.clock();
        if context.epoch() != 0 {
            let epoch = context.epoch();
            return Err(Refusal::ContextOfAnotherEpoch { epoch });
        }
        let (slots, members) = (context.slots(), self.config.members().len());
        if slots != 0 && slots != members {
            return Err(Refusal::ContextWidth { slots, members });
        }

        let held = self.table.get(key).map(Versions::context);
        for (slot, claimed) in context.iter() {
            let known = held.map_or(0, |clock| clock.get(slot));
            let claim_max = if slot == self.config.slot() {
                // The client may have read the key before a purge dropped it.
                self.purges.floor
            } else {
                CLAIM_MAX
            };
            if claimed > claim_max.max(known) {
                return Err(Refusal::ContextUnknown { slot, claimed, known });
            }
        }
        Ok(())
    }

    fn check_room(
        &self,
        key: &[u8],
        value: &[u8],
        versions: &Versions,
        context: &CausalContext,
    ) -> Result<(), Refusal> {
        let WriteLimits { siblings_max, merged_bytes_max: bytes_max, .. } =
            self.config.write_limits();
        let siblings = || versions.unseen_by(context.clock());
        if siblings().count() >= siblings_max {
            return Err(Refusal::TooManySiblings { siblings_max });
        }

        let bytes = siblings().map(|sibling| sibling.value.len());
        if bytes.fold(value.len(), usize::saturating_add) > bytes_max {
            return Err(Refusal::SiblingsTooLong { bytes_max });
        }
        self.check_keys(key)
    }

    /// A node's first write of a key counts towards its `keys_max`.
    fn check_keys(&self, key: &[u8]) -> Result<(), Refusal> {
        let keys_max = self.config.keys_max;
        let is_first = !self.table.is_written(key);
        let is_full =
            self.table.get(key).is_none() && self.table.len() >= self.config.all_keys_max();
        if is_full || is_first && self.keys_written() >= keys_max {
            return Err(Refusal::TooManyKeys { keys_max });
        }
        Ok(())
    }

    /// Records that the response just emitted may have to wait.
    pub(super) fn await_disk(&mut self, id: RequestId) {
        if self.newest > self.durable {
            self.waiting.push_back((self.newest, id));
            self.waiting_ids.insert(id);
        }
    }

    fn on_durable(&mut self, token: Token) {
        self.durable = self.durable.max(token);
        while let Some(&(gate, id)) = self.waiting.front()
            && gate <= self.durable
        {
            self.waiting.pop_front();
            self.waiting_ids.remove(&id);
        }
    }
}

const fn refusal(error: ClockError) -> Refusal {
    match error {
        ClockError::UnknownSlot { slots, .. } | ClockError::TooManySlots { slots, .. } => {
            Refusal::ContextWidth { slots, members: slots }
        }
        ClockError::EpochMismatch { other: epoch, .. } => Refusal::ContextOfAnotherEpoch { epoch },
        _ => Refusal::CounterExhausted,
    }
}

impl EventualStore {
    /// Stores new versions of a key in the table.
    pub(super) fn set_versions(&mut self, item: &KeyVersions, has_own_dot: bool) {
        let (key, versions) = (item.key.clone(), item.versions.clone());
        self.table.set(key, versions, has_own_dot);
    }
}

impl Recover for EventualStore {
    type Config = Config;
    type Error = RecoverError;

    fn recover(config: &Config, records: Vec<Stored<Record>>) -> Result<Self, RecoverError> {
        // Recovered records are already durable, and are not acknowledged again.
        let tokens = records.iter().map(|stored| stored.token);
        let newest = tokens.max().unwrap_or(Token::NONE);
        let durable = record::fold(config, records)?;

        Ok(Self {
            config: config.clone(),
            table: durable.table,
            exchange_at: None,
            partner: Partner::default(),
            in_flight: InFlight::new(config),
            purges: durable.purges,
            purge: Purge::default(),
            dropped: Dropped::default(),
            is_disk_lost: durable.is_disk_lost,
            is_upgraded: durable.is_upgraded,
            log: durable.log,
            pages: None,
            newest,
            durable: newest,
            waiting: VecDeque::new(),
            waiting_ids: BTreeSet::new(),
            messages_refused: 0,
            messages_shed: 0,
            messages_outdated: 0,
        })
    }
}
