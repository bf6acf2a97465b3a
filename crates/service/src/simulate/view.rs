//! Views of a replica: its state in a form that can be compared between nodes and builds.

use std::any::Any;
use std::fmt::{self, Debug};
use std::path::Path;
use std::time::Duration;

use raft_core::Index;
use replica::Machine as _;
use serde::{Deserialize, Serialize};

use super::Simulated;
use super::timers::Timers;
use crate::application::Build;
use crate::codec::{self, COMMAND_DEPTH_MAX, STATE_DEPTH_MAX};
use crate::entry::Outcome;
use crate::error::Halt;
use crate::machine::{Location, StateMachine};
use crate::server::Operation;
use crate::{Context, Failure, Replicated, Service};

/// A service that also counts its commands, and returns the count with each reply. Its time can
/// jump.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(super) struct Counted<S> {
    pub(super) count: u64,
    pub(super) timers: Timers,
    pub(super) state: S,
}

impl<S: Service> Service for Counted<S> {
    const VERSION: u32 = S::VERSION;
    type Command = S::Command;
    type Reply = (u64, S::Reply);

    fn apply(&mut self, command: S::Command, context: Context) -> Self::Reply {
        self.count += 1;
        let reply = self.state.apply(command, self.timers.shift(context));
        self.timers.after_command(self.count, context, self.state.next_timer());
        (self.count, reply)
    }

    fn next_timer(&self) -> Option<Duration> {
        self.timers.log_time(self.state.next_timer())
    }

    fn on_timer(&mut self, context: Context) {
        self.state.on_timer(self.timers.shift(context));
        self.timers.after_timer(context, self.state.next_timer());
    }

    fn digest(&self) -> Option<u64> {
        self.state.digest()
    }
}

/// A build under test, whose states are compared as values of `S`. Its functions return `None` for
/// the state of another build. It is public only for the hidden method of [`Simulated`].
#[derive(Debug)]
pub struct Candidate<S> {
    pub(super) build: Build,
    pub(super) count: fn(&dyn Any) -> Option<u64>,
    pub(super) timers: fn(&dyn Any) -> Option<Timers>,
    /// Re-encodes a command as a write of this build. Returns `None` if the build has no such
    /// command.
    pub(super) rewrite: Rewrite,
    pub(super) state: fn(&dyn Any) -> Option<Converted<S>>,
}

type Rewrite = fn(Option<&[u8]>, &[u8]) -> Option<Operation>;
type Converted<S> = Result<Counted<S>, String>;

impl<S: Service + Clone> Candidate<S> {
    pub(super) fn current() -> Self {
        Self {
            build: Build::of::<Counted<S>>(),
            count: count::<S>,
            timers: timers::<S>,
            rewrite: rewrite::<S>,
            state: |state| state.downcast_ref().cloned().map(Ok),
        }
    }

    /// The candidate for an earlier build. Its state is converted by decoding it as `S`.
    pub(super) fn previous<Old: Service>() -> Self {
        Self {
            build: Build::of::<Counted<Old>>(),
            count: count::<Old>,
            timers: timers::<Old>,
            rewrite: rewrite::<Old>,
            state: |state| {
                let bytes = codec::encode(state.downcast_ref::<Counted<Old>>()?);
                Some(
                    bytes.and_then(|bytes| codec::decode(&bytes, STATE_DEPTH_MAX)).map_err(
                        |cause| format!("the new build cannot decode an old state: {cause}"),
                    ),
                )
            },
        }
    }
}

pub(super) fn rewrite<S: Replicated>(key: Option<&[u8]>, command: &[u8]) -> Option<Operation> {
    Operation::write::<S>(key, &codec::decode_lenient(command, COMMAND_DEPTH_MAX).ok()?).ok()
}

fn count<S: Service>(state: &dyn Any) -> Option<u64> {
    state.downcast_ref::<Counted<S>>().map(|counted| counted.count)
}

fn timers<S: Service>(state: &dyn Any) -> Option<Timers> {
    state.downcast_ref::<Counted<S>>().map(|counted| counted.timers)
}

/// The comparable state of a replica. An error in `viewed` means that it cannot be encoded or
/// decoded. `None` equals any other view: the node's database has failed, or the view is not
/// compared.
pub(super) struct View<S: Simulated> {
    /// The last entry that the observed machine has applied.
    index: u64,
    viewed: Option<ViewResult<S>>,
}

type ViewResult<S> = Result<Parts<<S as Simulated>::Contents, <S as Replicated>::Reply>, String>;

