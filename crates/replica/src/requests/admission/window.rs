//! A window: a limit on the requests in flight, and the queues of those that wait for room.
//!
//! Requests fall into three *size classes*. Just below each is a class for the commands of that size
//! that are known to be *cheap*, which count only their bytes. A class has room in either of two cases:
//!
//! - It is within the limit together with the smaller classes. So a request never waits for larger
//!   ones.
//! - It has at most an eighth of the limit. So smaller requests cannot starve it.
//!
//! Within a class, the sources of requests take turns, and so do the kinds of one source: fair
//! queueing. Otherwise a leader's own clients would crowd out its followers, which forward only a
//! window at a time, and a flood of one script would crowd out the renewal of a lock. Each kind of
//! each source has a queue in the order of arrival.
//!
//! # Invariants
//!
//! - A class with nothing in flight has room, so a request of any size can start.
//! - Each class exceeds the limit by at most one request.
//!
//! # State
//!
//! Owns [`Window`], and changes nothing else.

use alloc::collections::{BTreeMap, BTreeSet};
use core::ops::Bound::{Excluded, Unbounded};

use transport::NodeId;

/// The largest request of the smallest size class, and of the next.
const SMALL_BYTES_MAX: usize = 2 << 10;
const MEDIUM_BYTES_MAX: usize = 64 << 10;

/// All classes, in the order in which they get room.
const CLASSES: [Class; 6] = [
    Class(Size::Small, Cost::Cheap),
    Class(Size::Small, Cost::Ordinary),
    Class(Size::Medium, Cost::Cheap),
    Class(Size::Medium, Cost::Ordinary),
    Class(Size::Large, Cost::Cheap),
    Class(Size::Large, Cost::Ordinary),
];

/// The least that a request counts. With the default window, four followers then forward no more
/// requests than their leader accepts.
const CHARGE_BYTES_MIN: usize = 512;

/// The part of the limit that each class may always use is the reciprocal of this.
const RESERVE_DIVISOR: usize = 8;

/// The peer that has forwarded a request, or `None` for this node's own clients.
pub(crate) type Source = Option<NodeId>;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Window {
    pub(super) limit: Limit,
    /// The sum over the classes.
    in_flight: Load,
    /// The number of requests in all queues.
    waiting: usize,
    /// By [`Class::index`].
    lanes: [Lane; CLASSES.len()],
}

/// How much may be in flight.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Limit {
    /// `None` if only the bytes are limited.
    pub(super) requests: Option<usize>,
    pub(super) bytes: usize,
}

/// An amount of requests.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
struct Load {
    requests: usize,
    bytes: usize,
}

/// A request's charge against a window.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Charge {
    bytes: u32,
    class: Class,
    /// [`Machine::kind`](crate::Machine::kind), for a request that waits.
    kind: u8,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Class(Size, Cost);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Size {
    Small,
    Medium,
    Large,
}

/// The time that the machine is expected to need for a command.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Cost {
    /// So little that only its bytes count.
    Cheap,
    Ordinary,
}

/// The requests of one class.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Lane {
    in_flight: Load,
    /// The sources that have waiting requests.
    sources: RoundRobin<Source, Queues>,
}

/// The waiting requests of one source.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Queues {
    /// No queue is empty.
    kinds: RoundRobin<u8, Queue>,
    bytes: usize,
}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Queue {
    tickets: BTreeSet<u64>,
    /// Whether it has rejected a request since it was last empty.
    is_overloaded: bool,
}

/// Members that take turns, in the cyclic order of their keys.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct RoundRobin<K, V> {
    members: BTreeMap<K, V>,
    last_served: K,
}

/// The waiting request whose turn it is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Turn {
    pub(crate) ticket: u64,
    /// Whether its queue has rejected a request since it was last empty.
    pub(crate) is_overloaded: bool,
}

impl Class {
    const fn index(self) -> usize {
        2 * self.0 as usize + self.1 as usize
    }
}

impl Charge {
    #[inline]
    pub(crate) fn new(bytes: usize, cost: Cost) -> Self {
        let size = match bytes {
            ..=SMALL_BYTES_MAX => Size::Small,
            _ if bytes <= MEDIUM_BYTES_MAX => Size::Medium,
            _ => Size::Large,
        };
        let bytes = bytes.clamp(CHARGE_BYTES_MIN, u32::MAX as usize) as u32;
        Self { bytes, class: Class(size, cost), kind: 0 }
    }

    pub(super) const fn of_kind(self, kind: u8) -> Self {
        Self { kind, ..self }
    }

    pub(super) const fn is_cheap(self) -> bool {
        matches!(self.class.1, Cost::Cheap)
    }

    /// How many requests it counts as.
    pub(super) const fn requests(self) -> usize {
        if self.is_cheap() { 0 } else { 1 }
    }

    const fn bytes(self) -> usize {
        self.bytes as usize
    }

    const fn lane(self) -> usize {
        self.class.index()
    }
}

impl Load {
    #[inline]
    const fn add(&mut self, charge: Charge) {
        self.requests += charge.requests();
        self.bytes += charge.bytes();
    }

    #[inline]
    const fn subtract(&mut self, charge: Charge) {
        self.requests -= charge.requests();
        self.bytes -= charge.bytes();
    }

