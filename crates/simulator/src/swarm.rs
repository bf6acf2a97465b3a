//! Random fault plans: which faults a run has, and how intense they are.
//!
//! A swarm plan has each fault with probability 1/2. Where the set of faults allows it, 3/4 of the
//! plans have triggered faults, 2/3 late duplicates, 2/3 unordered resume, 1/6 slow steps, 1/8
//! limited bandwidth, and 1/10 the codec. `outage.rs` has the share of outages.

use core::time::Duration;

use transport::environment::Choose;

use crate::{Delay, Episodes, Fault, FaultPlan, FaultSet, Outage, TriggeredFaults};

/// The range from which the number of an outage is drawn.
const OUTAGES: u64 = 1 << 20;

/// The largest drift that a random plan has.
pub(crate) const CLOCK_DRIFT_PPM_MAX: u32 = 100_000;

impl FaultPlan {
    /// Draws a plan with a random subset of the `enabled` faults and of their variants, each with a
    /// random intensity.
    ///
    /// This is swarm testing (Groce, Zhang, Eide, Chen and Regehr, ISSTA 2012): a fault that is
    /// always on hides the bugs that need it off. Episodes are scaled to `chaos_ns`, which is the
    /// plan's chaos phase.
    ///
    /// ```
    /// use simulator::{FaultPlan, FaultSet, Tape};
    /// let plan = FaultPlan::swarm(&mut Tape::seeded_stream(7, 1), FaultSet::all(), 10_000_000_000);
    /// assert!(plan.check().is_ok());
    /// ```
    pub fn swarm(choices: &mut impl Choose, enabled: FaultSet, chaos_ns: u64) -> Self {
        let mut plan = Self { chaos_ns, ..Self::none() };
        for fault in enabled.iter().filter(|fault| !fault.is_variant()) {
            if choices.choose(2) == 1 {
                plan.enable(fault, enabled, choices);
            }
        }
        plan.with_random_variants(choices, enabled)
    }

    /// Draws a plan with all of `faults` and all their variants, each with a random intensity.
    ///
    /// ```
    /// use simulator::{FaultPlan, FaultSet, Tape};
    /// let plan = FaultPlan::uniform(&mut Tape::seeded(7), FaultSet::all(), 10_000_000_000);
    /// assert_eq!(plan.enabled(), FaultSet::all());
    /// ```
    pub fn uniform(choices: &mut impl Choose, faults: FaultSet, chaos_ns: u64) -> Self {
        let mut plan = Self { chaos_ns, ..Self::none() };
        for fault in Fault::EVERY.into_iter().filter(|fault| faults.contains(*fault)) {
            plan.enable(fault, faults, choices);
        }
        plan
    }

    /// Replaces the plan's variants by a random subset of those in `enabled`, as
    /// [`swarm`](Self::swarm) draws them. The subset includes each variant that was named.
    ///
    /// ```
    /// use simulator::{Fault, FaultPlan, Tape};
    /// let faults = "pause".parse()?;
    /// let plans = (0..20).map(|seed| {
    ///     let choices = &mut Tape::seeded(seed);
    ///     FaultPlan::uniform(choices, faults, 4_000_000_000).with_random_variants(choices, faults)
    /// });
    /// // Each of them has pauses, and a few have slow steps.
    /// assert!(plans.filter(|plan| plan.enabled().contains(Fault::SlowStep)).count() < 10);
    /// # Ok::<(), simulator::SimulatorError>(())
    /// ```
    #[must_use]
    pub fn with_random_variants(self, choices: &mut impl Choose, enabled: FaultSet) -> Self {
        let mut plan = Fault::VARIANTS.into_iter().fold(self, Self::without);
        if enabled.contains(Fault::LateDuplicate) && !one_in(3, choices) {
            plan.enable(Fault::LateDuplicate, enabled, choices);
        }
        plan.unordered_resume = enabled.contains(Fault::UnorderedResume) && !one_in(3, choices);
        if enabled.contains(Fault::SlowStep) && one_in(6, choices) {
            plan.enable(Fault::SlowStep, enabled, choices);
        }

        // The codec and the bandwidth limit encode every message, which is slow, so they are rare.
        plan.codec = one_in(10, choices);
        if enabled.contains(Fault::Bandwidth) && one_in(8, choices) {
            plan.enable(Fault::Bandwidth, enabled, choices);
        }

        if enabled.contains(Fault::Triggered) {
            plan.triggered = TriggeredFaults::swarm(choices, enabled, plan.chaos_ns);
        }
        plan.outage = Outage::of_seed(choices.choose(OUTAGES), enabled);

        let drawn = plan.enabled();
        for variant in enabled.named().filter(|it| it.is_variant() && !drawn.contains(*it)) {
            plan.enable(variant, enabled, choices);
        }
        plan
    }

