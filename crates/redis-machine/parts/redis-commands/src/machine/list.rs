//! The list type and its commands.

use std::borrow::Cow;

use redis_types::packed::Packed;

use super::keyspace::Keyspace;
use super::meter::{CHANGE, Meter, REPLY, VISIT};
use super::notifications::classes::LIST;
use super::strings::range;
use super::table::{CommandSpec, NONE, ONE, TWO, read, write};
use super::values::Kind;
use super::{
    Args, Done, Error, SYNTAX, V3, WRONG_COUNT, is_keyword, number, parse_non_negative, saturated,
};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    read("LINDEX", 3, ONE, lindex),
    write("LINSERT", 5, ONE, linsert).may_grow().since(V3),
    read("LLEN", 2, ONE, llen),
    write("LMOVE", 5, TWO, lmove).may_grow().amplifies(),
    write("LMPOP", -4, NONE, lmpop).since(V3),
    write("LPOP", -2, ONE, pop),
    read("LPOS", -3, ONE, lpos).since(V3),
    write("LPUSH", -3, ONE, push).may_grow(),
    write("LPUSHX", -3, ONE, push).may_grow(),
    read("LRANGE", 4, ONE, lrange),
    write("LREM", 4, ONE, lrem),
    write("LSET", 4, ONE, lset).may_grow(),
    write("LTRIM", 4, ONE, ltrim),
    write("RPOP", -2, ONE, pop),
    write("RPOPLPUSH", 3, TWO, lmove).may_grow().amplifies(),
    write("RPUSH", -3, ONE, push).may_grow(),
    write("RPUSHX", -3, ONE, push).may_grow(),
];

const OUT_OF_RANGE: Error = "ERR index out of range";

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct List(Packed);

impl Kind for List {
    const REPRESENTATIONS: &'static [&'static str] = &["list"];
    const REQUEST: &'static str = "RPUSH";

    fn encoding(&self) -> &'static str {
        "quicklist"
    }

    fn len(&self) -> usize {
        self.0.len()
    }

    fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
        Some(self.0.iter().map(Cow::Borrowed).collect())
    }

    fn weight_bytes(&self) -> usize {
        self.0.weight_bytes()
    }

    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize {
        let elements = self.0.part(first, bytes_max);
        arguments.extend(elements.map(Cow::Borrowed));
        first + arguments.len()
    }

    fn load(&mut self, arguments: &[&[u8]]) {
        arguments.iter().for_each(|element| self.0.push(element));
    }
}

impl List {
    pub(super) const fn bytes(&self) -> usize {
        self.0.bytes()
    }

    fn push(&mut self, is_left: bool, element: &[u8]) {
        self.0.insert(if is_left { 0 } else { self.0.len() }, element);
    }

    /// Iterates over `count` elements, starting at the left or right end.
    fn ends(&self, is_left: bool, count: usize) -> impl Iterator<Item = &[u8]> {
        let (first, last) = match is_left {
            true => (Some(self.0.iter()), None),
            false => (None, Some(self.0.iter_back(self.0.len()))),
        };
        first.into_iter().flatten().chain(last.into_iter().flatten()).take(count)
    }

    fn remove_ends(&mut self, is_left: bool, count: usize) {
        let len = self.0.len();
        if is_left {
            self.0.remove_range(0, count);
        } else {
            self.0.remove_range(len.saturating_sub(count), len);
        }
    }

    /// Finds up to `count` indices of `element`, searching at most `len_max` elements from one end.
    fn positions(
        &self,
        element: &[u8],
        is_left: bool,
        (count, len_max): (usize, usize),
        meter: &Meter,
    ) -> Result<Vec<usize>, Error> {
        let mut positions = Vec::new();
        for (at, found) in self.ends(is_left, len_max).enumerate() {
            meter.charge(VISIT)?;
            if found.len() != element.len() {
                continue;
            }
            meter.scan(element.len())?;
            if found == element {
                positions.push(if is_left { at } else { self.0.len() - 1 - at });
                if positions.len() == count {
                    break;
                }
            }
        }
        Ok(positions)
    }
}

const fn push_event(is_left: bool) -> &'static str {
    if is_left { "lpush" } else { "rpush" }
}

const fn pop_event(is_left: bool) -> &'static str {
    if is_left { "lpop" } else { "rpop" }
}

fn llen(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.value::<List>(args[1])?.map_or(0, Kind::len) as i64);
    Ok(())
}

