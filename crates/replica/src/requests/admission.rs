//! Admission control: a bounded amount of work is in flight, and the excess waits where a rejection
//! is still certain.
//!
//! A request is *in flight* from when it is forwarded or proposed until it completes or blocks. A
//! follower has a [window](super::window) for what it forwards, and a leader has one for what it
//! proposes, whoever has submitted it.
//!
//! | a request that is to be forwarded or proposed | [`Decision`] |
//! |---|---|
//! | fits into its window, at the follower's [`Pace`] | start |
//! | is exempt, such as a cluster change, or has had its turn | start |
//! | comes from a peer whose queue is full | reject |
//! | comes from a client of a node that [drains](crate::Routed::drain) | reject |
//! | any other | wait for its turn |
//!
//! A queue is *overloaded* from its first rejection until it is empty. So a burst that fits into
//! the timeout is never cut short.
//!
//! Bytes do not show how long the machine takes for a command. If it makes requests slow, the
//! leader also limits their number, to what the machine has applied in a quarter of the timeout.
//! Commands that the machine calls cheap are exempt from that. A few very slow commands say nothing
//! about the others, so they count only once they hold a request up for a whole timeout.
//!
//! A new leader inherits the waiting requests of all nodes, and does not know their cost. So it
//! begins with the least limit, which each result raises.
//!
//! # State
//!
//! Owns [`Admission`], and changes nothing else. `open` reports each request that enters or leaves a
//! window or a queue.

mod window;

use core::time::Duration;

use transport::Time;

use super::timeouts::nanos;
use crate::unhashed::Unhashed;
use window::Window;
pub(crate) use window::{Charge, Cost, Source, Turn};

/// How many bytes of one peer and size class may wait at a leader, unless the window is larger. A
/// peer with a window of its own sends much less.
const PEER_QUEUE_BYTES_MAX: usize = 64 << 20;

/// The least limit on the number of proposals, and the most that one completion adds to it.
const PROPOSALS_STEP: usize = 4;

/// How long the requests of other nodes may take to reach a new leader. Until then, a fast command
/// does not lift the limit.
const INHERITANCE_PERIOD: Duration = Duration::from_millis(250);

/// The two windows of a node. Its role decides which one it uses.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Admission {
    /// By [`Path`].
    windows: [Window; 2],
    /// How long the latest request was in flight, while others waited.
    pub(crate) latest_trip_ns: u64,
    /// The total time for which committed entries have waited for the machine.
    apply_delay_ns: u64,
    /// The end of the latest [`INHERITANCE_PERIOD`].
    inherits_until: Unhashed<Time>,
    /// Whether the requests of this node's clients are rejected instead of waiting.
    pub(crate) is_draining: bool,
    pub(crate) pace: Pace,
}

/// How many requests a follower forwards at a time: see `forward`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Pace {
    /// As many as its window holds.
    Full,
    Single,
    Paused,
}

/// The way in which a request starts.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Path {
    Forward,
    Propose,
}

/// The room that a request needs.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Claim {
    pub(crate) path: Path,
    charge: Charge,
}

/// The room that a request in flight has taken.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Room {
    claim: Claim,
    /// The number of requests in flight at its start, itself included.
    position: u32,
    /// The machine's total busy time at its start.
    busy_ns: u64,
}

/// The traits of a request that does not fit into its window.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Applicant {
    pub(crate) source: Source,
    /// [`Machine::kind`](crate::Machine::kind).
    pub(crate) kind: u8,
    pub(crate) is_exempt: bool,
    /// Whether a drain rejects it.
    pub(crate) may_be_turned_away: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Decision {
    Start,
    /// The request joins the queue of this claim.
    Wait(Claim),
    Reject,
}

impl Claim {
    pub(crate) const fn new(path: Path, charge: Charge) -> Self {
        Self { path, charge }
    }
}

impl Room {
    pub(crate) const fn path(self) -> Path {
        self.claim.path
    }
}

