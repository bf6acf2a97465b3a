//! Validation of *witnesses* (evidence of a violation or of unavailability), by rechecking and
//! reproducing them.
//!
//! | witness | confirmed if |
//! |---|---|
//! | a non-linearizable pair | the checker rejects it again, the observation started after the update returned, and a fresh cluster gives the same two responses |
//! | an unanswered request | a fresh cluster gives no response within twice the timeout |
//! | a violation without a partition | the checker rejects the history again |

use alloc::vec::Vec;

use objects::{Model, Operation as Recorded, Verdict, check_every_order};

use crate::adversary::Caches;
use crate::client::Client;
use crate::evidence::{Finding, Splice, Unanswered};
use crate::pacelc::{Claim, Doubt, ElseChoice, InvariantViolation};
use crate::subject::{InputOf, OutputOf};
use crate::{Adversary, CapError, Harness, Operation, Settings, Shape, Subject, Witness};

/// The validation failures of one operation's witnesses.
pub(super) fn doubts<S: Subject>(
    adversary: &Adversary<'_, S>,
    claim: &Claim<S::Model>,
) -> Result<Vec<Doubt>, CapError> {
    let subject = adversary.base().subject();
    let mut doubts = Vec::new();
    if let Some(violation) = &claim.partition.broken {
        doubts.extend(confirm_violation(adversary, violation)?);
    } else if let Some(unanswered) = &claim.partition.unanswered {
        doubts.extend(confirm_unavailable(adversary, unanswered)?);
    }

    if let Some(early) = &claim.otherwise.early
        && !is_violation(subject, early.history())
    {
        doubts.push(Doubt::NotBroken);
    }

    if adversary.base().shape().nodes() > 1 && claim.otherwise.choice() == ElseChoice::Unknown {
        doubts.push(Doubt::NotMeasured);
    }
    Ok(doubts)
}

/// Rechecks a non-linearizable pair, and reproduces it on a fresh cluster.
fn confirm_violation<S: Subject>(
    adversary: &Adversary<'_, S>,
    violation: &InvariantViolation<S::Model>,
) -> Result<Option<Doubt>, CapError> {
    let splice = &violation.splice;
    let subject = adversary.base().subject();
    if splice.update.at >= splice.observe.from || !is_violation(subject, &splice.history) {
        return Ok(Some(Doubt::NotBroken));
    }

    // The violation comes from a cold run, a warm run or a long partition.
    let fresh = Adversary::new(subject, adversary.base().settings())?;
    let warm = fresh.warm().map(|start| (start, Caches::Warm));
    for (start, caches) in [(fresh.base(), Caches::Cold)].into_iter().chain(warm) {
        if is_repeated(&fresh, start, caches, violation)? {
            return Ok(None);
        }
    }

    let nodes = subject.nodes();
    let side = violation.update_side;
    let findings = fresh.outlast(&Shape::split(nodes, side)?, side, &[side.complement(nodes)]);
    if let Ok([Finding::Witness(Witness::NotLinearizable(repeated))]) = findings.as_deref()
        && is_same(repeated, splice)
    {
        return Ok(None);
    }
    Ok(Some(Doubt::NotRepeated))
}

/// Whether the same pair of clients gets the same responses from this start.
fn is_repeated<S: Subject>(
    adversary: &Adversary<'_, S>,
    start: &Harness<'_, S>,
    caches: Caches,
    InvariantViolation { update_side, splice }: &InvariantViolation<S::Model>,
) -> Result<bool, CapError> {
    let nodes = start.shape().nodes();
    let mut cut = start.clone();
    cut.cut(&Shape::split(nodes, *update_side)?)?;

    let client = |home, reach| Client { home, reach };
    let updater = client(splice.update.client, *update_side);
    let observer = client(splice.observe.client, update_side.complement(nodes));
    let mut alone = cut.clone();
    alone.keep_only(*update_side);
    let Ok(update) = updater.execute(&mut alone, Operation::Update)? else {
        return Ok(false);
    };

    Ok(match adversary.splice(&cut, caches, updater, &update, observer) {
        Ok(Finding::Witness(Witness::NotLinearizable(repeated))) => is_same(&repeated, splice),
        _ => false,
    })
}

/// Whether two runs gave the same responses at the same times, compared by their `Debug` output.
fn is_same<M: Model>(one: &Splice<M>, other: &Splice<M>) -> bool {
    let key = |splice: &Splice<M>| {
        let update = alloc::format!("{:?}", splice.update);
        (update, alloc::format!("{:?}", splice.observe))
    };
    key(one) == key(other)
}

/// Repeats an unanswered request on a fresh cluster, with twice the timeout. An observation is
/// also repeated after an unanswered update.
fn confirm_unavailable<S: Subject>(
    adversary: &Adversary<'_, S>,
    unanswered: &Unanswered,
) -> Result<Option<Doubt>, CapError> {
    let settings = adversary.base().settings();
    let doubled = Settings {
        horizon_ns: settings.horizon_ns.saturating_mul(2),
        events_max: settings.events_max.saturating_mul(2),
        ..*settings
    };

    let mut fresh = Harness::steady(adversary.base().subject(), &doubled)?;
    let nodes = fresh.shape().nodes();
    fresh.cut(&Shape::split(nodes, unanswered.reach)?)?;
    fresh.keep_only(unanswered.reach);

    let client = Client { home: unanswered.client, reach: unanswered.reach };
    let mut reply = client.execute(&mut fresh.clone(), unanswered.operation)?;
    if reply.is_ok()
        && unanswered.operation == Operation::Observe
        && client.execute(&mut fresh, Operation::Update)?.is_err()
    {
        fresh.renew_budget();
        reply = client.execute(&mut fresh, Operation::Observe)?;
    }

    Ok(match reply {
        Err(_) => None,
        Ok(answered) => Some(Doubt::AnsweredLater { after_ns: answered.latency_ns() }),
    })
}

/// Whether the checker finds no linearization.
fn is_violation<S: Subject>(subject: &S, history: &[Recorded<InputOf<S>, OutputOf<S>>]) -> bool {
    let verdict = check_every_order(&subject.model(), history);
    matches!(verdict, Verdict::Violated(_))
}
