//! The send queue of a link, with two priorities.
//!
//! Bulk frames have the lower priority, so that a heartbeat is not stuck behind a snapshot. A
//! partly written frame is always finished first. To prevent starvation, a bulk frame is sent once
//! as many bytes as it has, or [`OVERTAKE_BYTES_MAX`], have overtaken it. So both kinds get half of
//! a saturated link.
//!
//! | frame | is dropped when |
//! |---|---|
//! | bulk | the queue is half full; for a frame of up to 64 KiB, full |
//! | ordinary | the queue is full. Bulk frames count as half of it at most |

use std::io::{self, ErrorKind, Write};

use transport::codec::{Bincode, Framing};

use crate::Stream;

const HEADER_BYTES: usize = Framing::<Bincode>::HEADER_BYTES;
const OVERTAKE_BYTES_MAX: usize = 4 << 20;
/// The largest bulk frame that may use the whole queue: 64 KiB, and the headers around it.
const SHORT_BYTES_MAX: usize = 65 << 10;
/// How much memory an empty queue keeps.
const RETAINED_BYTES: usize = 1 << 18;

/// The frames for one peer.
#[derive(Default)]
pub(crate) struct Queue {
    ordinary: Frames,
    bulk: Frames,
    /// The bytes that have overtaken bulk frames, less the bulk bytes sent since.
    overtaken: usize,
}

/// A sequence of frames, of which the first `sent` bytes have been written.
#[derive(Default)]
struct Frames {
    bytes: Vec<u8>,
    sent: usize,
    /// The first frame boundary at or after `sent`.
    frame_end: usize,
}

impl Queue {
    /// The buffer to append a frame to.
    pub(crate) const fn buffer(&mut self, is_bulk: bool) -> &mut Vec<u8> {
        if is_bulk { &mut self.bulk.bytes } else { &mut self.ordinary.bytes }
    }

    /// Whether a frame fits. `bytes` measures it, if that is necessary.
    pub(crate) fn has_room(
        &self,
        is_bulk: bool,
        bytes: impl FnOnce() -> usize,
        bytes_max: usize,
    ) -> bool {
        let half = bytes_max / 2;
        if is_bulk {
            self.len() < half || self.len() < bytes_max && bytes() <= SHORT_BYTES_MAX
        } else {
            self.ordinary.len() + self.bulk.len().min(half) < bytes_max
        }
    }

    /// Appends the frames of a queue from which nothing was sent.
    pub(crate) fn append(&mut self, mut other: Self) {
        self.ordinary.bytes.append(&mut other.ordinary.bytes);
        self.bulk.bytes.append(&mut other.bulk.bytes);
    }

