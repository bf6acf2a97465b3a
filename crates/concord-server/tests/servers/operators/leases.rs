//! Expiring keys under clock skew and leader changes: one long-lived key, and short leases.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::Scope;
use std::time::{Duration, Instant};

use super::MACHINES;
use crate::harness::{Client, Stop};

const LEASE: Duration = Duration::from_millis(1_500);
/// The maximum delay of an expiry. A new leader resumes the clock from the last log entry, and
/// there is an entry every ten seconds. Only the time in which the cluster responds is counted.
const DELAY_MAX: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Leases {
    port: u16,
    stop: AtomicBool,
    expired: AtomicU64,
}

impl Leases {
    pub(super) fn new(port: u16) -> Self {
        Self { port, stop: AtomicBool::new(false), expired: AtomicU64::new(0) }
    }

    pub(super) fn start<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) -> Stop<'scope> {
        scope.spawn(|| self.run());
        Stop(&self.stop)
    }

    pub(super) fn expired(&self) -> u64 {
        self.expired.load(Ordering::Relaxed)
    }

    fn run(&self) {
        while self.call(0, &["SET", "session", "alive", "EX", "86400"]).as_deref() != Some("+OK") {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
        }

        for round in 0_u16.. {
            let started = Instant::now();
            let limit = LEASE.as_millis().to_string();
            let lock = format!("lock:{round}");
            let taken = self.call(round, &["SET", &lock, "one", "NX", "PX", &limit]);
            if taken.as_deref() == Some("+OK") {
                self.wait_for_expiry(round, &lock, started);
            }
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            let session = self.call(round, &["GET", "session"]);
            assert!(session.as_deref() != Some("$-1"), "a key with a TTL of one day has expired");
        }
    }

    /// Waits until a lock that was requested at `started` expires.
    fn wait_for_expiry(&self, round: u16, lock: &str, started: Instant) {
        let mut held = Duration::ZERO;
        for node in round.. {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            std::thread::sleep(PAUSE);
            let sent = Instant::now();
            let reply = self.call(node, &["SET", lock, "two", "NX", "PX", "600000"]);

            match reply.as_deref() {
                Some("+OK") => {
                    let lasted = started.elapsed();
                    assert!(lasted >= LEASE, "a lock of {LEASE:?} was free after {lasted:?}");
                    self.expired.fetch_add(1, Ordering::Relaxed);
                    return;
                }
                // A request that took longer has waited for a leader.
                Some("$-1") if sent.elapsed() < 4 * PAUSE => held += PAUSE + sent.elapsed(),
                // This request may have acquired the lock.
                Some(error) if error.starts_with("-UNKNOWN") => return,
                None => return,
                _ => {}
            }
            assert!(held < LEASE + DELAY_MAX, "a lock of {LEASE:?} is held after {held:?}");
        }
    }

    /// The first line of the reply, or `None` if the outcome is unknown.
    fn call(&self, round: u16, args: &[&str]) -> Option<String> {
        let port = self.port + round % MACHINES as u16;
        match Client::connect(port) {
            Some(mut client) => client.call_lines(args).map(|mut reply| reply.swap_remove(0)),
            None => {
                std::thread::sleep(PAUSE);
                Some("-CLUSTERDOWN no connection".into())
            }
        }
    }
}
