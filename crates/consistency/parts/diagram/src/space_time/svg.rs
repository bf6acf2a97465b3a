//! Static SVG image of a run: its space-time diagram, and the nodes' state at a few *chapters*
//! (annotated events).
//!
//! The picture has its own white background, so that it is legible on light and dark pages. All
//! coordinates are integers, so the output is the same on every platform.

use alloc::{format, string::String, vec::Vec};
use core::fmt::Write as _;

use super::text::wrapped;
use super::{EventKind, Moment, Node, Row, SpaceTime, Window, apply_event};
use crate::page::escaped;

const WIDTH: i64 = 700;
const MARGIN: i64 = 14;
/// The x coordinates at which the lanes start and end.
const LEFT: i64 = 42;
const RIGHT: i64 = WIDTH - MARGIN;
/// The upper edge of the first lane.
const TOP: i64 = 58;
const LANE_HEIGHT: i64 = 70;
/// The height of a lane's bar, by the rank of its role.
const BAR_HEIGHTS: [i64; 4] = [6, 10, 14, 18];
const CELL: i64 = 30;
/// The width of ten characters of body text, cell text and cell captions, in pixels.
const TEXT_WIDTH: i64 = 64;
const CELL_TEXT_WIDTH: i64 = 76;
const CAPTION_WIDTH: i64 = 54;

const DEFAULT_COLOUR: &str = "#c3cfdb";
const ROUND_COLOURS: [&str; 6] = ["#8fc3ea", "#f3bd85", "#86d3b6", "#e4a9cf", "#e0cd76", "#bab0e6"];

const STYLE: &str = "text{font:11px Verdana,'DejaVu Sans',sans-serif;fill:#1b1f24}\
    .b{font-weight:700;font-size:12px}.m{text-anchor:middle}.s{font-size:9px}.q{fill:#4b545d}\
    .h{paint-order:stroke;stroke:#fff;stroke-width:3px}.w{fill:#fff}\
    .a{stroke:#4b545d;marker-end:url(#a)}.x{stroke:#c0251b;stroke-dasharray:4 3}\
    .t{stroke:#8a5a00;stroke-width:2.5;marker-end:url(#a)}.r{fill:#c0251b}\
    .c{stroke:#1b1f24}.p{stroke:#1b1f24;stroke-dasharray:3 2;fill-opacity:.4}";

/// The part of a run that [`SpaceTime::svg`] draws.
#[derive(Clone, Copy, Debug, Default)]
pub struct Excerpt<'a> {
    /// The number of leading chapters to skip. The picture begins after the last one's event.
    pub skipped: usize,
    /// The zero-based, ascending indices of the chapters at which node state is shown. Up to three
    /// fit. The picture ends at the last of them.
    pub chapters: &'a [usize],
    /// The first words of the messages to omit, in addition to the
    /// [hidden](SpaceTime::hide_messages) ones.
    pub omitted: &'a [&'a str],
}

