//! HTML report of `concord explore`, with one trace.

use std::path::Path;

use concord_models::explore::{Found, Run, System};
use simulator::diagram::space_time::SpaceTime;

use super::report::ending_of;
use crate::exit::{BadInput, Ending};
use crate::report_file::ReportFile;
use crate::say::log;

/// The report file, and the trace that it will show.
#[derive(Debug)]
pub(super) struct Page {
    file: ReportFile,
    shown: Option<(Ending, SpaceTime)>,
}

impl Page {
    pub(super) fn prepare(path: &Path) -> Result<Self, BadInput> {
        Ok(Self { file: ReportFile::prepare(path, [])?, shown: None })
    }

    /// Keeps this trace if it is the first one, or the first counterexample.
    pub(super) fn offer(&mut self, system: System, run: &Run, found: &Found) {
        let is_better = self.shown.as_ref().is_none_or(|(ending, _)| {
            ending_of(found) == Ending::Violated && *ending != Ending::Violated
        });
        if is_better {
            let mut diagram = found.diagram.clone();
            diagram.call(format!("{}: {}", system.name(), run.configuration()));
            diagram.about(format!("Invariants: {}.", system.guarantee()));
            self.shown = Some((ending_of(found), diagram));
        }
    }

    /// Adds a sentence about the run.
    pub(super) fn add_note(&mut self, sentence: String) {
        if let Some((_, diagram)) = &mut self.shown {
            diagram.about(sentence);
        }
    }

    pub(super) fn write(self) -> Result<(), BadInput> {
        match self.shown {
            Some((_, diagram)) => self.file.write(&diagram.html()),
            None => {
                log!("there is no run to show, so no report was written");
                Ok(())
            }
        }
    }
}
