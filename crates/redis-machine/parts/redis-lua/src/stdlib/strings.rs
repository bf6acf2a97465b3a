//! The `string` library.

use super::pattern::{Capture, Matcher};
use super::{Native, RESULTS_MAX, format};
use crate::STEP_BYTES;
use crate::heap::{Id, Value};
use crate::number::saturated;
use crate::texts::Text;
use crate::vm::{Arguments, Run, Vm};

pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("byte", byte),
    ("char", char),
    ("dump", |vm, _| Err(vm.fail("unable to dump given function"))),
    ("find", |vm, arguments| find(vm, arguments, true)),
    ("format", format::format),
    ("gfind", |vm, _| Err(vm.fail("'string.gfind' was renamed to 'string.gmatch'"))),
    ("gmatch", gmatch),
    ("gsub", gsub),
    ("len", len),
    ("lower", |vm, arguments| transform(vm, arguments, |text| text.make_ascii_lowercase())),
    ("match", |vm, arguments| find(vm, arguments, false)),
    ("rep", rep),
    ("reverse", |vm, arguments| transform(vm, arguments, |text| text.reverse())),
    ("sub", sub),
    ("upper", |vm, arguments| transform(vm, arguments, |text| text.make_ascii_uppercase())),
    (" next match", next_match),
];

fn len(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let len = vm.text_argument(arguments, 0)?.len();
    vm.give(Value::Number(len as f64))
}

fn transform(vm: &mut Vm<'_>, arguments: Arguments, change: fn(&mut [u8])) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    vm.spend_bytes(text.len())?;
    vm.reserve(2 * text.len())?;
    let mut text = text.to_vec();
    change(&mut text);
    vm.give_text(text)
}

/// Converts inclusive 1-based positions to a byte range. Negative positions count from the end.
fn range(start: i64, end: i64, len: usize) -> std::ops::Range<usize> {
    let len = len as i64;
    let resolve = |at: i64| if at < 0 { (len + at + 1).max(0) } else { at };
    let end = resolve(end.max(-len - 1)).min(len) as usize;
    let start = (resolve(start.max(-len - 1)).max(1) - 1) as usize;
    start.min(end)..end
}

fn sub(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    let start = vm.integer_argument(arguments, 1)?;
    let end = vm.optional_integer(arguments, 2, -1)?;
    vm.give_text(&text[range(start, end, text.len())])
}

fn byte(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    let start = vm.optional_integer(arguments, 1, 1)?;
    let end = vm.optional_integer(arguments, 2, start)?;
    let bytes = &text[range(start, end, text.len())];
    if bytes.len() >= RESULTS_MAX {
        return Err(vm.fail("string slice too long"));
    }
    vm.spend(bytes.len() / 8)?;
    vm.stack.extend(bytes.iter().map(|&byte| Value::Number(byte.into())));
    Ok(bytes.len())
}

fn char(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let mut text = Vec::with_capacity(arguments.count);
    for at in 0..arguments.count {
        let code = vm.integer_argument(arguments, at)?;
        let byte = u8::try_from(code).map_err(|_| vm.wrong_argument(at, "invalid value"))?;
        text.push(byte);
    }
    vm.give_text(text)
}

fn rep(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let text = vm.text_argument(arguments, 0)?;
    let times = vm.integer_argument(arguments, 1)?.max(0) as u64;
    let bytes = times.saturating_mul(text.len() as u64);
    // Charge before allocating.
    vm.spend_long(bytes / STEP_BYTES as u64)?;
    vm.reserve(saturated(bytes.saturating_mul(2)))?;
    vm.give_text(text.repeat(if text.is_empty() { 0 } else { saturated(times) }))
}

/// Pushes the captures of a match. If there are none and `is_whole` is set, pushes the whole match.
fn push_captures(
    vm: &mut Vm<'_>,
    matcher: &Matcher<'_>,
    start: usize,
    end: usize,
    is_whole: bool,
) -> Run<usize> {
    if matcher.captures.is_empty() && is_whole {
        return vm.give_text(&matcher.text[start..end]);
    }
    for capture in &matcher.captures {
        match *capture {
            Capture::Text(start, end) => vm.give_text(&matcher.text[start..end])?,
            Capture::Position(at) => vm.give(Value::Number((at + 1) as f64))?,
            Capture::Open(_) => return Err(vm.fail("unfinished capture")),
        };
    }
    Ok(matcher.captures.len())
}