impl Admission {
    pub(crate) fn new(window_bytes: usize) -> Self {
        // The leader's window is larger, so that a follower's requests need not wait twice.
        let leader_bytes = window_bytes.saturating_add(window_bytes / 2);
        Self {
            windows: [Window::new(window_bytes), Window::new(leader_bytes)],
            latest_trip_ns: 0,
            apply_delay_ns: 0,
            inherits_until: Unhashed::new(Time::ZERO),
            is_draining: false,
            pace: Pace::Full,
        }
    }

    /// Sets the least limit on the number of proposals, for a new leader.
    pub(crate) fn begin_leading(&mut self, now: Time) {
        self.window_mut(Path::Propose).limit.requests = Some(PROPOSALS_STEP);
        *self.inherits_until = now + INHERITANCE_PERIOD;
    }

    /// Records time that has passed while committed entries waited for the machine.
    pub(crate) fn note_apply_delay(&mut self, delay: Duration) {
        self.apply_delay_ns = self.apply_delay_ns.saturating_add(nanos(delay));
    }

    /// Whether a request may start at once, whatever it is. It spares the cost of
    /// [`decide`](Self::decide).
    #[inline]
    pub(crate) fn admits(&self, Claim { path, charge }: Claim) -> bool {
        self.is_open(path) && self.window(path).admits(charge)
    }

    pub(crate) fn decide(&self, claim: Claim, applicant: Applicant) -> Decision {
        if applicant.is_exempt || self.admits(claim) {
            return Decision::Start;
        }

        let Applicant { source, kind, may_be_turned_away, .. } = applicant;
        let window = self.window(claim.path);
        let queue_bytes_max = PEER_QUEUE_BYTES_MAX.max(window.limit.bytes);
        if source.is_some() && window.waiting_bytes(source, claim.charge) >= queue_bytes_max
            || self.is_draining && may_be_turned_away
        {
            return Decision::Reject;
        }
        Decision::Wait(Claim { charge: claim.charge.of_kind(kind), ..claim })
    }

    /// The room of a request that starts now. `stalled` is the total of long steps.
    #[inline]
    pub(crate) fn room_for(&self, claim: Claim, stalled: Duration) -> Room {
        let position = (self.window(claim.path).in_flight() + claim.charge.requests()) as u32;
        Room { claim, position, busy_ns: self.busy_ns(stalled) }
    }

    #[inline]
    pub(crate) const fn enter(&mut self, room: Room) {
        self.window_mut(room.path()).enter(room.claim.charge);
    }

    #[inline]
    pub(crate) const fn leave(&mut self, room: Room) {
        self.window_mut(room.path()).leave(room.claim.charge);
    }

    pub(crate) fn enqueue(&mut self, source: Source, ticket: u64, claim: Claim) {
        self.window_mut(claim.path).enqueue(source, ticket, claim.charge);
    }

    pub(crate) fn dequeue(&mut self, source: Source, ticket: u64, claim: Claim) {
        self.window_mut(claim.path).dequeue(source, ticket, claim.charge);
    }

    /// Records that the queue of a waiting request rejects it.
    pub(crate) fn note_overload(&mut self, source: Source, claim: Claim) {
        self.window_mut(claim.path).note_overload(source, claim.charge);
    }

    /// Whether a waiting request can start on this path.
    #[inline]
    pub(crate) fn has_turn(&self, path: Path) -> bool {
        self.is_open(path) && self.window(path).has_turn()
    }

    /// Chooses a waiting request that can start on this path. It stays in its queue.
    pub(crate) fn next_turn(&mut self, path: Path) -> Option<Turn> {
        self.is_open(path).then(|| self.window_mut(path).next_turn()).flatten()
    }

