//! The driver loop for Raft libraries: all nodes in one thread, in-memory storage, no message loss.
//!
//! A *sweep* processes each node's pending work in ID order (append to storage, apply committed
//! entries, collect messages), then delivers the collected messages in order. Applying a command
//! counts it and reads its first byte. Unless the load enables timers, time advances only before
//! the measurement.

use crate::{Error, Sample, measure};

use super::{Load, Mode, PROPOSALS_PER_TICK, READS_PER_WRITE};

/// The byte that every payload begins with, so that applied payloads can be checked.
const FIRST_BYTE: u8 = 7;

/// Commands applied by one node.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Tally {
    /// The number of commands.
    pub count: u64,
    /// The sum of their first bytes.
    pub first_bytes: u64,
}

impl Tally {
    /// Applies one command.
    ///
    /// ```
    /// let mut tally = benches::raft::Tally::default();
    /// tally.apply(&[7, 1]);
    /// assert_eq!((tally.count, tally.first_bytes), (1, 7));
    /// ```
    pub fn apply(&mut self, payload: &[u8]) {
        self.count += 1;
        self.first_bytes += u64::from(payload.first().copied().unwrap_or(0));
    }
}

/// A whole cluster of one library, with its driver.
pub trait Cluster: Sized {
    /// The library and its version.
    const NAME: &'static str;
    /// The enabled features of the library, and any that its driver adds.
    const FEATURES: &'static str;
    /// Whether the library is Concord's.
    const OURS: bool = false;
    /// Whether the library has timers, and so supports [`tick`](Self::tick).
    const HAS_TIMERS: bool = false;
    /// Whether the library has linearizable reads, and so supports [`read`](Self::read).
    const HAS_READS: bool = false;

    /// Creates a cluster of `nodes` voters, led by the first. With `cuts_log`, a library that
    /// supports log compaction compacts every 8192 applied entries, and keeps 1024.
    ///
    /// # Errors
    ///
    /// The library rejected the configuration, or no leader was elected.
    fn new(nodes: usize, cuts_log: bool) -> Result<Self, Error>;

    /// Proposes `count` fresh copies of `payload` at the leader.
    ///
    /// # Errors
    ///
    /// The library rejected a proposal.
    fn propose(&mut self, payload: &[u8], count: usize) -> Result<(), Error>;

    /// Requests `count` linearizable reads at the leader.
    fn read(&mut self, count: u64) {
        let _ = count;
    }

    /// The reads that a quorum has confirmed, and whose index the leader has applied.
    fn served_reads(&self) -> u64 {
        0
    }

    /// Runs one sweep. Returns `false` if there was nothing to do.
    ///
    /// # Errors
    ///
    /// The library rejected a message.
    fn sweep(&mut self) -> Result<bool, Error>;

    /// Advances time by one heartbeat interval on every node.
    ///
    /// # Errors
    ///
    /// The library returned an error, or has no timers.
    fn tick(&mut self) -> Result<(), Error> {
        Err(Error::Refused { contender: Self::NAME, why: "it has no timers".into() })
    }

    /// The commands that node `node` applied; node 0 is the leader.
    fn applied(&self, node: usize) -> Tally;

    /// Messages between nodes so far.
    fn messages(&self) -> u64;
}

/// A library under comparison, with the function that runs it.
#[derive(Clone, Copy, Debug)]
pub struct Contender {
    /// The library and its version.
    pub name: &'static str,
    /// The enabled features of the library.
    pub features: &'static str,
    /// Whether the library is Concord's.
    pub ours: bool,
    /// Whether the library supports workloads with timers.
    pub has_timers: bool,
    has_reads: bool,
    run: fn(&Load) -> Result<Sample, Error>,
}

impl Contender {
    /// The contender that runs `C`.
    #[must_use]
    pub const fn of<C: Cluster>() -> Self {
        Self {
            name: C::NAME,
            features: C::FEATURES,
            ours: C::OURS,
            has_timers: C::HAS_TIMERS,
            has_reads: C::HAS_READS,
            run: drive::<C>,
        }
    }

