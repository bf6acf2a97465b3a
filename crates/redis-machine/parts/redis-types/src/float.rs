//! Software floating point for `INCRBYFLOAT`, as Redis computes it on x86-64: `long double` with a
//! 64-bit mantissa, printed with up to 17 decimal places.
//!
//! It uses only integer arithmetic, so the digits are the same on every platform.

use std::cmp::Ordering;

/// An extended-precision number, `mantissa * 2^exponent`, with a normalized mantissa.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Float {
    is_negative: bool,
    mantissa: u64,
    exponent: i32,
}

/// The greatest exponent of a finite `long double` with a 64-bit integer mantissa.
const EXPONENT_MAX: i32 = 16_384 - 64;
/// Numbers below this power of two underflow a `long double`, and are rejected.
const EXPONENT_MIN: i32 = -16_445;
/// A longer number is rejected, as in Redis.
const TEXT_MAX: usize = 5 * 1_024;

impl Float {
    /// Parses a decimal number, or a hexadecimal one such as `0x1.8p3`. Returns `None` if it is
    /// malformed or not finite.
    pub fn parse(text: &[u8]) -> Option<Self> {
        if text.len() >= TEXT_MAX {
            return None;
        }

        let (is_negative, rest) = match text {
            [b'-', rest @ ..] => (true, rest),
            [b'+', rest @ ..] => (false, rest),
            _ => (false, text),
        };
        let (rest, base, marker) = match rest {
            [b'0', b'x' | b'X', rest @ ..] => (rest, 16, b'p'),
            _ => (rest, 10, b'e'),
        };
        let end = rest.iter().position(|byte| byte.to_ascii_lowercase() == marker);
        let end = end.unwrap_or(rest.len());
        let power: i32 = match rest.get(end + 1..) {
            None => 0,
            Some(power) => std::str::from_utf8(power).ok()?.parse().ok()?,
        };
        let point = rest[..end].iter().position(|&byte| byte == b'.').unwrap_or(end);
        let fraction = rest.get(point + 1..end).unwrap_or_default();
        if point + fraction.len() == 0 {
            return None;
        }

        let mut integer = BigUint::default();
        for &digit in rest[..point].iter().chain(fraction) {
            integer.multiply_add(base.into(), char::from(digit).to_digit(base)?.into());
        }
        if integer.0.is_empty() {
            return Some(Self::default());
        }

        let digit_power = if base == 16 { 4 } else { 1 };
        let power = power.checked_sub(digit_power * fraction.len() as i32)?;
        // A larger exponent overflows or underflows for any digits.
        if power.unsigned_abs() as usize > 8 * TEXT_MAX {
            return None;
        }
        if base == 16 {
            return Self::from_big(is_negative, &integer, power, false);
        }
        Self::scaled(is_negative, integer, power)
    }

    /// Returns the cost in steps of parsing and printing a number. It is quadratic in the digits,
    /// including those that the exponent implies.
    pub fn steps(text: &[u8]) -> u64 {
        if text.len() >= TEXT_MAX {
            return 0;
        }
        let marker = text.iter().rposition(|byte| matches!(byte, b'e' | b'E' | b'p' | b'P'));
        let power =
            marker.and_then(|marker| std::str::from_utf8(&text[marker + 1..]).ok()?.parse().ok());
        let digits = text.len() + (power.map_or(0, i32::unsigned_abs) as usize).min(8 * TEXT_MAX);
        10 + (digits as u64 / 16).pow(2)
    }

    /// Rounds `integer * 10^power` to a float.
    fn scaled(is_negative: bool, mut integer: BigUint, power: i32) -> Option<Self> {
        let (mut exponent, mut is_inexact) = (0, false);
        if power < 0 {
            // Shift left so that enough bits survive the division. Each power of ten removes fewer
            // than four.
            let limbs = power.unsigned_abs() as usize / 16 + 3;
            integer.0.splice(0..0, std::iter::repeat_n(0, limbs));
            exponent = -64 * limbs as i32;
        }

        let mut left = power.unsigned_abs();
        while left > 0 {
            let step = left.min(19);
            let factor = 10_u64.pow(step);
            if power < 0 {
                is_inexact |= integer.divide(factor) > 0;
            } else {
                integer.multiply_add(factor, 0);
            }
            left -= step;
        }
        Self::from_big(is_negative, &integer, exponent, is_inexact)
    }

    /// Rounds `integer * 2^exponent` to a float.
    fn from_big(
        is_negative: bool,
        integer: &BigUint,
        exponent: i32,
        is_inexact: bool,
    ) -> Option<Self> {
        // The top two limbs hold all significant bits.
        let len = integer.0.len();
        let limb = |at: usize| len.checked_sub(at).map_or(0, |at| u128::from(integer.0[at]));
        let is_inexact = is_inexact || len > 2 && integer.0[..len - 2].iter().any(|&limb| limb > 0);
        let exponent = exponent + 64 * (len as i32 - 2);
        Self::rounded(is_negative, limb(1) << 64 | limb(2), exponent, is_inexact)
    }

