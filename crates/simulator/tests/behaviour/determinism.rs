//! Determinism: a tape gives the same run on every platform, in every build and process.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use crate::common::{Arrivals, Bug, SECOND, count, ping};
use expect_test::expect;
use simulator::{
    FaultPlan, FaultSet, Outcome, Settings, SimulatorError, Tape, check_determinism, run,
};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time};

fn swarm_settings(seed: u64, nodes: u32) -> Settings {
    let mut plan_tape = Tape::seeded_stream(seed, 1);
    Settings {
        plan: FaultPlan::swarm(&mut plan_tape, FaultSet::all(), 2 * SECOND),
        chaos_ns: 2 * SECOND,
        ..Settings::new(nodes)
    }
}

/// The hashes are the same in debug and release builds, on every machine. If they change, old seeds
/// and artefacts no longer replay, which needs a changelog entry.
#[test]
fn golden_seeds_keep_their_hashes() {
    let hash = |seed| count(&swarm_settings(seed, 5), Bug::None, 50, Tape::seeded(seed)).hash;
    let lines = Vec::from_iter((0..6).map(|seed| format!("{:016x}\n", hash(seed))));
    expect![[r#"
        8450e2c4f80ca543
        a3dddfd6e378d95b
        7efcd5513d8591fd
        fde83fddb96bef4c
        7e0ac48937428492
        45a7ab3548316662
    "#]]
    .assert_eq(&lines.concat());

    let settings = Settings::new(3);
    let (outcome, _) =
        ping(&settings, Duration::from_millis(1), 100, Duration::from_secs(1), Tape::seeded(1));
    expect!["04b0c27a4e7ac511"].assert_eq(&format!("{:016x}", outcome.hash));
}

#[test]
fn replay_reproduces_seeded_run() {
    for seed in 0..30 {
        let settings = swarm_settings(seed, 4);
        let first = count(&settings, Bug::None, 50, Tape::seeded(seed));
        let again = count(&settings, Bug::None, 50, Tape::replay(first.choices.clone()));
        assert_eq!(first, again);

        // The tape survives a round trip through text, as in an artefact.
        let parsed = first.choices.to_string().parse().expect("the choices parse");
        let third = count(&settings, Bug::None, 50, Tape::replay(parsed));
        assert_eq!(first.hash, third.hash);

        // Disabling recording does not change the run.
        let fourth = count(&settings, Bug::None, 50, Tape::seeded(seed).unrecorded());
        assert_eq!(first.hash, fourth.hash);
        assert!(fourth.choices.is_empty());
    }
}

#[test]
fn different_seeds_give_different_hashes() {
    let hashes: HashSet<u64> = (0..50)
        .map(|seed| count(&Settings::new(3), Bug::None, 10, Tape::seeded(seed)).hash)
        .collect();
    assert_eq!(hashes.len(), 50);
}

#[test]
fn outcome_and_settings_round_trip_through_json() {
    let settings = swarm_settings(3, 4);
    let outcome = count(&settings, Bug::None, 20, Tape::seeded(3));
    let text = serde_json::to_string(&(&settings, &outcome)).expect("serialization succeeds");
    let (settings_again, outcome_again): (Settings, Outcome) =
        serde_json::from_str(&text).expect("deserialization succeeds");
    assert_eq!(settings_again, settings);
    assert_eq!(outcome_again.hash, outcome.hash);

    let replayed = count(&settings_again, Bug::None, 20, Tape::replay(outcome_again.choices));
    assert_eq!(replayed, outcome);
}

/// Sends to its peers in `HashMap` iteration order: the source of nondeterminism in madsim issue
/// 240 and turmoil issue 19.
struct HashOrderSender {
    peers: HashMap<u32, u64>,
}

impl Process for HashOrderSender {
    type Message = u32;
    type Request = ();
    type Event = (NodeId, u64);
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if matches!(input, Input::Start) {
            for &peer in self.peers.keys() {
                cx.send(NodeId(peer), peer);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for HashOrderSender {
    type Config = u32;
    type Error = std::convert::Infallible;

    fn recover(nodes: &u32, _: Vec<Stored<()>>) -> Result<Self, Self::Error> {
        Ok(Self { peers: (0..*nodes).map(|peer| (peer, 0)).collect() })
    }
}

#[test]
fn hash_map_order_dependence_is_detected() {
    let attempt = || {
        let mut arrivals = Arrivals::during(Duration::from_secs(1));
        run::<HashOrderSender, _, _>(
            &Settings::new(16),
            &[16; 16],
            &mut arrivals,
            &mut (),
            Tape::seeded(1),
        )
    };
    let checked = check_determinism(attempt);
    assert!(
        matches!(checked, Err(SimulatorError::Nondeterministic { first, second }) if first != second)
    );
}

#[test]
fn correct_process_passes_determinism_check() {
    let checked =
        check_determinism(|| Ok(count(&swarm_settings(9, 5), Bug::None, 50, Tape::seeded(9))));
    assert!(checked.is_ok());
}
