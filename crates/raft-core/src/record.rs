//! Persistent state: the records of the write-ahead log, and recovery from them.

use alloc::boxed::Box;
use alloc::vec::Vec;

use transport::founding::{self, OtherMembers};
use transport::{NodeId, Stored, Token};

use crate::compaction::Snapshot;
use crate::raft::durability::Marks;
use crate::{Batch, Command, ConfigError, Index, Log, Members, Position, Term};

/// A record of a node's write-ahead log. Recovery reads the records in the order in which they were
/// written.
///
/// ```
/// use raft_core::transport::{NodeId, Recover, Stored, Token};
/// use raft_core::{Batch, Config, Index, Raft, Record, Term};
/// let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap();
/// let ballot = Record::Ballot { term: Term(4), vote: Some(NodeId(2)) };
/// let batch = Record::Append(Batch::commands(Term(4), Index(1), [7_u64, 8]).unwrap());
/// let records = vec![
///     Stored { token: Token(1), record: ballot },
///     Stored { token: Token(2), record: batch },
/// ];
/// let raft = Raft::recover(&config, records).unwrap();
/// assert_eq!((raft.term(), raft.vote()), (Term(4), Some(NodeId(2))));
/// assert_eq!((raft.log().last().index, raft.commit_index()), (Index(2), Index(0)));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    feature = "serde",
    serde(bound(
        serialize = "T: serde::Serialize",
        deserialize = "T: crate::Command + serde::Deserialize<'de>"
    ))
)]
pub enum Record<T> {
    /// The persistent `currentTerm` and `votedFor`, written whenever either changes.
    #[doc(alias = "HardState")]
    Ballot {
        /// The current term.
        term: Term,
        /// The candidate voted for in that term.
        vote: Option<NodeId>,
    },
    /// Log entries. They replace any existing entries from their first index on.
    Append(Batch<T>),
    /// A configuration entry. It replaces any existing entries from its index on.
    Members {
        /// The index and term of the entry.
        position: Position,
        /// The membership.
        members: Box<Members>,
    },
    /// A snapshot chunk. It has no effect without the checkpoint that completes the snapshot.
    Snapshot {
        /// The last included index and term.
        position: Position,
        /// The commands, numbered from 1 within the snapshot.
        commands: Batch<T>,
    },
    /// Completes a snapshot, which then replaces every entry up to its position.
    Checkpoint(Box<Checkpoint>),
    /// A stage of the [founding handshake](transport::founding), which precedes the first term.
    Founding(Box<founding::Record>),
}

impl<T> Record<T> {
    /// The total weight (estimated size in bytes) of the record's commands. `transport::groups`
    /// uses it to bound the log size.
    ///
    /// ```
    /// use raft_core::{Batch, Index, Record, Term};
    /// let batch = Batch::commands(Term(1), Index(1), [7_u64, 8]).unwrap();
    /// assert_eq!(Record::Append(batch).weight_bytes(), 16);
    /// ```
    #[must_use]
    pub const fn weight_bytes(&self) -> usize {
        match self {
            Self::Append(commands) | Self::Snapshot { commands, .. } => commands.weight_bytes(),
            Self::Ballot { .. }
            | Self::Members { .. }
            | Self::Checkpoint(_)
            | Self::Founding(_) => 0,
        }
    }

    /// Moves the latest checkpoint to the front, which turns log order into the order that
    /// [`recover_from`](transport::Recover::recover_from) needs. A wrapper calls it if its
    /// `recover` delegates to `recover_from`.
    pub fn checkpoint_first(mut records: Vec<Stored<Self>>) -> Vec<Stored<Self>> {
        let indexed = records.iter().enumerate();
        let checkpoints =
            indexed.filter(|(_, stored)| matches!(stored.record, Self::Checkpoint(_)));
        if let Some((latest, _)) = checkpoints.max_by_key(|(_, stored)| stored.token) {
            records[..=latest].rotate_right(1);
        }
        records
    }
}

/// The record that completes a snapshot. It repeats the persistent state, so that older records can
/// be deleted.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Checkpoint {
    /// The last included index and term.
    pub position: Position,
    /// The membership as of that entry.
    pub members: Members,
    /// The number of commands in the snapshot, or `u64::MAX` for an external snapshot.
    pub commands: Index,
    /// The node's current term.
    pub term: Term,
    /// Its vote in that term.
    pub vote: Option<NodeId>,
    /// The sequence number from which records hold the entries after the snapshot. Older records
    /// may hold entries that were overwritten.
    pub log_from: Token,
}