    /// Whether the library has the features that `load` needs.
    #[must_use]
    pub const fn supports(&self, load: &Load) -> bool {
        match load.mode {
            Mode::Sync { .. } | Mode::Pipe { .. } => true,
            Mode::Timed { .. } => self.has_timers,
            Mode::Reads { .. } => self.has_reads,
        }
    }

    /// Runs `load` on a fresh cluster.
    ///
    /// # Errors
    ///
    /// The cluster stalled, lost commands or rejected an input.
    pub fn run(&self, load: &Load) -> Result<Sample, Error> {
        (self.run)(load)
    }
}

/// Runs `load` on a fresh cluster: a tenth as warm-up, then the measured part, then a check that
/// every node applied every command.
///
/// # Errors
///
/// The cluster stalled, lost commands or rejected an input.
pub fn drive<C: Cluster>(load: &Load) -> Result<Sample, Error> {
    let payload = vec![FIRST_BYTE; load.payload_bytes];
    let mut cluster = C::new(load.nodes, load.cuts_log)?;
    run_proposals(&mut cluster, load.mode, &payload, load.proposals / 10)?;

    let (commits, messages) = (cluster.applied(0).count, cluster.messages());
    let (result, usage) =
        measure(|| run_proposals(&mut cluster, load.mode, &payload, load.proposals));
    result?;
    let sample = Sample {
        operations: cluster.applied(0).count - commits,
        messages: cluster.messages() - messages,
        usage,
    };
    check(&mut cluster, load, &payload)?;
    Ok(sample)
}

/// Proposes `proposals` commands, and returns when the leader has applied them.
fn run_proposals<C: Cluster>(
    cluster: &mut C,
    mode: Mode,
    payload: &[u8],
    proposals: u64,
) -> Result<(), Error> {
    let start = cluster.applied(0).count;
    let (mut proposed, mut ticks) = (0_u64, 0);
    while cluster.applied(0).count - start < proposals {
        let committed = cluster.applied(0).count - start;
        let stalled = Error::Stalled { contender: C::NAME, done: committed, wanted: proposals };
        if matches!(mode, Mode::Timed { .. }) && proposed / PROPOSALS_PER_TICK > ticks {
            ticks = proposed / PROPOSALS_PER_TICK;
            cluster.tick()?;
        }

        match mode {
            Mode::Sync { batch } | Mode::Timed { batch } => {
                let batch = batch.min(usize::try_from(proposals - proposed).unwrap_or(batch));
                cluster.propose(payload, batch)?;
                proposed += batch as u64;
                while cluster.sweep()? {}
                if cluster.applied(0).count - start < proposed {
                    return Err(stalled);
                }
            }
            Mode::Reads { are_concurrent } => {
                let wanted = cluster.served_reads() + READS_PER_WRITE;
                write_and_read(cluster, payload, are_concurrent)?;
                if cluster.served_reads() != wanted || cluster.applied(0).count - start == committed
                {
                    return Err(stalled);
                }
            }
            Mode::Pipe { batch, window } => {
                let left = usize::try_from(proposals - proposed).unwrap_or(batch);
                let batch = if proposed - committed < window { batch.min(left) } else { 0 };
                if batch > 0 {
                    cluster.propose(payload, batch)?;
                    proposed += batch as u64;
                }
                if !cluster.sweep()? && batch == 0 {
                    return Err(stalled);
                }
            }
        }
    }
    Ok(())
}

/// Requests one command and its reads, and sweeps until the cluster is idle.
fn write_and_read<C: Cluster>(
    cluster: &mut C,
    payload: &[u8],
    are_concurrent: bool,
) -> Result<(), Error> {
    cluster.propose(payload, 1)?;
    if are_concurrent {
        cluster.read(READS_PER_WRITE);
    } else {
        for _ in 0..READS_PER_WRITE {
            while cluster.sweep()? {}
            cluster.read(1);
        }
    }
    while cluster.sweep()? {}
    Ok(())
}

