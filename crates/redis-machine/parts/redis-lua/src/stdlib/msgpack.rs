//! The `cmsgpack` library: MessagePack encoding and decoding.

use super::{Native, RESULTS_MAX};
use crate::heap::{SLOT_BYTES, Value};
use crate::number::saturated;
use crate::table::Table;
use crate::vm::{Arguments, Run, Stop, Vm};

pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("pack", pack),
    ("unpack", |vm, arguments| unpack(vm, arguments, RESULTS_MAX, 0, false)),
    ("unpack_limit", |vm, arguments| {
        let limit = vm.integer_argument(arguments, 1)?;
        let offset = vm.optional_integer(arguments, 2, 0)?;
        unpack(vm, arguments, u64::try_from(limit).map_or(RESULTS_MAX, saturated), offset, true)
    }),
    ("unpack_one", |vm, arguments| {
        let offset = vm.optional_integer(arguments, 1, 0)?;
        unpack(vm, arguments, 1, offset, true)
    }),
];

/// Deeper tables are written as nil, as in Redis.
const WRITE_DEPTH_MAX: usize = 16;
const READ_DEPTH_MAX: usize = 1_000;

fn pack(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if arguments.count == 0 {
        return Err(vm.fail("bad argument #0 to 'pack' (MessagePack pack needs input.)"));
    }
    let mut out = Vec::new();
    for at in 0..arguments.count {
        write(vm, vm.argument(arguments, at), 0, &mut out)?;
    }
    vm.give_text(out)
}

fn write(vm: &mut Vm<'_>, value: Value, depth: usize, out: &mut Vec<u8>) -> Run<()> {
    vm.spend(1)?;
    vm.reserve(out.len())?;
    match value {
        Value::Bool(flag) => out.push(if flag { 0xC3 } else { 0xC2 }),
        Value::Number(number) => write_number(vm, number, out),
        Value::Text(text) => {
            let len = vm.heap.bytes(text).len();
            vm.spend_bytes(len)?;
            write_len(len, [(32, 0xA0), (0x100, 0xD9), (0x1_0000, 0xDA)], 0xDB, out);
            out.extend_from_slice(vm.heap.bytes(text));
        }
        Value::Table(table) if depth < WRITE_DEPTH_MAX => {
            vm.with_entries(table, |vm, entries| write_table(vm, entries, depth, out))?;
        }
        _ => out.push(0xC0),
    }
    Ok(())
}

fn write_table(
    vm: &mut Vm<'_>,
    entries: Vec<(Value, Value)>,
    depth: usize,
    out: &mut Vec<u8>,
) -> Run<()> {
    let mut numbers = (1..).zip(&entries);
    let is_array = numbers.all(|(at, (key, _))| match key {
        Value::Number(number) => *number == f64::from(at),
        _ => false,
    });
    // The short format holds up to 15 elements. Arrays and maps have no 8-bit length format.
    let sizes = |short, middle| [(16, short), (16, short), (0x1_0000, middle)];
    if is_array {
        write_len(entries.len(), sizes(0x90, 0xDC), 0xDD, out);
    } else {
        write_len(entries.len(), sizes(0x80, 0xDE), 0xDF, out);
    }
    for (key, value) in entries {
        if !is_array {
            write(vm, key, depth + 1, out)?;
        }
        write(vm, value, depth + 1, out)?;
    }
    Ok(())
}

/// Writes a length in the smallest format: within the marker byte, or in 1, 2 or 4 bytes after it.
fn write_len(len: usize, forms: [(usize, u8); 3], long: u8, out: &mut Vec<u8>) {
    let [short, middle, longer] = forms;
    match len {
        _ if len < short.0 => out.push(short.1 | len as u8),
        _ if len < middle.0 => out.extend_from_slice(&[middle.1, len as u8]),
        _ if len < longer.0 => {
            out.push(longer.1);
            out.extend_from_slice(&(len as u16).to_be_bytes());
        }
        _ => {
            out.push(long);
            out.extend_from_slice(&(len as u32).to_be_bytes());
        }
    }
}

fn write_number(vm: &Vm<'_>, number: f64, out: &mut Vec<u8>) {
    let integer = number as i64;
    if integer as f64 != number || integer == i64::MAX {
        if f64::from(number as f32) == number {
            out.push(0xCA);
            out.extend_from_slice(&(number as f32).to_be_bytes());
        } else {
            out.push(0xCB);
            out.extend_from_slice(&vm.double_bits(number).to_be_bytes());
        }
        return;
    }

    let (marker, len) = match integer {
        -32..=127 => return out.push(integer as u8),
        128..=0xFF => (0xCC, 1),
        0x100..=0xFFFF => (0xCD, 2),
        0x1_0000..=0xFFFF_FFFF => (0xCE, 4),
        0x1_0000_0000.. => (0xCF, 8),
        -0x80..=-33 => (0xD0, 1),
        -0x8000..=-0x81 => (0xD1, 2),
        -0x8000_0000..=-0x8001 => (0xD2, 4),
        _ => (0xD3, 8),
    };
    out.push(marker);
    out.extend_from_slice(&integer.to_be_bytes()[8 - len..]);
}

