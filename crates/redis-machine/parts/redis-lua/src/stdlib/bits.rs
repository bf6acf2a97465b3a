//! The `bit` library: 32-bit bitwise operations.

use super::Native;
use crate::heap::Value;
use crate::vm::{Arguments, Run, Vm};

pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("arshift", |vm, arguments| shift(vm, arguments, |bits, by| (bits as i32 >> by) as u32)),
    ("band", |vm, arguments| fold(vm, arguments, |all, bits| all & bits)),
    ("bnot", |vm, arguments| unary(vm, arguments, |bits| !bits)),
    ("bor", |vm, arguments| fold(vm, arguments, |all, bits| all | bits)),
    ("bswap", |vm, arguments| unary(vm, arguments, u32::swap_bytes)),
    ("bxor", |vm, arguments| fold(vm, arguments, |all, bits| all ^ bits)),
    ("lshift", |vm, arguments| shift(vm, arguments, |bits, by| bits << by)),
    ("rol", |vm, arguments| shift(vm, arguments, u32::rotate_left)),
    ("ror", |vm, arguments| shift(vm, arguments, u32::rotate_right)),
    ("rshift", |vm, arguments| shift(vm, arguments, |bits, by| bits >> by)),
    ("tobit", |vm, arguments| unary(vm, arguments, |bits| bits)),
    ("tohex", tohex),
];

fn bits(vm: &mut Vm<'_>, arguments: Arguments, at: usize) -> Run<u32> {
    // Adding 2^52 + 2^51 rounds the number into the low bits of the mantissa.
    let sum = vm.number_argument(arguments, at)? + 6_755_399_441_055_744.0;
    Ok(vm.double_bits(sum) as u32)
}

fn give(vm: &mut Vm<'_>, bits: u32) -> Run<usize> {
    vm.give(Value::Number((bits as i32).into()))
}

fn unary(vm: &mut Vm<'_>, arguments: Arguments, function: fn(u32) -> u32) -> Run<usize> {
    let bits = bits(vm, arguments, 0)?;
    give(vm, function(bits))
}

fn fold(vm: &mut Vm<'_>, arguments: Arguments, function: fn(u32, u32) -> u32) -> Run<usize> {
    let mut all = bits(vm, arguments, 0)?;
    for at in 1..arguments.count {
        all = function(all, bits(vm, arguments, at)?);
    }
    give(vm, all)
}

fn shift(vm: &mut Vm<'_>, arguments: Arguments, function: fn(u32, u32) -> u32) -> Run<usize> {
    let (value, by) = (bits(vm, arguments, 0)?, bits(vm, arguments, 1)?);
    give(vm, function(value, by & 31))
}

fn tohex(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let value = bits(vm, arguments, 0)?;
    let digits = if arguments.count > 1 { bits(vm, arguments, 1)? as i32 } else { 8 };
    let count = digits.unsigned_abs().min(8) as usize;
    let text = if digits < 0 { format!("{value:08X}") } else { format!("{value:08x}") };
    vm.give_text(&text.as_bytes()[8 - count..])
}
