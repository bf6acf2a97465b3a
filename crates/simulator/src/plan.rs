//! Fault plans: the faults of a run and their intensity, as plain data.

use serde::{Deserialize, Serialize};

use crate::{Delay, Fault, FaultSet, Outage, SimulatorError, TriggeredFaults};

/// The shortest chaos phase of a plan that has faults, but states no duration.
const CHAOS_MIN_NS: u64 = 4_000_000_000;

/// Such a phase has room for about this many episodes of its rarest fault.
const EPISODES_MIN: u64 = 4;

/// The schedule of a recurring fault: at least one episode in the chaos phase, then more after
/// random gaps.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Episodes {
    /// The mean time from the end of an episode to the start of the next, in nanoseconds; at least
    /// 1.
    pub gap_ns: u64,
    /// The mean duration of an episode, in nanoseconds.
    pub length_ns: u64,
}

/// The faults of one run. All of them end with the chaos phase, except that clocks keep their
/// offset and drift.
///
/// ```
/// use simulator::{Episodes, Fault, FaultPlan};
/// let plan = FaultPlan {
///     loss_ppm: 10_000, // one message in a hundred
///     crash: Some(Episodes { gap_ns: 500_000_000, length_ns: 100_000_000 }),
///     ..FaultPlan::none()
/// };
/// assert_eq!(plan.enabled().to_string(), "loss,crash");
/// ```
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct FaultPlan {
    /// The probability that a message is lost, in parts per million.
    pub loss_ppm: u32,
    /// The probability that a message is delivered twice, in parts per million.
    pub duplicate_ppm: u32,
    /// Whether links may reorder messages.
    pub reorder: bool,
    /// The probability that a message is held back, in parts per million, so that reordering also
    /// happens on quiet links. Requires `reorder`.
    pub reorder_ppm: u32,
    /// The mean time for which a message is held back, in nanoseconds.
    pub reorder_hold_ns: u64,
    /// A latency distribution that replaces that of the healthy network.
    pub delay: Option<Delay>,
    /// Partitions that isolate one node, a minority or half of the nodes.
    pub partition: Option<Episodes>,
    /// Partitions in one direction only.
    pub one_way: Option<Episodes>,
    /// Partial partitions: a bridge, a ring, a star or a single link.
    pub partial: Option<Episodes>,
    /// Crashes at any time, including during an fsync and right after one. The node is down for the
    /// episode, or for a small fraction of it.
    pub crash: Option<Episodes>,
    /// Crashes in the middle of writing a record.
    pub torn: Option<Episodes>,
    /// Episodes in which a node's fsyncs take `slow_sync_ns` longer. At least one fsync is
    /// affected.
    pub slow_disk: Option<Episodes>,
    /// The mean additional duration of a slow fsync, in nanoseconds.
    pub slow_sync_ns: u64,
    /// Failures of a node's next fsync. The node is down for the episode.
    pub disk_failure: Option<Episodes>,
    /// Pauses. The node handles no input during the episode, and all queued inputs afterwards.
    pub pause: Option<Episodes>,
    /// The maximum initial offset of a clock, in nanoseconds.
    pub clock_offset_ns: u64,
    /// The maximum drift of a monotonic clock, in parts per million; below 500,000.
    pub clock_drift_ppm: u32,
    /// Jumps of a wall clock.
    pub clock_jump: Option<Episodes>,
    /// The maximum size of a jump, in nanoseconds.
    pub clock_jump_ns: u64,
    /// Crashes in which a node loses its disk. They happen only if the workload [replaces the
    /// disk](crate::Workload::replace_disk).
    pub lost_disk: Option<Episodes>,
    /// The longest delay of a [late duplicate](crate::Environment::late_duplicates), in
    /// nanoseconds. It applies only with `duplicate_ppm`.
    pub late_duplicate_ns: u64,
    /// Whether nodes [resume in a random order](crate::Environment::unordered_resume).
    pub unordered_resume: bool,
    /// The step limit for random [slow steps](crate::SlowSteps), in nanoseconds, or zero for none.
    /// A fifth of them exceed it.
    pub slow_step_ns: u64,
    /// The [bandwidth](crate::Environment::bandwidth) of each link.
    pub bytes_per_s: Option<u64>,
    /// The faults that [events](crate::Environment::triggers) trigger.
    pub triggered: Option<TriggeredFaults>,
    /// One fault that outlasts the protocol's timers.
    pub outage: Option<Outage>,
    /// Whether an environment with [`swarm_codec`](crate::Environment::swarm_codec) uses its codec.
    pub codec: bool,
    /// The duration of the chaos phase, in nanoseconds. An outage adds its length, and a nonzero
    /// [`Settings::chaos_ns`](crate::Settings::chaos_ns) overrides both.
    ///
    /// If it is zero, a plan with faults gets 4 s, or enough for four episodes of each fault.
    pub chaos_ns: u64,
}

