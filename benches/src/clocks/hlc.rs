//! Benchmarks of hybrid logical clocks: issuing and receiving timestamps.

use std::hint::black_box;
use std::time::{SystemTime, UNIX_EPOCH};

use clocks::{AtomicHlc, DriftPolicy, Hlc, HlcStamp};

use super::Random;
use crate::Contender;

/// Our clock, with the physical time passed in.
pub const OURS: &str = "clocks Hlc";
/// Our clock behind a mutex, for comparison with the competitor, which always locks.
pub const OURS_LOCKED: &str = "clocks Hlc in a std Mutex";
/// Our atomic clock.
pub const OURS_SHARED: &str = "clocks AtomicHlc";
/// The competitor, with a constant physical clock.
pub const UHLC: &str = "uhlc 0.9.0";

const STAMPS: usize = 1024;
const POLICY: DriftPolicy = DriftPolicy::Reject { ahead_max_ms: 600_000 };

/// Returns the contenders that issue timestamps with the physical clock fixed at zero, ours first.
///
/// ```
/// use benches::clocks::hlc;
/// use benches::{Effort, time};
/// let effort = Effort { rounds: 1, round_ns: 1000 };
/// assert_eq!(time("tick", &mut hlc::tick(), effort)?[0].name, hlc::OURS);
/// # Ok::<(), benches::Error>(())
/// ```
#[must_use]
pub fn tick() -> Vec<Contender> {
    let ours = |name: &str, run: fn(&mut Stamper)| {
        let stamper = Stamper(Hlc::new(POLICY), std::sync::Mutex::new(Hlc::new(POLICY)));
        Contender::new(name, STAMPS as u64, stamper, run, |stamper| {
            let locked = stamper.1.lock().map_or(HlcStamp::MIN, |hlc| hlc.last());
            vec![stamper.0.last().max(locked).as_u64()]
        })
    };
    vec![
        ours(OURS, |stamper| {
            for _ in 0..STAMPS {
                let _ = black_box(black_box(&mut stamper.0).tick(black_box(0)));
            }
        }),
        ours(OURS_LOCKED, |stamper| {
            for _ in 0..STAMPS {
                if let Ok(mut hlc) = black_box(&stamper.1).lock() {
                    let _ = black_box(hlc.tick(black_box(0)));
                }
            }
        }),
        Contender::new(
            OURS_SHARED,
            STAMPS as u64,
            AtomicHlc::new(Hlc::new(POLICY)),
            |hlc| {
                for _ in 0..STAMPS {
                    let _ = black_box(black_box(&*hlc).tick(black_box(0)));
                }
            },
            |hlc| vec![hlc.last().as_u64()],
        ),
        #[cfg(feature = "peers")]
        peer::tick(),
    ]
}

struct Stamper(Hlc, std::sync::Mutex<Hlc>);

/// Timestamps to receive. About half are ahead of the receiver, whose physical clock is fixed at
/// zero.
#[derive(Clone, Debug)]
struct RemoteTimestamps {
    /// The offset of each timestamp from `base`.
    offsets: Vec<u64>,
    /// The receiver's clock at the start of the batch.
    base: u64,
    /// The amount by which one batch advances `base`.
    span: u64,
}

impl RemoteTimestamps {
    fn new() -> Self {
        let mut random = Random::new(11);
        let mut last = 16;
        let mut offset = || {
            let remote = last + 1 - 8 + random.below(16);
            last = remote.max(last) + 1;
            remote
        };
        let offsets = (0..STAMPS).map(|_| offset()).collect();
        Self { offsets, base: 0, span: last }
    }

    fn next_batch(&mut self) {
        self.base += self.span;
    }
}

/// Returns the contenders that receive timestamps with the physical clock fixed at zero, ours
/// first.
#[must_use]
pub fn receive() -> Vec<Contender> {
    let ours = Contender::new(
        OURS,
        STAMPS as u64,
        (Hlc::new(POLICY), RemoteTimestamps::new()),
        |(hlc, received)| {
            for offset in &received.offsets {
                let remote = HlcStamp::from_u64(received.base + offset);
                let _ = black_box(black_box(&mut *hlc).receive(black_box(0), remote));
            }
            received.next_batch();
        },
        |(hlc, _)| vec![hlc.last().as_u64()],
    );
    vec![
        ours,
        #[cfg(feature = "peers")]
        peer::receive(),
    ]
}

/// Returns the contenders that issue timestamps from the system clock, ours first. Each reports
/// whether 100 consecutive timestamps increase.
#[must_use]
pub fn tick_by_system_clock() -> Vec<Contender> {
    let ours = Contender::new(
        "clocks Hlc and SystemTime::now",
        STAMPS as u64,
        Hlc::new(DriftPolicy::Off),
        |hlc| {
            for _ in 0..STAMPS {
                let _ = black_box(black_box(&mut *hlc).tick(now_ms()));
            }
        },
        |hlc| {
            let mut hlc = hlc.clone();
            vec![count_increases((0..100).filter_map(|_| hlc.tick(now_ms()).ok()))]
        },
    );
    vec![
        ours,
        #[cfg(feature = "peers")]
        peer::tick_by_system_clock(),
    ]
}

fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(0))
}

fn count_increases<T: PartialOrd>(stamps: impl Iterator<Item = T>) -> u64 {
    let stamps: Vec<T> = stamps.collect();
    let pairs = stamps.iter().zip(stamps.iter().skip(1));
    pairs.filter(|(earlier, later)| earlier < later).count() as u64
}

#[cfg(feature = "peers")]
mod peer {
    use std::hint::black_box;

    use uhlc::{HLC, HLCBuilder, ID, NTP64, Timestamp};

    use super::{Contender, RemoteTimestamps, STAMPS, UHLC, count_increases};

    /// Returns the current value of the clock: the next timestamp minus one.
    fn last(hlc: &HLC) -> u64 {
        hlc.new_timestamp().get_time().as_u64() - 1
    }

    fn with_zero_clock() -> HLC {
        HLCBuilder::new().with_clock(uhlc::zero_clock).build()
    }

    pub(super) fn tick() -> Contender {
        Contender::new(
            UHLC,
            STAMPS as u64,
            with_zero_clock(),
            |hlc| {
                for _ in 0..STAMPS {
                    black_box(black_box(&*hlc).new_timestamp());
                }
            },
            |hlc| vec![last(hlc)],
        )
    }

    pub(super) fn receive() -> Contender {
        Contender::new(
            UHLC,
            STAMPS as u64,
            (with_zero_clock(), ID::rand(), RemoteTimestamps::new()),
            |(hlc, id, received)| {
                for offset in &received.offsets {
                    let remote = Timestamp::new(NTP64(received.base + offset), *id);
                    let _ = black_box(black_box(&*hlc).update_with_timestamp(&remote));
                }
                received.next_batch();
            },
            |(hlc, _, _)| vec![last(hlc)],
        )
    }

    pub(super) fn tick_by_system_clock() -> Contender {
        Contender::new(
            "uhlc 0.9.0, its system clock",
            STAMPS as u64,
            HLC::default(),
            |hlc| {
                for _ in 0..STAMPS {
                    black_box(black_box(&*hlc).new_timestamp());
                }
            },
            |hlc| vec![count_increases((0..100).map(|_| hlc.new_timestamp()))],
        )
    }
}
