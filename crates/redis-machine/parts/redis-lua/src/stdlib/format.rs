//! The implementation of `string.format`.

use crate::number;
use crate::vm::{Arguments, Run, Vm};

/// The flags, width and precision of a conversion specifier.
#[derive(Debug, Default)]
struct Options {
    is_left: bool,
    has_plus: bool,
    has_space: bool,
    is_alternate: bool,
    has_zeros: bool,
    width: usize,
    digits: Option<usize>,
    /// The length of a prefix such as `0x`, which precedes any zero padding.
    prefix_len: usize,
}

pub(super) fn format(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let template = vm.text_argument(arguments, 0)?;
    vm.spend_bytes(template.len())?;
    vm.surcharge(template.len() / 8)?;

    let is_legacy = vm.is_legacy();
    let (mut rest, mut at, mut out) = (&template[..], 0, Vec::new());
    while let [first, after @ ..] = rest {
        rest = after;
        if *first != b'%' {
            out.push(*first);
            continue;
        }
        if let [b'%', after @ ..] = rest {
            out.push(b'%');
            rest = after;
            continue;
        }

        at += 1;
        vm.surcharge(8)?;
        vm.reserve(out.len())?;
        if !is_legacy && rest.iter().take(6).filter(|flag| b"-+ #0".contains(flag)).count() == 6 {
            return Err(vm.fail("invalid format (repeated flags)"));
        }
        let Some(mut options) = options(&mut rest) else {
            return Err(vm.fail("invalid format (width or precision too long)"));
        };
        let conversion = rest.first().copied().unwrap_or(0);
        rest = rest.get(1..).unwrap_or_default();
        if at >= arguments.count {
            return Err(vm.wrong_argument(at, "no value"));
        }

        let text = match conversion {
            b'q' => {
                let text = vm.text_argument(arguments, at)?;
                vm.surcharge(text.len() / 4)?;
                vm.reserve(out.len() + 4 * text.len())?;
                quote(&text, &mut out);
                continue;
            }
            b's' => {
                let text = vm.text_argument(arguments, at)?;
                vm.spend_bytes(text.len())?;
                let len = options.digits.unwrap_or(usize::MAX).min(text.len());
                // C's formatting stops at a NUL byte, but Lua bypasses it for long strings.
                let is_verbatim = is_legacy || options.digits.is_none() && len >= 100;
                let end =
                    if is_verbatim { None } else { text[..len].iter().position(|&byte| byte == 0) };
                pad(
                    &text[..end.unwrap_or(len)],
                    &Options { has_zeros: false, ..options },
                    &mut out,
                );
                continue;
            }
            b'c' => {
                let byte = vm.integer_argument(arguments, at)? as u8;
                pad(&[byte], &Options { has_zeros: false, ..options }, &mut out);
                continue;
            }
            b'd' | b'i' => {
                let number = vm.integer_argument(arguments, at)?;
                let digits =
                    apply_precision(number.unsigned_abs().to_string(), &mut options, is_legacy);
                signed(digits, number < 0, &options)
            }
            b'u' | b'o' | b'x' | b'X' => {
                let number = vm.number_argument(arguments, at)?;
                let is_unsigned = !is_legacy && (0.0..u64::MAX as f64).contains(&number);
                let number = if is_unsigned { number as u64 } else { number::whole(number) as u64 };
                let (prefix, digits) = match conversion {
                    b'u' => ("", number.to_string()),
                    b'o' => ("0", format!("{number:o}")),
                    b'x' => ("0x", format!("{number:x}")),
                    _ => ("0X", format!("{number:X}")),
                };
                let digits = apply_precision(digits, &mut options, is_legacy);
                let has_prefix = !is_legacy && conversion == b'o' && digits.starts_with('0');
                if !options.is_alternate || number == 0 || has_prefix {
                    digits
                } else {
                    options.prefix_len = if is_legacy { 0 } else { prefix.len() };
                    format!("{prefix}{digits}")
                }
            }
            b'e' | b'E' | b'f' | b'g' | b'G' => {
                let number = vm.number_argument(arguments, at)?;
                let digits = options.digits.unwrap_or(6);
                // Many digits need big-integer arithmetic.
                let is_long = digits > 17 || number.abs() >= 1e17;
                vm.spend(if is_long { 4_000 } else { 60 })?;
                let is_negative = number.is_sign_negative() && !number.is_nan();
                let magnitude = if is_negative { -number } else { number };
                vm.surcharge(number::extreme_steps(number))?;
                let mut text = match conversion.to_ascii_lowercase() {
                    b'e' => number::scientific(magnitude, digits),
                    b'f' => number::fixed(magnitude, digits),
                    _ => number::general(magnitude, digits, options.is_alternate),
                };
                if !is_legacy && !number.is_finite() {
                    options.has_zeros = false;
                } else if !is_legacy && options.is_alternate && !text.contains('.') {
                    text.insert(text.find('e').unwrap_or(text.len()), '.');
                }
                let text = signed(text, is_negative, &options);
                if conversion.is_ascii_uppercase() { text.to_uppercase() } else { text }
            }
            _ => {
                let conversion = char::from(conversion);
                return Err(vm.fail(&format!("invalid option '%{conversion}' to 'format'")));
            }
        };
        pad(text.as_bytes(), &options, &mut out);
    }
    vm.give_text(out)
}

