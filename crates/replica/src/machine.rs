//! The contract of a state machine.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use raft_core::{Index, Members, Raft};
use transport::{NodeId, Time};

use crate::Rule;

/// A deterministic service: its state follows from the commands of the log alone.
///
/// Every node applies every command, perhaps years later. So [`apply`](Self::apply) uses no clock, no random number, no
/// order of a hash map and no limit of one machine. Time reaches the state only inside commands: [`plan`](Self::plan) puts
/// it there.
///
/// The first eight items are enough for most services. The others have defaults:
///
/// | for | implement |
/// |---|---|
/// | leases, expiry | `due` and `alarm`: a command at a given time, without a client; `time`: leases by steady clocks |
/// | times of the day | `clock`: the state knows by how much the wall clock differs |
/// | watchers, blocking calls | [`Plan::Wait`], or `None` from `apply` |
/// | a state of more than some 100,000 commands | `part` and `thaw`: a snapshot that is read in parts |
/// | reads of [`Routed`](crate::Routed) that survive a leader change | `is_read`: a read is repeated if its leader is lost |
/// | a database of its own | `applied` and `reached`: no command comes twice |
/// | commands that a later build adds or corrects | `RULES`, `rules`, `rule` and `said`: see [`Rule`] |
///
/// ```
/// use raft_core::{Index, Raft};
/// use replica::{Machine, Plan};
/// use transport::Time;
///
/// /// Counts what it is given, and answers with the sum.
/// #[derive(Clone, Debug, Default)]
/// struct Sum(u64);
///
/// impl Machine for Sum {
///     type Request = u64;
///     type Command = u64;
///     type Reply = u64;
///
///     fn plan(&self, number: &u64, _: Time, _: &Raft<u64>) -> Plan<Self> {
///         if *number == 0 { Plan::Read } else { Plan::Write(*number) }
///     }
///     fn apply(&mut self, _: Index, number: &u64) -> Option<u64> {
///         self.0 += number;
///         Some(self.0)
///     }
///     fn read(&self, _: &u64) -> u64 {
///         self.0
///     }
///     fn snapshot(&self) -> Vec<u64> {
///         vec![self.0]
///     }
///     fn clear(&mut self) {
///         self.0 = 0;
///     }
/// }
/// # let mut sum = Sum::default();
/// # assert_eq!(sum.apply(Index(1), &7), Some(7));
/// ```
pub trait Machine: Sized {
    /// The newest rules of the log that this build knows: see [`Rule`].
    const RULES: u32 = 0;

    /// What a client asks.
    type Request: Clone;
    /// An entry of the log.
    type Command: raft_core::Command + Clone;
    /// The answer to a client.
    type Reply;

    /// What the request takes. The leader asks this before anything enters the log, and may ask it again for the same
    /// request. With follower reads, a follower asks first, and forwards everything but a [`Plan::Read`]. `now` is the leader's wall clock, and that of the next leader may be behind it; or it is the time of the log,
    /// if the machine has [`time`](Self::time).
    fn plan(&self, request: &Self::Request, now: Time, raft: &Raft<Self::Command>) -> Plan<Self>;

    /// Applies the command at `index`. `None`: it changed nothing, and its request waits as after [`Plan::Wait`].
    fn apply(&mut self, index: Index, command: &Self::Command) -> Option<Self::Reply>;

    /// Answers a request for which `plan` said [`Plan::Read`]. Every command is applied that was answered before the
    /// request came.
    fn read(&self, request: &Self::Request) -> Self::Reply;

    /// Commands that rebuild the present state in an empty machine. They replace the log up to here. Their order may differ
    /// between nodes. If one is too large or does not decode, the node keeps its log and warns (`snapshot-rejected`).
    fn snapshot(&self) -> Vec<Self::Command>;

    /// Forgets the whole state, before a snapshot is loaded.
    fn clear(&mut self);

    /// Whether the request never changes the state, whatever it is. [`Routed`](crate::Routed) gives such a request to the
    /// next leader if one is lost; any other then ends as unknown.
    fn is_read(_request: &Self::Request) -> bool {
        false
    }

    /// As [`apply`](Self::apply), on a node where nobody waits for the reply.
    fn replay(&mut self, index: Index, command: &Self::Command) {
        self.apply(index, command);
    }

    /// Loads a command of the snapshot that was taken after the entry `index`.
    fn load(&mut self, index: Index, command: &Self::Command) {
        self.replay(index, command);
    }

    /// The snapshot is loaded, and the state is that after the entry `index`.
    fn loaded(&mut self, index: Index) {
        self.reached(index);
    }

    /// The log is applied up to `index`. It is called after each batch, which may be a single command. A machine with a
    /// database of its own commits here, together with this index; the commit need not wait for the disk.
    fn reached(&mut self, _index: Index) {}

