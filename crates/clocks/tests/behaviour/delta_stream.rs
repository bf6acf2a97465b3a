//! Delta streams under loss, duplication and reordering: every decoded timestamp equals the one
//! sent.

use std::collections::BTreeMap;

use clocks::wire::{Acknowledgement, DeltaReceiver, DeltaSender, Wire};
use clocks::{ClockError, Defect, VectorClock};
use quickcheck::{Arbitrary, Gen};

const STREAM: u64 = 1;

fn below(g: &mut Gen, end: u64) -> u64 {
    u64::arbitrary(g) % end
}

fn clock(counters: &[u64]) -> VectorClock {
    VectorClock::from_counters(counters).unwrap()
}

fn frame(sender: &mut DeltaSender, stamp: &VectorClock) -> Vec<u8> {
    let mut out = Vec::new();
    sender.encode(stamp, &mut out).unwrap();
    out
}

fn ack_of(frame: u64) -> Acknowledgement {
    let stream = STREAM;
    Acknowledgement { stream, frame }
}

/// Whether the frame is a delta, that is, its distance to the base is not 0.
fn is_delta(frame: &[u8]) -> bool {
    let mut input = clocks::wire::Reader::new(frame);
    let [_stream, _number, distance] = [(); 3].map(|()| input.u64().unwrap());
    distance != 0
}

/// Advances the clock by a few random events, or occasionally changes its epoch or width.
fn grow(g: &mut Gen, clock: &mut VectorClock) {
    if below(g, 60) == 0 {
        let slots = below(g, 9) as usize;
        let counters: Vec<u64> = (0..slots).map(|_| below(g, 300)).collect();
        *clock =
            VectorClock::from_counters(&counters).unwrap().with_epoch(clock.epoch() + below(g, 2));
        return;
    }

    for _ in 0..below(g, 4) {
        let slot = below(g, clock.slots() as u64 + 1) as usize;
        if slot < clock.slots() {
            for _ in 0..=below(g, 3) {
                clock.tick(slot).unwrap();
            }
        }
    }
}

/// Takes a random message from the link, and sometimes leaves a duplicate behind.
fn take<T: Clone>(g: &mut Gen, link: &mut Vec<T>) -> Option<T> {
    let index = below(g, link.len().max(1) as u64) as usize;
    let message = link.get(index)?.clone();
    if below(g, 4) > 0 {
        link.remove(index);
    }
    Some(message)
}

/// Statistics accumulated over several runs.
#[derive(Default)]
struct Stats {
    read: u32,
    read_deltas: u32,
    rejected: u32,
    restarts: u32,
    other_streams: u32,
    /// The longest sequence of new frames that could not be decoded.
    missed_in_a_row_max: u32,
}

/// A sender and a receiver, connected by two links that drop, duplicate and reorder messages. Each
/// link holds up to 8 messages.
struct Simulation {
    window_frames: u8,
    sender: DeltaSender,
    receiver: DeltaReceiver,
    /// The sent timestamps, by stream and frame number.
    stamps: BTreeMap<(u64, u64), VectorClock>,
    frames: Vec<(u64, u64, Vec<u8>)>,
    /// In-flight acknowledgements, each with the incarnation of the receiver that sent it.
    acknowledgements: Vec<(u32, Acknowledgement)>,
    /// The stream IDs of the sender and of the receiver.
    streams: (u64, u64),
    receiver_incarnation: u32,
    /// The newest frame that the current receiver has decoded.
    newest: u64,
    /// The last frame sent before the sender learned of the current receiver. All new frames after
    /// it must decode.
    readable_after: Option<u64>,
    missed_in_a_row: u32,
}

impl Simulation {
    fn new(window_frames: u8) -> Self {
        Self {
            window_frames,
            sender: DeltaSender::new(STREAM, window_frames),
            receiver: DeltaReceiver::new(STREAM, window_frames, 64),
            stamps: BTreeMap::new(),
            frames: Vec::new(),
            acknowledgements: Vec::new(),
            streams: (STREAM, STREAM),
            receiver_incarnation: 0,
            newest: 0,
            readable_after: Some(0),
            missed_in_a_row: 0,
        }
    }