/// `find` and `match`.
fn find(vm: &mut Vm<'_>, arguments: Arguments, is_find: bool) -> Run<usize> {
    let (text, pattern) = (vm.text_argument(arguments, 0)?, vm.text_argument(arguments, 1)?);
    let start = vm.optional_integer(arguments, 2, 1)?;
    let len = text.len() as i64;
    let start = if start < 0 { (len + start).max(0) } else { (start - 1).max(0) };
    let start = start.min(len) as usize;

    vm.surcharge(2 + pattern.len() / 4)?;
    let is_plain = vm.argument(arguments, 3).is_true()
        || !pattern.iter().any(|byte| b"^$*+?.([%-".contains(byte));
    if is_find && is_plain {
        let Some(at) = find_plain(vm, &text[start..], &pattern)? else {
            return vm.give(Value::Nil);
        };
        let ends = [start + at + 1, start + at + pattern.len()];
        vm.stack.extend_from_slice(&ends.map(|end| Value::Number(end as f64)));
        return Ok(2);
    }

    let is_anchored = pattern.first() == Some(&b'^');
    let mut matcher = Matcher::new(&text, &pattern[usize::from(is_anchored)..]);
    for at in start..=text.len() {
        if let Some(end) = matcher.run(vm, at)? {
            if !is_find {
                return push_captures(vm, &matcher, at, end, true);
            }
            let ends = [at + 1, end].map(|end| Value::Number(end as f64));
            vm.stack.extend_from_slice(&ends);
            return Ok(2 + push_captures(vm, &matcher, at, end, false)?);
        }
        if is_anchored {
            break;
        }
    }
    vm.give(Value::Nil)
}

/// Finds a substring. The legacy dialect charges for the whole text, even after an early match.
fn find_plain(vm: &mut Vm<'_>, text: &[u8], needle: &[u8]) -> Run<Option<usize>> {
    if vm.is_legacy() {
        vm.spend(text.len() / 16)?;
    }
    let mut at = 0;
    while at + needle.len() <= text.len() {
        if text[at..].starts_with(needle) {
            return Ok(Some(at));
        }
        at += 1;
        // Scanning for the first byte is cheap, while each full comparison is charged separately.
        let next = text[at..].iter().position(|byte| Some(byte) == needle.first());
        vm.surcharge(next.unwrap_or(text.len() - at) / 16)?;
        let Some(next) = next else { break };
        at += next;
        vm.spend(1 + needle.len() / STEP_BYTES)?;
    }
    Ok(None)
}

/// Returns an iterator whose state is a table of the string, the pattern and the next offset.
fn gmatch(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    vm.text_argument(arguments, 0)?;
    vm.text_argument(arguments, 1)?;
    let state = vm.new_table()?;
    let parts = [vm.argument(arguments, 0), vm.argument(arguments, 1), Value::Number(0.0)];
    for (number, part) in (1..).zip(parts) {
        vm.set(state, Value::Number(f64::from(number)), part)?;
    }
    vm.push_bound(" next match", Value::Table(state))
}

fn next_match(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let state: Id = vm.table_argument(arguments, 0)?;
    let [text, pattern, start] =
        [1, 2, 3].map(|number| vm.heap.tables[state as usize].get_number(number));
    let texts: [Text; 2] = [text, pattern].map(|part| match part {
        Value::Text(text) => vm.heap.shared(text),
        _ => {
            vm.heap.meter.surcharge(60);
            vm.stringify(part)[..].into()
        }
    });
    let start = vm.number(start)?.unwrap_or(0.0) as usize;
    vm.surcharge(3)?;
    if vm.is_legacy() {
        vm.spend_bytes(texts[0].len())?;
    }

    let mut matcher = Matcher::new(&texts[0], &texts[1]);
    for at in start..=texts[0].len() {
        if let Some(end) = matcher.run(vm, at)? {
            let next = if end == at { end + 1 } else { end };
            vm.set(state, Value::Number(3.0), Value::Number(next as f64))?;
            return push_captures(vm, &matcher, at, end, true);
        }
    }
    vm.give(Value::Nil)
}

