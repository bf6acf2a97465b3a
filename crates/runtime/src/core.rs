//! Process driver: steps a process, and executes its effects behind the durability barrier
//! (`Gate`).

use std::sync::Arc;
use std::time::Instant;

use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::codec::{Bincode, Codec};
use transport::environment::{ClusterVersions, EffectOf, Gate, Management, Seeded};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Token, Warning};

use crate::log::{Frames, Writer};
use crate::loopback::Loopback;
use crate::notice::Notifier;
use crate::sockets::{Rewrite, SharedSockets, wall};
use crate::steps::Monitor;
use crate::{Error, Handler, Notice};

/// The multiple of `unsynced_bytes_max` that may wait behind a rewrite. Raft stops appending below
/// twice the default, so it then rejects writes before the node stops serving reads.
const BACKLOG_FACTOR: u64 = 3;

pub(crate) struct Core<P: Process, H> {
    pub(crate) process: P,
    effects: Effects<P>,
    gate: Gate<P>,
    choices: Seeded,
    /// The warnings raised in the current step; empty between steps.
    warnings: Vec<Warning>,
    /// The cluster versions that are stored in the `identity` file.
    versions: ClusterVersions,
    /// Whether the process has reported a replicated log, whose origin is then stored.
    has_log: bool,
    /// Whether the life cycle lets the process skip its founding handshake.
    has_intact_log: bool,
    rewrite: Option<PendingRewrite>,
    pub(crate) monitor: Monitor,
    pub(crate) outputs: Outputs<H>,
}

/// A rewrite of the log that is not durable yet.
#[derive(Clone, Copy)]
struct PendingRewrite {
    last: Token,
    records: usize,
    bytes: u64,
}

/// The destinations of effects.
pub(crate) struct Outputs<H> {
    pub(crate) sockets: Arc<SharedSockets>,
    pub(crate) loopback: Loopback,
    pub(crate) writer: Writer,
    pub(crate) handler: H,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) record_bytes_max: usize,
    pub(crate) unsynced_bytes_max: u64,
    /// The records persisted in the current round of the event loop.
    pub(crate) frames: Frames,
    /// The outcome of the membership change that the runtime has requested.
    pub(crate) change_outcome: Option<Result<NodeId, String>>,
}

