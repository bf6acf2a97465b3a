//! Conversion between RESP replies and Lua values, following Redis' rules.

use redis_lua::{Run, Text, Value, Vm, exact, whole};

use crate::Replies;

/// The maximum nesting depth of tables in a result.
const DEPTH_MAX: usize = 200;

/// The size charged per reply element: a number, or the framing of a string.
const ELEMENT_BYTES: usize = 8;

/// Charges for reply bytes. They outlive the script, so they cost as much as stored bytes.
fn charge(vm: &mut Vm<'_>, bytes: usize) -> Run<()> {
    vm.surcharge(bytes / 4)?;
    vm.allocate(bytes)
}

/// Writes the result of a script.
pub(super) fn write(vm: &mut Vm<'_>, value: Value, out: &mut Replies<'_>, depth: usize) -> Run<()> {
    vm.spend(1)?;
    charge(vm, ELEMENT_BYTES)?;
    match value {
        Value::Text(text) => {
            vm.spend_bytes(vm.heap.bytes(text).len())?;
            charge(vm, vm.heap.bytes(text).len())?;
            out.bulk(vm.heap.bytes(text));
        }
        Value::Number(number) => out.integer(whole(number)),
        Value::Bool(is_keyword) if vm.state.protocol > 2 => out.boolean(is_keyword),
        Value::Bool(true) => out.integer(1),
        Value::Table(_) if depth >= DEPTH_MAX => out.error("ERR reached lua stack limit"),
        Value::Table(table) => return write_table(vm, table, out, depth + 1),
        _ => out.null(),
    }
    Ok(())
}

fn write_table(vm: &mut Vm<'_>, table: u32, out: &mut Replies<'_>, depth: usize) -> Run<()> {
    // Covers the field lookups below.
    vm.spend(12)?;
    for (name, kind) in [("err", b'-'), ("ok", b'+')] {
        if let Some(text) = field(vm, table, name) {
            charge(vm, text.len())?;
            write_line(kind, &line_text(vm, &text), out);
            return Ok(());
        }
    }
    if let Value::Number(number) = vm.heap.get_named(table, "double") {
        vm.surcharge_number(number)?;
        out.double(&exact(number));
        return Ok(());
    }
    if let Some(digits) = field(vm, table, "big_number") {
        charge(vm, digits.len())?;
        out.big_number(&String::from_utf8_lossy(&digits).replace(['\r', '\n'], " "));
        return Ok(());
    }
    if let Value::Table(inner) = vm.heap.get_named(table, "verbatim_string")
        && let (Some(format), Some(text)) = (field(vm, inner, "format"), field(vm, inner, "string"))
    {
        charge(vm, format.len() + text.len())?;
        let text = vm.message(&text);
        vm.spend_bytes(text.len())?;
        out.verbatim(&String::from_utf8_lossy(&format), &text);
        return Ok(());
    }

    for (name, is_map) in [("map", true), ("set", false)] {
        if let Value::Table(inner) = vm.heap.get_named(table, name) {
            let entries = vm.entries(inner)?;
            if is_map {
                out.map(entries.len())
            } else {
                out.set(entries.len())
            }
            for (key, value) in entries {
                write(vm, key, out, depth)?;
                if is_map {
                    write(vm, value, out, depth)?;
                }
            }
            return Ok(());
        }
    }

    let values = vm.values(table)?;
    out.array(values.len());
    for value in values {
        write(vm, value, out, depth)?;
    }
    Ok(())
}

fn field(vm: &Vm<'_>, table: u32, name: &str) -> Option<Text> {
    match vm.heap.get_named(table, name) {
        Value::Text(text) => Some(vm.heap.shared(text)),
        _ => None,
    }
}

/// The text of a status or an error. As in Redis, it ends at its first zero byte.
fn line_text(vm: &Vm<'_>, text: &[u8]) -> Vec<u8> {
    let end = text.iter().position(|&byte| byte == 0).filter(|_| !vm.is_legacy());
    vm.message(&text[..end.unwrap_or(text.len())]).into_owned()
}

/// Writes a status or an error, whose bytes need not be UTF-8.
pub(super) fn write_line(kind: u8, text: &[u8], out: &mut Replies<'_>) {
    let text = text.iter().map(|&byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte });
    out.raw(&[kind].into_iter().chain(text).chain(*b"\r\n").collect::<Vec<u8>>());
}

/// Formats an uncaught error for the client.
pub(super) fn error_text(vm: &mut Vm<'_>, error: Value) -> Run<Vec<u8>> {
    let text = match error {
        Value::Table(table) => {
            field(vm, table, "err").as_deref().unwrap_or(b"ERR unknown error").to_vec()
        }
        _ => [&b"ERR "[..], &vm.text_of(error)].concat(),
    };
    charge(vm, text.len())?;
    Ok(line_text(vm, &text))
}

/// Parses one RESP reply into a Lua value, and advances `rest`.
pub(super) fn read(vm: &mut Vm<'_>, rest: &mut &[u8]) -> Run<Value> {
    vm.spend(1)?;
    vm.surcharge(1)?;
    let (kind, line) = line(rest);
    let number: i64 = parse(line);
    Ok(match kind {
        b':' => Value::Number(number as f64),
        b'$' | b'*' if number < 0 => Value::Bool(false),
        b'$' => {
            let (text, after) = rest.split_at_checked(number as usize).unwrap_or((rest, &[]));
            *rest = after.get(2..).unwrap_or_default();
            vm.new_text(text)?
        }
        b'*' => {
            let mut values = Vec::new();
            for _ in 0..number {
                values.push(read(vm, rest)?);
            }
            vm.table_of(values)?
        }
        b'+' | b'-' => {
            let text = vm.message(line);
            named(vm, if kind == b'+' { "ok" } else { "err" }, &text)?
        }
        b'#' => Value::Bool(line == b"t"),
        b',' => {
            let table = vm.new_table()?;
            vm.heap.set_named(table, "double", Value::Number(parse(line)));
            Value::Table(table)
        }
        b'%' | b'~' => {
            let (outer, inner) = (vm.new_table()?, vm.new_table()?);
            for _ in 0..number {
                let key = read(vm, rest)?;
                let value = if kind == b'%' { read(vm, rest)? } else { Value::Bool(true) };
                vm.set(inner, key, value)?;
            }
            vm.heap.set_named(outer, if kind == b'%' { "map" } else { "set" }, Value::Table(inner));
            Value::Table(outer)
        }
        _ => Value::Nil,
    })
}

fn parse<T: std::str::FromStr + Default>(digits: &[u8]) -> T {
    std::str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok()).unwrap_or_default()
}

/// Creates a table with one string field, such as `{err = ...}` or `{ok = ...}`.
pub(super) fn named(vm: &mut Vm<'_>, name: &str, text: impl AsRef<[u8]>) -> Run<Value> {
    let (table, text) = (vm.new_table()?, vm.common_text(text.as_ref())?);
    vm.heap.set_named(table, name, text);
    Ok(Value::Table(table))
}

/// Consumes a line, and returns its type byte and its content.
fn line<'a>(rest: &mut &'a [u8]) -> (u8, &'a [u8]) {
    let end = rest.windows(2).position(|pair| pair == b"\r\n").unwrap_or(rest.len());
    let (line, after) = rest.split_at(end);
    *rest = after.get(2..).unwrap_or_default();
    let (kind, text) = line.split_first().unwrap_or((&b'_', &[]));
    (*kind, text)
}
