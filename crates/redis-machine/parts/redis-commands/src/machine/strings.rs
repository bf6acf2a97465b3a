//! String and counter commands.

use redis_types::float::Float;

use super::keyspace::{Keyspace, wall_deadline};
use super::meter::Meter;
use super::notifications::classes::{GENERIC, STRING};
use super::table::{ALL, CommandSpec, ONE, PAIRS, read, write};
use super::{
    Args, Done, Error, SYNTAX, TOO_LONG, V3, VALUE_BYTES_MAX, WRONG_COUNT, is_keyword,
    non_negative, number,
};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("APPEND", 3, ONE, append).may_grow(),
    write("DECR", 2, ONE, incr).may_grow(),
    write("DECRBY", 3, ONE, incr).may_grow(),
    read("GET", 2, ONE, get),
    write("GETDEL", 2, ONE, getdel),
    write("GETEX", -2, ONE, getex).amplifies(),
    read("GETRANGE", 4, ONE, getrange),
    write("GETSET", 3, ONE, getset).may_grow(),
    write("INCR", 2, ONE, incr).may_grow(),
    write("INCRBY", 3, ONE, incr).may_grow(),
    write("INCRBYFLOAT", 3, ONE, incrbyfloat).may_grow().amplifies(),
    read("MGET", -2, ALL, mget),
    write("MSET", -3, PAIRS, mset).may_grow(),
    write("MSETNX", -3, PAIRS, mset).may_grow(),
    write("PSETEX", 4, ONE, setex).may_grow(),
    write("SET", -3, ONE, set).may_grow(),
    write("SETEX", 4, ONE, setex).may_grow(),
    write("SETNX", 3, ONE, setnx).may_grow(),
    write("SETRANGE", 4, ONE, setrange).may_grow().amplifies(),
    read("STRLEN", 2, ONE, strlen),
    read("SUBSTR", 4, ONE, getrange).since(V3),
];

pub(super) const OVERFLOW: Error = "ERR increment or decrement would overflow";
const NOT_A_FLOAT: Error = "ERR value is not a valid float";
pub(super) const NOT_FINITE: Error = "ERR increment would produce NaN or Infinity";
pub(super) const INVALID_EXPIRY: Error = "ERR invalid expire time";

fn get(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    keys.meter.optional(keys.text(args[1])?, out)
}

fn strlen(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.text(args[1])?.map_or(0, <[u8]>::len) as i64);
    Ok(())
}

fn mget(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.array(args.len() - 1);
    for key in &args[1..] {
        keys.meter.optional(keys.text(key).unwrap_or(None), out)?;
    }
    Ok(())
}

fn getrange(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (start, end) = (number(args[2])?, number(args[3])?);
    let text = keys.text(args[1])?.unwrap_or_default();
    // An end before the start of the string is clamped to 0, unless the range is reversed.
    let is_reversed = start < 0 && end < 0 && start > end;
    let end = if is_reversed { end } else { end.max(-(text.len() as i64)) };
    keys.meter.bulk(&text[range(start, end, text.len())], out)
}

/// Converts inclusive indices to a range. Negative indices count from the end.
pub(super) fn range(start: i64, end: i64, len: usize) -> std::ops::Range<usize> {
    let resolve = |at: i64| {
        let from_end = (len as i64).saturating_add(at);
        if at < 0 { from_end.max(0) } else { at }
    };
    let is_before_all = end < 0 && (len as i64).saturating_add(end) < 0;
    let end = if is_before_all { 0 } else { resolve(end).saturating_add(1).min(len as i64) };
    let start = resolve(start).min(end);
    start as usize..end as usize
}

/// `SET` and its options.
fn set(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (key, value) = (args[1], args[2]);
    let (mut must_exist, mut wants_old, mut keeps_deadline) = (None, false, false);
    let mut expiry = Expiry::default();
    let mut options = args[3..].iter();
    while let Some(option) = options.next() {
        if is_keyword(option, "NX") && must_exist != Some(true) {
            must_exist = Some(false);
        } else if is_keyword(option, "XX") && must_exist != Some(false) {
            must_exist = Some(true);
        } else if is_keyword(option, "GET") {
            wants_old = true;
        } else if is_keyword(option, "KEEPTTL") && expiry.unit.is_none() {
            keeps_deadline = true;
        } else if !keeps_deadline {
            expiry.take(option, options.next(), keys)?;
        } else {
            return Err(SYNTAX);
        }
    }

    let mut deadline = expiry.deadline(keys)?;
    let should_set = must_exist.is_none_or(|must| must == keys.get(key).is_some());
    if wants_old {
        keys.meter.optional(keys.text(key)?, out)?;
    } else if should_set {
        out.ok();
    } else {
        out.null();
    }
    if should_set {
        if keeps_deadline {
            deadline = keys.deadline(key).flatten();
        }
        keys.put_text(key, value, deadline);
        notify_set(keys, key, expiry.unit.is_some());
    }
    Ok(())
}

