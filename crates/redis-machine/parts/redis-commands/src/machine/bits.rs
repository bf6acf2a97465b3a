//! Bitmap commands. Bit 0 is the most significant bit of the first byte.

use super::keyspace::Keyspace;
use super::notifications::classes::STRING;
use super::table::{CommandSpec, ONE, REST, read, write};
use super::{Args, Done, Error, SYNTAX, V3, VALUE_BYTES_MAX, is_keyword, number};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    read("BITCOUNT", -2, ONE, bitcount).since(V3),
    write("BITFIELD", -2, ONE, bitfield).may_grow().since(V3).amplifies(),
    read("BITFIELD_RO", -2, ONE, bitfield_ro).since(V3),
    write("BITOP", -4, REST, bitop).may_grow().since(V3).amplifies(),
    read("BITPOS", -3, ONE, bitpos).since(V3),
    read("GETBIT", 3, ONE, getbit).since(V3),
    write("SETBIT", 4, ONE, setbit).may_grow().since(V3).amplifies(),
];

const INVALID_OFFSET: Error = "ERR bit offset is not an integer or out of range";
const INVALID_BIT: Error = "ERR bit is not an integer or out of range";
const INVALID_TYPE: Error = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";

/// Parses a bit offset. `#3` means three times the field width.
fn offset(argument: &[u8], width: Option<u32>) -> Result<usize, Error> {
    let (digits, scale) = match (argument, width) {
        ([b'#', digits @ ..], Some(width)) => (digits, width as usize),
        _ => (argument, 1),
    };
    let offset = number(digits).ok().and_then(|offset| usize::try_from(offset).ok());
    let offset = offset.and_then(|offset| offset.checked_mul(scale));
    offset.filter(|offset| offset / 8 < VALUE_BYTES_MAX).ok_or(INVALID_OFFSET)
}

fn bit(text: &[u8], at: usize) -> bool {
    text.get(at / 8).is_some_and(|byte| byte >> (7 - at % 8) & 1 == 1)
}

fn set_bit(text: &mut [u8], at: usize, is_set: bool) {
    if let Some(byte) = text.get_mut(at / 8) {
        let mask = 1 << (7 - at % 8);
        *byte = if is_set { *byte | mask } else { *byte & !mask };
    }
}

fn getbit(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let at = offset(args[2], None)?;
    out.integer(bit(keys.text(args[1])?.unwrap_or_default(), at).into());
    Ok(())
}

fn setbit(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let at = offset(args[2], None)?;
    let is_set = match number(args[3]) {
        Ok(0) => false,
        Ok(1) => true,
        _ => return Err(INVALID_BIT),
    };
    let text = keys.text(args[1])?.unwrap_or_default();
    let (old, is_in_range) = (bit(text, at), at / 8 < text.len());
    if old != is_set || !is_in_range {
        keys.charge_growth(args[1], at / 8 + 1)?;
        keys.change_range(args[1], at / 8..at / 8 + 1, |text| {
            text.resize(text.len().max(at / 8 + 1), 0);
            set_bit(text, at, is_set);
            Ok(())
        })?;
        keys.notify(STRING, "setbit", args[1]);
    }
    out.integer(old.into());
    Ok(())
}

/// Converts inclusive byte or bit offsets to a bit range. Negative offsets count from the end.
fn bits(start: i64, end: i64, is_bits: bool, len: usize) -> std::ops::Range<usize> {
    let scale = if is_bits { 1 } else { 8 };
    let units = (len * 8 / scale) as i64;
    let resolve = |at: i64| if at < 0 { units.saturating_add(at).max(0) } else { at };
    let (start, end) = (resolve(start), resolve(end).min(units - 1));
    if start > end { 0..0 } else { start as usize * scale..(end as usize + 1) * scale }
}

/// Parses the unit of a range: `true` for `BIT`, `false` for `BYTE`.
fn is_bits(word: &[u8]) -> Result<bool, Error> {
    match () {
        () if is_keyword(word, "BIT") => Ok(true),
        () if is_keyword(word, "BYTE") => Ok(false),
        () => Err(SYNTAX),
    }
}