    pub(crate) const fn len(&self) -> usize {
        self.ordinary.len() + self.bulk.len()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Writes as much as the socket accepts. Returns `false` if it would block.
    pub(crate) fn write_to(&mut self, stream: &mut Stream) -> io::Result<bool> {
        loop {
            let written = match self.is_empty() {
                true => match stream.flush() {
                    Ok(()) => return Ok(true),
                    Err(error) => Err(error),
                },
                false => stream.write(self.next()),
            };
            match written {
                Ok(count) => self.advance(count),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    self.shrink();
                    return Ok(false);
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// The bytes to write next. Call [`advance`](Self::advance) afterwards.
    fn next(&self) -> &[u8] {
        let (frames, must_yield) = match self.is_bulk_next() {
            true => (&self.bulk, self.ordinary.len() > 0),
            false => (&self.ordinary, self.is_bulk_due()),
        };
        let rest = &frames.bytes[frames.sent..];
        match must_yield {
            true if frames.is_mid_frame() => &rest[..frames.frame_end - frames.sent],
            true => &rest[..frame_len(rest)],
            false => rest,
        }
    }

    /// Marks `count` bytes as written.
    fn advance(&mut self, count: usize) {
        if self.is_bulk_next() {
            self.bulk.advance(count);
            let has_more = self.bulk.len() > 0;
            self.overtaken = if has_more { self.overtaken.saturating_sub(count) } else { 0 };
        } else {
            if self.bulk.len() > 0 {
                self.overtaken = OVERTAKE_BYTES_MAX.min(self.overtaken + count);
            }
            self.ordinary.advance(count);
        }
    }

    /// Discards the written bytes, at the cost of moving the rest.
    fn shrink(&mut self) {
        self.ordinary.shrink();
        self.bulk.shrink();
    }

    fn is_bulk_next(&self) -> bool {
        if self.bulk.len() == 0 || self.ordinary.is_mid_frame() {
            return false;
        }
        self.ordinary.len() == 0 || self.bulk.is_mid_frame() || self.is_bulk_due()
    }

    /// Whether the first whole bulk frame has waited for its share of the link.
    fn is_bulk_due(&self) -> bool {
        let next_len = || frame_len(&self.bulk.bytes[self.bulk.frame_end..]);
        self.bulk.len() > 0 && self.overtaken >= next_len().min(OVERTAKE_BYTES_MAX)
    }
}

impl Frames {
    const fn len(&self) -> usize {
        self.bytes.len() - self.sent
    }

    /// Whether the first frame is partly written.
    const fn is_mid_frame(&self) -> bool {
        self.sent < self.frame_end
    }

    fn advance(&mut self, count: usize) {
        self.sent += count;
        while self.frame_end < self.sent {
            self.frame_end += frame_len(&self.bytes[self.frame_end..]);
        }
        if self.sent == self.bytes.len() {
            self.bytes.clear();
            self.bytes.shrink_to(RETAINED_BYTES);
            (self.sent, self.frame_end) = (0, 0);
        }
    }

    /// Compacts the buffer in amortized constant time: it moves at most as many bytes as were sent
    /// since the last compaction.
    fn shrink(&mut self) {
        if self.sent >= self.bytes.len() / 2 {
            self.bytes.drain(..self.sent);
            self.frame_end -= self.sent;
            self.sent = 0;
        }
    }
}

fn frame_len(frames: &[u8]) -> usize {
    let length = frames.first_chunk().copied().unwrap_or_default();
    HEADER_BYTES + u32::from_le_bytes(length) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAMING: Framing<Bincode> = Framing::new(Bincode, 1 << 20);

    fn push(queue: &mut Queue, is_bulk: bool, number: u32, len: usize) {
        let buffer = queue.buffer(is_bulk);
        FRAMING.encode(&(number, vec![7_u8; len]), buffer).unwrap();
    }

    /// Writes at most `count` bytes.
    fn write(queue: &mut Queue, written: &mut Vec<u8>, count: usize) {
        let next = queue.next();
        let next = &next[..next.len().min(count)];
        let count = next.len();
        written.extend_from_slice(next);
        queue.advance(count);
    }

    fn numbers(mut written: &[u8]) -> Vec<u32> {
        let mut numbers = Vec::new();
        while !written.is_empty() {
            let ((number, _), rest) = FRAMING.decode_first::<(u32, Vec<u8>)>(written).unwrap();
            numbers.push(number);
            written = rest;
        }
        numbers
    }

    #[test]
    fn ordinary_frames_overtake_bulk_at_frame_boundaries() {
        for stop in 1..200 {
            let (mut queue, mut written) = (Queue::default(), Vec::new());
            (10..13).for_each(|number| push(&mut queue, true, number, 50));
            write(&mut queue, &mut written, stop);
            (1..4).for_each(|number| push(&mut queue, false, number, 9));

            queue.shrink();
            while !queue.is_empty() {
                write(&mut queue, &mut written, stop);
                queue.shrink();
            }

            let numbers = numbers(&written);
            let begun = numbers.iter().position(|&number| number == 1).unwrap();
            assert_eq!(numbers[begun..begun + 3], [1, 2, 3], "after {stop} bytes");
            assert_eq!(begun, stop.div_ceil(61).min(3), "after {stop} bytes");
            assert_eq!(numbers.len(), 6);
        }
    }

    #[test]
    fn bulk_frames_get_half_of_saturated_link() {
        let (mut queue, mut written) = (Queue::default(), Vec::new());
        (0..100).for_each(|_| push(&mut queue, true, 1, 10_000));
        (0..1_000).for_each(|_| push(&mut queue, false, 0, 1_000));
        while !queue.is_empty() {
            write(&mut queue, &mut written, 1_500);
        }

        // Ten ordinary frames have as many bytes as a bulk frame.
        let bulk: u32 = numbers(&written)[..550].iter().sum();
        assert!((45..=55).contains(&bulk), "{bulk}");
    }

    #[test]
    fn bulk_fills_only_half_of_queue() {
        let mut queue = Queue::default();
        while queue.has_room(true, || 100_000, 10_000) {
            push(&mut queue, true, 0, 1_000);
        }
        assert!((5_000..6_100).contains(&queue.len()));
        assert!(queue.has_room(false, || 100_000, 10_000));
        assert!(queue.has_room(true, || 1_000, 10_000));
    }

    #[test]
    fn bulk_leaves_room_for_heartbeats() {
        let mut queue = Queue::default();
        while queue.has_room(true, || 1_000, 10_000) {
            push(&mut queue, true, 0, 1_000);
        }
        assert!(queue.has_room(false, || 1_000, 10_000));
    }
}
