//! Expansion of directories into the histories that they contain.
//!
//! | entry | treatment |
//! |---|---|
//! | the history of a Jepsen run | checked |
//! | another file that Jepsen writes for that run | skipped |
//! | a file directly in a named directory without any run | checked, whatever it contains |
//! | any other file | checked if it begins with an operation, or is a `.jsonl` file outside a run |
//! | a subdirectory | searched, unless it is a link or too deep |
//! | a hidden entry | skipped |
//!
//! Invariant: every entry is checked, searched, or reported as skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use consistency::Format;

use super::input;
use crate::exit::BadInput;
use crate::say::log;

/// How deep to search. The layout of Jepsen's runs is `store/TEST/TIME`.
const DEPTH_MAX: usize = 8;

/// The maximum number of skipped entries that are listed per cause.
const LISTED_MAX: usize = 10;

/// The history files of a Jepsen run, in order of preference.
const HISTORIES: [&str; 3] = ["history.edn", "history.edn.gz", LOG];

/// The history in log format. It has no timestamps and no `final?` field, but it is the only file
/// to which Maelstrom writes the results of its final polls.
const LOG: &str = "history.txt";

/// The other entries of a run. Most of them repeat its history, or parts of it.
const OTHER_RUN_FILES: [&str; 9] = [
    "history.txt.gz",
    "history.fressian",
    "independent",
    "jepsen.log",
    "jepsen.log.gz",
    "results.edn",
    "test.fressian",
    "test.jepsen",
    "timeline.html",
];

/// A file to be checked.
pub(super) struct Candidate {
    pub(super) path: PathBuf,
    /// The log of the same run, if the file was found in a directory that has both.
    pub(super) log: Option<PathBuf>,
}

/// The files to check, with each directory replaced by its histories. Prints what was skipped.
pub(super) fn candidates(
    files: &[PathBuf],
    format: Option<Format>,
) -> Result<Vec<Candidate>, BadInput> {
    let mut candidates = Vec::new();
    for path in files {
        if path.is_dir() {
            candidates.extend(scan_directory(path, format)?);
        } else {
            candidates.push(Candidate { path: path.clone(), log: None });
        }
    }
    Ok(candidates)
}

fn scan_directory(root: &Path, format: Option<Format>) -> Result<Vec<Candidate>, BadInput> {
    let mut search = Search { root, format, runs: 0, found: Vec::new(), skipped: BTreeMap::new() };
    search.visit(root, 0, false)?;

    // In a plain directory of histories, any other file is an error instead of being skipped.
    if search.runs == 0
        && let Some(others) = search.skipped.get_mut(&SkipReason::NoHistory)
    {
        let (direct, deeper): (Vec<_>, Vec<_>) =
            others.drain(..).partition(|path| path.parent() == Some(root));
        *others = deeper;
        search.found.extend(direct.into_iter().map(|path| Candidate { path, log: None }));
    }

    if let Some(skipped) = search.describe_skipped() {
        log!("skipped in {}: {skipped}", root.display());
    }
    if search.found.is_empty() {
        return Err(BadInput::at(root.display(), "the directory contains no file to check"));
    }
    search.found.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(search.found)
}

/// The reason why an entry is skipped.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum SkipReason {
    NoHistory,
    TooDeep,
    /// A link to a directory, such as Jepsen's `latest`, may repeat a run or form a loop.
    Link,
    Hidden,
    PartOfRun,
}

impl SkipReason {
    const fn name(self) -> &'static str {
        match self {
            Self::NoHistory => "not a history",
            Self::TooDeep => "nested too deeply",
            Self::Link => "link to a directory",
            Self::Hidden => "hidden",
            Self::PartOfRun => "part of a Jepsen run",
        }
    }
}

/// The search of one named directory.
struct Search<'a> {
    root: &'a Path,
    /// The format that `--format` names.
    format: Option<Format>,
    /// The number of Jepsen runs among the files found.
    runs: usize,
    found: Vec<Candidate>,
    skipped: BTreeMap<SkipReason, Vec<PathBuf>>,
}

impl Search<'_> {
    fn visit(&mut self, directory: &Path, depth: usize, is_in_run: bool) -> Result<(), BadInput> {
        let failed = |error: std::io::Error| BadInput::at(directory.display(), error);
        let history = HISTORIES.iter().map(|name| directory.join(name)).find(|it| it.is_file());
        let is_run = history.is_some();

        for entry in std::fs::read_dir(directory).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let path = entry.path();
            let name = entry.file_name();
            let name = name.to_string_lossy();

            if history.as_ref() == Some(&path) {
                let log = Some(directory.join(LOG)).filter(|log| *log != path && log.is_file());
                self.found.push(Candidate { path, log });
                self.runs += 1;
            } else if is_run && HISTORIES.iter().chain(&OTHER_RUN_FILES).any(|known| *known == name)
            {
                self.skip(SkipReason::PartOfRun, path);
            } else if name.starts_with('.') {
                self.skip(SkipReason::Hidden, path);
            } else if !path.is_dir() {
                self.add_file(path, is_in_run || is_run);
            } else if entry.file_type().map_err(failed)?.is_symlink() {
                self.skip(SkipReason::Link, path);
            } else if depth == DEPTH_MAX {
                self.skip(SkipReason::TooDeep, path);
            } else {
                self.visit(&path, depth + 1, is_in_run || is_run)?;
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: PathBuf, is_in_run: bool) {
        // Trust the extension, so that a history with an error in its first line is not skipped.
        // Inside a run, server logs may have the same extension.
        let has_history_extension = !is_in_run && path.extension().is_some_and(|it| it == "jsonl");

        // Reading a pipe would block, or consume it. A broken link is an error, and not skipped.
        let is_special = path.metadata().is_ok_and(|metadata| !metadata.is_file());
        if !is_special && (has_history_extension || input::is_history(&path, self.format)) {
            self.found.push(Candidate { path, log: None });
        } else {
            self.skip(SkipReason::NoHistory, path);
        }
    }

    fn skip(&mut self, cause: SkipReason, path: PathBuf) {
        self.skipped.entry(cause).or_default().push(path);
    }

    /// The skipped entries by cause, on one line.
    fn describe_skipped(&self) -> Option<String> {
        let causes = self.skipped.iter().filter(|(_, paths)| !paths.is_empty());
        let parts: Vec<String> = causes.map(|(cause, paths)| self.list(*cause, paths)).collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    fn list(&self, cause: SkipReason, paths: &[PathBuf]) -> String {
        let name = |path: &PathBuf| {
            // Every run has the same files.
            let base =
                path.parent().filter(|_| cause == SkipReason::PartOfRun).unwrap_or(self.root);
            let relative = path.strip_prefix(base).unwrap_or(path);
            (relative.components().count(), relative.display().to_string())
        };
        // The entries nearest to the root come first: those are the likeliest to be the user's own.
        let names: BTreeSet<(usize, String)> = paths.iter().map(name).collect();

        let named: Vec<&str> = names.iter().take(LISTED_MAX).map(|(_, it)| it.as_str()).collect();
        let more = match names.len().saturating_sub(LISTED_MAX) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        format!("{}{more} ({})", named.join(", "), cause.name())
    }
}
