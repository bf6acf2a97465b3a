//! Build costs: the CPU time of a clean build of each library, for `benches/README.md`.

use std::path::Path;
use std::time::Instant;
use std::{fs, io};

use crate::Answer;
use crate::ci::alone;
use crate::table::Table;
use crate::workspace::{Workspace, read, write};

/// `cargo xtask builds`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask builds quorum cap-model")]
pub(crate) struct Args {
    /// Measure only these crates.
    #[arg(value_name = "CRATE")]
    names: Vec<String>,
    /// Also update the table in `benches/README.md`.
    #[arg(long)]
    write: bool,
}

pub(crate) fn run(args: &Args) -> Answer {
    if !cfg!(target_os = "linux") {
        return Err("`builds` needs Linux, because it reads CPU times from /proc".to_owned());
    }

    let workspace = Workspace::load()?;
    let is_known = |name: &&String| workspace.libraries().any(|package| package.name == **name);
    if let Some(name) = args.names.iter().find(|name| !is_known(name)) {
        return Err(format!("{name} is not a library of this workspace"));
    }
    let folder = workspace.scratch().join("builds");
    let target = folder.join("target");
    let mut table = Table::new(&["crate", "crates", "CPU seconds", "seconds"]);
    for package in workspace.libraries() {
        if !args.names.is_empty() && !args.names.contains(&package.name) {
            continue;
        }
        eprintln!("     {} ...", package.name);
        let consumer = alone::consumer(&workspace, &folder, package)?;
        match fs::remove_dir_all(&target) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(format!("{}: {error}", target.display()));
            }
            _ => {}
        }
        let (before, start) = (spent()?, Instant::now());
        alone::cargo(&consumer, &target, &["build", "--release", "--quiet"])?;
        let (spent, passed) = (spent()? - before, start.elapsed().as_secs_f64());
        let count = alone::count(&consumer)?;
        let figures = [count.to_string(), format!("{spent:.0}"), format!("{passed:.0}")];
        table.row([package.name.clone()].into_iter().chain(figures));
        if args.write {
            let path = workspace.root.join(alone::PAGE);
            let readme = filled(&read(&path)?, &package.name, count, spent)?;
            write(&path, readme.as_bytes())?;
        }
    }
    println!("{table}");
    Ok(true)
}

/// Returns the README with these figures in the last cell of the crate's row.
fn filled(readme: &str, name: &str, count: usize, seconds: f64) -> Result<String, String> {
    let row = alone::row(readme, name)?;
    let cells = row.trim_end_matches([' ', '|']).rsplit_once('|');
    let (others, _) =
        cells.ok_or_else(|| format!("{}: a row without cells: {row}", alone::PAGE))?;
    let full = format!("{others}| {}, {seconds:.0} s |", alone::crates(count));
    Ok(readme.replace(row, &full))
}

/// Returns the CPU seconds of all finished child processes, including their descendants.
fn spent() -> Result<f64, String> {
    let text = read(Path::new("/proc/self/stat"))?;
    children(&text).ok_or_else(|| format!("/proc/self/stat: {text}"))
}

/// Sums `cutime` and `cstime` of proc(5), which count hundredths of a second. The process name
/// before them may contain any character.
fn children(stat: &str) -> Option<f64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace().skip(13);
    let [user, system] = [fields.next()?, fields.next()?].map(str::parse::<f64>);
    Some((user.ok()? + system.ok()?) / 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_replace_the_last_cell_of_their_row() {
        let page = |rows: &str| format!("{}\n{rows}", alone::HEADING);
        let readme = page("| `a` | not measured |\n| `b` | 1 crate, 2 s |\n");
        let readme = filled(&readme, "a", 8, 30.6).and_then(|text| filled(&text, "b", 1, 3.0));
        let wanted = page("| `a` | 8 crates, 31 s |\n| `b` | 1 crate, 3 s |\n");
        assert_eq!(readme.as_deref(), Ok(wanted.as_str()));
        assert!(filled(&wanted, "c", 1, 1.0).is_err());
    }

    #[test]
    fn the_times_of_children_are_found_behind_any_name() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 4194304 500 9000 0 2 3 4 250 50 20 0 1 0 100 0 0";
        assert_eq!(children(stat), Some(3.0));
        assert_eq!(children("7 (a) S 1"), None);
        assert!(!cfg!(target_os = "linux") || spent().is_ok());
    }
}
