//! Allocation counts of steps, gates and decoders.

use allocation_counter::{AllocationInfo, measure};
use transport::environment::{Gate, Scripted};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Time, Token};

/// Persists, replies to and emits every message.
struct Pinger;

impl Process for Pinger {
    type Message = u64;
    type Request = ();
    type Event = u64;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Message { from, message } = input {
            cx.persist(message);
            let choice = cx.choose(2);
            cx.send(from, message.wrapping_add(choice));
            cx.emit(message);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

/// A minimal wrapper, which forwards all inputs and effects unchanged.
struct PassThrough<P: Process> {
    inner: P,
    effects: Effects<P>,
}

impl<P: Process> Process for PassThrough<P> {
    type Message = P::Message;
    type Request = P::Request;
    type Event = P::Event;
    type Record = P::Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        cx.nested(&mut self.effects, |cx| self.inner.step(input.cast(), cx));
        for effect in self.effects.drain() {
            cx.forward(effect);
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.inner.deadline()
    }
}

/// Measures 1,000 steps, after a warm-up step that allocates the outbox. Also returns the number of
/// messages and events.
fn steady_state<P: Process<Message = u64, Event = u64, Record = u64>>(
    mut process: P,
) -> (AllocationInfo, u64) {
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let mut now = Time::ZERO;
    let mut handled = 0;
    let mut step = |effects: &mut Effects<P>| {
        let input = Input::Message { from: NodeId(2), message: 7 };
        process.step(input, &mut Context::new(now, now, &mut choices, effects));
        now = now.plus_nanos(1);
        handled +=
            effects.drain().filter(|effect| !matches!(effect, Effect::Persist { .. })).count();
    };

    step(&mut effects);
    let stats = measure(|| {
        for _ in 0..1_000 {
            step(&mut effects);
        }
    });
    assert_eq!(effects.last_token(), Token(1_001));
    (stats, handled as u64)
}

#[test]
fn step_does_not_allocate() {
    let (stats, handled) = steady_state(Pinger);
    assert_eq!((stats.count_total, handled), (0, 2_002));
}

#[test]
fn wrapped_step_does_not_allocate() {
    let wrapped = PassThrough { inner: Pinger, effects: Effects::new() };
    let twice = PassThrough { inner: wrapped, effects: Effects::new() };
    let (stats, handled) = steady_state(twice);
    assert_eq!((stats.count_total, handled), (0, 2_002));
}

#[test]
fn gate_does_not_allocate_in_steady_state() {
    let mut gate = Gate::<Pinger>::new();
    let mut token = Token::NONE;
    let mut cycle = |is_synced_first: bool| {
        token = token.next();
        let written = gate.pass(Effect::Persist { token, record: 7 });
        assert!(matches!(written, Ok(Some(Effect::Persist { .. }))));

        let mut released = 0;
        if is_synced_first {
            released += gate.durable(token).count();
        }
        for event in 0..10 {
            let passed = gate.pass(Effect::Emit { event, after: token });
            released += usize::from(passed.is_ok_and(|effect| effect.is_some()));
        }
        released += gate.durable(token).count();
        assert_eq!(released, 10);
    };

    // Effects that pass immediately never allocate.
    let stats = measure(|| (0..1_000).for_each(|_| cycle(true)));
    assert_eq!(stats.count_total, 0);

    // Held effects allocate once, and then reuse the memory.
    cycle(false);
    let stats = measure(|| (0..1_000).for_each(|_| cycle(false)));
    assert_eq!(stats.count_total, 0);
}

#[test]
fn allocation_counter_detects_allocation() {
    let stats = measure(|| drop(std::hint::black_box(vec![0_u8; 100])));
    assert_eq!((stats.count_total, stats.bytes_total), (1, 100));
}

#[cfg(feature = "codec")]
mod codec {
    use super::measure;
    use std::collections::{BTreeMap, VecDeque};

    use serde::Deserialize;
    use serde::de::DeserializeOwned;
    use transport::Bytes;
    use transport::codec::{Bincode, Codec, FrameError, FrameReader, Framing};

    /// Bodies with false length prefixes, followed by a few bytes.
    fn hostile_bodies() -> Vec<Vec<u8>> {
        let mut bodies = Vec::new();
        for declared_len in [4_096, 1 << 20, 1 << 32, 1 << 60, u64::MAX] {
            for after in [0_usize, 1, 100] {
                let mut body = Vec::new();
                Bincode.encode(&declared_len, &mut body, 10).expect("fits");
                body.resize(body.len() + after, 1);
                bodies.push(body);
            }
        }
        bodies
    }

    /// The peak memory used while rejecting malformed bodies, per byte of body.
    fn peak_ratio<T: DeserializeOwned>() -> u64 {
        let ratio = |body: &Vec<u8>| {
            let mut outcome = None;
            let stats = measure(|| outcome = Some(Bincode.decode::<T>(body).is_err()));
            assert_eq!(outcome, Some(true));
            // Allow 100 bytes for the error message.
            stats.bytes_max.saturating_sub(100).div_ceil(body.len() as u64)
        };
        hostile_bodies().iter().map(ratio).max().unwrap_or(0)
    }

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only decoded")]
    struct Wide([u64; 32]);

    #[test]
    fn decoder_allocation_is_bounded_by_input() {
        assert!(peak_ratio::<String>() <= 1);
        assert!(peak_ratio::<Bytes>() <= 1);
        assert!(peak_ratio::<Vec<u8>>() <= 1);
        assert!(peak_ratio::<Vec<u64>>() <= 8);
        assert!(peak_ratio::<VecDeque<u64>>() <= 16, "rounds up to a power of two");
        assert!(peak_ratio::<Vec<Vec<Vec<u8>>>>() <= 2 * 24 + 1);
        assert!(peak_ratio::<Vec<Wide>>() <= 256);
        assert!(peak_ratio::<BTreeMap<u8, u64>>() <= 16);
    }

    // This is why frame bodies are not decoded with bincode's own deserializer.
    #[test]
    fn plain_bincode_allocates_declared_length() {
        let mut body = Vec::new();
        Bincode.encode(&(1_u64 << 20), &mut body, 10).expect("fits");
        let config = bincode::config::standard();
        let theirs = measure(|| {
            assert!(bincode::serde::decode_from_slice::<String, _>(&body, config).is_err());
        });
        assert_eq!(theirs.bytes_max, 1 << 20);
        let ours = measure(|| assert!(Bincode.decode::<String>(&body).is_err()));
        assert!(ours.bytes_max < 100, "{ours:?}");
    }

    #[test]
    fn reader_does_not_preallocate_declared_length() {
        let mut reader = FrameReader::new(u32::MAX - 9);
        let stats = measure(|| {
            assert_eq!(reader.fill(&[0, 0, 0, 128, 1, 0, 0, 0, 0]), Ok(9));
            assert_eq!(reader.next_body(), Ok(None));
        });
        assert!(stats.bytes_max <= 18, "{stats:?}");
    }

    #[test]
    fn reader_buffers_at_most_two_frames() {
        let framing = Framing::new(Bincode, 1_000);
        let mut stream = Vec::new();
        for len in 0..1_000 {
            framing.encode(&Bytes::from(vec![1; len % 990]), &mut stream).expect("fits");
        }

        let mut reader = framing.reader();
        let mut frames = 0;
        let stats = measure(|| {
            for mut chunk in stream.chunks(333) {
                while !chunk.is_empty() {
                    let taken = reader.fill(chunk).expect("valid stream");
                    chunk = &chunk[taken..];
                    while reader.next_body().expect("valid frame").is_some() {
                        frames += 1;
                    }
                }
            }
        });

        assert_eq!(frames, 1_000);
        // Check the final size, not the peak: reallocation briefly holds both buffers.
        assert!(stats.bytes_current <= 2 * 1_009, "{stats:?}");
        assert!(stats.count_total <= 4, "{stats:?}");
    }

    #[test]
    fn encoding_and_checksum_failure_do_not_allocate() {
        let framing = Framing::new(Bincode, 1_000);
        let value = (7_u64, Bytes::from(vec![1; 500]));
        let mut out = Vec::with_capacity(600);
        let stats = measure(|| {
            for _ in 0..100 {
                out.clear();
                framing.encode(&value, &mut out).expect("fits");
            }
        });
        assert_eq!(stats.count_total, 0);

        out[20] ^= 1;
        let stats = measure(|| {
            let outcome = framing.decode::<(u64, Bytes)>(&out);
            assert!(matches!(outcome, Err(FrameError::Checksum { .. })));
        });
        assert_eq!(stats.count_total, 0);
    }
}
