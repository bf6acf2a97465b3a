//! Loss detection: tells a lost message from one that waits on a slow link.
//!
//! A timeout cannot, and copies of a waiting message only lengthen the queue. So a timeout sends a
//! small *probe*, which queues behind the message. If its reply arrives before the acknowledgement,
//! the message or the acknowledgement was lost. On a network that reorders, a wrong verdict costs a
//! duplicate.
//!
//! A reply does not name its probe, so both are counted: reply `n` answers probe `n` or a later
//! one. Each transmission notes the number of probes before it. Lost probes make the count of
//! replies lag, and duplicates make it lead. These rules correct it:
//!
//! | event | conclusion |
//! |---|---|
//! | an acknowledgement | exactly the probes before that message have left the network |
//! | a probe, its reply, a copy and its acknowledgement in quick succession | the link has no queue, so all probes before the copy have left it |
//! | a quick reply that proves nothing | the count may lag: probe again at once |
//! | a reply long after a copy | the link is known to lose frames, so the copy counts as lost; this wait grows exponentially |
//!
//! Under heavy loss the count always lags. So after a loss, and while the link shows no queue, each
//! timeout sends several probes, and any reply counts as theirs. A queue shows in a late reply, or
//! in a round with more replies than it and the previous one had probes.
//!
//! The constants below are heuristics, and come from no paper. They affect how soon a loss is
//! repaired, and how many frames that costs. `tests/behaviour/slow_links.rs` bounds both, for links
//! with a long queue and for links that lose up to half of their frames.

use core::mem;

use transport::Time;

/// Further consecutive probes without a reply are not counted, which bounds the lag after a long
/// outage. No queue explains such a silence: 14 minutes with the default `repeat_ns`.
const SILENT_PROBES_MAX: u32 = 1_024;
/// The number of probes per timeout on a lossy link without a queue. If half of all frames are lost,
/// one probe gets a reply in a quarter of the rounds, and eight get one in nine rounds of ten.
const REDUNDANT_PROBES: u32 = 8;
/// After a loss, this many timeouts send [`REDUNDANT_PROBES`]. Each further loss renews the count,
/// so it bounds the extra probes once the losses have ended or the peer is down.
const REDUNDANT_TIMEOUTS: u32 = 16;
/// A reply shows a queue if it arrives this many `repeat_ns` after the latest probe. One `repeat_ns`
/// already exceeds a round trip, so jitter does not explain such a delay.
const LATE_TIMEOUTS: u64 = 6;
/// After a sign of a queue, the link is assumed to have one for this many rounds. Only rounds with a
/// reply count, because silence does not show that the queue has drained.
const QUEUE_ROUNDS: u32 = 4;

/// The probes to one peer.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Probes {
    /// The number of probes sent, without those beyond [`SILENT_PROBES_MAX`].
    sent: u64,
    /// When the latest probe was sent.
    sent_at: Time,
    /// The number of probes since the last reply or acknowledgement.
    silent: u32,
    /// The number of probes that have left the network. Between `settled` and `sent`.
    answered: u64,
    /// The value of `answered` at the last loss. Whatever was sent earlier has arrived or is lost.
    settled: u64,
    /// The number of further timeouts with [`REDUNDANT_PROBES`].
    redundant_timeouts: u32,
    /// The number of further rounds in which the link is assumed to have a queue. A quick
    /// acknowledgement resets it to 0.
    queue_rounds: u32,
    /// The round since the latest timeout.
    round: Round,
    /// The round before it, whose probes may get their replies in this one.
    previous_round: Round,
}

/// The frames between two timeouts.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
struct Round {
    probes: u32,
    replies: u32,
}

/// The transmissions of one message.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Transmissions {
    /// The number of probes sent before its first transmission.
    probes_before_first: u64,
    /// The number of probes sent before its latest transmission.
    probes_before_last: u64,
    /// The number of retransmissions after a detected loss.
    pub(super) copies: u32,
    /// When the latest of them was sent.
    copied_at: Time,
}

/// What a reply says about the oldest message.
#[derive(Clone, Copy, Debug)]
pub(super) enum Verdict {
    /// The message or its acknowledgement was lost.
    Lost,
    /// The reply proves nothing. It was quick, so the count of replies may lag.
    ProbeAgain,
    /// The message may still be in a queue.
    Wait,
}

