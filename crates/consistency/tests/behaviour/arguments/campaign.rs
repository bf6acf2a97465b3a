//! Random isolation violations, whose explanations independent code verifies.

use std::collections::BTreeMap;

use consistency::Limits;
use consistency::history::OperationId;
use consistency::transactions::{self, Transactions};
use consistency::verdict::{Consistency, Judgement};
use testkit::Random;

use super::proof;
use crate::isolation::histories::{Plan, Shape, build, random};

fn levels() -> impl Iterator<Item = Consistency> {
    Consistency::every().filter(|level| level.is_transactional())
}

fn check_level(history: &Transactions, level: Consistency) -> Judgement<Vec<OperationId>> {
    transactions::check(history, level, &Limits::default(), &mut || true)
}

/// The number of verified explanations, by rule name.
pub(crate) type Counts = BTreeMap<&'static str, u64>;

/// Verifies the explanation of every violation, and that levels without session guarantees ignore
/// process IDs.
pub(crate) fn campaign(seeds: std::ops::Range<u64>, shape: Shape) -> Counts {
    let mut counts = Counts::new();
    for seed in seeds {
        let plans = random(&mut Random::new(seed), shape);
        let checked = build(&plans);
        let sessionless = (0..).zip(&plans).map(|(process, plan)| Plan { process, ..plan.clone() });
        let sessionless = build(&sessionless.collect::<Vec<Plan>>());

        for level in levels() {
            let judgement = check_level(&checked, level);
            let ignores_sessions = level.with_sessions() != level;
            if ignores_sessions {
                let sessionless = check_level(&sessionless, level);
                assert_eq!(
                    judgement.anomaly(),
                    sessionless.anomaly(),
                    "{seed}, {level}: {plans:#?}"
                );
            }

            let Some(anomaly) = judgement.anomaly() else {
                continue;
            };
            *counts.entry(anomaly.rule.name).or_default() += 1;
            if let Err(error) = proof::check(&checked, level, anomaly) {
                let sentences = anomaly.edges.iter().map(|it| it.in_words(&|id| format!("T{id}")));
                let sentences: Vec<String> = sentences.collect();
                let steps = anomaly.operations.iter().map(|id| (id.0, checked.get(*id)));
                let steps: Vec<String> = steps
                    .filter_map(|(id, it)| {
                        it.map(|it| format!("T{id} {} {:?}", it.process, it.steps))
                    })
                    .collect();
                panic!(
                    "{seed}, {level}, {}: {error}\n{sentences:#?}\n{steps:#?}",
                    anomaly.rule.name
                );
            }
        }
    }
    counts
}

pub(crate) const LISTS: Shape =
    Shape { is_list: true, transactions: 6, keys: 2, steps: 3, processes: 4, lag: 2, wrong: 25 };
