//! The kit of report pages: a page is one file, which loads nothing.
//!
//! Every page has the same colours, buttons and tables (`kit.css`), and the same helpers in its script (`kit.js`): `byId`,
//! `el` and `svg` make elements, whose strings are text whatever they contain; `colourOf` resolves a colour for a canvas;
//! `showTip` and `hideTip` show a read-out; `choice` makes buttons of which one is pressed; `drawTheme` offers light and dark.

use alloc::{format, string::String};

const STYLE: &str = include_str!("page/kit.css");
const SCRIPT: &str = include_str!("page/kit.js");

/// No external resource may be loaded. Inline styles and scripts may run.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'";

/// The parts of a page. Equal parts give equal bytes.
///
/// ```
/// # use diagram as consistency;
/// use consistency::page::{Page, escaped};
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
    /// The title of the window, as text.
    pub title: &'a str,
    /// Styles beside those of the kit.
    pub style: &'a str,
    /// Markup between the tags of the body. Text from elsewhere must be [`escaped`].
    pub body: &'a str,
    /// A value in JSON, which the script finds as `data`.
    pub data: &'a str,
    /// The script, which runs after the helpers of the kit.
    pub script: &'a str,
}

impl Page<'_> {
    /// The file.
    #[must_use]
    pub fn html(&self) -> String {
        let Self { title, style, body, data, script } = self;
        let (title, data) = (escaped(title), inert(data));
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

/// Escapes text between tags or in an attribute.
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

/// The same JSON without characters that could end the script element. In JSON they occur only inside strings.
fn inert(json: &str) -> String {
    json.replace('<', "\\u003c")
        .replace('>', "\\u003e")
        .replace('&', "\\u0026")
        .replace('\u{2028}', "\\u2028")
        .replace('\u{2029}', "\\u2029")
}
