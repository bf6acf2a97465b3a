//! The check of one file: selects the checker for its content and the options.

use std::time::Instant;

use consistency::classification::check_all_transactions_within;
use consistency::history::{EventKind, Function, Recorded};
use consistency::model::Object;
use consistency::report::Names;
use consistency::transactions::{self, Transactions};
use consistency::verdict::{Consistency, Judgement, UnknownReason};
use consistency::{Format, History, Value};

use super::budget::Budget;
use super::choices::{Choice, NilReads, Order};
use super::finding::{Finding, invalid_witness_reason};
use super::initial_value::Candidate;
use super::input::Input;
use super::job::Job;
use super::map;
use super::memory::Memory;
use super::models::{self, ModelName};
use super::options::{Options, Property};
use super::part::Part;
use super::successes::{Functions, Successes};
use super::{
    footprint, initial_state, initial_value, interpretation, isolation_hints, order, set_full,
    vacuity, witnesses, workload,
};
use crate::exit::{BadInput, Ending};

/// The file under check, with its options and limits.
#[derive(Clone, Copy)]
struct Context<'a> {
    options: &'a Options,
    title: &'a str,
    names: &'a Names,
    format: Format,
    budget: &'a Budget,
    /// The memory used by the parsed history.
    history_bytes: usize,
    part: Option<&'a Part>,
}

/// Checks the content of a file. `input` is `None` if reading exceeded the memory limit. `title`
/// names the file in messages.
pub(super) fn decide(
    options: &Options,
    title: &str,
    input: Option<Input>,
    memory: Memory,
    part: Option<&Part>,
) -> Result<Finding, BadInput> {
    let Some(input) = input else {
        let reason = format!("{} while the history was read", memory.reason());
        return Ok(unchecked(options, title, 0, &reason));
    };
    let Input { recorded, format, bytes, assumed, has_whole_operations, names, .. } = input;

    let recorded = if options.order == Order::Times { order::by_time(recorded)? } else { recorded };
    let budget = &Budget::new(options.timeout, memory, options.jobs)?;
    let context =
        Context { options, title, names: &names, format, budget, history_bytes: bytes, part };
    let mut finding = decide_content(context, recorded, memory)?;
    if has_whole_operations || options.order == Order::Times {
        finding.assumed.retain(|assumed| assumed != interpretation::SORTED);
    }
    finding.assumed.splice(0..0, assumed);
    Ok(finding)
}

fn decide_content(
    context: Context<'_>,
    recorded: Recorded,
    memory: Memory,
) -> Result<Finding, BadInput> {
    let Context { options, title, format, budget, history_bytes, part, .. } = context;
    let history = match recorded {
        Recorded::Operations(history) => {
            if part.map_or_else(|| history.operations_count(), Part::operations) == 0 {
                let reason = "It contains no operation, so there is nothing to check.";
                return Ok(unchecked(options, title, 0, reason));
            }
            if options.model.is_some_and(ModelName::is_transactional_workload) {
                let message =
                    "this is a transactional workload, but the history has single operations";
                return Err(BadInput::at("--model", message));
            }
            return check_operations(context, history);
        }
        Recorded::Transactions(history) => history,
        _ => return Err(BadInput::new("this kind of history is not supported")),
    };

    let is_converted = options.model == Some(ModelName::MultiRegister) && format.has_times();
    let needed = if is_converted {
        footprint::of_conversion(&history)
    } else {
        let of_check = footprint::of_transactions(&history, history_bytes);
        history_bytes + of_check.max(footprint::of_report(history.len()))
    };
    let Some(budget) = &budget.reserve(needed) else {
        let level = Property::One(strongest(format));
        let consistency = options.consistency.unwrap_or(level).name();
        let finding = Finding::unchecked(title, None, consistency, history.len(), &memory.reason());
        return Ok(Finding { noun: "transaction", ..finding });
    };

    let context = Context { budget, ..context };
    if is_converted {
        let operations = history.as_operations().map_err(BadInput::new)?;
        let mut finding = check_operations(Context { part: None, ..context }, operations)?;
        let candidates = isolation_hints::initial_candidates(&history, &finding.core);
        finding.other_initials = plausible(&candidates, format);
        vacuity::of_transactions(&mut finding, &history);
        return Ok(finding);
    }
    check_transactions(context, history)
}

