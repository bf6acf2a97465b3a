//! Build costs: the CPU time of a clean build of each library, for `benches/README.md`.

use std::path::Path;
use std::time::Instant;
use std::{fs, io};

use crate::TaskResult;
use crate::ci::standalone;
use crate::table::Table;
use crate::workspace::{Workspace, read, write};

/// `cargo xtask builds`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask builds quorum cap-model")]
pub(crate) struct Args {
    /// Measure only these crates. By default, programs and internal crates are omitted.
    #[arg(value_name = "CRATE")]
    names: Vec<String>,
    /// Also update the table in `benches/README.md`.
    #[arg(long)]
    write: bool,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    if !cfg!(target_os = "linux") {
        return Err("`builds` needs Linux, because it reads CPU times from /proc".to_owned());
    }

    let workspace = Workspace::load()?;
    let is_known = |name: &&String| workspace.libraries().any(|package| package.name == **name);
    if let Some(name) = args.names.iter().find(|name| !is_known(name)) {
        return Err(format!("{name} is not a library of this workspace"));
    }

    let dir = workspace.scratch().join("builds");
    let target = dir.join("target");
    let mut table = Table::new(&["crate", "crates", "CPU seconds", "seconds"]);
    for package in workspace.libraries() {
        let is_default = args.names.is_empty() && package.is_public_library();
        if !is_default && !args.names.contains(&package.name) {
            continue;
        }

        eprintln!("     {} ...", package.name);
        let consumer = standalone::consumer(&workspace, &dir, package)?;
        match fs::remove_dir_all(&target) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(format!("{}: {error}", target.display()));
            }
            _ => {}
        }

        let (before, start) = (child_cpu_seconds()?, Instant::now());
        standalone::cargo(&consumer, &target, &["build", "--release", "--quiet"])?;
        let (spent, elapsed) = (child_cpu_seconds()? - before, start.elapsed().as_secs_f64());

        let count = standalone::count(&consumer)?;
        let figures = [count.to_string(), format!("{spent:.0}"), format!("{elapsed:.0}")];
        table.row([package.name.clone()].into_iter().chain(figures));
        if args.write && package.is_public_library() {
            let path = workspace.root.join(standalone::PAGE);
            let readme = update_row(&read(&path)?, &package.name, count, spent)?;
            write(&path, readme.as_bytes())?;
        }
    }
    println!("{table}");
    Ok(true)
}

/// Returns the README with these figures in the last cell of the crate's row.
fn update_row(readme: &str, name: &str, count: usize, seconds: f64) -> Result<String, String> {
    let row = standalone::row(readme, name)?;
    let cells = row.trim_end_matches([' ', '|']).rsplit_once('|');
    let (others, _) =
        cells.ok_or_else(|| format!("{}: a row without cells: {row}", standalone::PAGE))?;
    let full = format!("{others}| {}, {seconds:.0} s |", standalone::crates(count));
    Ok(readme.replace(row, &full))
}

/// Returns the CPU seconds of all finished child processes, including their descendants.
fn child_cpu_seconds() -> Result<f64, String> {
    let text = read(Path::new("/proc/self/stat"))?;
    parse_child_times(&text).ok_or_else(|| format!("/proc/self/stat: {text}"))
}

/// Sums `cutime` and `cstime` of proc(5), which count hundredths of a second. The process name
/// before them may contain any character.
fn parse_child_times(stat: &str) -> Option<f64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace().skip(13);
    let [user, system] = [fields.next()?, fields.next()?].map(str::parse::<f64>);
    Some((user.ok()? + system.ok()?) / 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn update_row_replaces_last_cell() {
        let page = |rows: &str| format!("{}\n{rows}", standalone::HEADING);
        let readme = page("| `a` | not measured |\n| `b` | 1 crate, 2 s |\n");
        let readme =
            update_row(&readme, "a", 8, 30.6).and_then(|text| update_row(&text, "b", 1, 3.0));
        let expected = page("| `a` | 8 crates, 31 s |\n| `b` | 1 crate, 3 s |\n");
        assert_eq!(readme.as_deref(), Ok(expected.as_str()));
        assert!(update_row(&expected, "c", 1, 1.0).is_err());
    }

    #[test]
    fn child_times_parse_with_any_process_name() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 4194304 500 9000 0 2 3 4 250 50 20 0 1 0 100 0 0";
        assert_eq!(parse_child_times(stat), Some(3.0));
        assert_eq!(parse_child_times("7 (a) S 1"), None);
        assert!(!cfg!(target_os = "linux") || child_cpu_seconds().is_ok());
    }
}
