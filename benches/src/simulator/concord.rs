//! Adapter for Concord's `simulator`, with decision recording and trace hashing enabled.

use std::convert::Infallible;
use std::time::Duration;

use simulator::{
    Delay, Episodes, FaultPlan, Links, Settings, Simulated, Tape, Workload, WorkloadContext, run,
};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

use super::Load;
use crate::{Error, Sample, measure};

/// The server; every other node is a client.
const SERVER: NodeId = NodeId(0);
/// The range of message delays, in nanoseconds.
const DELAY: [u64; 2] = [1_000_000, 10_000_000];
/// The client's retry timeout when faults are injected.
const RETRY_TIMEOUT: Duration = Duration::from_millis(50);

/// Whether faults are injected.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Faults {
    /// None: random delays only.
    Off,
    /// Every network, node and clock fault. There are no disk faults, because nothing is written.
    On,
}

/// Runs `load` for the virtual time that about `messages` messages take.
///
/// # Errors
///
/// The run found a violation, or a planned fault was never injected.
pub(super) fn run_load(load: Load, messages: u64, faults: Faults) -> Result<Sample, Error> {
    let nodes = load.clients + 1;
    let in_flight = u64::from(load.clients) * u64::from(load.in_flight);
    let span = Duration::from_nanos(messages * (DELAY[0] + DELAY[1]) / 2 / in_flight);
    let (timeout, plan) = match faults {
        Faults::Off => (None, FaultPlan::none()),
        Faults::On => (Some(RETRY_TIMEOUT), fault_plan()),
    };
    let settings = Settings {
        links: Links::Reordering,
        delay: Delay::Uniform { min_ns: DELAY[0], max_ns: DELAY[1] },
        chaos_ns: match faults {
            Faults::Off => 0,
            Faults::On => span.as_nanos() as u64,
        },
        plan,
        progress_ns: u64::MAX,
        events_max: u64::MAX,
        ..Settings::new(nodes)
    };

    let role =
        |node| Role { in_flight: if NodeId(node) == SERVER { 0 } else { load.in_flight }, timeout };
    let roles: Vec<Role> = (0..nodes).map(role).collect();

    let (outcome, usage) = measure(|| {
        let tape = Tape::seeded(1);
        run::<Echo, _, _>(&settings, &roles, &mut TimeLimit(span), &mut (), tape)
    });

    let failed = |why: String| Error::Refused { contender: "simulator", why };
    let outcome = outcome.map_err(|error| failed(error.to_string()))?;
    if !outcome.holds() {
        return Err(failed(format!("{:?}", outcome.violation)));
    }
    if !outcome.silent_faults.is_empty() {
        return Err(failed(format!("faults never injected: {:?}", outcome.silent_faults)));
    }
    Ok(Sample { operations: outcome.messages, messages: outcome.messages, usage })
}

/// The faults of [`Faults::On`].
fn fault_plan() -> FaultPlan {
    let every =
        |seconds: u64| Some(Episodes { gap_ns: seconds * 1_000_000_000, length_ns: 100_000_000 });
    FaultPlan {
        loss_ppm: 10_000,
        duplicate_ppm: 10_000,
        reorder: true,
        delay: Some(Delay::Exponential { min_ns: DELAY[0], mean_ns: (DELAY[1] - DELAY[0]) / 2 }),
        partition: every(2),
        one_way: every(2),
        partial: every(2),
        crash: every(5),
        pause: every(2),
        clock_offset_ns: 1_000_000_000,
        clock_drift_ppm: 500,
        clock_jump: every(2),
        clock_jump_ns: 10_000_000,
        ..FaultPlan::none()
    }
}

/// Ends the run after some virtual time.
struct TimeLimit(Duration);

impl<P: Simulated> Workload<P> for TimeLimit {
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
        // Stop just after the last fault, so that the run includes every phase.
        cx.set_timer(self.0 + Duration::from_millis(1), 0);
    }

    fn on_event(&mut self, _: NodeId, _: P::Event, _: &mut WorkloadContext<'_, P>) {}

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, P>) {
        cx.stop();
    }

    fn is_done(&self) -> bool {
        false
    }
}

/// The configuration of a node.
#[derive(Clone, Copy, Debug)]
struct Role {
    /// Requests a client keeps in flight; the server keeps none.
    in_flight: u32,
    /// The retry timeout. `None` without faults.
    timeout: Option<Duration>,
}

/// An echo server, or a client with a fixed number of slots for outstanding requests.
struct Echo {
    /// The number of each slot's request, and when it was sent.
    slots: Vec<(u32, Time)>,
    timeout: Option<Duration>,
    next_check: Time,
}

/// The 8-byte message: a slot and the sequence number of its request.
#[derive(Clone, Copy, Debug, Hash)]
struct Ping {
    slot: u32,
    number: u32,
}

impl Echo {
    /// Sends the next request of a slot.
    fn send_request(&mut self, slot: u32, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        if let Some((number, sent)) = self.slots.get_mut(slot as usize) {
            *number = number.wrapping_add(1);
            *sent = now;
            let number = *number;
            cx.send(SERVER, Ping { slot, number });
        }
    }

    /// Retries the requests that have waited longer than `timeout`.
    fn check(&mut self, timeout: Duration, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        self.next_check = now + timeout;
        for slot in 0..self.slots.len() {
            if now >= self.slots[slot].1 + timeout {
                self.send_request(slot as u32, cx);
            }
        }
    }
}

impl Process for Echo {
    type Message = Ping;
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message } if self.slots.is_empty() => cx.send(from, message),
            Input::Message { message, .. } => {
                let slot = self.slots.get(message.slot as usize);
                // A late or duplicate response must not start a second request in the slot.
                if slot.is_some_and(|(number, _)| *number == message.number) {
                    self.send_request(message.slot, cx);
                }
            }
            Input::Start => {
                self.next_check = self.timeout.map_or(Time::MAX, |wait| cx.now() + wait);
                (0..self.slots.len()).for_each(|slot| self.send_request(slot as u32, cx));
            }
            Input::Wake => {
                if let Some(timeout) = self.timeout {
                    self.check(timeout, cx);
                }
            }
            Input::Request(()) | Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        (self.timeout.is_some() && !self.slots.is_empty()).then_some(self.next_check)
    }
}

impl Recover for Echo {
    type Config = Role;
    type Error = Infallible;

    fn recover(role: &Role, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self {
            slots: vec![(0, Time::ZERO); role.in_flight as usize],
            timeout: role.timeout,
            next_check: Time::MAX,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Faults, run_load};
    use crate::simulator::Load;

    #[test]
    fn delivers_about_requested_message_count() {
        for load in [Load::PING_PONG, Load::FOUR_CLIENTS] {
            let sample = run_load(load, 20_000, Faults::Off).unwrap();
            assert!((18_000..22_000).contains(&sample.operations), "{sample:?}");
        }
    }

    #[test]
    fn clients_make_progress_under_faults() {
        let sample = run_load(Load::FOUR_CLIENTS, 2_000_000, Faults::On).unwrap();
        assert!(sample.operations > 1_000_000, "{sample:?}");
    }
}