fn lrange(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (start, end) = (number(args[2])?, number(args[3])?);
    let Some(list) = keys.value::<List>(args[1])? else {
        out.array(0);
        return Ok(());
    };
    let range = range(start, end, list.len());
    out.array(range.len());
    let mut elements = list.0.iter_from(range.start).take(range.len());
    elements.try_for_each(|element| keys.meter.bulk(element, out))
}

fn lindex(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let element = match keys.value::<List>(args[1])? {
        Some(list) => resolve_index(number(args[2])?, list.len()).and_then(|at| list.0.get(at)),
        None => None,
    };
    keys.meter.optional(element, out)
}

/// `LPOS key element [RANK rank] [COUNT count] [MAXLEN len]`.
fn lpos(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (mut rank, mut count, mut len_max) = (1, None, 0);
    for option in args[3..].chunks(2) {
        let &[name, value] = option else {
            return Err(SYNTAX);
        };
        match () {
            () if is_keyword(name, "RANK") => rank = number(value)?,
            () if is_keyword(name, "COUNT") => {
                count = Some(parse_non_negative(value).map_err(|_| "ERR COUNT can't be negative")?);
            }
            () if is_keyword(name, "MAXLEN") => {
                len_max = parse_non_negative(value).map_err(|_| "ERR MAXLEN can't be negative")?;
            }
            () => return Err(SYNTAX),
        }
        if rank == 0 {
            return Err(RANK_ZERO);
        }
    }

    let limit = if len_max == 0 { usize::MAX } else { len_max };
    let wanted = count.map_or(1, |count| if count == 0 { usize::MAX } else { count });
    let skipped = saturated(rank.unsigned_abs() - 1);
    let positions = match keys.value::<List>(args[1])? {
        Some(list) => {
            list.positions(args[2], rank > 0, (skipped.saturating_add(wanted), limit), &keys.meter)?
        }
        None => Vec::new(),
    };
    let found = positions.get(skipped..).unwrap_or_default();
    keys.meter.each(found.len(), REPLY)?;
    match (count, found.first()) {
        (Some(_), _) => {
            out.array(found.len());
            found.iter().for_each(|&index| out.integer(index as i64));
        }
        (None, Some(&index)) => out.integer(index as i64),
        (None, None) => out.null(),
    }
    Ok(())
}

const RANK_ZERO: Error = "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to \
                          start from the end of the list";

/// `LPUSH`, `RPUSH`, `LPUSHX` and `RPUSHX`.
fn push(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if args[0].len() == 6 && keys.value::<List>(args[1])?.is_none() {
        out.integer(0);
        return Ok(());
    }
    let is_left = is_left(args[0]);
    let len = keys.change_value(args[1], |list: &mut List| {
        args[2..].iter().for_each(|element| list.push(is_left, element));
        list.len()
    })?;
    keys.notify(LIST, push_event(is_left), args[1]);
    out.integer(len as i64);
    Ok(())
}

/// `LINSERT key BEFORE|AFTER pivot element`.
fn linsert(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let is_after = is_keyword(args[2], "AFTER");
    if !is_after && !is_keyword(args[2], "BEFORE") {
        return Err(SYNTAX);
    }
    let Some(list) = keys.value::<List>(args[1])? else {
        out.integer(0);
        return Ok(());
    };
    let pivot = list.positions(args[3], true, (1, usize::MAX), &keys.meter)?;
    let Some(&index) = pivot.first() else {
        out.integer(-1);
        return Ok(());
    };
    let len = keys.change_value(args[1], |list: &mut List| {
        list.0.insert(index + usize::from(is_after), args[4]);
        list.len()
    })?;
    keys.notify(LIST, "linsert", args[1]);
    out.integer(len as i64);
    Ok(())
}

/// `LPOP` and `RPOP`, with or without a count.
fn pop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if args.len() > 3 && keys.version().rejects_extra_arguments() {
        return Err(WRONG_COUNT);
    }
    let count = args.get(2).map(|count| parse_non_negative(count)).transpose()?;
    let Some(list) = keys.value::<List>(args[1])? else {
        if count.is_some() {
            out.null_array();
        } else {
            out.null();
        }
        return Ok(());
    };
    if let Some(count) = count {
        out.array(count.min(list.len()));
    }
    take(keys, args[1], is_left(args[0]), count.unwrap_or(1), out)
}

/// Pops elements from an existing list and writes them to the reply.
pub(super) fn take(
    keys: &mut Keyspace,
    key: &[u8],
    is_left: bool,
    count: usize,
    out: &mut Replies<'_>,
) -> Done {
    let list = keys.value::<List>(key)?.into_iter();
    let mut elements = list.flat_map(|list| list.ends(is_left, count));
    elements.try_for_each(|element| keys.meter.bulk(element, out))?;
    drop(elements);
    keys.change_if(key, |list: &mut List| {
        list.remove_ends(is_left, count);
        ((), count > 0)
    })?;
    if count > 0 {
        keys.notify_removal(LIST, pop_event(is_left), key);
    }
    Ok(())
}