    fn restart_sender(&mut self) {
        self.streams.0 += 1;
        self.sender = DeltaSender::new(self.streams.0, self.window_frames);
    }

    fn restart_receiver(&mut self) {
        self.receiver = DeltaReceiver::new(self.streams.1, self.window_frames, 64);
        self.receiver_incarnation += 1;
        self.newest = 0;
        self.readable_after = None;
    }

    fn send(&mut self, g: &mut Gen, stamp: &VectorClock) {
        let bytes = frame(&mut self.sender, stamp);
        let name = (self.streams.0, self.sender.last());
        self.stamps.insert(name, stamp.clone());
        if below(g, 4) > 0 && self.frames.len() < 8 {
            self.frames.push((name.0, name.1, bytes));
        }
    }

    fn receive(&mut self, g: &mut Gen, stats: &mut Stats) {
        let Some((stream, number, bytes)) = take(g, &mut self.frames) else {
            return;
        };
        if stream > self.streams.1 {
            // The sender restarted with a new stream ID, so create a receiver for that stream.
            self.streams.1 = stream;
            self.restart_receiver();
            self.readable_after = Some(0);
        }

        let ack = self.receiver.acknowledgement();
        match self.receiver.decode(&bytes) {
            Ok(read) => {
                let sent = &self.stamps[&(stream, number)];
                assert_eq!(read.as_slice(), sent.as_slice(), "frame {number}");
                assert_eq!(read.epoch(), sent.epoch());
                if number > self.newest {
                    self.newest = number;
                    self.missed_in_a_row = 0;
                    assert_eq!(self.receiver.acknowledgement().frame, number);
                } else {
                    assert_eq!(self.receiver.acknowledgement(), ack);
                }
                stats.read += 1;
                stats.read_deltas += u32::from(is_delta(&bytes));
            }
            Err(ClockError::MissingBase { frame, .. }) => {
                assert_eq!(frame, number);
                stats.rejected += 1;
                if number < self.newest {
                    assert_eq!(self.receiver.acknowledgement(), ack, "a late frame has no effect");
                    return;
                }

                let readable = self.readable_after.is_some_and(|after| number > after);
                assert!(!readable, "a new frame failed to decode");
                assert_eq!(
                    self.receiver.acknowledgement().frame,
                    0,
                    "expected a full-frame request"
                );
                self.missed_in_a_row += 1;
                stats.missed_in_a_row_max = stats.missed_in_a_row_max.max(self.missed_in_a_row);
            }
            Err(ClockError::StreamMismatch { own, other }) => {
                assert_eq!((own, other), (self.streams.1, stream));
                stats.other_streams += 1;
            }
            Err(error) => panic!("{error}"),
        }
    }

    fn acknowledge(&mut self, g: &mut Gen, stats: &mut Stats) {
        if below(g, 3) > 0 && self.acknowledgements.len() < 8 {
            let ack = self.receiver.acknowledgement();
            self.acknowledgements.push((self.receiver_incarnation, ack));
        }

        let Some((incarnation, ack)) = take(g, &mut self.acknowledgements) else {
            return;
        };
        let (own, other) = (self.streams.0, ack.stream);
        match self.sender.acknowledge(ack) {
            Ok(_) => assert_eq!(own, other),
            Err(error) => {
                assert_ne!(own, other);
                assert_eq!(error, ClockError::StreamMismatch { own, other });
                stats.other_streams += 1;
                return;
            }
        }

        if ack.frame == 0
            && incarnation == self.receiver_incarnation
            && self.readable_after.is_none()
        {
            self.readable_after = Some(self.sender.last());
        }
    }
}

