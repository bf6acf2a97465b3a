//! The plausible readings of a file. It gets a verdict only if they agree.
//!
//! A reading is a set of flags, and is checked exactly as if the user had given them. The first has
//! no flag. Each checked reading names its *forks*: the choices that it made without a flag, and
//! that may decide its verdict. Every combination of forks is checked, within one time limit, and
//! with one history in memory at a time.
//!
//! | choice | fork if |
//! |---|---|
//! | `--initial` | the evidence needs another value (`initial_value`), or an exercise writes the 0 |
//! | `--order` | the lines and the timestamps may both be meant (`order`), or an exercise is padded |
//! | `--false-cas` | a mismatch was assumed, and the history is violated |
//! | `--nil-reads` | a counter, a set or a bank returned nil, and the history is violated |
//! | `--transactions`, `--model register` | the steps of an exercise can be grouped otherwise |
//! | `--consistency` | an exercise satisfies `causal` |
//!
//! | another reading | result |
//! |---|---|
//! | agrees, or is rejected | the verdict stands |
//! | has another verdict | *ambiguous* |
//! | is not decided | *unknown* |

use std::collections::{BTreeSet, VecDeque};
use std::time::Instant;

use consistency::Value;
use consistency::history::Recorded;
use consistency::verdict::Consistency;

use super::choices::{Choice, FalseCas, Grouping, NilReads, Order};
use super::directory::Candidate;
use super::exercise::{Clients, Exercise};
use super::finding::{Finding, Outcome};
use super::interpretation::NIL_IS_EMPTY;
use super::memory::Memory;
use super::options::{Options, Property};
use super::part::{self, Part};
use super::source::{EXHAUSTED, Source};
use super::{file, input, order};
use crate::exit::{BadInput, Ending, name_of};

/// A choice that a reading made without a flag, and a plausible alternative.
#[derive(Clone)]
struct Fork {
    assumed: Choice,
    other: Choice,
}

/// The result of one reading.
struct Checked {
    finding: Finding,
    forks: Vec<Fork>,
    part: Option<Part>,
}

/// The file under check.
struct Subject<'a> {
    candidate: &'a Candidate,
    source: Source<'a>,
    memory: Memory,
}

/// Checks every plausible reading of a file. Also returns the shard, if the options select one.
pub(super) fn decide(
    options: &Options,
    candidate: &Candidate,
) -> Result<(Finding, Option<Part>), BadInput> {
    let memory = Memory::of(options.memory);
    let source = Source::new(&candidate.path, memory.bytes_max);
    let subject = Subject { candidate, source, memory };
    let start = Instant::now();
    let Checked { mut finding, forks, part } = subject.check(options)?;
    let first_seconds = start.elapsed().as_secs_f64();

    let mut pending: VecDeque<Vec<Fork>> = forks.into_iter().map(|fork| vec![fork]).collect();
    let mut seen = BTreeSet::new();
    let mut undecided = None;
    while let Some(reading) = pending.pop_front() {
        if !seen.insert(BTreeSet::from_iter(reading.iter().map(|fork| fork.other.flag()))) {
            continue;
        }
        let timeout = options.timeout - start.elapsed().as_secs_f64();
        if timeout <= 0.0 || subject.source.is_exhausted() {
            let cause = if timeout <= 0.0 { "no time is left (--timeout)" } else { EXHAUSTED };
            undecided.get_or_insert((reading, cause.to_owned()));
            break;
        }

        let mut flags = Options { timeout, ..options.clone() };
        reading.iter().for_each(|fork| fork.other.apply(&mut flags));
        let Ok(Checked { finding: found, forks, .. }) = subject.check(&flags) else {
            continue;
        };
        pending.extend(forks.into_iter().map(|fork| [&reading[..], &[fork]].concat()));

        if let Some(verdicts) = difference(&finding, &found) {
            let outcomes = outcomes(&reading, verdicts);
            // The report shows the evidence, if a reading has any.
            if finding.verdict != Ending::Violated {
                finding = found;
            }
            finding.mark_ambiguous(outcomes);
            undecided = None;
            break;
        }
        match (finding.verdict, found.verdict) {
            (Ending::Unknown, Ending::Unknown) => {}
            (Ending::Unknown, verdict) => {
                let Outcome { flags, meaning, .. } =
                    outcome(&reading, |it| &it.other, String::new());
                let verdict = name_of(verdict);
                finding.hint.get_or_insert(format!("if {meaning}: {verdict} with {flags}"));
            }
            (_, Ending::Unknown) => {
                undecided.get_or_insert((reading, found.reason.unwrap_or_default()));
            }
            // This evidence does not depend on a mismatch.
            _ if matches!(reading[..], [Fork { other: Choice::FalseCas(_), .. }]) => {
                finding = found
            }
            _ => {}
        }
    }

    if let Some((reading, cause)) = undecided.filter(|_| finding.verdict != Ending::Unknown) {
        let verdict = name_of(finding.verdict).to_owned();
        let [first, other] = outcomes(&reading, [verdict, format!("not decided: {cause}")]);
        let reason = format!("Not every plausible reading is decided. With {first}. With {other}");
        finding.withdraw(&reason, "Readings");
    }
    finding.seconds += start.elapsed().as_secs_f64() - first_seconds;
    Ok((finding, part))
}

