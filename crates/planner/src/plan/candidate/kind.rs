//! The protocols that a candidate can use.

use crate::error::PlanError;
use crate::plan::source::Entry;

/// The protocol of a candidate.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Kind {
    /// Single-round quorums: a read contacts a read quorum, and a write contacts a write quorum.
    Quorum,
    /// A linearizable (ABD) register: a read writes its result back unless a write quorum has it.
    Register,
    /// Dynamo-style partial quorums, which need not intersect, so a read can miss a write.
    Partial,
    /// Leader-based replication, in which the leader confirms its leadership with a quorum for each
    /// read.
    Leader,
    /// Leader-based replication, in which the leader serves reads locally during its lease.
    Lease,
    /// Kafka-style replication, in which the leader waits for all in-sync replicas.
    InSync,
    /// Read-one, write-all.
    WriteAll,
    /// Chain replication: writes pass from head to tail, and the tail serves reads.
    Chain,
    /// Asynchronous replication: the client's node responds at once, and updates the others later.
    Local,
}

impl Kind {
    const ALL: [(&'static str, Self); 9] = [
        ("quorum", Self::Quorum),
        ("register", Self::Register),
        ("partial", Self::Partial),
        ("leader", Self::Leader),
        ("lease", Self::Lease),
        ("in-sync", Self::InSync),
        ("write-all", Self::WriteAll),
        ("chain", Self::Chain),
        ("local", Self::Local),
    ];

    /// Returns the name used in plan files.
    pub fn name(self) -> &'static str {
        let known = Self::ALL.iter().find(|(_, kind)| *kind == self);
        known.map_or("", |(name, _)| name)
    }

    /// Whether operations on a key are linearizable.
    pub(crate) const fn is_linearizable(self) -> bool {
        match self {
            Self::Register | Self::Leader | Self::Lease | Self::Chain => true,
            Self::Quorum | Self::Partial | Self::InSync | Self::WriteAll | Self::Local => false,
        }
    }

    /// Whether one node leads.
    pub(crate) const fn has_leader(self) -> bool {
        matches!(self, Self::Leader | Self::Lease | Self::InSync)
    }

    /// Reads the protocol by its name in a file.
    pub(super) fn read(entry: &Entry<'_>) -> Result<Self, PlanError> {
        let word = entry.as_text().unwrap_or("");
        let mut known = KNOWN_AS.iter();
        let is_known = |names: &[&str]| names.iter().any(|name| word.eq_ignore_ascii_case(name));
        match known.find(|(names, _)| is_known(names)) {
            Some((_, here)) => Err(entry.invalid(format_args!("{word:?} is called {here} here"))),
            None => entry.choice(&Self::ALL),
        }
    }
}

/// Names of well-known systems and algorithms, with the corresponding protocol.
const KNOWN_AS: [(&[&str], &str); 6] = [
    (&["raft", "paxos", "multi-paxos", "multipaxos", "zab", "vr"], "`leader`"),
    (&["dynamo", "cassandra", "riak", "scylla"], "`partial`, or `quorum` where R + W > N"),
    (&["abd"], "`register`"),
    (&["kafka", "isr"], "`in-sync`"),
    (&["craq", "chain-replication"], "`chain`"),
    (&["rowa"], "`write-all`"),
];