    fn enable(&mut self, fault: Fault, enabled: FaultSet, choices: &mut impl Choose) {
        let chaos_ns = self.chaos_ns;
        let mut pick = |options: &[u64]| options[choices.choose(options.len() as u64) as usize];
        let share = |parts: u64| (chaos_ns / parts).clamp(1, Delay::LONGEST_NS);
        let mut episodes = || {
            let gap_ns = share(pick(&[2, 5, 10, 20]));
            let length_ns = share(pick(&[200, 50, 20, 10]));
            Some(Episodes { gap_ns, length_ns })
        };

        match fault {
            Fault::Partition => self.partition = episodes(),
            Fault::OneWay => self.one_way = episodes(),
            Fault::Partial => self.partial = episodes(),
            Fault::Crash => self.crash = episodes(),
            Fault::Torn => self.torn = episodes(),
            Fault::DiskFailure => self.disk_failure = episodes(),
            Fault::Pause => self.pause = episodes(),
            Fault::LostDisk => self.lost_disk = episodes(),
            Fault::SlowDisk => {
                self.slow_disk = episodes();
                self.slow_sync_ns = pick(&[2_000_000, 20_000_000, 200_000_000]);
            }
            Fault::ClockJump => {
                self.clock_jump = episodes();
                self.clock_jump_ns = pick(&[10_000_000, 1_000_000_000, 3_600_000_000_000]);
            }
            Fault::Loss => self.loss_ppm = pick(&[1_000, 10_000, 50_000, 200_000]) as u32,
            Fault::Duplicate => self.duplicate_ppm = pick(&[1_000, 10_000, 50_000, 200_000]) as u32,
            Fault::Reorder => {
                self.reorder = true;
                self.reorder_ppm = pick(&[10_000, 50_000, 200_000]) as u32;
                self.reorder_hold_ns = pick(&[30_000_000, 100_000_000]);
            }
            Fault::Delay => {
                self.delay = Some(match pick(&[0, 1, 2]) {
                    0 => {
                        Delay::Uniform { min_ns: 100_000, max_ns: pick(&[10_000_000, 50_000_000]) }
                    }
                    1 => Delay::Exponential {
                        min_ns: 50_000,
                        mean_ns: pick(&[5_000_000, 30_000_000]),
                    },
                    _ => Delay::LongTail {
                        min_ns: pick(&[500_000, 2_000_000]),
                        max_ns: 5_000_000_000,
                    },
                });
            }
            Fault::ClockOffset => {
                self.clock_offset_ns = pick(&[1_000_000, 1_000_000_000, 3_600_000_000_000]);
            }
            Fault::ClockDrift => {
                self.clock_drift_ppm = pick(&[50, 500, 10_000, CLOCK_DRIFT_PPM_MAX.into()]) as u32;
            }
            // Several elections may pass before a duplicate arrives.
            Fault::LateDuplicate => self.late_duplicate_ns = share(pick(&[10, 3])),
            Fault::UnorderedResume => self.unordered_resume = true,
            // A slow step may exceed its limit, but not the longest delay.
            Fault::SlowStep => self.slow_step_ns = share(5).min(Delay::LONGEST_NS / 4),
            Fault::Bandwidth => self.bytes_per_s = Some(pick(&[100_000, 30_000, 10_000])),
            Fault::Triggered => {
                let length = Duration::from_nanos(share(pick(&[40, 16, 8])));
                self.triggered = Some(TriggeredFaults::new(enabled, length));
            }
            Fault::Outage => self.outage = Outage::nth(choices.choose(OUTAGES), enabled),
        }
    }
}

fn one_in(count: u64, choices: &mut impl Choose) -> bool {
    choices.choose(count) == count - 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Tape;

    fn plans(enabled: FaultSet) -> impl Iterator<Item = FaultPlan> {
        (0..1_000).map(move |seed| FaultPlan::swarm(&mut Tape::seeded(seed), enabled, 1 << 32))
    }

    #[test]
    fn swarm_varies_each_fault() {
        assert!(plans(FaultSet::all()).all(|plan| plan.check().is_ok()));
        let enabled = Vec::from_iter(plans(FaultSet::all()).map(|plan| plan.enabled()));
        let count = |fault| enabled.iter().filter(|set| set.contains(fault)).count();
        for fault in Fault::ALL {
            assert!((400..600).contains(&count(fault)), "{fault}");
        }
        for variant in Fault::VARIANTS {
            assert!((90..800).contains(&count(variant)), "{variant}");
        }
        assert!((60..140).contains(&plans(FaultSet::none()).filter(|plan| plan.codec).count()));
    }

    #[test]
    fn swarm_draws_only_enabled_faults() {
        for fault in Fault::EVERY {
            let mut enabled = FaultSet::all();
            enabled.remove(fault);
            for plan in plans(enabled).take(100) {
                assert!(plan.enabled().iter().all(|drawn| enabled.contains(drawn)), "{fault}");
                assert!(plan.outage.is_none_or(|outage| outage.fault != fault));
            }
        }
    }

    #[test]
    fn swarm_always_draws_a_named_variant() {
        let enabled = "slow-step,outage".parse().unwrap();
        assert!(plans(enabled).all(|plan| plan.slow_step_ns > 0 && plan.outage.is_some()));
    }

    #[test]
    fn each_fault_can_be_enabled_alone() {
        for fault in Fault::EVERY {
            let only: FaultSet = [fault].into_iter().collect();
            let plan = FaultPlan::uniform(&mut Tape::seeded(3), only, 1_000_000_000);
            assert_eq!((plan.enabled(), plan.check()), (only, Ok(())));
        }
    }
}
