//! `concord manual`: the manual pages and shell completions, as files.

use std::fs;
use std::path::{Path, PathBuf};

use clap_complete::Shell;

use crate::exit::{BadInput, Ending};
use crate::say::say;

/// Writes man pages and shell completions to a directory.
///
/// The directory gets `man1/` with a page for each command, and `completions/` with a file each for
/// bash, zsh, fish and PowerShell. Existing files with these names are replaced.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord manual ~/.local/share/man   then: man concord-sim
  concord manual docs                 then: . docs/completions/concord.bash")]
pub(crate) struct Manual {
    /// Output directory, created if it is missing.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

const SHELLS: [Shell; 4] = [Shell::Bash, Shell::Zsh, Shell::Fish, Shell::PowerShell];

impl Manual {
    /// `program` is the whole command line.
    pub(crate) fn run(&self, mut program: clap::Command) -> Result<Ending, BadInput> {
        let pages = made(self.folder.join("man1"))?;
        clap_mangen::generate_to(program.clone(), &pages)
            .map_err(|error| BadInput::at(pages.display(), error))?;
        let completions = made(self.folder.join("completions"))?;
        for shell in SHELLS {
            clap_complete::generate_to(shell, &mut program, "concord", &completions)
                .map_err(|error| BadInput::at(completions.display(), error))?;
        }
        say!("{}", pages.display());
        say!("{}", completions.display());
        Ok(Ending::Holds)
    }
}

fn made(folder: PathBuf) -> Result<PathBuf, BadInput> {
    let refused = |folder: &Path, error| BadInput::at(folder.display(), error);
    fs::create_dir_all(&folder).map_err(|error| refused(&folder, error))?;
    Ok(folder)
}
