//! Recognition of blocking commands, and parsing of their timeouts.

use std::time::Duration;

use redis_commands::internal::block_ms;

use crate::find_command;
use crate::server::arguments::parse;

/// The blocking commands, each with whether its timeout is the first argument instead of the last.
const BLOCKING: &[(&str, bool)] = &[
    ("BLMOVE", false),
    ("BLMPOP", true),
    ("BLPOP", false),
    ("BRPOP", false),
    ("BRPOPLPUSH", false),
    ("BZMPOP", true),
    ("BZPOPMAX", false),
    ("BZPOPMIN", false),
];

pub(in crate::server) fn is_blocking(name: &str, call: &[&[u8]]) -> bool {
    match name.as_bytes().first() {
        Some(b'B') => BLOCKING.iter().any(|(own, _)| *own == name),
        Some(b'X') => block_ms(call).is_some(),
        _ => false,
    }
}

/// The timeout of a blocking command, or `None` if it blocks indefinitely.
pub(in crate::server) fn timeout_of(call: &[&[u8]]) -> Result<Option<Duration>, &'static str> {
    let spec = find_command(call[0]);
    let is_first = spec.is_some_and(|spec| BLOCKING.contains(&(spec.name, true)));
    match block_ms(call) {
        // An invalid argument is left to the state machine, which replies with an error.
        Some(ms) => {
            let ms = parse(ms).filter(|&ms| ms > 0);
            Ok(ms.map(Duration::from_millis))
        }
        None => timeout(call[if is_first { 1 } else { call.len() - 1 }]),
    }
}

/// Parses a timeout in seconds. Zero yields `None`, which means no timeout.
fn timeout(argument: &[u8]) -> Result<Option<Duration>, &'static str> {
    let seconds = parse::<f64>(argument).filter(|seconds| !seconds.is_nan());
    let seconds = seconds.ok_or("ERR timeout is not a float or out of range")?;
    if seconds < 0.0 {
        return Err("ERR timeout is negative");
    }
    let timeout = Duration::try_from_secs_f64(seconds);
    let timeout = timeout.ok().filter(|timeout| timeout.as_millis() < i64::MAX as u128);
    let timeout = timeout.ok_or("ERR timeout is out of range")?;
    // Round up to one millisecond, so that a tiny timeout does not become infinite.
    Ok((seconds > 0.0).then_some(timeout.max(Duration::from_millis(1))))
}

#[cfg(test)]
mod tests {
    use super::timeout;

    #[test]
    fn timeout_parses_fractional_seconds() {
        assert_eq!(timeout(b"0"), Ok(None));
        assert_eq!(timeout(b"0.0001").unwrap().unwrap().as_micros(), 1_000);
        assert_eq!(timeout(b"1.5").unwrap().unwrap().as_millis(), 1_500);
        for argument in ["x", "nan", "-1", "inf", "1e300", "9223372036854775807"] {
            assert!(timeout(argument.as_bytes()).is_err(), "{argument}");
        }
    }
}