/// Simulates a stream over faulty links. With `restarts`, one side loses its state in one round out
/// of 40. A restarted sender takes a new stream ID, and a restarted receiver keeps its ID.
fn run(seed: u64, window_frames: u8, restarts: bool, stats: &mut Stats) {
    let mut g = Gen::from_size_and_seed(30, seed);
    let mut sim = Simulation::new(window_frames);
    let mut stamp = clock(&[0; 6]);

    for _ in 0..400 {
        match below(&mut g, 80) {
            0 if restarts => sim.restart_sender(),
            1 if restarts => sim.restart_receiver(),
            _ => {}
        }
        grow(&mut g, &mut stamp);
        sim.send(&mut g, &stamp);
        for _ in 0..below(&mut g, 3) {
            sim.receive(&mut g, stats);
        }
        sim.acknowledge(&mut g, stats);
    }
    stats.restarts += sim.receiver_incarnation;

    // Heal the links. Frames must decode after at most one acknowledgement, and be deltas after
    // two.
    if sim.streams.0 != sim.streams.1 {
        sim.streams.1 = sim.streams.0;
        sim.restart_receiver();
    }
    for round in 0..4 {
        let bytes = frame(&mut sim.sender, &stamp);
        assert!(round < 2 || is_delta(&bytes) || window_frames == 0);
        match sim.receiver.decode(&bytes) {
            Ok(read) => assert_eq!(read, stamp),
            Err(error) => assert!(round == 0, "{error}"),
        }
        let ack = sim.receiver.acknowledgement();
        sim.sender.acknowledge(ack).unwrap();
    }
}

#[test]
fn stamps_survive_loss_duplication_and_reordering() {
    let mut stats = Stats::default();
    for seed in 0..60 {
        for window_frames in [0, 1, 4, 32, 255] {
            run(seed, window_frames, false, &mut stats);
        }
    }
    assert_eq!((stats.missed_in_a_row_max, stats.restarts), (0, 0));
    assert!(stats.read > 10_000 && stats.read_deltas > 5_000, "{}", stats.read_deltas);
    assert!(stats.rejected > 100, "too few late frames: {}", stats.rejected);
}

#[test]
fn restart_loses_only_a_few_frames() {
    let mut stats = Stats::default();
    for seed in 0..60 {
        for window_frames in [0, 1, 4, 32, 255] {
            run(seed, window_frames, true, &mut stats);
        }
    }
    assert!(stats.read > 10_000 && stats.read_deltas > 5_000);
    assert!(stats.restarts > 1_000, "{}", stats.restarts);
    assert!(stats.other_streams > 1_000, "{}", stats.other_streams);
    // The links hold up to 8 messages each way, and lose every third acknowledgement.
    let missed = stats.missed_in_a_row_max;
    assert!((1..=12).contains(&missed), "{missed} in a row");
}

/// Accepting it would make the sender use a base that the new receiver does not have.
#[test]
fn ack_for_previous_sender_incarnation_is_rejected() {
    let stamp = clock(&[1, 1]);
    let (mut sender, mut receiver) =
        (DeltaSender::new(STREAM, 32), DeltaReceiver::new(STREAM, 32, 8));
    for _ in 0..3 {
        receiver.decode(&frame(&mut sender, &stamp)).unwrap();
    }
    let late = receiver.acknowledgement();
    assert_eq!(late, ack_of(3));

    (sender, receiver) = (DeltaSender::new(2, 32), DeltaReceiver::new(2, 32, 8));
    receiver.decode(&frame(&mut sender, &stamp)).unwrap();
    for _lost in 2..=3 {
        frame(&mut sender, &stamp);
    }

    let (own, other) = (2, STREAM);
    let mismatch = Err(ClockError::StreamMismatch { own, other });
    assert_eq!(sender.acknowledge(late), mismatch);
    assert_eq!(sender.base(), None);

    for _ in 0..100 {
        assert_eq!(receiver.decode(&frame(&mut sender, &stamp)).unwrap(), stamp);
        sender.acknowledge(receiver.acknowledgement()).unwrap();
    }
}

