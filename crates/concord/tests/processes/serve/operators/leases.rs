//! Expiring keys under clock skew and leader changes: one long-lived key, and short leases.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::Scope;
use std::time::{Duration, Instant};

use super::super::Client;
use super::super::clients::Stop;
use super::PLACES;

const LEASE: Duration = Duration::from_millis(1_500);
/// A new leader counts on from the last entry, and there is one every ten seconds. Only time with answers counts here.
const DELAY_MAX: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Leases {
    port: u16,
    stop: AtomicBool,
    ended: AtomicU64,
}

impl Leases {
    pub(super) fn new(port: u16) -> Self {
        Self { port, stop: AtomicBool::new(false), ended: AtomicU64::new(0) }
    }

    pub(super) fn start<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) -> Stop<'scope> {
        scope.spawn(|| self.run());
        Stop(&self.stop)
    }

    pub(super) fn ended(&self) -> u64 {
        self.ended.load(Ordering::Relaxed)
    }

    fn run(&self) {
        while self.ask(0, &["SET", "session", "alive", "EX", "86400"]).as_deref() != Some("+OK") {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
        }
        for turn in 0_u16.. {
            let begin = Instant::now();
            let limit = LEASE.as_millis().to_string();
            let lock = format!("lock:{turn}");
            let taken = self.ask(turn, &["SET", &lock, "one", "NX", "PX", &limit]);
            if taken.as_deref() == Some("+OK") {
                self.outlast(turn, &lock, begin);
            }
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            let session = self.ask(turn, &["GET", "session"]);
            assert!(session.as_deref() != Some("$-1"), "a key that lasts a day is gone");
        }
    }

    /// Waits for the end of a lock that was asked for at `begin`.
    fn outlast(&self, turn: u16, lock: &str, begin: Instant) {
        let mut held = Duration::ZERO;
        for node in turn.. {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            std::thread::sleep(PAUSE);
            let asked = Instant::now();
            let reply = self.ask(node, &["SET", lock, "two", "NX", "PX", "600000"]);
            match reply.as_deref() {
                Some("+OK") => {
                    let lasted = begin.elapsed();
                    assert!(lasted >= LEASE, "a lock of {LEASE:?} was free after {lasted:?}");
                    self.ended.fetch_add(1, Ordering::Relaxed);
                    return;
                }
                // A request that took longer has waited for a leader.
                Some("$-1") if asked.elapsed() < 4 * PAUSE => held += PAUSE + asked.elapsed(),
                // It may have been taken now.
                Some(error) if error.starts_with("-UNKNOWN") => return,
                None => return,
                _ => {}
            }
            assert!(held < LEASE + DELAY_MAX, "a lock of {LEASE:?} is held after {held:?}");
        }
    }

    /// The first line of the reply; `None`: nobody knows.
    fn ask(&self, turn: u16, words: &[&str]) -> Option<String> {
        let port = self.port + turn % PLACES as u16;
        match Client::connect(port) {
            Some(mut client) => client.call_lines(words).map(|mut reply| reply.swap_remove(0)),
            None => {
                std::thread::sleep(PAUSE);
                Some("-CLUSTERDOWN no connection".into())
            }
        }
    }
}
