//! JSON data of the HTML report. Texts and rows are interned, and events refer to them by index.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::fmt::Write as _;

use super::{Condition, EventKind, Moment, Node, NodeState, Row, SpaceTime, Window};
use objects::write_json_text;

impl SpaceTime {
    /// Serializes the data that the report's script renders.
    pub(super) fn json(&self) -> String {
        let mut texts = Texts::default();
        let window = self.window();
        let start: Vec<String> = window.start.iter().map(|node| texts.node(node)).collect();
        let moments: Vec<String> =
            window.moments.iter().map(|it| moment(it, window.before, &mut texts)).collect();
        let names: Vec<String> = self.nodes.iter().map(|node| quoted(&node.name)).collect();

        format!(
            "{{{},\n\"cells\":[{}],\n\"rows\":[{}],\n\"isTimed\":{},\"showsCrashed\":{},\"before\":{},\"after\":{},\"names\":[{}],\"start\":[{}],\n\"texts\":[{}],\n\"moments\":[\n{}]}}",
            self.guide_json(&window),
            texts.cells.list.join(","),
            texts.rows.list.join(","),
            self.is_timed,
            self.shows_crashed_states,
            window.before,
            window.after,
            names.join(","),
            start.join(","),
            texts.texts.list.join(","),
            moments.join(",\n"),
        )
    }

    /// The fields for the annotations.
    fn guide_json(&self, window: &Window<'_>) -> String {
        let guide = &self.guide;
        let chapters = guide.chapters(window).into_iter();
        let chapters: Vec<String> = chapters
            .map(|(at, chapter)| {
                format!("[{at},{},{}]", quoted(&chapter.title), quoted(&chapter.text))
            })
            .collect();
        let position = |event| window.position(event).map(|position| format!("{position}"));
        let cut: Vec<String> = guide.cut.iter().copied().filter_map(position).collect();
        let hidden: Vec<String> =
            guide.hidden_kinds.iter().map(|kind_code| quoted(kind_code)).collect();

        format!(
            "\"chapters\":[{}],\"opensAt\":{},\"cut\":[{}],\"hidden\":[{}]",
            chapters.join(","),
            guide.opens_at.and_then(position).as_deref().unwrap_or("null"),
            cut.join(","),
            hidden.join(","),
        )
    }
}

/// `[time, kind, node, text, state, other, sent at, sent index, reason, alternatives]`. Trailing
/// fields may be absent.
fn moment(moment: &Moment, before: u64, texts: &mut Texts) -> String {
    let Moment { at_ns, kind, text, state, others, .. } = moment;
    let text = texts.intern(text);
    let state =
        state.as_ref().map_or_else(|| "null".into(), |(state, rows)| texts.state(state, rows));
    let node = kind.node().map_or_else(|| "null".into(), |node| format!("{node}"));
    let mut out = format!("[{at_ns},{},{node},{text},{state}", kind_code(kind));

    let relative = |index: u64| i128::from(index).saturating_sub(before.into());
    let more = match kind {
        EventKind::Received { link, sent } | EventKind::InFlight { link, sent } => {
            format!(",{},{},{}", link.0, sent.at_ns, relative(sent.index))
        }
        EventKind::Lost { link, sent, why } => {
            let why = texts.intern(why);
            format!(",{},{},{},{why}", link.0, sent.at_ns, relative(sent.index))
        }
        EventKind::Condition { condition, .. } => format!(",{}", condition_code(*condition)),
        EventKind::Links { cut } => {
            let links: Vec<String> = cut.iter().map(|(a, b)| format!("[{a},{b}]")).collect();
            format!(",[{}]", links.join(","))
        }
        _ => String::new(),
    };
    out.push_str(&more);

    if !others.is_empty() {
        let indices: Vec<String> =
            others.iter().map(|text| format!("{}", texts.intern(text))).collect();
        // The script reads the alternatives from the last field, whatever the kind of event.
        let _ = write!(out, ",{{\"others\":[{}]}}", indices.join(","));
    }
    out.push(']');
    out
}

const fn kind_code(kind: &EventKind) -> u8 {
    match kind {
        EventKind::Received { .. } => 0,
        EventKind::Lost { .. } => 1,
        EventKind::InFlight { .. } => 2,
        EventKind::Request { .. } => 3,
        EventKind::Response { .. } => 4,
        EventKind::Action { .. }
        | EventKind::Role { .. }
        | EventKind::News { .. }
        | EventKind::Status { .. } => 5,
        EventKind::Step { .. } => 6,
        EventKind::Condition { .. } => 7,
        EventKind::Links { .. } => 8,
        EventKind::Note => 9,
    }
}

const fn condition_code(condition: Condition) -> u8 {
    match condition {
        Condition::Up => 0,
        Condition::Paused => 1,
        Condition::Down => 2,
    }
}

/// Interned JSON values.
#[derive(Default)]
struct Table {
    indexes: BTreeMap<String, usize>,
    list: Vec<String>,
}

impl Table {
    fn index(&mut self, json: String) -> usize {
        if let Some(index) = self.indexes.get(&json) {
            return *index;
        }
        let index = self.list.len();
        self.indexes.insert(json.clone(), index);
        self.list.push(json);
        index
    }
}

/// The texts, boxes and rows to which events refer by index.
#[derive(Default)]
struct Texts {
    texts: Table,
    cells: Table,
    rows: Table,
}

impl Texts {
    fn intern(&mut self, text: &str) -> usize {
        self.texts.index(quoted(text))
    }

    /// Interns `[label, note, first index, cells]`. A cell is `[text, caption, round, is pending]`.
    fn row(&mut self, row: &Row) -> usize {
        let mut cells = Vec::with_capacity(row.cells.len());
        for cell in &row.cells {
            let [text, caption, round] =
                [&cell.text, &cell.caption, &cell.round].map(|it| self.intern(it));
            let json = format!("[{text},{caption},{round},{}]", u8::from(cell.is_pending));
            cells.push(format!("{}", self.cells.index(json)));
        }
        let (label, note) = (self.intern(&row.label), self.intern(&row.note));
        let first = row.first_index.map_or_else(|| "null".into(), |index| format!("{index}"));
        self.rows.index(format!("[{label},{note},{first},[{}]]", cells.join(",")))
    }

    /// `[role, rank, round, rest, rows…]`.
    fn state(&mut self, state: &NodeState, rows: &[Row]) -> String {
        let NodeState { role, rank, round, rest, .. } = state;
        let [role, round, rest] = [role, round, rest].map(|text| self.intern(text));
        let rows: String = rows.iter().map(|row| format!(",{}", self.row(row))).collect();
        format!("[{role},{rank},{round},{rest}{rows}]")
    }

    fn node(&mut self, node: &Node) -> String {
        let cut: Vec<String> = node.cut_from.iter().map(|other| format!("{other}")).collect();
        let state = self.state(&node.state, &node.rows);
        format!("[{state},{},[{}]]", condition_code(node.condition), cut.join(","))
    }
}

fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len().saturating_add(2));
    let _ = write_json_text(&mut out, text);
    out
}
