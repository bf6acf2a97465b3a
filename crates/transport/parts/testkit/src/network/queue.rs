//! The messages that wait for a link, with the priorities and limits of `runtime`'s send queue.

use std::collections::VecDeque;

use transport::network::Envelope;

/// A bulk message is sent once this many bytes have overtaken it, even if it has more.
const OVERTAKE_BYTES_MAX: usize = 4 << 20;
/// The default of `runtime::Config::link_bytes_max`.
const BYTES_MAX: usize = 64 << 20;
/// The largest bulk message that may use the whole queue.
const SHORT_BYTES_MAX: usize = 65 << 10;

/// A message, and its size.
pub(super) struct Frame<T> {
    pub(super) envelope: Envelope<T>,
    pub(super) bytes: usize,
}

pub(super) struct Queue<T> {
    ordinary: Lane<T>,
    bulk: Lane<T>,
    /// The bytes that have overtaken bulk messages, less the bulk bytes sent since.
    overtaken: usize,
}

struct Lane<T> {
    frames: VecDeque<Frame<T>>,
    bytes: usize,
}

impl<T> Queue<T> {
    pub(super) const fn new() -> Self {
        Self { ordinary: Lane::new(), bulk: Lane::new(), overtaken: 0 }
    }

    pub(super) fn push(&mut self, frame: Frame<T>, is_bulk: bool) {
        let lane = if is_bulk { &mut self.bulk } else { &mut self.ordinary };
        lane.bytes += frame.bytes;
        lane.frames.push_back(frame);
    }

    /// Takes the message to transmit next. Both priorities get half of a saturated link.
    pub(super) fn pop(&mut self) -> Option<Frame<T>> {
        let Some(bulk) = self.bulk.frames.front() else {
            self.overtaken = 0;
            return self.ordinary.pop();
        };

        if self.overtaken < bulk.bytes.min(OVERTAKE_BYTES_MAX)
            && let Some(frame) = self.ordinary.pop()
        {
            self.overtaken = OVERTAKE_BYTES_MAX.min(self.overtaken + frame.bytes);
            return Some(frame);
        }
        self.overtaken = self.overtaken.saturating_sub(bulk.bytes);
        self.bulk.pop()
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&Envelope<T>) -> bool) {
        for lane in [&mut self.ordinary, &mut self.bulk] {
            lane.frames.retain(|frame| is_kept(&frame.envelope));
            lane.bytes = lane.frames.iter().map(|frame| frame.bytes).sum();
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.ordinary.bytes + self.bulk.bytes
    }

    /// Whether a message fits.
    pub(super) fn has_room(&self, is_bulk: bool, bytes: usize) -> bool {
        if is_bulk {
            self.bytes() < if bytes <= SHORT_BYTES_MAX { BYTES_MAX } else { BYTES_MAX / 2 }
        } else {
            self.ordinary.bytes + self.bulk.bytes.min(BYTES_MAX / 2) < BYTES_MAX
        }
    }
}

impl<T> Lane<T> {
    const fn new() -> Self {
        Self { frames: VecDeque::new(), bytes: 0 }
    }

    fn pop(&mut self) -> Option<Frame<T>> {
        let frame = self.frames.pop_front()?;
        self.bytes -= frame.bytes;
        Some(frame)
    }
}
