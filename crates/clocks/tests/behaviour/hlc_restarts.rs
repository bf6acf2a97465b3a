//! Restarts of hybrid clocks: the documented recipe under random schedules, and simpler programs
//! that neither wait nor reserve from the needed timestamp.

mod recipe;

use std::error::Error;
use std::sync::{Mutex, MutexGuard};
use std::{io, thread};

use clocks::{AtomicHlc, ClockError, DriftPolicy, Hlc, HlcStamp};
use quickcheck::{Arbitrary, Gen};
use recipe::{DRIFT_MS, Host, JUMP_MS, MARGIN_MS};

const POLICY: DriftPolicy = DriftPolicy::Reject { ahead_max_ms: DRIFT_MS };
const START_MS: u64 = 1_000_000;

fn at(physical_ms: u64) -> HlcStamp {
    HlcStamp::new(physical_ms, 0).unwrap()
}

fn below(g: &mut Gen, bound: u64) -> u64 {
    u64::arbitrary(g) % bound
}

/// A host with a virtual wall clock, and a disk that can be slow or fail.
struct Machine(Mutex<State>);

#[derive(Default)]
struct State {
    now_ms: u64,
    stored: Option<HlcStamp>,
    writes: u64,
    write_ms: u64,
    fault: Option<Fault>,
}

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    BeforeWrite,
    AfterWrite,
}

