//! The SVG plot of merge time by clock size, readable on light and dark backgrounds.
//!
//! `merge` and `clocks` write it with `--svg FILE`. The rustdoc of `clocks` embeds a copy of that
//! plot; update it with `base64 -w0 merge.svg > merge.svg.base64`.

use plotters::element::{DashedPathElement, PathElement};
use plotters::prelude::*;

use super::by_hand;
use crate::{Error, Timed};

const WIDTH: u32 = 960;
const HEIGHT: u32 = 520;
/// The right margin, for line labels.
const MARGIN_RIGHT: u32 = 240;
/// The top margin, for the title and subtitle.
const MARGIN_TOP: u32 = 72;
/// The position of the vertical axis.
const AXIS: i32 = 86;

/// One contender's line.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The name of the contender.
    pub name: &'a str,
    /// The label in the plot.
    pub label: &'a str,
    /// An RGB colour that is visible on both white and black.
    pub color: [u8; 3],
    /// The stroke width: thick for ours, thin for competitors.
    pub width: u32,
    /// Whether the line is dashed, which marks a lower bound or a variant.
    pub dashed: bool,
}

/// The headings of the plot.
#[derive(Clone, Copy, Debug)]
pub struct Picture<'a> {
    /// The measured quantity.
    pub title: &'a str,
    /// How to read the plot, and where it was measured.
    pub subtitle: &'a str,
}

