//! Progress: what a leader knows of one peer.
//!
//! | mode | sends | leaves it when |
//! |---|---|---|
//! | probing | one append at a time, re-sent by each heartbeat; a heavy one without its entries | an append matches → streaming |
//! | streaming | appends in a row, `next` moving ahead, up to the window | one conflicts → probing |
//! | installing | a snapshot, a few messages ahead: see `install` | the peer's log reaches the snapshot → streaming |
//!
//! In every mode, a peer whose next entry was compacted gets a snapshot.

use alloc::collections::VecDeque;

use transport::Time;

use super::install::Install;
use crate::{Index, Position};

/// Invariant: `matched < next`, and the indexes in flight rise.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Progress {
    /// The peer's durable log is known to equal the leader's up to here.
    pub(super) matched: Index,
    /// The first entry to send next.
    pub(super) next: Index,
    pub(super) mode: Mode,
    /// When it last answered in this term.
    pub(super) heard: Time,
    /// When its last keepalive came. It counts as busy until it answers otherwise.
    pub(super) busy_heard: Option<Time>,
    /// Whether a keepalive for it is marked.
    pub(super) is_marked: bool,
    /// The newest read round it answered, and when that round began.
    pub(super) round: u64,
    pub(super) round_began: Time,
    /// The last index of each unanswered append, and its size.
    in_flight: VecDeque<(Index, usize)>,
    in_flight_bytes: usize,
    /// The size of the unanswered probe.
    pub(super) probe_bytes: usize,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum Mode {
    Probing { waiting: bool },
    Streaming,
    Installing(Install),
}

impl Progress {
    /// Of a peer about which a new leader knows nothing.
    pub(super) const fn new(next: Index, now: Time) -> Self {
        Self {
            matched: Index(0),
            next,
            mode: Mode::Probing { waiting: false },
            heard: now,
            busy_heard: None,
            is_marked: false,
            round: 0,
            round_began: Time::ZERO,
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            probe_bytes: 0,
        }
    }

    /// Whether it was sent everything up to `last`, the end of the log.
    pub(super) const fn lacks_nothing(&self, last: Index) -> bool {
        self.next.0 > last.0 && !matches!(self.mode, Mode::Installing(_))
    }

    /// Whether an append with entries may be sent now.
    pub(super) fn is_open(&self, appends_max: usize, bytes_max: usize) -> bool {
        match self.mode {
            Mode::Probing { waiting } => !waiting,
            Mode::Streaming => {
                self.in_flight.len() < appends_max && self.in_flight_bytes < bytes_max
            }
            Mode::Installing(_) => false,
        }
    }

    /// An append with entries up to `last` was sent.
    pub(super) fn sent(&mut self, last: Index, bytes: usize) {
        match &mut self.mode {
            Mode::Probing { waiting } => (*waiting, self.probe_bytes) = (true, bytes),
            Mode::Streaming => {
                self.next = last.next();
                self.in_flight.push_back((last, bytes));
                self.in_flight_bytes = self.in_flight_bytes.saturating_add(bytes);
            }
            Mode::Installing(_) => {}
        }
    }

    /// The peer accepted an append of this term, and its durable log equals the leader's up to `index`.
    pub(super) fn matches(&mut self, index: Index) {
        self.matched = self.matched.max(index);
        match self.mode {
            Mode::Installing(install) if install.position.index > self.matched => return,
            Mode::Installing(_) => {
                self.mode = Mode::Streaming;
                self.next = self.matched;
            }
            // While it is probed, `next` only falls. So it has everything before `next`, though perhaps
            // not on disk yet.
            Mode::Probing { .. } => (self.mode, self.probe_bytes) = (Mode::Streaming, 0),
            Mode::Streaming => {}
        }
        self.next = self.next.max(self.matched.next());
        while let Some(&(last, bytes)) = self.in_flight.front()
            && last <= self.matched
        {
            self.in_flight_bytes = self.in_flight_bytes.saturating_sub(bytes);
            self.in_flight.pop_front();
        }
    }

    /// The peer has no entry where an append expected `previous`; nothing changes when that answers
    /// an append that no longer matters.
    pub(super) fn conflicts(&mut self, previous: Index, shared: Index) {
        // An entry that matched before conflicts only at a peer that lost its disk. Probing it again at once
        // would never end; heartbeats keep asking.
        let current = previous > self.matched
            && match self.mode {
                Mode::Probing { .. } => previous == self.next.previous(),
                Mode::Streaming => true,
                Mode::Installing(_) => false,
            };
        if current {
            self.mode = Mode::Probing { waiting: false };
            self.forget_flight();
            // Late answers must not take the leader below what is known to match.
            self.next = shared.max(self.matched).next();
        }
    }

    /// The peer gets the snapshot at `position`, from its beginning unless it is under way.
    pub(super) fn install(&mut self, position: Position, now: Time) {
        if matches!(self.mode, Mode::Installing(install) if install.position == position) {
            return;
        }
        self.forget_flight();
        self.mode = Mode::Installing(Install::new(position, now));
    }

    fn forget_flight(&mut self) {
        self.in_flight.clear();
        (self.in_flight_bytes, self.probe_bytes) = (0, 0);
    }
}
