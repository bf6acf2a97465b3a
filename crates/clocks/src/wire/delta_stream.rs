//! Delta streams: encode each vector clock relative to one that the receiver has acknowledged.
//!
//! Singhal and Kshemkalyani, "An Efficient Implementation of Vector Clocks" (1992), send the
//! entries that changed since the previous message, which requires reliable FIFO links. Here each
//! frame names its *base*, an acknowledged earlier frame:
//! - Frames are numbered from 1. The base is the latest acknowledged frame, if it is within the
//!   window. Otherwise the sender writes a full frame.
//! - The receiver keeps all timestamps within a window of the latest, so it can decode any newer
//!   frame unless one side has lost its state.
//! - A timestamp that does not dominate the base (new epoch, different width, lower counter) is
//!   sent in full.
//! - An acknowledgement names its stream, so one for an earlier incarnation of the sender is
//!   rejected.
//! - If the receiver cannot decode the newest frame, it has lost its state. It acknowledges 0 until
//!   it decodes a newer one.
//! - After an acknowledgement of 0, only frames sent since then can be a base. So a new receiver
//!   can decode every frame sent after that acknowledgement arrived.
//!
//! A frame consists of the stream and the frame number, followed by either 0 and the clock, or the
//! distance to the base, the number of changed slots, and for each the gap to the previous slot and
//! its increment minus one. An acknowledgement is the stream and the frame number. All are LEB128.
//!
//! Loss, duplication and reordering cost only bandwidth: a frame that decodes yields exactly the
//! timestamp that was sent. For corrupted frames, see [`DeltaReceiver`].

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::{Reader, Wire, write_count, write_u64};
use crate::{ClockError, Defect, VectorClock};

/// The latest frame that a [`DeltaReceiver`] holds, which the [`DeltaSender`] can use as a base.
///
/// Its [`Wire`] encoding is two integers, 2 to 20 bytes.
///
/// ```
/// use clocks::wire::{Acknowledgement, DeltaReceiver, Wire};
///
/// let acknowledgement = DeltaReceiver::new(7, 32, 64).acknowledgement();
/// assert_eq!(acknowledgement, Acknowledgement { stream: 7, frame: 0 });
/// assert_eq!(acknowledgement.to_bytes(), [7, 0]);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(deny_unknown_fields)
)]
pub struct Acknowledgement {
    /// The stream ID.
    pub stream: u64,
    /// The number of the latest held frame. 0 requests a full frame, because the receiver lacks the
    /// sender's base.
    pub frame: u64,
}

impl Wire for Acknowledgement {
    fn encode(&self, out: &mut Vec<u8>) {
        write_u64(self.stream, out);
        write_u64(self.frame, out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let (stream, frame) = (input.u64()?, input.u64()?);
        Ok(Self { stream, frame })
    }
}

/// Delta-encodes a stream of vector clocks for a link that may lose, duplicate and reorder
/// messages.
///
/// Call [`encode`](Self::encode) for each outgoing timestamp, and pass each
/// [`DeltaReceiver::acknowledgement`] to [`acknowledge`](Self::acknowledge). With 64 slots, a frame
/// with 4 changes takes about 14 bytes, and a full frame about 200.
///
/// The stream ID and window must match those of the receiver. Use a new stream ID whenever the
/// sender loses its state, such as its [incarnation](crate::Actor). Otherwise the two sides would
/// disagree about the contents of a base frame.
///
/// Space: at most `window_frames + 1` timestamps, however many acknowledgements are lost.
///
/// ```
/// use clocks::VectorClock;
/// use clocks::wire::{DeltaReceiver, DeltaSender};
///
/// let (mut sender, mut receiver) = (DeltaSender::new(1, 32), DeltaReceiver::new(1, 32, 64));
/// let mut clock = VectorClock::new(64)?;
/// let mut lengths = Vec::new();
/// for slot in [3, 3, 7] {
///     clock.tick(slot)?;
///     let mut frame = Vec::new();
///     sender.encode(&clock, &mut frame)?;
///     assert_eq!(receiver.decode(&frame)?, clock);
///     sender.acknowledge(receiver.acknowledgement())?;
///     lengths.push(frame.len());
/// }
/// assert_eq!(lengths, [69, 6, 6]);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug)]
pub struct DeltaSender {
    stream: u64,
    window_frames: u8,
    /// The number of the newest frame, 0 before the first.
    last: u64,
    /// The newest acknowledged frame.
    base: Option<(u64, VectorClock)>,
    /// The later frames that may still be acknowledged, oldest first.
    sent: VecDeque<(u64, VectorClock)>,
}

impl DeltaSender {
    /// Creates the sender of a stream.
    ///
    /// A base can be at most `window_frames` frames old. If more frames are sent within one round
    /// trip, they are sent in full. A window of 0 disables deltas.
    ///
    /// ```
    /// assert_eq!(clocks::wire::DeltaSender::new(1, 32).last(), 0);
    /// ```
    #[must_use]
    pub const fn new(stream: u64, window_frames: u8) -> Self {
        Self { stream, window_frames, last: 0, base: None, sent: VecDeque::new() }
    }

