//! The interface of the replicated program whose life cycle is simulated.

use std::fmt;
use std::io;

use raft_core::Raft;
use transport::{NodeId, Process, Recover, RequestId};

use crate::Backup;

/// A replicated program. Its state counts the writes.
pub trait Application: 'static {
    /// The process that the program runs in the crate `runtime`.
    type Process: Recover<Record: Clone> + 'static;

    /// The commands of its Raft log.
    type Command;

    /// Whether a node without a name gets its ID and the addresses of all members from the
    /// cluster. Otherwise the operator chooses the ID, and it knows only the initial members.
    const ASSIGNS_IDS: bool;

    /// The part of an address after the host name and a colon.
    const PORTS: &str;

    /// Whether initial members can found a cluster from a [`Backup`].
    const RESTORES: bool = false;

    /// The configuration of a process that starts.
    ///
    /// # Errors
    ///
    /// Why the program rejects these options.
    fn config(&self, launch: &Launch<'_>) -> Result<<Self::Process as Recover>::Config, String>;

    /// The newest cluster version that the program supports.
    fn supported_version(&self) -> u32;

    /// The `host:port` of the peer listener for an address.
    #[must_use]
    fn peer_address(address: &str) -> String {
        address.to_owned()
    }

    /// The request for an operation. `None`: the program has no more writes.
    fn request(
        &self,
        id: RequestId,
        operation: &Operation,
    ) -> Option<<Self::Process as Process>::Request>;

    /// A request that the program makes for itself, about once a second. `address` is its own.
    fn periodic_request(
        _process: &Self::Process,
        _address: &str,
    ) -> Option<<Self::Process as Process>::Request> {
        None
    }

    /// The outcome of the request that an event ends.
    ///
    /// # Errors
    ///
    /// The event says why the node has failed.
    fn outcome(
        event: <Self::Process as Process>::Event,
    ) -> Result<Option<(RequestId, Outcome)>, String>;

    /// The Raft node of a process.
    fn raft(process: &Self::Process) -> &Raft<Self::Command>;

    /// Whether the cluster version that records removals is in force.
    fn retires_ids(_process: &Self::Process) -> bool {
        true
    }

    /// Whether a handover continues although its request has ended.
    fn is_handing_over(_process: &Self::Process) -> bool {
        false
    }

    /// The result of the program's readiness probe.
    fn is_ready(process: &Self::Process, is_disk_full: bool) -> bool;

    /// The origin that a node with this backup and so many initial members gives to the runtime.
    fn origin(&self, _backup: Backup, _initial_members: usize) -> u64 {
        0
    }

    /// The documented cause that the text of a failure names, if any.
    #[must_use]
    fn start_failure(_reason: &str) -> Option<StartFailure> {
        None
    }

    /// Whether the program keeps a database beside its log, from which a new cluster can begin.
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

/// The options of a node that has its ID.
#[derive(Debug)]
pub struct Launch<'a> {
    /// Its ID, the initial members, and its timeouts.
    pub raft: raft_core::Config,
    /// Its own address.
    pub address: &'a str,
    /// The number of its data directory. A number that was never used is an empty directory.
    pub directory: u32,
    /// Whether it begins a new cluster from the database in that directory.
    pub imports: bool,
    /// The backup in its options, if it is an initial member.
    pub restore: Option<Backup>,
}

/// A documented reason why a program does not start.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum StartFailure {
    /// It is told to import a database, and has none.
    NothingToImport,
    /// Its directory has the remains of a restore from another backup than the configured one.
    OtherBackup,
}

/// A request of a client or of the operator.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Operation {
    /// Returns the number of writes, including this one.
    Write,
    /// Returns the number of writes. It is linearizable.
    Read,
    /// Returns an ID for a new node at this address: see [`Application::ASSIGNS_IDS`].
    Reserve(String),
    /// Adds a node at this address, at least as a learner.
    Add(NodeId, String),
    /// Makes the learner at this address a voter.
    Promote(NodeId, String),
    /// Removes a member.
    Remove(NodeId),
    /// Hands the leadership over before a stop.
    HandOver,
}

/// The end of an [`Operation`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// It was executed, with this result or zero.
    Done(u64),
    /// It was not executed and never will be, for this reason.
    NotExecuted(String),
    /// It may have been executed, or may still be.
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