/// A restarted receiver decodes a delayed full frame that is older than the sender's base. Unless
/// it then acknowledges 0, no frame decodes for a whole window.
#[test]
fn late_frame_does_not_mask_receiver_restart() {
    let mut sender = DeltaSender::new(STREAM, 32);
    let mut receiver = DeltaReceiver::new(STREAM, 32, 8);
    let stamp = clock(&[1, 1]);
    let late = frame(&mut sender, &stamp);
    receiver.decode(&frame(&mut sender, &stamp)).unwrap();
    sender.acknowledge(receiver.acknowledgement()).unwrap();

    receiver = DeltaReceiver::new(STREAM, 32, 8);
    receiver.decode(&late).unwrap();
    assert_eq!(sender.acknowledge(receiver.acknowledgement()), Ok(false));
    assert_eq!(
        receiver.decode(&frame(&mut sender, &stamp)),
        Err(ClockError::MissingBase { frame: 3, base: 2 })
    );
    assert_eq!(receiver.acknowledgement(), ack_of(0));
    receiver.decode(&late).unwrap();
    assert_eq!(receiver.acknowledgement(), ack_of(0), "an old frame does not cancel the request");

    assert_eq!(sender.acknowledge(receiver.acknowledgement()), Ok(true));
    for number in 4..100 {
        let bytes = frame(&mut sender, &stamp);
        assert_eq!(is_delta(&bytes), number > 4, "frame {number}");
        assert_eq!(receiver.decode(&bytes).unwrap(), stamp);
        assert_eq!(receiver.acknowledgement(), ack_of(number));
        sender.acknowledge(ack_of(number)).unwrap();
    }
}

#[test]
fn full_frame_request_invalidates_earlier_frames() {
    let mut sender = DeltaSender::new(STREAM, 32);
    let stamp = clock(&[1, 1]);
    frame(&mut sender, &stamp);
    assert_eq!(sender.acknowledge(ack_of(1)), Ok(true));
    frame(&mut sender, &stamp);
    assert_eq!(sender.acknowledge(ack_of(0)), Ok(true), "the receiver restarted");
    assert_eq!(sender.acknowledge(ack_of(2)), Ok(false), "sent before the restart");
    assert_eq!(sender.acknowledge(ack_of(0)), Ok(false), "duplicate");
    assert!(!is_delta(&frame(&mut sender, &stamp)));
    assert_eq!(sender.acknowledge(ack_of(3)), Ok(true));
}

#[test]
fn forged_frame_number_forces_full_frames() {
    let mut sender = DeltaSender::new(STREAM, 32);
    let mut receiver = DeltaReceiver::new(STREAM, 32, 8);
    let mut stamp = clock(&[1, 1]);
    for _ in 0..2 {
        receiver.decode(&frame(&mut sender, &stamp)).unwrap();
        sender.acknowledge(receiver.acknowledgement()).unwrap();
    }

    let mut forged = ack_of(u64::MAX).to_bytes();
    forged.extend([0, 0, 2, 0, 0]);
    receiver.decode(&forged).unwrap();

    for last in 2..80 {
        let (number, ack) = (u64::MAX, receiver.acknowledgement());
        let unknown = ClockError::UnknownFrame { frame: number, last };
        assert_eq!(sender.acknowledge(ack), Err(unknown));
        assert_eq!(sender.base(), None);
        stamp.tick(0).unwrap();
        assert_eq!(receiver.decode(&frame(&mut sender, &stamp)).unwrap(), stamp);
    }

    // Recreating the receiver restores delta encoding.
    receiver = DeltaReceiver::new(STREAM, 32, 8);
    for _ in 0..2 {
        sender.acknowledge(receiver.acknowledgement()).unwrap();
        assert_eq!(receiver.decode(&frame(&mut sender, &stamp)).unwrap(), stamp);
    }
    sender.acknowledge(receiver.acknowledgement()).unwrap();
    assert!(is_delta(&frame(&mut sender, &stamp)));
}

#[test]
fn differing_duplicate_frame_is_a_conflict() {
    let mut receiver = DeltaReceiver::new(STREAM, 9, 8);
    let first = frame(&mut DeltaSender::new(STREAM, 9), &clock(&[5]));
    receiver.decode(&first).unwrap();
    for other in [clock(&[6]), clock(&[5]).with_epoch(1), clock(&[5, 0])] {
        let bytes = frame(&mut DeltaSender::new(STREAM, 9), &other);
        let conflict = Err(ClockError::FrameConflict { frame: 1 });
        assert_eq!(receiver.decode(&bytes), conflict, "{other:?}");
    }
    assert_eq!(receiver.decode(&first).unwrap(), clock(&[5]));
}