fn check_transactions(
    context: Context<'_>,
    mut history: Transactions,
) -> Result<Finding, BadInput> {
    let Context { options, format, budget, .. } = context;
    let mut assumed = Vec::new();
    if history.is_sorted_by_time() {
        assumed.push(interpretation::SORTED.to_owned());
    }
    if let Some(model) = options.model {
        assumed.push(if model.is_transactional_workload() {
            "the workload is detected from the transactions, so they need no --model".to_owned()
        } else {
            let model = model.name();
            format!("these are transactions, checked for their isolation and not as a {model}")
        });
    }

    let initial = match options.initial.as_deref() {
        Some(initial_value::UNKNOWN) => None,
        Some(text) => Some(initial_value::of_transactions(text, format, &history)),
        None if format == Format::Textbook => {
            Some(initial_value::of_textbook(initial_value::results_of_steps(&history)))
        }
        None => Some(Value::Nil),
    };
    let origin = match options.initial {
        Some(_) => "--initial",
        None => "keys start at 0, which counts as a write (or use --initial nil)",
    };
    history = match initial.clone() {
        Some(value) => history.with_initial(value).map_err(|it| BadInput::at(origin, it))?,
        None => history.with_initial_unknown(),
    };

    let property = Property::One(strongest(format));
    let mut finding = match options.consistency.unwrap_or(property) {
        Property::All => {
            let mut finding = check_all_levels(context, &history);
            if finding.verdict == Ending::Violated && options.initial.is_none() {
                let weakest = Consistency::ReadUncommitted;
                finding.hint = isolation_hints::hint(&history, weakest, format, budget, &finding);
            }
            finding
        }
        Property::One(level) if level.is_transactional() => {
            let mut finding = check_level(context, level, &history);
            if finding.verdict == Ending::Violated && options.initial.is_none() {
                finding.hint = isolation_hints::hint(&history, level, format, budget, &finding);
            }
            finding.notes.extend(isolation_hints::postgresql(&history, level, budget, &finding));
            finding
                .notes
                .extend(isolation_hints::sessions(&history, level, format, budget, &finding));
            finding
        }
        other @ (Property::Convergence | Property::Staleness) => {
            let message = "applies to single operations, but the history has transactions";
            return Err(BadInput::new(format!("{} {message}", other.name())));
        }
        Property::One(level) => {
            let message = "applies to single operations, but the history has transactions";
            return Err(BadInput::new(format!("{level} {message}")));
        }
    };

    let candidates = isolation_hints::initial_candidates(&history, &finding.core);
    if format == Format::Textbook || !candidates.is_empty() {
        assumed.extend(initial.as_ref().map(initial_value::note));
    }
    finding.initial = initial.unwrap_or_default();
    finding.other_initials = plausible(&candidates, format);

    vacuity::of_transactions(&mut finding, &history);
    Ok(Finding { assumed, ..finding })
}

fn plausible(candidates: &[Candidate], format: Format) -> Vec<Option<Value>> {
    let plausible = candidates.iter().filter(|candidate| candidate.is_plausible(format));
    plausible.map(|candidate| candidate.value.clone()).collect()
}

/// The result for a file that was not checked.
fn unchecked(options: &Options, title: &str, operations: usize, reason: &str) -> Finding {
    let consistency = options.consistency.map_or("linearizable", Property::name);
    let model = options.model.map(ModelName::name);
    Finding::unchecked(title, model.as_deref(), consistency, operations, reason)
}

/// The memory used by a history of single operations, and by the data that every check builds.
fn bytes_needed(context: Context<'_>, model: ModelName, history: &History) -> usize {
    let Context { options, history_bytes, .. } = context;
    let count = history.operations_count();
    let is_unknown = options.initial.as_deref() == Some(initial_value::UNKNOWN);
    let is_rewritten = is_unknown && !model.is_register_like() || history.has_drains();
    let rewrite = if is_rewritten { count * footprint::REWRITE_BYTES } else { 0 };

    let operations = count * footprint::OPERATION_BYTES;
    history_bytes + operations + footprint::of_model(model, count, history_bytes) + rewrite
}

fn check_operations(context: Context<'_>, mut history: History) -> Result<Finding, BadInput> {
    let Context { options, part, .. } = context;
    let property = Property::One(Consistency::Linearizable);
    let property = options.consistency.unwrap_or(property);
    let mut suggested = None;
    if matches!(property, Property::One(level) if level.is_transactional()) {
        let message = "applies to transactions, but the history has single operations";
        return Err(BadInput::new(format!("{} {message}", property.name())));
    }

    let name = match options.model {
        Some(name) => name,
        None if context.format == Format::Textbook => ModelName::Register,
        None => {
            let (name, sentence) = models::suggested(&history, options.keys)?;
            suggested = Some(sentence);
            name
        }
    };

    history.require_results(|function| name == ModelName::Map && *function != Function::Cas);
    if name.empty_result().is_some() && options.nil_reads == Some(NilReads::Unknown) {
        history.reject_nil_results();
    }
    let functions = Functions::of(&history);

    let count = history.operations_count();
    let budget = context.budget.reserve(bytes_needed(context, name, &history));
    let Some(budget) = budget.filter(|it| it.reserve(footprint::of_report(count)).is_some()) else {
        return Ok(unchecked(
            options,
            context.title,
            count,
            &context.budget.out_of_memory_reason(),
        ));
    };
    let found = check_object(Context { budget: &budget, ..context }, name, property, history);
    let mut finding = found.map_err(|error| match &suggested {
        Some(suggested) => BadInput::new(format!("{error}; {suggested}")),
        None => error,
    })?;

    finding.assumed.splice(0..0, suggested);
    if part.is_some() {
        // Operations may have succeeded in other shards.
        finding.functions = Some(functions);
    } else {
        vacuity::of_operations(&mut finding, &functions);
    }
    Ok(finding)
}

