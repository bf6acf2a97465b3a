//! Parsers for the sizes and durations in options.

use std::time::Duration;

/// A duration of up to an hour: a number of seconds, or of milliseconds with the suffix `ms`.
pub(super) fn seconds(text: &str) -> Result<Duration, String> {
    let (number, per_second) = match text.strip_suffix("ms") {
        Some(number) => (number, 1_000.0),
        None => (text.strip_suffix('s').unwrap_or(text), 1.0),
    };
    let seconds = number.parse().ok().map(|number: f64| number / per_second);
    let seconds = seconds.filter(|seconds| (0.0..=3_600.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or_else(|| "expected a number from 0 to 3600".into())
}

/// Parses an election timeout. The upper bound also catches milliseconds given without the `ms`
/// suffix.
pub(super) fn election_timeout(text: &str) -> Result<Duration, String> {
    let range = Duration::from_millis(50)..=Duration::from_secs(30);
    let timeout = seconds(text).ok().filter(|timeout| range.contains(timeout));
    timeout.ok_or_else(|| "expected 50ms to 30s, such as 500ms or 2s".into())
}

/// A number of bytes. `M`, `Mi`, `MiB` and `mb` all stand for 1024², and likewise with K, G and T.
pub(super) fn bytes(text: &str) -> Result<usize, String> {
    const EXPECTED: &str = "expected a number such as 2G, 512Mi or 512mb";
    let text = text.to_ascii_lowercase();
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = &text[digits.len()..];
    let shift = match unit.strip_suffix('b').unwrap_or(unit) {
        "" => 0,
        "k" | "ki" => 10,
        "m" | "mi" => 20,
        "g" | "gi" => 30,
        "t" | "ti" => 40,
        _ => return Err(EXPECTED.into()),
    };
    let number: u64 = digits.parse().map_err(|_| EXPECTED)?;
    let bytes = number.checked_mul(1 << shift).and_then(|bytes| usize::try_from(bytes).ok());
    bytes.ok_or_else(|| "the size must fit the address space".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_kubernetes_and_redis_size_units() {
        for text in ["512M", "512m", "512Mi", "512MiB", "512mb", "524288Ki", "536870912"] {
            assert_eq!(bytes(text), Ok(512 << 20), "{text}");
        }
        for text in ["", "M", "-1", "1.5G", "1ib", "1MM", "1 G", "99999999999T", "1é"] {
            assert!(bytes(text).is_err(), "{text}");
        }
    }

    #[test]
    fn election_timeout_rejects_bare_milliseconds() {
        for text in ["1500ms", "1.5s", "1.5"] {
            assert_eq!(election_timeout(text), Ok(Duration::from_millis(1_500)), "{text}");
        }
        for text in ["500", "0", "10ms", "NaN", "1m"] {
            assert!(election_timeout(text).is_err(), "{text}");
        }
    }
}
