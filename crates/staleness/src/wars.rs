//! The WARS latency model: write, acknowledgement, read and response delays.

use crate::{Distribution, StalenessError};

/// The four one-way delays between a coordinator and a replica in the WARS model (Bailis et al.
/// 2012).
///
/// ```
/// use staleness::{Distribution, Wars};
/// let quick = Distribution::exponential(1.0)?;
/// let slow = Distribution::exponential(0.1)?;
/// let wars = Wars { write: slow, ..Wars::all(quick) };
/// assert_eq!(wars.ack, wars.response);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Wars {
    /// W: the write request. The replica has the value as soon as it arrives.
    pub write: Distribution,
    /// A: the acknowledgement, back to the coordinator.
    pub ack: Distribution,
    /// R: the read request. The replica reads its value when it arrives.
    pub read: Distribution,
    /// S: the read response, back to the coordinator.
    pub response: Distribution,
}

impl Wars {
    /// Uses the same distribution for all four delays.
    #[must_use]
    pub fn all(each: Distribution) -> Self {
        Self { write: each.clone(), ack: each.clone(), read: each.clone(), response: each }
    }

    /// Adds a constant to all four delays.
    ///
    /// # Errors
    ///
    /// The shift, or the sum of all shifts, is not in 0..=10^9 ms.
    pub fn plus(self, shift_ms: f64) -> Result<Self, StalenessError> {
        Ok(Self {
            write: self.write.plus(shift_ms)?,
            ack: self.ack.plus(shift_ms)?,
            read: self.read.plus(shift_ms)?,
            response: self.response.plus(shift_ms)?,
        })
    }

    /// Adds `there_ms` to both requests, and `back_ms` to both responses.
    pub(super) fn with_distance(self, there_ms: f64, back_ms: f64) -> Result<Self, StalenessError> {
        Ok(Self {
            write: self.write.plus(there_ms)?,
            ack: self.ack.plus(back_ms)?,
            read: self.read.plus(there_ms)?,
            response: self.response.plus(back_ms)?,
        })
    }
}
