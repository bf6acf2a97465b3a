//! The production latency distributions of the PBS paper (LinkedIn and Yammer).
//!
//! Source: Bailis, Venkataraman, Franklin, Hellerstein and Stoica, "Probabilistically Bounded
//! Staleness for Practical Partial Quorums", VLDB 2012, table 3 and section 5.5.
//!
//! One parameter differs from the paper, whose table gives the exponent 3.35 for Yammer's writes.
//! The authors' simulator used 3.5, and only 3.5 reproduces the paper's own results (10.83 ms for
//! the write latency of N=3, R=W=1 at 99.9 %; 3.35 gives 11.1). This crate uses 3.5.

use crate::{Distribution, Network, StalenessError, Wars};

/// A latency distribution fitted to production data in the PBS paper (Bailis et al. 2012, table 3).
///
/// | fit | W | A, R and S |
/// |---|---|---|
/// | `LnkdSsd` | 8.78 % exponential of rate 1.66, 91.22 % Pareto from 0.235 with exponent 10 | the same |
/// | `LnkdDisk` | 62 % exponential of rate 0.183, 38 % Pareto from 1.05 with 1.51 | those of `LnkdSsd` |
/// | `Ymmr` | 6.1 % exponential of rate 0.0028, 93.9 % Pareto from 3 with 3.5 (printed: 3.35) | 1.8 % exponential of rate 0.0217, 98.2 % Pareto from 1.5 with 3.8 |
/// | `Wan` | those of `LnkdDisk`, and 75 ms to and from every replica but one | the same way |
///
/// ```
/// use staleness::Fit;
/// assert_eq!(Fit::LnkdDisk.wars()?.read, Fit::LnkdSsd.wars()?.write);
/// assert_eq!(Fit::Ymmr.name(), "ymmr");
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Fit {
    /// LinkedIn, solid-state disks.
    LnkdSsd,
    /// LinkedIn, spinning disks.
    LnkdDisk,
    /// Yammer, Riak.
    Ymmr,
    /// A wide-area network with one replica in each of N data centres. The reader's and the
    /// writer's data centres are chosen independently.
    Wan,
}

impl Fit {
    /// All fits.
    pub const ALL: [Self; 4] = [Self::LnkdSsd, Self::LnkdDisk, Self::Ymmr, Self::Wan];

    /// Returns the name used on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::LnkdSsd => "lnkd-ssd",
            Self::LnkdDisk => "lnkd-disk",
            Self::Ymmr => "ymmr",
            Self::Wan => "wan",
        }
    }

    /// Returns the additional one-way delay to a remote replica, in milliseconds. If it is not
    /// zero, the replicas differ and [`Exact`](crate::Exact) does not apply.
    #[must_use]
    pub const fn remote_ms(self) -> f64 {
        match self {
            Self::Wan => 75.0,
            Self::LnkdSsd | Self::LnkdDisk | Self::Ymmr => 0.0,
        }
    }

    /// Returns the delays to and from a local replica.
    ///
    /// # Errors
    ///
    /// Never fails for the published parameters.
    pub fn wars(self) -> Result<Wars, StalenessError> {
        let ssd = || exponential_pareto((0.0878, 1.66), (0.235, 10.0));
        Ok(match self {
            Self::LnkdSsd => Wars::all(ssd()?),
            Self::LnkdDisk | Self::Wan => Wars {
                write: exponential_pareto((0.62, 0.183), (1.05, 1.51))?,
                ..Wars::all(ssd()?)
            },
            Self::Ymmr => Wars {
                write: exponential_pareto((0.061, 0.0028), (3.0, 3.5))?,
                ..Wars::all(exponential_pareto((0.018, 0.0217), (1.5, 3.8))?)
            },
        })
    }

    /// Returns the network of this fit with the given number of replicas.
    ///
    /// # Errors
    ///
    /// `replicas` is not in 1..=64.
    pub fn network(self, replicas: u32) -> Result<Network, StalenessError> {
        match self {
            Self::Wan => Network::one_each(replicas, &self.wars()?, self.remote_ms()),
            Self::LnkdSsd | Self::LnkdDisk | Self::Ymmr => {
                Network::identical(replicas, &self.wars()?)
            }
        }
    }
}

/// A mixture that is exponential with probability `weight`, and Pareto otherwise.
fn exponential_pareto(
    (weight, rate): (f64, f64),
    (minimum_ms, exponent): (f64, f64),
) -> Result<Distribution, StalenessError> {
    Distribution::mixture(&[
        (weight, Distribution::exponential(rate)?),
        (1.0 - weight, Distribution::pareto(minimum_ms, exponent)?),
    ])
}
