//! Quorum sizes (N, R, W) and the read fan-out.

use core::fmt;

use crate::StalenessError;

/// The maximum number of replicas.
pub const REPLICAS_MAX: u32 = 64;

/// Dynamo-style quorum sizes: of N replicas, a read waits for R responses and a write for W
/// acknowledgements.
///
/// ```
/// use staleness::Quorums;
/// let quorums = Quorums::new(3, 1, 2)?;
/// assert!(!quorums.intersect());
/// assert_eq!(quorums.to_string(), "N=3 R=1 W=2");
/// assert!(Quorums::new(3, 0, 2).is_err());
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Quorums {
    replicas: u32,
    read: u32,
    write: u32,
}

impl Quorums {
    /// Creates quorum sizes with N = `replicas`, R = `read` and W = `write`.
    ///
    /// # Errors
    ///
    /// More than 64 replicas, or a quorum that is not in 1..=`replicas`.
    pub fn new(replicas: u32, read: u32, write: u32) -> Result<Self, StalenessError> {
        let (what, max) = ("replicas", REPLICAS_MAX as usize);
        if replicas > REPLICAS_MAX {
            let count = replicas as usize;
            return Err(StalenessError::TooMany { what, count, max });
        }
        let valid = 1..=replicas;
        if !valid.contains(&read) || !valid.contains(&write) {
            return Err(StalenessError::NotQuorums { replicas, read, write });
        }
        Ok(Self { replicas, read, write })
    }

    /// Returns the number of replicas, N.
    #[must_use]
    pub const fn replicas(self) -> u32 {
        self.replicas
    }

    /// Returns the read quorum size, R.
    #[must_use]
    pub const fn read(self) -> u32 {
        self.read
    }

    /// Returns the write quorum size, W.
    #[must_use]
    pub const fn write(self) -> u32 {
        self.write
    }

    /// Returns whether R + W > N, in which case no read is stale.
    #[must_use]
    pub const fn intersect(self) -> bool {
        self.read + self.write > self.replicas
    }
}

impl fmt::Display for Quorums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { replicas, read, write } = self;
        write!(f, "N={replicas} R={read} W={write}")
    }
}

/// The read fan-out: which replicas a read contacts. Writes always go to all replicas.
///
/// The choice affects both latency and staleness. Dynamo and the PBS paper's simulator contact all
/// replicas. Cassandra and its PBS predictor contact only R.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum ReadFanout {
    /// Contact all N replicas, and use the first R responses.
    #[default]
    All,
    /// Contact R replicas chosen uniformly at random, and wait for all of them.
    Quorum,
}
