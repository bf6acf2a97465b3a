//! Equal timestamps: `--order times`, and the hint that names it.
//!
//! Logs that were merged by time look like one log, whose line order is real-time order. A violation
//! may then rest on the arbitrary order of two lines with equal timestamps.

use consistency::history::Recorded;
use consistency::verdict::Consistency;

use super::choices::Order;
use super::finding::Finding;
use super::map::VIOLATED;
use super::options::{Options, Property};
use crate::exit::{BadInput, Ending};

/// The hint needs a copy of the history. It is kept only if this many would fit into memory.
const COPIES_MIN: usize = 10;

type Check<'a> = &'a dyn Fn(&Options, Recorded) -> Result<Finding, BadInput>;

/// Checks a history in the order that the options select. The memory limit has room for `copies` of
/// it.
pub(super) fn check_in_order(
    options: &Options,
    recorded: Recorded,
    copies: usize,
    check: Check<'_>,
) -> Result<Finding, BadInput> {
    if options.order == Order::Times {
        let message =
            "every event needs a timestamp, and the operations of one client must not overlap";
        let sorted = sorted(recorded).ok_or_else(|| BadInput::at("--order times", message))?;
        return check(options, sorted);
    }

    let may_hint = options.order == Order::Auto && copies >= COPIES_MIN && has_ties(&recorded);
    let copy = may_hint.then(|| recorded.clone());
    let mut finding = check(options, recorded)?;

    let (consistency, subject) = match violated_real_time_model(&finding) {
        Some(level) => (Some(Property::One(level)), level.name()),
        None if finding.verdict == Ending::Violated => (options.consistency, "it"),
        None => return Ok(finding),
    };
    let timeout = options.hint_timeout(finding.seconds);
    let options = Options { consistency, timeout, json: false, ..options.clone() };
    if let Some(sorted) = copy.and_then(sorted)
        && check(&options, sorted).is_ok_and(|found| found.verdict == Ending::Holds)
    {
        finding.hint = Some(format!(
            "the violation depends on the order of lines with equal timestamps: {subject} holds with --order times"
        ));
    }
    Ok(finding)
}

/// With `--consistency all`, the strongest model if it is violated.
fn violated_real_time_model(finding: &Finding) -> Option<Consistency> {
    let models = &finding.verdicts.as_ref()?.models;
    let levels = [Consistency::Linearizable, Consistency::StrictSerializable];
    levels.into_iter().find(|level| models.get(level.name()) == Some(&VIOLATED))
}

fn has_ties(recorded: &Recorded) -> bool {
    match recorded {
        Recorded::Operations(history) => history.has_ties_in_line_order(),
        Recorded::Transactions(history) => history.has_ties_in_line_order(),
        _ => false,
    }
}

fn sorted(recorded: Recorded) -> Option<Recorded> {
    match recorded {
        Recorded::Operations(history) => history.in_order_of_times().map(Recorded::Operations),
        Recorded::Transactions(history) => history.in_order_of_times().map(Recorded::Transactions),
        _ => None,
    }
}