impl Checkpoint {
    /// [`Self::commands`] of an external snapshot. A release without external snapshots rejects
    /// this value as incomplete, whereas it would restore 0 as an empty state.
    pub const EXTERNAL: Index = Index(u64::MAX);

    fn is_external(&self) -> bool {
        self.commands == Self::EXTERNAL
    }
}

/// The reason why a node cannot recover from its records.
///
/// Recovery does not attempt repairs. Inspect the storage, or the code that wrote the records.
///
/// ```
/// use raft_core::transport::{NodeId, Recover, Stored, Token};
/// use raft_core::{Batch, Config, Index, Raft, Record, RecoverError, Term};
/// let config = Config::new(NodeId(1), [NodeId(1)]).unwrap();
/// let record = Record::Append(Batch::<u64>::blank(Term(1), Index(1)));
/// let error = Raft::recover(&config, vec![Stored { token: Token(1), record }]).unwrap_err();
/// // The term record that must precede this entry is missing.
/// assert_eq!(error, RecoverError::FutureEntry { term: Term(1), reached: Term(0) });
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A batch leaves a gap in the log, or has a lower term than the previous entry.
    #[error("the record at {first} does not continue a log that ends at {last}")]
    NotContiguous {
        /// The first index of the batch.
        first: Index,
        /// The last index of the log.
        last: Index,
    },
    /// The term decreased, or the vote changed within a term.
    #[error("the term and vote recorded for {term} contradict the previous record")]
    BallotWentBack {
        /// The term of the record.
        term: Term,
    },
    /// An entry has a higher term than the node's current term.
    #[error("an entry of {term} was stored by a node that had only reached {reached}")]
    FutureEntry {
        /// The entry's term.
        term: Term,
        /// The node's term.
        reached: Term,
    },
    /// A snapshot chunk is missing.
    #[error("the snapshot at {position} ends after command {held} of {expected}")]
    IncompleteSnapshot {
        /// The last included index and term.
        position: Position,
        /// The number of commands found.
        held: Index,
        /// The number of commands that the checkpoint declares.
        expected: Index,
    },
    /// The application's database lacks entries that were compacted, or is from another cluster.
    #[error(
        "the log is compacted up to {compacted}, but the application's state is at {state}: \
         it was lost, rolled back or replaced"
    )]
    StateBehindLog {
        /// The position given to [`Config::external_snapshots`](crate::Config::external_snapshots).
        state: Position,
        /// The last compacted entry.
        compacted: Position,
    },
    /// [Forced recovery](crate::forced_recovery::ForcedRecovery) would continue a log that lacks
    /// the last entry of the application's database, as after a crash during snapshot installation.
    /// Choose another survivor.
    #[error("the application's state is at {state}, which this log does not contain")]
    StateNotInLog {
        /// The position given to [`Config::external_snapshots`](crate::Config::external_snapshots).
        state: Position,
    },
    /// The log was written with [`Config::external_snapshots`](crate::Config::external_snapshots),
    /// which is now missing.
    #[error("the state up to {position} is in a database, but external snapshots are not enabled")]
    ExternalSnapshot {
        /// The last compacted entry.
        position: Position,
    },
    /// The conditions of [`Config::import`](crate::Config::import) or
    /// [`Config::import_state`](crate::Config::import_state) are not met.
    #[error(
        "an import needs a single initial voter, and either commands of the node's type without \
         external snapshots, or an external state whose term and index are at least 1"
    )]
    BadImport,
    /// [`recover_from`](transport::Recover::recover_from) found the latest checkpoint after other
    /// records. Pass a log in that order to `recover`.
    #[error("the checkpoint {token} is not the first record of the stream")]
    LateCheckpoint {
        /// The token of the checkpoint.
        token: Token,
    },
    /// [Forced recovery](crate::forced_recovery::ForcedRecovery) would reuse indexes that the
    /// application's database has applied. Choose another survivor, or start with an empty
    /// database, which the log rebuilds.
    #[error(
        "the application's state contains the entries up to {}, but the log ends at {}: \
         choose another survivor, or rebuild the state from this log",
        .applied.0, .last.0
    )]
    StateAheadOfLog {
        /// The index given to [`Config::last_applied`](crate::Config::last_applied).
        applied: Index,
        /// The last log index.
        last: Index,
    },
    /// A record follows one with a higher token. Replaying it could drop acknowledged entries.
    #[error(
        "record {} follows record {}: the storage must return the records in the numeric \
         order of the tokens; look for text keys, little-endian keys or a repeated write",
        .token.0, .after.0
    )]
    OutOfOrder {
        /// The token of the record.
        token: Token,
        /// The token of the record before it.
        after: Token,
    },
    /// The initial voters or their quorums were edited before this node received the first entry.
    #[error(transparent)]
    OtherMembers(#[from] OtherMembers),
}

