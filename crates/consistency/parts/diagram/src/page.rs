//! Template for self-contained HTML reports: one file that loads no external resource.
//!
//! All reports share the styles of `kit.css` and the JavaScript helpers of `kit.js`. `el` and `svg`
//! create elements and never interpret strings as markup, `colourOf` resolves a theme colour for a
//! canvas, `showTip` and `hideTip` control the tooltip, `choice` creates a group of toggle buttons,
//! and `drawTheme` sets up the switch between light and dark.

use alloc::{format, string::String};

const STYLE: &str = include_str!("page/kit.css");
const SCRIPT: &str = include_str!("page/kit.js");

/// The content security policy: no external resources, only inline styles and scripts.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'";

/// The parts of an HTML report. The output is deterministic.
///
/// ```
/// use diagram::page::{Page, escaped};
/// let name = "a < b";
/// let page = Page {
///     title: name,
///     style: "h1 { color: var(--accent); }",
///     body: &format!("<main><h1>{}</h1><p id=\"count\"></p></main>", escaped(name)),
///     data: r#"{"text":"</script>"}"#,
///     script: r#"byId("count").textContent = data.text.length;"#,
/// };
/// assert!(page.html().contains("<title>a &lt; b</title>"));
/// assert!(page.html().contains(r#"{"text":"\u003c/script\u003e"}"#));
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Page<'a> {
    /// The window title, as plain text.
    pub title: &'a str,
    /// CSS in addition to the shared styles.
    pub style: &'a str,
    /// The markup of the body. Untrusted text in it must be [`escaped`].
    pub body: &'a str,
    /// A JSON value, available to the script as `data`.
    pub data: &'a str,
    /// JavaScript that runs after the shared helpers.
    pub script: &'a str,
}

impl Page<'_> {
    /// Renders the HTML document.
    #[must_use]
    pub fn html(&self) -> String {
        let Self { title, style, body, data, script } = self;
        let (title, data) = (escaped(title), escape_for_script(data));
        format!(
            "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <meta name=\"color-scheme\" content=\"light dark\">\n<title>{title}</title>\n\
             <style>\n{STYLE}{style}</style>\n</head>\n<body>\n{body}<div id=\"tip\" role=\"tooltip\" hidden></div>\n\
             <script type=\"application/json\" id=\"data\">{data}</script>\n\
             <script>\n{SCRIPT}{script}</script>\n</body>\n</html>\n"
        )
    }
}

/// Escapes text for use in HTML content or in an attribute value.
#[must_use]
pub fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            other => out.push(other),
        }
    }
    out
}

/// Escapes the characters that could end the script element. In JSON they occur only in strings.
fn escape_for_script(json: &str) -> String {
    json.replace('<', "\\u003c")
        .replace('>', "\\u003e")
        .replace('&', "\\u0026")
        .replace('\u{2028}', "\\u2028")
        .replace('\u{2029}', "\\u2029")
}
