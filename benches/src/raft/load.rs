//! Raft workloads: cluster size, payload size and proposal pattern.

use std::fmt;

/// The pattern in which commands are proposed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Mode {
    /// Propose `batch` commands, run the cluster until it is idle, and repeat.
    Sync {
        /// Proposals per round.
        batch: usize,
    },
    /// Pipelined: propose `batch` commands in every *sweep* (iteration of the driver loop), unless
    /// at least `window` are uncommitted.
    Pipe {
        /// Proposals per sweep.
        batch: usize,
        /// Uncommitted proposals at which to pause.
        window: u64,
    },
    /// Like `Sync`, but time advances by one heartbeat interval every [`PROPOSALS_PER_TICK`]
    /// proposals.
    Timed {
        /// Proposals per round.
        batch: usize,
    },
    /// Nine linearizable reads (ReadIndex) for each command, all at the leader.
    Reads {
        /// Whether the ten requests arrive together. Otherwise each completes before the next.
        are_concurrent: bool,
    },
}

/// The reads for each command of [`Mode::Reads`].
pub const READS_PER_WRITE: u64 = 9;

/// Proposals per heartbeat interval. With a heartbeat every 30 ms, this is a lightly loaded cluster
/// with about 2,000 commits per second.
pub const PROPOSALS_PER_TICK: u64 = 64;

/// A Raft workload.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Load {
    /// The cluster size. All nodes are voters.
    pub nodes: usize,
    /// The payload size of each proposal.
    pub payload_bytes: usize,
    /// The pattern in which commands are proposed.
    pub mode: Mode,
    /// The number of measured proposals. A warm-up of a tenth as many precedes them.
    pub proposals: u64,
    /// Whether log compaction is enabled, in libraries that support it.
    pub cuts_log: bool,
}

impl Load {
    /// Returns the workloads of the benchmark. With `quick`, only those with 128-byte payloads.
    ///
    /// ```
    /// use benches::raft::Load;
    /// assert_eq!(Load::all(false, true).len(), 24);
    /// assert!(Load::all(true, true).iter().all(|load| load.payload_bytes == 128));
    /// ```
    #[must_use]
    pub fn all(quick: bool, cuts_log: bool) -> Vec<Self> {
        let payloads: &[usize] = if quick { &[128] } else { &[128, 8, 1024] };
        let modes = [
            Mode::Sync { batch: 1 },
            Mode::Sync { batch: 64 },
            Mode::Pipe { batch: 64, window: 1024 },
        ];

        let mut loads = Vec::new();
        for &payload_bytes in payloads {
            for nodes in [3, 5] {
                for mode in modes {
                    let proposals = match mode {
                        Mode::Sync { batch: 1 } => 61_440,
                        _ => 256_000,
                    };
                    loads.push(Self { nodes, payload_bytes, mode, proposals, cuts_log });
                }
            }
        }

        for batch in [1, 64] {
            loads.push(Self { mode: Mode::Timed { batch }, ..loads[usize::from(batch > 1)] });
        }
        for are_concurrent in [false, true] {
            let mode = Mode::Reads { are_concurrent };
            loads.extend([3, 5].map(|nodes| Self { nodes, mode, proposals: 10_240, ..loads[0] }));
        }
        loads
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mode {
            Mode::Sync { batch } => write!(f, "sync b={batch}")?,
            Mode::Pipe { batch, .. } => write!(f, "pipe b={batch}")?,
            Mode::Timed { batch } => write!(f, "sync b={batch}, timers")?,
            Mode::Reads { are_concurrent: false } => f.write_str("9 reads per write, in turn")?,
            Mode::Reads { are_concurrent: true } => f.write_str("9 reads per write, at once")?,
        }
        write!(f, ", n={}, {} B", self.nodes, self.payload_bytes)?;
        if self.cuts_log { Ok(()) } else { f.write_str(", logs uncut") }
    }
}
