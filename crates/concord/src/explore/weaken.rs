//! Bug injection (`--weaken`): disables a safety check, and searches for the resulting violation.

use concord_models::explore::weaknesses::{self, Weakness};
use concord_models::explore::{Found, Run, System, wrap};
use serde_json::json;
use transport::with_weakness;

use super::limits::Watchdog;
use super::page::Page;
use super::report::{Report, ending_of, print};
use super::search::Search;
use crate::exit::{BadInput, Ending};
use crate::say::{log, say};

/// The first configuration that detects an injected bug.
struct Detection {
    run: Run,
    found: Found,
}

pub(super) fn run(
    search: &Search,
    name: Option<&str>,
    page: Option<Page>,
    watchdog: &mut Watchdog,
) -> Result<Ending, BadInput> {
    match (name, page) {
        (Some(name), page) => run_one(search, name, page, watchdog),
        (None, None) => run_all(search, watchdog),
        (None, Some(_)) => {
            let message = "the report shows one injected bug: name it after --weaken";
            Err(BadInput::at("--report", message))
        }
    }
}

fn run_one(
    search: &Search,
    name: &str,
    page: Option<Page>,
    watchdog: &mut Watchdog,
) -> Result<Ending, BadInput> {
    let systems = search.protocol.map_or(System::ALL.to_vec(), |system| vec![system]);
    let unknown = || BadInput::at("--weaken", weaknesses::unknown(name, systems));
    let (system, weakness) = weaknesses::find(name).ok_or_else(unknown)?;
    if search.protocol.is_some_and(|chosen| chosen != system) {
        return Err(BadInput::at("--weaken", format!("`{name}` belongs to {}", system.name())));
    }
    if let Some(reason) = search.bounds.rules_out(system) {
        return Err(BadInput::at(system.name(), reason));
    }

    let detection = detect(search, system, weakness, watchdog)?;
    if let Some(mut page) = page {
        if let Some(Detection { run, found }) = &detection {
            page.offer(system, run, found);
            page.add_note(format!("Disabled safety check: {}.", weakness.check));
        }
        page.write()?;
    }

    if search.json {
        say!("{}", row_json(system, weakness, detection.as_ref()));
        return Ok(ending(detection.as_ref(), watchdog));
    }
    say!("disabled safety check: {}", weakness.check);
    match &detection {
        Some(Detection { run, found }) => print(&mut Report::new(system), run, found),
        None => say!("{}", describe(system, weakness, None)),
    }
    Ok(ending(detection.as_ref(), watchdog))
}

const fn ending(detection: Option<&Detection>, watchdog: &Watchdog) -> Ending {
    match detection {
        Some(_) => Ending::Violated,
        None if watchdog.reason.is_some() => Ending::Unknown,
        None => Ending::Holds,
    }
}

/// Prints the table of all bugs. It is not a verdict on a protocol, so it succeeds unless it is
/// incomplete.
fn run_all(search: &Search, watchdog: &mut Watchdog) -> Result<Ending, BadInput> {
    for system in search.systems()? {
        if !search.json {
            say!("{}, with one injected bug at a time:", system.name());
        }
        for weakness in weaknesses::of(system) {
            let detection = detect(search, system, weakness, watchdog)?;
            if let Some(reason) = &watchdog.reason {
                log!("ended: {reason}");
                return Ok(Ending::Unknown);
            }
            if search.json {
                say!("{}", row_json(system, weakness, detection.as_ref()));
            } else {
                say!("  {}", weakness.name);
                let text = describe(system, weakness, detection.as_ref());
                wrap(&text, 74).iter().for_each(|line| say!("      {line}"));
            }
        }
    }
    Ok(Ending::Holds)
}

fn describe(system: System, weakness: &Weakness, detection: Option<&Detection>) -> String {
    match (detection, weakness.unnoticed) {
        (Some(Detection { run, found }), _) => {
            let (steps, states) = (found.steps_held + 1, found.counts.states);
            let is_same = |other: &Run| other.configuration() == run.configuration();
            let is_own = weakness.own_run.iter().any(is_same) && !system.runs().iter().any(is_same);
            let own = if is_own { "its own configuration: " } else { "" };
            format!(
                "violated after {steps} steps, in {states} states, with {own}{}",
                run.configuration()
            )
        }
        (None, Some(reason)) => format!("not detected: it {reason}"),
        (None, None) => "not detected within these bounds".to_owned(),
    }
}

fn row_json(
    system: System,
    weakness: &Weakness,
    detection: Option<&Detection>,
) -> serde_json::Value {
    json!({
        "protocol": system.name(),
        "weakness": weakness.name,
        "guard": weakness.check,
        "steps": detection.map(|it| it.found.steps_held + 1),
        "requests": detection.map(|it| it.run.requests),
        "faults": detection.map(|it| it.run.faults()),
        "states": detection.map(|it| it.found.counts.states),
        "unnoticed": weakness.unnoticed.filter(|_| detection.is_none()),
        "story": detection.and_then(|it| it.found.trace.as_ref()),
    })
}

/// Model-checks the protocol with this bug, until a configuration violates an invariant. Without
/// bounds from the command line, it runs only the configuration that is known to detect the bug.
fn detect(
    search: &Search,
    system: System,
    weakness: &Weakness,
    watchdog: &mut Watchdog,
) -> Result<Option<Detection>, BadInput> {
    let runs = match weakness.own_run {
        Some(run) if !search.bounds.is_given() => vec![run],
        _ => search.runs(system),
    };
    for run in runs {
        let (found, _) = with_weakness(weakness.name, || search.explore(system, &run, watchdog));
        let found = found?;
        if ending_of(&found) == Ending::Violated {
            return Ok(Some(Detection { run, found }));
        }
        if watchdog.reason.is_some() {
            break;
        }
    }
    Ok(None)
}
