//! The `table` library.

use super::Native;
use crate::heap::{Id, SLOT_BYTES, Value};
use crate::vm::{Arguments, MOVED_VALUES, Run, Vm};

pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("concat", concat),
    ("foreach", foreach),
    ("foreachi", foreachi),
    ("getn", getn),
    ("insert", insert),
    ("maxn", maxn),
    ("remove", remove),
    ("setn", setn),
    ("sort", sort),
];

fn get(vm: &Vm<'_>, table: Id, number: usize) -> Value {
    vm.heap.tables[table as usize].get_number(number)
}

fn concat(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let has_no_separator = vm.argument(arguments, 1).is_nil();
    let separator = if has_no_separator { [][..].into() } else { vm.text_argument(arguments, 1)? };
    let first = vm.optional_integer(arguments, 2, 1)?;
    let len = vm.heap.len(table);
    let last = vm.optional_integer(arguments, 3, len as i64)?;

    let mut joined = Vec::new();
    for number in first..=last {
        vm.spend(1)?;
        let value = vm.heap.get(table, Value::Number(number as f64));
        if !matches!(value, Value::Text(_) | Value::Number(_)) {
            let kind = value.type_name();
            return Err(
                vm.fail(&format!("invalid value ({kind}) at index {number} in table for 'concat'"))
            );
        }
        vm.surcharge(1)?;
        vm.write(value, &mut joined)?;
        if number < last {
            vm.spend_bytes(separator.len())?;
            vm.reserve(joined.len() + separator.len())?;
            joined.extend_from_slice(&separator);
        }
    }
    vm.give_text(joined)
}

fn foreach(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let function = vm.function_argument(arguments, 1)?;
    vm.with_entries(table, |vm, all| each(vm, function, all))
}

fn foreachi(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let function = vm.function_argument(arguments, 1)?;
    let len = vm.heap.len(table);
    vm.spend(len)?;
    vm.holding(2 * SLOT_BYTES * len, |vm| {
        let all = (1..=len).map(|number| (Value::Number(number as f64), get(vm, table, number)));
        let all = all.collect();
        each(vm, function, all)
    })
}

fn each(vm: &mut Vm<'_>, function: Value, all: Vec<(Value, Value)>) -> Run<usize> {
    for (key, value) in all {
        let result = vm.call_first(function, &[key, value])?;
        if !result.is_nil() {
            return vm.give(result);
        }
    }
    Ok(0)
}

fn getn(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let len = vm.heap.len(table);
    vm.give(Value::Number(len as f64))
}

fn setn(vm: &mut Vm<'_>, _: Arguments) -> Run<usize> {
    Err(vm.fail("'setn' is obsolete"))
}

fn insert(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let end = vm.heap.len(table) + 1;
    let (position, value) = match arguments.count {
        2 => (end, vm.argument(arguments, 1)),
        3 => {
            let position = vm.integer_argument(arguments, 1)?;
            let Ok(position @ 1..) = usize::try_from(position) else {
                let value = vm.argument(arguments, 2);
                vm.set(table, Value::Number(position as f64), value)?;
                return Ok(0);
            };
            (position, vm.argument(arguments, 2))
        }
        _ => return Err(vm.fail("wrong number of arguments to 'insert'")),
    };

    if position < end && is_movable(vm, table, end - 1) {
        vm.spend(2 + (end - position) / MOVED_VALUES)?;
        vm.set(table, Value::Number(end as f64), get(vm, table, end - 1))?;
        if let Some(values) = vm.heap.table_mut(table).range_mut(position, end - 1) {
            values.rotate_right(1);
        }
    } else {
        vm.spend(end.saturating_sub(position))?;
        for number in (position..end).rev() {
            let moved = get(vm, table, number);
            vm.set(table, Value::Number((number + 1) as f64), moved)?;
        }
    }
    vm.set(table, Value::Number(position as f64), value)?;
    Ok(0)
}

/// Whether the values up to an index can be moved as one block.
fn is_movable(vm: &mut Vm<'_>, table: Id, last: usize) -> bool {
    !vm.is_legacy() && vm.heap.table_mut(table).range_mut(1, last).is_some()
}

fn remove(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let end = vm.heap.len(table);
    let position = vm.optional_integer(arguments, 1, end as i64)?;
    let Some(position) =
        usize::try_from(position).ok().filter(|position| (1..=end).contains(position))
    else {
        return Ok(0);
    };

    let removed = get(vm, table, position);
    if is_movable(vm, table, end) {
        vm.spend(1 + (end - position) / MOVED_VALUES)?;
        if let Some(values) = vm.heap.table_mut(table).range_mut(position, end) {
            values.rotate_left(1);
        }
    } else {
        vm.spend(end - position)?;
        for number in position..end {
            let moved = get(vm, table, number + 1);
            vm.set(table, Value::Number(number as f64), moved)?;
        }
    }
    vm.set(table, Value::Number(end as f64), Value::Nil)?;
    vm.give(removed)
}

fn maxn(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    vm.spend(vm.heap.tables[table as usize].size())?;
    let numbers = vm.heap.tables[table as usize].iter().filter_map(|(key, _)| match key {
        Value::Number(number) => Some(number),
        _ => None,
    });
    let greatest = numbers.fold(0.0, f64::max);
    vm.give(Value::Number(greatest))
}

/// Uses merge sort, so that even an inconsistent comparator gives a deterministic order.
fn sort(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let comparator = match vm.argument(arguments, 1) {
        Value::Nil => None,
        _ => Some(vm.function_argument(arguments, 1)?),
    };
    let len = vm.heap.len(table);
    vm.spend(len)?;
    vm.holding(2 * SLOT_BYTES * len, |vm| merge_sort(vm, table, len, comparator))?;
    Ok(0)
}

fn merge_sort(vm: &mut Vm<'_>, table: Id, len: usize, comparator: Option<Value>) -> Run<()> {
    let mut values: Vec<Value> = (1..=len).map(|number| get(vm, table, number)).collect();
    let mut merged = Vec::with_capacity(len);
    let mut width = 1;
    while width < len {
        merged.clear();
        for pair in values.chunks(2 * width) {
            let (mut left, mut right) = pair.split_at(width.min(pair.len()));
            while let ([first, left_rest @ ..], [second, right_rest @ ..]) = (left, right) {
                vm.spend(1)?;
                vm.surcharge(if matches!(first, Value::Text(_)) { 3 } else { 0 })?;
                let is_second_less = match comparator {
                    None => vm.as_native(|vm| vm.less(*second, *first, false))?,
                    Some(comparator) => vm.call_first(comparator, &[*second, *first])?.is_true(),
                };
                if is_second_less {
                    merged.push(*second);
                    right = right_rest;
                } else {
                    merged.push(*first);
                    left = left_rest;
                }
            }
            merged.extend_from_slice(left);
            merged.extend_from_slice(right);
        }
        std::mem::swap(&mut values, &mut merged);
        width *= 2;
    }

    for (number, value) in (1..).zip(values) {
        vm.set(table, Value::Number(f64::from(number)), value)?;
    }
    Ok(())
}
