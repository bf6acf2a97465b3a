//! Random isolation violations, whose explanations independent code verifies.

use std::collections::BTreeMap;

use consistency::{
    Consistency, Judgement, Limits, OperationId,
    transactions::{self, Transactions},
};
use testkit::Random;

use super::proof;
use crate::isolation::histories::{Plan, Shape, built, random};

fn levels() -> impl Iterator<Item = Consistency> {
    Consistency::every().filter(|level| level.is_transactional())
}

fn judge(history: &Transactions, level: Consistency) -> Judgement<Vec<OperationId>> {
    transactions::check(history, level, &Limits::default(), &mut || true)
}

/// How many arguments were checked, by the name of their rule.
pub(crate) type Counts = BTreeMap<&'static str, u64>;

/// Checks the argument of every violation, and that plain levels do not depend on the processes.
pub(crate) fn campaign(seeds: std::ops::Range<u64>, shape: Shape) -> Counts {
    let mut counts = Counts::new();
    for seed in seeds {
        let plans = random(&mut Random::new(seed), shape);
        let checked = built(&plans);
        let alone = (0..).zip(&plans).map(|(process, plan)| Plan { process, ..plan.clone() });
        let alone = built(&alone.collect::<Vec<Plan>>());
        for level in levels() {
            let judgement = judge(&checked, level);
            let is_plain = level.with_sessions() != level;
            if is_plain {
                let alone = judge(&alone, level);
                assert_eq!(judgement.anomaly(), alone.anomaly(), "{seed}, {level}: {plans:#?}");
            }
            let Some(anomaly) = judgement.anomaly() else {
                continue;
            };
            *counts.entry(anomaly.rule.name).or_default() += 1;
            if let Err(why) = proof::check(&checked, level, anomaly) {
                let words = anomaly.edges.iter().map(|it| it.in_words(&|id| format!("T{id}")));
                let words: Vec<String> = words.collect();
                let steps = anomaly.operations.iter().map(|id| (id.0, checked.get(*id)));
                let steps: Vec<String> = steps
                    .filter_map(|(id, it)| {
                        it.map(|it| format!("T{id} {} {:?}", it.process, it.steps))
                    })
                    .collect();
                panic!("{seed}, {level}, {}: {why}\n{words:#?}\n{steps:#?}", anomaly.rule.name);
            }
        }
    }
    counts
}

pub(crate) const LISTS: Shape =
    Shape { is_list: true, transactions: 6, keys: 2, steps: 3, processes: 4, lag: 2, wrong: 25 };
