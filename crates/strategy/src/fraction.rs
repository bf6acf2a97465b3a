//! Exact rational arithmetic on 128-bit integers.
//!
//! 1. Fractions are in lowest terms with a positive denominator, so equality is structural.
//! 2. An operation that overflows returns `None`; it never rounds.
//! 3. As a `Price`, a sum that overflows is replaced by the larger operand. That underestimates the
//!    sum, so lower bounds remain valid.

use alloc::format;
use core::cmp::Ordering;
use core::fmt;

use quorum::Price;

/// Decimal numbers with at most this many digits are distinguishable as `f64`.
const DECIMAL_DIGITS_MAX: usize = 15;

/// A rational number with a 128-bit numerator and denominator.
///
/// ```
/// use strategy::Fraction;
/// let load = Fraction::new(6, 16).unwrap();
/// assert_eq!(load.to_string(), "3/8");
/// assert_eq!(Fraction::of(0.1).unwrap().to_string(), "1/10");
/// assert_eq!(Fraction::of(1.0 / 1_500.0), Fraction::new(1, 1_500));
/// assert_eq!(Fraction::new(1, 0), None);
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Fraction {
    numerator: i128,
    denominator: i128,
}

impl Fraction {
    pub(super) const ONE: Self = Self { numerator: 1, denominator: 1 };

    /// Creates a fraction in lowest terms. Returns `None` if the denominator is zero, or on
    /// overflow.
    #[must_use]
    pub fn new(numerator: i128, denominator: i128) -> Option<Self> {
        if denominator == 0 {
            return None;
        }
        let divisor = i128::try_from(gcd(numerator.unsigned_abs(), denominator.unsigned_abs()));
        let divisor = divisor.ok()? * denominator.signum();
        Some(Self {
            numerator: numerator.checked_div(divisor)?,
            denominator: denominator.checked_div(divisor)?,
        })
    }

    /// Converts a float to the fraction that it most likely represents.
    ///
    /// That is its decimal value if it has at most 15 digits, and otherwise the fraction with the
    /// smallest denominator that rounds to it. So `0.1` becomes 1/10, and `1.0 / 1500.0` becomes
    /// 1/1500. Returns `None` if the value is not finite, or is too small or too large for 128
    /// bits.
    #[must_use]
    pub fn of(value: f64) -> Option<Self> {
        if value == 0.0 {
            return Self::new(0, 1);
        }
        if !value.is_finite() {
            return None;
        }
        if let Some(decimal) = decimal(value) {
            return Some(decimal);
        }

        let (mantissa, exponent) = parts(value.abs())?;
        let twice = mantissa.checked_mul(2)?;
        let low = power(twice - 1, exponent - 1)?;
        let high = power(twice + 1, exponent - 1)?;
        let simplest = Self::between(low, high)?;
        match value > 0.0 {
            true => Some(simplest),
            false => Self::new(-simplest.numerator, simplest.denominator),
        }
    }

    /// The simplest fraction within `tolerance` of a non-negative value.
    pub(super) fn near(value: f64, tolerance: f64) -> Option<Self> {
        if value <= tolerance {
            return Self::new(0, 1);
        }
        let (mantissa, exponent) = parts(value - tolerance)?;
        let low = power(mantissa, exponent)?;
        let (mantissa, exponent) = parts(value + tolerance)?;
        Self::between(low, power(mantissa, exponent)?)
    }

    /// The fraction with the smallest denominator between the positive bounds `low` and `high`. It
    /// follows from the common prefix of their continued fractions.
    fn between(low: (i128, i128), high: (i128, i128)) -> Option<Self> {
        let (mut low, mut high) = (low, high);
        // The last two convergents.
        let (mut before, mut last) = ((0_i128, 1_i128), (1_i128, 0_i128));
        let next = |quotient: i128, before: (i128, i128), last: (i128, i128)| {
            let numerator = quotient.checked_mul(last.0)?.checked_add(before.0)?;
            let denominator = quotient.checked_mul(last.1)?.checked_add(before.1)?;
            Some((numerator, denominator))
        };

        // The remainders at least halve every two rounds, as in Euclid's algorithm.
        for _ in 0..512 {
            let floor = low.0.checked_div(low.1)?;
            let rest = low.0.checked_sub(floor.checked_mul(low.1)?)?;
            let is_above = floor.checked_add(1)?.checked_mul(high.1)? <= high.0;
            if rest == 0 || is_above {
                let quotient = if rest == 0 { floor } else { floor + 1 };
                let (numerator, denominator) = next(quotient, before, last)?;
                return Self::new(numerator, denominator);
            }

            let convergent = next(floor, before, last)?;
            before = last;
            last = convergent;
            let high_rest = high.0.checked_sub(floor.checked_mul(high.1)?)?;
            (low, high) = ((high.1, high_rest), (low.1, rest));
            if low.1 == 0 {
                return None;
            }
        }
        None
    }

    /// Returns the numerator.
    #[must_use]
    pub const fn numerator(&self) -> i128 {
        self.numerator
    }

    /// Returns the denominator, which is always positive.
    #[must_use]
    pub const fn denominator(&self) -> i128 {
        self.denominator
    }