impl SpaceTime {
    /// Draws a short run as an SVG image, 700 pixels wide, for documentation. Labels that would
    /// overlap are omitted. Returns `None` if the excerpt names no chapter, or one that the run
    /// does not have.
    ///
    /// ```
    /// use diagram::space_time::{Excerpt, SpaceTime};
    ///
    /// let mut run = SpaceTime::new("a ping", ["n0", "n1"]);
    /// run.received(9, (0, 1), run.point(1), "ping");
    /// let excerpt = Excerpt { chapters: &[0], ..Excerpt::default() };
    /// assert_eq!(run.svg(&excerpt), None);
    /// run.chapter(run.find(None, &|_| true).unwrap(), "It arrives", "");
    /// assert!(run.svg(&excerpt).unwrap().contains(">ping</text>"));
    /// ```
    #[must_use]
    pub fn svg(&self, excerpt: &Excerpt<'_>) -> Option<String> {
        let window = self.window();
        let chapters = self.guide.chapters(&window);
        let panels = excerpt.chapters.iter().map(|chapter| chapters.get(*chapter));
        let panels: Vec<_> = panels.collect::<Option<_>>()?;
        let first = match excerpt.skipped.checked_sub(1) {
            Some(chapter) => chapters.get(chapter)?.0 + 1,
            None => 0,
        };

        let is_shown = |moment: &Moment| {
            let kind = moment.text.split(' ').next().unwrap_or_default();
            !excerpt.omitted.contains(&kind) && !self.guide.hides(moment)
        };
        let events = window.moments.iter().copied().enumerate().take(panels.last()?.0 + 1);
        let events: Vec<_> = events.skip(first).filter(|(_, moment)| is_shown(moment)).collect();
        let marks: Vec<usize> = panels.iter().map(|panel| panel.0).collect();

        let mut canvas = Canvas::new(&window, &events, &marks);
        let bottom = TOP + LANE_HEIGHT * int(self.nodes.len());
        canvas.text((MARGIN, 22), "b", &self.title);
        canvas.lanes(first, marks.last().copied()?);
        for (number, mark) in (1..).zip(&marks) {
            let x = canvas.x(at(*mark));
            let _ = writeln!(canvas.out, "<path d=\"M{x} 48V{bottom}\" stroke=\"#1d6f5c\"/>");
            canvas.badge((x, 42), number);
        }

        let cut: Vec<usize> = self.guide.cut.iter().filter_map(|it| window.position(*it)).collect();
        canvas.cut(&cut);
        canvas.events(&events, &cut);

        let column = (RIGHT - MARGIN) / int(panels.len());
        let mut height = bottom;
        for (number, (mark, chapter)) in (1..).zip(panels) {
            let corner = (MARGIN + (number - 1) * column, bottom + 12);
            height = height.max(canvas.panel(corner, column, number, &chapter.title, *mark));
        }

        let (height, title) = (height + 8, escaped(&self.title));
        Some(format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" \
             viewBox=\"0 0 {WIDTH} {height}\" role=\"img\">\n<title>{title}</title>\n\
             <style>{STYLE}</style>\n<marker id=\"a\" markerUnits=\"userSpaceOnUse\" refX=\"8\" \
             refY=\"4\" markerWidth=\"8\" markerHeight=\"8\" orient=\"auto\">\
             <path d=\"M0 0L8 4L0 8z\" fill=\"#4b545d\"/></marker>\n<rect x=\".5\" y=\".5\" \
             width=\"{}\" height=\"{}\" rx=\"8\" fill=\"#fff\" stroke=\"#d8dbdf\"/>\n{}</svg>\n",
            WIDTH - 1,
            height - 1,
            canvas.out
        ))
    }
}

type Xy = (i64, i64);

/// An SVG image under construction.
///
/// The horizontal axis counts *ticks*. Each event has an odd tick, and the messages that are sent
/// after it start at the next even tick. The ticks at which something is drawn are equally spaced.
struct Canvas<'a> {
    window: &'a Window<'a>,
    /// The ticks at which something is drawn, in ascending order.
    ticks: Vec<i64>,
    /// The rounds drawn so far. A round's index selects its colour.
    rounds: Vec<String>,
    /// The start of the baseline and the width of each label.
    labels: Vec<(Xy, i64)>,
    out: String,
}

fn int(number: impl TryInto<i32>) -> i64 {
    number.try_into().unwrap_or(i32::MAX).into()
}

/// The tick of the event at this position of the window.
fn at(position: usize) -> i64 {
    2 * int(position) + 1
}

fn y(node: usize) -> i64 {
    TOP + LANE_HEIGHT * int(node) + LANE_HEIGHT / 2
}

fn width(text: &str, per_ten: i64) -> i64 {
    int(text.chars().count()) * per_ten / 10
}

/// The sender of a message, and the tick at which it was sent.
fn sent(window: &Window<'_>, moment: &Moment) -> Option<(usize, i64)> {
    let (EventKind::Received { link, sent } | EventKind::Lost { link, sent, .. }) = &moment.kind
    else {
        return None;
    };
    Some((link.0, 2 * int(sent.index.saturating_sub(window.before))))
}