/// A chunk of this term is a wrapper's marker, which Raft neither uses nor discards.
const MARKER_TERM: Term = Term(u64::MAX);

/// The durable state of a node.
pub(crate) struct Durable<T> {
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    pub(crate) log: Log<T>,
    /// The configuration entries of the log.
    pub(crate) changes: Vec<(Index, Members)>,
    pub(crate) snapshot: Option<Snapshot<T>>,
    /// The snapshot's state is in the application's database.
    pub(crate) is_external: bool,
    /// The index from log entries to records.
    pub(crate) marks: Marks,
    /// The chunks that are no part of `snapshot`.
    pub(crate) abandoned_chunks: Vec<Token>,
    pub(crate) newest: Token,
    pub(crate) founding: Option<founding::Record>,
}

impl<T: Command> Durable<T> {
    /// Replays records in log order, or with the latest checkpoint first.
    pub(crate) fn fold(records: Vec<Stored<Record<T>>>) -> Result<Self, RecoverError> {
        Self::fold_stream(&mut Record::checkpoint_first(records).into_iter())
    }

    /// Replays a stream that starts with its latest checkpoint, if it has one.
    pub(crate) fn fold_stream(
        records: &mut dyn Iterator<Item = Stored<Record<T>>>,
    ) -> Result<Self, RecoverError> {
        let mut order = OrderCheck::default();
        let mut records = records.inspect(|stored| order.observe(stored)).fuse();
        let state = Self::replay(&mut records);

        // A wrong order often shows first as a gap. The remaining records reveal the cause.
        records.for_each(drop);
        order.error.map_or(state, Err)
    }

    /// Of the records older than the checkpoint, only those that it references count; the others
    /// are dropped as they are read.
    fn replay(records: &mut dyn Iterator<Item = Stored<Record<T>>>) -> Result<Self, RecoverError> {
        let mut records = records.peekable();
        let latest = records.peek().and_then(checkpoint_in);
        let latest = latest.as_ref();
        let mut state = Self::after(latest.map(|(_, checkpoint)| checkpoint));

        for Stored { token, record } in records {
            state.newest = state.newest.max(token);
            let older = latest.filter(|&&(written, _)| token < written);
            match (record, older) {
                (Record::Snapshot { position, commands }, older) => {
                    if older.is_some_and(|(_, checkpoint)| position == checkpoint.position) {
                        state.add_part(commands);
                    } else if position.term != MARKER_TERM {
                        state.abandoned_chunks.push(token);
                    }
                }
                // The latest checkpoint must come first, because by now its snapshot's chunks have
                // been dropped.
                (Record::Checkpoint(_), _)
                    if latest.is_none_or(|&(written, _)| written < token) =>
                {
                    return Err(RecoverError::LateCheckpoint { token });
                }
                // State that the latest checkpoint repeats.
                (Record::Checkpoint(_), _) | (Record::Ballot { .. }, Some(_)) => {}
                (Record::Ballot { term, vote }, None) => state.apply_ballot(term, vote)?,
                (Record::Founding(record), _) => state.founding = Some(*record),
                // These entries are compacted or overwritten, or the snapshot replaced their log.
                (Record::Append(_) | Record::Members { .. }, Some((_, checkpoint)))
                    if token < checkpoint.log_from => {}
                (Record::Append(batch), older) => {
                    state.append(token, batch, older.is_some())?;
                }
                (Record::Members { position, members }, older) => {
                    let Position { term, index } = position;
                    state.append(token, Batch::blank(term, index), older.is_some())?;
                    if state.log.last() == position && index > state.log.base().index {
                        state.changes.push((index, *members));
                    }
                }
            }
        }

        if let Some((_, checkpoint)) = latest.filter(|_| !state.is_external) {
            // An empty snapshot has no first chunk, so discard the chunks of any earlier,
            // incomplete snapshot here.
            if let Some(snapshot) = &mut state.snapshot
                && checkpoint.commands == Index(0)
            {
                snapshot.commands = Log::new();
            }

            // The compacted entries are gone, so a missing snapshot chunk means data loss.
            let held = state.snapshot.as_ref().map(|it| it.commands.last().index);
            if held != Some(checkpoint.commands) {
                return Err(incomplete(checkpoint, held.unwrap_or_default()));
            }
        }
        Ok(state)
    }

