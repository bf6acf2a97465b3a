//! Output of a single run: a text trace, and an HTML report with its space-time diagram.
//!
//! The report opens at the first election, or at the stale read of the eventual store that the
//! command prints.

use concord_campaigns::sim::{Drawn, Lesson, Scenario, SeedRun};
use concord_models::explore::wrap;
use simulator::Tape;
use simulator::diagram::space_time::SpaceTime;

use crate::exit::{BadInput, Ending};
use crate::report_file::ReportFile;
use crate::say::say;
use crate::terminal::{Tone, paint};

/// The notation of a trace.
pub(super) const LEGEND: &str = "-> is a delivered message, and -x a lost one.\n";

/// The output options for a single run.
#[derive(Debug)]
pub(crate) struct TraceOutput {
    pub(crate) is_printed: bool,
    pub(crate) page: Option<ReportFile>,
    /// Earlier events are omitted.
    pub(crate) from_ms: u64,
}

impl TraceOutput {
    /// Runs the seed again, and shows every event. The run is the same as in a campaign.
    pub(super) fn seed(&self, scenario: &Scenario, seed: u64) -> Result<Ending, BadInput> {
        let mut setup = scenario.setup(seed)?;
        let faults = setup.plan.enabled();
        let (name, nodes) = (scenario.protocol.name(), scenario.nodes);
        let title = format!("{name}, {nodes} nodes, seed {seed}, faults: {faults}");
        setup.drawn = Some(self.drawn());
        let run = scenario.run(&setup, Tape::seeded(seed))?;
        self.run(&title, &run)
    }

    pub(crate) fn drawn(&self) -> Drawn {
        if self.page.is_some() { Drawn::page(self.from_ms) } else { Drawn::text(self.from_ms) }
    }

    /// Shows a recorded run.
    fn run(&self, title: &str, run: &SeedRun) -> Result<Ending, BadInput> {
        let (tone, verdict, ending) = match (&run.outcome.violation, &run.outcome.unknown) {
            (Some(violation), _) => (Tone::Bad, format!("violated: {violation}"), Ending::Violated),
            (None, Some(reason)) => (Tone::Doubtful, format!("unknown: {reason}"), Ending::Unknown),
            (None, None) => (Tone::Good, "holds".to_owned(), Ending::Holds),
        };
        if let (true, Some(diagram)) = (self.is_printed, &run.diagram) {
            print(diagram, title);
            run.evidence.iter().for_each(|line| say!("  {line}"));
            say!("{}", paint(tone, &verdict));
        }
        self.write(title, run)?;
        Ok(ending)
    }

    /// Writes the HTML report of a recorded run, if one was requested.
    pub(crate) fn write(&self, title: &str, run: &SeedRun) -> Result<(), BadInput> {
        let (Some(page), Some(diagram)) = (&self.page, &run.diagram) else {
            return Ok(());
        };
        let mut diagram = diagram.clone();
        // With spaces, a long list of faults can wrap.
        diagram.call(title.replace(", ", ",").replace(',', ", "));
        run.evidence.iter().for_each(|line| diagram.about(line.to_string()));
        page.write(&diagram.html())
    }

    /// Plays a scenario, and shows it.
    pub(super) fn lesson(&self, lesson: Lesson) -> Result<Ending, BadInput> {
        let diagram = lesson.play()?;
        if self.is_printed {
            let sentences = diagram.sentences().iter().flat_map(|text| wrap(text, 80));
            let about = sentences.collect::<Vec<_>>().join("\n");
            print(&diagram, &format!("{}.\n{about}\n{LEGEND}", diagram.title()));
        }
        if let Some(page) = &self.page {
            page.write(&diagram.html())?;
        }
        Ok(Ending::Holds)
    }
}

pub(super) fn print(diagram: &SpaceTime, head: &str) {
    let (before, after) = diagram.omitted();
    say!("{head}");
    if before > 0 {
        say!("  ... {before} events before these are left out ...");
    }
    diagram.text().lines().for_each(|line| say!("{line}"));
    if after > 0 {
        say!("  ... {after} events after these are left out: use --from-ms to start later ...");
    }
    say!("At the end:");
    diagram.last_states().for_each(|line| say!("  {line}"));
}
