//! HTML report of a run: chapters, the diagram, the state of the nodes and the list of events.

use alloc::{format, string::String};

use super::{Finding, SpaceTime};
use crate::page::{Page, escaped};

const STYLE: &str = include_str!("style.css");
const BODY: &str = include_str!("body.html");
const SCRIPT: &str = concat!(
    include_str!("moments.js"),
    include_str!("rows.js"),
    include_str!("diagram.js"),
    include_str!("steps.js"),
    include_str!("chapters.js")
);

impl SpaceTime {
    /// Renders the diagram as a self-contained HTML document. O(events in the window).
    #[must_use]
    pub fn html(&self) -> String {
        let finding = self.finding.name();
        let mut body = format!("<header>\n<div><h1>{}</h1>\n", escaped(&self.title));
        // A run that only illustrates something has no verdict to show.
        if self.finding != Finding::Holds || !self.headline.is_empty() {
            let headline = escaped(&self.headline);
            body.push_str(&format!(
                "<p class=\"finding {finding}\"><strong>{finding}</strong> {headline}</p>\n"
            ));
        }
        for sentence in &self.about {
            body.push_str(&format!("<p class=\"about\">{}</p>\n", escaped(sentence)));
        }
        body.push_str("</div>\n<button type=\"button\" id=\"theme\" hidden></button></header>\n");
        body.push_str(BODY);

        let title = format!("{finding}: {}", self.title);
        Page { title: &title, style: STYLE, body: &body, data: &self.json(), script: SCRIPT }.html()
    }
}