#[test]
fn acknowledgement_round_trips() {
    for frame in [0, 1, 300, u64::MAX] {
        let ack = Acknowledgement { frame, ..ack_of(0) };
        let bytes = ack.to_bytes();
        assert_eq!(Acknowledgement::from_bytes(&bytes), Ok(ack));
        assert!(Acknowledgement::from_bytes(&bytes[1..]).is_err());

        #[cfg(feature = "serde")]
        {
            let text = serde_json::to_string(&ack).unwrap();
            assert_eq!(text, format!("{{\"stream\":1,\"frame\":{frame}}}"));
            assert_eq!(serde_json::from_str::<Acknowledgement>(&text).unwrap(), ack);
            let more = text.replace('}', ",\"more\":1}");
            assert!(serde_json::from_str::<Acknowledgement>(&more).is_err());
        }
    }
}

#[test]
fn frame_sizes_match_documentation() {
    let counters: Vec<u64> = (0..64).map(|slot| (1 << 20) - 1 - slot * 7).collect();
    let mut stamp = clock(&counters);
    assert!(stamp.to_bytes().len() <= 200, "{}", stamp.to_bytes().len());

    let mut sender = DeltaSender::new(STREAM, 32);
    let mut receiver = DeltaReceiver::new(STREAM, 32, 64);
    let mut lengths = Vec::new();
    for round in 0..20_000_usize {
        for slot in 0..4 {
            stamp.tick((round * 31 + slot * 17) % 64).unwrap();
        }
        let bytes = frame(&mut sender, &stamp);
        lengths.push(bytes.len());
        assert_eq!(receiver.decode(&bytes).unwrap(), stamp);
        sender.acknowledge(receiver.acknowledgement()).unwrap();
    }

    assert!(lengths[0] <= 200, "{}", lengths[0]);
    assert_eq!(lengths[1..].iter().max(), Some(&14));
}

#[test]
fn lost_acks_cause_temporary_full_frames() {
    let (mut sender, mut receiver) =
        (DeltaSender::new(STREAM, 3), DeltaReceiver::new(STREAM, 3, 8));
    let mut stamp = clock(&[1, 1]);
    receiver.decode(&frame(&mut sender, &stamp)).unwrap();
    sender.acknowledge(ack_of(1)).unwrap();

    for number in 2..20 {
        stamp.tick(0).unwrap();
        let bytes = frame(&mut sender, &stamp);
        assert_eq!(is_delta(&bytes), number <= 4, "frame {number}");
        assert_eq!(receiver.decode(&bytes).unwrap(), stamp);
    }

    assert_eq!(sender.base(), None);
    assert_eq!(sender.acknowledge(ack_of(2)), Ok(false), "too old to be a base");
    assert_eq!(sender.acknowledge(ack_of(19)), Ok(true));
    assert_eq!(sender.acknowledge(ack_of(19)), Ok(false), "duplicate");
    assert_eq!(sender.base(), Some(19));
    assert!(is_delta(&frame(&mut sender, &stamp)));
}

#[test]
fn ack_of_unsent_frame_is_rejected() {
    let mut sender = DeltaSender::new(STREAM, 3);
    let unknown = |frame, last| Err(ClockError::UnknownFrame { frame, last });
    assert_eq!(sender.acknowledge(ack_of(0)), Ok(false));
    assert_eq!(sender.acknowledge(ack_of(1)), unknown(1, 0));
    frame(&mut sender, &clock(&[1]));
    assert_eq!(sender.acknowledge(ack_of(2)), unknown(2, 1));
    assert_eq!(sender.base(), None);
    assert_eq!(sender.acknowledge(ack_of(1)), Ok(false), "sent before the invalid ack");

    frame(&mut sender, &clock(&[1]));
    assert_eq!(sender.acknowledge(ack_of(2)), Ok(true));
    assert_eq!(sender.acknowledge(ack_of(3)), unknown(3, 2));
    assert_eq!(sender.base(), None, "an invalid ack resets the base");
}