/// `BITCOUNT key [start end [BYTE|BIT]]`.
fn bitcount(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let Some(text) = keys.text(args[1])? else {
        out.integer(0);
        return Ok(());
    };
    let range = match args[2..] {
        [] => 0..8 * text.len(),
        [start, end, ref unit @ ..] if unit.len() < 2 => {
            let (start, end) = (number(start)?, number(end)?);
            let is_bits = unit.first().map_or(Ok(false), |unit| is_bits(unit));
            let is_reversed = start < 0 && end < 0 && start > end;
            if is_reversed { 0..0 } else { bits(start, end, is_bits?, text.len()) }
        }
        _ => return Err(SYNTAX),
    };
    // Whole bytes, and the bits before and after them.
    let (first, last) = (range.start.div_ceil(8), range.end / 8);
    let count = if first < last {
        keys.meter.copy(last - first)?;
        let edges = (range.start..first * 8).chain(last * 8..range.end);
        count_ones(&text[first..last]) + edges.filter(|&at| bit(text, at)).count()
    } else {
        range.filter(|&at| bit(text, at)).count()
    };
    out.integer(count as i64);
    Ok(())
}

fn count_ones(bytes: &[u8]) -> usize {
    let (words, rest) = bytes.as_chunks::<8>();
    let words = words.iter().map(|word| u64::from_ne_bytes(*word).count_ones() as usize);
    words.chain(rest.iter().map(|byte| byte.count_ones() as usize)).sum()
}

/// `BITPOS key bit [start [end [BYTE|BIT]]]`.
fn bitpos(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let wanted = match number(args[2])? {
        0 => false,
        1 => true,
        _ => return Err("ERR The bit argument must be 1 or 0."),
    };
    let Some(text) = keys.text(args[1])? else {
        out.integer(if wanted { -1 } else { 0 });
        return Ok(());
    };
    let (start, end, unit) = match args[3..] {
        [] => (0, None, false),
        [start] => (number(start)?, None, false),
        [start, end] => (number(start)?, Some(number(end)?), false),
        [start, end, unit] => {
            let (start, unit) = (number(start)?, is_bits(unit)?);
            (start, Some(number(end)?), unit)
        }
        _ => return Err(SYNTAX),
    };

    let range = bits(start, end.unwrap_or(-1), unit, text.len());
    let mut at = range.start;
    let unwanted = if wanted { 0 } else { u8::MAX };
    while at < range.end && bit(text, at) != wanted {
        // Skip whole bytes that do not contain the wanted bit.
        let bytes = if at.is_multiple_of(8) { &text[at / 8..range.end / 8] } else { &[] };
        at += (8 * run_len(bytes, unwanted)).max(1);
    }
    keys.meter.scan((at - range.start) / 8)?;
    let is_found = at < range.end;

    // Without an explicit end, the string is treated as padded with zeros.
    let is_in_padding = !wanted && end.is_none() && !range.is_empty();
    out.integer(match () {
        () if is_found => at as i64,
        () if is_in_padding => range.end as i64,
        () => -1,
    });
    Ok(())
}

/// Counts the leading bytes that equal `byte`.
fn run_len(bytes: &[u8], byte: u8) -> usize {
    let blocks = bytes.as_chunks::<32>().0.iter();
    let whole = 32 * blocks.take_while(|block| **block == [byte; 32]).count();
    whole + bytes[whole..].iter().take_while(|&&other| other == byte).count()
}

#[derive(Clone, Copy, PartialEq)]
enum Operator {
    And,
    Or,
    Xor,
    Not,
}

