//! The sampler compared with the solver, and properties of read repair.

use staleness::{
    Asks, Distribution, Exact, Fit, Network, Passage, Plan, Procedure, Quorums, Repair, Sampler,
    Samples, Wars,
};

const TRIALS: u64 = 50_000;

fn quorums(replicas: u32, read: u32, write: u32) -> Quorums {
    Quorums::new(replicas, read, write).unwrap()
}

fn sample(network: &Network, asks: Asks, pairs: &[Quorums]) -> Samples {
    let plan = Plan {
        trials: TRIALS,
        asks,
        // Four standard deviations to either side.
        confidence: 0.999_936_66,
        ..Plan::default()
    };
    Sampler::new(network).unwrap().run(&plan, pairs).unwrap()
}

/// Asserts that the solver and the sampler agree within four standard deviations.
fn assert_agree(wars: &Wars, pair: Quorums, asks: Asks) {
    let exact = Exact::new(wars, pair, asks).unwrap();
    let network = Network::identical(pair.replicas(), wars).unwrap();
    let samples = sample(&network, asks, &[pair]);
    for t in [0.0, 0.5, 3.0, 10.0] {
        let (solved, sampled) = (exact.consistent_at(t), samples.consistent_at(pair, t));
        let (solved, sampled) = (solved.unwrap(), sampled.unwrap());
        assert!(sampled.covers(solved), "{pair} {asks:?} at {t}: {solved}, {sampled}");
    }
    for p in [0.5, 0.99, 0.999] {
        let told = [
            (exact.visibility_ms(p), samples.visibility_ms(pair, p)),
            (exact.read_latency_ms(p), samples.read_latency_ms(pair, p)),
            (exact.write_latency_ms(p), samples.write_latency_ms(pair, p)),
        ];
        for (solved, sampled) in told {
            let (solved, sampled) = (solved.unwrap(), sampled.unwrap());
            assert!(sampled.covers(solved), "{pair} {asks:?} {p}: {solved}, {sampled}");
        }
    }
}

#[test]
fn what_is_solved_is_what_is_sampled_for_the_published_fits() {
    for fit in [Fit::LnkdSsd, Fit::LnkdDisk, Fit::Ymmr] {
        let wars = fit.wars().unwrap();
        for asks in [Asks::All, Asks::Quorum] {
            for (r, w) in [(1, 1), (1, 2)] {
                assert_agree(&wars, quorums(3, r, w), asks);
            }
        }
        assert_agree(&wars, quorums(3, 2, 1), Asks::Quorum);
    }
    assert_agree(&Fit::LnkdDisk.wars().unwrap(), quorums(3, 2, 1), Asks::All);
    assert_agree(&Fit::LnkdDisk.wars().unwrap(), quorums(10, 1, 1), Asks::All);
}

#[test]
fn what_is_solved_is_what_is_sampled_for_every_kind_of_distribution() {
    let wars = Wars {
        write: Distribution::log_normal(3.0, 1.2).unwrap(),
        ack: Distribution::uniform(0.5, 1.5).unwrap(),
        read: Distribution::empirical(&[0.1, 0.2, 0.9, 1.0, 4.0]).unwrap(),
        response: Distribution::exponential(2.0).unwrap(),
    };
    for asks in [Asks::All, Asks::Quorum] {
        assert_agree(&wars, quorums(3, 1, 1), asks);
    }
    assert_agree(&wars, quorums(4, 2, 1), Asks::All);
    let constant = Wars {
        ack: Distribution::constant(2.0).unwrap(),
        response: Distribution::constant(0.0).unwrap(),
        ..wars
    };
    assert_agree(&constant, quorums(3, 1, 1), Asks::All);
}

#[test]
fn a_pair_is_the_same_alone_and_among_others() {
    let network = Fit::Wan.network(3).unwrap();
    let pairs = [(1, 1), (1, 2), (2, 1), (2, 2), (3, 1), (1, 3)];
    let pairs = pairs.map(|(r, w)| quorums(3, r, w));
    let together = sample(&network, Asks::All, &pairs);
    for pair in pairs {
        let alone = sample(&network, Asks::All, &[pair]);
        for p in [0.5, 0.999] {
            assert_eq!(alone.visibility_ms(pair, p), together.visibility_ms(pair, p));
            assert_eq!(alone.read_latency_ms(pair, p), together.read_latency_ms(pair, p));
        }
    }
}