fn notify_set(keys: &mut Keyspace, key: &[u8], has_expiry: bool) {
    keys.notify(STRING, "set", key);
    if has_expiry {
        keys.notify(GENERIC, "expire", key);
    }
}

/// An expiry option, such as `EX 10`.
#[derive(Debug, Default)]
struct Expiry<'a> {
    /// The milliseconds per unit, and whether the time is relative.
    unit: Option<(i64, bool)>,
    amount: &'a [u8],
}

impl<'a> Expiry<'a> {
    fn new(option: &[u8], amount: &'a [u8]) -> Self {
        let unit = match () {
            () if is_keyword(option, "EX") => Some((1_000, true)),
            () if is_keyword(option, "PX") => Some((1, true)),
            () if is_keyword(option, "EXAT") => Some((1_000, false)),
            () if is_keyword(option, "PXAT") => Some((1, false)),
            () => None,
        };
        Self { unit, amount }
    }

    /// Parses one more option. The last of the same kind wins; early cluster versions allow only
    /// one.
    fn take(
        &mut self,
        option: &[u8],
        amount: Option<&&'a [u8]>,
        keys: &Keyspace,
    ) -> Result<(), Error> {
        let next = Self::new(option, amount.ok_or(SYNTAX)?);
        let is_allowed = self.unit.is_none()
            || self.unit == next.unit && keys.version().accepts_repeated_expiry_options();
        if next.unit.is_none() || !is_allowed {
            return Err(SYNTAX);
        }
        *self = next;
        Ok(())
    }

    fn deadline(&self, keys: &Keyspace) -> Result<Option<u64>, Error> {
        let Some((scale, is_relative)) = self.unit else {
            return Ok(None);
        };
        let amount = number(self.amount)?;
        if amount <= 0 {
            return Err(INVALID_EXPIRY);
        }
        deadline(amount, scale, is_relative, keys).map(Some)
    }
}

/// The log time that an expiry is relative to: now, or the Unix epoch.
pub(super) const fn origin(is_relative: bool, keys: &Keyspace) -> i64 {
    if is_relative { keys.now_ms() as i64 } else { -keys.wall_ahead_ms() }
}

pub(super) fn deadline(
    amount: i64,
    scale: i64,
    is_relative: bool,
    keys: &Keyspace,
) -> Result<u64, Error> {
    let (amount, origin) =
        (amount.checked_mul(scale).ok_or(INVALID_EXPIRY)?, origin(is_relative, keys));
    if !is_relative && keys.version().has_wall_deadlines() {
        return Ok(wall_deadline(amount));
    }
    let deadline = match amount.checked_add(origin) {
        // The largest Unix times can overflow when converted to log time.
        None if !is_relative && keys.version().accepts_largest_unix_times() => {
            amount.saturating_add(origin)
        }
        deadline => deadline.ok_or(INVALID_EXPIRY)?,
    };
    Ok(u64::try_from(deadline).unwrap_or(0))
}

/// `SETEX` and `PSETEX`.
fn setex(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let unit: &[u8] = if is_keyword(args[0], "SETEX") { b"EX" } else { b"PX" };
    let deadline = Expiry::new(unit, args[2]).deadline(keys)?;
    keys.put_text(args[1], args[3], deadline);
    notify_set(keys, args[1], true);
    out.ok();
    Ok(())
}

fn setnx(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let is_absent = keys.get(args[1]).is_none();
    if is_absent {
        keys.put_text(args[1], args[2], None);
        notify_set(keys, args[1], false);
    }
    out.integer(is_absent.into());
    Ok(())
}

fn getset(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    keys.meter.optional(keys.text(args[1])?, out)?;
    keys.put_text(args[1], args[2], None);
    notify_set(keys, args[1], false);
    Ok(())
}

fn getdel(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    keys.meter.optional(keys.text(args[1])?, out)?;
    keys.delete(args[1]);
    Ok(())
}

fn getex(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (mut expiry, mut persists) = (Expiry::default(), false);
    let mut options = args[2..].iter();
    while let Some(option) = options.next() {
        if is_keyword(option, "PERSIST") && expiry.unit.is_none() {
            persists = true;
        } else if persists {
            return Err(SYNTAX);
        } else {
            expiry.take(option, options.next(), keys)?;
        }
    }
    if persists && args.len() > 3 && !keys.version().accepts_repeated_expiry_options() {
        return Err(SYNTAX);
    }

    let Some(text) = keys.text(args[1])? else {
        out.null();
        return Ok(());
    };
    let deadline = expiry.deadline(keys)?;
    keys.meter.bulk(text, out)?;
    if keys.version().deletes_at_past_getex_deadline()
        && deadline.is_some_and(|deadline| keys.due_ms(deadline) <= keys.now_ms())
    {
        keys.delete(args[1]);
        return Ok(());
    }
    let had_deadline = !keys.version().ignores_writes_without_effect()
        || keys.deadline(args[1]).flatten().is_some();
    if persists && had_deadline || deadline.is_some() {
        keys.set_deadline(args[1], deadline);
        keys.notify(GENERIC, if persists { "persist" } else { "expire" }, args[1]);
    }
    Ok(())
}