/// Decodes and pushes values. With `has_offset`, the first result is the next offset, or -1 at the
/// end of the input.
fn unpack(
    vm: &mut Vm<'_>,
    arguments: Arguments,
    limit: usize,
    offset: i64,
    has_offset: bool,
) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    if vm.is_legacy() {
        vm.spend_bytes(text.len())?;
    }
    let Some(offset) = usize::try_from(offset).ok().filter(|&offset| offset <= text.len()) else {
        return Err(
            vm.fail(&format!("Start offset {offset} greater than input length {}.", text.len()))
        );
    };

    let mut rest = &text[offset..];
    let mut values = Vec::new();
    while !rest.is_empty() && values.len() < limit {
        values.push(read(vm, &mut rest, 0)?);
        vm.reserve(2 * SLOT_BYTES * values.len())?;
    }
    if has_offset {
        let end = if rest.is_empty() { -1.0 } else { (text.len() - rest.len()) as f64 };
        vm.stack.push(Value::Number(end));
    }
    vm.stack.extend_from_slice(&values);
    Ok(values.len() + usize::from(has_offset))
}

fn missing_bytes(vm: &mut Vm<'_>) -> Stop {
    vm.fail("Missing bytes in input.")
}

fn take<'a>(vm: &mut Vm<'_>, rest: &mut &'a [u8], len: usize) -> Run<&'a [u8]> {
    let (taken, after) = rest.split_at_checked(len).ok_or_else(|| missing_bytes(vm))?;
    *rest = after;
    Ok(taken)
}

/// Reads a big-endian integer of `len` bytes.
fn take_number(vm: &mut Vm<'_>, rest: &mut &[u8], len: usize) -> Run<u64> {
    let bytes = take(vm, rest, len)?;
    Ok(bytes.iter().fold(0, |number, &byte| number << 8 | u64::from(byte)))
}

fn read(vm: &mut Vm<'_>, rest: &mut &[u8], depth: usize) -> Run<Value> {
    vm.spend(1)?;
    let marker = take(vm, rest, 1)?[0];
    let len = match marker {
        0xA0..=0xBF => usize::from(marker & 31),
        0x80..=0x9F => usize::from(marker & 15),
        0xC4 | 0xD9 => take_number(vm, rest, 1)? as usize,
        0xC5 | 0xDA | 0xDC | 0xDE => take_number(vm, rest, 2)? as usize,
        0xC6 | 0xDB | 0xDD | 0xDF => take_number(vm, rest, 4)? as usize,
        _ => 0,
    };

    Ok(match marker {
        0..=0x7F => Value::Number(marker.into()),
        0xE0.. => Value::Number((marker as i8).into()),
        0xC0 => Value::Nil,
        0xC2 | 0xC3 => Value::Bool(marker == 0xC3),
        0xCA => Value::Number(f32::from_bits(take_number(vm, rest, 4)? as u32).into()),
        0xCB => Value::Number(f64::from_bits(take_number(vm, rest, 8)?)),
        0xCC..=0xCF => Value::Number(take_number(vm, rest, 1 << (marker - 0xCC))? as f64),
        0xD0..=0xD3 => {
            let len = 1 << (marker - 0xD0);
            let unused = 64 - 8 * len;
            let number = take_number(vm, rest, len)? << unused;
            Value::Number((number as i64 >> unused) as f64)
        }
        0xA0..=0xBF | 0xC4..=0xC6 | 0xD9..=0xDB => {
            let text = take(vm, rest, len)?;
            vm.new_text(text)?
        }
        0x80..=0x9F | 0xDC..=0xDF => {
            let is_map = matches!(marker, 0x80..=0x8F | 0xDE | 0xDF);
            read_table(vm, rest, depth, len, is_map)?
        }
        _ => return Err(vm.fail("Bad data format in input.")),
    })
}

fn read_table(
    vm: &mut Vm<'_>,
    rest: &mut &[u8],
    depth: usize,
    len: usize,
    is_map: bool,
) -> Run<Value> {
    if depth >= READ_DEPTH_MAX {
        return Err(vm.fail("Bad data format in input."));
    }
    vm.surcharge(5)?;
    let table = vm.heap.table(Table::default());
    for number in 1..=len {
        let key = if is_map { read(vm, rest, depth + 1)? } else { Value::Number(number as f64) };
        let value = read(vm, rest, depth + 1)?;
        vm.set(table, key, value)?;
    }
    Ok(Value::Table(table))
}
