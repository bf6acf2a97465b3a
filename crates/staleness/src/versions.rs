//! k-staleness: the probability that a read returns one of the last k versions.
//!
//! If a write never propagates beyond its quorum (*non-expanding* quorums), a read misses one write
//! with probability p = C(N-W, R) / C(N, R), and k independent writes with probability p^k (Bailis
//! et al. 2012, equation 2). This assumes that each write chooses its quorum uniformly at random.
//! Real stores propagate writes further, so under that assumption 1 - p^k is a lower bound for them.

use core::fmt;

use crate::{Quorums, StalenessError};

/// A fraction in lowest terms.
///
/// ```
/// use staleness::{Quorums, Versions};
/// let miss = Versions::of(Quorums::new(3, 1, 1)?)?.miss();
/// assert_eq!(miss.to_string(), "2/3");
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Fraction {
    numerator: u128,
    denominator: u128,
}

impl Fraction {
    /// The numerator.
    #[must_use]
    pub const fn numerator(self) -> u128 {
        self.numerator
    }

    /// The denominator, never zero.
    #[must_use]
    pub const fn denominator(self) -> u128 {
        self.denominator
    }

    /// The value as `f64`, with a relative error of at most 2^-51.
    #[must_use]
    pub const fn value(self) -> f64 {
        self.numerator as f64 / self.denominator as f64
    }

    fn times(self, numerator: u128, denominator: u128) -> Option<Self> {
        if numerator == 0 {
            let denominator = 1;
            return Some(Self { numerator, denominator });
        }

        let common = gcd(numerator, denominator).max(1);
        let (numerator, denominator) = (numerator / common, denominator / common);
        let across = gcd(self.numerator, denominator).max(1);
        let other = gcd(numerator, self.denominator).max(1);
        Some(Self {
            numerator: (self.numerator / across).checked_mul(numerator / other)?,
            denominator: (self.denominator / other).checked_mul(denominator / across)?,
        })
    }
}

impl fmt::Display for Fraction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.numerator, self.denominator)
    }
}

/// The greatest common divisor.
const fn gcd(mut a: u128, mut b: u128) -> u128 {
    while b != 0 {
        (a, b) = (b, a % b);
    }
    a
}

/// k-staleness: the probability that a read returns one of the last k versions, assuming that
/// each write reaches a uniformly random quorum, and never propagates beyond it.
///
/// **It is no bound if some replicas are nearer than others.** With three replicas in each of two
/// zones and R = W = 3, it gives 0.95 for one version. But clients use their own zone, so only half
/// of the reads see the latest write at once. Use a [`Sampler`](crate::Sampler) for such networks.
///
/// ```
/// use staleness::{Quorums, Versions};
/// let versions = Versions::of(Quorums::new(3, 1, 1)?)?;
/// // Of the last two versions, one is returned with probability 5/9.
/// assert_eq!(versions.within(2)?.to_string(), "5/9");
/// assert!((versions.within_probability(10) - 0.982_658).abs() < 1e-6);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Versions {
    miss: Fraction,
}

impl Versions {
    /// Computes the k-staleness of these quorums, with O(min(R, W)) 128-bit fraction operations.
    ///
    /// # Errors
    ///
    /// The fraction overflows 128 bits, which cannot happen with at most 64 replicas.
    pub fn of(quorums: Quorums) -> Result<Self, StalenessError> {
        Self::among(
            u64::from(quorums.replicas()),
            u64::from(quorums.read()),
            u64::from(quorums.write()),
        )
    }

    /// Like [`of`](Self::of), but without the limit of 64 replicas.
    ///
    /// # Errors
    ///
    /// A quorum that is not in 1..=`replicas`, or a fraction that does not fit 128 bits.
    ///
    /// ```
    /// use staleness::Versions;
    /// let miss = Versions::among(100, 30, 30)?.miss().value();
    /// assert!((miss / 1.884_349_030_2e-6 - 1.0).abs() < 1e-10);
    /// # Ok::<(), staleness::StalenessError>(())
    /// ```
    pub fn among(replicas: u64, read: u64, write: u64) -> Result<Self, StalenessError> {
        let valid = 1..=replicas;
        if !valid.contains(&read) || !valid.contains(&write) {
            let saturate = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
            return Err(StalenessError::NotQuorums {
                replicas: saturate(replicas),
                read: saturate(read),
                write: saturate(write),
            });
        }

        let mut miss = Fraction { numerator: 1, denominator: 1 };
        // C(N-W, R) / C(N, R) = product of (N-W-i) / (N-i) over i < R; it is zero as soon as one
        // factor is. R and W can be swapped, and the smaller has fewer factors.
        let (fewer, more) = (read.min(write), read.max(write));
        for i in 0..fewer {
            let others = u128::from((replicas - more).saturating_sub(i));
            miss = miss
                .times(others, u128::from(replicas - i))
                .ok_or(StalenessError::FractionOverflow)?;
            if others == 0 {
                break;
            }
        }
        Ok(Self { miss })
    }

    /// Returns p, the probability that a read misses the last write.
    #[must_use]
    pub const fn miss(self) -> Fraction {
        self.miss
    }

    /// Returns 1 - p^k, the exact probability that a read returns one of the last `k` versions.
    ///
    /// # Errors
    ///
    /// The fraction does not fit 128 bits.
    pub fn within(self, k: u32) -> Result<Fraction, StalenessError> {
        let overflow = StalenessError::FractionOverflow;
        let power = |base: u128| base.checked_pow(k);
        let parts = (power(self.miss.numerator), power(self.miss.denominator));
        let (Some(missed), Some(denominator)) = parts else {
            return Err(overflow);
        };
        // The numerator and denominator of p are coprime, so the difference and the denominator are
        // too.
        Ok(Fraction { numerator: denominator - missed, denominator })
    }

    /// Like [`within`](Self::within), but returns an `f64` and cannot overflow.
    #[must_use]
    pub fn within_probability(self, k: u32) -> f64 {
        1.0 - crate::real::whole_power(self.miss.value(), k)
    }
}
