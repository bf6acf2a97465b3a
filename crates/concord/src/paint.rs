//! Colours for terminals. Output has none if it is redirected or if `NO_COLOR` is set.

use std::io::IsTerminal;

/// The colours of a verdict.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Tone {
    Good,
    Bad,
    Doubtful,
    Quiet,
}

/// Colours `text` if the output is a terminal.
pub(crate) fn paint(tone: Tone, text: &str) -> String {
    let wanted = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    if !wanted || !std::io::stdout().is_terminal() {
        return text.to_owned();
    }
    let code = match tone {
        Tone::Good => 32,
        Tone::Bad => 31,
        Tone::Doubtful => 33,
        Tone::Quiet => 2,
    };
    format!("\u{1b}[{code}m{text}\u{1b}[0m")
}