/// Checks that every node applied every command with the right bytes. One extra proposal first
/// propagates the commit index to the followers.
fn check<C: Cluster>(cluster: &mut C, load: &Load, payload: &[u8]) -> Result<(), Error> {
    while cluster.sweep()? {}
    let wanted = cluster.applied(0).count;
    cluster.propose(payload, 1)?;
    while cluster.sweep()? {}

    for node in 0..load.nodes {
        let tally = cluster.applied(node);
        let bytes_match = tally.first_bytes == tally.count * u64::from(FIRST_BYTE);
        if tally.count < wanted || !bytes_match {
            return Err(Error::Lost { contender: C::NAME, node, done: tally.count, wanted });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Cluster, Tally, drive};
    use crate::Error;
    use crate::raft::raft_core::RaftCore;
    use crate::raft::{Load, Mode};

    /// A mock cluster that applies all proposals in each sweep, or none if `STALLED`.
    struct Mock<const STALLED: bool> {
        waiting: u64,
        tally: Tally,
        ticks: u64,
    }

    impl<const STALLED: bool> Cluster for Mock<STALLED> {
        const NAME: &'static str = "instant";
        const FEATURES: &'static str = "none";

        fn new(_: usize, _: bool) -> Result<Self, Error> {
            let tally = Tally::default();
            Ok(Self { waiting: 0, tally, ticks: 0 })
        }

        fn propose(&mut self, _: &[u8], count: usize) -> Result<(), Error> {
            self.waiting += count as u64;
            Ok(())
        }

        fn sweep(&mut self) -> Result<bool, Error> {
            let busy = self.waiting > 0 && !STALLED;
            while self.waiting > 0 && !STALLED {
                self.waiting -= 1;
                self.tally.apply(&[7]);
            }
            Ok(busy)
        }

        fn tick(&mut self) -> Result<(), Error> {
            self.ticks += 1;
            Ok(())
        }

        fn applied(&self, _: usize) -> Tally {
            self.tally
        }

        fn messages(&self) -> u64 {
            self.tally.count * 2
        }
    }

    fn loads() -> impl Iterator<Item = Load> {
        let modes = [Mode::Sync { batch: 64 }, Mode::Pipe { batch: 64, window: 128 }];
        modes.into_iter().map(|mode| Load {
            nodes: 3,
            payload_bytes: 8,
            mode,
            proposals: 1_000,
            cuts_log: true,
        })
    }

    #[test]
    fn sample_excludes_warm_up() {
        for load in loads() {
            let sample = drive::<Mock<false>>(&load).unwrap();
            assert_eq!((sample.operations, sample.messages), (1_000, 2_000), "{load}");
        }
    }

    #[test]
    fn timed_mode_ticks_every_64_proposals() {
        let (mode, payload) = (Mode::Timed { batch: 64 }, [7]);
        let timed = loads().map(|load| Load { mode, ..load });
        for (load, ticks) in loads().zip([0; 2]).chain(timed.zip([9; 2])) {
            let mut cluster = Mock::<false>::new(3, true).unwrap();
            super::run_proposals(&mut cluster, load.mode, &payload, 640).unwrap();
            // One tick precedes each batch of 64 proposals, except the first.
            assert_eq!(cluster.ticks, ticks, "{load}");
        }
    }

    #[test]
    fn every_read_must_be_served() {
        for (load, are_concurrent) in loads().zip([false, true]) {
            let load = Load { mode: Mode::Reads { are_concurrent }, proposals: 20, ..load };
            assert!(matches!(drive::<Mock<false>>(&load), Err(Error::Stalled { .. })));
            assert_eq!(drive::<RaftCore>(&load).unwrap().operations, 20);
        }
    }

    #[test]
    fn stalled_cluster_is_an_error() {
        for load in loads() {
            let error = drive::<Mock<true>>(&load).unwrap_err();
            assert!(matches!(error, Error::Stalled { done: 0, .. }), "{error}");
        }
    }
}
