//! A process on a processor that takes time to apply a command, as the event loop of `runtime` runs
//! it.
//!
//! A step that applies commands occupies the processor. Inputs wait meanwhile, and so does the
//! wake-up. The outputs of the step do not wait, which makes them at most [`SLOW_WORK`] and one
//! command early.

use std::cell::Cell;
use std::collections::VecDeque;
use std::time::Duration;

use serde::Serialize;
use transport::environment::{Seeded, StepMonitor};
use transport::{Context, Effect, Effects, Input, Limits, Process, Recover, Stored, Time, Token};

use super::encoded_bytes;

/// The defaults of `runtime`: when a process should yield, and its limits.
const SLOW_WORK: Duration = Duration::from_millis(25);
const STEP_LIMIT: Duration = Duration::from_secs(10);
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// A process, and its processor.
pub struct Host<P: Process> {
    pub(super) process: P,
    /// The size of all records so far.
    pub(super) written_bytes: u64,
    effects: Effects<P>,
    choices: Option<Seeded>,
    processor: Processor,
    inbox: VecDeque<Input<P>>,
    busy_until: Time,
}

/// The configuration of a [`Host`].
#[derive(Debug)]
pub struct HostConfig<C> {
    pub(super) process: C,
    pub(super) apply_time: Duration,
}

/// A request to a [`Host`].
pub enum HostRequest<P: Process> {
    /// A request to its process.
    Request(P::Request),
    /// A call of a method of its process.
    Call(fn(&mut P)),
}

struct Processor {
    apply_time: Duration,
    /// The time that the current round of steps has taken.
    round: Cell<Duration>,
    /// The total of the slow rounds.
    busy: Duration,
}

impl StepMonitor for Processor {
    fn step_limit(&self) -> Duration {
        STEP_LIMIT
    }

    fn busy_time(&self) -> Duration {
        self.busy
    }

    fn should_yield(&self) -> bool {
        self.round.get() >= SLOW_WORK
    }

    fn applying(&self, index: Option<u64>, _: bool) {
        if index.is_some() {
            self.round.set(self.round.get() + self.apply_time);
        }
    }
}

impl<P: Process<Record: Serialize>> Host<P> {
    fn step_process(&mut self, input: Input<P>, cx: &mut Context<'_, Self>) {
        let choices = self.choices.get_or_insert_with(|| Seeded::new(cx.choose(u64::MAX)));
        let inner = Context::new(cx.now(), cx.wall(), choices, &mut self.effects);
        let inner = inner.with_intact_log(cx.has_intact_log());
        self.process.step(input, &mut inner.with_monitor(&self.processor));

        for effect in self.effects.drain() {
            if let Effect::Persist { record, .. } | Effect::Checkpoint { record, .. } = &effect {
                self.written_bytes += encoded_bytes(record) as u64;
            }
            cx.forward(effect);
        }
    }
}

impl<P: Process<Record: Serialize>> Process for Host<P> {
    type Message = P::Message;
    type Request = HostRequest<P>;
    type Event = P::Event;
    type Record = P::Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let is_wake = matches!(input, Input::Wake);
        self.inbox.extend(match input {
            Input::Start => Some(Input::Start),
            Input::Message { from, message } => Some(Input::Message { from, message }),
            Input::Request(HostRequest::Request(request)) => Some(Input::Request(request)),
            Input::Request(HostRequest::Call(call)) => return call(&mut self.process),
            Input::Durable(token) => Some(Input::Durable(token)),
            Input::Wake => None,
        });
        if cx.now() < self.busy_until {
            return;
        }

        while let Some(input) = self.inbox.pop_front() {
            self.step_process(input, cx);
        }
        if is_wake && self.process.deadline().is_some_and(|due| due <= cx.now()) {
            self.step_process(Input::Wake, cx);
        }

        let round = self.processor.round.take();
        self.busy_until = cx.now() + round;
        if round >= SLOW_WORK {
            self.processor.busy += round;
        }
    }

    fn deadline(&self) -> Option<Time> {
        let due = if self.inbox.is_empty() { self.process.deadline()? } else { Time::ZERO };
        Some(due.max(self.busy_until))
    }

    fn is_bulk(message: &P::Message) -> bool {
        P::is_bulk(message)
    }
}

impl<P: Recover<Message: Serialize, Record: Serialize>> Recover for Host<P> {
    type Config = HostConfig<P::Config>;
    type Error = P::Error;

    fn recover(config: &Self::Config, records: Vec<Stored<P::Record>>) -> Result<Self, P::Error> {
        let last_token = records.iter().map(|it| it.token).max().unwrap_or(Token::NONE);
        let mut process = P::recover(&config.process, records)?;
        process.fit_messages(Limits::new(MESSAGE_BYTES_MAX).measured_by(encoded_bytes));

        let apply_time = config.apply_time;
        Ok(Self {
            process,
            written_bytes: 0,
            effects: Effects::resume(last_token),
            choices: None,
            processor: Processor { apply_time, round: Cell::default(), busy: Duration::ZERO },
            inbox: VecDeque::new(),
            busy_until: Time::ZERO,
        })
    }
}

impl<P: Process> std::fmt::Debug for Host<P> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Host").field("busy_until", &self.busy_until).finish_non_exhaustive()
    }
}

impl<P: Process> std::fmt::Debug for HostRequest<P> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HostRequest").finish_non_exhaustive()
    }
}
