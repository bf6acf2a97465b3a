//! The list of intended breaks, and its comparison with the breaks that were found.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use serde::Deserialize;

use crate::markdown::anchors;

pub(super) const LIST: &str = "xtask/src/compat/breaks.toml";
pub(super) const CHANGELOG: &str = "crates/CHANGELOG.md";

/// The check that found a break, and its table in the list.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd)]
#[serde(rename_all = "lowercase")]
pub(super) enum Stage {
    Compile,
    Run,
    Removed,
}

impl Stage {
    const fn table(self) -> &'static str {
        match self {
            Self::Compile => "[compile]",
            Self::Run => "[run]",
            Self::Removed => "[removed]",
        }
    }
}

/// Something that the release documented, and that no longer works.
#[derive(Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Break {
    pub(super) stage: Stage,
    /// Its key in the list.
    pub(super) key: String,
    /// The compiler's messages, the program's output, or the place that documented a name.
    pub(super) evidence: String,
}

/// The changelog anchor of each intended break.
#[derive(Debug, Deserialize)]
pub(super) struct Intended(BTreeMap<Stage, BTreeMap<String, String>>);

impl Intended {
    pub(super) fn parse(list: &str) -> Result<Self, String> {
        toml::from_str(list).map_err(|error| format!("{LIST}: {error}"))
    }

    pub(super) fn count(&self) -> usize {
        self.entries().count()
    }

    /// A failure for each entry that points to no heading of the changelog.
    pub(super) fn missing_headings(&self, changelog: &str) -> Vec<String> {
        let headings: BTreeSet<String> = anchors(changelog).collect();
        self.entries()
            .filter(|(_, _, anchor)| !headings.contains(*anchor))
            .map(|(_, key, anchor)| format!("{LIST}: {key:?}: {CHANGELOG} has no #{anchor}"))
            .collect()
    }

    /// A failure for each entry that its stage has not found, if that is one of `checked`.
    pub(super) fn obsolete(&self, found: &[Break], checked: &[Stage]) -> Vec<String> {
        let is_found = |stage, key| found.iter().any(|it| it.stage == stage && it.key == key);
        self.entries()
            .filter(|&(stage, key, _)| checked.contains(&stage) && !is_found(stage, key))
            .map(|(stage, key, _)| {
                format!("{LIST}: there is no such break; remove {key:?} from {}", stage.table())
            })
            .collect()
    }

    /// A failure that shows all breaks that are not listed, and then the lines that would list
    /// them.
    pub(super) fn unlisted(&self, found: &[Break]) -> Option<String> {
        let is_listed = |it: &Break| self.0.get(&it.stage).is_some_and(|t| t.contains_key(&it.key));
        let unlisted: BTreeSet<&Break> = found.iter().filter(|it| !is_listed(it)).collect();
        if unlisted.is_empty() {
            return None;
        }

        let mut text = String::new();
        for Break { key, evidence, .. } in &unlisted {
            let _ = writeln!(text, "BROKEN {key}\n{}\n", evidence.trim_end());
        }

        let _ = writeln!(text, "Repair each, or describe it in {CHANGELOG} and add it to {LIST}:");
        let mut table = None;
        for Break { stage, key, .. } in unlisted {
            if table.replace(stage) != Some(stage) {
                let _ = writeln!(text, "\n{}", stage.table());
            }
            let _ = writeln!(text, "{key:?} = \"ANCHOR\"");
        }
        Some(text)
    }

    /// The stage, key and anchor of each entry.
    fn entries(&self) -> impl Iterator<Item = (Stage, &str, &str)> {
        self.0.iter().flat_map(|(&stage, table)| {
            table.iter().map(move |(key, anchor)| (stage, key.as_str(), anchor.as_str()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn intended() -> Intended {
        let list = "[compile]\n'a.md:3' = 'start-is-gone'\n[run]\n'b.md:7' = 'stalls-fail'\n";
        Intended::parse(list).unwrap()
    }

    fn broken(stage: Stage, key: &str) -> Break {
        Break { stage, key: key.to_owned(), evidence: format!("error in {key}") }
    }

    #[test]
    fn listed_breaks_pass() {
        let found = [broken(Stage::Compile, "a.md:3"), broken(Stage::Run, "b.md:7")];
        assert_eq!(intended().unlisted(&found), None);
        assert!(intended().obsolete(&found, &[Stage::Compile, Stage::Run]).is_empty());
    }

    #[test]
    fn unlisted_breaks_are_shown_with_lines_that_list_them() {
        let found = [
            broken(Stage::Removed, "--address"),
            broken(Stage::Compile, "b.md:7"),
            broken(Stage::Compile, "c.md:1"),
        ];
        let failure = intended().unlisted(&found).unwrap();
        assert!(found.iter().all(|it| failure.contains(&it.evidence)), "{failure}");

        let lines = &failure[failure.find("[compile]").unwrap()..];
        assert_eq!(Intended::parse(lines).unwrap().unlisted(&found), None);
    }

    #[test]
    fn entry_that_works_fails_if_its_stage_ran() {
        let failures = intended().obsolete(&[], &[Stage::Compile]);
        assert!(matches!(&failures[..], [only] if only.contains("a.md:3")), "{failures:?}");
        assert_eq!(intended().obsolete(&[], &[Stage::Compile, Stage::Run]).len(), 2);
    }

    #[test]
    fn entry_needs_a_changelog_heading() {
        let failures = intended().missing_headings("### `start` is gone\n\nStalls fail\n");
        assert!(matches!(&failures[..], [only] if only.contains("#stalls-fail")), "{failures:?}");
    }

    #[test]
    fn unknown_table_is_rejected() {
        assert!(Intended::parse("[compiles]\n").is_err());
    }
}