    #[inline]
    fn is_below(self, limit: Limit) -> bool {
        limit.requests.is_none_or(|max| self.requests < max) && self.bytes < limit.bytes
    }
}

impl Lane {
    #[inline]
    fn has_waiting(&self) -> bool {
        !self.sources.members.is_empty()
    }
}

impl<K: Copy + Ord, V> RoundRobin<K, V> {
    fn take_turn(&mut self) -> Option<&mut V> {
        let later = self.members.range((Excluded(self.last_served), Unbounded)).next();
        self.last_served = *later.or(self.members.first_key_value())?.0;
        self.members.get_mut(&self.last_served)
    }
}

impl Window {
    /// Creates a window that limits only the bytes.
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            limit: Limit { requests: None, bytes: bytes_max },
            in_flight: Load::default(),
            waiting: 0,
            lanes: Default::default(),
        }
    }

    /// Counts a request as in flight, whether or not there is room.
    #[inline]
    pub(super) const fn enter(&mut self, charge: Charge) {
        self.in_flight.add(charge);
        self.lanes[charge.lane()].in_flight.add(charge);
    }

    #[inline]
    pub(super) const fn leave(&mut self, charge: Charge) {
        self.in_flight.subtract(charge);
        self.lanes[charge.lane()].in_flight.subtract(charge);
    }

    pub(super) fn enqueue(&mut self, source: Source, ticket: u64, charge: Charge) {
        let queues = self.lanes[charge.lane()].sources.members.entry(source).or_default();
        let is_new = queues.kinds.members.entry(charge.kind).or_default().tickets.insert(ticket);
        debug_assert!(is_new, "a request waits only once");
        queues.bytes += charge.bytes();
        self.waiting += 1;
    }

    /// Removes a waiting request.
    pub(super) fn dequeue(&mut self, source: Source, ticket: u64, charge: Charge) {
        let sources = &mut self.lanes[charge.lane()].sources.members;
        let queues = sources.entry(source).or_default();
        let tickets = &mut queues.kinds.members.entry(charge.kind).or_default().tickets;
        let was_waiting = tickets.remove(&ticket);
        debug_assert!(was_waiting, "only a waiting request leaves a queue");
        queues.bytes -= charge.bytes();
        self.waiting -= 1;

        if tickets.is_empty() {
            queues.kinds.members.remove(&charge.kind);
        }
        if queues.kinds.members.is_empty() {
            sources.remove(&source);
        }
    }

    /// Records that the queue of a waiting request rejects it.
    pub(super) fn note_overload(&mut self, source: Source, charge: Charge) {
        if let Some(queues) = self.lanes[charge.lane()].sources.members.get_mut(&source)
            && let Some(queue) = queues.kinds.members.get_mut(&charge.kind)
        {
            queue.is_overloaded = true;
        }
    }

    /// Chooses a waiting request for which there is room. It stays in its queue.
    pub(super) fn next_turn(&mut self) -> Option<Turn> {
        let queues = self.lanes[self.movable_class()?.index()].sources.take_turn()?;
        let queue = queues.kinds.take_turn()?;
        Some(Turn { ticket: *queue.tickets.first()?, is_overloaded: queue.is_overloaded })
    }

    /// Whether a new request may start at once.
    #[inline]
    pub(super) fn admits(&self, charge: Charge) -> bool {
        let is_unloaded = self.waiting == 0 && self.in_flight.is_below(self.limit);
        is_unloaded || !self.lanes[charge.lane()].has_waiting() && self.has_room(charge.class)
    }

    /// Whether a waiting request can start.
    #[inline]
    pub(super) fn has_turn(&self) -> bool {
        self.waiting > 0 && self.movable_class().is_some()
    }

    pub(super) const fn waiting(&self) -> usize {
        self.waiting
    }

    /// The size of this source's queues in the class of `charge`.
    pub(super) fn waiting_bytes(&self, source: Source, charge: Charge) -> usize {
        self.lanes[charge.lane()].sources.members.get(&source).map_or(0, |queues| queues.bytes)
    }

    pub(super) const fn in_flight(&self) -> usize {
        self.in_flight.requests
    }

    /// The number of requests in flight in the class of `charge`.
    pub(super) const fn in_flight_like(&self, charge: Charge) -> usize {
        self.lanes[charge.lane()].in_flight.requests
    }

    /// The smallest class that has both room and a waiting request.
    fn movable_class(&self) -> Option<Class> {
        CLASSES
            .into_iter()
            .find(|&class| self.lanes[class.index()].has_waiting() && self.has_room(class))
    }

    fn has_room(&self, class: Class) -> bool {
        let own = self.lanes[class.index()].in_flight;
        let is_within_reserve =
            self.limit.requests.is_none_or(|max| own.requests <= max / RESERVE_DIVISOR)
                && own.bytes <= self.limit.bytes / RESERVE_DIVISOR;

        let counted = &self.lanes[..=class.index()];
        let with_smaller = Load {
            requests: counted.iter().map(|it| it.in_flight.requests).sum(),
            bytes: counted.iter().map(|it| it.in_flight.bytes).sum(),
        };
        let is_cheap = class.1 == Cost::Cheap;
        let limit = if is_cheap { Limit { requests: None, ..self.limit } } else { self.limit };
        is_within_reserve || with_smaller.is_below(limit)
    }
}