impl Subject<'_> {
    /// Reads and checks the file with these options.
    fn check(&self, options: &Options) -> Result<Checked, BadInput> {
        let Self { candidate, source, memory } = self;
        let start = Instant::now();
        let mut part = part::of(options, 1)?;
        let read = |part: Option<&mut Part>| {
            input::read(source, options.format, options, memory.bytes_max, part)
        };

        let mut input = read(part.as_mut())?;
        if let (Some(log), Some(first), None) = (&candidate.log, &mut input, &part) {
            input::prefer_log(first, log, options, memory.bytes_max);
        }
        if part.as_mut().is_some_and(Part::needs_second_pass) {
            input = read(part.as_mut())?;
        }

        let annotations = input.as_mut().map(|input| std::mem::take(&mut input.annotations));
        let exercise = input.as_ref().and_then(|input| input.exercise);
        let has_transactions =
            input.as_ref().is_some_and(|it| matches!(it.recorded, Recorded::Transactions(_)));
        let unordered = input.as_ref().filter(|_| guesses_order(options));
        let other_order = unordered.and_then(|input| order::other(input, part.as_ref()));
        let is_contradicted = unordered.is_some_and(order::is_contradicted);
        let read_seconds = start.elapsed().as_secs_f64();

        let title = candidate.path.display().to_string();
        let found = file::decide(options, &title, input, *memory, part.as_ref());
        let mut finding = found.map_err(|error| BadInput::at(&title, error))?;
        if is_contradicted && finding.verdict == Ending::Violated {
            let message = "violated if the lines are in real-time order (--order lines), but the \
                           timestamps of the completions contradict that order";
            return Err(BadInput::at(title, message));
        }
        finding.seconds += read_seconds;
        finding.report.annotate(annotations.unwrap_or_default());

        let mut forks = forks_of_history(options, &finding, other_order);
        if let Some(exercise) = exercise {
            forks.extend(forks_of_exercise(options, &finding, exercise, has_transactions));
        }
        if finding.verdict == Ending::Unknown && finding.assumes_mismatches && !finding.is_vacuous {
            finding.hint = Some("--false-cas fail checks less, and may be faster".to_owned());
        }
        Ok(Checked { finding, forks, part })
    }
}

/// Whether the property depends on real-time order, and no flag says where that comes from.
fn guesses_order(options: &Options) -> bool {
    options.order == Order::Auto
        && !matches!(options.consistency, Some(Property::One(level)) if !level.keeps_real_time())
}

