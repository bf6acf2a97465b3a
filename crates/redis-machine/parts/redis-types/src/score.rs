//! Parsing and formatting of sorted set scores.

/// Parses a score. Returns `None` if it is malformed, overflows or underflows.
pub fn parse(text: &[u8]) -> Option<f64> {
    let text = std::str::from_utf8(text).ok()?;
    let score: f64 = text.parse().ok()?;
    let digits = text.split(['e', 'E']).next()?;
    let is_invalid = match () {
        () if score.is_nan() => true,
        () if score.is_infinite() => digits.contains(|digit: char| digit.is_ascii_digit()),
        () => score == 0.0 && digits.contains(|digit| matches!(digit, '1'..='9')),
    };
    (!is_invalid).then_some(score)
}

/// Returns the cost of [`text`] in steps, the unit of a script's work budget.
pub fn steps(score: f64) -> u64 {
    if score.abs() < 1e17 && score.fract() == 0.0 { 6 } else { 30 }
}

/// Formats a score like C's `%.17g`, as Redis does.
pub fn text(score: f64) -> Vec<u8> {
    let trim = |digits: &str| digits.trim_end_matches('0').trim_end_matches('.').to_owned();
    let text = match () {
        () if score.is_infinite() => score.to_string(),
        () if score.abs() < 1e17 && score.fract() == 0.0 => {
            let sign = if score.is_sign_negative() { "-" } else { "" };
            format!("{sign}{}", score.abs() as u64)
        }
        () => {
            let text = format!("{score:.16e}");
            let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
            match exponent.parse::<i32>().unwrap_or(0) {
                exponent @ -4..17 => {
                    let places = (16 - exponent) as usize;
                    trim(&format!("{score:.places$}"))
                }
                exponent => {
                    let sign = if exponent < 0 { '-' } else { '+' };
                    format!("{}e{sign}{:02}", trim(digits), exponent.abs())
                }
            }
        }
    };
    text.into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Each pair was read from `redis-server` 7.0.15 with `ZADD` and `ZSCORE`.
    #[test]
    fn score_format_matches_redis() {
        let pairs = [
            ("0.1", "0.10000000000000001"),
            ("3", "3"),
            ("1e16", "10000000000000000"),
            ("1e17", "1e+17"),
            ("123456789012345678", "1.2345678901234568e+17"),
            ("1e300", "1.0000000000000001e+300"),
            ("0.0001", "0.0001"),
            ("0.00001", "1.0000000000000001e-05"),
            ("3.0000000000000004", "3.0000000000000004"),
            ("+inf", "inf"),
            ("-Infinity", "-inf"),
        ];
        for (score, expected) in pairs {
            let found = text(parse(score.as_bytes()).unwrap());
            assert_eq!(String::from_utf8(found).unwrap(), expected);
        }
        for text in ["", "x", "nan", "1e400", "1e-400", " 1", "1 ", "1_0"] {
            assert_eq!(parse(text.as_bytes()), None, "{text}");
        }
    }
}