/// Returns an SVG log-log plot of nanoseconds per merge against the number of entries.
///
/// # Errors
///
/// [`Error::Output`] if the plot cannot be drawn.
///
/// ```
/// use benches::clocks::{Line, Picture, chart};
/// use benches::Timed;
/// let timed = |ns| vec![Timed::new("us", &[ns])];
/// let line = Line { name: "us", label: "us", color: [0, 0, 0], width: 3, dashed: false };
/// let svg = chart(&[(4, timed(2.0)), (16, timed(4.0))], &[line], Picture { title: "Merges", subtitle: "On Zen 4" })?;
/// assert!(svg.starts_with("<svg") && svg.contains("us"));
/// # Ok::<(), benches::Error>(())
/// ```
pub fn chart(
    curve: &[(usize, Vec<Timed>)],
    lines: &[Line<'_>],
    picture: Picture<'_>,
) -> Result<String, Error> {
    let mut svg = String::new();
    draw(&mut svg, curve, lines, picture)
        .map_err(|error| Error::Output { why: error.to_string() })?;
    Ok(add_accessibility(&svg, picture, &alt_text(curve, lines)))
}

type DrawResult = Result<(), Box<dyn std::error::Error>>;

fn draw(
    svg: &mut String,
    curve: &[(usize, Vec<Timed>)],
    lines: &[Line<'_>],
    picture: Picture<'_>,
) -> DrawResult {
    let points: Vec<(Line<'_>, Vec<(f64, f64)>)> =
        lines.iter().map(|line| (*line, points(curve, line))).collect();
    let all = || points.iter().flat_map(|(_, points)| points);
    let low = all().map(|point| point.1).fold(f64::INFINITY, f64::min);
    let high = all().map(|point| point.1).fold(1.0, f64::max);

    let root = SVGBackend::with_string(svg, (WIDTH, HEIGHT)).into_drawing_area();
    let text = |size: u32| ("sans-serif", size).into_font().color(&TEXT);
    root.draw_text(picture.title, &text(22), (AXIS, 12))?;
    root.draw_text(picture.subtitle, &text(17), (AXIS, 40))?;
    let mut chart = ChartBuilder::on(&root)
        .margin(12)
        .margin_top(MARGIN_TOP)
        .margin_right(MARGIN_RIGHT)
        .x_label_area_size(52)
        .y_label_area_size(74)
        .build_cartesian_2d(1.4..10.3, (low / 1.5..high * 1.6).log_scale())?;
    chart
        .configure_mesh()
        .light_line_style(TRANSPARENT)
        .bold_line_style(TEXT.mix(0.25))
        .axis_style(TEXT)
        .label_style(text(17))
        .axis_desc_style(text(18))
        .x_desc("entries of the clock")
        .y_desc("nanoseconds per merge")
        .x_labels(5)
        .x_label_formatter(&|doublings: &f64| format!("{:.0}", doublings.exp2()))
        .y_label_formatter(&|ns| format!("{ns:.0}"))
        .draw()?;

    for (line, points) in &points {
        let [red, green, blue] = line.color;
        let style = RGBColor(red, green, blue).stroke_width(line.width);
        if line.dashed {
            chart.draw_series([DashedPathElement::new(points.clone(), 6, 5, style)])?;
        } else {
            chart.draw_series([PathElement::new(points.clone(), style)])?;
            let dots =
                points.iter().map(|point| Circle::new(*point, line.width + 1, style.filled()));
            chart.draw_series(dots)?;
        }
    }

    let ends: Vec<(Line<'_>, (i32, i32))> = points
        .iter()
        .filter_map(|(line, points)| Some((*line, chart.backend_coord(points.last()?))))
        .collect();
    drop(chart);
    for (line, (x, y)) in separate_labels(ends) {
        let [red, green, blue] = line.color;
        let style = ("sans-serif", 18).into_font().color(&RGBColor(red, green, blue));
        root.draw_text(line.label, &style, (x + 12, y - 9))?;
    }
    root.present()?;
    Ok(())
}

/// A grey that works on both backgrounds. [`add_accessibility`] adds a lighter one for dark themes.
const TEXT: RGBColor = RGBColor(118, 118, 118);

fn points(curve: &[(usize, Vec<Timed>)], line: &Line<'_>) -> Vec<(f64, f64)> {
    let point = |(n, timed): &(usize, Vec<Timed>)| {
        let timed = by_hand::faster(timed, line.name)?;
        Some(((*n as f64).log2(), timed.median()))
    };
    curve.iter().filter_map(point).collect()
}

/// Moves overlapping labels apart, from the top down.
fn separate_labels(mut ends: Vec<(Line<'_>, (i32, i32))>) -> Vec<(Line<'_>, (i32, i32))> {
    const LINE: i32 = 22;
    ends.sort_by_key(|(_, (_, y))| *y);
    let mut lowest = i32::MIN;
    for (_, (_, y)) in &mut ends {
        *y = (*y).max(lowest);
        lowest = y.saturating_add(LINE);
    }
    ends
}

/// A text alternative: the values at the largest clock size.
fn alt_text(curve: &[(usize, Vec<Timed>)], lines: &[Line<'_>]) -> String {
    let Some((n, timed)) = curve.last() else {
        return String::new();
    };
    let figures: Vec<String> = lines
        .iter()
        .filter_map(|line| {
            let timed = by_hand::faster(timed, line.name)?;
            Some(format!("{} {:.0}", line.label, timed.median()))
        })
        .collect();
    format!("Nanoseconds per merge at {n} entries: {}.", figures.join("; "))
}

/// Adds an accessible description and dark-theme colours to the SVG.
fn add_accessibility(svg: &str, picture: Picture<'_>, lines: &str) -> String {
    let Some(rest) = svg.strip_prefix("<svg ") else {
        return svg.to_owned();
    };
    let Some((attributes, drawn)) = rest.split_once('>') else {
        return svg.to_owned();
    };

    let title = escaped(picture.title);
    let description = escaped(&format!("{} {lines}", picture.subtitle));
    format!(
        "<svg role=\"img\" aria-labelledby=\"title description\" {attributes}>\n\
         <title id=\"title\">{title}</title>\n\
         <desc id=\"description\">{description}</desc>\n\
         <style>@media (prefers-color-scheme:dark){{[fill=\"#767676\"]{{fill:#bbb}}\
         [stroke=\"#767676\"]{{stroke:#bbb}}}}</style>{drawn}"
    )
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_labels_are_separated() {
        let line = Line { name: "", label: "", color: [0; 3], width: 1, dashed: false };
        let heights = |ys: [i32; 3]| {
            let ends = ys.map(|y| (line, (0, y))).into();
            separate_labels(ends).iter().map(|(_, (_, y))| *y).collect::<Vec<_>>()
        };
        assert_eq!(heights([100, 50, 0]), [0, 50, 100]);
        assert_eq!(heights([50, 50, 60]), [50, 72, 94]);
    }

    #[test]
    fn svg_has_escaped_title_and_description() {
        let timed = Timed::new("map", &[70.4]);
        let line = Line { name: "map", label: "Map<K, V>", color: [0; 3], width: 1, dashed: false };
        let picture = Picture { title: "A & B", subtitle: "Lower is better." };
        let svg = chart(&[(4, vec![timed.clone()]), (8, vec![timed])], &[line], picture).unwrap();
        assert!(svg.contains("<title id=\"title\">A &amp; B</title>"), "{svg}");
        let description =
            "Lower is better. Nanoseconds per merge at 8 entries: Map&lt;K, V&gt; 70.</desc>";
        assert!(svg.contains(description), "{svg}");
    }
}