    /// The last entry that the state contains, for a machine that counts them itself. After a restart it may have more
    /// than the log has handed over; it gets no command twice.
    fn applied(&self) -> Option<Index> {
        None
    }

    /// The time of the last command, for a machine whose commands carry the `now` of [`plan`](Self::plan) and
    /// [`alarm`](Self::alarm). Both mean the time of the log then, which every node counts on from its last command by its
    /// steady clock. So an offset or a leap of a wall clock, or a wrong clock of a former leader, neither ends a lease nor
    /// keeps it. It is a part of the state, and of its snapshots.
    ///
    /// Return `Some` from the empty state on, or from the start of a cluster version on, and put `now` into every command.
    ///
    /// A lease never expires early, as long as monotonic clocks run at the right rate. It expires late by at most:
    ///
    /// - the time without a leader, and
    /// - for each new leader, the delay with which it applied the last command: a heartbeat interval for a follower that kept
    ///   up, and the age of that command for a node that has restarted or caught up since.
    ///
    /// To bound that age, let [`due`](Self::due) ask for a command every few seconds while leases run.
    fn time(&self) -> Option<Time> {
        None
    }

    /// The command that corrects by how much the wall clock differs from the time of the log, if the state is wrong about
    /// that. The leader asks often, also with other values of `wall` than its own, so the answer must follow from the state and
    /// the arguments alone. Requests wait until the command is applied, unless the error is
    /// [tolerable](Self::tolerates_clock).
    ///
    /// The command is proposed only for a `wall` that is within 2 s of the clocks of a majority. A leader whose own clock is not
    /// hands over. If no majority agrees on any time, the leader warns and serves requests without the correction.
    fn clock(&self, _now: Time, _wall: Time) -> Option<Self::Command> {
        None
    }

    /// Whether the error that [`clock`](Self::clock) would correct is so small that requests need not wait for the correction. The
    /// time of the log lags by a message delay after every leader change, and a correction takes two round trips.
    fn tolerates_clock(&self, _now: Time, _wall: Time) -> bool {
        false
    }

    /// When a command is due without a request, by the clock of [`plan`](Self::plan).
    fn due(&self) -> Option<Time> {
        None
    }

    /// The command for which [`due`](Self::due) gave a time that has come.
    fn alarm(&self, _now: Time) -> Option<Self::Command> {
        None
    }

    /// The reply to a request of another node, as it travels there. A machine can replace a reply that is longer than a message.
    /// Otherwise the other node repeats such a read on its own state, and such a write ends there as unknown.
    fn pass_on(&self, _request: &Self::Request, reply: Self::Reply) -> Self::Reply {
        reply
    }

    /// The reply to a change of the members, or a transfer, that Raft refused. `None`: the request ends as refused, with
    /// the reason.
    fn refused(
        &self,
        _request: &Self::Request,
        _refusal: raft_core::Refusal,
    ) -> Option<Self::Reply> {
        None
    }

    /// The next commands of a snapshot, and whether they are the last. All parts describe the state at the first,
    /// while the machine goes on. `None`: [`snapshot`](Self::snapshot) has all of them.
    fn part(&mut self, _is_first: bool) -> Option<(Vec<Self::Command>, bool)> {
        None
    }

    /// Learns the [step limit](transport::Context::step_limit) of this node, once at the start. A timer of [`plan`](Self::plan)
    /// that waits for a command allows for twice the limit. It differs between nodes, so it must not influence the state.
    fn set_step_limit(&mut self, _limit: Duration) {}

    /// The snapshot that was begun is not needed.
    fn thaw(&mut self) {}

    /// The same, for tests in which some nodes behave like an earlier build.
    fn known_rules(&self) -> u32 {
        Self::RULES
    }

    /// The rules that have begun. They are a part of the state, and of its snapshots.
    fn rules(&self) -> u32 {
        0
    }

    /// The request whose command says this in the log.
    fn rule(_rule: Rule) -> Option<Self::Request> {
        None
    }

    /// What a command of [`rule`](Self::rule) says.
    fn said(_command: &Self::Command) -> Option<Rule> {
        None
    }

    /// How many keys the state has: the log grows by as many entries before the next snapshot. `None`: by as many as the
    /// last snapshot had commands.
    fn keys_len(&self) -> Option<usize> {
        None
    }
}

/// What a request takes.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Plan<M: Machine> {
    /// A look at the state, when it is fresh enough.
    Read,
    /// This command in the log.
    Write(M::Command),
    /// Another state: the leader asks again when a command has been applied.
    Wait,
    /// These members, and then this reply.
    Change(Box<Members>, M::Reply),
    /// Another leader, or the voter with the longest log; and then this reply.
    Transfer(Option<NodeId>, M::Reply),
    /// Nothing: the reply does not depend on the state.
    Answer(M::Reply),
}
