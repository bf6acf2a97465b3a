//! The [founding handshake](crate::founding) of a node with groups, which it runs once for all.
//!
//! | stage of the node | groups | requests |
//! |---|---|---|
//! | `Empty`, `Ready`, `Agreed` | do not run | wait, up to a limit and a timeout |
//! | `Lost` | do not run | are rejected |
//! | `Founded` | run; the node vouches for their logs, so they skip their own handshakes | are served |
//! | joining | run; the node vouches only for those that its `inventory` shows to be new | are served |
//!
//! # Invariants
//!
//! - The membership is in the log before any record of a group. So a node that has joined never
//!   passes for an initial node, and an edited list is detected even for a group without records.
//! - Only a log of an earlier release has records of groups and no membership. It counts as founded.

use alloc::collections::VecDeque;
use core::mem;
use core::time::Duration;

use super::log::{Kind, Slot};
use super::{Event, GroupId, Groups, Message, Record, Refusal, Request};
use crate::founding::{self, Founding, Membership, Stage, Trigger};
use crate::{Context, Input, NodeId, Recover, Time, Token, Warning};

/// The time between two requests of the handshake.
pub(super) const INTERVAL_NS: u64 = 50_000_000;
/// The number of requests that may wait for the handshake.
const WAITING_MAX: usize = 4_096;
/// How long a request waits for the handshake.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The state of the handshake. `R` is the request type of the node.
pub(super) struct Handshake<R> {
    id: NodeId,
    pub(super) founding: Founding,
    membership: Membership,
    /// The stage in the latest record.
    stored: Option<Stage>,
    /// The latest record of the handshake, for which the messages of all groups wait.
    pub(super) token: Token,
    /// Whether the groups run.
    pub(super) is_serving: bool,
    /// Requests in order of arrival, with their deadlines.
    waiting: VecDeque<(Time, R)>,
}

impl<R> Handshake<R> {
    pub(super) fn new(
        id: NodeId,
        membership: Membership,
        stored: Option<Stage>,
        has_records: bool,
    ) -> Self {
        let is_founded = has_records || membership == Membership::JOINING;
        let stage = if is_founded { Stage::Founded } else { stored.unwrap_or(Stage::Empty) };
        Self {
            id,
            founding: Founding::new(id, stage, INTERVAL_NS),
            membership,
            stored,
            token: Token::NONE,
            is_serving: false,
            waiting: VecDeque::new(),
        }
    }

    /// Whether `input` concerns only the groups.
    pub(super) const fn ignores<P: Recover<Record: Clone>>(
        &self,
        input: &Input<Groups<P>>,
    ) -> bool {
        self.is_serving && !matches!(input, Input::Message { message: Message::Founding(_), .. })
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let request_due = self.waiting.front().map(|&(due, _)| due);
        self.founding.deadline().into_iter().chain(request_due).min()
    }

    /// The record of `stage`, unless a later one has replaced it.
    pub(super) fn record(&self, stage: Stage) -> Option<founding::Record> {
        let record = || founding::Record { stage, membership: self.membership.clone() };
        (self.stored == Some(stage)).then(record)
    }

    pub(super) fn take_waiting(&mut self) -> impl Iterator<Item = R> + use<R> {
        mem::take(&mut self.waiting).into_iter().map(|(_, request)| request)
    }
}

impl<P: Recover<Record: Clone>> Groups<P> {
    /// Passes an input to the handshake, and returns it if the groups must handle it too.
    #[cold]
    pub(super) fn admit(
        &mut self,
        input: Input<Self>,
        cx: &mut Context<'_, Self>,
    ) -> Option<Input<Self>> {
        let trigger = match input {
            Input::Message { from, message: Message::Founding(message) } => {
                Trigger::Handshake(from, message)
            }
            // The groups of a joining node send messages whether or not the cluster is founded.
            Input::Message { from, .. } if self.handshake.membership.ids().contains(&from) => {
                Trigger::Protocol(from)
            }
            _ => Trigger::Local,
        };
        self.advance_handshake(trigger, cx);

        if self.handshake.founding.is_founded() {
            self.begin_serving(cx);
            return Some(input);
        }

        let kept = match input {
            Input::Request(request) => {
                self.handshake.waiting.push_back((cx.now() + WAIT_MAX, request));
                None
            }
            Input::Durable(_) => Some(input),
            _ => None,
        };
        self.reject_waiting(cx);
        kept
    }

    fn advance_handshake(&mut self, trigger: Trigger, cx: &mut Context<'_, Self>) {
        let Handshake { id, founding, membership, stored, token, .. } = &mut self.handshake;
        cx.name_node(*id);

        let was_lost = founding.stage() == Stage::Lost;
        let save = |record: founding::Record, cx: &mut Context<'_, Self>| {
            *stored = Some(record.stage);
            let kind = Kind::Founding(record.stage);
            *token = cx.persist(Record::Founding(record));
            self.slots.wrote(Slot { at: *token, group: GroupId::default(), kind, bytes: 0 });
        };
        founding.advance(membership, trigger, Message::Founding, save, cx);

        if !was_lost && founding.stage() == Stage::Lost {
            cx.warn(Warning::new("empty-log", Refusal::DiskLost));
            cx.emit_early(Event::DiskLost);
        }
    }

    /// Starts the groups, and serves the requests that have waited.
    fn begin_serving(&mut self, cx: &mut Context<'_, Self>) {
        if mem::replace(&mut self.handshake.is_serving, true) {
            return;
        }

        // The handshake has saved nothing if the node has skipped it.
        let stage = Stage::Founded;
        if self.handshake.stored.replace(stage) != Some(stage) {
            let membership = self.handshake.membership.clone();
            let at = cx.persist(Record::Founding(founding::Record { stage, membership }));
            let kind = Kind::Founding(stage);
            self.slots.wrote(Slot { at, group: GroupId::default(), kind, bytes: 0 });
        }

        self.resume_batch(cx);
        for request in self.handshake.take_waiting() {
            self.on_request(request, cx);
        }
    }

    /// Rejects the requests that cannot wait any longer, oldest first.
    fn reject_waiting(&mut self, cx: &mut Context<'_, Self>) {
        let is_lost = self.handshake.founding.stage() == Stage::Lost;
        let waiting = &mut self.handshake.waiting;
        while let Some(&(due, _)) = waiting.front()
            && (is_lost || due <= cx.now() || waiting.len() > WAITING_MAX)
            && let Some((_, request)) = waiting.pop_front()
        {
            let refusal = if is_lost { Refusal::DiskLost } else { Refusal::Founding };
            cx.emit_early(request.reject(refusal));
        }
    }
}

impl<Q, C> Request<Q, C> {
    /// The event for a request that no group has seen.
    pub(super) fn reject<E>(self, refusal: Refusal) -> Event<E, Q> {
        match self {
            Self::Ask { group, request } => Event::Absent { group, request },
            Self::Open { group, .. } | Self::Close { group } => Event::Refused { group, refusal },
        }
    }
}