    /// Returns the nearest `f64`, with ties to even.
    ///
    /// ```
    /// use strategy::Fraction;
    /// assert_eq!(Fraction::new(3, 8).map(|it| it.to_f64()), Some(0.375));
    /// assert_eq!(Fraction::new(1, 3).map(|it| it.to_f64()), Some(1.0 / 3.0));
    /// ```
    #[must_use]
    pub const fn to_f64(&self) -> f64 {
        let (numerator, denominator) =
            (self.numerator.unsigned_abs(), self.denominator.unsigned_abs());
        if numerator == 0 {
            return 0.0;
        }

        // Long division, until the quotient has two more bits than an `f64` mantissa.
        let (mut quotient, mut rest, mut halvings) =
            (numerator / denominator, numerator % denominator, 0);
        while quotient < 1 << (f64::MANTISSA_DIGITS + 1) {
            // The denominator has at most 127 bits, so twice the remainder fits.
            rest *= 2;
            quotient = 2 * quotient + (rest / denominator);
            rest %= denominator;
            halvings += 1;
        }

        // The remainder acts as a sticky bit: it matters only for breaking a rounding tie.
        let rounded = (quotient | (rest != 0) as u128) as f64;
        let value = rounded * f64::from_bits((1_023 - halvings) << (f64::MANTISSA_DIGITS - 1));
        if self.numerator < 0 { -value } else { value }
    }

    pub(super) fn add(self, other: Self) -> Option<Self> {
        let divisor = gcd(self.denominator.unsigned_abs(), other.denominator.unsigned_abs());
        let divisor = i128::try_from(divisor).ok()?;
        let (own, others) =
            (other.denominator.checked_div(divisor)?, self.denominator.checked_div(divisor)?);
        let numerator = self.numerator.checked_mul(own)?;
        let numerator = numerator.checked_add(other.numerator.checked_mul(others)?)?;
        Self::new(numerator, self.denominator.checked_mul(own)?)
    }

    pub(super) fn negated(self) -> Option<Self> {
        Self::new(self.numerator.checked_neg()?, self.denominator)
    }

    pub(super) fn minus(self, other: Self) -> Option<Self> {
        self.add(other.negated()?)
    }

    pub(super) fn times(self, other: Self) -> Option<Self> {
        // Reducing crosswise first keeps the products as small as possible.
        let one = Self::new(self.numerator, other.denominator)?;
        let two = Self::new(other.numerator, self.denominator)?;
        let numerator = one.numerator.checked_mul(two.numerator)?;
        Self::new(numerator, one.denominator.checked_mul(two.denominator)?)
    }

    pub(super) fn over(self, other: Self) -> Option<Self> {
        self.times(Self::new(other.denominator, other.numerator)?)
    }

    pub(super) const fn is_zero(&self) -> bool {
        self.numerator == 0
    }
}

impl fmt::Display for Fraction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.denominator {
            1 => write!(f, "{}", self.numerator),
            denominator => write!(f, "{}/{denominator}", self.numerator),
        }
    }
}

impl Ord for Fraction {
    fn cmp(&self, other: &Self) -> Ordering {
        let (mut one, mut two) =
            ((self.numerator, self.denominator), (other.numerator, other.denominator));
        // Compares the integer parts first, then the reciprocals of the remainders in reverse.
        // Denominators shrink as in Euclid's algorithm.
        loop {
            let integer_parts = (one.0.div_euclid(one.1), two.0.div_euclid(two.1));
            if integer_parts.0 != integer_parts.1 {
                return integer_parts.0.cmp(&integer_parts.1);
            }
            let remainders = (one.0.rem_euclid(one.1), two.0.rem_euclid(two.1));
            match remainders {
                (0, 0) => return Ordering::Equal,
                (0, _) => return Ordering::Less,
                (_, 0) => return Ordering::Greater,
                _ => (one, two) = ((two.1, remainders.1), (one.1, remainders.0)),
            }
        }
    }
}

impl PartialOrd for Fraction {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Price for Fraction {
    const ZERO: Self = Self { numerator: 0, denominator: 1 };

    fn plus(self, other: Self) -> Self {
        self.add(other).unwrap_or_else(|| self.max(other))
    }
}

/// Converts a value that has at most [`DECIMAL_DIGITS_MAX`] significant decimal digits.
fn decimal(value: f64) -> Option<Fraction> {
    let text = format!("{value:e}");
    let (mantissa, exponent) = text.split_once('e')?;
    let (whole, rest) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{rest}");
    if digits.trim_start_matches('-').len() > DECIMAL_DIGITS_MAX {
        return None;
    }

    let exponent = exponent.parse::<i32>().ok()? - i32::try_from(rest.len()).ok()?;
    let digits = digits.parse::<i128>().ok()?;
    let power = 10_i128.checked_pow(exponent.unsigned_abs())?;
    match exponent >= 0 {
        true => Fraction::new(digits.checked_mul(power)?, 1),
        false => Fraction::new(digits, power),
    }
}

/// The greatest common divisor, or 1 if both arguments are zero.
const fn gcd(one: u128, two: u128) -> u128 {
    let (mut one, mut two) = (one, two);
    while two != 0 {
        (one, two) = (two, one % two);
    }
    if one == 0 { 1 } else { one }
}

/// Decomposes a positive number into an integer and a power of two.
fn parts(value: f64) -> Option<(i128, i32)> {
    const MANTISSA_BITS: u32 = 52;
    let bits = value.to_bits();
    let exponent = i32::try_from(bits >> MANTISSA_BITS).ok()?;
    let mantissa = i128::from(bits & ((1 << MANTISSA_BITS) - 1));
    // Subnormal numbers have another form. They are excluded, like infinite, NaN and negative ones.
    let is_normal = (1..0x7ff).contains(&exponent);
    is_normal.then_some((mantissa + (1 << MANTISSA_BITS), exponent - 1_075))
}

/// A number times a power of two, as a numerator and a denominator.
fn power(number: i128, exponent: i32) -> Option<(i128, i128)> {
    // The greatest shift for a number of 55 bits, with one bit to spare.
    let shift = exponent.unsigned_abs();
    match exponent {
        -125..0 => Some((number, 1_i128.checked_shl(shift)?)),
        0..70 => Some((number.checked_mul(1_i128.checked_shl(shift)?)?, 1)),
        _ => None,
    }
}