#[test]
fn stamp_not_dominating_base_is_sent_full() {
    let (mut sender, mut receiver) =
        (DeltaSender::new(STREAM, 9), DeltaReceiver::new(STREAM, 9, 8));
    let stamps = [
        (clock(&[5, 5]), false),
        (clock(&[5, 5]), true),
        (clock(&[5, 4]), false),
        (clock(&[6, 4]).with_epoch(1), false),
        (clock(&[6, 4, 0]).with_epoch(1), false),
        (clock(&[6, 4]).with_epoch(1), false),
        (clock(&[u64::MAX, 4]).with_epoch(1), true),
    ];

    for (stamp, expected) in stamps {
        let bytes = frame(&mut sender, &stamp);
        assert_eq!(is_delta(&bytes), expected, "{stamp:?}");
        let read = receiver.decode(&bytes).unwrap();
        assert_eq!((read.as_slice(), read.epoch()), (stamp.as_slice(), stamp.epoch()));
        sender.acknowledge(receiver.acknowledgement()).unwrap();
    }
}

#[test]
fn restarted_receiver_gets_full_frame() {
    let mut sender = DeltaSender::new(STREAM, 9);
    let mut receiver = DeltaReceiver::new(STREAM, 9, 8);
    let mut stamp = clock(&[1, 1]);
    receiver.decode(&frame(&mut sender, &stamp)).unwrap();
    sender.acknowledge(receiver.acknowledgement()).unwrap();

    receiver = DeltaReceiver::new(STREAM, 9, 8);
    stamp.tick(1).unwrap();
    assert_eq!(
        receiver.decode(&frame(&mut sender, &stamp)),
        Err(ClockError::MissingBase { frame: 2, base: 1 })
    );

    assert_eq!(sender.acknowledge(receiver.acknowledgement()), Ok(true));
    assert_eq!(receiver.decode(&frame(&mut sender, &stamp)).unwrap(), stamp);
    sender.acknowledge(receiver.acknowledgement()).unwrap();
    assert!(is_delta(&frame(&mut sender, &stamp)));
}

/// As in riak_kv #679, a sender that lost its state must not be mistaken for its previous
/// incarnation.
#[test]
fn restarted_sender_needs_new_stream() {
    let mut receiver = DeltaReceiver::new(STREAM, 9, 8);
    receiver.decode(&frame(&mut DeltaSender::new(STREAM, 9), &clock(&[5]))).unwrap();
    let (own, other) = (STREAM, 2);
    assert_eq!(
        receiver.decode(&frame(&mut DeltaSender::new(2, 9), &clock(&[6]))),
        Err(ClockError::StreamMismatch { own, other })
    );
    assert_eq!(
        receiver.decode(&frame(&mut DeltaSender::new(STREAM, 9), &clock(&[6]))),
        Err(ClockError::FrameConflict { frame: 1 })
    );
    assert_eq!(receiver.decode(&[1, 2, 1, 0]).unwrap(), clock(&[5]), "nothing was changed");
}

#[test]
fn memory_is_bounded_by_window() {
    let bytes_of = |run: &mut dyn FnMut()| allocation_counter::measure(run).bytes_current;
    let stamp = clock(&[7; 64]);
    let (mut sender, mut receiver) =
        (DeltaSender::new(STREAM, 4), DeltaReceiver::new(STREAM, 4, 64));
    let mut frames = Vec::new();
    for _ in 0..50 {
        frames.push(frame(&mut sender, &stamp));
    }

    let grown = bytes_of(&mut || (0..50).for_each(|_| drop(frame(&mut sender, &stamp))));
    assert_eq!(grown, 0, "the sender");

    frames.iter().take(25).for_each(|frame| drop(receiver.decode(frame).unwrap()));
    let grown = bytes_of(&mut || {
        frames.iter().skip(25).for_each(|frame| drop(receiver.decode(frame).unwrap()));
    });
    assert_eq!(grown, 0, "the receiver");
}

#[test]
fn receiver_memory_matches_documented_bound() {
    let (window_frames, slots) = (20_u8, 1024);
    let mut receiver = DeltaReceiver::new(STREAM, window_frames, slots);
    let mut sender = DeltaSender::new(STREAM, window_frames);
    let stamp = VectorClock::new(slots).unwrap();

    let kept = allocation_counter::measure(|| {
        for _ in 0..100 {
            receiver.decode(&frame(&mut sender, &stamp)).unwrap();
            sender.acknowledge(receiver.acknowledgement()).unwrap();
        }
        sender = DeltaSender::new(STREAM, window_frames);
    });

    let stamps = (i64::from(window_frames) + 1) * 8 * slots as i64;
    let bounds = stamps..stamps + stamps / 32;
    assert!(bounds.contains(&kept.bytes_current), "{}", kept.bytes_current);
}

