//! A Raft node whose commands only declare their size, with a database for external snapshots.

use std::collections::BTreeMap;
use std::{iter, mem};

use raft_core::compaction::{SnapshotReport, SnapshotTask, ViewId};
use raft_core::{Command, Config, Event, Message, Raft, Record, RecoverError, Request};
use transport::{Context, Effects, Input, Process, Recover, Stored, Time};

/// A command of this many bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Row(pub(super) usize);

impl Command for Row {
    fn weight_bytes(&self) -> usize {
        self.0
    }
}

pub(super) fn message_bytes(message: &Message<Row>) -> usize {
    const HEADER_BYTES: usize = 100;
    match message {
        Message::Append { entries, .. }
        | Message::InstallSnapshot { commands: entries, .. }
        | Message::CatchUpReply { entries, .. }
        | Message::CatchUpChunk { commands: entries, .. } => HEADER_BYTES + entries.weight_bytes(),
        _ => HEADER_BYTES,
    }
}

pub(super) struct Node {
    pub(super) raft: Raft<Row>,
    /// The contents of every snapshot.
    rows: Vec<Row>,
    /// The number of rows that each view has returned.
    views: BTreeMap<ViewId, usize>,
    /// The tasks for the next wake-up, as if another thread ran them.
    tasks: Vec<SnapshotTask<Row>>,
}

impl Node {
    fn execute(&mut self, task: SnapshotTask<Row>) -> Option<SnapshotReport<Row>> {
        match task {
            SnapshotTask::Read { view, .. } => {
                let read = self.views.entry(view).or_default();
                let commands = vec![self.rows[*read]];
                *read += 1;
                let is_last = *read == self.rows.len();
                let position = self.raft.snapshot()?.position();
                Some(SnapshotReport::Read { view, position, commands, is_last })
            }
            SnapshotTask::Store { .. } => Some(SnapshotReport::Stored),
            SnapshotTask::Install { .. } => Some(SnapshotReport::Installed),
            SnapshotTask::Close { .. } | SnapshotTask::Discard => None,
        }
    }
}

impl Process for Node {
    type Message = Message<Row>;
    type Request = Request<Row>;
    type Event = Event<Row>;
    type Record = Record<Row>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let due = if matches!(input, Input::Wake) { mem::take(&mut self.tasks) } else { vec![] };
        let input = match input {
            Input::Start => Input::Start,
            Input::Wake => Input::Wake,
            Input::Durable(token) => Input::Durable(token),
            Input::Request(request) => Input::Request(request),
            Input::Message { from, message } => Input::Message { from, message },
        };

        let mut effects = Effects::new();
        cx.nested(&mut effects, |cx| {
            self.raft.step(input, cx);
            for task in due {
                if let Some(report) = self.execute(task) {
                    self.raft.report_snapshot(report, cx);
                }
            }
        });
        effects.drain().for_each(|effect| cx.forward(effect));
        self.tasks.extend(iter::from_fn(|| self.raft.next_snapshot_task(cx.now())));
    }

    fn deadline(&self) -> Option<Time> {
        if self.tasks.is_empty() { self.raft.deadline() } else { Some(Time::ZERO) }
    }
}

impl Recover for Node {
    type Config = (Config, Vec<Row>);
    type Error = RecoverError;

    fn recover(
        (config, rows): &Self::Config,
        records: Vec<Stored<Record<Row>>>,
    ) -> Result<Self, RecoverError> {
        let raft = Raft::recover(config, records)?;
        Ok(Self { raft, rows: rows.clone(), views: BTreeMap::new(), tasks: Vec::new() })
    }
}