/// `MSET` and `MSETNX`.
fn mset(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (pairs, remainder) = args[1..].as_chunks();
    if !remainder.is_empty() {
        return Err(WRONG_COUNT);
    }
    let only_new = is_keyword(args[0], "MSETNX");
    if only_new && pairs.iter().any(|&[key, _]| keys.get(key).is_some()) {
        out.integer(0);
        return Ok(());
    }
    for &[key, value] in pairs {
        keys.put_text(key, value, None);
        notify_set(keys, key, false);
    }
    if only_new {
        out.integer(1);
    } else {
        out.ok();
    }
    Ok(())
}

fn append(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let len = keys.change_range(args[1], 0..0, |text| {
        if text.len() + args[2].len() > VALUE_BYTES_MAX {
            return Err(TOO_LONG);
        }
        text.extend_from_slice(args[2]);
        Ok(text.len())
    })?;
    keys.notify(STRING, "append", args[1]);
    out.integer(len as i64);
    Ok(())
}

fn setrange(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let offset = non_negative(number(args[2])?).ok_or("ERR offset is out of range")?;
    if args[3].is_empty() {
        return strlen(keys, &args[..2], out);
    }
    let end = offset.saturating_add(args[3].len());
    if end <= VALUE_BYTES_MAX {
        // The argument's bytes are already charged, so charge only for the padding.
        keys.charge_growth(args[1], offset)?;
    }
    let len = keys.change_range(args[1], offset..end, |text| {
        if end > VALUE_BYTES_MAX {
            return Err(TOO_LONG);
        }
        text.resize(text.len().max(end), 0);
        text[offset..end].copy_from_slice(args[3]);
        Ok(text.len())
    })?;
    keys.notify(STRING, "setrange", args[1]);
    out.integer(len as i64);
    Ok(())
}

/// `INCR`, `DECR`, `INCRBY` and `DECRBY`.
fn incr(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let amount = args.get(2).map_or(Ok(1), |amount| number(amount))?;
    let is_negative = args[0].get(..4).is_some_and(|name| is_keyword(name, "DECR"));
    if is_negative && amount == i64::MIN && keys.version().rejects_smallest_decrement() {
        return Err("ERR decrement would overflow");
    }
    let old = keys.text(args[1])?.map_or(Ok(0), number)?;
    let sum = if is_negative { old.checked_sub(amount) } else { old.checked_add(amount) };
    let sum = sum.ok_or(OVERFLOW)?;
    keys.change_text(args[1], |text| {
        *text = sum.to_string().into_bytes();
        Ok(())
    })?;
    keys.notify(STRING, "incrby", args[1]);
    out.integer(sum);
    Ok(())
}

fn incrbyfloat(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let old = keys.text(args[1])?;
    charge_floats(old, args[2], &keys.meter)?;
    let sum = if keys.version().has_precise_float_increments() {
        let old = old.map_or(Ok(Some(Float::default())), float)?;
        let sum = float(args[2])?.zip(old).and_then(|(amount, old)| old.plus(amount));
        sum.ok_or(NOT_FINITE)?.to_string()
    } else {
        early_float_sum(old, args[2])?
    };
    out.bulk(sum.as_bytes());
    keys.change_text(args[1], |text| {
        *text = sum.into_bytes();
        Ok(())
    })?;
    keys.notify(STRING, "incrbyfloat", args[1]);
    Ok(())
}

/// Charges for a floating-point addition.
pub(super) fn charge_floats(old: Option<&[u8]>, amount: &[u8], meter: &Meter) -> Done {
    meter.charge(old.map_or(0, Float::steps) + Float::steps(amount))
}

/// Parses a floating-point number. The inner `None` means infinity.
pub(super) fn float(text: &[u8]) -> Result<Option<Float>, Error> {
    let digits = text.strip_prefix(b"-").or(text.strip_prefix(b"+")).unwrap_or(text);
    let is_infinite = is_keyword(digits, "INF") || is_keyword(digits, "INFINITY");
    if is_infinite { Ok(None) } else { Float::parse(text).map(Some).ok_or(NOT_A_FLOAT) }
}

/// The sum as cluster versions before 3 compute it, for replaying their entries.
fn early_float_sum(old: Option<&[u8]>, amount: &[u8]) -> Result<String, Error> {
    let float = |bytes: &[u8]| {
        let text = std::str::from_utf8(bytes).map_err(|_| NOT_A_FLOAT)?;
        let float = text.parse().ok().filter(|float: &f64| !float.is_nan());
        float.ok_or(NOT_A_FLOAT)
    };
    let sum = float(amount)? + old.map_or(Ok(0.0), float)?;
    if sum.is_finite() { Ok(sum.to_string()) } else { Err(NOT_FINITE) }
}