    /// Appends the frame of the next timestamp to `out`, and returns its number. O(slots).
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] after 2^64 - 1 frames. Nothing is written then.
    ///
    /// ```
    /// use clocks::{VectorClock, wire::DeltaSender};
    ///
    /// let mut frame = Vec::new();
    /// assert_eq!(DeltaSender::new(1, 32).encode(&VectorClock::new(2)?, &mut frame)?, 1);
    /// assert_eq!(frame, [1, 1, 0, 0, 2, 0, 0]);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn encode(&mut self, stamp: &VectorClock, out: &mut Vec<u8>) -> Result<u64, ClockError> {
        let number = self.last.checked_add(1);
        let number = number.ok_or(ClockError::CounterExhausted)?;
        self.last = number;
        write_u64(self.stream, out);
        write_u64(number, out);

        let window = u64::from(self.window_frames);
        let base = self.base.as_ref().filter(|(base, held)| {
            number.saturating_sub(*base) <= window && can_delta_encode(held, stamp)
        });
        match base {
            Some((base, held)) => {
                write_u64(number.saturating_sub(*base), out);
                encode_changes(held, stamp, out);
            }
            None => {
                write_u64(0, out);
                stamp.encode(out);
            }
        }

        // Keep the timestamp as a possible base, evicting those that have left the window.
        while self.sent.len() >= usize::from(self.window_frames) {
            if self.sent.pop_front().is_none() {
                return Ok(number);
            }
        }
        self.sent.push_back((number, stamp.clone()));
        Ok(number)
    }

    /// Processes an acknowledgement, and returns whether it was new. Later frames use it as their
    /// base.
    ///
    /// Acknowledgements may be lost, duplicated or delayed. An acknowledgement of 0 means that the
    /// receiver has no base, initially or after losing its state. The sender then writes full
    /// frames until one of them is acknowledged.
    ///
    /// # Errors
    ///
    /// [`ClockError::StreamMismatch`] for another stream, such as that of an earlier incarnation.
    /// Nothing changes.
    ///
    /// [`ClockError::UnknownFrame`] for a frame that was never sent. Either the receiver read a
    /// forged or corrupted frame, or the sender lost its state and kept its stream ID. The sender
    /// then writes full frames. To recover, recreate the receiver, in the second case with a new
    /// stream ID.
    ///
    /// ```
    /// use clocks::ClockError;
    /// use clocks::wire::{Acknowledgement, DeltaSender};
    ///
    /// let mut sender = DeltaSender::new(1, 32);
    /// let unknown = Err(ClockError::UnknownFrame { frame: 1, last: 0 });
    /// assert_eq!(sender.acknowledge(Acknowledgement { stream: 1, frame: 1 }), unknown);
    /// ```
    pub fn acknowledge(&mut self, acknowledgement: Acknowledgement) -> Result<bool, ClockError> {
        let Acknowledgement { stream, frame } = acknowledgement;
        if stream != self.stream {
            let (own, other) = (self.stream, stream);
            return Err(ClockError::StreamMismatch { own, other });
        }

        if frame > self.last {
            self.reset_base();
            let last = self.last;
            return Err(ClockError::UnknownFrame { frame, last });
        }
        if frame == 0 {
            return Ok(self.reset_base());
        }

        // Ignore a duplicate acknowledgement, or one for a frame that is no longer kept.
        if self.sent.iter().all(|(sent, _)| *sent != frame) {
            return Ok(false);
        }
        while let Some(sent) = self.sent.pop_front() {
            if sent.0 == frame {
                self.base = Some(sent);
                break;
            }
        }
        Ok(true)
    }

    /// The number of the newest frame, 0 before the first.
    ///
    /// ```
    /// assert_eq!(clocks::wire::DeltaSender::new(1, 32).last(), 0);
    /// ```
    #[must_use]
    pub const fn last(&self) -> u64 {
        self.last
    }

    /// The frame that the next delta would use as its base.
    ///
    /// ```
    /// assert_eq!(clocks::wire::DeltaSender::new(1, 32).base(), None);
    /// ```
    #[must_use]
    pub fn base(&self) -> Option<u64> {
        let (base, _) = self.base.as_ref()?;
        let distance = self.last.saturating_sub(*base);
        (distance < u64::from(self.window_frames)).then_some(*base)
    }

    /// Stops using any frame sent so far as a base, and returns whether there was a base.
    fn reset_base(&mut self) -> bool {
        // A delayed acknowledgement of these frames may predate the receiver's loss of state.
        self.sent.clear();
        self.base.take().is_some()
    }
}

