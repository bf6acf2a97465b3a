//! The names that manifests, scripts and dashboards use: crates, features, flags, JSON fields and
//! metrics.
//!
//! A name from the release's pages must still appear as code on some page. A flag is any word in
//! backticks that begins with `--`. Fields and metrics look like Rust's names, so they are taken
//! only from the pages on monitoring, and from the sections of the binaries' pages that mention
//! them.

use std::collections::{BTreeMap, BTreeSet};

use pulldown_cmark::{Event, Parser, Tag, TagEnd};

use super::breaks::{Break, Stage};
use super::release::{Release, is_user_page};
use crate::findings::Findings;
use crate::workspace::{Workspace, read};

/// Where a page may name JSON fields and metrics.
#[derive(Clone, Copy, Debug)]
enum Fields {
    Everywhere,
    InTheirSections,
    Nowhere,
}

/// The text from one heading to the next.
#[derive(Debug, Default)]
struct Section {
    /// Whether it mentions JSON or metrics.
    is_on_fields: bool,
    code_spans: Vec<String>,
}

/// A break for each name of the release that is gone.
pub(super) fn removed(
    release: &Release,
    workspace: &Workspace,
    findings: &mut Findings,
) -> Result<Vec<Break>, String> {
    let mut names = documented(release)?;
    let flags = names.keys().filter(|name| is_flag(name)).count();
    let found = format!("{flags} flags, {} JSON fields and metrics", names.len() - flags);
    if flags == 0 || flags == names.len() {
        return Err(format!("names of the release were not found: {found}"));
    }
    findings.note(found);

    for page in workspace.files()?.iter().filter(|file| is_user_page(file)) {
        for word in code(&read(&workspace.root.join(page))?).iter().flat_map(|it| words(it)) {
            names.remove(word);
        }
    }

    let mut breaks = removed_crates_and_features(release, workspace);
    breaks.extend(
        names.into_iter().map(|(name, page)| {
            removal(name, format!("{page} documented it, and no page does now"))
        }),
    );
    Ok(breaks)
}

fn removed_crates_and_features(release: &Release, workspace: &Workspace) -> Vec<Break> {
    let mut breaks = Vec::new();
    for old in release.libraries().filter(|package| package.is_public_library()) {
        let Some(current) = workspace.package(&old.name) else {
            breaks.push(removal(old.name.clone(), "the crate is gone".to_owned()));
            continue;
        };
        for feature in old.features.keys().filter(|it| !current.features.contains_key(*it)) {
            let key = format!("{}/{feature}", old.name);
            breaks.push(removal(key, "the feature is gone".to_owned()));
        }
    }
    breaks
}

const fn removal(key: String, evidence: String) -> Break {
    Break { stage: Stage::Removed, key, evidence }
}

/// Each name on the pages of the release, with a page that has it.
fn documented(release: &Release) -> Result<BTreeMap<String, &str>, String> {
    let mut names = BTreeMap::new();
    for page in release.files.iter().filter(|file| is_user_page(file)) {
        let mut targets = release.owner(page).into_iter().flat_map(|package| &package.targets);
        let fields = if page.ends_with("/monitoring.md") {
            Fields::Everywhere
        } else if targets.any(|target| target.is_bin()) {
            Fields::InTheirSections
        } else {
            Fields::Nowhere
        };

        let text = read(&release.workspace.root.join(page))?;
        names.extend(names_of(&text, fields).into_iter().map(|name| (name, page.as_str())));
    }
    Ok(names)
}

fn names_of(page: &str, fields: Fields) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for section in sections(page) {
        let has_fields = match fields {
            Fields::Everywhere => true,
            Fields::InTheirSections => section.is_on_fields,
            Fields::Nowhere => false,
        };

        // A path such as `Status::is_ready` is Rust's.
        for span in section.code_spans.iter().filter(|span| !span.contains("::")) {
            // The words of a command or a path are not fields, but a query may contain a metric.
            let is_phrase = span.contains([' ', '/']);
            let is_field = |word: &str| is_name(word) && (!is_phrase || word.contains('_'));
            let found = words(span).filter(|word| is_flag(word) || has_fields && is_field(word));
            names.extend(found.map(str::to_owned));
        }
    }
    names
}

fn sections(page: &str) -> Vec<Section> {
    let mut sections = Vec::new();
    let mut section = Section::default();
    for event in Parser::new(page) {
        match event {
            Event::Start(Tag::Heading { .. }) => sections.push(std::mem::take(&mut section)),
            Event::Text(text) => section.is_on_fields |= mentions_fields(&text),
            Event::Code(span) => {
                section.is_on_fields |= mentions_fields(&span);
                section.code_spans.push(span.into_string());
            }
            _ => {}
        }
    }
    sections.push(section);
    sections
}

/// The code spans and code blocks of a page.
fn code(page: &str) -> Vec<String> {
    let mut code = Vec::new();
    let mut is_in_block = false;
    for event in Parser::new(page) {
        match event {
            Event::Start(Tag::CodeBlock(_)) => is_in_block = true,
            Event::End(TagEnd::CodeBlock) => is_in_block = false,
            Event::Text(text) if is_in_block => code.push(text.into_string()),
            Event::Code(span) => code.push(span.into_string()),
            _ => {}
        }
    }
    code
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
}

fn mentions_fields(text: &str) -> bool {
    let text = text.to_lowercase();
    text.contains("json") || text.contains("metric")
}

fn is_flag(word: &str) -> bool {
    word.strip_prefix("--").is_some_and(is_name)
}

fn is_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# Run\n`serve --id=1 -- x` calls `step`, not --bare.\n\
        # Output\n| `link_up{node}`, `Status::is_ready`, `OK` | with `--json` | `ctl status` |\n";

    fn names(fields: Fields) -> Vec<String> {
        names_of(PAGE, fields).into_iter().collect()
    }

    #[test]
    fn flags_in_backticks_are_names_on_every_page() {
        assert_eq!(names(Fields::Nowhere), ["--id", "--json"]);
    }

    #[test]
    fn fields_come_from_the_sections_that_mention_them() {
        assert_eq!(names(Fields::InTheirSections), ["--id", "--json", "link_up", "node"]);
        assert!(names(Fields::Everywhere).contains(&"step".to_owned()));
    }

    #[test]
    fn only_code_keeps_a_name() {
        let page = "`--id` and --bare\n```console\n$ serve --join\n```\nstep";
        assert_eq!(code(page), ["--id", "$ serve --join\n"]);
    }
}
