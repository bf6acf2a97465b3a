//! Randomized and large-scale tests of the counter and bank checkers.

#[path = "../behaviour/tallies/campaign.rs"]
mod campaign;

use consistency::history::Operation;
use consistency::history::generate::{self, Settings};
use consistency::linearizable::replay;
use consistency::model::Counter;
use consistency::{Limits, Model, Verdict, check_linearizable};

use testkit::times;

#[test]
fn counters_and_banks_match_general_search() {
    campaign::counters_agree(times(30_000));
    campaign::banks_agree(times(30_000));
}

fn assert_holds<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) {
    let limits = Limits { entries_max: 2_000_000, ..Limits::default() };
    match check_linearizable(model, history, &limits, &mut || true) {
        Verdict::Holds(order) => assert_eq!(replay(model, history, &order), Ok(())),
        other => panic!("{other:?}"),
    }
}

#[test]
fn large_histories_with_timeouts_hold() {
    for (seed, clients) in (0..).zip([20, 25, 30]) {
        let settings = Settings {
            seed,
            operations: 2_000,
            clients,
            unknown_per_mille: 20,
            ..Settings::default()
        };
        assert_holds(&Counter::new(0), &generate::counter(&settings));
        let (bank, history) = generate::bank(&settings, 8);
        assert_holds(&bank, &history);
    }
}