/// A reading that constrains the history less is a fork only if the history is not perfect.
fn forks_of_history(options: &Options, finding: &Finding, other_order: Option<Order>) -> Vec<Fork> {
    let mut forks = Vec::new();
    let mut fork = |assumed, other| forks.push(Fork { assumed, other });
    let is_violated = finding.verdict == Ending::Violated;
    let is_stale = finding.staleness.is_some_and(|[_, upper]| upper > 1);

    match other_order {
        Some(Order::Times) if is_violated || is_stale => {
            fork(Choice::Order(Order::Lines), Choice::Order(Order::Times));
        }
        Some(Order::Lines) if finding.verdict != Ending::Unknown => {
            fork(Choice::Order(Order::Times), Choice::Order(Order::Lines));
        }
        _ => {}
    }
    if is_violated && finding.assumes_mismatches {
        fork(Choice::FalseCas(FalseCas::Mismatch), Choice::FalseCas(FalseCas::Fail));
    }
    if is_violated && finding.assumed.iter().any(|assumed| assumed == NIL_IS_EMPTY) {
        fork(Choice::NilReads(NilReads::Value), Choice::NilReads(NilReads::Unknown));
    }
    if options.initial.is_none() {
        for other in &finding.other_initials {
            fork(Choice::Initial(Some(finding.initial.clone())), Choice::Initial(other.clone()));
        }
    }
    forks
}

fn forks_of_exercise(
    options: &Options,
    finding: &Finding,
    exercise: Exercise,
    has_transactions: bool,
) -> Vec<Fork> {
    let mut forks = Vec::new();
    let mut fork = |assumed, other| forks.push(Fork { assumed, other });
    let level = input::requested_level(options);
    let grouping = if has_transactions {
        Choice::Transactions(Grouping::Step)
    } else {
        Choice::SingleOperations
    };

    // A level for sessions expects several transactions of one client.
    let has_sessions = level.is_some_and(|level| level.name().starts_with("strong-session"));
    let may_join_steps = match exercise.clients {
        Clients::Plain => false,
        Clients::Repeated => has_transactions && !has_sessions,
        Clients::Transactions => has_transactions || level.is_none(),
    };
    if may_join_steps && options.transactions.is_none() {
        fork(grouping.clone(), Choice::Transactions(Grouping::Client));
    }
    if has_transactions && level.is_none() {
        fork(grouping, Choice::SingleOperations);
    }

    if exercise.is_timeline && guesses_order(options) {
        fork(Choice::Order(Order::Lines), Choice::Order(Order::Columns));
    }
    if exercise.initializes_keys && options.initial.is_none() {
        let nil = Choice::Initial(Some(Value::Nil));
        fork(Choice::Initial(Some(finding.initial.clone())), nil);
    }
    let is_causal = options.consistency == Some(Property::One(Consistency::Causal));
    if is_causal && !options.is_weak_causal && finding.verdict == Ending::Holds {
        fork(Choice::WeakCausal, Choice::CausalMemory);
    }
    forks
}

/// The two results, if they contradict each other.
fn difference(one: &Finding, other: &Finding) -> Option<[String; 2]> {
    let both = [one, other];
    let passes = |it: &Finding| it.verdict == Ending::Holds || it.is_vacuous;
    if both.into_iter().any(passes) && both.iter().any(|it| it.verdict == Ending::Violated) {
        return Some(both.map(|it| name_of(it.verdict).to_owned()));
    }

    if let (Some(one), Some(other)) = (one.staleness, other.staleness) {
        let describe = |[lower, upper]: [usize; 2]| {
            if lower == upper { format!("k = {lower}") } else { format!("k = {lower} to {upper}") }
        };
        return (one[1] < other[0] || other[1] < one[0]).then(|| [one, other].map(describe));
    }

    let (one, other) = (one.verdicts.as_ref()?, other.verdicts.as_ref()?);
    let decided = [Ending::Holds, Ending::Violated].map(name_of);
    Consistency::every().map(Consistency::name).find_map(|model| {
        let verdicts = [*one.models.get(model)?, *other.models.get(model)?];
        let differ = decided.iter().all(|verdict| verdicts.contains(verdict));
        differ.then(|| verdicts.map(|verdict| format!("{model} {verdict}")))
    })
}

/// The first reading and this one, with their verdicts.
fn outcomes(reading: &[Fork], [first, other]: [String; 2]) -> [Outcome; 2] {
    [outcome(reading, |fork| &fork.assumed, first), outcome(reading, |fork| &fork.other, other)]
}

fn outcome(reading: &[Fork], side: fn(&Fork) -> &Choice, verdict: String) -> Outcome {
    let choices = || reading.iter().map(side);
    Outcome {
        flags: Vec::from_iter(choices().map(Choice::flag)).join(" "),
        meaning: Vec::from_iter(choices().map(Choice::meaning)).join(", and "),
        verdict,
    }
}
