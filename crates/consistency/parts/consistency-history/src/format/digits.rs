//! Decimal integer parsing, eight digits at a time (SWAR).
//!
//! Eight bytes are loaded as one 64-bit word. An XOR with the byte `0` turns each digit into its
//! value. Three multiplications then combine adjacent digits into groups of two, four and eight.

const ZEROS: u64 = u64::from_ne_bytes([b'0'; 8]);
/// Adding this to a byte greater than 9 sets its highest bit.
const NON_DIGIT_BIAS: u64 = u64::from_ne_bytes([0x76; 8]);
const HIGH_BITS: u64 = u64::from_ne_bytes([0x80; 8]);
const POWERS_OF_TEN: [u64; 8] = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000];
/// Any number with this many digits fits in 64 bits.
const DIGITS_MAX: usize = 18;

/// Parses a leading integer, and returns it with its length. Returns `None` if there is no integer,
/// or if it has more than 18 digits or a leading zero.
#[inline(always)]
pub(super) fn number(bytes: &[u8]) -> Option<(i64, usize)> {
    // Most numbers have fewer than sixteen digits and no sign.
    if let Some(chunk) = bytes.first_chunk() {
        let both = u128::from_le_bytes(*chunk);
        let (first, count) = parse_leading_digits(both as u64);
        if (1..8).contains(&count) && (count == 1 || !begins_with_zero(both)) {
            return Some((first as i64, count));
        }

        if count == 8 && !begins_with_zero(both) {
            let (second, more) = parse_leading_digits((both >> 64) as u64);
            if let Some(power) = POWERS_OF_TEN.get(more).filter(|_| more < 8) {
                let sum = first.wrapping_mul(*power).wrapping_add(second);
                return Some((sum as i64, count.wrapping_add(more)));
            }
        }
    }

    number_slow(bytes)
}

const fn begins_with_zero(bytes: u128) -> bool {
    bytes as u8 == b'0'
}

#[inline(never)]
fn number_slow(bytes: &[u8]) -> Option<(i64, usize)> {
    let start = usize::from(bytes.first() == Some(&b'-'));
    let digits = bytes.get(start..)?;
    let is_other = |byte: &u8| !byte.is_ascii_digit();
    let length = digits.iter().position(is_other).unwrap_or(digits.len());
    let has_zero = length > 1 && digits.first() == Some(&b'0');
    if !(1..=DIGITS_MAX).contains(&length) || has_zero {
        return None;
    }

    let sum = digits.get(..length)?.iter().fold(0_i64, |sum, digit| {
        sum.wrapping_mul(10).wrapping_add(i64::from(digit.wrapping_sub(b'0')))
    });
    let sum = if start == 1 { sum.wrapping_neg() } else { sum };
    Some((sum, start.wrapping_add(length)))
}

/// Parses the leading digits of eight little-endian bytes. Returns their value and their count.
#[inline]
const fn parse_leading_digits(bytes: u64) -> (u64, usize) {
    let digits = bytes ^ ZEROS;
    let others = (digits.wrapping_add(NON_DIGIT_BIAS) | digits) & HIGH_BITS;
    let count = others.trailing_zeros() / 8;
    if count == 0 {
        return (0, 0);
    }

    // Pad with leading zeros to eight digits.
    let digits = digits << (64 - 8 * count);
    let pairs = (digits.wrapping_mul(10 << 8 | 1) >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs.wrapping_mul(100 << 16 | 1) >> 16) & 0x0000_ffff_0000_ffff;
    let eight = fours.wrapping_mul(10_000 << 32 | 1) >> 32;
    (eight, count as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn parses_numbers_of_every_length() {
        for length in 1..=20 {
            let digits = "98765432101234567890".get(..length).unwrap_or_default();
            for (sign, after) in [("", ","), ("-", "}"), ("", ", \"time\":12345678"), ("", "")] {
                let text = format!("{sign}{digits}{after}");
                let expected = format!("{sign}{digits}").parse().ok();
                let expected = expected.filter(|_| length <= DIGITS_MAX);
                let expected = expected.map(|number: i64| (number, sign.len() + length));
                assert_eq!(number(text.as_bytes()), expected, "{text}");
            }
        }
    }

    #[test]
    fn non_digit_ends_number() {
        for byte in (0..=u8::MAX).filter(|byte| !byte.is_ascii_digit()) {
            let text = [b'1', b'2', byte, b'3', b'4', b'5', b'6', b'7', b'8'];
            assert_eq!(number(&text), Some((12, 2)), "{byte}");
            assert_eq!(number(&[byte, b'a']), None, "{byte}");
        }
        assert_eq!(number(b"0,"), Some((0, 1)));
        assert_eq!(number(b"01,"), None);
        assert_eq!(number(b"-,"), None);
    }
}