impl FaultPlan {
    /// Returns a plan without faults.
    #[must_use]
    pub fn none() -> Self {
        Self::default()
    }

    /// Returns the plan without one fault and its variants, to simplify a failing run.
    ///
    /// ```
    /// use simulator::{Fault, FaultPlan};
    /// let plan = FaultPlan { loss_ppm: 10, duplicate_ppm: 10, ..FaultPlan::none() };
    /// assert_eq!(plan.without(Fault::Loss).enabled().to_string(), "duplicate");
    /// ```
    #[must_use]
    pub fn without(mut self, fault: Fault) -> Self {
        self.triggered = self.triggered.and_then(|triggered| triggered.without(fault));
        self.outage = self.outage.filter(|outage| outage.fault != fault);
        match fault {
            Fault::Loss => (self.loss_ppm, self.bytes_per_s) = (0, None),
            Fault::Duplicate => (self.duplicate_ppm, self.late_duplicate_ns) = (0, 0),
            Fault::Reorder => {
                self.reorder = false;
                (self.reorder_ppm, self.reorder_hold_ns) = (0, 0);
            }
            Fault::Delay => {
                (self.delay, self.bytes_per_s) = (None, None);
                self.outage = self.outage.map(|outage| Outage { may_delay: false, ..outage });
            }
            Fault::Partition => self.partition = None,
            Fault::OneWay => self.one_way = None,
            Fault::Partial => self.partial = None,
            Fault::Crash => self.crash = None,
            Fault::Torn => self.torn = None,
            Fault::SlowDisk => (self.slow_disk, self.slow_sync_ns) = (None, 0),
            Fault::DiskFailure => self.disk_failure = None,
            Fault::Pause => {
                self.pause = None;
                (self.unordered_resume, self.slow_step_ns) = (false, 0);
            }
            Fault::ClockOffset => self.clock_offset_ns = 0,
            Fault::ClockDrift => self.clock_drift_ppm = 0,
            Fault::ClockJump => (self.clock_jump, self.clock_jump_ns) = (None, 0),
            Fault::LostDisk => self.lost_disk = None,
            Fault::LateDuplicate => self.late_duplicate_ns = 0,
            Fault::UnorderedResume => self.unordered_resume = false,
            Fault::SlowStep => self.slow_step_ns = 0,
            Fault::Bandwidth => self.bytes_per_s = None,
            Fault::Triggered => self.triggered = None,
            Fault::Outage => self.outage = None,
        }
        self
    }

    /// Returns the enabled faults.
    #[must_use]
    pub fn enabled(&self) -> FaultSet {
        FaultSet::exactly(Fault::EVERY.into_iter().filter(|&fault| match fault {
            Fault::Loss => self.loss_ppm > 0,
            Fault::Duplicate => self.duplicate_ppm > 0,
            Fault::Reorder => self.reorder,
            Fault::Delay => self.delay.is_some(),
            Fault::ClockOffset => self.clock_offset_ns > 0,
            Fault::ClockDrift => self.clock_drift_ppm > 0,
            Fault::LateDuplicate => self.late_duplicate_ns > 0 && self.duplicate_ppm > 0,
            Fault::UnorderedResume => self.unordered_resume,
            Fault::SlowStep => self.slow_step_ns > 0,
            Fault::Bandwidth => self.bytes_per_s.is_some(),
            Fault::Triggered => self.triggered.is_some(),
            Fault::Outage => self.outage.is_some(),
            _ => self.episodes(fault).is_some(),
        }))
    }

    /// Returns the schedule of a fault, if it is enabled and occurs in episodes.
    #[must_use]
    pub const fn episodes(&self, fault: Fault) -> Option<Episodes> {
        match fault {
            Fault::Partition => self.partition,
            Fault::OneWay => self.one_way,
            Fault::Partial => self.partial,
            Fault::Crash => self.crash,
            Fault::Torn => self.torn,
            Fault::SlowDisk => self.slow_disk,
            Fault::DiskFailure => self.disk_failure,
            Fault::Pause => self.pause,
            Fault::ClockJump => self.clock_jump,
            Fault::LostDisk => self.lost_disk,
            _ => None,
        }
    }

    /// The duration of the chaos phase, without an outage.
    pub(crate) fn phase_ns(&self) -> u64 {
        if self.chaos_ns > 0 || self.enabled().is_empty() {
            return self.chaos_ns;
        }
        let episodes = Fault::EVERY.into_iter().filter_map(|fault| self.episodes(fault));
        let phases_ns = episodes.map(|it| (it.gap_ns + it.length_ns) * EPISODES_MIN);
        phases_ns.fold(CHAOS_MIN_NS, u64::max)
    }

