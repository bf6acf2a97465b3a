//! `--consistency all`: checks every consistency model, and reports the strongest that hold.

use consistency::report::{Finding as Verdict, Report};
use consistency::{
    Consistency, Judgement, MapRow, ModelMap, OperationId, Proof, Source, UnknownReason,
    causal::Certificate,
};

use super::budget::Budget;
use super::finding::{Answers, Finding};

/// The finding for all models. Its report explains the most informative one: the weakest violated
/// model, which refutes all stronger ones, or else the strongest that holds.
pub(super) fn finding(
    map: &ModelMap,
    budget: &Budget,
    model: Option<&str>,
    operations: usize,
    seconds: f64,
    line: &dyn Fn(OperationId) -> Option<u64>,
    explain: impl FnOnce(Consistency, &Judgement<Vec<OperationId>>) -> Report,
) -> Finding {
    let strongest: Vec<&'static str> = map.strongest().into_iter().map(|it| it.name()).collect();
    let undecided = map.rows.iter().filter(|row| answer(row) == UNKNOWN);
    let undecided = undecided.count() + map.rows.iter().filter(|row| answer(row) == OPEN).count();
    let (said, headline) = match (strongest.as_slice(), undecided) {
        ([], 0) => (Verdict::Violated, "It satisfies none of these models.".to_owned()),
        ([], _) => (
            Verdict::Unknown,
            "No model was shown to hold, and not every one was decided.".to_owned(),
        ),
        (names, 0) => (Verdict::Holds, format!("The strongest that hold: {}.", names.join(", "))),
        (names, count) => (
            Verdict::Unknown,
            format!("It satisfies {}; {count} models are not decided.", names.join(", ")),
        ),
    };
    let table: Vec<String> =
        map.with_lines(line).lines().map(|row| with_limit(row, budget)).collect();
    let telling = telling(map);
    let (mut report, is_minimal) = match telling {
        Some(row) => (
            explain(row.level, &row.judgement.clone().map(order_of)),
            row.judgement.anomaly().is_some_and(|anomaly| anomaly.is_minimal),
        ),
        None => (explain(Consistency::Linearizable, &Judgement::Holds(Vec::new())), false),
    };
    let about = telling.map(|row| match answer(row) {
        HOLDS => format!("Below: why {} holds.", row.level),
        answer => format!("Below: why {} is {answer}.", row.level),
    });
    report.lead(said, &headline, "All models", about.as_slice(), &table);
    let models = map.rows.iter();
    let models = models.map(|row| (row.level.name(), answer(row)));
    let word = (said == Verdict::Holds).then(|| strongest.join("+"));
    let mut finding = Finding {
        word,
        is_minimal,
        reason: (said == Verdict::Unknown).then_some(headline),
        answers: Some(Answers { table, strongest, models: models.collect() }),
        ..Finding::new(model, "all", operations, seconds, report)
    };

    let judgement =
        |level| map.rows.iter().find(|row| row.level == level).map(|row| &row.judgement);
    if judgement(Consistency::Linearizable).is_some_and(Judgement::holds)
        && map.rows.iter().any(|row| row.judgement.anomaly().is_some())
    {
        finding.notes.push(TIES.to_owned());
    }
    finding
}

/// A row of the table, with the limit that was reached in terms of the command line.
fn with_limit(row: &str, budget: &Budget) -> String {
    for reason in [UnknownReason::Interrupted, UnknownReason::MemoryBound] {
        if let Some(head) = row.strip_suffix(&reason.to_string()) {
            return format!("{head}{}", budget.reason(reason));
        }
    }
    row.to_owned()
}

/// Makes each violation unknown that another initial state may explain (`is_open`). The weakest
/// models come first.
pub(super) fn leave_open(map: &mut ModelMap, mut is_open: impl FnMut(&MapRow) -> bool) {
    let mut left = Vec::new();
    for row in map.rows.iter_mut().rev() {
        if row.judgement.anomaly().is_none() {
            continue;
        }
        if is_open(row) {
            row.judgement = Judgement::Unknown(UnknownReason::BeginningOpen);
            left.push(row.level);
        } else if left.iter().any(|level| row.source == Source::FollowsFrom(*level)) {
            row.source = Source::Check;
        }
    }
}

const TIES: &str = "linearizable holds for each key, but only because timestamps are equal: the \
                    weaker models keep the whole order of each client, so their violations stand";

const HOLDS: &str = "holds";
const UNKNOWN: &str = "unknown";
const OPEN: &str = "not checkable";

const fn answer(row: &MapRow) -> &'static str {
    match row.judgement {
        Judgement::Holds(_) => HOLDS,
        Judgement::Violated(_) => "violated",
        Judgement::Unknown(_) => UNKNOWN,
        Judgement::NotCheckable(_) => OPEN,
    }
}

fn telling(map: &ModelMap) -> Option<&MapRow> {
    let checked = || map.rows.iter().filter(|row| row.source == Source::Check);
    let violated = checked().rfind(|row| row.judgement.anomaly().is_some());
    violated.or_else(|| checked().find(|row| row.judgement.holds())).or_else(|| map.rows.first())
}

/// The total order that explains every response, if the model has one.
fn order_of(proof: Proof) -> Vec<OperationId> {
    match proof {
        Proof::Order(order) | Proof::Causal(Certificate::Order(order)) => order,
        Proof::OrderOfEachKey(orders) => orders.into_iter().next().unwrap_or_default(),
        _ => Vec::new(),
    }
}