impl Operator {
    /// Computes a result of `len` bytes. Shorter sources are padded with zeros.
    fn apply(self, first: &[u8], others: &[&[u8]], len: usize) -> Vec<u8> {
        if self == Self::Not {
            return first.iter().map(|byte| !byte).collect();
        }
        let mut result = Vec::with_capacity(len);
        result.extend_from_slice(first);
        for source in others {
            let common = result.len().min(source.len());
            // One loop for each operator, which the compiler can vectorise.
            let pairs = result.iter_mut().zip(*source);
            match self {
                Self::And => pairs.for_each(|(own, other)| *own &= other),
                Self::Or => pairs.for_each(|(own, other)| *own |= other),
                _ => pairs.for_each(|(own, other)| *own ^= other),
            }
            match self {
                Self::And => result.truncate(common),
                _ => result.extend_from_slice(&source[common..]),
            }
        }
        result.resize(len, 0);
        result
    }
}

/// `BITOP AND|OR|XOR|NOT target key ...`.
fn bitop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let operator = match () {
        () if is_keyword(args[1], "AND") => Operator::And,
        () if is_keyword(args[1], "OR") => Operator::Or,
        () if is_keyword(args[1], "XOR") => Operator::Xor,
        () if is_keyword(args[1], "NOT") => Operator::Not,
        () => return Err(SYNTAX),
    };
    if operator == Operator::Not && args.len() > 4 {
        return Err("ERR BITOP NOT must be called with a single source key.");
    }

    let sources = args[3..].iter().map(|key| Ok(keys.text(key)?.unwrap_or_default()));
    let sources: Vec<&[u8]> = sources.collect::<Result<_, Error>>()?;
    let len = sources.iter().map(|source| source.len()).max().unwrap_or_default();
    out.integer(len as i64);
    if len == 0 {
        keys.delete(args[2]);
        return Ok(());
    }

    let replaced = keys.text(args[2]).ok().flatten().map_or(0, <[u8]>::len).min(len);
    sources.iter().try_for_each(|source| keys.meter.scan(source.len()))?;
    keys.meter.copy(replaced)?;
    keys.meter.grow(len - replaced)?;
    let result = operator.apply(sources[0], &sources[1..], len);
    if keys.version().moves_bitop_result() {
        keys.put_text(args[2], b"", None);
        keys.change_text(args[2], |text| {
            *text = result;
            Ok(())
        })?;
    } else {
        keys.put_text(args[2], &result, None);
    }
    keys.notify(STRING, "set", args[2]);
    Ok(())
}

/// A bit field: an integer type such as `i16` or `u8`, and a bit offset.
#[derive(Clone, Copy, Debug)]
struct Field {
    is_signed: bool,
    width: u32,
    at: usize,
}

impl Field {
    fn new(kind: &[u8], position: &[u8]) -> Result<Self, Error> {
        let (is_signed, digits) = match kind {
            [b'i', digits @ ..] => (true, digits),
            [b'u', digits @ ..] => (false, digits),
            _ => return Err(INVALID_TYPE),
        };
        let max = if is_signed { 64 } else { 63 };
        let width = number(digits).ok().filter(|width| (1..=max).contains(width));
        let width = width.ok_or(INVALID_TYPE)? as u32;
        let at = offset(position, Some(width))?;
        if (at + width as usize - 1) / 8 >= VALUE_BYTES_MAX {
            return Err(INVALID_OFFSET);
        }
        Ok(Self { is_signed, width, at })
    }

    const fn end(self) -> usize {
        self.at + self.width as usize
    }

    fn get(self, text: &[u8]) -> i64 {
        let bits =
            (self.at..self.end()).fold(0_u64, |bits, at| bits << 1 | u64::from(bit(text, at)));
        let unused = 64 - self.width;
        if self.is_signed { (bits << unused) as i64 >> unused } else { bits as i64 }
    }

    fn set(self, text: &mut [u8], value: i64) {
        for (shift, at) in (self.at..self.end()).rev().enumerate() {
            set_bit(text, at, value >> shift & 1 == 1);
        }
    }

