//! A fault plan alone determines the chaos phase and the variants of a run.

use std::time::Duration;

use simulator::{
    Delay, Fault, FaultCounts, FaultPlan, FaultSet, Outage, Outcome, Settings, Tape, TimelineEntry,
};

use crate::common::{Bug, SECOND, count, episodes, ping};

fn run(settings: &Settings, seed: u64) -> Outcome {
    count(settings, Bug::None, 200, Tape::seeded(seed))
}

fn time_of(outcome: &Outcome, text: &str) -> Duration {
    let is_it = |entry: &&TimelineEntry| entry.text.contains(text);
    let entry = outcome.timeline.entries().find(is_it);
    Duration::from_nanos(entry.unwrap_or_else(|| panic!("{}", outcome.timeline)).at_ns)
}

#[test]
fn plan_has_its_chaos_phase_unless_the_settings_do() {
    let written = FaultPlan { crash: episodes(200, 10), ..FaultPlan::none() };
    let drawn = FaultPlan::uniform(&mut Tape::seeded(1), "torn".parse().unwrap(), 2 * SECOND);
    for (plan, chaos_ns, healed_s) in [(&written, 0, 4), (&drawn, 0, 2), (&drawn, SECOND, 1)] {
        let outcome = run(&Settings { plan: plan.clone(), chaos_ns, ..Settings::new(3) }, 1);
        assert_eq!(time_of(&outcome, "all faults healed"), Duration::from_secs(healed_s));
        assert_eq!(outcome.silent_faults, []);
    }
}

#[test]
fn outage_postpones_other_faults_and_only_a_planned_end() {
    let plan = FaultPlan {
        crash: episodes(500, 10),
        outage: Outage::nth(0, FaultSet::all()),
        chaos_ns: 4 * SECOND,
        ..FaultPlan::none()
    };
    let settings = Settings { plan, ..Settings::new(3) };
    let outcome = run(&settings, 1);
    assert_eq!(time_of(&outcome, "all faults healed"), Duration::from_secs(74));
    assert!(outcome.holds() && outcome.faults.get(Fault::Crash) < 20, "{}", outcome.faults);

    for (chaos_s, outages) in [(3, 0), (4, 0), (10, 1), (100, 1)] {
        let outcome = run(&Settings { chaos_ns: chaos_s * SECOND, ..settings.clone() }, 1);
        assert_eq!(time_of(&outcome, "all faults healed"), Duration::from_secs(chaos_s));
        assert_eq!(outcome.faults.get(Fault::Outage), outages);
    }
}

#[test]
fn each_variant_is_counted_and_can_be_switched_off() {
    let injected = |list: String| {
        let mut counts = FaultCounts::default();
        for seed in 0..10 {
            let choices = &mut Tape::seeded_stream(seed, 1);
            let plan = FaultPlan::uniform(choices, list.parse().unwrap(), SECOND);
            let settings = Settings { plan, chaos_ns: 2 * SECOND, ..Settings::new(3) };
            counts.merge(&run(&settings, seed).faults);
        }
        counts
    };

    let parents = "loss,duplicate,delay,crash,pause";
    let all = injected(parents.to_owned());
    for variant in Fault::VARIANTS {
        assert!(all.get(variant) > 0, "{variant}: {all}");
        assert_eq!(injected(format!("{parents},-{variant}")).get(variant), 0, "{variant}");
    }
}

#[test]
fn outage_begins_while_a_message_is_in_flight() {
    let outage = Outage::nth(0, "pause".parse().unwrap()).map(|it| Outage { length_ns: 1, ..it });
    let plan = FaultPlan { outage, ..FaultPlan::none() };
    let settings = Settings { plan, delay: Delay::Constant { ns: 1_000 }, ..Settings::new(2) };
    let interval = Duration::from_millis(20);
    for seed in 0..10 {
        let (outcome, _) =
            ping(&settings, interval, 200, Duration::from_secs(5), Tape::seeded(seed));
        let since_ping_ns = time_of(&outcome, "an outage").as_nanos() % interval.as_nanos();
        assert!(since_ping_ns <= 1_000, "{}", outcome.timeline);
    }
}
