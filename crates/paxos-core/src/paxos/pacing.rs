//! Flow control for large values: no timeout repeats or preempts a copy that is still in transit.
//!
//! A `Probe` queues behind earlier messages, so its `Receipt` shows that they have arrived or are
//! lost.
//!
//! | event | action |
//! |---|---|
//! | a `Promise`, `Accept` or `State` has a large value | sends it, and a probe behind it |
//! | the same, before that peer's receipt | sends only a probe |
//! | the first `Rejoin` request of a restart, or one after [`REJOINS_BEFORE_COPY`] repeats | sends the large state or decision at once |
//! | a receipt, after an `Accept` was withheld | sends it, if the peer has not accepted |
//! | a request, at a node that knows a large decision | sends a probe that offers the decision |
//! | such an offer, at an undecided node | sends a receipt, unless it has just taken another peer's offer |
//! | the receipt of an offer | sends the decision |
//! | a ballot is due, and every write quorum has a peer without a receipt | probes instead |
//! | a ballot is due soon after a slow transfer | polls instead: another proposer needs as long |
//! | a quick transfer | causes no hold, and ends an earlier one: the link had only stalled |
//!
//! A *hold* is the delay of a ballot after a slow transfer. Among n nodes, it lasts 2n to 4n times
//! as long as that transfer. The other proposer may have crashed, so a hold ends early after 12
//! maximum retransmission timeouts, or after 4 if a client waits. Each ballot that starts early
//! doubles both limits. No hold exceeds 256 such timeouts.
//!
//! # Invariants
//!
//! - Safety does not depend on this module. It only drops messages and delays ballots, and a
//!   receipt reports no state of the acceptor.
//! - A receipt releases at most one copy.
//! - Small values cause no probe and no delay.
//! - A wait counts as a transfer only as far as the size of the value explains it on the slowest
//!   supported link. The rest is a round trip, an fsync or a pause. The exception is a duel in which a
//!   wait exceeds the longest backoff: the value may have queued behind those of other instances.

use core::hash::{Hash, Hasher};

use transport::internal::SortedMap;
use transport::{Context, NodeId, Time};

use super::{Activity, Paxos};
use crate::{Config, Message, ProbeKind, Value};

/// Up to this size, a copy costs little more than a probe and its receipt with their headers.
const SMALL_BYTES_MAX: usize = 256;
/// The transmission time of one byte on the slowest supported link, 0.5 Mbit/s.
const BYTE_NS_MAX: u64 = 16_000;
/// A rejoining node gets a copy without a receipt when it has repeated its request this often, and
/// after each doubling. On a congested link, the receipt can wait behind other copies for long.
const REJOINS_BEFORE_COPY: u32 = 64;
/// The longest delay of a ballot, in maximum retransmission timeouts. An outage can look like the
/// slow transfer of a large value.
const HOLD_TIMEOUTS_MAX: u64 = 256;
/// The same for the first ballot, because a crashed proposer is as silent as one behind a queue. It
/// doubles with each ballot that it starts early.
const HOLD_TIMEOUTS_IDLE: u64 = 12;
/// The same while a client waits.
const HOLD_TIMEOUTS_WITH_CLIENTS: u64 = 4;

/// The flow control state of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Pacing {
    links: SortedMap<NodeId, Link>,
    /// Since when this node expects a value in response to its `Promise` or `Prepare`. `Eq` and
    /// `Hash` ignore it: it changes with small values too, and would enlarge their model checks.
    expected_since: Option<Time>,
    hold: Hold,
    /// The last offer that this node has taken.
    source: Option<Source>,
}

#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
struct Link {
    /// The number of copies sent, which identifies the receipt of the last.
    serial: u16,
    /// When the last copy was sent, until its receipt arrives.
    busy_since: Option<Time>,
    /// The size of the value in the last proposal sent.
    proposal_bytes: usize,
    /// Whether a message was withheld since the last copy.
    has_withheld: bool,
    repeated_rejoins: u32,
}

/// The time that this node leaves to other proposers.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
struct Hold {
    from: Time,
    until: Time,
    /// The number of ballots that started before `until`.
    early_ballots: u32,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Source {
    peer: NodeId,
    exclusive_until: Time,
}

impl Link {
    const fn probe<V>(&self, kind: ProbeKind) -> Message<V> {
        Message::Probe { kind, serial: self.serial }
    }