fn check_object(
    context: Context<'_>,
    name: ModelName,
    property: Property,
    history: History,
) -> Result<Finding, BadInput> {
    let Context { options, title, names, format, budget, history_bytes, part } = context;
    if let Some(workload) = name.workload() {
        return workload::of_operations(options, title, name, workload, history);
    }
    if name == ModelName::SetFull {
        if options.consistency.is_some() {
            let message = "it checks an eventually consistent set, and takes no --consistency";
            return Err(BadInput::at("--model set-full", message));
        }
        let (history, assumed) = interpretation::normalize(options, name, history, None)?;
        let mut finding = set_full::decide(title, &history)?;
        vacuity::observe(&mut finding, options, name, &history, Some(&Value::Nil));
        return Ok(Finding { assumed, ..finding });
    }

    let is_unknown = options.initial.as_deref() == Some(initial_value::UNKNOWN);
    let initial = match &options.initial {
        Some(text) if !is_unknown => Some(initial_value::of_operations(text, format, &history)),
        // All shards must assume the same value, and none sees the reads of the others.
        _ if format == Format::Textbook && part.is_some() => Some(Value::Int(0)),
        _ if format == Format::Textbook => {
            Some(initial_value::of_textbook(initial_value::results(&history)))
        }
        _ if options.format.is_some() => format.initial_value(),
        _ => {
            format.initial_value().filter(|initial| interpretation::may_start_as(initial, &history))
        }
    };
    let mut model = name.with_initial_value(initial.clone(), options.overdraft)?;
    let key_position = part.map(Part::key_place);
    let (mut history, assumed) = interpretation::normalize(options, name, history, key_position)?;
    let has_mismatches =
        interpretation::checks_mismatches(options) && history.false_cas_count() > 0;
    if has_mismatches {
        history = history.with_false_cas_as_mismatch();
    }
    let whole = (is_unknown && model.in_use().is_some()).then(|| history.clone());
    if is_unknown {
        (model, history) = initial_state::infer(name, model, history)?;
    }

    let job = Job {
        title,
        names,
        property,
        history: &history,
        budget,
        is_order_wanted: options.json,
        part,
    };
    let mut finding = if is_unknown {
        let (initialized, finding) = initial_state::decide(job, model, whole.as_ref())?;
        model = initialized;
        finding
    } else {
        job.decide(&model)?
    };
    finding.assumed = assumed;
    finding.assumes_mismatches = has_mismatches && options.false_cas.is_none();

    let initial =
        initial.unwrap_or_else(|| if name == ModelName::Counter { 0.into() } else { Value::Nil });
    let is_unexplained =
        || interpretation::has_unexplained_read(name, &history, &finding.core, &initial);
    if !is_unknown && (format == Format::Textbook || name.is_register_like() && is_unexplained()) {
        finding.assumed.push(initial_value::note(&initial));
    }

    let state = (!is_unknown && name != ModelName::Bank).then_some(&initial);
    vacuity::observe(&mut finding, options, name, whole.as_ref().unwrap_or(&history), state);
    finding.initial = initial;
    if finding.verdict != Ending::Violated {
        return Ok(finding);
    }

    let mut candidates = Vec::new();
    if options.initial.is_none() {
        candidates = interpretation::initial_candidates(name, &history, &finding.core);
    }
    finding.other_initials = plausible(&candidates, format);

    // A hint is tried on a copy of the history.
    let copy_bytes = history_bytes + history.operations_count() * footprint::REWRITE_BYTES;
    if let Some(budget) = &budget.reserve(copy_bytes) {
        let job = Job { budget, is_order_wanted: false, ..job };
        finding.hint = hint(context, name, &model, job, &candidates, &finding);
    }
    Ok(finding)
}

