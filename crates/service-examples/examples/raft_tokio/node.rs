//! The event loop: one task that owns the Raft node, and never blocks.
//!
//! | state | the loop |
//! |---|---|
//! | the storage is idle | moves it to a blocking thread as soon as there is work |
//! | the storage is busy | continues, with heartbeats, and collects the next batch |
//! | the next batch is full | waits only for the storage; peers may elect another leader |
//!
//! The driver holds each message and event until its records are durable. Stopping needs no
//! cleanup: it is the same as a crash.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::mem;
use std::time::Duration;

use raft_core::transport::driver::{Busy, Driver, SystemClock};
use raft_core::transport::{Effect, FinalEvent, Limits, RequestId, Stored, Token};
use raft_core::{Config, Event, Outcome, Raft, Refusal, Request};
use tokio::sync::mpsc;
use tokio::task::{JoinSet, yield_now};

use crate::Failure;
use crate::client::{Call, CallError, Client, Reply};
use crate::log::{self, Write};
use crate::machine::{self, Add};
use crate::network::{MESSAGE_BYTES_MAX, Network};
use crate::storage::{Job, Report, Storage, Work};

/// A batch is full at this many records and jobs. The effects of one iteration may exceed it.
const WORK_MAX: usize = 4_096;
const OPEN_CALLS_MAX: usize = 1_024;

pub(crate) struct Node {
    driver: Driver<Raft<Add>>,
    clock: SystemClock,
    network: Network,
    /// `None` while the storage is busy.
    storage: Option<Storage>,
    work: Work,
    calls: mpsc::Receiver<Call>,
    open_calls: HashMap<RequestId, OpenCall>,
    last_id: RequestId,
}

enum OpenCall {
    Add(Reply<()>),
    Get(String, Reply<u64>),
}

/// What passes between Raft and its log. The restart test feeds it to a model of the log.
#[cfg_attr(not(test), expect(dead_code, reason = "only the test reads the fields"))]
pub(crate) enum Trace<'a> {
    Write(&'a Write),
    Durable(Token),
}

impl Node {
    /// Reads the whole log, which blocks. Call it before the application starts to serve.
    pub(crate) fn recover(
        config: Config,
        storage: Storage,
        network: Network,
    ) -> Result<(Self, Client), Failure> {
        // Without this, Raft would deliver entries that the counters already include.
        let config = config.last_applied(machine::applied(storage.database())?);
        let seed = RandomState::new().hash_one(config.id());
        let mut driver =
            Driver::recover(config.id(), &config, log::load(storage.database())?, seed)?;
        driver.fit(Limits::new(MESSAGE_BYTES_MAX as usize))?;

        let (client, calls) = Client::new();
        let node = Self {
            driver,
            clock: SystemClock::new(),
            network,
            storage: Some(storage),
            work: Work::default(),
            calls,
            open_calls: HashMap::new(),
            // Snapshot requests have the ID 0.
            last_id: RequestId(0),
        };
        Ok((node, client))
    }

    /// Runs until every client is dropped, or the storage fails.
    pub(crate) async fn run(mut self, mut trace: impl FnMut(Trace<'_>)) -> Result<(), Failure> {
        let mut worker = JoinSet::new();
        loop {
            self.execute_effects()?;
            if self.work.len() > 0
                && let Some(mut storage) = self.storage.take()
            {
                let work = mem::take(&mut self.work);
                work.writes.iter().for_each(|write| trace(Trace::Write(write)));
                worker
                    .spawn_blocking(move || storage.execute(work).map(|report| (storage, report)));
            }

            let has_room = self.work.len() < WORK_MAX;
            let now = self.clock.now().monotonic;
            let wait = self.driver.deadline().map_or(Duration::MAX, |deadline| deadline.since(now));
            tokio::select! {
                Some(result) = worker.join_next() => {
                    let (storage, Report { durable, chunk }) = result??;
                    self.storage = Some(storage);
                    if let Some(token) = durable {
                        trace(Trace::Durable(token));
                        self.driver.durable(token, self.clock.now())?;
                    }
                    if let Some(request) = chunk {
                        self.request(request);
                    }
                }
                Some(envelope) = self.network.receive(), if has_room => {
                    self.driver.receive(envelope.source, envelope.message, self.clock.now());
                }
                call = self.calls.recv(), if has_room && self.open_calls.len() < OPEN_CALLS_MAX => {
                    let Some(call) = call else { break };
                    self.on_call(call);
                }
                () = sleep(wait), if has_room => self.driver.wake(self.clock.now()),
            }
        }

        // Wait for the last batch, so that the caller can reopen the database.
        worker.join_all().await.into_iter().try_for_each(|result| result.map(drop))
    }

    fn on_call(&mut self, call: Call) {
        self.last_id.0 += 1;
        let id = self.last_id;
        let (request, open) = match call {
            Call::Add(command, reply) => (Request::Propose { id, command }, OpenCall::Add(reply)),
            Call::Get(key, reply) => (Request::Read { id }, OpenCall::Get(key, reply)),
        };
        self.open_calls.insert(id, open);
        self.request(request);
    }

    fn request(&mut self, request: Request<Add>) {
        if let Err(Busy(request)) = self.driver.request(request, self.clock.now()) {
            let leader = self.driver.process().leader();
            self.on_event(Event::Refused { request, leader, refusal: Refusal::Overloaded });
        }
    }

    fn execute_effects(&mut self) -> Result<(), Failure> {
        while let Some(effect) = self.driver.next_effect()? {
            match effect {
                Effect::Send { to, message, .. } => self.network.send(to, message),
                Effect::Persist { token, record } => {
                    let stored = Stored { token, record };
                    self.work.writes.push(Write { stored, keep_from: None });
                }
                Effect::Checkpoint { token, record, keep_from } => {
                    let stored = Stored { token, record };
                    self.work.writes.push(Write { stored, keep_from: Some(keep_from) });
                }
                Effect::Emit { event, .. } => self.on_event(event),
            }
        }
        while let Some(warning) = self.driver.next_warning() {
            eprintln!("{}: {warning}", self.driver.process().config().id());
        }
        Ok(())
    }

    fn on_event(&mut self, event: Event<Add>) {
        let Some(call) = event.ends().and_then(|id| self.open_calls.remove(&id)) else {
            self.work.jobs.push(Job::Event(event));
            return;
        };

        let result = match event {
            Event::Readable { .. } | Event::Proposed { outcome: Outcome::Committed { .. }, .. } => {
                Ok(())
            }
            Event::Proposed { outcome: Outcome::Lost { .. }, .. } => {
                let leader = self.driver.process().leader();
                Err(CallError::Rejected { reason: Refusal::LostLeadership, leader })
            }
            Event::Refused { refusal, leader, .. } => {
                Err(CallError::Rejected { reason: refusal, leader })
            }
            _ => Err(CallError::Unknown),
        };

        // A send fails only if the caller no longer waits.
        match (call, result) {
            (OpenCall::Add(reply), result) => _ = reply.send(result),
            (OpenCall::Get(_, reply), Err(error)) => _ = reply.send(Err(error)),
            // The entries that the read must see may still be in the queue.
            (OpenCall::Get(key, reply), Ok(())) => self.work.jobs.push(Job::Read(key, reply)),
        }
    }
}

/// An immediate wake-up only yields: queued inputs join its batch, and it skips tokio's timer,
/// which would round it up to a millisecond.
async fn sleep(duration: Duration) {
    if duration.is_zero() { yield_now().await } else { tokio::time::sleep(duration).await }
}
