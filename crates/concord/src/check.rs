//! `concord check`: consistency checking of recorded histories.
//!
//! | module | contents |
//! |---|---|
//! | `arguments`, `choices`, `options` | flags and help text; the parsed options |
//! | `directory`, `source`, `input` | the histories in a directory; files and streams; format detection |
//! | `models` | object models by name, and their detection |
//! | `budget`, `memory`, `footprint` | limits on time, memory and threads; estimates of memory |
//! | `readings` | the plausible readings of a file, whose verdicts must agree |
//! | `order`, `exercise` | the ambiguities of real-time order, and of the textbook notation |
//! | `interpretation`, `isolation_hints` | normalization of a history; hints on violations |
//! | `initial_value`, `initial_state` | given and unknown initial values |
//! | `file`, `job`, `objects` | the check of one file; histories of single operations |
//! | `set_full`, `workload` | eventually consistent sets; workloads with checkers of their own |
//! | `map`, `witnesses` | the check against every consistency model; verification of what holds |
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
mod order;
mod page;
mod part;
mod readings;
mod set_full;
mod shard;
mod show;
mod source;
mod staleness;
mod successes;
mod vacuity;
mod witnesses;
mod workload;

pub(crate) use self::arguments::{Check, positive_seconds};
use self::page::Page;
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
        part::of(options, candidates.len())?;
        let page = self.report.as_deref();
        let page = page.map(|path| Page::prepare(path, &candidates));
        let mut page = page.transpose()?;

        let mut rows = Vec::new();
        for candidate in &candidates {
            let row = readings::decide(options, candidate);
            match &row {
                Ok((finding, part)) => {
                    show::finding(options, candidate, finding, part.as_ref());
                    if let Some(page) = &mut page {
                        page.offer(finding);
                    }
                }
                Err(error) if candidates.len() == 1 => return Err(BadInput::new(error)),
                Err(error) => log!("error: {error}"),
            }
            rows.push(row.map(|(finding, _)| finding.summary()));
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
        if rows.iter().flatten().any(|summary| summary.is_ambiguous) {
            return Err(ambiguity());
        }
        let verdicts = rows.iter().flatten().map(|summary| summary.verdict);
        Ok(verdicts.max().unwrap_or(Ending::Unknown))
    }
}

/// The error that ends a command whose output includes an ambiguous file.
pub(crate) fn ambiguity() -> BadInput {
    BadInput::new("the verdict depends on the reading; choose one with its flags")
}
