//! The base library: Lua's global functions.

use super::{Native, RESULTS_MAX};
use crate::heap::Value;
use crate::number::saturated;
use crate::vm::{Arguments, Run, Stop, Vm};
use crate::{CHUNK, compiler};

/// The constants below refer to the first three functions by index.
pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("next", next),
    (" next number", next_number),
    (" missing global", missing_global),
    ("assert", assert),
    ("collectgarbage", collectgarbage),
    ("error", error),
    ("gcinfo", collectgarbage),
    ("getmetatable", getmetatable),
    ("ipairs", ipairs),
    ("load", load),
    ("loadstring", loadstring),
    ("pairs", pairs),
    ("pcall", pcall),
    ("rawequal", rawequal),
    ("rawget", rawget),
    ("rawset", rawset),
    ("select", select),
    ("setmetatable", setmetatable),
    ("tonumber", tonumber),
    ("tostring", tostring),
    ("type", type_of),
    ("unpack", unpack),
    ("xpcall", xpcall),
];

pub(crate) const NEXT: Value = Value::Native(0, 0);
const NEXT_NUMBER: Value = Value::Native(0, 1);
/// The `__index` metamethod of the globals table.
pub(crate) const MISSING_GLOBAL: Value = Value::Native(0, 2);

fn next(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let name = vm.argument(arguments, 1);
    let key = vm.heap.key(name);
    let (table, mut skipped) = (&vm.heap.tables[table as usize], 0);
    let (found, search) =
        (table.next(key, name, &mut skipped), if table.is_large() { 8 } else { 1 });
    vm.surcharge(search + skipped / 8)?;
    match found {
        None => Err(vm.raise("invalid key to 'next'")),
        Some(None) => vm.give(Value::Nil),
        Some(Some((name, value))) => {
            vm.stack.extend_from_slice(&[name, value]);
            Ok(2)
        }
    }
}

fn next_number(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let number = vm.integer_argument(arguments, 1)? + 1;
    vm.surcharge(1)?;
    let value = vm.heap.tables[table as usize].get_long_number(number as u64);
    if value.is_nil() {
        return vm.give(Value::Nil);
    }
    vm.stack.extend_from_slice(&[Value::Number(number as f64), value]);
    Ok(2)
}

fn missing_global(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let name = vm.argument(arguments, 1);
    let name = String::from_utf8_lossy(&vm.stringify(name)).into_owned();
    vm.caller_is_native = false;
    Err(vm.fail(&format!("Script attempted to access nonexistent global variable '{name}'")))
}

fn assert(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if !vm.any_argument(arguments, 0)?.is_true() {
        if vm.argument(arguments, 1).is_nil() {
            return Err(vm.fail("assertion failed!"));
        }
        let text = vm.text_argument(arguments, 1)?;
        return Err(vm.fail_with(&text));
    }
    let all = vm.rest(arguments, 0).to_vec();
    vm.stack.extend_from_slice(&all);
    Ok(all.len())
}

/// Does nothing, because there is no garbage collector.
fn collectgarbage(vm: &mut Vm<'_>, _: Arguments) -> Run<usize> {
    vm.give(Value::Number(0.0))
}

fn error(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let value = vm.argument(arguments, 0);
    let level = vm.optional_integer(arguments, 1, 1)?;
    if let (Value::Text(_) | Value::Number(_), 1..) = (value, level) {
        let is_native = vm.caller_is_native && level == 1;
        let location = if is_native { None } else { vm.location(saturated(level as u64)) };
        let mut text = location.unwrap_or_default().into_bytes();
        text.extend(vm.stringify(value));
        return Err(Stop::Error(vm.new_text(text)?));
    }
    Err(Stop::Error(value))
}

fn getmetatable(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let value = vm.any_argument(arguments, 0)?;
    let hidden = vm.heap.metafield(value, vm.strings, "__metatable");
    let metatable = match value {
        _ if !hidden.is_nil() => return vm.give(hidden),
        Value::Table(table) => vm.heap.tables[table as usize].metatable,
        Value::Text(_) => vm.strings,
        _ => None,
    };
    vm.give(metatable.map_or(Value::Nil, Value::Table))
}

fn ipairs(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    vm.stack.extend_from_slice(&[NEXT_NUMBER, Value::Table(table), Value::Number(0.0)]);
    Ok(3)
}

fn pairs(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    vm.stack.extend_from_slice(&[NEXT, Value::Table(table), Value::Nil]);
    Ok(3)
}

