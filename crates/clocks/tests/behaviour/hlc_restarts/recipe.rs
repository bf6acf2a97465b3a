//! The recipe of `docs/restarts.md`. A test checks that the page quotes it exactly.

use std::sync::Mutex;

use clocks::{AtomicHlc, ClockError, DriftPolicy, Hlc, HlcStamp};

/// How long one write lasts.
pub(crate) const MARGIN_MS: u64 = 250;
/// How far a peer may be ahead.
pub(crate) const DRIFT_MS: u64 = 500;
/// How far the wall clock may jump back before a restart needs an operator.
pub(crate) const JUMP_MS: u64 = 5_000;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The application's wall clock and storage.
pub(crate) trait Host {
    fn now_ms(&self) -> u64;
    fn sleep_ms(&self, duration_ms: u64);
    fn load(&self) -> Result<Option<HlcStamp>>;
    /// Replaces the bound atomically, and returns after fsync.
    fn store(&self, bound: HlcStamp) -> Result<()>;
}

pub(crate) fn start(host: &impl Host) -> Result<Hlc> {
    let policy = DriftPolicy::Reject { ahead_max_ms: DRIFT_MS };
    let Some(bound) = host.load()? else {
        return Ok(Hlc::first_incarnation(policy));
    };

    loop {
        let now_ms = host.now_ms();
        let clock = Hlc::restore(policy, bound, now_ms, MARGIN_MS + DRIFT_MS + JUMP_MS)?;
        match clock.ahead_ms(now_ms) {
            0 => return Ok(clock),
            ahead_ms => host.sleep_ms(ahead_ms),
        }
    }
}

/// Stamps the receipt of `remote`, or a local event if there is none.
pub(crate) fn issue(
    clock: &mut Hlc,
    host: &impl Host,
    remote: Option<HlcStamp>,
) -> Result<HlcStamp> {
    // Read the time once, so that a write slower than the margin does not cause another.
    let now_ms = host.now_ms();
    loop {
        match clock.receive(now_ms, remote.unwrap_or(HlcStamp::MIN)) {
            Err(ClockError::BeyondReserve { stamp, .. }) => {
                let bound = clock.upper_bound(stamp.physical_ms(), MARGIN_MS)?;
                host.store(bound)?;
                clock.reserve_until(bound)?;
            }
            result => return Ok(result?),
        }
    }
}

/// The same for threads, which share `AtomicHlc::new(start(host)?)` and one lock.
pub(crate) fn issue_shared(
    clock: &AtomicHlc,
    renewal: &Mutex<()>,
    host: &impl Host,
    remote: Option<HlcStamp>,
) -> Result<HlcStamp> {
    let now_ms = host.now_ms();
    loop {
        match clock.receive(now_ms, remote.unwrap_or(HlcStamp::MIN)) {
            Err(ClockError::BeyondReserve { stamp, .. }) => {
                let _guard = renewal.lock().map_err(|_| "a renewal panicked")?;

                // Another thread may have renewed the bound while this one waited.
                let current = clock.snapshot();
                if stamp > current.reserved() {
                    let bound = current.upper_bound(stamp.physical_ms(), MARGIN_MS)?;
                    host.store(bound)?;
                    clock.reserve_until(bound);
                }
            }
            result => return Ok(result?),
        }
    }
}
