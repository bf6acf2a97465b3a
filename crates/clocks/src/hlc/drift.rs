//! Drift policies: bound how far a received timestamp may be ahead of the local wall clock.

use super::HlcStamp;
use crate::ClockError;

/// How an HLC treats a received timestamp that is too far ahead of the local wall clock.
///
/// A hybrid clock advances to the timestamps that it receives and never goes back. Without a bound,
/// one peer with a wrong clock would move every clock into the future. The bound applies only to
/// received timestamps that are ahead. Old timestamps are always accepted, and so are timestamps in
/// the first half of the clock's last millisecond.
///
/// Set the bound to the maximum skew between correct peers. It does not limit how far a restarted
/// clock may be ahead, for which [`Hlc::restore`](super::Hlc::restore) takes a separate bound. Nor
/// does it detect a wrong local wall clock: monitor [`Hlc::ahead_ms`](super::Hlc::ahead_ms) for
/// that.
///
/// There is no default policy.
///
/// ```
/// use clocks::{ClockError, DriftPolicy, Hlc, HlcStamp};
///
/// let far = HlcStamp::new(9_000, 0)?;
/// let mut strict = Hlc::new(DriftPolicy::Reject { ahead_max_ms: 500 });
/// let error = ClockError::TooFarAhead { ahead_ms: 8_000, ahead_max_ms: 500 };
/// assert_eq!(strict.receive(1_000, far), Err(error));
/// let mut lenient = Hlc::new(DriftPolicy::Clamp { ahead_max_ms: 500 });
/// assert_eq!(lenient.receive(1_000, far)?.physical_ms(), 1_500);
/// let mut trusting = Hlc::new(DriftPolicy::Off);
/// assert_eq!(trusting.receive(1_000, far)?.physical_ms(), 9_000);
/// # Ok::<(), ClockError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum DriftPolicy {
    /// Rejects the message: [`ClockError::TooFarAhead`]. Nothing that was accepted is ever
    /// misordered. The usual bound is 500 ms; 0 accepts nothing beyond the current millisecond.
    Reject {
        /// How many milliseconds ahead of `now` the receive event may be stamped.
        ahead_max_ms: u64,
    },
    /// Receives the message as if its timestamp were at the bound.
    ///
    /// The receive timestamp still exceeds every timestamp that this clock issued or accepted, and
    /// stays within the bound. However, it does **not** exceed the message's timestamp, so causal
    /// order is lost for this message. The caller can detect this with `received <= remote`.
    Clamp {
        /// How many milliseconds ahead of `now` the receive event may be stamped.
        ahead_max_ms: u64,
    },
    /// Accepts every timestamp. One message can then advance the clock to [`HlcStamp::MAX`], after
    /// which it issues no more timestamps. Use it only with trusted clocks, as in a simulation.
    Off,
}

impl DriftPolicy {
    /// The timestamp that a receive at `now_ms` must exceed, or the reason to reject the message.
    #[inline]
    pub(super) fn admit(self, now_ms: u64, remote: HlcStamp) -> Result<HlcStamp, ClockError> {
        let (Self::Reject { ahead_max_ms } | Self::Clamp { ahead_max_ms }) = self else {
            return Ok(remote);
        };
        let bound = HlcStamp::penultimate_of(now_ms.saturating_add(ahead_max_ms));
        match self {
            _ if remote <= bound => Ok(remote),
            Self::Clamp { .. } => Ok(bound),
            _ => Err(ClockError::TooFarAhead {
                ahead_ms: remote.next_physical_ms().saturating_sub(now_ms),
                ahead_max_ms,
            }),
        }
    }
}