/// Compiles a source and pushes the function, or nil and an error message.
fn push_compiled(vm: &mut Vm<'_>, text: &[u8]) -> Run<usize> {
    let dialect = vm.heap.meter.dialect;
    vm.spend(dialect.compile_steps(text))?;
    // The bytecode stays allocated, while the syntax tree is temporary.
    vm.allocate(512 + 32 * text.len())?;
    vm.reserve(128 * text.len())?;
    match compiler::compile(CHUNK, text, dialect) {
        Ok(code) => {
            let function = vm.heap.load(&code);
            vm.give(function)
        }
        Err(message) => {
            vm.stack.push(Value::Nil);
            Ok(1 + vm.give_text(message)?)
        }
    }
}

fn loadstring(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    push_compiled(vm, &text)
}

/// Compiles a source that a reader function returns in pieces.
fn load(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let function = vm.function_argument(arguments, 0)?;
    let mut text = Vec::new();
    loop {
        let piece = vm.holding(text.len(), |vm| vm.call_first(function, &[]))?;
        match piece {
            Value::Nil => break,
            Value::Text(piece) if vm.heap.bytes(piece).is_empty() => break,
            Value::Text(_) => vm.write(piece, &mut text)?,
            _ => return Err(vm.fail("reader function must return a string")),
        }
    }
    push_compiled(vm, &text)
}

/// Calls a function in protected mode. Error tables from `redis.call` are converted to strings.
fn pcall(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    vm.any_argument(arguments, 0)?;
    match protected(vm, arguments, 1)? {
        Ok(count) => Ok(count),
        Err(error) => {
            let text = match error {
                Value::Table(table) => vm.heap.get_named(table, "err"),
                _ => Value::Nil,
            };
            let is_text = matches!(text, Value::Text(_) | Value::Number(_));
            vm.stack.extend_from_slice(&[Value::Bool(false), if is_text { text } else { error }]);
            Ok(2)
        }
    }
}

fn xpcall(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let handler = vm.any_argument(arguments, 1)?;
    match protected(vm, arguments, 2)? {
        Ok(count) => Ok(count),
        Err(error) if !vm.is_legacy() => {
            let result = handle(vm, handler, error)?;
            vm.stack.extend_from_slice(&[Value::Bool(false), result]);
            Ok(2)
        }
        Err(error) => {
            let results = vm.call_value(handler, &[error])?;
            vm.stack.push(Value::Bool(false));
            vm.stack.extend_from_slice(&results);
            Ok(1 + results.len())
        }
    }
}

/// Calls an error handler and returns its first result. If the handler fails, it is called again
/// with the new error.
fn handle(vm: &mut Vm<'_>, handler: Value, mut error: Value) -> Run<Value> {
    const ATTEMPTS: usize = 200;
    for _ in 0..if handler.is_function() { ATTEMPTS } else { 0 } {
        match catch(vm, |vm| vm.call_first(handler, &[error]))? {
            Ok(result) => return Ok(result),
            Err(next) => error = next,
        }
    }
    vm.new_text("error in error handling")
}

/// Calls argument 0 in protected mode, passing the arguments from index `from`.
fn protected(vm: &mut Vm<'_>, arguments: Arguments, from: usize) -> Run<Result<usize, Value>> {
    let function = vm.argument(arguments, 0);
    let values = vm.rest(arguments, from).to_vec();
    let outcome = catch(vm, |vm| vm.call_value(function, &values))?;
    Ok(outcome.map(|results| {
        vm.stack.push(Value::Bool(true));
        vm.stack.extend_from_slice(&results);
        1 + results.len()
    }))
}

/// Turns the error of a call into a value, and unwinds its frames.
fn catch<T>(vm: &mut Vm<'_>, call: impl FnOnce(&mut Vm<'_>) -> Run<T>) -> Run<Result<T, Value>> {
    let before = (vm.stack.len(), vm.frames.len(), vm.at);
    match call(vm) {
        Ok(result) => Ok(Ok(result)),
        Err(Stop::Error(error)) => {
            vm.stack.truncate(before.0);
            vm.frames.truncate(before.1);
            vm.at = before.2;
            Ok(Err(error))
        }
        Err(stop) => Err(stop),
    }
}

fn rawequal(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let (left, right) = (vm.any_argument(arguments, 0)?, vm.any_argument(arguments, 1)?);
    if let Value::Text(text) = left {
        vm.surcharge(vm.heap.bytes(text).len() / crate::STEP_BYTES)?;
    }
    let is_equal = vm.heap.equal(left, right);
    vm.give(Value::Bool(is_equal))
}

