//! The data of the page, as JSON. Texts and states occur once; moments name them by their places.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::fmt::Write as _;

use super::{Condition, Moment, Node, NodeState, SpaceTime, What};
use objects::write_json_text;

impl SpaceTime {
    /// The input of the script.
    pub(super) fn json(&self) -> String {
        let mut texts = Texts::default();
        let window = self.window();
        let start: Vec<String> = window.start.iter().map(|node| texts.node(node)).collect();
        let moments: Vec<String> =
            window.moments.iter().map(|it| moment(it, window.before, &mut texts)).collect();
        let names: Vec<String> = self.nodes.iter().map(|node| quoted(&node.name)).collect();
        format!(
            "{{\"isTimed\":{},\"before\":{},\"after\":{},\"names\":[{}],\"start\":[{}],\n\"texts\":[{}],\n\"moments\":[\n{}]}}",
            self.is_timed,
            window.before,
            window.after,
            names.join(","),
            start.join(","),
            texts.list.join(","),
            moments.join(",\n"),
        )
    }
}

/// `[time, kind, node, text, state, other, sent at, sent place, why, others]`; the end may be missing.
fn moment(moment: &Moment, before: u64, texts: &mut Texts) -> String {
    let Moment { at_ns, what, text, state, others } = moment;
    let text = texts.place(text);
    let state = state.as_ref().map_or_else(|| "null".into(), |state| texts.state(state));
    let node = what.node().map_or_else(|| "null".into(), |node| format!("{node}"));
    let mut out = format!("[{at_ns},{},{node},{text},{state}", kind(what));
    let relative = |place: u64| i128::from(place).saturating_sub(before.into());
    let more = match what {
        What::Received { link, sent } | What::UnderWay { link, sent } => {
            format!(",{},{},{}", link.0, sent.at_ns, relative(sent.place))
        }
        What::Lost { link, sent, why } => {
            let why = texts.place(why);
            format!(",{},{},{},{why}", link.0, sent.at_ns, relative(sent.place))
        }
        What::Condition { condition, .. } => format!(",{}", number_of(*condition)),
        What::Links { cut } => {
            let links: Vec<String> = cut.iter().map(|(a, b)| format!("[{a},{b}]")).collect();
            format!(",[{}]", links.join(","))
        }
        _ => String::new(),
    };
    out.push_str(&more);
    if !others.is_empty() {
        let places: Vec<String> =
            others.iter().map(|text| format!("{}", texts.place(text))).collect();
        // The script looks for them at the end, whatever stands before.
        let _ = write!(out, ",{{\"others\":[{}]}}", places.join(","));
    }
    out.push(']');
    out
}

const fn kind(what: &What) -> u8 {
    match what {
        What::Received { .. } => 0,
        What::Lost { .. } => 1,
        What::UnderWay { .. } => 2,
        What::Asked { .. } => 3,
        What::Told { .. } => 4,
        What::Acts { .. } | What::News { .. } => 5,
        What::Step { .. } => 6,
        What::Condition { .. } => 7,
        What::Links { .. } => 8,
        What::Note => 9,
    }
}

const fn number_of(condition: Condition) -> u8 {
    match condition {
        Condition::Up => 0,
        Condition::Paused => 1,
        Condition::Down => 2,
    }
}

/// Every text once, with its place.
#[derive(Default)]
struct Texts {
    places: BTreeMap<String, usize>,
    list: Vec<String>,
}

impl Texts {
    fn place(&mut self, text: &str) -> usize {
        if let Some(place) = self.places.get(text) {
            return *place;
        }
        let place = self.list.len();
        self.places.insert(text.into(), place);
        self.list.push(quoted(text));
        place
    }

    fn state(&mut self, state: &NodeState) -> String {
        let NodeState { role, rank, round, rest, .. } = state;
        let [role, round, rest] = [role, round, rest].map(|text| self.place(text));
        format!("[{role},{rank},{round},{rest}]")
    }

    fn node(&mut self, node: &Node) -> String {
        let cut: Vec<String> = node.cut_from.iter().map(|other| format!("{other}")).collect();
        let state = self.state(&node.state);
        format!("[{state},{},[{}]]", number_of(node.condition), cut.join(","))
    }
}

fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len().saturating_add(2));
    let _ = write_json_text(&mut out, text);
    out
}