impl<P, H> Core<P, H>
where
    P: Process,
    P::Message: Serialize,
    P::Record: Serialize + DeserializeOwned,
    H: Handler<P::Event>,
{
    pub(crate) fn new(
        process: P,
        newest: Token,
        seed: u64,
        monitor: Monitor,
        outputs: Outputs<H>,
    ) -> Self {
        Self {
            process,
            effects: Effects::resume(newest),
            gate: Gate::resume(newest),
            choices: Seeded::new(seed),
            warnings: Vec::new(),
            versions: ClusterVersions::default(),
            has_log: false,
            has_intact_log: false,
            rewrite: None,
            monitor,
            outputs,
        }
    }

    #[inline]
    fn call(&mut self, call: impl FnOnce(&mut P, &mut Context<'_, P>)) {
        let cx =
            Context::new(self.monitor.steps.now(), wall(), &mut self.choices, &mut self.effects)
                .with_node(self.outputs.loopback.node)
                .with_intact_log(self.has_intact_log);
        call(
            &mut self.process,
            &mut cx.with_warnings(&mut self.warnings).with_monitor(&self.monitor),
        );
        if !self.warnings.is_empty() {
            let notices = self.warnings.drain(..).map(Notice::Warning);
            notices.for_each(|notice| self.outputs.notifier.notify(notice));
        }
    }

    /// Delivers the final events after the log is closed: those that were waiting for an fsync, and
    /// those that complete pending requests.
    pub(crate) fn shut_down(&mut self, queued: Vec<P::Request>) {
        self.call(|process, cx| process.shut_down(queued, cx));

        let durable = self.outputs.writer.progress().durable().max(self.gate.durable_to());
        for effect in self.gate.durable(durable).chain(self.effects.drain()) {
            if let Effect::Emit { event, after } = effect
                && after <= durable
                && Management::<P>::change_outcome(&event).is_none()
            {
                self.outputs.handler.event(event);
            }
        }
        self.outputs.handler.flush();
    }

    pub(crate) fn step(&mut self, input: Input<P>) -> Result<(), Error> {
        if !self.has_log && Management::cluster_identity(&self.process).is_some() {
            self.has_intact_log = self.outputs.sockets.lock().vouches_for_log();
        }
        self.call(|process, cx| process.step(input, cx));

        if !self.has_log
            && let Some(view) = Management::cluster_identity(&self.process)
            && view.has_log
        {
            self.outputs.sockets.lock().begin_log(view)?;
            self.has_log = true;
        }

        let versions = Management::cluster_versions(&self.process);
        if versions != self.versions {
            // Persist the version before any peer can learn that this node has reported it.
            self.outputs.sockets.lock().raise(versions)?;
            self.versions = versions;
        }

        if self.effects.has_marks() {
            self.outputs.sockets.update_keepalives(&mut self.effects);
        }
        for effect in self.effects.drain() {
            if let Some(effect) = self.gate.pass(effect)? {
                self.outputs.execute::<P>(effect)?;
            }
        }
        Ok(())
    }

    /// Lets the process persist its whole state again, if a segment was lost. Later records follow
    /// that state in the log, so none is acknowledged before a restart would succeed.
    pub(crate) fn rewrite_log_if_due(&mut self) -> Result<(), Error> {
        if self.outputs.sockets.lock().rewrite != Rewrite::Due {
            return Ok(());
        }

        // A part of a rewrite must not reach the log, so it gets its mark before any flush.
        let offset = self.outputs.frames.len();
        let earlier_records = self.gate.unwritten();
        self.monitor.requests_rewrite.set(true);
        self.step(Input::Wake)?;
        if self.monitor.requests_rewrite.take() {
            return Err(Error::Deleted);
        }

        self.outputs.frames.mark_rewrite(offset);
        let last = self.effects.last_token();
        self.outputs.sockets.lock().rewrite = Rewrite::Writing(last);
        self.rewrite = Some(PendingRewrite {
            last,
            records: self.gate.unwritten() - earlier_records,
            bytes: (self.outputs.frames.len() - offset) as u64,
        });
        Ok(())
    }

    /// Releases the effects whose records have become durable.
    pub(crate) fn release_durable(&mut self) -> Result<(), Error> {
        let progress = self.outputs.writer.progress();
        if progress.has_failed()
            && let Some(failure) = progress.failure()
        {
            return Err(failure);
        }

        let token = self.outputs.writer.progress().durable();
        if token <= self.gate.durable_to() {
            return Ok(());
        }

        self.rewrite.take_if(|rewrite| rewrite.last <= token);
        self.outputs.sockets.lock().durable(token);
        for effect in self.gate.durable(token) {
            self.outputs.execute::<P>(effect)?;
        }
        self.step(Input::Durable(token))
    }

    /// Whether the write-ahead log has progressed or failed.
    pub(crate) fn has_log_progress(&self) -> bool {
        let progress = self.outputs.writer.progress();
        progress.durable() > self.gate.durable_to() || progress.has_failed()
    }

    /// Whether the node can accept another message or request.
    pub(crate) fn has_room(&self) -> bool {
        let Outputs { writer, frames, unsynced_bytes_max, .. } = &self.outputs;
        let unsynced = writer.waiting_bytes() + frames.len() as u64;
        let Some(rewrite) = self.rewrite else {
            return self.gate.has_room() && unsynced < *unsynced_bytes_max;
        };

        // A rewrite has any size, and may wait for space indefinitely. The state is then only in
        // memory, so reads and backups must continue: only the other records count.
        let other_records = self.gate.unwritten() - rewrite.records;
        let other_bytes = unsynced.saturating_sub(rewrite.bytes);
        other_records.max(self.gate.waiting()) < Gate::<P>::WAITING_MAX
            && other_bytes < unsynced_bytes_max.saturating_mul(BACKLOG_FACTOR)
    }

    /// The time from `now` until the deadline of the process, or zero if it has passed.
    pub(crate) fn time_to_deadline(&self, now: Instant) -> Option<std::time::Duration> {
        let deadline = self.process.deadline()?;
        Some(deadline.since(self.monitor.steps.time(now)))
    }
}

impl<H> Outputs<H> {
    fn execute<P>(&mut self, effect: EffectOf<P>) -> Result<(), Error>
    where
        P: Process,
        P::Message: Serialize,
        P::Record: Serialize + DeserializeOwned,
        H: Handler<P::Event>,
    {
        match effect {
            Effect::Send { to, message, .. } => {
                // A message that cannot be sent is counted, and treated as lost in the network.
                let sent = if to == self.loopback.node {
                    self.loopback.push(&message)
                } else {
                    self.sockets.lock().send(to, &message, P::is_bulk(&message))
                };
                if let Err(error) = sent {
                    let reason = error.to_string();
                    self.notifier.notify(Notice::UnencodableMessage { peer: to, reason });
                }
                Ok(())
            }
            Effect::Emit { event, .. } => {
                match Management::<P>::change_outcome(&event) {
                    None => self.handler.event(event),
                    outcome => self.change_outcome = outcome,
                }
                Ok(())
            }
            Effect::Persist { token, record } => self.persist::<P>(token, None, &record),
            Effect::Checkpoint { token, record, keep_from } => {
                self.persist::<P>(token, Some(keep_from), &record)
            }
        }
    }

    fn persist<P: Process<Record: Serialize + DeserializeOwned>>(
        &mut self,
        token: Token,
        keep_from: Option<Token>,
        record: &P::Record,
    ) -> Result<(), Error> {
        let bytes_max = self.record_bytes_max;
        let encode = |out: &mut Vec<u8>| {
            let start = out.len();
            Bincode.encode(record, out, bytes_max).map_err(|error| error.to_string())?;

            // In the log, an undecodable record would make every restart fail.
            if !P::VERIFIES_RECORDS
                && let Err(error) = Bincode.decode::<P::Record>(&out[start..])
            {
                return Err(format!("a restart could not decode it: {error}"));
            }
            Ok(())
        };
        self.frames.push(token, keep_from, encode).map_err(|reason| Error::Record { reason })
    }
}
