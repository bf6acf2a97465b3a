//! Text trace of a run: one line for each event.

use alloc::{format, string::String, vec::Vec};
use core::fmt::Write as _;
use core::mem;

use super::{Condition, EventKind, Line, LineKind, Moment, Node, SpaceTime};

/// The width at which the text of a chapter is wrapped.
const COLUMNS: usize = 78;

impl SpaceTime {
    /// Returns the events of the window, one per line, with the chapters. It omits
    /// [hidden](Self::hide_messages) messages.
    #[must_use]
    pub fn text(&self) -> String {
        self.text_of(|_| true)
    }

    /// Like [`text`](Self::text), but only with requests, responses, role changes, faults and notes.
    #[must_use]
    pub fn outline(&self) -> String {
        self.text_of(|kind| {
            matches!(
                kind,
                EventKind::Request { .. }
                    | EventKind::Response { .. }
                    | EventKind::Role { .. }
                    | EventKind::Condition { .. }
                    | EventKind::Links { .. }
                    | EventKind::Note
            )
        })
    }

    /// Returns the lines of [`text`](Self::text).
    #[must_use]
    pub fn lines(&self) -> Vec<Line> {
        self.lines_of(|_| true)
    }

    fn text_of(&self, is_wanted: fn(&EventKind) -> bool) -> String {
        let mut text = String::new();
        for line in self.lines_of(is_wanted) {
            let _ = writeln!(text, "{line}");
        }
        text
    }

    fn lines_of(&self, is_wanted: fn(&EventKind) -> bool) -> Vec<Line> {
        let longest = self.nodes.iter().map(|node| node.name.chars().count()).max();
        let column = longest.unwrap_or(0).saturating_mul(2).saturating_add(7);
        let window = self.window();
        let shown = window.moments.iter().enumerate();
        let shown = shown.filter(|(_, moment)| !moment.text.is_empty() && is_wanted(&moment.kind));
        let shown = shown.filter(|(_, moment)| !self.guide.hides(moment));

        let mut chapters = (1..).zip(self.guide.chapters(&window)).peekable();
        let mut lines = Vec::new();
        let mut step = 0;
        for (line_number, (position, moment)) in (1..).zip(shown) {
            while let Some((number, (_, chapter))) = chapters.next_if(|(_, it)| it.0 <= position) {
                lines.push(Line::remark(""));
                lines.push(Line::remark(format!("Chapter {number}: {}", chapter.title)));
                for line in wrapped(&chapter.text, COLUMNS) {
                    lines.push(Line::remark(format!("  {line}")));
                }
            }

            let time = match moment.at_ns {
                at_ns if self.is_timed => time_text(at_ns),
                0 => format!("{line_number:>3}."),
                same if same == step => format!("{:4}", ""),
                next => format!("{next:>3}."),
            };
            step = moment.at_ns;

            // Only the first line of an event shows its time.
            let mut margin = format!("{time}  ");
            let pattern = moment.pattern.as_ref().map(|text| self.line(moment, text, column));
            lines.extend(self.line(moment, &moment.text, column).split('\n').map(|text| Line {
                at_ns: moment.at_ns,
                kind: line_kind(moment),
                margin: mem::take(&mut margin),
                text: text.into(),
                pattern: pattern.clone(),
            }));
        }
        lines
    }

    /// Returns the state of each node before the first event of the window, one per line.
    pub fn first_states(&self) -> impl Iterator<Item = String> + use<> {
        let shows_crashed = self.shows_crashed_states;
        self.window().start.into_iter().map(move |node| state_line(&node, shows_crashed))
    }

    /// Returns the state of each node at the end of the run, one per line.
    pub fn last_states(&self) -> impl Iterator<Item = String> + '_ {
        self.nodes.iter().map(|node| state_line(node, self.shows_crashed_states))
    }

    fn line(&self, moment: &Moment, text: &str, column: usize) -> String {
        let name = |node: &usize| self.nodes.get(*node).map_or("", |node| node.name.as_str());
        let prefix = match &moment.kind {
            EventKind::Received { link, .. } => format!("{} -> {}", name(&link.0), name(&link.1)),
            EventKind::Lost { link, why, .. } => {
                let prefix = format!("{} -x {}", name(&link.0), name(&link.1));
                return format!("{prefix:<column$}{text} ({why})");
            }
            EventKind::InFlight { link, .. } => {
                let prefix = format!("{} .. {}", name(&link.0), name(&link.1));
                return format!("{prefix:<column$}{text} (in flight)");
            }
            EventKind::Request { node } => {
                return format!("{:<column$}request {text}", name(node));
            }
            EventKind::Response { node, .. }
            | EventKind::Action { node }
            | EventKind::Role { node }
            | EventKind::News { node }
            | EventKind::Status { node }
            | EventKind::Step { node } => name(node).into(),
            EventKind::Condition { .. } | EventKind::Links { .. } | EventKind::Note => {
                return text.into();
            }
        };
        format!("{prefix:<column$}{text}")
    }
}

const fn line_kind(moment: &Moment) -> LineKind {
    match moment.kind {
        EventKind::Received { .. } | EventKind::Lost { .. } => LineKind::Message,
        EventKind::InFlight { .. } => LineKind::InFlight,
        EventKind::News { .. } => LineKind::News,
        _ => LineKind::Other,
    }
}

fn state_line(Node { name, state, condition, .. }: &Node, shows_crashed: bool) -> String {
    if *condition == Condition::Down && shows_crashed {
        return format!("{name} {:<15} {}  {}", "is down, had", state.round, state.rest);
    }
    if *condition == Condition::Down {
        return format!("{name} is down");
    }
    let line = format!("{name} {:<15} {}  {}", state.role, state.round, state.rest);
    line.trim_end().into()
}

/// Breaks a text into lines at spaces. Only a single word can exceed `columns`.
pub(super) fn wrapped(text: &str, columns: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < columns => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.into()),
        }
    }
    lines
}

fn time_text(at_ns: u64) -> String {
    let (at_ms, rest_us) = (at_ns / 1_000_000, at_ns / 1_000 % 1_000);
    format!("{at_ms:>7}.{rest_us:03} ms")
}