    /// Rounds to nearest, ties to even. `is_inexact` is the sticky bit. Returns `None` on overflow
    /// or underflow.
    fn rounded(is_negative: bool, bits: u128, exponent: i32, is_inexact: bool) -> Option<Self> {
        if bits == 0 {
            return Some(Self::default());
        }

        let shift = bits.leading_zeros();
        let bits = bits << shift;
        let (mut mantissa, rest) = ((bits >> 64) as u64, bits as u64);
        let mut exponent = exponent + 64 - shift as i32;
        let is_up = match rest.cmp(&(1 << 63)) {
            Ordering::Less => false,
            Ordering::Equal => is_inexact || mantissa & 1 == 1,
            Ordering::Greater => true,
        };
        if is_up {
            mantissa = mantissa.wrapping_add(1);
            if mantissa == 0 {
                (mantissa, exponent) = (1 << 63, exponent + 1);
            }
        }

        let is_finite = (EXPONENT_MIN - 63..=EXPONENT_MAX).contains(&exponent);
        is_finite.then_some(Self { is_negative, mantissa, exponent })
    }

    /// Returns the sum, or `None` on overflow.
    pub fn plus(self, other: Self) -> Option<Self> {
        let order = |float: &Self| (float.mantissa > 0, float.exponent, float.mantissa);
        let (large, small) =
            if order(&self) >= order(&other) { (self, other) } else { (other, self) };
        if small.mantissa == 0 {
            return Some(large);
        }

        let shift = (large.exponent - small.exponent).unsigned_abs();
        let bits = u128::from(small.mantissa) << 62;
        let shifted = bits.checked_shr(shift).unwrap_or(0);
        let is_inexact = shift >= 128 || shifted << shift != bits;
        let bits = u128::from(large.mantissa) << 62;
        let bits = if large.is_negative == small.is_negative {
            bits + shifted
        } else {
            // Borrow for the bits that were shifted out, which reduce the difference.
            bits - shifted - u128::from(is_inexact)
        };
        Self::rounded(large.is_negative, bits, large.exponent - 62, is_inexact)
    }
}

/// Writes at most 17 decimal places, without trailing zeros or an exponent.
impl std::fmt::Display for Float {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        const FRACTION: u128 = 10_u128.pow(17);
        if self.exponent >= 0 {
            let mut integer = BigUint(vec![0; self.exponent as usize / 64]);
            let shifted = u128::from(self.mantissa) << (self.exponent % 64);
            integer.0.extend([shifted as u64, (shifted >> 64) as u64]);
            return write!(f, "{}{}", if self.is_negative { "-" } else { "" }, integer.digits());
        }

        // The 64-bit mantissa times 10^17 (57 bits) fits in 128 bits, so the product is exact.
        let (scaled, shift) = (u128::from(self.mantissa) * FRACTION, self.exponent.unsigned_abs());
        let mut units = scaled.checked_shr(shift).unwrap_or(0);
        let rest = if shift < 128 { scaled - (units << shift) } else { scaled };
        let half = 1_u128.checked_shl(shift - 1).unwrap_or(u128::MAX);
        units += u128::from(rest > half || rest == half && units & 1 == 1);

        if self.is_negative && units > 0 {
            f.write_str("-")?;
        }
        write!(f, "{}", units / FRACTION)?;
        if units % FRACTION > 0 {
            let fraction = format!("{:017}", units % FRACTION);
            write!(f, ".{}", fraction.trim_end_matches('0'))?;
        }
        Ok(())
    }
}

/// An unsigned big integer, least significant limb first, without leading zero limbs.
#[derive(Debug, Default)]
struct BigUint(Vec<u64>);

impl BigUint {
    fn multiply_add(&mut self, factor: u64, mut carry: u64) {
        for limb in &mut self.0 {
            let product = u128::from(*limb) * u128::from(factor) + u128::from(carry);
            (*limb, carry) = (product as u64, (product >> 64) as u64);
        }
        if carry > 0 {
            self.0.push(carry);
        }
    }

    /// Divides in place, and returns the remainder.
    fn divide(&mut self, divisor: u64) -> u64 {
        let mut remainder = 0;
        for limb in self.0.iter_mut().rev() {
            let part = u128::from(remainder) << 64 | u128::from(*limb);
            *limb = (part / u128::from(divisor)) as u64;
            remainder = (part % u128::from(divisor)) as u64;
        }
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
        remainder
    }

    fn digits(mut self) -> String {
        let mut parts = Vec::new();
        while !self.0.is_empty() {
            parts.push(self.divide(10_u64.pow(19)));
        }
        let mut digits = parts.pop().unwrap_or_default().to_string();
        parts.iter().rev().for_each(|part| digits.push_str(&format!("{part:019}")));
        digits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are `INCRBYFLOAT` replies of redis-server 7.0.15 on x86-64.
    #[test]
    fn sums_match_redis() {
        let sums = [
            ("0.1", "0.2", "0.3"),
            ("90071992547409931", "0", "90071992547409931"),
            ("0x10", "-0.3", "15.7"),
            ("16", "100000000000000000000", "100000000000000000016"),
            ("0x10", "123456789.123456789", "123456805.12345678899873747"),
            ("16", "0.00000000000000001", "16.00000000000000001"),
            ("5", "-5", "0"),
            ("-0", "-1e-18", "0"),
        ];
        for (first, second, expected) in sums {
            let [first, second] =
                [first, second].map(|text| Float::parse(text.as_bytes()).unwrap());
            assert_eq!(first.plus(second).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn malformed_and_non_finite_numbers_are_rejected() {
        for text in ["", "-", ".", "1e", "abc", "1 ", " 1", "1e5000", "0x", "nan", "1.2.3"] {
            assert_eq!(Float::parse(text.as_bytes()), None, "{text}");
        }
        let largest = Float::parse(b"1e4932").unwrap();
        assert_eq!(largest.to_string().len(), 4_933);
        assert_eq!((0..4).try_fold(largest, |sum, _| sum.plus(sum)), None);
    }
}