/// Decodes the frames of a [`DeltaSender`].
///
/// A receiver that lost its state may restart with the same stream ID. It acknowledges 0, and the
/// sender falls back to full frames.
///
/// Frames are not authenticated, so protect them with a checksum or MAC if the link may corrupt or
/// forge bytes. A forged timestamp is accepted, and can corrupt later deltas. A forged frame number
/// ahead of the sender causes [`ClockError::UnknownFrame`] there, and full frames until the
/// receiver is recreated.
///
/// Space: at most `window_frames + 1` timestamps of up to `slots_max` slots, at 8 bytes per slot.
/// Unlike other decoders, this is not proportional to the input, because a 5-byte delta expands to
/// a whole timestamp. A window of 255 with 65,536 slots allows 134 MB, so choose both to fit the
/// memory budget per sender.
#[derive(Clone, Debug)]
pub struct DeltaReceiver {
    stream: u64,
    window_frames: u8,
    slots_max: usize,
    /// The timestamps that can serve as a base, sorted by frame number.
    held: VecDeque<(u64, VectorClock)>,
    /// Whether a frame newer than all held frames has arrived with a missing base.
    lacks_base: bool,
}

impl DeltaReceiver {
    /// Creates the receiver of a stream. It rejects clocks with more than `slots_max` slots.
    ///
    /// ```
    /// assert_eq!(clocks::wire::DeltaReceiver::new(1, 32, 64).acknowledgement().frame, 0);
    /// ```
    #[must_use]
    pub const fn new(stream: u64, window_frames: u8, slots_max: usize) -> Self {
        Self { stream, window_frames, slots_max, held: VecDeque::new(), lacks_base: false }
    }

    /// Reads a frame, and returns exactly the timestamp that was sent in it. O(slots).
    ///
    /// A duplicate or late frame is decoded as long as its base is still held.
    ///
    /// # Errors
    ///
    /// - [`ClockError::StreamMismatch`] for a frame of another stream.
    /// - [`ClockError::MissingBase`] if the base is not held. Either the frame is very late, or the
    ///   receiver has lost its state, which the next [`acknowledgement`](Self::acknowledgement)
    ///   reports to the sender.
    /// - [`ClockError::FrameConflict`] if a frame with the same number had a different timestamp.
    /// - [`ClockError::TooManySlots`] or [`ClockError::Malformed`].
    ///
    /// The held timestamps are then unchanged.
    ///
    /// ```
    /// use clocks::{ClockError, wire::DeltaReceiver};
    ///
    /// let mut receiver = DeltaReceiver::new(1, 32, 64);
    /// let missing = Err(ClockError::MissingBase { frame: 9, base: 8 });
    /// assert_eq!(receiver.decode(&[1, 9, 1, 0]), missing);
    /// assert_eq!(receiver.decode(&[1, 9, 0, 0, 2, 4, 7])?.as_slice(), [4, 7]);
    /// assert_eq!(receiver.decode(&[1, 10, 1, 1, 1, 0])?.as_slice(), [4, 8]);
    /// # Ok::<(), ClockError>(())
    /// ```
    pub fn decode(&mut self, frame: &[u8]) -> Result<VectorClock, ClockError> {
        let mut input = Reader::new(frame);
        let (own, other) = (self.stream, input.u64()?);
        if own != other {
            return Err(ClockError::StreamMismatch { own, other });
        }

        let number = input.u64()?;
        if number == 0 {
            return Err(input.malformed_before(Defect::NotCanonical));
        }

        let stamp = match input.u64()? {
            0 => VectorClock::decode(&mut input)?,
            distance => {
                let base = number.checked_sub(distance).filter(|base| *base > 0);
                let base = base.ok_or_else(|| input.malformed_before(Defect::TooLarge))?;
                let Some(held) = self.held(base) else {
                    self.lacks_base |= number > self.newest();
                    let frame = number;
                    return Err(ClockError::MissingBase { frame, base });
                };
                decode_changes(held, &mut input)?
            }
        };
        input.finish()?;

        let (slots, slots_max) = (stamp.slots(), self.slots_max);
        if slots > slots_max {
            return Err(ClockError::TooManySlots { slots, slots_max });
        }
        self.hold(number, &stamp)?;
        Ok(stamp)
    }