fn rawget(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let (table, key) = (vm.table_argument(arguments, 0)?, vm.any_argument(arguments, 1)?);
    let value = vm.heap.get(table, key);
    vm.give(value)
}

fn rawset(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let (table, key) = (vm.table_argument(arguments, 0)?, vm.any_argument(arguments, 1)?);
    let value = vm.any_argument(arguments, 2)?;
    vm.as_native(|vm| vm.set(table, key, value))?;
    vm.give(Value::Table(table))
}

fn select(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let rest = arguments.count as i64 - 1;
    if let Value::Text(text) = vm.argument(arguments, 0)
        && vm.heap.bytes(text) == b"#"
    {
        return vm.give(Value::Number(rest as f64));
    }
    let from = vm.integer_argument(arguments, 0)?;
    let from = if from < 0 { rest + from + 1 } else { from };
    if from < 1 {
        return Err(vm.wrong_argument(0, "index out of range"));
    }
    let values = vm.rest(arguments, saturated(from as u64)).to_vec();
    vm.stack.extend_from_slice(&values);
    Ok(values.len())
}

fn setmetatable(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let metatable = match vm.argument(arguments, 1) {
        Value::Nil if arguments.count > 1 => None,
        Value::Table(metatable) => Some(metatable),
        _ => return Err(vm.wrong_argument(1, "nil or table expected")),
    };
    if !vm.heap.metafield(Value::Table(table), None, "__metatable").is_nil() {
        return Err(vm.fail("cannot change a protected metatable"));
    }
    if vm.heap.tables[table as usize].is_readonly {
        return Err(vm.raise("Attempt to modify a readonly table"));
    }
    vm.heap.table_mut(table).metatable = metatable;
    vm.give(Value::Table(table))
}

fn tonumber(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let base = vm.optional_integer(arguments, 1, 10)?;
    let value = vm.any_argument(arguments, 0)?;
    let number = if base == 10 {
        vm.number(value)?
    } else {
        let Some(base) = u32::try_from(base).ok().filter(|base| (2..=36).contains(base)) else {
            return Err(vm.wrong_argument(1, "base out of range"));
        };
        let text = vm.text_argument(arguments, 0)?;
        vm.surcharge(4 + text.len() / 2)?;
        let text = String::from_utf8_lossy(&text).trim().to_lowercase();
        let text = if base == 16 { text.trim_start_matches("0x") } else { &*text };
        // As in C, a negative number wraps around.
        let (is_negative, digits) =
            text.strip_prefix('-').map_or((false, text), |rest| (true, rest));
        match u64::from_str_radix(digits, base) {
            Ok(number) => Some(if is_negative { number.wrapping_neg() } else { number } as f64),
            // As in C, overflow saturates.
            Err(_) => {
                let is_number =
                    !digits.is_empty() && digits.chars().all(|digit| digit.is_digit(base));
                (is_number && !vm.is_legacy()).then_some(u64::MAX as f64)
            }
        }
    };
    vm.give(number.map_or(Value::Nil, Value::Number))
}

fn tostring(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let value = vm.any_argument(arguments, 0)?;
    let handler = vm.heap.metafield(value, None, "__tostring");
    if !handler.is_nil() {
        let text = vm.call_first(handler, &[value])?;
        return vm.give(text);
    }
    if let Value::Text(_) = value {
        return vm.give(value);
    }
    if let Value::Number(number) = value {
        vm.spend_number(number)?;
    }
    let text = vm.stringify(value);
    vm.give_text(text)
}

fn type_of(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let name = vm.any_argument(arguments, 0)?.type_name();
    let name = vm.common_text(name.as_bytes())?;
    vm.give(name)
}

fn unpack(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let table = vm.table_argument(arguments, 0)?;
    let len = vm.heap.len(table) as i64;
    let first = vm.optional_integer(arguments, 1, 1)?;
    let last = vm.optional_integer(arguments, 2, len)?;
    let count = saturated(last.saturating_sub(first).saturating_add(1).max(0) as u64);
    if count >= RESULTS_MAX {
        return Err(vm.fail("too many results to unpack"));
    }
    vm.spend(count)?;
    for number in first..first + count as i64 {
        let value = vm.heap.get(table, Value::Number(number as f64));
        vm.stack.push(value);
    }
    Ok(count)
}