    const fn on_copy(&mut self, now: Time) {
        self.serial = self.serial.wrapping_add(1);
        self.busy_since = Some(now);
        self.has_withheld = false;
    }
}

pub(super) fn is_large(value: &impl Value) -> bool {
    value.weight_bytes() > SMALL_BYTES_MAX
}

/// The size of the message's proposal, if it has a large one.
fn large_proposal_bytes<V: Value>(message: &Message<V>) -> Option<usize> {
    match message {
        Message::Accept(proposal)
        | Message::Promise { accepted: Some(proposal), .. }
        | Message::State { accepted: Some(proposal), .. } => {
            Some(proposal.value.weight_bytes()).filter(|&bytes| bytes > SMALL_BYTES_MAX)
        }
        _ => None,
    }
}

impl Pacing {
    pub(super) fn new(config: &Config) -> Self {
        let peers = config.quorums().members().filter(|&&node| node != config.id());
        Self { links: peers.map(|&peer| (peer, Link::default())).collect(), ..Self::default() }
    }

    /// Sends a message once the records before it are durable, unless it would queue a second large
    /// copy.
    pub(super) fn send<V: Value>(
        &mut self,
        to: NodeId,
        message: Message<V>,
        cx: &mut Context<'_, Paxos<V>>,
    ) {
        let Some(bytes) = large_proposal_bytes(&message) else {
            return cx.send(to, message);
        };

        let link = self.links.entry(to).or_default();
        if link.busy_since.is_some() {
            link.has_withheld = true;
            return cx.send(to, link.probe(ProbeKind::Repeat));
        }

        link.on_copy(cx.now());
        link.proposal_bytes = bytes;
        cx.send(to, message);
        cx.send(to, link.probe(ProbeKind::Trailer));
    }

    /// Offers a large decision. The request may have crossed a copy from this or any other node.
    pub(super) fn offer<V: Value>(&mut self, to: NodeId, cx: &mut Context<'_, Paxos<V>>) {
        cx.send_early(to, self.links.entry(to).or_default().probe(ProbeKind::Offer));
    }

    /// Counts a `Rejoin` request with a large response. Returns whether a copy is due, even
    /// without a receipt.
    pub(super) fn on_rejoin(&mut self, from: NodeId, is_repeated: bool) -> bool {
        let link = self.links.entry(from).or_default();
        let repeats = if is_repeated { link.repeated_rejoins.saturating_add(1) } else { 0 };
        link.repeated_rejoins = repeats;

        let is_due = !is_repeated || repeats >= REJOINS_BEFORE_COPY && repeats.is_power_of_two();
        if is_due {
            link.busy_since = None;
        }
        is_due
    }

    fn busy_since(&self, peer: NodeId) -> Option<Time> {
        self.links.get(&peer)?.busy_since
    }
}

impl<V: Value> Paxos<V> {
    /// Measures the transfer if the message brings a large value that this node has expected.
    pub(super) fn time_transfer(&mut self, message: &Message<V>, cx: &mut Context<'_, Self>) {
        if let Some(bytes) = large_proposal_bytes(message)
            && let Some(since) = self.pacing.expected_since.take()
        {
            self.hold_after_transfer(since, bytes, cx);
        }
    }

    /// Starts to time the value that may follow a new promise. In a duel, a value can belong to any
    /// of the ballots, so the first start counts.
    pub(super) fn expect_value(&mut self, cx: &Context<'_, Self>) {
        if self.failures == 0 || self.pacing.expected_since.is_none() {
            self.pacing.expected_since = Some(cx.now());
        }
    }

    /// Restarts the timing if the proposer repeats itself before its value arrives. The time so far
    /// was spent on a loss, and not on the transfer.
    pub(super) fn on_repetition(&mut self, from: NodeId, cx: &Context<'_, Self>) {
        let is_proposer = self.acceptor.promised().is_some_and(|ballot| ballot.node == from);
        if is_proposer
            && self.failures == 0
            && let Some(since) = &mut self.pacing.expected_since
        {
            *since = cx.now();
        }
    }

    /// Postpones the next ballot if it would disturb a transfer. Returns whether it did.
    pub(super) fn defer_ballot(&mut self, cx: &mut Context<'_, Self>) -> bool {
        let Some(due) = self.await_receipts(cx).or_else(|| self.await_proposer(cx)) else {
            return false;
        };
        self.activity = Activity::BackingOff { due };
        true
    }

    pub(super) fn on_probe(
        &mut self,
        from: NodeId,
        kind: ProbeKind,
        serial: u16,
        cx: &mut Context<'_, Self>,
    ) {
        if kind == ProbeKind::Offer {
            // A request to all peers brings an offer from each, and one copy is enough.
            let is_rival = |it: Source| it.peer != from && cx.now() < it.exclusive_until;
            if self.decided().is_some() || self.pacing.source.is_some_and(is_rival) {
                return;
            }
            let exclusive_until = cx.now().plus_nanos(self.config.resend_interval_ns);
            self.pacing.source = Some(Source { peer: from, exclusive_until });
        } else if self.send_decision(from, cx) {
            return;
        } else {
            self.on_repetition(from, cx);
        }

        // The receipt must not overtake an `Accepted` that waits for the disk.
        cx.send(from, Message::Receipt { kind, serial });
    }

