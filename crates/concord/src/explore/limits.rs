//! Resource limits and signals that stop a search early.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::exit::BadInput;
use crate::memory::MemoryLimit;

#[derive(clap::Args, Clone, Copy, Debug)]
pub(super) struct Limits {
    /// Stop a search with the verdict `unknown` after this many states. A state takes about 60
    /// bytes.
    #[arg(long, value_name = "N", default_value_t = 10_000_000)]
    pub(super) states_max: usize,
    /// Stop with the verdict `unknown` after this many seconds.
    #[arg(long, value_name = "S", value_parser = clap::value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// Stop with the verdict `unknown` when the process uses this much memory. Default: three
    /// quarters of the free memory.
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u64).range(16..))]
    memory: Option<u64>,
}

/// Monitors the limits. The search polls it.
#[derive(Debug)]
pub(super) struct Watchdog {
    limits: Limits,
    ceiling: MemoryLimit,
    started: Instant,
    is_interrupted: Arc<AtomicBool>,
    /// Why the command must stop, if it must.
    pub(super) reason: Option<String>,
}

impl Watchdog {
    pub(super) fn new(limits: Limits) -> Result<Self, BadInput> {
        let is_interrupted = Arc::new(AtomicBool::new(false));
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            // A second signal terminates the process immediately.
            signal_hook::flag::register_conditional_default(signal, Arc::clone(&is_interrupted))
                .and_then(|_| signal_hook::flag::register(signal, Arc::clone(&is_interrupted)))
                .map_err(BadInput::new)?;
        }
        let ceiling = MemoryLimit::of(limits.memory);
        Ok(Self { limits, ceiling, started: Instant::now(), is_interrupted, reason: None })
    }

    /// Whether the search may continue.
    pub(super) fn may_continue(&mut self) -> bool {
        if self.reason.is_none() {
            self.reason = if self.is_interrupted.load(Ordering::Relaxed) {
                Some("interrupted".to_owned())
            } else if let Some(seconds) = self.limits.seconds
                && self.started.elapsed() >= Duration::from_secs(seconds)
            {
                Some(format!("the limit of {seconds} s"))
            } else if self.ceiling.is_exceeded(0) {
                Some(format!("the limit of {} MB", self.ceiling.megabytes()))
            } else {
                None
            };
        }
        self.reason.is_none()
    }
}
