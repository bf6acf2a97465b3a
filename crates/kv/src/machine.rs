//! The replicated state machine: a key-value map with client sessions.
//!
//! It is a deterministic function of the log: two machines that applied the same commands are
//! equal.
//!
//! # Sessions (Raft §8, dissertation §6.3)
//!
//! A client gives its operations the sequence numbers 1, 2, 3, … and runs one at a time.
//!
//! | sequence number | action |
//! |---|---|
//! | the session's last plus one | executes the operation and caches the reply |
//! | equal to the last | returns the cached reply |
//! | lower | rejects it, because the reply is no longer cached |
//! | higher, with a gap | rejects it, because an earlier operation is missing |
//! | zero | rejects it |
//! | unknown session | rejects it: the session was evicted or never opened |
//!
//! An operation that exceeds a size limit consumes its sequence number, and the rejection is its
//! cached reply. Other rejections consume none.
//!
//! # Snapshots
//!
//! `freeze` fixes the current state. `next_part` returns it in bounded chunks, as commands that
//! rebuild it in an empty machine. Meanwhile the machine continues to apply entries.
//!
//! # Invariants
//!
//! - The applied index only increases: an entry at or below it has no effect.
//! - A new session evicts those beyond `sessions_max`, the least recently used first, by log order.
//!   Every attempt counts as a use, even a rejected one.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use raft_core::{Batch, Command as _, Index};
use transport::Bytes;

use crate::config::Limits;
use crate::frozen::Frozen;
use crate::{Applied, Command, Config, Operation, Rejection, Reply, SessionId};

/// The state machine of the store: a key-value map with client sessions that deduplicate retries.
///
/// ```
/// use kv::{Command, Machine, Operation, Reply};
/// use raft_core::Index;
///
/// let mut machine = Machine::default();
/// let Ok(Reply::Opened { session }) = machine.apply(Index(1), &Command::Open) else { panic!() };
/// let append = Command::Execute {
///     session,
///     sequence: 1,
///     operation: Operation::Append { key: "x".into(), value: "1".into() },
/// };
/// machine.apply(Index(2), &append).unwrap();
/// machine.apply(Index(3), &append).unwrap(); // a retry
/// assert_eq!(machine.get(b"x"), Some(&"1".into()));
/// ```
#[derive(Clone, Debug)]
pub struct Machine {
    /// The configured limits. Equality ignores them.
    limits: Limits,
    /// Whether `limits` have decided an entry since the last snapshot began.
    depends_on_config: bool,
    map: Frozen<Bytes, Bytes>,
    sessions: Frozen<SessionId, Session>,
    /// Sessions by the index of their last use, the oldest first.
    by_use: BTreeMap<Index, SessionId>,
    applied: Index,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Session {
    sequence: u64,
    reply: Applied,
    used: Index,
}

impl Machine {
    /// An empty machine with the limits of `config`.
    #[must_use]
    pub const fn new(config: &Config) -> Self {
        Self::with_limits(config.limits)
    }

    const fn with_limits(limits: Limits) -> Self {
        Self {
            limits,
            depends_on_config: false,
            map: Frozen::new(),
            sessions: Frozen::new(),
            by_use: BTreeMap::new(),
            applied: Index(0),
        }
    }

    /// Applies a batch of log entries, and passes the result of each command to `results` in order.
    /// A no-op entry has no result. Equivalent to [`apply`](Self::apply) on each command.
    ///
    /// ```
    /// use kv::{Command, Machine};
    /// use raft_core::{Batch, Index, Term};
    /// let mut machine = Machine::default();
    /// machine.apply_batch(&Batch::blank(Term(1), Index(1)), |_, _| unreachable!());
    /// let batch = Batch::commands(Term(1), Index(2), [Command::Open, Command::Open]).unwrap();
    /// let mut indexes = vec![];
    /// machine.apply_batch(&batch, |index, _| indexes.push(index));
    /// assert_eq!(indexes, [Index(2), Index(3)]);
    /// assert_eq!((machine.applied(), machine.sessions_len()), (Index(3), 2));
    /// ```
    pub fn apply_batch(&mut self, batch: &Batch<Command>, mut results: impl FnMut(Index, Applied)) {
        let mut index = batch.first();
        for command in batch.entries() {
            let applied = self.apply(index, command);
            results(index, applied);
            index = index.next();
        }
        self.applied = self.applied.max(batch.last());
    }