#[derive(PartialEq)]
struct Parts<S, R> {
    counted: Counted<S>,
    /// The recent replies, decoded: the encoding of a `HashMap` differs between nodes. An error
    /// is a rejection.
    replies: Vec<Result<R, String>>,
    time: transport::Time,
    version: u32,
    entry_version: u32,
    /// How far `Context::index` is ahead of the log index.
    token_offset: u64,
    retired: Vec<transport::NodeId>,
    /// The idempotency keys, by expiry.
    keys: Vec<(transport::Time, transport::Bytes)>,
}

impl<S: Simulated> View<S> {
    pub(super) const SKIPPED: Self = Self { index: 0, viewed: None };

    pub(super) fn of(machine: &StateMachine, builds: &[&Candidate<S::Contents>]) -> Self {
        let has_failed = matches!(machine.halt(), Some(Halt::Database(_)));
        let viewed = (!has_failed).then(|| Self::parts(machine, builds));
        Self { index: machine.applied_index(), viewed }
    }

    fn parts(machine: &StateMachine, builds: &[&Candidate<S::Contents>]) -> ViewResult<S> {
        let counted = builds.iter().find_map(|build| (build.state)(machine.state()));
        let counted = counted.unwrap_or_else(|| Err("the state of an unknown build".to_owned()));
        let tables = machine.tables();
        let reply = |outcome: &Outcome| match outcome {
            Outcome::Reply(bytes) => codec::decode_lenient(bytes, STATE_DEPTH_MAX)
                .map(|(_, reply): (u64, S::Reply)| Ok(reply))
                .map_err(|cause| format!("a reply cannot be decoded: {cause}")),
            Outcome::Unencodable(cause) => Err(format!("a reply cannot be encoded: {cause}")),
            rejection => Ok(Err(format!("{rejection:?}"))),
        };
        counted.and_then(|counted| {
            Ok(Parts {
                counted,
                replies: tables.outcomes().map(reply).collect::<Result<_, _>>()?,
                time: tables.time(),
                version: tables.version(),
                entry_version: tables.entry_version(),
                token_offset: tables.context(0).index,
                retired: tables.retired().iter().copied().collect(),
                keys: tables.keys().cloned().collect(),
            })
        })
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.viewed.as_ref()?.as_ref().err().map(String::as_str)
    }

    /// The view of a new machine that has loaded a snapshot of this one.
    pub(super) fn restored(
        machine: &StateMachine,
        index: u64,
        builds: &[&Candidate<S::Contents>],
    ) -> Self {
        if machine.halt().is_some() {
            return Self::of(machine, builds);
        }
        let viewed = machine.try_snapshot().and_then(|snapshot| {
            let restored = StateMachine::open(machine.build(), &Location::default(), false);
            let mut restored = restored.map_err(describe)?;
            snapshot.iter().for_each(|part| restored.load(Index(index), part));
            restored.loaded(Index(index));
            Self::parts(&restored, builds)
        });
        Self { index: machine.applied_index(), viewed: Some(viewed) }
    }

    /// Like `restored`, for an on-disk state. The new database is created in `directory`, which
    /// must be empty.
    pub(super) fn transferred(
        machine: &StateMachine,
        directory: &Path,
        builds: &[&Candidate<S::Contents>],
    ) -> Self {
        let restored = StateMachine::open(machine.build(), &Location::new(directory, false), false);
        let restored = restored.and_then(|mut it| machine.copy_to(&mut it).map(|()| it));
        let viewed = restored.map_err(describe).and_then(|it| Self::parts(&it, builds));
        Self { index: machine.applied_index(), viewed: Some(viewed) }
    }
}

fn describe(halt: Halt) -> String {
    Failure::from(halt).to_string()
}

/// A view with an error is unequal to every compared view, so the error is always reported.
impl<S: Simulated> PartialEq for View<S> {
    fn eq(&self, other: &Self) -> bool {
        match self.viewed.as_ref().zip(other.viewed.as_ref()) {
            None => true,
            // One step may apply an entry and then install a later snapshot. The simulator records
            // the resulting view under the earlier entry, so views with different indexes are not
            // compared.
            Some((Ok(one), Ok(two))) => self.index != other.index || one == two,
            Some(_) => false,
        }
    }
}

impl<S: Simulated> Debug for View<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.viewed {
            None => f.write_str("Failed"),
            Some(Ok(Parts {
                counted,
                replies,
                time,
                version,
                entry_version,
                token_offset,
                retired,
                keys,
            })) => f
                .debug_struct("Replica")
                .field("state", &counted.state)
                .field("recent_replies", replies)
                .field("commands", &counted.count)
                .field("timers", &counted.timers)
                .field("time", &format_args!("{time}"))
                .field("version", version)
                .field("entry_version", entry_version)
                .field("token_offset", token_offset)
                .field("retired", retired)
                .field("keys", keys)
                .finish(),
            Some(Err(cause)) => {
                f.debug_struct("Replica").field("cannot_be_decoded", cause).finish()
            }
        }
    }
}
