//! The `cjson` library, with the same error messages as in Redis.

use super::Native;
use super::json_options::{self as options, Switch};
use crate::heap::{Id, SLOT_BYTES, Value};
use crate::vm::{Arguments, Run, Stop, Vm};
use crate::{Constant, number};

pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("decode", decode),
    ("decode_invalid_numbers", options::decode_invalid_numbers),
    ("decode_max_depth", options::decode_max_depth),
    ("encode", encode),
    ("encode_invalid_numbers", options::encode_invalid_numbers),
    ("encode_keep_buffer", options::encode_keep_buffer),
    ("encode_max_depth", options::encode_max_depth),
    ("encode_number_precision", options::encode_number_precision),
    ("encode_sparse_array", options::encode_sparse_array),
    ("new", options::new),
    (" instance", options::call_instance),
];

pub(crate) const CONSTANTS: &[(&str, Constant)] = &[
    ("_NAME", Constant::Text("cjson")),
    ("_VERSION", Constant::Text("2.1.0")),
    ("null", Constant::Null),
];

fn encode(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if arguments.count != 1 {
        return Err(vm.wrong_argument(0, "expected 1 argument"));
    }
    let mut out = Vec::new();
    write(vm, vm.argument(arguments, 0), 0, &mut out)?;
    vm.give_text(out)
}

/// Encodes a value. The recursive functions are kept small, so that 1,000 levels fit on the stack
/// in a debug build.
fn write(vm: &mut Vm<'_>, value: Value, depth: usize, out: &mut Vec<u8>) -> Run<()> {
    let Value::Table(table) = value else {
        return write_scalar(vm, value, out);
    };
    let mut entries = Vec::new();
    let outcome = match open(vm, table, depth + 1, &mut entries) {
        Ok(Some(len)) => write_array(vm, table, len, depth + 1, out),
        Ok(None) => write_object(vm, &entries, depth + 1, out),
        Err(stop) => return Err(stop),
    };
    vm.release_entries(table);
    outcome
}

fn write_scalar(vm: &mut Vm<'_>, value: Value, out: &mut Vec<u8>) -> Run<()> {
    vm.spend(1)?;
    vm.reserve(out.len())?;
    match value {
        Value::Nil | Value::Null => out.extend_from_slice(b"null"),
        Value::Bool(flag) => out.extend_from_slice(flag.to_string().as_bytes()),
        Value::Number(number) => return write_number(vm, number, out),
        Value::Text(text) => {
            let text = vm.heap.shared(text);
            vm.spend_bytes(4 * text.len())?;
            let escaped = text.iter().filter(|byte| byte.is_ascii_control()).count();
            vm.surcharge(escaped)?;
            vm.reserve(out.len() + text.len() + 5 * escaped)?;
            write_text(&text, out);
        }
        _ => {
            let kind = value.type_name();
            return Err(vm.fail(&format!("Cannot serialise {kind}: type not supported")));
        }
    }
    Ok(())
}

fn write_number(vm: &mut Vm<'_>, number: f64, out: &mut Vec<u8>) -> Run<()> {
    match vm.state.json.encode_invalid {
        _ if number.is_finite() => {}
        Switch::Off => return Err(vm.fail("Cannot serialise number: must not be NaN or Inf")),
        Switch::On => {}
        Switch::Null => {
            out.extend_from_slice(b"null");
            return Ok(());
        }
    }
    vm.spend_number(number)?;
    if vm.state.json.digits == 14 {
        number::write(number, out);
    } else {
        vm.surcharge(30)?;
        out.extend_from_slice(number::general(number, vm.state.json.digits, false).as_bytes());
    }
    Ok(())
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for &byte in text {
        let letter = match byte {
            b'"' | b'\\' | b'/' => byte,
            8 => b'b',
            b'\t' => b't',
            b'\n' => b'n',
            12 => b'f',
            b'\r' => b'r',
            0..32 | 127 => {
                let digits =
                    [byte >> 4, byte & 15].map(|digit| b"0123456789abcdef"[usize::from(digit)]);
                out.extend_from_slice(b"\\u00");
                out.extend_from_slice(&digits);
                continue;
            }
            _ => {
                out.push(byte);
                continue;
            }
        };
        out.extend_from_slice(&[b'\\', letter]);
    }
    out.push(b'"');
}

/// Collects the entries of a table, and returns its length if it is an array.
fn open(
    vm: &mut Vm<'_>,
    table: Id,
    depth: usize,
    entries: &mut Vec<(Value, Value)>,
) -> Run<Option<usize>> {
    vm.spend(1)?;
    if depth > vm.state.json.encode_depth_max() {
        let what = if vm.is_legacy() { "depth" } else { "nesting" };
        return Err(vm.fail(&format!("Cannot serialise, excessive {what} ({depth})")));
    }
    *entries = vm.hold_entries(table)?;
    array_len(vm, entries)
}

