//! `concord replay`: reproduces a failing run from its replay file.
//!
//! The file has the fault plan, every random choice and the trace hash. Its timeline has the
//! requests, faults and role changes, and the last 40 different messages, with repetitions folded.

use std::path::PathBuf;

use serde_json::json;

use concord_campaigns::sim::{Artefact, final_states, outline, replay_of};

use crate::exit::{BadInput, Ending};
use crate::report_file::ReportFile;
use crate::say::say;
use crate::sim::TraceOutput;
use crate::terminal::{Tone, paint};

/// Reproduces a failing run from the file that `concord sim` wrote.
///
/// Compares the trace hash and the violation with the recorded ones.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord sim --weaken votes-twice-in-a-term  writes a file to try this with
  concord replay concord-raft-7.json
  concord replay concord-raft-7.json --trace | grep n2
  concord replay concord-raft-7.json --report run.html

Exit codes: 1 the violation was reproduced, 2 bad usage or input, 3 the run
differs, because another version recorded it or the code has changed since.")]
pub(crate) struct Replay {
    /// The replay file.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Print every event of the run: messages, requests, responses, role changes and faults.
    #[arg(long)]
    trace: bool,
    /// Write an HTML report with a space-time diagram of the run.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Print one JSON object: file, seed, reproduced, hash, rule, detail.
    #[arg(long)]
    json: bool,
}

impl Replay {
    /// Repeats the run and prints the comparison.
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let artefact = Artefact::read(&self.file)?;
        let page = self.report.as_ref().map(|path| ReportFile::prepare(path, [&*self.file]));
        let output = TraceOutput { is_printed: self.trace, page: page.transpose()?, from_ms: 0 };
        let replayed = replay_of(&artefact, output.drawn())
            .map_err(|error| BadInput::at(self.file.display(), error))?;
        let (run, hash, reproduced) = (replayed.run, replayed.hash, replayed.is_same);
        let found = run.outcome.violation.as_ref();

        if self.json {
            say!(
                "{}",
                json!({
                    "file": self.file.display().to_string(),
                    "seed": artefact.seed,
                    "reproduced": reproduced,
                    "hash": hash,
                    "rule": found.map(|violation| &violation.rule),
                    "detail": found.map(|violation| &violation.detail),
                })
            );
        } else {
            if let Some(name) = &artefact.case.weaken {
                say!("Injected bug: {name}");
            }
            say!("Timeline of the cluster:");
            match run.diagram.as_ref().filter(|_| self.trace) {
                Some(diagram) => diagram.text().lines().for_each(|line| say!("  {line}")),
                None => outline(&run).iter().for_each(|line| say!("  {line}")),
            }
            if !run.evidence.is_empty() {
                say!("Minimal counterexample:");
                run.evidence.iter().for_each(|line| say!("  {line}"));
            }
            say!("State of each node at the end:");
            final_states(&run).iter().for_each(|line| say!("  {line}"));

            match found {
                Some(violation) => say!("{} {violation}", paint(Tone::Bad, "violated")),
                None => say!("{}", paint(Tone::Doubtful, "nothing was violated")),
            }
            if reproduced {
                say!("The same run as recorded: hash {hash}.");
            } else {
                let why = artefact.other_version().map_or_else(
                    || "the code has changed since".to_owned(),
                    |version| format!("it was recorded by version {version}"),
                );
                say!("Not the recorded run: {why}.");
                say!("  recorded: hash {}, {}", artefact.hash, artefact.violation);
                say!("  now:      hash {hash}");
            }
        }

        let bug = artefact.case.weaken.as_ref().map(|name| format!(", with the bug {name}"));
        let title = format!("replay of {}{}", self.file.display(), bug.unwrap_or_default());
        output.write(&title, &run)?;
        Ok(if reproduced { Ending::Violated } else { Ending::Unknown })
    }
}