    /// Applies the command at `index`. O(log keys + log sessions), and O(bytes) for an append.
    ///
    /// # Errors
    ///
    /// The entry was already applied, or the command violates a session rule or a size limit. No
    /// value changes. Only a size limit consumes the sequence number.
    pub fn apply(&mut self, index: Index, command: &Command) -> Applied {
        self.apply_within(self.limits, index, command)
    }

    /// Applies a command whose sizes a leader has checked, perhaps against other limits.
    pub(crate) fn apply_admitted(&mut self, index: Index, command: &Command) -> Applied {
        let lacks_limit = matches!(
            command,
            Command::Open | Command::Execute { operation: Operation::Append { .. }, .. }
        );
        self.depends_on_config |= lacks_limit;

        let limits = if lacks_limit { self.limits } else { Limits::NONE };
        self.apply_within(Limits { key_bytes_max: usize::MAX, ..limits }, index, command)
    }

    fn apply_within(&mut self, limits: Limits, index: Index, command: &Command) -> Applied {
        if index <= self.applied {
            let last = self.applied;
            return Err(Rejection::AlreadyApplied { last });
        }
        self.applied = index;
        match *command {
            Command::Open => Ok(self.open(index, limits.sessions_max)),
            Command::OpenWithin { sessions_max } => Ok(self.open(index, sessions_max)),
            Command::Execute { session, sequence, ref operation } => {
                self.execute_once(index, session, sequence, operation, limits)
            }
            Command::ExecuteWithin { session, sequence, ref operation, value_bytes_max } => {
                let limits = Limits { value_bytes_max, ..Limits::NONE };
                self.execute_once(index, session, sequence, operation, limits)
            }
            Command::Load { .. } | Command::LoadSession { .. } => Err(Rejection::OnlyInSnapshots),
        }
    }

    /// Starts a snapshot of the current state. If a key or session changes before
    /// [`next_part`](Self::next_part) has returned it, its old value is saved for the snapshot.
    ///
    /// ```
    /// use kv::{Command, Machine};
    /// use raft_core::Index;
    /// let mut machine = Machine::default();
    /// machine.apply(Index(1), &Command::Open).unwrap();
    /// machine.freeze();
    /// machine.apply(Index(2), &Command::Open).unwrap();
    /// let (commands, is_last) = machine.next_part(100, 1_000);
    /// assert_eq!((commands.len(), is_last), (1, true));
    ///
    /// let mut copy = Machine::default();
    /// copy.load(commands, true);
    /// copy.loaded(Index(1));
    /// copy.apply(Index(2), &Command::Open).unwrap();
    /// assert_eq!(copy, machine);
    /// ```
    pub fn freeze(&mut self) {
        self.depends_on_config = false;
        self.map.freeze();
        self.sessions.freeze();
    }

    /// Abandons the snapshot in progress.
    pub fn thaw(&mut self) {
        self.map.thaw();
        self.sessions.thaw();
    }

    /// Returns the next chunk of the snapshot, and whether it is the last. The chunk ends when it
    /// reaches either limit.
    pub fn next_part(&mut self, commands_max: usize, bytes_max: usize) -> (Vec<Command>, bool) {
        let mut commands = Vec::new();
        let mut bytes = 0;
        while commands.len() < commands_max && bytes < bytes_max {
            let Some(command) = self.next_load() else {
                return (commands, true);
            };
            bytes = bytes.saturating_add(command.weight_bytes());
            commands.push(command);
        }
        (commands, false)
    }

    fn next_load(&mut self) -> Option<Command> {
        if let Some((key, value)) = self.map.read_next() {
            return Some(Command::Load { key, value });
        }
        let (id, session) = self.sessions.read_next()?;
        Some(Command::LoadSession {
            session: id,
            sequence: session.sequence,
            used: session.used,
            reply: session.reply,
        })
    }

    /// Restores a chunk of a snapshot, first clearing the state if `is_first`. Call
    /// [`loaded`](Self::loaded) after the last chunk.
    pub fn load(&mut self, commands: impl IntoIterator<Item = Command>, is_first: bool) {
        if is_first {
            self.map.clear();
            self.sessions.clear();
            self.by_use.clear();
        }

        for command in commands {
            match command {
                Command::Load { key, value } => {
                    self.map.insert(key, value);
                }
                Command::LoadSession { session, sequence, used, reply } => {
                    self.by_use.insert(used, session);
                    let fresh = Session { sequence, reply, used };
                    self.sessions.insert(session, fresh);
                }
                Command::Open
                | Command::OpenWithin { .. }
                | Command::Execute { .. }
                | Command::ExecuteWithin { .. } => {}
            }
        }
    }