    /// The acknowledgement to send back, at any convenient interval.
    ///
    /// It names the latest held frame. It is 0, which requests a full frame, if no frame is held,
    /// or if the newest frame received had a missing base.
    ///
    /// ```
    /// use clocks::wire::DeltaReceiver;
    ///
    /// let mut receiver = DeltaReceiver::new(1, 32, 64);
    /// receiver.decode(&[1, 9, 0, 0, 2, 4, 7])?;
    /// assert_eq!(receiver.acknowledgement().frame, 9);
    /// assert!(receiver.decode(&[1, 12, 1, 0]).is_err());
    /// assert_eq!(receiver.acknowledgement().frame, 0);
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub fn acknowledgement(&self) -> Acknowledgement {
        let frame = if self.lacks_base { 0 } else { self.newest() };
        let stream = self.stream;
        Acknowledgement { stream, frame }
    }

    fn newest(&self) -> u64 {
        self.held.back().map_or(0, |(number, _)| *number)
    }

    fn held(&self, number: u64) -> Option<&VectorClock> {
        let index = self.held.binary_search_by_key(&number, |(held, _)| *held);
        self.held.get(index.ok()?).map(|(_, stamp)| stamp)
    }

    /// Keeps a timestamp, unless it is too old to be the base of a new frame.
    fn hold(&mut self, number: u64, stamp: &VectorClock) -> Result<(), ClockError> {
        match self.held.binary_search_by_key(&number, |(held, _)| *held) {
            Ok(_) if self.held(number).is_some_and(|held| !is_identical(held, stamp)) => {
                return Err(ClockError::FrameConflict { frame: number });
            }
            Ok(_) => return Ok(()),
            Err(index) => {
                self.lacks_base &= index < self.held.len();
                self.held.insert(index, (number, stamp.clone()));
            }
        }

        let window = u64::from(self.window_frames);
        let oldest = self.newest().saturating_sub(window);
        while self.held.front().is_some_and(|(held, _)| *held < oldest) {
            self.held.pop_front();
        }
        Ok(())
    }
}

/// Whether `stamp` can be encoded as a delta from `base`: same epoch and width, and no lower
/// counter.
fn can_delta_encode(base: &VectorClock, stamp: &VectorClock) -> bool {
    base.slots() == stamp.slots() && matches!(stamp.partial_cmp(base), Some(order) if order.is_ge())
}

/// Like `==`, but also compares the width.
fn is_identical(left: &VectorClock, right: &VectorClock) -> bool {
    left.epoch() == right.epoch() && left.as_slice() == right.as_slice()
}

fn encode_changes(base: &VectorClock, stamp: &VectorClock, out: &mut Vec<u8>) {
    let changes = || {
        let pairs = base.as_slice().iter().zip(stamp.as_slice()).enumerate();
        pairs.filter_map(|(slot, (base, counter))| {
            let increment = counter.checked_sub(*base)?;
            Some((slot, increment.checked_sub(1)?))
        })
    };

    write_count(changes().count(), out);
    let mut next = 0;
    for (slot, increment) in changes() {
        write_count(slot.saturating_sub(next), out);
        write_u64(increment, out);
        next = slot.saturating_add(1);
    }
}

fn decode_changes(base: &VectorClock, input: &mut Reader<'_>) -> Result<VectorClock, ClockError> {
    let count = input.count(2, base.slots())?;
    let mut stamp = base.clone();
    let mut next = 0_usize;
    for _ in 0..count {
        let gap = usize::try_from(input.u64()?).ok();
        let slot = gap.and_then(|gap| next.checked_add(gap));
        let slot = slot.filter(|&slot| slot < stamp.slots());
        let slot = slot.ok_or_else(|| input.malformed_before(Defect::TooLarge))?;

        let increment = input.u64()?;
        let raised = stamp.get(slot).checked_add(increment).and_then(|it| it.checked_add(1));
        stamp.set(slot, raised.ok_or_else(|| input.malformed_before(Defect::TooLarge))?);
        next = slot.saturating_add(1);
    }
    Ok(stamp)
}
