//! Terminology: Markdown and comments use the standard terms of the field.

/// Banned phrases, each with the term to use instead.
const REPLACED: &[(&[&str], &str)] = &[
    (&["whole number", "whole numbers"], "integer"),
    (&["truth value", "truth values"], "boolean"),
    (&["folder", "folders"], "directory"),
    (&["change of members", "changes of members"], "membership change"),
    (&["change of the members", "changes of the members"], "membership change"),
    (&["rules of the log"], "cluster version"),
    (&["founder", "founders"], "initial member"),
    (&["lender", "lenders"], "the peer that serves a log catch-up"),
    (&["convict", "convicts", "convicted"], "report a violation"),
    (&["stand still", "stands still", "stood still"], "is paused, or hangs"),
    (&["every kind of fault"], "fault injection"),
    (&["visits every state"], "model checking"),
    (&["no clock thread"], "sans-IO"),
    (&["refuse", "refuses", "refusing", "refusal", "refusals"], "reject"),
    (&["the house"], "the workspace"),
];

/// Reports the banned phrases in a Markdown page, or in the comments of a Rust file.
pub(super) fn check(name: &str, text: &str) -> Vec<String> {
    let is_rust = name.ends_with(".rs");
    if !is_rust && !name.ends_with(".md") {
        return Vec::new();
    }

    let lines = text.lines().enumerate().filter_map(|(index, line)| {
        let comment = || Some(line.trim_start().strip_prefix("//")?.trim_start_matches(['/', '!']));
        Some((index, if is_rust { comment()? } else { line }))
    });

    let mut failures = Vec::new();
    for (line, text) in prose(lines) {
        // A path such as `crate::Refusal` in a link is one word.
        let text = text.replace("::", "_");
        let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        let text = format!(" {} ", words.join(" ").to_lowercase());
        for (phrases, term) in REPLACED {
            let found = phrases.iter().find(|phrase| text.contains(&format!(" {phrase} ")));
            failures
                .extend(found.map(|phrase| format!("line {line}: for {phrase:?} write {term:?}")));
        }
    }
    failures
}

/// Lines of Markdown with one-based numbers, without code blocks and the contents of code spans.
pub(super) fn prose<'a>(
    lines: impl Iterator<Item = (usize, &'a str)>,
) -> impl Iterator<Item = (usize, String)> {
    let mut is_code = false;
    lines.filter_map(move |(index, line)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        // The label of a link definition may be a code span.
        let text = match line.starts_with('[') && line.contains("]: ") {
            true => line.to_owned(),
            false => line.split('`').step_by(2).collect::<Vec<_>>().join("`_`"),
        };
        (!is_code && !is_fence).then_some((index + 1, text))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn banned_phrase_in_prose_is_rejected() {
        let expected = ["line 2: for \"whole number\" write \"integer\""];
        assert_eq!(check("a.md", "# A\nA Whole number."), expected);
        assert_eq!(check("a.rs", "let folder = 1;\n    /// A whole number."), expected);
    }

    #[test]
    fn banned_phrase_in_code_is_accepted() {
        let page = "`Config::folder` and `folder`\n```text\nthe folder\n```\nA [subfolder](crate::Refusal).";
        assert_eq!(check("a.md", page), Vec::<String>::new());
    }
}
