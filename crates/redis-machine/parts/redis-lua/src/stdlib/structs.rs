//! The `struct` library: packing and unpacking of binary data.

use super::Native;
use crate::heap::{SLOT_BYTES, Value};
use crate::number::saturated;
use crate::vm::{Arguments, Run, Vm};

pub(crate) const FUNCTIONS: &[(&str, Native)] =
    &[("pack", pack), ("size", size), ("unpack", unpack)];

/// A format string parser, with the current byte order and alignment.
struct Format<'a> {
    rest: &'a [u8],
    is_big_endian: bool,
    align: u64,
}

/// A field of a format. Sizes are 64-bit on every platform.
#[derive(Clone, Copy, Debug)]
struct Field {
    letter: u8,
    size: u64,
    /// The alignment padding before the field.
    padding: u64,
}

impl<'a> Format<'a> {
    fn new(vm: &mut Vm<'_>, text: &'a [u8]) -> Run<Self> {
        vm.surcharge(2 + text.len())?;
        Ok(Self { rest: text, is_big_endian: false, align: 1 })
    }

    fn number(&mut self, default: u64) -> u64 {
        let count = self.rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let (digits, after) = self.rest.split_at(count);
        self.rest = after;
        let add =
            |sum: u64, digit: &u8| sum.saturating_mul(10).saturating_add(u64::from(digit - b'0'));
        if count == 0 { default } else { digits.iter().fold(0, add) }
    }

    /// Parses the next field, aligning it from offset `at`. Returns `None` at the end of the
    /// format.
    fn next(&mut self, vm: &mut Vm<'_>, at: u64) -> Run<Option<Field>> {
        while let Some((&letter, after)) = self.rest.split_first() {
            vm.spend(1)?;
            self.rest = after;
            let size = match letter {
                b'b' | b'B' | b'x' => 1,
                b'h' | b'H' => 2,
                b'l' | b'L' | b'T' | b'd' => 8,
                b'f' => 4,
                b'c' => self.number(1),
                b's' => 0,
                b'i' | b'I' => {
                    let size = self.number(4);
                    if !(1..=32).contains(&size) {
                        return Err(
                            vm.fail(&format!("integral size {size} is larger than limit of 32"))
                        );
                    }
                    size
                }
                b' ' => continue,
                b'>' | b'<' => {
                    self.is_big_endian = letter == b'>';
                    continue;
                }
                b'!' => {
                    self.align = self.number(8);
                    if !self.align.is_power_of_two() {
                        return Err(vm.fail("alignment is not a power of 2"));
                    }
                    continue;
                }
                _ => {
                    let letter = char::from(letter);
                    return Err(vm.wrong_argument(0, &format!("invalid format option '{letter}'")));
                }
            };

            let align = if matches!(letter, b'c' | b's' | b'x') { 1 } else { size.min(self.align) };
            let padding = if align > 1 { (align - at % align) % align } else { 0 };
            return Ok(Some(Field { letter, size, padding }));
        }
        Ok(None)
    }
}

fn size(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    let (mut format, mut size) = (Format::new(vm, &text)?, 0_u64);
    while let Some(field) = format.next(vm, size)? {
        if field.letter == b's' || field.letter == b'c' && field.size == 0 {
            let option = if field.letter == b's' { "s" } else { "c0" };
            return Err(vm.wrong_argument(0, &format!("option '{option}' has no fixed size")));
        }
        size = size.saturating_add(field.padding + field.size);
    }
    vm.give(Value::Number(size as f64))
}

