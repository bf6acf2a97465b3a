//! The last-writer-wins register: the write with the greatest (hybrid timestamp, actor).
//!
//! Invariant: the pair never decreases. A local write is stamped above the value that it replaces,
//! so one actor never uses a timestamp twice in one register.

use clocks::{ClockError, Hlc, HlcStamp};

use super::{ActorId, Merge};

/// A register in which the latest write wins, by hybrid logical clock ([`Hlc`]). The greater actor
/// wins a tie.
///
/// A write always wins over the writes that its replica has seen, even if its wall clock is behind.
/// Of concurrent writes all but one are discarded; [`MvRegister`](super::MvRegister) keeps them.
///
/// ```
/// use stores::crdt::{DriftPolicy, Hlc, LwwRegister, Merge};
///
/// let (mut here, mut our_clock) = (LwwRegister::new(), Hlc::new(DriftPolicy::Off));
/// let (mut there, mut their_clock) = (LwwRegister::new(), Hlc::new(DriftPolicy::Off));
/// there.set(&'b', "draft", &mut their_clock, 5_000)?;
/// here.merge(&there);
///
/// here.set(&'a', "final", &mut our_clock, 4_000)?; // This wall clock is a second behind.
/// there.merge(&here);
/// assert_eq!(there.get(), Some(&"final"));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[doc(alias = "LWWReg")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize), serde(transparent))]
pub struct LwwRegister<T, A = ActorId> {
    last: Option<Write<T, A>>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
struct Write<T, A> {
    stamp: HlcStamp,
    actor: A,
    value: T,
}

impl<T, A> LwwRegister<T, A> {
    /// A register without a value.
    #[must_use]
    pub const fn new() -> Self {
        Self { last: None }
    }

    /// The value; `None` before the first write.
    #[must_use]
    pub fn get(&self) -> Option<&T> {
        self.last.as_ref().map(|write| &write.value)
    }

    /// The timestamp of the value.
    #[must_use]
    pub fn stamp(&self) -> Option<HlcStamp> {
        self.last.as_ref().map(|write| write.stamp)
    }
}

impl<T, A: Ord + Clone> LwwRegister<T, A> {
    /// Writes a value, and returns its timestamp. `now_ms` is the wall clock in milliseconds since
    /// the Unix epoch.
    ///
    /// # Errors
    ///
    /// Those of [`Hlc::receive`] for the timestamp of the present value.
    /// [`ClockError::TooFarAhead`] also if the clock's policy clamps that timestamp, because the
    /// write would lose. The register is then unchanged.
    pub fn set(
        &mut self,
        actor: &A,
        value: T,
        clock: &mut Hlc,
        now_ms: u64,
    ) -> Result<HlcStamp, ClockError> {
        let present = self.stamp().unwrap_or(HlcStamp::MIN);
        let stamp = clock.receive(now_ms, present)?;
        if stamp <= present {
            let ahead_ms = present.physical_ms().saturating_sub(now_ms);
            let ahead_max_ms = stamp.physical_ms().saturating_sub(now_ms);
            return Err(ClockError::TooFarAhead { ahead_ms, ahead_max_ms });
        }
        self.set_at(actor, value, stamp);
        Ok(stamp)
    }

    /// Writes a value under a timestamp that the caller chose, and returns whether it won. An actor
    /// must not use one timestamp for two values.
    pub fn set_at(&mut self, actor: &A, value: T, stamp: HlcStamp) -> bool {
        let wins = self.loses_to(stamp, actor);
        if wins {
            self.last = Some(Write { stamp, actor: actor.clone(), value });
        }
        wins
    }

    fn loses_to(&self, stamp: HlcStamp, actor: &A) -> bool {
        self.last.as_ref().is_none_or(|ours| (ours.stamp, &ours.actor) < (stamp, actor))
    }
}

/// O(1). The value is cloned only if it wins.
impl<T: Clone, A: Ord + Clone> Merge for LwwRegister<T, A> {
    fn merge(&mut self, other: &Self) -> bool {
        let wins = other.last.as_ref().is_some_and(|it| self.loses_to(it.stamp, &it.actor));
        if wins {
            self.last.clone_from(&other.last);
        }
        wins
    }
}

impl<T, A> Default for LwwRegister<T, A> {
    fn default() -> Self {
        Self::new()
    }
}