impl Probes {
    /// Returns the number of probes to send. With a single one, a repair would need three frames in a
    /// row to arrive.
    pub(super) fn on_timeout(&mut self) -> u32 {
        if self.round.replies > 0 {
            self.queue_rounds = self.queue_rounds.saturating_sub(1);
        }
        self.previous_round = mem::take(&mut self.round);

        if !self.is_fast_and_lossy() {
            return 1;
        }
        self.redundant_timeouts -= 1;
        REDUNDANT_PROBES
    }

    /// Counts a probe that is sent now.
    pub(super) const fn on_probe(&mut self, now: Time) {
        if self.silent < SILENT_PROBES_MAX {
            self.silent += 1;
            self.sent = self.sent.saturating_add(1);
        }
        self.sent_at = now;
        self.round.probes = self.round.probes.saturating_add(1);
    }

    /// Counts a reply, and notes whether it shows a queue.
    pub(super) fn on_reply(&mut self, now: Time, repeat_ns: u64) {
        self.round.replies = self.round.replies.saturating_add(1);
        let is_late = now >= self.sent_at.plus_nanos(repeat_ns.saturating_mul(LATE_TIMEOUTS));
        let replies_max = self.round.probes.saturating_add(self.previous_round.probes);
        if is_late || self.round.replies > replies_max {
            self.queue_rounds = QUEUE_ROUNDS;
            self.redundant_timeouts = 0;
        }

        self.silent = 0;
        self.answered = self.answered.saturating_add(1).min(self.sent);
    }

    /// Interprets the last reply, given that `oldest` is overdue.
    pub(super) fn verdict(&mut self, oldest: Transmissions, now: Time, repeat_ns: u64) -> Verdict {
        // A later probe has been answered, so the message is no longer in the network.
        let is_overtaken = self.answered > oldest.probes_before_last;

        // The wait has no upper limit, so it outgrows any queue.
        let was_lost_before = oldest.copies > 0;
        let factor = 4_u64.saturating_pow(oldest.copies);
        let wait_ns = repeat_ns.saturating_mul(factor);
        let is_copy_old = was_lost_before && now >= oldest.copied_at.plus_nanos(wait_ns);

        // On a lossy link the count lags. But without a queue, any reply belongs to a recent probe.
        let is_lossy_without_queue =
            self.is_fast_and_lossy() || (was_lost_before && !self.has_queue());

        if is_overtaken || is_copy_old || is_lossy_without_queue {
            if !self.has_queue() {
                self.redundant_timeouts = REDUNDANT_TIMEOUTS;
            }
            self.settled = self.answered;
            Verdict::Lost
        } else if now < self.sent_at.plus_nanos(repeat_ns) {
            Verdict::ProbeAgain
        } else {
            Verdict::Wait
        }
    }

    /// Corrects the counts with a newly acknowledged message.
    pub(super) fn on_acknowledged(&mut self, message: Transmissions, now: Time, repeat_ns: u64) {
        let is_quick =
            message.probes_before_last == self.sent && now < self.sent_at.plus_nanos(repeat_ns);
        if message.copies > 0 && is_quick {
            self.settled = self.sent;
            self.queue_rounds = 0;
        }
        if message.probes_before_first == self.sent {
            self.queue_rounds = 0;
        }

        self.silent = 0;
        self.answered = self.settled.max(message.probes_before_first);
    }

    /// The record of a message that is first sent now.
    pub(super) fn first_transmission(&self) -> Transmissions {
        Transmissions {
            probes_before_first: self.sent,
            probes_before_last: self.sent,
            ..Transmissions::default()
        }
    }

    /// Notes that a message is retransmitted now, after a detected loss.
    pub(super) const fn record_copy(&self, message: &mut Transmissions, now: Time) {
        message.probes_before_last = self.sent;
        message.copies = message.copies.saturating_add(1);
        message.copied_at = now;
    }

    /// Whether the link has recently shown a queue.
    const fn has_queue(&self) -> bool {
        self.queue_rounds > 0
    }

    /// Whether the link has recently lost a message, and has shown no queue since.
    pub(super) const fn is_fast_and_lossy(&self) -> bool {
        self.redundant_timeouts > 0
    }

    /// Whether at least half of the probes of the previous round were answered.
    pub(super) const fn is_link_healthy(&self) -> bool {
        self.previous_round.replies >= self.previous_round.probes.div_ceil(2)
    }

    /// Whether a message has no copy yet, and a probe that was sent after it has its reply.
    pub(super) const fn has_overtaken(&self, message: Transmissions) -> bool {
        message.copies == 0 && self.answered > message.probes_before_last
    }

    /// Whether a message has either arrived or been lost.
    pub(super) const fn has_left_network(&self, message: Transmissions) -> bool {
        message.probes_before_last < self.settled
    }
}