fn write_array(vm: &mut Vm<'_>, table: Id, len: usize, depth: usize, out: &mut Vec<u8>) -> Run<()> {
    out.push(b'[');
    for number in 1..=len {
        if number > 1 {
            out.push(b',');
        }
        write(vm, vm.heap.tables[table as usize].get_number(number), depth, out)?;
    }
    out.push(b']');
    Ok(())
}

fn write_object(
    vm: &mut Vm<'_>,
    entries: &[(Value, Value)],
    depth: usize,
    out: &mut Vec<u8>,
) -> Run<()> {
    out.push(b'{');
    for (at, &(key, value)) in entries.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write_key(vm, key, out)?;
        write(vm, value, depth, out)?;
    }
    out.push(b'}');
    Ok(())
}

fn write_key(vm: &mut Vm<'_>, key: Value, out: &mut Vec<u8>) -> Run<()> {
    match key {
        Value::Text(_) => write_scalar(vm, key, out)?,
        Value::Number(number) => {
            out.push(b'"');
            write_number(vm, number, out)?;
            out.push(b'"');
        }
        _ => return Err(vm.fail("Cannot serialise table: table key must be a number or string")),
    }
    out.push(b':');
    Ok(())
}

/// The greatest key if all keys are positive integers, or `None` to encode the table as an object.
fn array_len(vm: &mut Vm<'_>, entries: &[(Value, Value)]) -> Run<Option<usize>> {
    let mut greatest = 0.0_f64;
    for (key, _) in entries {
        match key {
            Value::Number(number) if *number >= 1.0 && number.fract() == 0.0 => {
                greatest = greatest.max(*number);
            }
            _ => return Ok(None),
        }
    }
    let options = vm.state.json;
    let is_sparse = options.sparse_ratio > 0.0
        && greatest > entries.len() as f64 * options.sparse_ratio
        && greatest > options.sparse_safe;
    if is_sparse && !options.converts_sparse {
        return Err(vm.fail("Cannot serialise table: excessively sparse array"));
    }
    Ok((!entries.is_empty() && !is_sparse).then_some(greatest as usize))
}

fn decode(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    if arguments.count != 1 {
        return Err(vm.wrong_argument(0, "expected 1 argument"));
    }
    let text = vm.text_argument(arguments, 0)?;
    vm.spend_bytes(text.len())?;
    vm.surcharge(text.len() / 8)?;
    let mut reader = Reader { text: &text, at: 0, depth: 0 };
    let value = reader.value(vm)?;
    reader.skip();
    if reader.at < text.len() {
        return Err(reader.expected(vm, "the end"));
    }
    vm.give(value)
}

struct Reader<'a> {
    text: &'a [u8],
    at: usize,
    depth: usize,
}

