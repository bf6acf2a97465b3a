//! Validation of witnesses by rechecking and reproducing them.
//!
//! | witness | confirmed if |
//! |---|---|
//! | a non-linearizable pair | the checker rejects it again, the observation started after the update returned, and a fresh cluster gives the same two responses |
//! | an unanswered request | a fresh cluster gives no response within twice the timeout |
//! | a violation without a partition | the checker rejects the history again |

use alloc::vec::Vec;

use objects::{Model, Operation as Recorded, Verdict, check_every_order};

use crate::client::Client;
use crate::pacelc::{Claim, Doubt, ElseChoice, InvariantViolation};
use crate::{
    Adversary, CapError, Finding, InputOf, Laboratory, Operation, OutputOf, Settings, Shape,
    Splice, Subject, Unanswered, Witness,
};

/// The validation failures of one operation's witnesses.
pub(super) fn doubts<S: Subject>(
    adversary: &Adversary<'_, S>,
    claim: &Claim<S::Model>,
) -> Result<Vec<Doubt>, CapError> {
    let subject = adversary.base().subject();
    let mut doubts = Vec::new();
    if let Some(broken) = &claim.partition.broken {
        doubts.extend(doubt_of_pair(adversary, broken)?);
    } else if let Some(silence) = &claim.partition.unanswered {
        doubts.extend(doubt_of_silence(adversary, silence)?);
    }
    if let Some(early) = &claim.otherwise.early
        && !is_broken(subject, early.history())
    {
        doubts.push(Doubt::NotBroken);
    }
    if adversary.base().shape().nodes() > 1 && claim.otherwise.choice() == ElseChoice::Unknown {
        doubts.push(Doubt::NotMeasured);
    }
    Ok(doubts)
}

/// Checks a non-linearizable pair again, and repeats its run.
fn doubt_of_pair<S: Subject>(
    adversary: &Adversary<'_, S>,
    broken: &InvariantViolation<S::Model>,
) -> Result<Option<Doubt>, CapError> {
    let InvariantViolation { update_side, splice } = broken;
    let subject = adversary.base().subject();
    if splice.update.at >= splice.observe.from || !is_broken(subject, &splice.history) {
        return Ok(Some(Doubt::NotBroken));
    }
    let again = Adversary::new(subject, adversary.base().settings())?;
    let nodes = again.base().shape().nodes();
    let mut cut = again.base().clone();
    cut.cut(&Shape::split(nodes, *update_side)?)?;
    let client = |home, reach| Client { home, reach };
    let updater = client(splice.update.client, *update_side);
    let observer = client(splice.observe.client, update_side.complement(nodes));
    let mut alone = cut.clone();
    alone.keep_only(*update_side);
    let Ok(update) = updater.ask(&mut alone, Operation::Update)? else {
        return Ok(Some(Doubt::NotRepeated));
    };
    let is_repeated = match again.splice(&cut, updater, &update, observer) {
        Ok(Finding::Witness(Witness::NotLinearizable(repeated))) => is_same(&repeated, splice),
        _ => false,
    };
    Ok((!is_repeated).then_some(Doubt::NotRepeated))
}

/// Whether two runs gave the same answers at the same times. Outputs are compared by their debug
/// texts.
fn is_same<M: Model>(one: &Splice<M>, other: &Splice<M>) -> bool {
    let key = |splice: &Splice<M>| {
        let update = alloc::format!("{:?}", splice.update);
        (update, alloc::format!("{:?}", splice.observe))
    };
    key(one) == key(other)
}

/// Repeats the wait on a cluster of its own, for twice as long.
fn doubt_of_silence<S: Subject>(
    adversary: &Adversary<'_, S>,
    silence: &Unanswered,
) -> Result<Option<Doubt>, CapError> {
    let settings = adversary.base().settings();
    let patient = Settings {
        horizon_ns: settings.horizon_ns.saturating_mul(2),
        events_max: settings.events_max.saturating_mul(2),
        ..*settings
    };
    let mut again = Laboratory::steady(adversary.base().subject(), &patient)?;
    let nodes = again.shape().nodes();
    again.cut(&Shape::split(nodes, silence.reach)?)?;
    again.keep_only(silence.reach);
    let client = Client { home: silence.client, reach: silence.reach };
    Ok(match client.ask(&mut again, silence.operation)? {
        Err(_) => None,
        Ok(answered) => Some(Doubt::AnsweredLater { after_ns: answered.latency_ns() }),
    })
}

/// Whether the checker finds no linearization.
fn is_broken<S: Subject>(subject: &S, history: &[Recorded<InputOf<S>, OutputOf<S>>]) -> bool {
    let verdict = check_every_order(&subject.model(), history);
    matches!(verdict, Verdict::Violated(_))
}