fn gsub(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let (text, pattern) = (vm.text_argument(arguments, 0)?, vm.text_argument(arguments, 1)?);
    let replacement = vm.argument(arguments, 2);
    let is_usable = replacement.is_function()
        || matches!(replacement, Value::Text(_) | Value::Number(_) | Value::Table(_));
    if !is_usable {
        return Err(vm.wrong_argument(2, "string/function/table expected"));
    }

    let limit = vm.optional_integer(arguments, 3, i64::MAX)?;
    let is_anchored = pattern.first() == Some(&b'^');
    let mut matcher = Matcher::new(&text, &pattern[usize::from(is_anchored)..]);
    let (mut at, mut count, mut out) = (0, 0, Vec::new());
    while count < limit {
        let end = matcher.run(vm, at)?;
        if let Some(end) = end {
            count += 1;
            replace(vm, &matcher, at, end, replacement, &mut out)?;
        }
        match end {
            Some(end) if end > at => at = end,
            _ if at < text.len() => {
                out.push(text[at]);
                at += 1;
            }
            _ => break,
        }
        if is_anchored {
            break;
        }
    }

    vm.spend_bytes(text.len() - at)?;
    out.extend_from_slice(&text[at..]);
    let pushed = vm.give_text(out)?;
    Ok(pushed + vm.give(Value::Number(count as f64))?)
}

/// Writes the replacement for one match.
fn replace(
    vm: &mut Vm<'_>,
    matcher: &Matcher<'_>,
    start: usize,
    end: usize,
    replacement: Value,
    out: &mut Vec<u8>,
) -> Run<()> {
    vm.spend(8)?;
    let before = vm.stack.len();
    let result = match replacement {
        Value::Text(_) | Value::Number(_) => {
            if let Value::Number(number) = replacement {
                vm.surcharge_number(number)?;
            }
            let template = vm.stringify(replacement);
            push_captures(vm, matcher, start, end, true)?;
            let captures = vm.stack.split_off(before);
            return expand(vm, &template, &captures, &matcher.text[start..end], out);
        }
        Value::Table(table) => {
            push_captures(vm, matcher, start, end, true)?;
            let first = vm.stack[before];
            vm.stack.truncate(before);
            vm.holding(out.len(), |vm| vm.index(Value::Table(table), first, 0))?
        }
        _ => {
            push_captures(vm, matcher, start, end, true)?;
            let captures = vm.stack.split_off(before);
            vm.holding(out.len(), |vm| vm.call_first(replacement, &captures))?
        }
    };

    match result {
        Value::Nil | Value::Bool(false) => {
            vm.spend_bytes(end - start)?;
            out.extend_from_slice(&matcher.text[start..end]);
            Ok(())
        }
        Value::Text(_) | Value::Number(_) => vm.write(result, out),
        _ => {
            let kind = result.type_name();
            Err(vm.fail(&format!("invalid replacement value (a {kind})")))
        }
    }
}

/// Writes a replacement: `%0` is the match, `%1` its first capture.
fn expand(
    vm: &mut Vm<'_>,
    template: &[u8],
    captures: &[Value],
    whole: &[u8],
    out: &mut Vec<u8>,
) -> Run<()> {
    vm.spend_bytes(template.len())?;
    vm.surcharge(template.len() / 4)?;
    vm.reserve(out.len() + template.len())?;
    let mut rest = template;
    while let [first, after @ ..] = rest {
        rest = after;
        if *first != b'%' {
            out.push(*first);
            continue;
        }
        let Some((&second, after)) = rest.split_first() else {
            // After a trailing `%`, Lua copies the string's NUL terminator.
            out.push(0);
            break;
        };
        rest = after;
        match second {
            b'0' => {
                vm.spend_bytes(whole.len())?;
                vm.reserve(out.len() + whole.len())?;
                out.extend_from_slice(whole);
            }
            b'1'..=b'9' => {
                let Some(&capture) = captures.get(usize::from(second - b'1')) else {
                    return Err(vm.fail("invalid capture index"));
                };
                vm.write(capture, out)?;
            }
            other => out.push(other),
        }
    }
    Ok(())
}
