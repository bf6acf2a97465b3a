//! Terminal safety: control characters are escaped, and only this module emits colour codes.
//!
//! Names and excerpts from files reach the output in many places, so [`say`](crate::say) escapes
//! whole lines. A colour therefore travels as a Unicode noncharacter until its line is written.

use std::fmt::Write;
use std::io::IsTerminal;
use std::sync::LazyLock;

/// The colours of a verdict.
#[derive(Clone, Copy, Debug)]
pub enum Tone {
    /// Green.
    Good,
    /// Red.
    Bad,
    /// Yellow.
    Doubtful,
    /// Dim.
    Quiet,
}

const RESET: char = '\u{fdd4}';

/// Each marker with its ANSI code, in the order of [`Tone`].
const MARKERS: [(char, u8); 5] =
    [('\u{fdd0}', 32), ('\u{fdd1}', 31), ('\u{fdd2}', 33), ('\u{fdd3}', 2), (RESET, 0)];

/// Output has no colours if it is redirected, or if `NO_COLOR` is set.
pub(crate) static HAS_COLOURS: LazyLock<bool> = LazyLock::new(|| {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && std::io::stdout().is_terminal()
});

/// Colours `text` for `say!`, if the output is a terminal.
pub fn paint(tone: Tone, text: &str) -> String {
    if *HAS_COLOURS {
        format!("{}{text}{RESET}", MARKERS[tone as usize].0)
    } else {
        text.to_owned()
    }
}

/// Escapes all control characters but line breaks and tabs. The notation is that of JSON, so a line
/// of JSON keeps its value.
pub(crate) fn escaped(text: &str, has_colours: bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.replace("\r\n", "\n").chars() {
        if letter.is_control() && !matches!(letter, '\n' | '\t') {
            let _ = write!(escaped, "\\u{:04x}", u32::from(letter));
        } else if has_colours && let Some((_, code)) = MARKERS.iter().find(|it| it.0 == letter) {
            let _ = write!(escaped, "\u{1b}[{code}m");
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_markers_become_colours() {
        let text = "\u{fdd1}a\u{1b}[31m\r\u{9b}\u{fdd4}\té\r\n";
        assert_eq!(escaped(text, true), "\u{1b}[31ma\\u001b[31m\\u000d\\u009b\u{1b}[0m\té\n");
        assert!(!escaped(text, false).contains('\u{1b}'));
    }
}
