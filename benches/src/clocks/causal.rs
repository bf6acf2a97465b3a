//! Benchmark of causal broadcast delivery, with some messages arriving late.

use std::hint::black_box;

use clocks::VectorClock;
use clocks::broadcast::{CausalBuffer, CausalMessage};

use super::Random;
use crate::Contender;

/// The name of our contender.
pub const OURS: &str = "clocks CausalBuffer";
/// The textbook queue, which is rescanned from the start after every delivery.
pub const RESCAN: &str = "a queue, rescanned";

type Message = CausalMessage<u32>;

/// The messages of one batch, in order of arrival at actor 0. Each carries its arrival index.
#[derive(Clone, Debug)]
pub struct Traffic {
    actors: usize,
    arrivals: Vec<Message>,
}

impl Traffic {
    /// Generates `messages` broadcasts from all actors except the first. Senders lag 0 to 31
    /// messages behind, and one message in `late` arrives up to 64 positions late.
    #[must_use]
    pub fn new(actors: usize, messages: u32, late: u64) -> Self {
        let mut random = Random::new(13);
        let sent = broadcasts(actors, messages, &mut random);
        let mut arrivals: Vec<(u64, Message)> = (0..)
            .zip(sent)
            .map(|(index, message)| {
                let delay = if random.below(late) == 0 { 1 + random.below(64) } else { 0 };
                (index + delay, message)
            })
            .collect();
        arrivals.sort_by_key(|(index, _)| *index);
        let arrivals = (0..)
            .zip(arrivals)
            .map(|(index, (_, message))| Message { message: index, ..message })
            .collect();
        Self { actors, arrivals }
    }

    /// Returns the number of messages that arrive before one of their dependencies.
    #[must_use]
    pub fn early(&self) -> usize {
        let mut clock = vec![0; self.actors];
        let mut early = 0;
        for message in &self.arrivals {
            early += usize::from(!is_next(&clock, message));
            clock[message.from] = clock[message.from].max(message.stamp.get(message.from));
        }
        early
    }
}

fn broadcasts(actors: usize, messages: u32, random: &mut Random) -> Vec<Message> {
    let mut sent: Vec<Message> = Vec::new();
    let mut clocks = vec![vec![0_u64; actors]; actors];
    let mut delivered = vec![0_usize; actors];
    for _ in 0..messages {
        let from = 1 + random.below(actors as u64 - 1) as usize;
        let lag = random.below(32) as usize;
        let until = sent.len().saturating_sub(lag).max(delivered[from]);
        for message in &sent[delivered[from]..until] {
            let counter = message.stamp.get(message.from);
            let known = &mut clocks[from][message.from];
            *known = counter.max(*known);
        }
        delivered[from] = until;
        clocks[from][from] += 1;
        sent.push(Message {
            from,
            stamp: VectorClock::from_counters(&clocks[from]).unwrap_or_default(),
            message: 0,
        });
    }
    sent
}

fn is_next(delivered: &[u64], message: &Message) -> bool {
    let stamp = message.stamp.as_slice().iter().enumerate();
    let mut entries = stamp.zip(delivered);
    entries.all(
        |((actor, &counter), &known)| {
            if actor == message.from { counter == known + 1 } else { counter <= known }
        },
    )
}

/// Returns the contenders that deliver `traffic`, ours first. Each reports how many messages it
/// delivered, and how many of them out of causal order.
///
/// ```
/// use benches::clocks::causal;
/// use benches::{Effort, time};
/// let traffic = causal::Traffic::new(16, 500, 10);
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// assert_eq!(time("deliver", &mut causal::contenders(&traffic), effort)?[0].name, causal::OURS);
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn contenders(traffic: &Traffic) -> Vec<Contender> {
    let actors = traffic.actors;
    let messages_max = u32::try_from(traffic.arrivals.len()).unwrap_or(u32::MAX);
    let ours = move || {
        let clock = VectorClock::new(actors).unwrap_or_default();
        CausalBuffer::new(clock, 0, messages_max).ok()
    };
    let rescan = move || Some(Rescan { delivered: vec![0; actors], queue: Vec::new() });
    vec![
        make_contender(OURS, traffic, ours, |buffer, message, out| {
            let _ = buffer.receive(message.from, message.stamp, message.message);
            while let Some(message) = buffer.pop() {
                out(message);
            }
        }),
        make_contender(RESCAN, traffic, rescan, Rescan::receive),
    ]
}

struct Rescan {
    delivered: Vec<u64>,
    queue: Vec<Message>,
}

impl Rescan {
    fn receive(&mut self, message: Message, out: &mut dyn FnMut(Message)) {
        self.queue.push(message);
        while let Some(index) = self.ready() {
            let message = self.queue.swap_remove(index);
            self.delivered[message.from] += 1;
            out(message);
        }
    }

    fn ready(&self) -> Option<usize> {
        let mut queue = self.queue.iter();
        queue.position(|message| is_next(&self.delivered, message))
    }
}

/// The state of one batch. Delivered messages are put back into `arrivals`, so that the next batch
/// can reuse them.
struct Batch<B> {
    buffer: Option<B>,
    arrivals: Vec<Option<Message>>,
    order: Vec<u32>,
}

fn make_contender<B: 'static>(
    name: &str,
    traffic: &Traffic,
    make: impl Fn() -> Option<B> + 'static,
    receive: impl Fn(&mut B, Message, &mut dyn FnMut(Message)) + 'static,
) -> Contender {
    let batch = Batch {
        buffer: make(),
        arrivals: traffic.arrivals.iter().cloned().map(Some).collect(),
        order: Vec::with_capacity(traffic.arrivals.len()),
    };
    let actors = traffic.actors;
    Contender::with_reset(
        name,
        traffic.arrivals.len() as u64,
        batch,
        move |batch| {
            batch.buffer = make();
            batch.order.clear();
        },
        move |batch| {
            let Some(buffer) = &mut batch.buffer else {
                return;
            };
            for index in 0..batch.arrivals.len() {
                if let Some(message) = batch.arrivals[index].take() {
                    receive(black_box(&mut *buffer), message, &mut |message| {
                        batch.order.push(message.message);
                        let index = message.message as usize;
                        batch.arrivals[index] = Some(message);
                    });
                }
            }
        },
        move |batch| {
            let mut clock = vec![0; actors];
            let mut too_early = 0;
            for &index in &batch.order {
                if let Some(message) = &batch.arrivals[index as usize] {
                    too_early += u64::from(!is_next(&clock, message));
                    clock[message.from] += 1;
                }
            }
            vec![batch.order.len() as u64, too_early]
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contenders_deliver_early_messages_in_causal_order() {
        let traffic = Traffic::new(16, 1000, 10);
        assert!((100..900).contains(&traffic.early()), "{}", traffic.early());
        for mut contender in contenders(&traffic) {
            assert_eq!(contender.answer(), [1000, 0], "{}", contender.name());
        }
    }

    #[test]
    fn traffic_without_delays_has_no_early_message() {
        assert_eq!(Traffic::new(16, 1000, u64::MAX).early(), 0);
    }
}
