//! `Campaign::eventually`, and other violations long after healing.
#![cfg(feature = "checker")]

#[path = "../../examples/convergence/gossip.rs"]
mod gossip;

use std::convert::Infallible;
use std::time::Duration;

use simulator::transport::{Context, Describe, Input, NodeId, Process, Recover, Stored, Time};
use simulator::{Campaign, Cluster, Trial};

const SECOND: Duration = Duration::from_secs(1);

/// Sends a message to n0 at the interval of its configuration, if it has one.
struct Ticker {
    interval: Option<Duration>,
    last: Time,
    /// It tosses a coin with each message.
    heads: u64,
}

impl Process for Ticker {
    type Message = ();
    type Request = ();
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if matches!(input, Input::Wake) {
            self.last = cx.now();
            self.heads += cx.choose(2);
            cx.send(NodeId(0), ());
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.last + self.interval?)
    }
}

impl Recover for Ticker {
    type Config = Option<Duration>;
    type Error = Infallible;

    fn recover(interval: &Self::Config, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { interval: *interval, last: Time::ZERO, heads: 0 })
    }
}

impl Describe for Ticker {}

/// A check that is true in the seconds after healing that `pattern` marks with `+`.
fn following(pattern: &str) -> impl Fn(&Cluster<'_, Ticker>) -> Result<(), String> {
    move |cluster| {
        let second = cluster.now().since(Time::ZERO + Trial::default().chaos).as_secs();
        let is_true = pattern.as_bytes().get(second as usize) == Some(&b'+');
        if is_true { Ok(()) } else { Err(format!("second {second}")) }
    }
}

/// The violation of a check that has 3 s to become true for 2 s.
fn violation(pattern: &str) -> Option<String> {
    let campaign = Campaign::<Ticker>::new(&[None, Some(SECOND)])
        .trial(Trial { faults: "none".parse().unwrap(), clients: 0, ..Trial::default() })
        .eventually("agreement", 3 * SECOND, 2 * SECOND, following(pattern));
    let report = campaign.test_nodes(|_, _| ()).simulate(0..2).unwrap();
    assert_eq!(report.holds(), report.failure.is_none(), "{report}");
    report.failure.map(|failure| failure.violation.detail)
}

#[test]
fn check_must_become_true_by_its_deadline() {
    assert_eq!(violation("++++"), None);
    assert!(violation("+++-").is_some());
    assert_eq!(violation("+-+++"), None);
    assert!(violation("----+++").unwrap().ends_with("without faults or requests: second 3"));
}

#[test]
fn check_must_last_after_its_deadline() {
    assert!(violation("--+-+++").unwrap().starts_with("it held for only 1"));
    assert!(violation("---+-+++").unwrap().starts_with("it held for only 1"));
}

#[test]
fn minimized_run_has_randomness_after_healing() {
    let test = Campaign::<Ticker>::new(&[Some(SECOND)])
        .eventually("impossible", 100 * SECOND, SECOND, |cluster| {
            Err(cluster.process(NodeId(0)).unwrap().heads.to_string())
        })
        .test_nodes(|_, _| ());
    let failure = test.simulate(0..1).unwrap().failure.unwrap();
    let (report, _) = test.replay(&test.minimize(&failure)).unwrap();

    let detail = report.failure.unwrap().violation.detail;
    let heads: u64 = detail.rsplit(' ').next().unwrap().parse().unwrap();
    assert!((25..75).contains(&heads), "{detail}");
}

#[test]
fn silent_nodes_may_take_longer_than_the_progress_limit() {
    let run = |pattern: &str| {
        // The pattern counts from the end of a chaos phase that no outage extends.
        let campaign = Campaign::<Ticker>::new(&[None])
            .trial(Trial { faults: "-outage".parse().unwrap(), ..Trial::default() })
            .eventually("first", SECOND, Duration::ZERO, |_| Ok(()))
            .eventually("second", 100 * SECOND, 100 * SECOND, following(pattern));
        campaign.test_nodes(|_, _| ()).probe_each_node().simulate(0..3).unwrap()
    };
    assert!(run(&"+".repeat(101)).holds());
    assert_eq!(run("-").failure.unwrap().violation.rule, "second");
}

#[test]
fn lost_update_is_minimized_and_replayed() {
    let configs = [false, true].map(gossip::configs);
    let [broken, correct] = configs.each_ref().map(|configs| gossip::test(configs));
    assert!(correct.simulate(0..20).unwrap().holds());

    let failure = broken.simulate(0..100).unwrap().failure.unwrap();
    let replay = broken.minimize(&failure);
    let (report, diagram) = broken.replay(&replay).unwrap();
    for part in ["breaks convergence", "the counters are [", "\n  faults: "] {
        assert!(report.to_string().contains(part), "{report}");
    }
    assert!(diagram.text().lines().count() < 60, "{}", diagram.text());
    assert!(correct.replay(&replay).unwrap().0.holds());
}

#[test]
fn late_violation_shows_the_faults_and_the_end() {
    let configs = [None, Some(SECOND / 1_000)];
    let test = Campaign::<Ticker>::new(&configs)
        .trial(Trial { faults: "crash".parse().unwrap(), ..Trial::default() })
        .eventually("patience", SECOND, 60 * SECOND, |_| Ok(()))
        .always("early", |cluster| cluster.now() < Time::ZERO + 40 * SECOND)
        .test_nodes(|_, _| ());
    let mut failures = (0..20).filter_map(|seed| test.simulate(seed..seed + 1).unwrap().failure);
    let failure = failures.find(|it| it.outcome.faults.iter().next().is_some()).unwrap();

    // A failure that does not reproduce is left as it is, which saves the minimization.
    let passing = Campaign::<Ticker>::new(&[None, None])
        .trial(Trial { faults: "crash".parse().unwrap(), ..Trial::default() });
    let (report, diagram) = test.replay(&passing.test_nodes(|_, _| ()).minimize(&failure)).unwrap();
    assert!(report.to_string().contains("\n  faults: "), "{report}");
    let text = diagram.text();
    for part in [" restarts", "the trace is cut here", " 39990."] {
        assert!(text.contains(part), "{part}");
    }
}

#[test]
#[ignore = "a longer campaign: 10,000 seeds"]
fn gossip_converges_for_many_seeds() {
    let report = gossip::test(&gossip::configs(true)).simulate(0..10_000).unwrap();
    assert!(report.holds() && report.notes().is_empty(), "{report}");
}
