//! Source selection and retransmission in log catch-up: which voter a node asks, and when.
//!
//! Each response may be a large chunk. So a request is repeated only on evidence of loss, and a
//! source is replaced only if it has stopped. The Pre-Vote of each election timeout serves as the
//! probe: on a FIFO link, a voter's rejection arrives after the chunk that it sent earlier.
//!
//! | a voter rejects a pre-vote, and | the node |
//! |---|---|
//! | another voter is the source, and is active | does nothing |
//! | its response is not overdue, or another has just arrived | does nothing: the rejection may be older than the request |
//! | part of its snapshot has arrived | requests the next chunk |
//! | otherwise | requests the entries after its last one |
//!
//! The first voter to respond becomes the source. Each limit below is extended by the allowance of
//! `link_delay`.
//!
//! | the source sends | it is active until |
//! |---|---|
//! | small entries, which are cheap to request from all voters | an election timeout passes without progress |
//! | large entries, or a snapshot | it is silent for [`SILENT_TIMEOUTS`] election timeouts, or `snapshot_transfer_timeout` passes without progress |
//!
//! The tolerated silence doubles with each abandoned snapshot, so that unreliable links do not fill
//! the disk with chunks. An inactive source is replaced only once another voter's response arrives.
//! If all links have slowed down, its own arrives first.

use core::mem;

use transport::internal::SortedMap;
use transport::{Context, NodeId, Time};

use super::{Raft, RoleState};
use crate::config::nanos;
use crate::{Command, Message, Term};

/// The number of election timeouts after which the silent source of a snapshot counts as down.
const SILENT_TIMEOUTS: u64 = 3;
/// How often a responsive source may try to deliver one chunk, however slow its link is.
const ATTEMPTS_MIN: u64 = 4;

/// The state of a node that wants to catch up.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct CatchUp {
    source: Option<ChosenSource>,
    /// When each voter that owes a response was last asked.
    requested_at: SortedMap<NodeId, Time>,
    /// When the latest response of any voter arrived.
    responded_at: Time,
    /// The source's latest response followed a repeated request.
    was_repeated: bool,
    /// The number of sources that were replaced during a snapshot.
    abandoned: u32,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct ChosenSource {
    node: NodeId,
    advanced_at: Time,
    /// When it last advanced the transfer or rejected a pre-vote.
    heard_at: Time,
}

impl ChosenSource {
    const fn new(node: NodeId, now: Time) -> Self {
        Self { node, advanced_at: now, heard_at: now }
    }
}

impl<T: Command> Raft<T> {
    /// Enables catch-up. A snapshot that a failed election has interrupted keeps its source.
    pub(super) fn want_catch_up(&mut self, now: Time) {
        if self.catch_up.is_none() {
            let source = self.partial_snapshot_source().map(|node| ChosenSource::new(node, now));
            self.catch_up = Some(CatchUp { source, ..CatchUp::default() }.into());
        }
    }

    /// Handles a rejected pre-vote. If the voter's log is no newer, it ignores the request.
    pub(super) fn request_catch_up(
        &mut self,
        voter: NodeId,
        term: Term,
        cx: &mut Context<'_, Self>,
    ) {
        let is_wanted = self.admits_source(voter, cx) && !self.is_staging();
        let allowance_ns = self.allowance_ns();
        let Some(catch_up) = &mut self.catch_up else {
            return;
        };
        if let Some(source) = catch_up.source.as_mut().filter(|it| it.node == voter) {
            source.heard_at = cx.now();
        }

        let is_pending = catch_up.requested_at.get(&voter).is_some_and(|requested_at| {
            let expected_at = requested_at.plus_nanos(allowance_ns);
            let quiet_since = expected_at.max(catch_up.responded_at);
            cx.caught_up_to() < quiet_since.plus_nanos(self.config.election_timeout_ns)
        });
        if is_pending || !is_wanted {
            return;
        }
        catch_up.requested_at.insert(voter, cx.now());

        // The source of an ordinary snapshot keeps no offset, and would begin again.
        match &self.snapshots.incoming {
            Some((_, partial)) if self.partial_snapshot_source() == Some(voter) => {
                let position = partial.position();
                let held = partial.held().into();
                self.reply(voter, Message::CatchUpNextChunk { term, position, held }, cx);
            }
            _ => self.request_log(voter, term, self.log.last(), cx),
        }
    }