fn options(rest: &mut &[u8]) -> Option<Options> {
    let mut options = Options::default();
    while let [flag @ (b'-' | b'+' | b' ' | b'#' | b'0'), after @ ..] = *rest {
        match flag {
            b'-' => options.is_left = true,
            b'+' => options.has_plus = true,
            b' ' => options.has_space = true,
            b'#' => options.is_alternate = true,
            _ => options.has_zeros = true,
        }
        *rest = after;
    }
    options.width = two_digits(rest)?.unwrap_or(0);
    if let [b'.', after @ ..] = *rest {
        *rest = after;
        options.digits = Some(two_digits(rest)?.unwrap_or(0));
    }
    Some(options)
}

/// Parses an optional number of at most two digits. The outer `None` means that it is too long.
fn two_digits(rest: &mut &[u8]) -> Option<Option<usize>> {
    let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (digits, after) = rest.split_at(count);
    *rest = after;
    let value = digits.iter().take(2).fold(0, |sum, digit| sum * 10 + usize::from(digit - b'0'));
    (count <= 2).then_some((count > 0).then_some(value))
}

/// Zero-pads the digits of an integer to the precision.
fn apply_precision(digits: String, options: &mut Options, is_legacy: bool) -> String {
    if !is_legacy && let Some(precision) = options.digits {
        options.has_zeros = false;
        if precision == 0 && digits == "0" {
            return String::new();
        }
    }
    let missing = options.digits.unwrap_or(0).saturating_sub(digits.len());
    "0".repeat(missing) + &digits
}

fn signed(text: String, is_negative: bool, options: &Options) -> String {
    match () {
        () if is_negative => format!("-{text}"),
        () if options.has_plus => format!("+{text}"),
        () if options.has_space => format!(" {text}"),
        () => text,
    }
}

fn pad(text: &[u8], options: &Options, out: &mut Vec<u8>) {
    let missing = options.width.saturating_sub(text.len());
    let fill = |byte: u8, out: &mut Vec<u8>| out.extend(std::iter::repeat_n(byte, missing));
    if options.is_left {
        out.extend_from_slice(text);
        fill(b' ', out);
    } else if options.has_zeros
        && text.last().is_some_and(|last| last.is_ascii_hexdigit() || *last == b'.')
    {
        let sign =
            options.prefix_len + usize::from(matches!(text.first(), Some(b'-' | b'+' | b' ')));
        out.extend_from_slice(&text[..sign]);
        fill(b'0', out);
        out.extend_from_slice(&text[sign..]);
    } else {
        fill(b' ', out);
        out.extend_from_slice(text);
    }
}

/// `%q`: writes a string as a Lua literal.
fn quote(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for &byte in text {
        match byte {
            b'"' | b'\\' | b'\n' => out.extend_from_slice(&[b'\\', byte]),
            b'\r' => out.extend_from_slice(b"\\r"),
            0 => out.extend_from_slice(b"\\000"),
            _ => out.push(byte),
        }
    }
    out.push(b'"');
}