/// The option with which a violated history holds, if there is one that is no plausible reading.
fn hint(
    context: Context<'_>,
    name: ModelName,
    model: &Object,
    job: Job<'_>,
    candidates: &[Candidate],
    finding: &Finding,
) -> Option<String> {
    let Context { options, format, .. } = context;
    let budget = &job.budget.restarted(options.hint_timeout(finding.seconds));
    let holds = |model: &Object, history: &History| {
        let found = Job { history, budget, ..job }.decide(model);
        found.is_ok_and(|found| found.verdict == Ending::Holds)
    };
    let holds_from = |candidate: &Candidate, history: &History| match &candidate.value {
        Some(value) => {
            name.with_initial_value(Some(value.clone()), false).is_ok_and(|it| holds(&it, history))
        }
        None => model
            .clone()
            .in_use_before(history.clone())
            .is_ok_and(|found| found.is_some_and(|(model, history)| holds(&model, &history))),
    };
    let flag = |candidate: &Candidate| Choice::Initial(candidate.value.clone()).flag();

    let mut unlikely = candidates.iter().filter(|candidate| !candidate.is_plausible(format));
    if let Some(found) = unlikely.find(|candidate| holds_from(candidate, job.history)) {
        let because = "no earlier write explains a value in the evidence";
        return Some(format!("{because}: it holds with {}", flag(found)));
    }

    if interpretation::has_nil_read(name, job.history, &finding.core) {
        let history = &job.history.clone().with_nil_reads_unknown();
        let hint = "a read in the evidence returned nil: it holds with --nil-reads unknown";
        if Successes::by(history, name) != Successes::Reads {
            return None;
        }
        if holds(model, history) {
            return Some(hint.to_owned());
        }
        if let Some(found) = candidates.first().filter(|first| holds_from(first, history)) {
            return Some(format!("{hint} {}", flag(found)));
        }
    }

    if name == ModelName::Counter && options.initial.is_none() {
        return workload::hint_for_counter(job.history);
    }

    // An element whose add failed should not be there at all.
    let has_failed = || job.history.iter().any(|event| event.kind == EventKind::Fail);
    let is_late = name == ModelName::Set
        && !has_failed()
        && set_full::decide(job.title, job.history)
            .is_ok_and(|found| found.verdict == Ending::Holds);
    is_late
        .then(|| "an element is late, and none is lost: it holds with --model set-full".to_owned())
}

/// The strongest model that can be checked in this format: some formats have no timestamps.
const fn strongest(format: Format) -> Consistency {
    if format.has_times() {
        Consistency::StrictSerializable
    } else {
        Consistency::StrongSessionSerializable
    }
}

fn check_level(context: Context<'_>, level: Consistency, history: &Transactions) -> Finding {
    let Context { title, names, budget, .. } = context;
    let start = Instant::now();
    let mut judgement = budget
        .run_single(|limits, keep_going| transactions::check(history, level, limits, keep_going));
    let hint = isolation_hints::use_lists(history, level, &judgement);
    let mut reason = None;
    if let Judgement::Holds(order) = &judgement
        && let Err(error) = transactions::verify(history, level, order)
    {
        reason = Some(invalid_witness_reason(&error));
        judgement = Judgement::Unknown(UnknownReason::Interrupted);
    }
    let seconds = start.elapsed().as_secs_f64();

    let report = names.transactions(title, history, level, &judgement);
    let order = match &judgement {
        Judgement::Holds(ids) => vec![ids.iter().map(|id| history.line(*id)).collect()],
        _ => Vec::new(),
    };
    Finding {
        order,
        hint,
        is_minimal: judgement.anomaly().is_some_and(|anomaly| anomaly.is_minimal),
        core: judgement.anomaly().map_or_else(Vec::new, |anomaly| anomaly.operations.clone()),
        reason: reason.or_else(|| budget.unknown_reason(&judgement)),
        ..Finding::new(None, level.name(), history.len(), seconds, report)
    }
}

fn check_all_levels(context: Context<'_>, history: &Transactions) -> Finding {
    let Context { title, names, format, budget, .. } = context;
    let start = Instant::now();
    let more = if format.has_times() { &Consistency::REAL_TIME_FORMS[..] } else { &[] };
    let mut map = budget.run_shared(|limits, timeout| {
        check_all_transactions_within(history, more, limits, timeout)
    });
    let verified = witnesses::verify_levels(&map, history);
    if !format.has_times() {
        // Without timestamps, strict serializability adds nothing to session order.
        map.rows.retain(|row| row.level != Consistency::StrictSerializable);
    }
    let seconds = start.elapsed().as_secs_f64();

    let table = map.with_positions(names.unit(), &|id| history.line(id));
    let mut finding =
        map::finding(&map, budget, None, history.len(), seconds, &table, |level, judgement| {
            names.transactions(title, history, level, judgement)
        });
    finding.notes.extend(isolation_hints::notes_for_all_levels(&map));
    finding.hint = map
        .rows
        .iter()
        .find_map(|row| isolation_hints::use_lists(history, row.level, &row.judgement));
    finding.unless_invalid(verified)
}