    fn after(checkpoint: Option<&Checkpoint>) -> Self {
        let base = checkpoint.map(|checkpoint| checkpoint.position);
        Self {
            term: checkpoint.map_or(Term(0), |checkpoint| checkpoint.term),
            vote: checkpoint.and_then(|checkpoint| checkpoint.vote),
            log: Log::after(base.unwrap_or_default()),
            changes: Vec::new(),
            snapshot: checkpoint.map(|checkpoint| Snapshot {
                position: checkpoint.position,
                members: checkpoint.members.clone(),
                commands: Log::new(),
            }),
            is_external: checkpoint.is_some_and(|checkpoint| checkpoint.is_external()),
            marks: Marks::default(),
            abandoned_chunks: Vec::new(),
            newest: Token::NONE,
            founding: None,
        }
    }

    /// Adds a snapshot chunk. A first chunk discards the earlier ones.
    fn add_part(&mut self, commands: Batch<T>) {
        if let Some(snapshot) = self.snapshot.as_mut().filter(|_| !self.is_external) {
            if commands.first() == Index(1) {
                snapshot.commands = Log::new();
            }
            snapshot.commands.append(commands);
        }
    }

    fn apply_ballot(&mut self, term: Term, vote: Option<NodeId>) -> Result<(), RecoverError> {
        // Accepting a contradictory record could let the node vote twice in one term.
        let second_vote = term == self.term && self.vote.is_some_and(|old| Some(old) != vote);
        if term < self.term || second_vote {
            return Err(RecoverError::BallotWentBack { term });
        }
        (self.term, self.vote) = (term, vote);
        Ok(())
    }

    /// Appends a batch. A record older than the checkpoint need not be contiguous with the log: its
    /// entries may be overwritten by a later record.
    fn append(
        &mut self,
        token: Token,
        batch: Batch<T>,
        is_older: bool,
    ) -> Result<(), RecoverError> {
        let first = batch.first();
        let term = batch.term();
        if term > self.term {
            let reached = self.term;
            return Err(RecoverError::FutureEntry { term, reached });
        }

        // A truncation has no record of its own: an append at an existing index implies it. The
        // snapshot covers the entries up to the base.
        let last = self.log.last().index;
        let from = first.max(self.log.base().index.next());
        if from <= last {
            self.log.truncate(from);
            self.changes.retain(|&(index, _)| index < from);
        }

        let Some(rest) = batch.slice(from, batch.last()) else {
            return Ok(());
        };
        if !self.log.append(rest) {
            if is_older {
                return Ok(());
            }
            return Err(RecoverError::NotContiguous { first, last });
        }

        self.marks.appended(token, from);
        Ok(())
    }
}

/// Finds the first record whose token is lower than that of its predecessor.
///
/// A gap proves nothing, because a wrapper or another group may own the tokens in between.
///
/// A rewrite without a snapshot begins with a ballot, and repeats it as its checkpoint, which
/// recovery reads first. So a first ballot may precede an older, equal one. Only chunks, which
/// wrappers use as markers, may lie between the two.
#[derive(Default)]
struct OrderCheck {
    previous: Token,
    /// The first record, while it can still be the checkpoint of a rewrite.
    first_ballot: Option<(Token, (Term, Option<NodeId>))>,
    error: Option<RecoverError>,
}

impl OrderCheck {
    fn observe<T>(&mut self, Stored { token, record }: &Stored<Record<T>>) {
        // The latest checkpoint comes first, and the others have no effect.
        if matches!(record, Record::Checkpoint(_)) {
            return;
        }

        let after = core::mem::replace(&mut self.previous, *token);
        if *token < after {
            self.error.get_or_insert(RecoverError::OutOfOrder { token: *token, after });
        }

        if after == Token::NONE {
            self.first_ballot = ballot_in(record).map(|ballot| (*token, ballot));
        } else if let Some((first, ballot)) = self.first_ballot.take()
            && *token < first
            && (after == first || after < *token)
        {
            if ballot_in(record) == Some(ballot) {
                self.error = None;
            } else if matches!(record, Record::Snapshot { .. }) {
                self.first_ballot = Some((first, ballot));
            }
        }
    }
}

const fn ballot_in<T>(record: &Record<T>) -> Option<(Term, Option<NodeId>)> {
    match *record {
        Record::Ballot { term, vote } => Some((term, vote)),
        _ => None,
    }
}

fn checkpoint_in<T>(stored: &Stored<Record<T>>) -> Option<(Token, Checkpoint)> {
    match &stored.record {
        Record::Checkpoint(checkpoint) => Some((stored.token, (**checkpoint).clone())),
        _ => None,
    }
}

fn incomplete(checkpoint: &Checkpoint, held: Index) -> RecoverError {
    RecoverError::IncompleteSnapshot {
        position: checkpoint.position,
        held,
        expected: checkpoint.commands,
    }
}
