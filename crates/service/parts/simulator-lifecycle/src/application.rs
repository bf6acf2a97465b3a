//! The interface of the replicated program whose life cycle is simulated.

use std::fmt;
use std::io;

use raft_core::Raft;
use raft_core::forced_recovery::Loss;
use transport::{NodeId, Process, Recover, RequestId, Stored, Token};

use crate::Backup;

/// Records of the write-ahead log of a process.
pub type Records<P> = Vec<Stored<<P as Process>::Record>>;

/// A replicated program whose state is a counter of writes.
pub trait Application: 'static {
    /// The process that the program runs in the crate `runtime`.
    type Process: Recover<Record: Clone> + 'static;

    /// The commands of its Raft log.
    type Command;

    /// Whether a node that is configured by ID gets that ID, and the addresses of all members, from
    /// the cluster. Otherwise the operator chooses the ID, and the node has only the addresses of
    /// the initial members.
    const ASSIGNS_IDS: bool;

    /// The part of an address after the host name and a colon.
    const PORTS: &str;

    /// Whether initial members can bootstrap a cluster from a [`Backup`].
    const RESTORES: bool = false;

    /// Builds the configuration of a starting process.
    ///
    /// # Errors
    ///
    /// The program rejects these options.
    fn config(&self, launch: &Launch<'_>) -> Result<<Self::Process as Recover>::Config, String>;

    /// The newest cluster version that the program supports.
    fn supported_version(&self) -> u32;

    /// The `host:port` of the peer listener for an address.
    #[must_use]
    fn peer_address(address: &str) -> String {
        address.to_owned()
    }

    /// Builds the request for an operation. Returns `None` if the program has no writes left.
    fn request(
        &self,
        id: RequestId,
        operation: &Operation,
    ) -> Option<<Self::Process as Process>::Request>;

    /// A request that the program submits to itself about once a second. `address` is the node's
    /// own.
    fn periodic_request(
        _process: &Self::Process,
        _address: &str,
    ) -> Option<<Self::Process as Process>::Request> {
        None
    }

    /// The outcome of the request that this event completes, if any.
    ///
    /// # Errors
    ///
    /// The event reports that the node has failed.
    fn outcome(
        event: <Self::Process as Process>::Event,
    ) -> Result<Option<(RequestId, Outcome)>, String>;

    /// The Raft node of a process.
    fn raft(process: &Self::Process) -> &Raft<Self::Command>;

    /// Whether the cluster version that records removals is active.
    fn retires_ids(_process: &Self::Process) -> bool {
        true
    }

    /// Whether a leadership transfer is still in progress although its request has completed.
    fn is_handing_over(_process: &Self::Process) -> bool {
        false
    }

    /// The result of the program's readiness probe.
    fn is_ready(process: &Self::Process, is_disk_full: bool) -> bool;

    /// The origin value that a node passes to the runtime, given its backup and the number of
    /// initial members.
    fn origin(&self, _backup: Backup, _initial_members: usize) -> u64 {
        0
    }

    /// Maps the error message of a failed start to its documented cause, if any.
    #[must_use]
    fn start_failure(_reason: &str) -> Option<StartFailure> {
        None
    }

    /// The records to append after `newest` so that `node` continues alone, and the resulting loss.
    /// `None` if the program recovers only by restoring a backup.
    #[must_use]
    fn force_recovery(
        _node: NodeId,
        _records: Records<Self::Process>,
        _newest: Token,
    ) -> Option<(Records<Self::Process>, Loss)> {
        None
    }

    /// Whether the program keeps a database beside its log, which a new cluster can import.
    fn has_database(&self) -> bool {
        false
    }

    /// Copies the database, if there is one, between two [directories](Launch::directory).
    ///
    /// # Errors
    ///
    /// The files cannot be copied.
    fn copy_database(&self, _source: u32, _target: u32) -> io::Result<()> {
        Ok(())
    }
}

/// The startup options of a node whose ID is known.
#[derive(Debug)]
pub struct Launch<'a> {
    /// The node's ID, the initial members, and the timeouts.
    pub raft: raft_core::Config,
    /// The node's own address.
    pub address: &'a str,
    /// The number of the node's data directory. An unused number denotes an empty directory.
    pub directory: u32,
    /// Whether the node bootstraps a new cluster from the database in that directory.
    pub imports: bool,
    /// The configured backup, if the node is an initial member.
    pub restore: Option<Backup>,
}

/// A documented reason why a program does not start.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum StartFailure {
    /// An import is configured, but there is no database.
    NothingToImport,
    /// The data directory contains the remains of a restore from a different backup.
    OtherBackup,
    /// Like `OtherBackup`, but the remains are a database, which the operator must move away.
    OtherDatabase,
}

/// Why an application has terminated a process, or failed to start it.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) reason: String,
    pub(crate) cause: Option<StartFailure>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Failure {}

/// A request of a client or of the operator.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Operation {
    /// Returns the number of writes, including this one.
    Write,
    /// A linearizable read of the number of writes.
    Read,
    /// Returns an ID for a new node at this address: see [`Application::ASSIGNS_IDS`].
    Reserve(String),
    /// Adds a node at this address, at least as a learner.
    Add(NodeId, String),
    /// Makes the learner at this address a voter.
    Promote(NodeId, String),
    /// Removes a member.
    Remove(NodeId),
    /// Transfers leadership before a shutdown.
    HandOver,
}

/// The outcome of an [`Operation`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// The operation was executed. The value is its result, or zero if it has none.
    Done(u64),
    /// The operation was not executed and never will be, for this reason.
    NotExecuted(String),
    /// The operation may have been executed, or may still be.
    Unknown,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write => f.write_str("write"),
            Self::Read => f.write_str("read"),
            Self::Reserve(address) => write!(f, "reserve an ID for {address}"),
            Self::Add(node, address) => write!(f, "add node {} at {address}", node.0),
            Self::Promote(node, _) => write!(f, "promote node {}", node.0),
            Self::Remove(node) => write!(f, "remove node {}", node.0),
            Self::HandOver => f.write_str("hand over"),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done(0) => f.write_str("done"),
            Self::Done(result) => write!(f, "done, {result}"),
            Self::NotExecuted(reason) => write!(f, "not executed: {reason}"),
            Self::Unknown => f.write_str("outcome unknown"),
        }
    }
}