impl Reader<'_> {
    fn skip(&mut self) {
        while matches!(self.text.get(self.at), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    fn expected(&self, vm: &mut Vm<'_>, what: &str) -> Stop {
        let found = match self.text.get(self.at) {
            None => "T_END",
            Some(b'{') => "T_OBJ_BEGIN",
            Some(b'}') => "T_OBJ_END",
            Some(b'[') => "T_ARR_BEGIN",
            Some(b']') => "T_ARR_END",
            Some(b'"') => "T_STRING",
            Some(b':') => "T_COLON",
            Some(b',') => "T_COMMA",
            Some(b'0'..=b'9' | b'-') => "T_NUMBER",
            Some(_) if self.text[self.at..].starts_with(b"null") => "T_NULL",
            Some(_) if self.text[self.at..].starts_with(b"true") => "T_BOOLEAN",
            Some(_) if self.text[self.at..].starts_with(b"false") => "T_BOOLEAN",
            Some(_) => "invalid token",
        };
        let position = self.at + 1;
        vm.fail(&format!("Expected {what} but found {found} at character {position}"))
    }

    fn value(&mut self, vm: &mut Vm<'_>) -> Run<Value> {
        let value = match self.begin(vm)? {
            Some(b'{') => self.object(vm),
            Some(b'[') => self.array(vm),
            _ => return self.scalar(vm),
        };
        self.depth -= 1;
        value
    }

    /// Returns the first byte of the next value, and consumes it if it opens an array or object.
    fn begin(&mut self, vm: &mut Vm<'_>) -> Run<Option<u8>> {
        vm.spend(1)?;
        self.skip();
        let first = self.text.get(self.at).copied();
        if let Some(b'{' | b'[') = first {
            (self.depth, self.at) = (self.depth + 1, self.at + 1);
            if self.depth > vm.state.json.decode_depth_max() {
                let (depth, position) = (self.depth, self.at);
                return Err(vm.fail(&format!(
                    "Found too many nested data structures ({depth}) at character {position}"
                )));
            }
        }
        Ok(first)
    }

    fn scalar(&mut self, vm: &mut Vm<'_>) -> Run<Value> {
        let rest = &self.text[self.at..];
        if rest.first() == Some(&b'"') {
            let text = self.string(vm)?;
            vm.surcharge(2)?;
            return vm.new_text(text);
        }
        let words: [(&[u8], Value); 3] =
            [(b"null", Value::Null), (b"true", Value::Bool(true)), (b"false", Value::Bool(false))];
        if let Some((word, value)) = words.iter().find(|(word, _)| rest.starts_with(word)) {
            self.at += word.len();
            return Ok(*value);
        }
        self.number(vm)
    }

    fn number(&mut self, vm: &mut Vm<'_>) -> Run<Value> {
        let rest = &self.text[self.at..];
        let is_part =
            |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
        let token = &rest[..rest.iter().take_while(is_part).count()];
        vm.surcharge(1 + number::parse_steps(token.len()))?;
        if !vm.state.json.decodes_invalid_numbers() {
            let found = match (token.first(), token.strip_prefix(b"-").unwrap_or(token)) {
                (_, [b'0', b'0'..=b'9' | b'x' | b'X', ..]) => Some("invalid number"),
                (_, [b'0'..=b'9', ..]) | (None, _) => None,
                (Some(b'-'), _) => Some("invalid number"),
                _ => Some("invalid token"),
            };
            if let Some(found) = found {
                let position = self.at + 1;
                return Err(
                    vm.fail(&format!("Expected value but found {found} at character {position}"))
                );
            }
        }
        let Some(number) = number::parse(token) else {
            return Err(self.expected(vm, "value"));
        };
        self.at += token.len();
        Ok(Value::Number(number))
    }

    /// Consumes `byte` if it is the next token.
    fn take(&mut self, byte: u8) -> bool {
        self.skip();
        let is_next = self.text.get(self.at) == Some(&byte);
        self.at += usize::from(is_next);
        is_next
    }

    fn array(&mut self, vm: &mut Vm<'_>) -> Run<Value> {
        if self.take(b']') {
            return vm.new_table().map(Value::Table);
        }
        let mut values = Vec::new();
        loop {
            values.push(self.value(vm)?);
            vm.reserve(SLOT_BYTES * values.len())?;
            if self.take(b']') {
                return vm.table_of(values);
            }
            if !self.take(b',') {
                return Err(self.expected(vm, "comma or array end"));
            }
        }
    }

    fn object(&mut self, vm: &mut Vm<'_>) -> Run<Value> {
        let object = vm.new_table()?;
        let mut has_ended = self.take(b'}');
        while !has_ended {
            let (name, value) = (self.key(vm)?, self.value(vm)?);
            vm.set(object, name, value)?;
            has_ended = self.take(b'}');
            if !has_ended && !self.take(b',') {
                return Err(self.expected(vm, "comma or object end"));
            }
        }
        Ok(Value::Table(object))
    }

    /// Parses an object key and the colon after it.
    fn key(&mut self, vm: &mut Vm<'_>) -> Run<Value> {
        self.skip();
        if self.text.get(self.at) != Some(&b'"') {
            return Err(self.expected(vm, "object key string"));
        }
        let name = self.string(vm)?;
        vm.surcharge(2)?;
        let name = vm.common_text(&name)?;
        if self.take(b':') { Ok(name) } else { Err(self.expected(vm, "colon")) }
    }

    fn string(&mut self, vm: &mut Vm<'_>) -> Run<Vec<u8>> {
        let mut text = Vec::new();
        self.at += 1;
        let error = loop {
            let Some(&byte) = self.text.get(self.at) else {
                break "unexpected end of string";
            };
            self.at += 1;
            match byte {
                b'"' => return Ok(text),
                b'\\' => {
                    let begin = self.at;
                    let escape = self.text.get(self.at).copied().unwrap_or(0);
                    self.at += 1;
                    text.push(match escape {
                        b'"' | b'\\' | b'/' => escape,
                        b'b' => 8,
                        b'f' => 12,
                        b'n' => b'\n',
                        b'r' => b'\r',
                        b't' => b'\t',
                        b'u' => match self.unicode() {
                            Some(letter) => {
                                let mut bytes = [0; 4];
                                text.extend_from_slice(letter.encode_utf8(&mut bytes).as_bytes());
                                continue;
                            }
                            None => {
                                self.at = begin - 1;
                                break "invalid unicode escape code";
                            }
                        },
                        _ => {
                            self.at = begin - 1;
                            break "invalid escape code";
                        }
                    });
                }
                _ => text.push(byte),
            }
        };
        let position = self.at + 1;
        Err(vm.fail(&format!("Expected value but found {error} at character {position}")))
    }

    /// Parses the four hex digits after `\u`, or a surrogate pair.
    fn unicode(&mut self) -> Option<char> {
        let first = self.hexadecimal()?;
        if !(0xD800..0xDC00).contains(&first) {
            return char::from_u32(first);
        }
        if !self.text.get(self.at..)?.starts_with(b"\\u") {
            return None;
        }
        self.at += 2;
        let second = self.hexadecimal().filter(|second| (0xDC00..0xE000).contains(second))?;
        char::from_u32(0x1_0000 + ((first - 0xD800) << 10) + (second - 0xDC00))
    }

    fn hexadecimal(&mut self) -> Option<u32> {
        let digits = std::str::from_utf8(self.text.get(self.at..self.at + 4)?).ok()?;
        self.at += 4;
        u32::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
    }
}