    /// Learns from a request that has left its window.
    pub(crate) fn note_trip(&mut self, room: Room, trip: Trip) {
        self.latest_trip_ns = trip.duration_ns;
        if room.path() != Path::Propose {
            return;
        }

        let busy_ns = self.busy_ns(trip.stalled).saturating_sub(room.busy_ns).min(trip.duration_ns);
        let busy_ns = if trip.is_outlier { 0 } else { busy_ns };
        let expects_more = trip.started < *self.inherits_until;
        let window = self.window_mut(Path::Propose);
        let is_needless = window.limit.requests.is_none() || window.waiting() == 0 && !expects_more;
        if busy_ns < trip.slow_ns && is_needless {
            window.limit.requests = None;
            return;
        }

        // A cheap command does not show what the others cost. But if it is slow, it begins the limit.
        if room.claim.charge.is_cheap() && window.limit.requests.is_some() {
            return;
        }

        // Little's law: the machine has applied `position` commands in `busy_ns`. The limit grows
        // only gradually, because the first request behind an empty log is always fast.
        let sustainable = u64::from(room.position).saturating_mul(trip.target_ns) / busy_ns.max(1);
        let sustainable = usize::try_from(sustainable).unwrap_or(usize::MAX).max(PROPOSALS_STEP);
        let ceiling = window.limit.requests.map(|limit| limit.saturating_add(PROPOSALS_STEP));
        window.limit.requests = Some(ceiling.map_or(sustainable, |it| sustainable.min(it)));
    }

    /// Whether the pace lets another request start on this path.
    #[inline]
    const fn is_open(&self, path: Path) -> bool {
        match (path, self.pace) {
            (Path::Propose, _) | (Path::Forward, Pace::Full) => true,
            (Path::Forward, Pace::Single) => self.window(path).in_flight() == 0,
            (Path::Forward, Pace::Paused) => false,
        }
    }

    /// Whether a request waits on this path, or the number of requests is limited.
    #[inline]
    pub(crate) const fn is_limiting(&self, path: Path) -> bool {
        self.window(path).waiting() > 0 || self.window(path).limit.requests.is_some()
    }

    #[inline]
    pub(crate) const fn waiting(&self) -> usize {
        self.window(Path::Forward).waiting() + self.window(Path::Propose).waiting()
    }

    pub(crate) const fn leader_window_bytes(&self) -> usize {
        self.window(Path::Propose).limit.bytes
    }

    /// Whether no request waits or counts as in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.windows.iter().all(|window| window.waiting() + window.in_flight() == 0)
    }

    /// The number of forwarded requests in flight: all of them, and those in the size class of
    /// `claim`.
    #[inline]
    pub(crate) const fn forwarded(&self, claim: Claim) -> Forwarded {
        let window = self.window(Path::Forward);
        Forwarded { total: window.in_flight(), in_class: window.in_flight_like(claim.charge) }
    }

    /// The total time for which a machine has held requests up, here or at the quorum.
    #[inline]
    fn busy_ns(&self, stalled: Duration) -> u64 {
        nanos(stalled).saturating_add(self.apply_delay_ns)
    }

    const fn window(&self, path: Path) -> &Window {
        &self.windows[path as usize]
    }

    const fn window_mut(&mut self, path: Path) -> &mut Window {
        &mut self.windows[path as usize]
    }
}

/// The time that a request was in flight, and what to compare it with.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trip {
    pub(crate) started: Time,
    pub(crate) duration_ns: u64,
    /// The total of long steps at its end.
    pub(crate) stalled: Duration,
    /// The time from which a request counts as slow.
    pub(crate) slow_ns: u64,
    /// The time that the machine should need for all proposals in flight.
    pub(crate) target_ns: u64,
    /// Whether it has waited for a very slow command, but has still ended within the timeout.
    pub(crate) is_outlier: bool,
}

/// The numbers of forwarded requests in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Forwarded {
    pub(crate) total: usize,
    /// Those in the size class of one of them.
    pub(crate) in_class: usize,
}

#[cfg(test)]
mod tests;