/// The text of a message if it is short, and otherwise its first word.
fn message_label(text: &str) -> String {
    let mut words: Vec<&str> = text.split(" (").next().unwrap_or(text).split_whitespace().collect();
    let is_field = |word: &&&str| word.len() > 1 && word.contains('=');
    words.truncate(1 + words.iter().skip(1).take_while(|word| !is_field(word)).count());
    let whole = words.join(" ");
    if whole.len() <= 14 { whole } else { words.first().copied().unwrap_or_default().into() }
}

impl<'a> Canvas<'a> {
    fn new(window: &'a Window<'a>, events: &[(usize, &Moment)], marks: &[usize]) -> Self {
        let mut ticks: Vec<i64> = marks.iter().copied().map(at).collect();
        for (position, moment) in events {
            ticks.extend(sent(window, moment).map(|(_, tick)| tick));
            if matches!(moment.kind, EventKind::Received { .. } | EventKind::Request { .. }) {
                ticks.push(at(*position));
            }
        }
        ticks.sort_unstable();
        ticks.dedup();
        Self { window, ticks, rounds: Vec::new(), labels: Vec::new(), out: String::new() }
    }

    fn x(&self, tick: i64) -> i64 {
        let rank = int(self.ticks.partition_point(|other| *other < tick));
        LEFT + (RIGHT - LEFT) * (rank + 1) / (int(self.ticks.len()) + 2)
    }

