//! `concord check`: consistency checking of recorded histories.
//!
//! | module | contents |
//! |---|---|
//! | `arguments`, `choices`, `options` | flags and help text; the parsed options |
//! | `directory`, `input` | the histories in a directory; files and format detection |
//! | `models` | object models by name, and their detection |
//! | `budget`, `memory`, `footprint` | limits on time, memory and threads; estimates of memory |
//! | `interpretation`, `isolation_hints`, `ties` | ambiguous notation, hints, equal timestamps |
//! | `exercise`, `readings` | an exercise in the textbook notation; its other common readings |
//! | `initial_value`, `initial_state` | given and unknown initial values |
//! | `file`, `job`, `objects` | the check of one file; histories of single operations |
//! | `set_full`, `workload` | eventually consistent sets; workloads with checkers of their own |
//! | `map` | the check against every consistency model |
//! | `convergence`, `staleness` | agreement of the final reads; k-atomicity |
//! | `part`, `shard` | the keys of one shard; merging of shards |
//! | `finding`, `successes`, `vacuity` | the result for one file; detection of vacuous results |
//! | `show`, `page` | text and JSON output; the HTML report |

mod arguments;
mod budget;
mod choices;
mod convergence;
mod directory;
mod exercise;
mod file;
mod finding;
mod footprint;
mod initial_state;
mod initial_value;
mod input;
mod interpretation;
mod isolation_hints;
mod job;
mod map;
mod memory;
mod models;
mod objects;
mod options;
mod page;
mod part;
mod readings;
mod set_full;
mod shard;
mod show;
mod staleness;
mod successes;
mod ties;
mod vacuity;
mod workload;

use std::time::Instant;

use consistency::history::Recorded;

pub(crate) use self::arguments::{Check, positive_seconds};
use self::directory::Candidate;
use self::finding::Finding;
use self::memory::Memory;
use self::options::Options;
use self::page::Page;
use self::part::Part;
use self::readings::Readings;
pub(crate) use self::shard::{Shard, Shards};
pub(crate) use self::show::merged as print_merged;
pub(crate) use crate::exit::name_of;
use crate::exit::{BadInput, Ending};
use crate::say::log;

impl Check {
    /// Checks every file, and returns the worst verdict. An unusable file does not stop the checks
    /// of the others.
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let options = &self.options();
        let candidates = directory::candidates(&self.files, options.format)?;
        let mut part = part::of(options, candidates.len())?;
        let page = self.report.as_deref();
        let page = page.map(|path| Page::prepare(path, &candidates));
        let mut page = page.transpose()?;

        let mut rows = Vec::new();
        for candidate in &candidates {
            let row = decide(options, candidate, part.as_mut());
            match &row {
                Ok(finding) => {
                    show::finding(options, candidate, finding, part.as_ref());
                    if let Some(page) = &mut page {
                        page.offer(finding);
                    }
                }
                Err(error) if candidates.len() == 1 => return Err(BadInput::new(error)),
                Err(error) => log!("error: {error}"),
            }
            rows.push(row.map(|finding| finding.summary()));
        }

        if candidates.len() > 1 && !options.json {
            show::summary(&candidates, &rows);
        }
        page.map_or(Ok(()), Page::write)?;

        let unusable = rows.iter().filter(|row| row.is_err()).count();
        if unusable > 0 {
            let count = rows.len();
            let message = format!("{unusable} of {count} files are not usable");
            return Err(BadInput::new(message));
        }
        let verdicts = rows.iter().flatten().map(|summary| summary.verdict);
        Ok(verdicts.max().unwrap_or(Ending::Unknown))
    }
}

fn decide(
    options: &Options,
    candidate: &Candidate,
    mut part: Option<&mut Part>,
) -> Result<Finding, BadInput> {
    let path_text = candidate.path.display();
    let start = Instant::now();
    let memory = Memory::of(options.memory);
    let read = |part: Option<&mut Part>| {
        input::read(&candidate.path, options.format, options, memory.bytes_max, part)
    };

    let mut input = read(part.as_deref_mut())?;
    if let (Some(log), Some(first), None) = (&candidate.log, &mut input, &part) {
        input::prefer_log(first, log, options, memory.bytes_max);
    }
    if let Some(part) = &mut part
        && part.needs_second_pass(&candidate.path)?
    {
        input = read(Some(part))?;
    }
    let read_seconds = start.elapsed().as_secs_f64();

    let annotations = input.as_mut().map(|input| std::mem::take(&mut input.annotations));
    let exercise = input.as_mut().and_then(|input| input.exercise.take());
    let has_transactions =
        input.as_ref().is_some_and(|it| matches!(it.recorded, Recorded::Transactions(_)));
    let result = file::decide(options, &path_text.to_string(), input, memory, part.as_deref());

    let readings = exercise.as_ref().map_or_else(Vec::new, |exercise| {
        Readings { exercise, options, memory, has_transactions, typed: result.as_ref().ok() }
            .notes()
    });
    let mut finding = result.map_err(|error| {
        let notes: String = readings.iter().map(|note| format!("\nnote: {note}")).collect();
        BadInput::at(path_text, format!("{error}{notes}"))
    })?;
    finding.readings = readings;
    finding.seconds += read_seconds;
    finding.report.annotate(annotations.unwrap_or_default());
    Ok(finding)
}
