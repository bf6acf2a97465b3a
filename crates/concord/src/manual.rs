//! `concord manual`: the manual pages and shell completions, as files.

use std::fs;
use std::path::{Path, PathBuf};

use clap_complete::{Generator, Shell};
use clap_mangen::Man;

use crate::exit::{BadInput, Ending};
use crate::report_file::replace;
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
    dir: PathBuf,
}

const SHELLS: [Shell; 4] = [Shell::Bash, Shell::Zsh, Shell::Fish, Shell::PowerShell];

impl Manual {
    /// `program` is the definition of the top-level command.
    pub(crate) fn run(&self, mut program: clap::Command) -> Result<Ending, BadInput> {
        let pages = create_dir(self.dir.join("man1"))?;
        let mut documented = program.clone().disable_help_subcommand(true);
        documented.build();
        write_pages(&documented, &pages)?;

        let completions = create_dir(self.dir.join("completions"))?;
        for shell in SHELLS {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut program, "concord", &mut script);
            replace(&completions.join(shell.file_name("concord")), &script)?;
        }

        say!("{}", pages.display());
        say!("{}", completions.display());
        Ok(Ending::Holds)
    }
}

/// Writes the page of a command, and those of its visible subcommands.
fn write_pages(command: &clap::Command, directory: &Path) -> Result<(), BadInput> {
    let page = Man::new(command.clone());
    let mut text = Vec::new();
    page.render(&mut text)?;
    replace(&directory.join(page.get_filename()), &text)?;

    let mut visible = command.get_subcommands().filter(|command| !command.is_hide_set());
    visible.try_for_each(|command| write_pages(command, directory))
}

fn create_dir(dir: PathBuf) -> Result<PathBuf, BadInput> {
    let failed = |dir: &Path, error| BadInput::at(dir.display(), error);
    fs::create_dir_all(&dir).map_err(|error| failed(&dir, error))?;
    Ok(dir)
}