    /// Validates the plan.
    ///
    /// # Errors
    ///
    /// [`SimulatorError::BadPlan`] or [`SimulatorError::BadDelay`], with the reason.
    pub fn check(&self) -> Result<(), SimulatorError> {
        let bad = |field, reason| Err(SimulatorError::BadPlan { field, reason });

        let probabilities = [
            ("loss_ppm", self.loss_ppm),
            ("duplicate_ppm", self.duplicate_ppm),
            ("reorder_ppm", self.reorder_ppm),
        ];
        for (field, ppm) in probabilities {
            if ppm > 1_000_000 {
                return bad(field, "must not exceed a million");
            }
        }

        let spans = [
            ("reorder_hold_ns", self.reorder_hold_ns),
            ("slow_sync_ns", self.slow_sync_ns),
            ("clock_offset_ns", self.clock_offset_ns),
            ("clock_jump_ns", self.clock_jump_ns),
            ("late_duplicate_ns", self.late_duplicate_ns),
            ("slow_step_ns", self.slow_step_ns),
        ];
        for (field, span_ns) in spans {
            if span_ns > Delay::LONGEST_NS {
                return bad(field, "must not exceed a day");
            }
        }

        if self.reorder_ppm > 0 && !self.reorder {
            return bad("reorder_ppm", "needs reorder");
        }
        if self.clock_drift_ppm >= 500_000 {
            return bad("clock_drift_ppm", "must stay below 500,000");
        }
        if self.slow_disk.is_some() && self.slow_sync_ns == 0 {
            return bad("slow_sync_ns", "must be above zero when disks are slow");
        }
        if self.clock_jump.is_some() && self.clock_jump_ns == 0 {
            return bad("clock_jump_ns", "must be above zero when clocks jump");
        }

        for fault in Fault::EVERY {
            match self.episodes(fault) {
                Some(Episodes { gap_ns: 0, .. }) => {
                    return bad(fault.name(), "must have a gap above zero");
                }
                Some(Episodes { gap_ns, length_ns })
                    if gap_ns.max(length_ns) > Delay::LONGEST_NS =>
                {
                    return bad(fault.name(), "must not take longer than a day");
                }
                _ => {}
            }
        }

        self.triggered.map_or(Ok(()), TriggeredFaults::check)?;
        self.outage.map_or(Ok(()), Outage::check)?;
        self.delay.as_ref().map_or(Ok(()), Delay::check)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Tape;

    #[test]
    fn removing_a_fault_removes_its_variants() {
        let all = FaultPlan::uniform(&mut Tape::seeded(1), FaultSet::all(), CHAOS_MIN_NS);
        for fault in Fault::EVERY {
            let left = all.clone().without(fault).enabled();
            let mut allowed = FaultSet::all();
            allowed.remove(fault);
            assert!(left.iter().all(|other| allowed.contains(other)), "{fault}: {left}");
        }

        let nothing = Fault::ALL.into_iter().fold(all, FaultPlan::without);
        assert_eq!(nothing, FaultPlan { chaos_ns: CHAOS_MIN_NS, ..FaultPlan::none() });
    }

    #[test]
    fn chaos_phase_has_room_for_episodes() {
        let crash = |gap_ns| Some(Episodes { gap_ns, length_ns: 1 });
        let plan = |gap_ns| FaultPlan { crash: crash(gap_ns), ..FaultPlan::none() };
        assert_eq!(FaultPlan::none().phase_ns(), 0);
        assert_eq!(plan(1).phase_ns(), CHAOS_MIN_NS);
        assert!(plan(CHAOS_MIN_NS).phase_ns() > 3 * CHAOS_MIN_NS);
        assert_eq!(FaultPlan { chaos_ns: 7, ..plan(1) }.phase_ns(), 7);
    }

    #[test]
    fn invalid_plans_are_rejected() {
        let episodes = Some(Episodes { gap_ns: 1, length_ns: 1 });
        let invalid = [
            FaultPlan { loss_ppm: 1_000_001, ..FaultPlan::none() },
            FaultPlan { reorder_ppm: 1, ..FaultPlan::none() },
            FaultPlan { clock_drift_ppm: 500_000, ..FaultPlan::none() },
            FaultPlan { slow_disk: episodes, ..FaultPlan::none() },
            FaultPlan { clock_jump: episodes, ..FaultPlan::none() },
            FaultPlan { pause: Some(Episodes { gap_ns: 0, length_ns: 1 }), ..FaultPlan::none() },
            FaultPlan { delay: Some(Delay::Uniform { min_ns: 1, max_ns: 0 }), ..FaultPlan::none() },
        ];

        for plan in invalid {
            assert!(plan.check().is_err(), "{plan:?}");
        }
    }
}