    pub(super) fn on_receipt(
        &mut self,
        from: NodeId,
        kind: ProbeKind,
        serial: u16,
        cx: &mut Context<'_, Self>,
    ) {
        let link = self.pacing.links.get_mut(&from);
        let Some(link) = link.filter(|link| link.serial == serial) else {
            return;
        };

        // Only an offer is sure to have followed the announcement.
        if let Some(value) = self.learner.decided() {
            if kind == ProbeKind::Offer {
                link.on_copy(cx.now());
                cx.send_early(from, Message::Decided { value: value.clone() });
            }
            return;
        }

        let Some(since) = link.busy_since.take() else {
            return;
        };
        let bytes = link.proposal_bytes;
        if link.has_withheld
            && let Activity::Attempting(attempt) = &self.activity
            && let Some(proposal) = attempt.proposer.proposal()
            && !self.learner.has_accepted(from, proposal.ballot)
        {
            self.pacing.send(from, Message::Accept(proposal.clone()), cx);
        }
        if kind == ProbeKind::Trailer {
            self.hold_after_transfer(since, bytes, cx);
        }
    }

    /// Leaves another proposer the time to send its proposal and its decision to every member, at
    /// the speed of the transfer that has just ended. The random part separates competitors.
    fn hold_after_transfer(&mut self, since: Time, bytes: usize, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        let waited_ns = now.as_nanos().saturating_sub(since.as_nanos());
        let explained_ns = (bytes as u64).saturating_mul(BYTE_NS_MAX);
        let is_queued = self.failures > 0 && waited_ns >= self.resend_wait_max_ns();
        let transfer_ns = if is_queued { waited_ns } else { waited_ns.min(explained_ns) };

        let ballot_ns = transfer_ns.saturating_mul(2 * self.config.quorums().size() as u64);
        let half_max_ns = self.resend_wait_max_ns().saturating_mul(HOLD_TIMEOUTS_MAX / 2);
        let wait_ns = ballot_ns.min(half_max_ns);

        let hold = &mut self.pacing.hold;
        if ballot_ns < self.config.resend_interval_ns {
            *hold = Hold::default();
            return;
        }
        hold.from = now;
        hold.until = hold.until.max(now.plus_nanos(wait_ns).plus_nanos(cx.choose(wait_ns)));
    }

    /// Probes the busy links if a ballot needs them, and returns when to try again.
    fn await_receipts(&self, cx: &mut Context<'_, Self>) -> Option<Time> {
        let newest = self.pacing.links.values().filter_map(|link| link.busy_since).max()?;
        if self.config.quorums().is_write_quorum(|&node| self.pacing.busy_since(node).is_none()) {
            return None;
        }

        for (&peer, link) in &self.pacing.links {
            if link.busy_since.is_some() {
                cx.send(peer, link.probe(ProbeKind::Repeat));
            }
        }
        let waited_ns = cx.now().as_nanos().saturating_sub(newest.as_nanos());
        let wait_ns = waited_ns.clamp(self.config.resend_interval_ns, self.resend_wait_max_ns());
        Some(cx.now().plus_nanos(wait_ns))
    }

    /// Polls for the decision during a hold, and returns when to try again.
    fn await_proposer(&mut self, cx: &mut Context<'_, Self>) -> Option<Time> {
        let now = cx.now();
        let Hold { from, until, early_ballots } = self.pacing.hold;
        if now >= until {
            return None;
        }

        let timeout_ns = self.resend_wait_max_ns();
        let timeouts =
            if self.waiting.is_empty() { HOLD_TIMEOUTS_IDLE } else { HOLD_TIMEOUTS_WITH_CLIENTS };
        let timeouts = timeouts.saturating_mul(2_u64.saturating_pow(early_ballots));
        if now >= from.plus_nanos(timeout_ns.saturating_mul(timeouts)) {
            self.pacing.hold.early_ballots = early_ballots.saturating_add(1);
            return None;
        }

        self.poll_random_peer(cx);
        Some(until.min(now.plus_nanos(timeout_ns)))
    }
}

impl PartialEq for Pacing {
    fn eq(&self, other: &Self) -> bool {
        (&self.links, self.hold, self.source) == (&other.links, other.hold, other.source)
    }
}

impl Eq for Pacing {}

impl Hash for Pacing {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.links, self.hold, self.source).hash(state);
    }
}
