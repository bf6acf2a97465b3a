//! State digests, used to compare replicas.
//!
//! # Digest version 2
//!
//! The digest is the first 8 bytes of a SHA-1, as a big-endian number. Its input is the machine's
//! clock, and then each command of a snapshot with the fixed [`LAYOUT`], preceded by its length.
//! Both numbers are 8 bytes, little-endian. The flags of each function are sorted and deduplicated,
//! as they are after loading a snapshot.
//!
//! A digest therefore covers everything in a snapshot. It does not depend on the platform, or on
//! the order and size of the commands from which the state was loaded. Any change to the snapshot
//! commands needs a new [`Digest::VERSION`] or a new cluster version.

use std::fmt;

use raft_core::Index;
use sha1_smol::Sha1;
use transport::Bytes;

use super::{Layout, Machine, Snapshot};

/// Part of the digest's definition, unlike [`Layout::STANDARD`]. Commands are never split.
const LAYOUT: Layout = Layout { command_bytes: 1 << 16, piece_bytes: usize::MAX, first_bucket: 0 };

/// The maximum number of bytes hashed per step. Only commands with a long value exceed it.
const STEP_BYTES_MAX: usize = 2 * LAYOUT.command_bytes;

/// A hash of the replicated state. It detects accidental divergence, not tampering.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Digest(pub u64);

impl Digest {
    /// The version of this build's definition. Digests of different versions are not comparable.
    pub const VERSION: u32 = 2;
}

/// Shows 16 hexadecimal digits.
impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The computation of a [`Digest`] in bounded steps, while the machine applies further entries.
#[derive(Clone)]
pub struct DigestScan {
    snapshot: Snapshot,
    hasher: Sha1,
    /// The current command, and the number of its bytes that are hashed.
    command: Bytes,
    hashed_bytes: usize,
}

impl Machine {
    /// Returns the digest of the state, in time proportional to its size.
    ///
    /// ```
    /// # use redis_commands as redis_machine;
    /// use redis_machine::{Calls, Command, Machine};
    /// use raft_core::Index;
    ///
    /// let digest_with = |balance| {
    ///     let mut machine = Machine::newest();
    ///     let calls = Calls::new([&["SET", "balance", balance][..]]);
    ///     machine.apply(Index(1), &Command { time_ms: 5_000, calls }, None);
    ///     machine.digest()
    /// };
    /// assert_eq!(digest_with("1000"), digest_with("1000"));
    /// assert_ne!(digest_with("1000"), digest_with("9000"));
    /// ```
    #[must_use]
    pub fn digest(&self) -> Digest {
        let mut scan = self.digest_scan();
        loop {
            if let Some(digest) = scan.step() {
                return digest;
            }
        }
    }

    /// Begins the digest of the current state, without copying any key.
    #[doc(hidden)]
    pub fn digest_scan(&self) -> DigestScan {
        let mut snapshot = self.snapshot().with_layout(LAYOUT);
        snapshot.libraries = self.keys.functions.all_canonical();

        let hasher = Sha1::from(self.time_ms().to_le_bytes());
        DigestScan { snapshot, hasher, command: Bytes::default(), hashed_bytes: 0 }
    }
}

impl DigestScan {
    /// The last entry that the digest includes.
    pub const fn index(&self) -> Index {
        self.snapshot.index
    }

    /// Hashes about 64 KiB of the state. Returns the digest once nothing is left.
    pub fn step(&mut self) -> Option<Digest> {
        if self.hashed_bytes == self.command.len() {
            let Some(command) = self.snapshot.next_unsplit() else {
                let bytes = self.hasher.digest().bytes();
                return bytes.first_chunk().map(|first| Digest(u64::from_be_bytes(*first)));
            };
            (self.command, self.hashed_bytes) = (command.calls.bytes().clone(), 0);
            self.hasher.update(&(self.command.len() as u64).to_le_bytes());
        }
        let end = self.command.len().min(self.hashed_bytes + STEP_BYTES_MAX);
        self.hasher.update(&self.command[self.hashed_bytes..end]);
        self.hashed_bytes = end;
        None
    }
}

impl fmt::Debug for DigestScan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DigestScan").field("index", &self.index()).finish_non_exhaustive()
    }
}
