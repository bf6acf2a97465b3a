//! Measures the messages that the simulator delivers per second of CPU time, with and without
//! faults. Only Linux reports that time, so other systems measure wall time.
//!
//! `cargo run --release -p simulator --example ping`

use std::convert::Infallible;
use std::fs;
use std::time::{Duration, Instant};

use simulator::transport::{Context, Input, NodeId, Process, Recover, Stored, Time};
use simulator::{
    Delay, Episodes, FaultPlan, Links, Outcome, Settings, Simulated, SimulatorError, Tape,
    Workload, WorkloadContext, run,
};

/// Node 0 echoes pings. Every other node keeps one ping in flight per slot, and resends it after a
/// timeout.
struct Ping {
    /// Round and time of the last ping, per slot.
    slots: Vec<(u64, Time)>,
    timeout: Option<Duration>,
    check_at: Option<Time>,
}

/// The maximum number of slots per node. A message encodes `round * SLOTS + slot`.
const SLOTS: u64 = 64;

impl Ping {
    fn send(&mut self, slot: usize, cx: &mut Context<'_, Self>) {
        let (round, sent_at) = &mut self.slots[slot];
        *round += 1;
        *sent_at = cx.now();
        cx.send(NodeId(0), *round * SLOTS + slot as u64);
    }
}

impl Process for Ping {
    type Message = u64;
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message } if self.slots.is_empty() => cx.send(from, message),
            Input::Message { message, .. } => {
                let slot = (message % SLOTS) as usize;
                if self.slots[slot].0 == message / SLOTS {
                    self.send(slot, cx);
                }
            }
            Input::Start => {
                (0..self.slots.len()).for_each(|slot| self.send(slot, cx));
                self.check_at = self.timeout.map(|timeout| cx.now() + timeout);
            }
            _ => {
                let timeout = self.timeout.unwrap_or_default();
                for slot in 0..self.slots.len() {
                    if cx.now() >= self.slots[slot].1 + timeout {
                        self.send(slot, cx);
                    }
                }
                self.check_at = Some(cx.now() + timeout);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.check_at
    }
}

impl Recover for Ping {
    /// The number of slots, and the response timeout.
    type Config = (usize, Option<Duration>);
    type Error = Infallible;

    fn recover(config: &Self::Config, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { slots: vec![(0, Time::ZERO); config.0], timeout: config.1, check_at: None })
    }
}

/// Ends the run after some virtual time.
struct Until(Duration);

impl<P: Simulated> Workload<P> for Until {
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
        cx.set_timer(self.0, 0);
    }

    fn on_event(&mut self, _: NodeId, _: P::Event, _: &mut WorkloadContext<'_, P>) {}

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, P>) {
        cx.stop();
    }

    fn is_done(&self) -> bool {
        false
    }
}

/// The CPU time of this thread in nanoseconds, if the system reports it.
fn cpu_time_ns() -> Option<u64> {
    let text = fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    text.split(' ').next()?.parse().ok()
}

fn measure(
    name: &str,
    settings: &Settings,
    in_flight: usize,
    span: Duration,
) -> Result<(), SimulatorError> {
    let has_faults = !settings.plan.enabled().is_empty();
    let timeout = has_faults.then_some(Duration::from_millis(50));
    let config = |node| {
        if node == 0 { (0, None) } else { (in_flight, timeout) }
    };
    let configs: Vec<_> = (0..settings.nodes).map(config).collect();

    let start = Instant::now();
    let time_ns = || cpu_time_ns().unwrap_or_else(|| start.elapsed().as_nanos() as u64);
    let clock = if cpu_time_ns().is_some() { "CPU" } else { "wall time" };

    let mut rates = Vec::new();
    let mut last: Option<Outcome> = None;
    for seed in 0..7 {
        let mut tape = Tape::seeded(seed);
        tape.reserve(64 << 20);
        let before_ns = time_ns();
        let outcome = run::<Ping, _, _>(settings, &configs, &mut Until(span), &mut (), tape)?;
        let took_ns = time_ns().saturating_sub(before_ns).max(1);
        rates.push(outcome.messages as f64 * 1e3 / took_ns as f64);
        assert!(outcome.holds(), "{:?}", outcome.violation);
        last = Some(outcome);
    }

    rates.sort_by(f64::total_cmp);
    if let Some(outcome) = last {
        println!(
            "{name:<33} {:>6.1} M messages/s of {clock} ({:.1} to {:.1}), {} messages a run, {:.1} tape bytes a message, hash {:016x}",
            rates[3],
            rates[0],
            rates[6],
            outcome.messages,
            outcome.choices.byte_len() as f64 / outcome.messages as f64,
            outcome.hash,
        );
        if has_faults {
            println!("    faults delivered: {}", outcome.faults);
        }
    }
    Ok(())
}

fn main() -> Result<(), SimulatorError> {
    let fault_free = |nodes| Settings {
        links: Links::Reordering,
        delay: Delay::Uniform { min_ns: 1_000_000, max_ns: 10_000_000 },
        progress_ns: u64::MAX,
        events_max: u64::MAX,
        ..Settings::new(nodes)
    };
    let minutes = |count: u64| Duration::from_secs(60 * count);

    measure("1 in flight", &fault_free(2), 1, minutes(300))?;
    measure("4 clients x 64 in flight", &fault_free(5), 64, minutes(2))?;
    let fifo = Settings { links: Links::Fifo, ..fault_free(5) };
    measure("4 clients x 64, links in order", &fifo, 64, minutes(2))?;

    let chaos_ns = 120_000_000_000;
    let faulty = Settings { plan: fault_plan(), chaos_ns, ..fault_free(5) };
    measure("4 clients x 64, faults on", &faulty, 64, minutes(2))
}

/// Enables all faults that a process without a log can tolerate.
fn fault_plan() -> FaultPlan {
    let every_second = Some(Episodes { gap_ns: 1_000_000_000, length_ns: 100_000_000 });
    FaultPlan {
        loss_ppm: 10_000,
        duplicate_ppm: 10_000,
        reorder: true,
        reorder_ppm: 10_000,
        reorder_hold_ns: 10_000_000,
        delay: Some(Delay::Exponential { min_ns: 1_000_000, mean_ns: 4_500_000 }),
        partition: every_second,
        one_way: every_second,
        partial: every_second,
        crash: every_second,
        pause: every_second,
        clock_offset_ns: 1_000_000,
        clock_drift_ppm: 500,
        clock_jump: every_second,
        clock_jump_ns: 1_000_000,
        ..FaultPlan::none()
    }
}