    fn colour(&mut self, round: &str) -> &'static str {
        if round.is_empty() {
            return DEFAULT_COLOUR;
        }
        let index = self.rounds.iter().position(|known| known == round).unwrap_or_else(|| {
            self.rounds.push(round.into());
            self.rounds.len() - 1
        });
        ROUND_COLOURS.get(index % ROUND_COLOURS.len()).unwrap_or(&DEFAULT_COLOUR)
    }

    fn text(&mut self, (x, y): Xy, class: &str, text: &str) {
        if !text.is_empty() {
            let text = escaped(text);
            let _ = writeln!(self.out, "<text x=\"{x}\" y=\"{y}\" class=\"{class}\">{text}</text>");
        }
    }

    fn rect(&mut self, (x, y): Xy, (width, height): Xy, fill: &str, attributes: &str) {
        let _ = writeln!(
            self.out,
            "<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" fill=\"{fill}\"{attributes}/>"
        );
    }

    fn badge(&mut self, (x, y): Xy, number: i64) {
        let _ = writeln!(self.out, "<circle cx=\"{x}\" cy=\"{y}\" r=\"9\" fill=\"#1d6f5c\"/>");
        self.text((x, y + 4), "b m w", &format!("{number}"));
    }

    /// Draws a label at the first of `positions` where it overlaps no other. Returns `false` if
    /// none is free.
    fn label(&mut self, positions: &[Xy], class: &str, text: &str) -> bool {
        let width_px = width(text, TEXT_WIDTH);
        let is_free = |&(x, y): &Xy| {
            let overlaps = |&((left, base), other): &(Xy, i64)| {
                (base - y).abs() < 12 && x < left + other + 5 && left < x + width_px + 5
            };
            !self.labels.iter().any(overlaps)
        };
        let mut inside = positions.iter().map(|(x, y)| ((*x).min(RIGHT - width_px).max(LEFT), *y));
        let Some(position) = inside.find(is_free) else { return false };

        self.labels.push((position, width_px));
        self.text(position, class, text);
        true
    }

    /// The nodes after the first `count` events of the window.
    fn nodes(&self, count: usize) -> Vec<Node> {
        let mut nodes = self.window.start.clone();
        self.window.moments.iter().take(count).for_each(|moment| apply_event(&mut nodes, moment));
        nodes
    }

    /// Draws a bar for each role of each node, and shades the time in which the node is cut off
    /// from a majority.
    fn lanes(&mut self, first: usize, last: usize) {
        let mut nodes = self.nodes(first);
        let mut steps = alloc::vec![(LEFT, nodes.clone())];
        for (position, moment) in self.window.moments.iter().enumerate().take(last + 1).skip(first)
        {
            apply_event(&mut nodes, moment);
            let is_early = self.ticks.first().is_some_and(|tick| at(position) < *tick);
            steps.push((if is_early { LEFT } else { self.x(at(position)) }, nodes.clone()));
        }

        for (lane, node) in nodes.iter().enumerate() {
            let y = y(lane);
            self.text((MARGIN, y + 4), "b", &node.name);

            let is_isolated = |node: &Node| 2 * node.cut_from.len() > nodes.len();
            for (from, to, _) in spans(&steps, lane, is_isolated).into_iter().filter(|it| it.2) {
                self.rect((from, y - LANE_HEIGHT / 2), (to - from, LANE_HEIGHT), "#fae5e3", "");
                self.label(&[(from + 3, y + LANE_HEIGHT / 2 - 5)], "r", "partitioned");
            }

            let role = |it: &Node| (it.state.role.clone(), it.state.round.clone(), it.state.rank);
            for (from, to, (role, round, rank)) in spans(&steps, lane, role) {
                let (height, fill) =
                    (*BAR_HEIGHTS.get(usize::from(rank)).unwrap_or(&6), self.colour(&round));
                self.rect((from, y - height / 2), (to - from, height), fill, "");
                let role = role.trim_start_matches("a ").trim_start_matches("the ");
                let names = [format!("{role}, {round}"), role.into()];
                let mut names = names.iter().skip(usize::from(round.is_empty()));
                if let Some(name) = names.find(|name| width(name, TEXT_WIDTH) + 6 <= to - from) {
                    self.label(&[(from + 3, y - 13)], "q", name);
                }
            }
        }
    }

    fn cut(&mut self, cut: &[usize]) {
        let point = |position: &usize| {
            Some((y(self.window.moments.get(*position)?.kind.node()?), self.x(at(*position))))
        };
        let mut points: Vec<Xy> = cut.iter().filter_map(point).collect();
        points.sort_unstable();
        let (Some(&(top, top_x)), Some(&(bottom, bottom_x))) = (points.first(), points.last())
        else {
            return;
        };

        let through: String = points.iter().map(|(y, x)| format!("L{x} {y}")).collect();
        let _ = writeln!(
            self.out,
            "<path d=\"M{top_x} {}{through}v26\" fill=\"none\" stroke=\"#7a3ea8\" \
             stroke-width=\"2.5\" stroke-dasharray=\"7 4\"/>",
            top - 26
        );
        self.label(&[(bottom_x + 5, bottom + 25)], "h", "consistent cut");
    }

    /// Draws messages and requests. A message that crosses the cut is highlighted.
    fn events(&mut self, events: &[(usize, &Moment)], cut: &[usize]) {
        let window = self.window;
        let cut_at = |node: usize| {
            let is_at =
                |it: &&usize| window.moments.get(**it).and_then(|it| it.kind.node()) == Some(node);
            cut.iter().find(is_at).map(|position| at(*position))
        };

        let mut labels = Vec::new();
        for (position, moment) in events {
            let Some(node) = moment.kind.node() else { continue };
            let (x2, y2) = (self.x(at(*position)), y(node));
            if let EventKind::Request { .. } = moment.kind {
                let _ = writeln!(self.out, "<circle cx=\"{x2}\" cy=\"{y2}\" r=\"4\"/>");
                // A request is labelled with its operation, or else with its ID.
                let (id, text) = moment.text.split_once(": ").unwrap_or(("", &moment.text));
                if !self.label(&[(x2 - 4, y2 - 13), (x2 - 4, y2 + 21)], "h", text) {
                    self.label(&[(x2 - 8, y2 - 26)], "h", id);
                }
            }

            let Some((sender, tick)) = sent(window, moment) else { continue };
            let (x1, y1) = (self.x(tick), y(sender));
            if let EventKind::Lost { .. } = moment.kind {
                let (x2, y2) = (x1 + 12, y1 + (y2 - y1).signum() * 24);
                let _ = writeln!(self.out, "<path d=\"M{x1} {y1}L{x2} {y2}\" class=\"x\"/>");
                self.text((x2, y2 + 4), "b m r", "×");
                continue;
            }

            let crosses = cut_at(sender).is_some_and(|cut| tick < cut)
                && cut_at(node).is_some_and(|cut| at(*position) > cut);
            let class = if crosses { "t" } else { "a" };
            let _ = writeln!(self.out, "<path d=\"M{x1} {y1}L{x2} {y2}\" class=\"{class}\"/>");

            let text = message_label(&moment.text);
            // Centred on the arrow, between the receiver's lane and the next one.
            let along = |distance: i64| {
                let rise = (y2 - y1).abs().max(distance);
                let x = x2 - (x2 - x1) * distance / rise - width(&text, TEXT_WIDTH) / 2;
                (x, y2 - (y2 - y1).signum() * distance + 4)
            };
            labels.push(([along(35), along(23), along(47)], text));
        }

        for (positions, text) in labels {
            self.label(&positions, "h q", &text);
        }
    }

    /// Draws the state of all nodes after an event, and returns the lower edge.
    fn panel(
        &mut self,
        (x, top): Xy,
        width_px: i64,
        number: i64,
        title: &str,
        position: usize,
    ) -> i64 {
        self.badge((x + 9, top + 11), number);
        let columns = usize::try_from((width_px - 30) * 10 / CELL_TEXT_WIDTH).unwrap_or(1);
        for (line, text) in (0..2).zip(wrapped(title, columns)) {
            self.text((x + 24, top + 15 + 15 * line), "b", &text);
        }

        let mut y = top + 40;
        for node in self.nodes(position + 1) {
            self.text((x, y + 19), "q", &node.name);
            if node.rows.is_empty()
                && let Some(summary) = wrapped(&node.state.rest, columns).first()
            {
                self.text((x + 24, y + 19), "b", summary);
            }
            for (line, row) in (0..).zip(&node.rows) {
                self.row((x + 24, y + line * (CELL + 4)), row);
            }
            y += int(node.rows.len().max(1)) * (CELL + 4);
        }
        y
    }

    fn row(&mut self, (mut x, y): Xy, row: &Row) {
        let mut commit_x = None;
        for cell in &row.cells {
            // Spaces and punctuation are narrower than letters.
            let narrow = 5 * int(cell.text.matches([' ', ',', '.', '[', ']']).count()) / 2;
            let text = width(&cell.text, CELL_TEXT_WIDTH) - narrow;
            let width_px = match row.first_index {
                Some(_) => 40,
                None => text.max(width(&cell.caption, CAPTION_WIDTH)) + 9,
            };

            let fill = if cell.round.is_empty() { "#f3f4f2" } else { self.colour(&cell.round) };
            let class = if cell.is_pending { " class=\"p\"" } else { " class=\"c\"" };
            self.rect((x, y), (width_px, CELL), fill, class);
            self.text((x + width_px / 2, y + 14), "b m", &cell.text);
            self.text((x + width_px / 2, y + 26), "s m", &cell.caption);
            x += width_px + 4;
            if row.first_index.is_some() && !cell.is_pending {
                commit_x = Some(x - 4);
            }
        }

        if let Some(x) = commit_x {
            self.rect((x, y - 1), (4, CELL + 2), "#1b1f24", "");
        }
    }
}

/// The horizontal ranges in which a property of one node is constant.
fn spans<T: PartialEq>(
    steps: &[(i64, Vec<Node>)],
    lane: usize,
    property: impl Fn(&Node) -> T,
) -> Vec<(i64, i64, T)> {
    let mut spans: Vec<(i64, i64, T)> = Vec::new();
    for (x, value) in steps.iter().filter_map(|(x, nodes)| Some((*x, property(nodes.get(lane)?)))) {
        match spans.last_mut() {
            Some(last) if last.2 == value => continue,
            Some(last) => last.1 = x,
            None => {}
        }
        spans.push((x, RIGHT, value));
    }
    spans.retain(|(from, to, _)| from < to);
    spans
}