    /// Applies the overflow policy. Returns `None` if the number overflows under `FAIL`.
    fn fit(self, number: i128, overflow: Overflow) -> Option<i64> {
        let (min, max) = match self.is_signed {
            true => (-(1_i128 << (self.width - 1)), (1_i128 << (self.width - 1)) - 1),
            false => (0, (1_i128 << self.width) - 1),
        };
        match overflow {
            _ if (min..=max).contains(&number) => Some(number as i64),
            Overflow::Wrap => {
                let unused = 64 - self.width;
                let bits = (number as u64) << unused;
                Some(if self.is_signed { bits as i64 >> unused } else { (bits >> unused) as i64 })
            }
            Overflow::Saturate => Some(number.clamp(min, max) as i64),
            Overflow::Fail => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Overflow {
    Wrap,
    Saturate,
    Fail,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Get,
    Set(i64),
    Add(i64),
}

/// Parses the subcommands of `BITFIELD`, each with its overflow policy.
fn steps(args: Args<'_>) -> Result<Vec<(Field, Step, Overflow)>, Error> {
    let (mut steps, mut overflow, mut rest) = (Vec::new(), Overflow::Wrap, args);
    loop {
        rest = match rest {
            [] => return Ok(steps),
            [word, kind, position, rest @ ..] if is_keyword(word, "GET") => {
                steps.push((Field::new(kind, position)?, Step::Get, overflow));
                rest
            }
            [word, kind, position, value, rest @ ..] if is_keyword(word, "SET") => {
                let field = Field::new(kind, position)?;
                steps.push((field, Step::Set(number(value)?), overflow));
                rest
            }
            [word, kind, position, value, rest @ ..] if is_keyword(word, "INCRBY") => {
                let field = Field::new(kind, position)?;
                steps.push((field, Step::Add(number(value)?), overflow));
                rest
            }
            [word, kind, rest @ ..] if is_keyword(word, "OVERFLOW") => {
                overflow = match () {
                    () if is_keyword(kind, "WRAP") => Overflow::Wrap,
                    () if is_keyword(kind, "SAT") => Overflow::Saturate,
                    () if is_keyword(kind, "FAIL") => Overflow::Fail,
                    () => return Err("ERR Invalid OVERFLOW type specified"),
                };
                rest
            }
            _ => return Err(SYNTAX),
        };
    }
}

fn bitfield_ro(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let steps = steps(&args[2..])?;
    if steps.iter().any(|(_, step, _)| !matches!(step, Step::Get)) {
        return Err("ERR BITFIELD_RO only supports the GET subcommand");
    }
    let text = keys.text(args[1])?.unwrap_or_default();
    out.array(steps.len());
    steps.iter().for_each(|(field, ..)| out.integer(field.get(text)));
    Ok(())
}

fn bitfield(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let steps = steps(&args[2..])?;
    let writes = steps.iter().filter(|(_, step, _)| !matches!(step, Step::Get));
    let Some(end) = writes.clone().map(|(field, ..)| field.end()).max() else {
        return bitfield_ro(keys, args, out);
    };
    keys.charge_growth(args[1], end.div_ceil(8))?;
    let mut is_changed = false;
    let written: Vec<_> = writes.map(|(field, ..)| field.at / 8..field.end().div_ceil(8)).collect();
    let results = keys.change_ranges(args[1], &written, |text| {
        let has_grown = text.len() < end.div_ceil(8);
        text.resize(text.len().max(end.div_ceil(8)), 0);
        let execute = |&(field, step, overflow): &(Field, Step, Overflow)| {
            let old = field.get(text);
            let (new, is_old_wanted) = match step {
                Step::Get => return Some(old),
                Step::Set(value) if field.is_signed => (i128::from(value), true),
                Step::Set(value) => (i128::from(value as u64), true),
                Step::Add(amount) => (i128::from(old) + i128::from(amount), false),
            };
            let new = field.fit(new, overflow)?;
            field.set(text, new);
            is_changed |= has_grown || new != old;
            Some(if is_old_wanted { old } else { new })
        };
        Ok(steps.iter().map(execute).collect::<Vec<_>>())
    })?;
    if is_changed {
        keys.notify(STRING, "setbit", args[1]);
    }
    out.array(results.len());
    for result in results {
        match result {
            Some(number) => out.integer(number),
            None => out.null(),
        }
    }
    Ok(())
}