    /// Completes the restore of a snapshot whose last included index is `index`.
    pub const fn loaded(&mut self, index: Index) {
        self.applied = index;
    }

    /// The value of a key; `None` if it is absent. O(log keys).
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.map.get(key)
    }

    /// The index of the last entry applied.
    #[must_use]
    pub const fn applied(&self) -> Index {
        self.applied
    }

    /// The number of keys.
    #[must_use]
    pub fn keys_len(&self) -> usize {
        self.map.len()
    }

    /// The number of open sessions.
    #[must_use]
    pub fn sessions_len(&self) -> usize {
        self.sessions.len()
    }

    pub(crate) const fn limits(&self) -> Limits {
        self.limits
    }

    pub(crate) const fn depends_on_config(&self) -> bool {
        self.depends_on_config
    }

    /// The replicated state. `by_use` follows from the sessions.
    fn state(&self) -> impl Eq + Hash {
        (&self.map, &self.sessions, self.applied)
    }

    fn open(&mut self, index: Index, sessions_max: usize) -> Reply {
        let session = SessionId(index);
        let reply = Reply::Opened { session };
        let fresh = Session { sequence: 0, reply: Ok(reply.clone()), used: index };
        self.sessions.insert(session, fresh);
        self.by_use.insert(index, session);

        while self.sessions.len() > sessions_max {
            let Some((_, oldest)) = self.by_use.pop_first() else {
                break;
            };
            self.sessions.remove(&oldest);
        }
        reply
    }

    fn execute_once(
        &mut self,
        index: Index,
        id: SessionId,
        sequence: u64,
        operation: &Operation,
        limits: Limits,
    ) -> Applied {
        let Some(session) = self.sessions.get_mut(&id) else {
            return Err(Rejection::SessionClosed);
        };
        self.by_use.remove(&session.used);
        self.by_use.insert(index, id);
        session.used = index;

        let last = session.sequence;
        if sequence == 0 {
            return Err(Rejection::SequenceZero);
        }
        if sequence == last {
            return session.reply.clone();
        }
        if sequence < last {
            return Err(Rejection::AlreadyAnswered { last });
        }
        if Some(sequence) != last.checked_add(1) {
            return Err(Rejection::SequenceGap { last });
        }

        let reply = execute(&mut self.map, limits, operation);
        session.sequence = sequence;
        session.reply = reply.clone();
        reply
    }
}

impl PartialEq for Machine {
    fn eq(&self, other: &Self) -> bool {
        self.state() == other.state()
    }
}

impl Eq for Machine {}

impl Hash for Machine {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.state().hash(hasher);
    }
}

impl Default for Machine {
    /// An empty machine with the default limits.
    fn default() -> Self {
        Self::with_limits(Limits::DEFAULT)
    }
}

fn execute(map: &mut Frozen<Bytes, Bytes>, limits: Limits, operation: &Operation) -> Applied {
    check_sizes(map, limits, operation)?;
    Ok(match operation {
        Operation::Put { key, value } => {
            map.insert(key.clone(), value.clone());
            Reply::Written
        }
        Operation::Append { key, value } => {
            let old: &[u8] = map.get(key).map_or(&[], |old| old);
            let whole = Bytes::from([old, value].concat());
            map.insert(key.clone(), whole);
            Reply::Written
        }
        Operation::CompareAndSet { key, expected, value } => {
            let actual = map.get(key);
            if actual == expected.as_ref() {
                map.insert(key.clone(), value.clone());
                Reply::Written
            } else {
                Reply::Mismatch { actual: actual.cloned() }
            }
        }
        Operation::Delete { key } => Reply::Deleted { existed: map.remove(key).is_some() },
    })
}

fn check_sizes(
    map: &Frozen<Bytes, Bytes>,
    limits: Limits,
    operation: &Operation,
) -> Result<(), Rejection> {
    if operation.key().len() > limits.key_bytes_max {
        let bytes_max = limits.key_bytes_max;
        return Err(Rejection::KeyTooLong { bytes_max });
    }

    let before = match operation {
        Operation::Append { key, .. } => map.get(key).map_or(0, |old| old.len()),
        _ => 0,
    };
    let added = operation.value().map_or(0, |value| value.len());
    if before.saturating_add(added) > limits.value_bytes_max {
        let bytes_max = limits.value_bytes_max;
        return Err(Rejection::ValueTooLong { bytes_max });
    }
    Ok(())
}
