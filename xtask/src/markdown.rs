//! The code blocks, links and headings of a Markdown page.

use pulldown_cmark::{CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};

/// The attributes that mark a code block as Rust. So does the absence of attributes.
const RUST_ATTRIBUTES: [&str; 7] = [
    "compile_fail",
    "ignore",
    "no_run",
    "rust",
    "should_panic",
    "standalone_crate",
    "test_harness",
];

/// A fenced or indented code block.
#[derive(Debug)]
pub(crate) struct CodeBlock {
    /// The line on which it begins, from 1.
    pub(crate) line: usize,
    /// The words after its opening fence.
    pub(crate) attributes: Vec<String>,
    pub(crate) code: String,
}

/// A link, picture or link definition whose target is a file of the repository, or a heading.
#[derive(Debug)]
pub(crate) struct Link {
    /// The line of its target, from 1.
    pub(crate) line: usize,
    /// `None` for an inline link.
    pub(crate) label: Option<String>,
    pub(crate) target: String,
}

impl CodeBlock {
    /// Whether rustdoc treats it as Rust.
    pub(crate) fn is_rust(&self) -> bool {
        let is_rust = |attribute: &String| RUST_ATTRIBUTES.contains(&attribute.as_str());
        self.attributes.is_empty() || self.attributes.iter().any(is_rust)
    }
}

pub(crate) fn code_blocks(page: &str) -> Vec<CodeBlock> {
    let mut blocks = Vec::new();
    let mut events = parser(page).into_offset_iter();
    while let Some((event, range)) = events.next() {
        let info = match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) => info,
            Event::Start(Tag::CodeBlock(CodeBlockKind::Indented)) => "".into(),
            _ => continue,
        };

        let words = info.split([',', ' ']).filter(|word| !word.is_empty());
        blocks.push(CodeBlock {
            line: line_at(page, range.start),
            attributes: words.map(str::to_owned).collect(),
            code: text_until(events.by_ref().map(|(event, _)| event), |end| {
                end == TagEnd::CodeBlock
            }),
        });
    }
    blocks
}

/// The code of the first block that is marked `rust`, without further attributes.
pub(crate) fn first_example(page: &str) -> Option<String> {
    let block = code_blocks(page).into_iter().find(|block| block.attributes == ["rust"])?;
    Some(block.code)
}

/// The documentation comments of a Rust file, as a page. Other lines become empty, to keep the line
/// numbers.
pub(crate) fn doc_comments(source: &str) -> String {
    let lines = source.lines().map(|line| {
        let line = line.trim_start();
        let text = line.strip_prefix("///").or_else(|| line.strip_prefix("//!")).unwrap_or("");
        text.strip_prefix(' ').unwrap_or(text)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// The links that do not lead to the web, by line.
pub(crate) fn local_links(page: &str) -> Vec<Link> {
    let parser = parser(page);
    let mut links = Vec::new();
    for (label, definition) in parser.reference_definitions().iter() {
        let line = line_at(page, definition.span.end);
        links.push(Link {
            line,
            label: Some(label.to_owned()),
            target: definition.dest.to_string(),
        });
    }

    for (event, range) in parser.into_offset_iter() {
        if let Event::Start(tag) = event
            && let Tag::Link { link_type, dest_url, .. } | Tag::Image { link_type, dest_url, .. } =
                tag
            && link_type == LinkType::Inline
        {
            let line = line_at(page, range.end);
            links.push(Link { line, label: None, target: dest_url.into_string() });
        }
    }

    links.retain(|link| !link.target.contains("://"));
    links.sort_by_key(|link| link.line);
    links
}

/// The anchors that a git host gives to the headings.
pub(crate) fn anchors(page: &str) -> impl Iterator<Item = String> {
    let mut events = parser(page);
    std::iter::from_fn(move || {
        events.find(|event| matches!(event, Event::Start(Tag::Heading { .. })))?;
        let title = text_until(&mut events, |end| matches!(end, TagEnd::Heading(_))).to_lowercase();
        let kept = title.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        Some(kept.map(|c| if c == ' ' { '-' } else { c }).collect())
    })
}

fn parser(page: &str) -> Parser<'_> {
    Parser::new_ext(page, Options::ENABLE_TABLES)
}

/// Consumes the events up to the end of an element, and returns their text without markup.
fn text_until<'a>(events: impl Iterator<Item = Event<'a>>, is_end: fn(TagEnd) -> bool) -> String {
    let mut text = String::new();
    for event in events {
        match event {
            Event::Text(part) | Event::Code(part) => text.push_str(&part),
            Event::End(end) if is_end(end) => break,
            _ => {}
        }
    }
    text
}

fn line_at(page: &str, offset: usize) -> usize {
    page[..offset].matches('\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_found_in_lists_and_any_fence() {
        let page = "```toml\na\n```\n- item\n\n  ```\n  b\n  ```\n\n~~~rust, no_run\n```\n~~~\n";
        let blocks = code_blocks(page);
        let found: Vec<_> = blocks.iter().map(|it| (it.line, it.is_rust(), &*it.code)).collect();
        assert_eq!(found, [(1, false, "a\n"), (6, true, "b\n"), (10, true, "```\n")]);
    }

    #[test]
    fn link_has_the_line_of_its_target() {
        let page = "[two\nlines](a.md) `[code](b.md)`\n\n[`C`]: c.md\n\n![picture](d.svg) [`C`]\n";
        let links = local_links(page);
        let found: Vec<_> =
            links.iter().map(|it| (it.line, it.label.as_deref(), &*it.target)).collect();
        assert_eq!(found, [(2, None, "a.md"), (4, Some("`C`"), "c.md"), (6, None, "d.svg")]);
    }

    #[test]
    fn comment_in_a_code_block_is_no_heading() {
        let page = "# The `Log`, in short\n```sh\n# comment\n```\n## [Next](a.md)\n";
        assert_eq!(Vec::from_iter(anchors(page)), ["the-log-in-short", "next"]);
    }
}