    /// Notes a response of `bytes`. Even one that is not used shows how slow the link is.
    pub(super) fn note_catch_up_response(&mut self, voter: NodeId, bytes: usize, now: Time) {
        let Some(catch_up) = &mut self.catch_up else {
            return;
        };
        catch_up.responded_at = now;

        let since = match catch_up.source {
            // The source's response may be a duplicate, so its request stays pending.
            Some(source) if source.node == voter => {
                // One repetition is probably a loss, and gives no measurement (Karn's algorithm).
                // A series means that rejections overtake the chunks.
                let is_repeated = catch_up.requested_at.get(&voter) > Some(&source.advanced_at);
                let was_repeated = mem::replace(&mut catch_up.was_repeated, is_repeated);
                (!is_repeated || was_repeated).then_some(source.advanced_at)
            }
            _ => catch_up.requested_at.remove(&voter),
        };
        if let Some(since) = since {
            self.measure_link(bytes, nanos(now.since(since)));
        }
    }

    /// Makes `source` the source, which is about to get a request, and postpones the next election.
    pub(super) fn wait_for(&mut self, source: NodeId, cx: &mut Context<'_, Self>) {
        if let Some(catch_up) = &mut self.catch_up {
            catch_up.source = Some(ChosenSource::new(source, cx.now()));
            catch_up.requested_at.insert(source, cx.now());
        }

        // Pre-votes are counted by slot, and the new entries may change the membership.
        self.role = RoleState::Follower { leader: None };
        self.await_next_message(cx);
    }

    /// Notes that the first chunk of another snapshot has replaced a partial one.
    pub(super) fn note_abandoned_snapshot(&mut self) {
        if let Some(catch_up) = &mut self.catch_up {
            catch_up.abandoned = catch_up.abandoned.saturating_add(1);
        }
    }

    /// Releases a voter that has nothing more to send. Returns whether it was the source.
    pub(super) fn release_source(&mut self, voter: NodeId) -> bool {
        self.catch_up.as_mut().is_some_and(|catch_up| {
            catch_up.requested_at.remove(&voter);
            catch_up.source.take_if(|source| source.node == voter).is_some()
        })
    }

    /// Whether `voter` is the source, or may become it. A leader takes precedence.
    pub(super) fn admits_source(&self, voter: NodeId, cx: &Context<'_, Self>) -> bool {
        let Some(catch_up) = &self.catch_up else {
            return false;
        };
        match catch_up.source {
            Some(source) if source.node == voter => true,
            Some(source) => !self.is_active(source, catch_up.abandoned, cx.caught_up_to()),
            None => !self.leader_is_alive_besides(voter, cx),
        }
    }

    fn is_active(&self, source: ChosenSource, abandoned: u32, now: Time) -> bool {
        let timeout_ns = self.config.election_timeout_ns;
        let allowance_ns = self.allowance_ns();
        if allowance_ns == 0 && self.partial_snapshot_source() != Some(source.node) {
            return now < source.advanced_at.plus_nanos(timeout_ns);
        }

        // Probes begin after one allowance. A second one leaves time to repeat them.
        let timeouts = SILENT_TIMEOUTS.saturating_mul(2_u64.saturating_pow(abandoned));
        let probed_until = source.heard_at.plus_nanos(allowance_ns.saturating_mul(2));
        let is_up = now < probed_until.plus_nanos(timeout_ns.saturating_mul(timeouts));

        let retried_until =
            source.advanced_at.plus_nanos(allowance_ns.saturating_mul(ATTEMPTS_MIN));
        self.is_staging() || is_up && self.is_within_transfer_timeout(retried_until, now)
    }

    /// Whether the transfer waits for the application, not for the source.
    const fn is_staging(&self) -> bool {
        self.external.storing > 0 || self.external.is_installing
    }

    /// The voter from which this node has part of a snapshot that it still needs.
    fn partial_snapshot_source(&self) -> Option<NodeId> {
        let ordinary = self.snapshots.incoming.as_ref().map(|(from, it)| (*from, it.position()));
        let external = self.external.incoming.as_ref().map(|it| (it.source, it.head.position));
        let (source, position) = ordinary.or(external)?;
        (source.is_catch_up && !self.has_snapshot(position)).then_some(source.node)
    }
}