/// The paper's t-visibilities are what its procedure reports, and are too low.
#[test]
fn the_papers_procedure_reports_the_papers_numbers_and_these_are_biased() {
    for (fit, r, w, step_ms, paper) in [
        (Fit::LnkdSsd, 1, 1, 0.01, 1.85),
        (Fit::LnkdSsd, 1, 2, 0.01, 1.79),
        (Fit::LnkdDisk, 1, 1, 0.1, 45.5),
        (Fit::LnkdDisk, 1, 2, 0.1, 43.3),
        (Fit::LnkdDisk, 2, 1, 0.1, 13.6),
    ] {
        let exact = Exact::new(&fit.wars().unwrap(), quorums(3, r, w), Asks::All).unwrap();
        let procedure = Procedure { step_ms, ..Procedure::default() };
        let passage = Passage::of(&exact, &procedure).unwrap();
        let (low, high) = (passage.quantile_ms(0.005), passage.quantile_ms(0.995));
        let (low, high) = (low.unwrap(), high.unwrap());
        let what = format!("{} {r} {w}: {paper} in {low}..{high}", fit.name());
        assert!(low <= paper && paper <= high, "{what}");
        let truth = exact.visibility_ms(0.999).unwrap();
        let median = passage.quantile_ms(0.5).unwrap();
        assert!(median < 0.98 * truth, "{what}: {median}, {truth}");
    }
}

/// Two replicas; a write arrives at once or after 100 ms, and nothing else takes time. A read is stale for
/// those 100 ms with probability one quarter. Each other read repairs with probability one half.
#[test]
fn repair_is_as_quick_as_its_closed_form() {
    let constant = |ms| Distribution::constant(ms).unwrap();
    let wars = Wars {
        write: Distribution::mixture(&[(0.5, constant(0.0)), (0.5, constant(100.0))]).unwrap(),
        ack: constant(0.0),
        read: constant(0.0),
        response: Distribution::exponential(1e9).unwrap(),
    };
    let sampler = Sampler::new(&Network::identical(2, &wars).unwrap()).unwrap();
    let pair = quorums(2, 1, 1);
    for reads_per_ms in [0.0, 0.01, 0.05, 0.3] {
        let plan = Plan {
            trials: 4 * TRIALS,
            repair: Some(Repair { reads_per_ms, answers: 2 }),
            confidence: 0.999_936_66,
            ..Plan::default()
        };
        let samples = sampler.run(&plan, &[pair]).unwrap();
        for t in [0.0, 1.0, 20.0, 99.0_f64] {
            let wanted = 1.0 - 0.25 * (-0.5 * reads_per_ms * t).exp();
            let found = samples.consistent_at(pair, t).unwrap();
            assert!(found.covers(wanted), "{reads_per_ms} {t}: {found}, {wanted}");
        }
        assert_eq!(samples.consistent_at(pair, 100.0).unwrap().value, 1.0);
    }
}

/// Trial by trial, and so for every pair and every moment.
#[test]
fn repair_never_makes_staler_and_none_changes_nothing() {
    let pairs = [quorums(3, 1, 1), quorums(3, 1, 2), quorums(3, 2, 1)];
    for fit in [Fit::LnkdDisk, Fit::Wan] {
        let sampler = Sampler::new(&fit.network(3).unwrap()).unwrap();
        for asks in [Asks::All, Asks::Quorum] {
            let run = |repair: Option<Repair>| {
                let plan = Plan { trials: 20_000, asks, repair, ..Plan::default() };
                sampler.run(&plan, &pairs).unwrap()
            };
            let repair = |reads_per_ms, answers| Some(Repair { reads_per_ms, answers });
            let without = run(None);
            let fresh = |samples: &Samples, pair| {
                let each = samples.consistent_at_each(pair, &[0.0, 1.0, 5.0, 20.0, 80.0, 160.0]);
                each.unwrap().into_iter().map(|one| one.value).collect::<Vec<_>>()
            };
            for (none, some) in
                [(repair(0.0, 3), repair(1.0, 2)), (repair(1.0, 1), repair(0.1, 99))]
            {
                let (none, some) = (run(none), run(some));
                for pair in pairs {
                    let before = fresh(&without, pair);
                    assert_eq!(fresh(&none, pair), before);
                    let after = fresh(&some, pair);
                    assert!(before.iter().zip(&after).all(|(b, a)| b <= a), "{pair}");
                    let is_weakest = pair == pairs[0];
                    assert!(before != after || !is_weakest, "something is repaired");
                    let read = |samples: &Samples| samples.read_latency_ms(pair, 0.99);
                    assert_eq!(read(&some), read(&without));
                    let write = |samples: &Samples| samples.write_latency_ms(pair, 0.99);
                    assert_eq!(write(&some), write(&without));
                }
            }
        }
    }
    let sampler = Sampler::new(&Fit::Ymmr.network(3).unwrap()).unwrap();
    for reads_per_ms in [f64::NAN, -1.0, f64::INFINITY, 1_001.0] {
        let answers = 3;
        let repair = Some(Repair { reads_per_ms, answers });
        let plan = Plan { repair, ..Plan::default() };
        assert!(sampler.run(&plan, &pairs).is_err());
    }
}
