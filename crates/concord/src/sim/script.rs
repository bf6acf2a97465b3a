//! `concord sim --script`: runs a Raft script, and prints its trace and its verdict.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use concord_models::explore::weaknesses;
use concord_models::script::{BYTES_MAX, End, Played, Script};
use transport::with_weakness;

use super::trace::{LEGEND, print};
use crate::exit::{BadInput, Ending};
use crate::report_file::ReportFile;
use crate::say::say;
use crate::terminal::{Tone, paint};

/// Runs the script in this file, with the injected bug `weakness`.
pub(super) fn run(
    path: &Path,
    weakness: Option<&str>,
    page: Option<&ReportFile>,
) -> Result<Ending, BadInput> {
    let name = path.display();
    let bytes = read(path).map_err(|error| BadInput::at(&name, error))?;
    let script = Script::parse(&bytes).map_err(|error| BadInput::at(&name, error))?;

    let title = format!("raft, script {name}");
    let Played { diagram, end } = match weakness.and_then(weaknesses::find) {
        Some((_, weakness)) => {
            let (mut played, is_reached) = with_weakness(weakness.name, || script.play(&title));
            played.diagram.about(format!("Disabled safety check: {}.", weakness.check));
            if !is_reached {
                played.diagram.about("This run does not reach that check.");
            }
            played
        }
        None => script.play(&title),
    };

    let mut head = vec![title];
    head.extend(diagram.sentences().iter().cloned());
    head.push(format!("{LEGEND}At the start:"));
    head.extend(diagram.first_states().map(|line| format!("  {line}")));
    print(&diagram, &head.join("\n"));

    // The trace and the report also help to correct a command that was impossible.
    let ending = match end {
        End::Holds => {
            say!("{}", paint(Tone::Good, "holds"));
            Ok(Ending::Holds)
        }
        End::Violated(violation) => {
            say!("{}", paint(Tone::Bad, &format!("violated: {violation}")));
            Ok(Ending::Violated)
        }
        End::Failed(error) => Err(BadInput::at(&name, error)),
    };
    page.map_or(Ok(()), |page| page.write(&diagram.html()))?;
    ending
}

/// Reads at most one byte more than a script may have, so that the parser can reject it.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let source: Box<dyn Read> = match path.as_os_str() == "-" {
        true => Box::new(io::stdin()),
        false => Box::new(File::open(path)?),
    };
    let mut bytes = Vec::new();
    source.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
