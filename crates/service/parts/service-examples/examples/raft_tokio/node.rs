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
use std::mem;
use std::pin::pin;
use std::time::Duration;

use raft_core::transport::driver::{Busy, Driver, SystemClock};
use raft_core::transport::{Effect, FinalEvent, Limits, RequestId, Stored, Token};
use raft_core::{Config, Event, Outcome, Raft, Refusal, Request};
use redb::Database;
use tokio::net::TcpListener;
use tokio::task::{JoinSet, yield_now};

use crate::directory::Identity;
use crate::inbound::{Responder, Server};
use crate::log::{self, Write};
use crate::machine::{self, Command, FIRST_NODE};
use crate::peers::Peers;
use crate::protocol::{self, CallError, MESSAGE_BYTES_MAX, Value, check_key};
use crate::storage::{Job, Report, Storage, Work};
use crate::{Failure, membership};

/// A batch is full at this many records and jobs. The effects of one iteration may exceed it.
const WORK_MAX: usize = 4_096;

pub(crate) struct Node {
    identity: Identity,
    driver: Driver<Raft<Command>>,
    clock: SystemClock,
    peers: Peers,
    /// `None` while the storage is busy.
    storage: Option<Storage>,
    work: Work,
    /// At most one for each client connection.
    open_calls: HashMap<RequestId, (protocol::Request, Responder)>,
    last_id: RequestId,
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
        identity: Identity,
        config: Config,
        database: Database,
        snapshot_entries: u64,
    ) -> Result<Self, Failure> {
        let records = log::load(&database)?;
        let mut peers = Peers::new(identity);
        records.iter().for_each(|stored| peers.learn_from(&stored.record));

        // Without this, Raft would deliver entries that the state already includes.
        let config = config.last_applied(machine::applied(&database)?);
        let seed = getrandom::u64().expect("the operating system has a random source");
        let mut driver = Driver::recover(identity.id, &config, records, seed)?;
        driver.fit(Limits::new(MESSAGE_BYTES_MAX as usize))?;

        Ok(Self {
            identity,
            storage: Some(Storage::new(database, driver.process(), snapshot_entries)),
            driver,
            clock: SystemClock::new(),
            peers,
            work: Work::default(),
            open_calls: HashMap::new(),
            // Snapshot requests have the ID 0.
            last_id: RequestId(0),
        })
    }

    /// Runs until `stop` completes, the storage fails, or a task panics.
    pub(crate) async fn run(
        mut self,
        listener: TcpListener,
        stop: impl Future<Output = ()>,
        mut trace: impl FnMut(Trace<'_>),
    ) -> Result<(), Failure> {
        let mut stop = pin!(stop);
        let mut server = Server::start(self.identity, listener);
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
                Some((peer, message)) = server.messages.recv(), if has_room => {
                    // A new node must respond to its leader before it has that one's address in its log.
                    self.peers.learn(peer.id, peer.address);
                    self.driver.receive(peer.id, message, self.clock.now());
                }
                Some((call, responder)) = server.calls.recv(), if has_room => {
                    self.on_call(call, responder);
                }
                // tokio ends only the task that panics. The node would seem healthy without a peer.
                Some(link) = self.peers.tasks.join_next() => link?,
                Some(listener) = server.tasks.join_next() => listener??,
                () = &mut stop => break,
                () = sleep(wait), if has_room => self.driver.wake(self.clock.now()),
            }
        }

        // Wait for the last batch, so that the caller can reopen the database.
        worker.join_all().await.into_iter().try_for_each(|result| result.map(drop))
    }

    fn on_call(&mut self, call: protocol::Request, responder: Responder) {
        match self.translate(&call) {
            Ok(request) => {
                self.open_calls.insert(request.id(), (call, responder));
                self.request(request);
            }
            Err(error) => _ = responder.send(Err(error)),
        }
    }

    fn translate(&mut self, call: &protocol::Request) -> Result<Request<Command>, CallError> {
        let id = self.next_id();
        let command = match *call {
            protocol::Request::Get(_) | protocol::Request::Members => {
                return Ok(Request::Read { id });
            }
            protocol::Request::Change(change) => {
                let now = self.clock.now().monotonic;
                let members = membership::plan(change, self.driver.process(), &self.peers, now)?;
                return Ok(Request::Change { id, members: members.into() });
            }
            protocol::Request::Add(ref add) => {
                check_key(&add.key).map(|()| Command::Add(add.clone()))?
            }
            protocol::Request::OpenSession => Command::OpenSession,
            protocol::Request::NewNodeId => Command::NewNodeId,
            protocol::Request::SetAddress(node, address) => Command::SetAddress(node, address),
        };
        Ok(Request::Propose { id, command })
    }

    const fn next_id(&mut self) -> RequestId {
        self.last_id.0 += 1;
        self.last_id
    }

    fn request(&mut self, request: Request<Command>) {
        if let Err(Busy(request)) = self.driver.request(request, self.clock.now()) {
            let leader = self.driver.process().leader();
            self.on_event(Event::Refused { request, leader, refusal: Refusal::Overloaded });
        }
    }

    fn execute_effects(&mut self) -> Result<(), Failure> {
        while let Some(effect) = self.driver.next_effect()? {
            match effect {
                Effect::Send { to, message, .. } => self.peers.send(to, message),
                Effect::Persist { token, record } => {
                    self.peers.learn_from(&record);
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
            report!("{}: {warning}", self.identity.id);
        }
        Ok(())
    }

    fn on_event(&mut self, event: Event<Command>) {
        // No other node can store the first node's address. This entry precedes that of any joining node.
        if matches!(event, Event::Leader { leader: Some(FIRST_NODE), .. })
            && self.identity.id == FIRST_NODE
        {
            let id = self.next_id();
            let command = Command::SetAddress(FIRST_NODE, self.identity.address);
            self.request(Request::Propose { id, command });
        }

        match event.ends().and_then(|id| self.open_calls.remove(&id)) {
            Some((call, responder)) => self.complete(call, responder, event),
            None => self.work.jobs.push(Job::Event(event)),
        }
    }

    fn complete(&mut self, call: protocol::Request, responder: Responder, event: Event<Command>) {
        let raft = self.driver.process();
        let leader = raft.leader().and_then(|id| self.peers.address(id));
        let reject = |refusal: Refusal| {
            let reason = match raft.leader() {
                Some(_) => refusal.to_string(),
                None => format!(
                    "{} has no leader: it reaches no majority, or is not a member",
                    self.identity.id
                ),
            };
            Err(CallError::Rejected { reason, leader })
        };

        // The entries that a response depends on may still be in the queue, so it follows them there.
        let response = match (event, call) {
            (Event::Readable { .. }, protocol::Request::Get(key)) => {
                return self.work.jobs.push(Job::Read(key, responder));
            }
            (Event::Readable { .. }, _) => Ok(Value::Members(membership::list(raft, &self.peers))),
            (Event::Proposed { outcome, .. }, call) => match (outcome, call) {
                (Outcome::Committed { .. }, protocol::Request::Change(_)) => Ok(Value::Done),
                (Outcome::Committed { index, .. }, _) => {
                    return self.work.jobs.push(Job::Respond(index, responder));
                }
                (Outcome::Lost { .. }, _) => reject(Refusal::LostLeadership),
                (Outcome::Unknown { .. }, _) => Err(CallError::Unknown),
            },
            (Event::Refused { refusal, .. }, _) => reject(refusal),
            _ => Err(CallError::Unknown),
        };
        _ = responder.send(response);
    }
}

/// An immediate wake-up only yields: queued inputs join its batch, and it skips tokio's timer,
/// which would round it up to a millisecond.
async fn sleep(duration: Duration) {
    if duration.is_zero() { yield_now().await } else { tokio::time::sleep(duration).await }
}