/// `LMPOP numkeys key ... LEFT|RIGHT [COUNT count]`.
pub(super) fn lmpop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (names, options) = super::numbered_keys(&args[1..])?;
    let (end, options) = options.split_first().ok_or(SYNTAX)?;
    let (is_left, count) = (side(end)?, super::parse_count(options)?);
    let Some(key) = keys.first_of::<List>(names)? else {
        out.null_array();
        return Ok(());
    };
    let len = count.min(keys.value::<List>(key)?.map_or(0, |list| list.len()));
    out.array(2);
    out.bulk(key);
    out.array(len);
    take(keys, key, is_left, len, out)
}

fn lset(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let len = keys.value::<List>(args[1])?.ok_or("ERR no such key")?.len();
    let at = resolve_index(number(args[2])?, len).ok_or(OUT_OF_RANGE)?;
    keys.change_value(args[1], |list: &mut List| list.0.replace(at, args[3]))?;
    keys.notify(LIST, "lset", args[1]);
    out.ok();
    Ok(())
}

fn ltrim(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (start, end) = (number(args[2])?, number(args[3])?);
    if let Some(list) = keys.value::<List>(args[1])? {
        let kept = range(start, end, list.len());
        keys.meter.discard(list.len() - kept.len())?;
        keys.change_value(args[1], |list: &mut List| {
            list.0.remove_range(kept.end, list.len());
            list.0.remove_range(0, kept.start);
        })?;
        keys.notify_removal(LIST, "ltrim", args[1]);
    }
    out.ok();
    Ok(())
}

fn lrem(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let count = number(args[2])?;
    let limit = if count == 0 { usize::MAX } else { saturated(count.unsigned_abs()) };
    let removed = match keys.value::<List>(args[1])? {
        Some(_) => keys.change_metered(args[1], |list: &mut List, meter| {
            let mut positions = list.positions(args[3], count >= 0, (limit, usize::MAX), meter)?;
            // Remove from the back, so that the remaining indices stay valid.
            positions.sort_unstable_by(|a, b| b.cmp(a));
            for run in positions.chunk_by(|later, earlier| later - 1 == *earlier) {
                meter.charge(CHANGE)?;
                list.0.remove_range(run[run.len() - 1], run[0] + 1);
            }
            Ok((positions.len(), !positions.is_empty()))
        })?,
        None => 0,
    };
    if removed > 0 {
        keys.notify_removal(LIST, "lrem", args[1]);
    }
    out.integer(removed as i64);
    Ok(())
}

/// `LMOVE` and `RPOPLPUSH`.
pub(super) fn lmove(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (from_left, to_left) = match args[3..] {
        [source, target] => (side(source)?, side(target)?),
        _ => (false, true),
    };
    let Some(list) = keys.value::<List>(args[1])? else {
        out.null();
        return Ok(());
    };
    keys.value::<List>(args[2])?;
    let element = list.ends(from_left, 1).next().unwrap_or_default();
    keys.meter.element(CHANGE, element)?;
    keys.meter.bulk(element, out)?;
    let element = element.to_vec();

    // Rotating a one-element list keeps the key and its deadline.
    let is_rotated = args[1] == args[2] && keys.version().keeps_rotated_list();
    keys.change_value(args[1], |list: &mut List| {
        list.remove_ends(from_left, 1);
        if is_rotated {
            list.push(to_left, &element);
        }
    })?;
    if !is_rotated {
        keys.change_value(args[2], |list: &mut List| list.push(to_left, &element))?;
    }
    keys.notify(LIST, push_event(to_left), args[2]);
    keys.notify_removal(LIST, pop_event(from_left), args[1]);
    Ok(())
}

fn side(word: &[u8]) -> Result<bool, Error> {
    match () {
        () if is_keyword(word, "LEFT") => Ok(true),
        () if is_keyword(word, "RIGHT") => Ok(false),
        () => Err(SYNTAX),
    }
}

fn is_left(name: &[u8]) -> bool {
    matches!(name.first(), Some(b'L' | b'l'))
}

fn resolve_index(at: i64, len: usize) -> Option<usize> {
    let at = if at < 0 { (len as i64).checked_add(at)? } else { at };
    usize::try_from(at).ok().filter(|&at| at < len)
}
