//! Platform-independent parsing and formatting of numbers.

use std::io::Write;

/// Parses a number as C does, ignoring surrounding whitespace.
pub(crate) fn parse(text: &[u8]) -> Option<f64> {
    let text = std::str::from_utf8(text).ok()?;
    let text = text.trim_matches([' ', '\t', '\n', '\r', '\x0b', '\x0c']);
    let (is_negative, digits) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    let hexadecimal = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X"));
    let number = match hexadecimal {
        Some(digits) => parse_hexadecimal(digits)?,
        // Reject a second sign.
        None if digits.starts_with(['-', '+']) => return None,
        None => digits.parse().ok()?,
    };
    Some(if is_negative { -number } else { number })
}

/// The cost of parsing `len` bytes. Beyond 19 digits, rounding can need big-integer arithmetic.
pub(super) const fn parse_steps(len: usize) -> usize {
    if len < 20 {
        1
    } else if len < 800 {
        2 * len
    } else {
        1_600 + len / 8
    }
}

fn parse_hexadecimal(digits: &str) -> Option<f64> {
    let is_hexadecimal = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    // Digits beyond the precision of an `f64` affect only the rounding.
    let sum = |sum: f64, digit: u32| sum * 16.0 + f64::from(digit);
    is_hexadecimal.then(|| digits.chars().filter_map(|digit| digit.to_digit(16)).fold(0.0, sum))
}

/// Truncates to an integer as x86-64 does: NaN and values out of range become `i64::MIN`.
#[inline]
pub fn whole(number: f64) -> i64 {
    let is_inside = (-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&number);
    if is_inside { number as i64 } else { i64::MIN }
}

/// Converts a count or an index, saturating, so that results do not depend on the pointer width.
pub(crate) fn saturated(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// The cost of formatting a number. Small integers are much cheaper.
pub(crate) fn steps(number: f64) -> usize {
    if is_short(number) { 1 } else { 60 }
}

/// The extra cost of a number with an extreme exponent, which needs big-integer arithmetic.
pub(crate) fn extreme_steps(number: f64) -> usize {
    if number.is_finite() {
        libm::frexp(number).1.unsigned_abs().saturating_sub(64) as usize / 8
    } else {
        0
    }
}

/// Whether a number is an integer that prints exactly with 14 significant digits.
pub(super) fn is_short(number: f64) -> bool {
    number.abs() < 1e14 && number.fract() == 0.0 && (number != 0.0 || number.is_sign_positive())
}

/// Writes a number with 14 digits, as Lua does.
pub(crate) fn write(number: f64, out: &mut Vec<u8>) {
    if is_short(number) {
        // Writing to a vector does not fail.
        let _ = write!(out, "{}", number as i64);
    } else {
        out.extend_from_slice(general(number, 14, false).as_bytes());
    }
}

/// Formats like C's `%g`.
pub(crate) fn general(number: f64, digits: usize, keeps_zeros: bool) -> String {
    if !number.is_finite() {
        return not_finite(number);
    }

    let digits = digits.max(1);
    // The notation depends on the exponent after rounding.
    let rounded = format!("{number:.*e}", digits - 1);
    let (mantissa, exponent) = rounded.split_once('e').unwrap_or((&rounded, "0"));
    let power: i32 = exponent.parse().unwrap_or(0);
    let is_plain = power >= -4 && power < digits as i32;
    let text = if is_plain {
        format!("{number:.*}", (digits as i32 - 1 - power).max(0) as usize)
    } else {
        mantissa.to_owned()
    };

    let text = match text.contains('.') && !keeps_zeros {
        true => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        false => text,
    };
    if is_plain { text } else { format!("{text}{}", exponent_text(power)) }
}

/// Formats like C's `%e`.
pub(crate) fn scientific(number: f64, digits: usize) -> String {
    if !number.is_finite() {
        return not_finite(number);
    }
    let text = format!("{number:.digits$e}");
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    format!("{mantissa}{}", exponent_text(exponent.parse().unwrap_or(0)))
}

/// Formats like C's `%f`.
pub(crate) fn fixed(number: f64, digits: usize) -> String {
    if number.is_finite() { format!("{number:.digits$}") } else { not_finite(number) }
}

fn exponent_text(power: i32) -> String {
    let sign = if power < 0 { '-' } else { '+' };
    format!("e{sign}{:02}", power.abs())
}

/// Formats infinity or NaN. The sign of NaN differs between processors, so it is omitted.
fn not_finite(number: f64) -> String {
    let text = match () {
        () if number.is_nan() => "nan",
        () if number > 0.0 => "inf",
        () => "-inf",
    };
    text.to_owned()
}
