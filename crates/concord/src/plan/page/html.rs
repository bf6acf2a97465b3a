//! Assembly of the plan's HTML report as one file, with the assets that all reports share.
//!
//! Names from the plan appear twice: as escaped text, and as data. The script inserts them as text,
//! never as markup.

use diagram::page::{Page, escaped};
use serde::Serialize;

const STYLE: &str = include_str!("style.css");
const BODY: &str = include_str!("body.html");
/// The concatenated JavaScript files. Each depends on the definitions in the earlier ones.
const SCRIPT: &str = concat!(
    include_str!("base.js"),
    include_str!("chart.js"),
    include_str!("measures.js"),
    include_str!("pictures.js"),
    include_str!("tables.js"),
    include_str!("matrix.js"),
    include_str!("start.js"),
);

/// The report for these candidates. Fails only if they cannot be serialized.
pub(super) fn html(
    title: &str,
    about: &str,
    candidates: &[impl Serialize],
) -> serde_json::Result<String> {
    let data = serde_json::to_string(candidates)?;
    let (heading, about) = (escaped(title), escaped(about));
    let body =
        format!("<header>\n<div><h1>{heading}</h1><p class=\"about\">{about}</p></div>\n{BODY}");
    let title = format!("plan: {title}");
    Ok(Page { title: &title, style: STYLE, body: &body, data: &data, script: SCRIPT }.html())
}