impl Machine {
    fn new() -> Self {
        Self(Mutex::new(State { now_ms: START_MS, ..State::default() }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn covers(&self, stamp: HlcStamp) -> bool {
        stamp <= self.state().stored.unwrap_or(HlcStamp::MIN)
    }
}

impl Host for Machine {
    fn now_ms(&self) -> u64 {
        self.state().now_ms
    }

    fn sleep_ms(&self, duration_ms: u64) {
        self.state().now_ms += duration_ms;
    }

    fn load(&self) -> Result<Option<HlcStamp>, Box<dyn Error>> {
        Ok(self.state().stored)
    }

    fn store(&self, bound: HlcStamp) -> Result<(), Box<dyn Error>> {
        let mut state = self.state();
        state.now_ms += state.write_ms;
        state.writes += 1;
        assert!(state.writes < 10_000, "the renewal makes no progress");

        if state.fault != Some(Fault::BeforeWrite) {
            state.stored = Some(bound);
        }
        match state.fault.take() {
            Some(_) => Err(io::Error::other("injected").into()),
            None => Ok(()),
        }
    }
}

/// The recipe for either type of clock.
trait Clock {
    fn new(clock: Hlc) -> Self;
    fn issue(&mut self, host: &Machine, remote: Option<HlcStamp>) -> Issued;
    fn reserved(&self) -> HlcStamp;
}

type Issued = Result<HlcStamp, Box<dyn Error>>;

impl Clock for Hlc {
    fn new(clock: Hlc) -> Self {
        clock
    }

    fn issue(&mut self, host: &Machine, remote: Option<HlcStamp>) -> Issued {
        recipe::issue(self, host, remote)
    }

    fn reserved(&self) -> HlcStamp {
        Self::reserved(self)
    }
}

impl Clock for AtomicHlc {
    fn new(clock: Hlc) -> Self {
        Self::new(clock)
    }

    fn issue(&mut self, host: &Machine, remote: Option<HlcStamp>) -> Issued {
        recipe::issue_shared(self, &Mutex::new(()), host, remote)
    }

    fn reserved(&self) -> HlcStamp {
        self.snapshot().reserved()
    }
}

/// Mixes restarts, peers that are ahead, slow and failed writes, and backward jumps of the time.
fn run_schedule<C: Clock>(seed: u64) {
    let g = &mut Gen::from_size_and_seed(64, seed);
    let jump_max_ms = *g.choose(&[0, JUMP_MS]).unwrap();
    let host = Machine::new();
    let mut clock = C::new(recipe::start(&host).unwrap());
    let mut last = HlcStamp::MIN;
    let mut wall_max_ms = START_MS;
    let mut peer_max_ms = 0;

    for _ in 0..200 {
        host.sleep_ms(*g.choose(&[0, 0, 1, 100, MARGIN_MS]).unwrap());
        if below(g, 4) == 0 {
            let started = recipe::start(&host);
            clock = C::new(started.unwrap_or_else(|error| panic!("seed {seed}: {error}")));
        }
        wall_max_ms = wall_max_ms.max(host.now_ms());
        if below(g, 8) == 0 {
            host.state().now_ms = wall_max_ms - g.choose(&[0, jump_max_ms]).unwrap();
        }
        host.state().write_ms = *g.choose(&[0, 0, 5, 2 * MARGIN_MS]).unwrap();
        if below(g, 10) == 0 {
            host.state().fault = g.choose(&[Fault::BeforeWrite, Fault::AfterWrite]).copied();
        }

        let lead_ms = *g.choose(&[0, MARGIN_MS, MARGIN_MS + 1, DRIFT_MS]).unwrap();
        let remote = bool::arbitrary(g).then(|| at(host.now_ms() + lead_ms));
        peer_max_ms = peer_max_ms.max(remote.map_or(0, HlcStamp::physical_ms));
        let writes = host.state().writes;
        match clock.issue(&host, remote) {
            Ok(stamp) => {
                assert!(stamp > last && Some(stamp) > remote, "seed {seed}");
                let seen_ms = wall_max_ms.max(peer_max_ms);
                assert!(stamp.physical_ms() <= seen_ms, "seed {seed}: ahead of every wall clock");
                last = stamp;
            }
            Err(error) => assert!(error.is::<io::Error>(), "seed {seed}: {error}"),
        }
        assert!(host.covers(last) && host.covers(clock.reserved()), "seed {seed}");
        assert!(host.state().writes <= writes + 1, "seed {seed}");
    }
}

#[test]
fn guide_quotes_the_tested_recipe() {
    let source = include_str!("hlc_restarts/recipe.rs");
    let code = &source[source.find("use std").unwrap()..];
    assert!(include_str!("../../docs/restarts.md").contains(code));
}

#[test]
fn recipe_holds_under_random_schedules() {
    for seed in 0..200 {
        run_schedule::<Hlc>(seed);
        run_schedule::<AtomicHlc>(seed);
    }
}

/// One thread's view of a machine. Its writes are delayed, so that other threads overtake them.
struct Delayed<'a>(&'a Machine, std::time::Duration);

impl Host for Delayed<'_> {
    fn now_ms(&self) -> u64 {
        self.0.now_ms()
    }

    fn sleep_ms(&self, duration_ms: u64) {
        self.0.sleep_ms(duration_ms);
    }

    fn load(&self) -> Result<Option<HlcStamp>, Box<dyn Error>> {
        self.0.load()
    }

    fn store(&self, bound: HlcStamp) -> Result<(), Box<dyn Error>> {
        thread::sleep(self.1);
        self.0.store(bound)
    }
}

#[test]
fn stored_bound_covers_racing_threads() {
    let host = Machine::new();
    let mut last = HlcStamp::MIN;
    for start in 0..10 {
        let clock = AtomicHlc::new(recipe::start(&host).unwrap());
        let renewal = Mutex::new(());
        let run = |seed| {
            let g = &mut Gen::from_size_and_seed(64, seed);
            for _ in 0..30 {
                host.sleep_ms(below(g, 100));
                let remote = bool::arbitrary(g).then(|| at(host.now_ms() + below(g, DRIFT_MS)));
                let delayed = Delayed(&host, std::time::Duration::from_micros(below(g, 500)));
                let stamp = recipe::issue_shared(&clock, &renewal, &delayed, remote).unwrap();
                assert!(stamp > last && host.covers(stamp));
                assert!(host.covers(clock.snapshot().reserved()));
            }
        };

        thread::scope(|scope| {
            for thread in 0..4 {
                scope.spawn(move || run(4 * start + thread));
            }
        });
        last = clock.last();
    }
}

/// Renews from the wall time until `remote` can be received, and returns the number of writes.
fn receive_with_renewal(clock: &mut Hlc, now_ms: u64, remote: HlcStamp) -> u64 {
    let mut writes = 0;
    while let Err(error) = clock.receive(now_ms, remote) {
        assert!(matches!(error, ClockError::BeyondReserve { .. }) && writes < 2, "{error}");
        clock.reserve_until(clock.upper_bound(now_ms, MARGIN_MS).unwrap()).unwrap();
        writes += 1;
    }
    writes
}

// materialize #16096: a crash loop moved the time further ahead with each start.
#[test]
fn restarts_without_waiting_do_not_add_up() {
    for interval_ms in [1, 100, MARGIN_MS, 1_000] {
        for ahead_max_ms in [MARGIN_MS, MARGIN_MS + DRIFT_MS] {
            let mut stored = at(START_MS + ahead_max_ms);
            for now_ms in (1..100).map(|start| START_MS + start * interval_ms) {
                let mut clock = Hlc::restore(POLICY, stored, now_ms, ahead_max_ms).unwrap();
                assert_eq!(AtomicHlc::new(clock.clone()).snapshot(), clock);
                assert_eq!(receive_with_renewal(&mut clock, now_ms, HlcStamp::MIN), 1);
                assert!(clock.last() > stored);
                stored = clock.reserved();
            }
        }
    }
}

#[test]
fn following_a_peer_costs_one_write_per_margin() {
    for lead_ms in [MARGIN_MS - 1, MARGIN_MS, 2 * MARGIN_MS - 1] {
        let mut clock =
            Hlc::restore(POLICY, at(START_MS + MARGIN_MS), START_MS, MARGIN_MS).unwrap();
        let writes: u64 = (START_MS..START_MS + 10 * MARGIN_MS)
            .map(|now_ms| receive_with_renewal(&mut clock, now_ms, at(now_ms + lead_ms)))
            .sum();
        assert!(writes <= 12, "{writes} writes with a lead of {lead_ms} ms");
    }
}

#[test]
fn renewal_after_backward_jump_covers_the_reservation() {
    let clock = AtomicHlc::new(Hlc::first_incarnation(POLICY));
    clock.reserve_until(clock.snapshot().upper_bound(START_MS, MARGIN_MS).unwrap());

    let stored = clock.snapshot().upper_bound(START_MS - 200, MARGIN_MS).unwrap();
    clock.reserve_until(stored);
    assert!(clock.tick(START_MS + MARGIN_MS).unwrap() <= stored);
}
