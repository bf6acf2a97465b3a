//! The replay file of a campaign: the first failing run, minimized for `concord replay`.

use std::path::{Path, PathBuf};

use concord_campaigns::sim::Artefact;

use super::Report;
use crate::exit::BadInput;
use crate::report_file;
use crate::say::log;

/// A replay file that has been written.
pub(super) struct ReplayFile {
    pub(super) path: PathBuf,
    /// The contents of the file.
    pub(super) artefact: Artefact,
}

impl Report {
    /// Writes a replay file for the first failing seed, if there is one. This runs the seed again,
    /// and many more times to minimize it. Without `file`, the protocol and the seed give the name.
    pub(crate) fn write_artefact(
        &mut self,
        file: Option<&Path>,
        minimize: bool,
    ) -> Result<(), BadInput> {
        let Some((seed, violation)) = self.campaign.violations.first() else {
            return Ok(());
        };
        let name = self.scenario.protocol.name();

        let found = if minimize {
            let rule = &violation.rule;
            log!("{name} seed {seed} violated {rule}: minimizing the run");
            Artefact::of_seed(&self.scenario, *seed)?
        } else {
            Artefact::unminimized(&self.scenario, *seed)?
        };
        let Some(artefact) = found else {
            return Ok(());
        };

        let default_path = || PathBuf::from(format!("concord-{name}-{seed}.json"));
        let path = file.map_or_else(default_path, Path::to_path_buf);
        match report_file::replace(&path, artefact.to_json()?.as_bytes()) {
            Ok(()) => self.replay = Some(ReplayFile { path, artefact }),
            // The violation matters more, and is still reported.
            Err(error) => log!("warning: the replay file was not written: {error}"),
        }
        Ok(())
    }

    /// The replay file of the first failing seed.
    pub(in crate::sim) fn replay_file(&self) -> Option<&Path> {
        self.replay.as_ref().map(|replay| replay.path.as_path())
    }
}
