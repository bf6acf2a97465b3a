//! Formatting of numbers and names for terminal output.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// Truncates `text` to `width_max` terminal columns, ending with an ellipsis if it was longer.
///
/// ```
/// assert_eq!(planner::text::cut("majority", 6), "major…");
/// ```
pub fn cut(text: &str, width_max: usize) -> String {
    if text.width() <= width_max {
        return text.to_owned();
    }
    let mut room = width_max.saturating_sub(1);
    let fits = |character: &char| {
        let left = room.checked_sub(character.width().unwrap_or(0));
        room = left.unwrap_or(room);
        left.is_some()
    };
    let kept: String = text.chars().take_while(fits).collect();
    format!("{}…", kept.trim_end())
}

/// Formats a number with four significant digits and no trailing zeros. Very small and very large
/// numbers use scientific notation.
///
/// ```
/// assert_eq!(planner::text::rounded(2.0 / 3.0), "0.6667");
/// ```
pub fn rounded(number: f64) -> String {
    let size = number.abs();
    if number == 0.0 {
        return "0".to_owned();
    }
    if !(1e-4..1e7).contains(&size) {
        let text = format!("{number:.3e}");
        let (digits, power) = text.split_once('e').unwrap_or((&text, "0"));
        return format!("{}e{power}", without_zeros(digits));
    }
    // `size` is below 1e7, so its logarithm fits in an `i32`.
    let integer_digits = size.log10().floor() as i32 + 1;
    let decimals = usize::try_from(4 - integer_digits).unwrap_or(0);
    let text = format!("{number:.decimals$}");
    if decimals == 0 { text } else { without_zeros(&text).to_owned() }
}

fn without_zeros(text: &str) -> &str {
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounded_keeps_four_significant_digits() {
        for (number, text) in [
            (0.0, "0"),
            (0.375, "0.375"),
            (2.0 / 3.0, "0.6667"),
            (3_913.043_478, "3913"),
            (12_345.0, "12345"),
            (0.000_75, "0.00075"),
            (9.850_6e-6, "9.851e-6"),
            (1e-8, "1e-8"),
            (1.0, "1"),
            (9.999_96, "10"),
            (52.147_7, "52.15"),
            (1e9, "1e9"),
        ] {
            assert_eq!(rounded(number), text);
        }
    }
}