#[test]
fn malformed_frame_leaves_receiver_unchanged() {
    let mut receiver = DeltaReceiver::new(STREAM, 9, 3);
    receiver.decode(&[1, 5, 0, 0, 3, 1, 2, 3]).unwrap();

    let malformed = |offset, defect| Err(ClockError::Malformed { offset, defect });
    let (slots, slots_max) = (4, 3);
    let rejected = [
        (&[][..], malformed(0, Defect::Ended)),
        (&[1, 0, 0, 0, 0], malformed(1, Defect::NotCanonical)),
        (&[1, 5, 5, 0], malformed(2, Defect::TooLarge)),
        (&[1, 5, 9, 0], malformed(2, Defect::TooLarge)),
        (&[1, 6, 1, 4, 0, 0, 0, 0, 0, 0, 0, 0], malformed(3, Defect::TooMany)),
        (&[1, 6, 1, 2, 0, 0], malformed(3, Defect::TooMany)),
        (&[1, 6, 1, 1, 3, 0], malformed(4, Defect::TooLarge)),
        (&[1, 6, 1, 2, 2, 0, 0, 0], malformed(6, Defect::TooLarge)),
        (&[1, 6, 1, 0, 0], malformed(4, Defect::Surplus)),
        (
            &[1, 6, 1, 1, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1],
            malformed(14, Defect::TooLarge),
        ),
        (&[1, 6, 0, 0, 4, 0, 0, 0, 0], Err(ClockError::TooManySlots { slots, slots_max })),
        (&[1, 6, 0, 0, 1], malformed(4, Defect::TooMany)),
    ];

    for (bytes, expected) in rejected {
        assert_eq!(receiver.decode(bytes), expected, "{bytes:?}");
        assert_eq!(receiver.acknowledgement(), ack_of(5));
    }
    assert_eq!(receiver.decode(&[1, 6, 1, 1, 2, 9]).unwrap(), clock(&[1, 2, 13]));
}

#[test]
fn corrupt_frames_decode_with_bounded_allocation() {
    for seed in 0..400 {
        let mut g = Gen::from_size_and_seed(40, seed);
        let mut receiver = DeltaReceiver::new(STREAM, 4, 64);
        let mut sender = DeltaSender::new(STREAM, 4);
        let mut stamp = clock(&[3; 8]);
        for _ in 0..20 {
            let mut bytes = frame(&mut sender, &stamp);
            stamp.tick(below(&mut g, 8) as usize).unwrap();
            for _ in 0..below(&mut g, 4) {
                let index = below(&mut g, bytes.len() as u64) as usize;
                bytes[index] = u8::arbitrary(&mut g);
            }
            bytes.truncate(below(&mut g, 80) as usize);

            let ack_before = receiver.acknowledgement();
            let mut was_read = false;
            let counted =
                allocation_counter::measure(|| was_read = receiver.decode(&bytes).is_ok());
            assert!(counted.bytes_max <= 4096, "{} bytes", counted.bytes_max);

            let ack = receiver.acknowledgement();
            assert!(was_read || ack == ack_before || ack.frame == 0);
            let acknowledged = sender.acknowledge(ack);
            assert_eq!(acknowledged.is_ok(), ack.frame <= sender.last());
        }
    }
}

#[test]
fn random_clock_bytes_decode_with_bounded_allocation() {
    for seed in 0..2_000 {
        let mut g = Gen::from_size_and_seed(60, seed);
        let mut bytes = Vec::<u8>::arbitrary(&mut g);
        if below(&mut g, 2) == 0 {
            // Declare a width far beyond the input length.
            bytes.splice(0..0, [0, 0xff, 0xff, 3]);
        }

        let counted = allocation_counter::measure(|| {
            if let Ok(clock) = VectorClock::from_bytes(&bytes) {
                assert_eq!(clock.to_bytes(), bytes, "the encoding is canonical");
            }
        });
        let bound = 40 * bytes.len() as u64 + 512;
        assert!(counted.bytes_max <= bound, "{} of {}", counted.bytes_max, bytes.len());
    }
}
