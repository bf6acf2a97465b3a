//! The page: first the diagrams, then the text, which needs no script.

use alloc::{format, string::String};
use core::fmt::Write as _;

use super::{Report, cycle, data, text::grouped};
use crate::page::{Page, escaped};

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = concat!(include_str!("view.js"), include_str!("hands.js"));

/// The letters of a line for which half of an ordinary window has room.
const COLUMN_LETTERS: usize = 76;

const TOOLS: &str = r##"<div id="tools" role="toolbar" aria-label="The view">
<button type="button" id="jump">Jump to the evidence</button>
<button type="button" id="whole">Whole history</button>
<button type="button" id="left" aria-label="Earlier">◀</button>
<button type="button" id="right" aria-label="Later">▶</button>
<button type="button" id="closer" aria-label="Closer">+</button>
<button type="button" id="further" aria-label="Further away">−</button>
<label id="key-label">key <select id="key"></select></label>
<label id="ordered-label"><input type="checkbox" id="ordered" checked> the order</label>
<label id="clock-label"><input type="checkbox" id="clock"> by the clock</label>
<label id="only-label"><input type="checkbox" id="only"> only marked processes</label>
</div>"##;

const LEGEND: &str = r#"<ul id="legend">
<li><i class="read"></i>reads</li>
<li><i class="update"></i>updates</li>
<li><i class="failed"></i>did not happen</li>
<li><i class="open"></i>unknown: at any later time, or never</li>
<li class="if-core"><i class="core"></i>the evidence</li>
<li class="if-blocked"><i class="blocked"></i>could not come next</li>
<li class="if-order"><i class="order">1</i>place in the order</li>
<li class="if-arrow"><i class="arrow">→</i>must come before</li>
</ul>"#;

impl Report {
    /// The page as one self-contained file. O(operations shown).
    #[must_use]
    pub fn html(&self) -> String {
        let title = escaped(&self.title);
        let name = self.finding.name();
        let (class, word) = match &self.word {
            Some(word) => ("summary", escaped(word)),
            None => (name, name.into()),
        };
        let because = self.because.as_ref();
        let because = because.map_or_else(String::new, |because| {
            format!("<p class=\"because\">{}</p>\n", escaped(because))
        });
        let mut out = format!(
            "<header>\n<h1>{title}</h1>\n\
             <p class=\"finding {class}\"><strong>{word}</strong> {}</p>\n{because}</header>\n<main>\n",
            escaped(&self.headline)
        );
        if let Some(drawing) = cycle::drawing(&self.arrows, &self.bars) {
            let _ = writeln!(out, "<div class=\"ring\">{drawing}</div>");
        }
        if !self.bars.is_empty() {
            picture(&mut out, self);
        }
        out.push_str("<div class=\"sections\">\n");
        for section in &self.sections {
            let is_wide = section.lines.iter().any(|line| line.len() > COLUMN_LETTERS);
            let class = if is_wide { " class=\"wide\"" } else { "" };
            let _ = writeln!(out, "<section{class}><h2>{}</h2>", escaped(&section.heading));
            for sentence in &section.sentences {
                let _ = writeln!(out, "<p>{}</p>", escaped(sentence));
            }
            if !section.lines.is_empty() {
                out.push_str("<pre>");
                for line in &section.lines {
                    let _ = writeln!(out, "{}", escaped(line));
                }
                out.push_str("</pre>\n");
            }
            out.push_str("</section>\n");
        }
        out.push_str("</div>\n</main>\n");
        let (title, has_picture) = (format!("{name}: {}", self.title), !self.bars.is_empty());
        Page {
            title: &title,
            style: STYLE,
            body: &out,
            data: &if has_picture { data::json(self) } else { "null".into() },
            script: if has_picture { SCRIPT } else { "" },
        }
        .html()
    }
}

fn picture(out: &mut String, report: &Report) {
    let (shown, count, noun) = (report.bars.len(), report.bars_count, report.noun);
    let caption = if shown < count {
        let (shown, count) = (grouped(shown), grouped(count));
        format!("{shown} of {count} {noun}: those around the evidence.")
    } else {
        format!("All {} {noun}.", grouped(count))
    };
    let axis = if report.is_timed {
        "Time runs right, a lane for each process, a bar from call to return."
    } else {
        "The file tells no times: a lane for each session, its transactions in their order."
    };
    let _ = write!(
        out,
        "<figure>\n<figcaption>{caption} {axis}</figcaption>\n<noscript><p>The picture needs a script; everything that decides stands in the text \
         below.</p></noscript>\n{TOOLS}\n{LEGEND}\n<canvas id=\"map\" height=\"34\" aria-hidden=\"true\"></canvas>\n\
         <canvas id=\"picture\" tabindex=\"0\" role=\"application\" aria-label=\"Timeline of the \
         operations. Arrows move, plus and minus zoom, 0 shows all, v the evidence, n and p the next and the previous \
         operation.\"></canvas>\n\
         <p id=\"detail\" aria-live=\"polite\">Drag to move, turn the wheel to zoom, point at a bar for its details, \
         click to keep them. Keys: arrows, + − 0, v evidence, n p next and previous operation.</p>\n</figure>\n"
    );
}