fn pack(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    let (mut format, mut out, mut at) = (Format::new(vm, &text)?, Vec::new(), 0);
    while let Some(field) = format.next(vm, out.len() as u64)? {
        vm.reserve(out.len())?;
        out.resize(out.len() + field.padding as usize, 0);
        at += 1;
        let mut bytes = match field.letter {
            b'x' => {
                out.push(0);
                at -= 1;
                continue;
            }
            b's' | b'c' => {
                let text = vm.text_argument(arguments, at)?;
                let size = if field.size == 0 { text.len() } else { saturated(field.size) };
                if text.len() < size {
                    return Err(vm.wrong_argument(at, "string too short"));
                }
                vm.spend_bytes(size)?;
                out.extend_from_slice(&text[..size]);
                if field.letter == b's' {
                    out.push(0);
                }
                continue;
            }
            b'f' => {
                let number = vm.number_argument(arguments, at)?;
                vm.float_bits(number).to_le_bytes().to_vec()
            }
            b'd' => {
                let number = vm.number_argument(arguments, at)?;
                vm.double_bits(number).to_le_bytes().to_vec()
            }
            _ => {
                let number = vm.number_argument(arguments, at)?;
                let integer = if number < 0.0 { number as i64 } else { number as u64 as i64 };
                let mut bytes = integer.to_le_bytes().to_vec();
                bytes.resize(field.size as usize, if number < 0.0 { 0xFF } else { 0 });
                bytes
            }
        };
        if format.is_big_endian {
            bytes.reverse();
        }
        out.extend_from_slice(&bytes);
    }
    vm.give_text(out)
}

/// Pushes the decoded fields, followed by the position after the last one.
fn unpack(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let (text, data) = (vm.text_argument(arguments, 0)?, vm.text_argument(arguments, 1)?);
    let start = vm.optional_integer(arguments, 2, 1)?;
    let Ok(mut at) = u64::try_from(start.saturating_sub(1)) else {
        return Err(vm.wrong_argument(2, "offset must be 1 or greater"));
    };

    let mut format = Format::new(vm, &text)?;
    let first = vm.stack.len();
    while let Some(mut field) = format.next(vm, at)? {
        vm.reserve(SLOT_BYTES * vm.stack.len())?;
        at = at.saturating_add(field.padding);
        if field.letter == b'c' && field.size == 0 {
            // `c0` takes its length from the previous field.
            let len = if vm.stack.len() > first { vm.stack.pop() } else { None };
            let Some(Value::Number(len)) = len else {
                return Err(vm.fail("format 'c0' needs a previous size"));
            };
            field.size = len as u64;
        }

        let rest = data.get(saturated(at)..).unwrap_or_default();
        if field.letter == b's' {
            let len = rest.iter().position(|&byte| byte == 0);
            vm.surcharge(len.unwrap_or(rest.len()) / 16)?;
            let Some(len) = len else {
                return Err(vm.fail("unfinished string in data"));
            };
            vm.give_text(&rest[..len])?;
            at += len as u64 + 1;
            continue;
        }
        let Some(bytes) = rest.get(..saturated(field.size)) else {
            return Err(vm.wrong_argument(1, "data string too short"));
        };
        at += field.size;
        match field.letter {
            b'x' => {}
            b'c' => {
                vm.give_text(bytes)?;
            }
            _ => {
                let number = read_number(bytes, field.letter, format.is_big_endian);
                vm.give(Value::Number(number))?;
            }
        }
    }

    vm.give(Value::Number((at + 1) as f64))?;
    let count = vm.stack.len() - first;
    if count >= super::RESULTS_MAX {
        return Err(vm.fail("too many results to unpack"));
    }
    Ok(count)
}

fn read_number(bytes: &[u8], letter: u8, is_big_endian: bool) -> f64 {
    let mut bytes = bytes.to_vec();
    if is_big_endian {
        bytes.reverse();
    }
    let is_negative = letter.is_ascii_lowercase() && bytes.last().is_some_and(|&byte| byte > 127);
    let mut extended = [if is_negative { 0xFF } else { 0 }; 8];
    let len = bytes.len().min(8);
    extended[..len].copy_from_slice(&bytes[..len]);
    match letter {
        b'f' => f32::from_le_bytes([extended[0], extended[1], extended[2], extended[3]]).into(),
        b'd' => f64::from_le_bytes(extended),
        _ if letter.is_ascii_lowercase() => i64::from_le_bytes(extended) as f64,
        _ => u64::from_le_bytes(extended) as f64,
    }
}
