//! The set type and its commands.

use std::borrow::Cow;

use redis_types::map::Map;
use redis_types::packed::Packed;

use super::keyspace::Keyspace;
use super::meter::{CHANGE, SEARCH, VISIT};
use super::notifications::classes::SET;
use super::scan::{self, Scan};
use super::table::{ALL, CommandSpec, NONE, ONE, TWO, read, write};
use super::values::Kind;
use super::{Args, Done, Error, SYNTAX, V3, is_keyword, non_negative, number, random};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("SADD", -3, ONE, sadd).may_grow().since(V3),
    read("SCARD", 2, ONE, scard).since(V3),
    read("SDIFF", -2, ALL, combined).since(V3),
    write("SDIFFSTORE", -3, ALL, store).may_grow().since(V3).copies(),
    read("SINTER", -2, ALL, combined).since(V3),
    read("SINTERCARD", -3, NONE, sintercard).since(V3),
    write("SINTERSTORE", -3, ALL, store).may_grow().since(V3).copies(),
    read("SISMEMBER", 3, ONE, sismember).since(V3),
    read("SMEMBERS", 2, ONE, smembers).since(V3),
    read("SMISMEMBER", -3, ONE, smismember).since(V3),
    write("SMOVE", 4, TWO, smove).since(V3),
    write("SPOP", -2, ONE, spop).since(V3),
    read("SRANDMEMBER", -2, ONE, srandmember).since(V3),
    write("SREM", -3, ONE, srem).since(V3),
    read("SSCAN", -3, ONE, sscan).since(V3),
    read("SUNION", -2, ALL, combined).since(V3),
    write("SUNIONSTORE", -3, ALL, store).may_grow().since(V3).copies(),
];

/// Redis' `set-max-intset-entries`. A set stays in numeric order until it exceeds this size or gets
/// a member that is not an integer.
const INTEGERS_MAX: usize = 512;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Set {
    /// Integers in an order-preserving 8-byte encoding.
    Integers(Packed),
    Members(Map),
}

impl Default for Set {
    fn default() -> Self {
        Self::Integers(Packed::default())
    }
}

impl Kind for Set {
    const REPRESENTATIONS: &'static [&'static str] = &["set", "set-large"];
    const REQUEST: &'static str = "SADD";

    fn new(form: usize) -> Self {
        if form == 0 { Self::default() } else { Self::Members(Map::sorted()) }
    }

    fn form(&self) -> usize {
        matches!(self, Self::Members(_)).into()
    }

    fn encoding(&self) -> &'static str {
        if let Self::Members(_) = self { "hashtable" } else { "intset" }
    }

    fn len(&self) -> usize {
        match self {
            Self::Integers(integers) => integers.len(),
            Self::Members(members) => members.len(),
        }
    }

    fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
        Some(self.iter().collect())
    }

    fn weight_bytes(&self) -> usize {
        match self {
            Self::Integers(integers) => integers.weight_bytes(),
            Self::Members(members) => members.weight_bytes(),
        }
    }

    fn part<'a>(
        &'a self,
        first: usize,
        bytes_max: usize,
        arguments: &mut Vec<Cow<'a, [u8]>>,
    ) -> usize {
        match self {
            Self::Integers(integers) => {
                arguments.extend(integers.part(first, bytes_max).map(decode));
            }
            Self::Members(members) => {
                let part = members.part(first, bytes_max);
                arguments.extend(part.map(|(member, _)| Cow::Borrowed(member)));
            }
        }
        first + arguments.len()
    }

    fn load(&mut self, arguments: &[&[u8]]) {
        for member in arguments {
            self.insert(member);
        }
    }
}

impl Set {
    pub(super) const fn bytes(&self) -> usize {
        match self {
            Self::Integers(integers) => integers.bytes(),
            Self::Members(members) => members.bytes(),
        }
    }

    /// Adds a member, and returns whether it is new.
    pub(super) fn insert(&mut self, member: &[u8]) -> bool {
        if let Self::Integers(integers) = self {
            if let Ok(number) = number(member) {
                let code = encode(number);
                let (index, found) = integers.search(&code);
                let is_new = found != Some(&code);
                if is_new {
                    integers.insert(index, &code);
                }
                if integers.len() <= INTEGERS_MAX {
                    return is_new;
                }
                self.convert_to_map();
                return is_new;
            }
            self.convert_to_map();
        }
        match self {
            Self::Members(members) => members.insert(member, b""),
            Self::Integers(_) => false,
        }
    }

    /// Converts an integer set to the general encoding.
    fn convert_to_map(&mut self) {
        let mut members = Map::sorted();
        for member in self.iter() {
            members.insert(&member, b"");
        }
        *self = Self::Members(members);
    }

    pub(super) fn remove(&mut self, member: &[u8]) -> bool {
        match self {
            Self::Integers(integers) => {
                let Ok(code) = number(member).map(encode) else { return false };
                let (index, found) = integers.search(&code);
                let is_found = found == Some(&code);
                if is_found {
                    integers.remove(index);
                }
                is_found
            }
            Self::Members(members) => members.remove(member),
        }
    }

    pub(super) fn contains(&self, member: &[u8]) -> bool {
        match self {
            Self::Integers(integers) => number(member)
                .is_ok_and(|number| integers.search(&encode(number)).1 == Some(&encode(number))),
            Self::Members(members) => members.get(member).is_some(),
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Cow<'_, [u8]>> {
        let (integers, members) = match self {
            Self::Integers(integers) => (Some(integers), None),
            Self::Members(members) => (None, Some(members)),
        };
        let integers = integers.into_iter().flat_map(|integers| integers.iter().map(decode));
        let members = members.into_iter().flat_map(Map::iter);
        integers.chain(members.map(|(member, _)| Cow::Borrowed(member)))
    }

    fn at(&self, index: usize) -> Cow<'_, [u8]> {
        match self {
            Self::Integers(integers) => decode(integers.get(index).unwrap_or_default()),
            Self::Members(members) => Cow::Borrowed(members.at(index).unwrap_or_default().0),
        }
    }

    fn remove_at(&mut self, index: usize) {
        match self {
            Self::Integers(integers) => integers.remove(index),
            Self::Members(members) => members.remove_at(index),
        }
    }
}

const fn encode(number: i64) -> [u8; 8] {
    (number as u64 ^ 1 << 63).to_be_bytes()
}

fn decode(code: &[u8]) -> Cow<'_, [u8]> {
    let code = code.try_into().map_or(0, u64::from_be_bytes);
    Cow::Owned(((code ^ 1 << 63) as i64).to_string().into_bytes())
}

fn scard(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.value::<Set>(args[1])?.map_or(0, Kind::len) as i64);
    Ok(())
}

fn sismember(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<Set>(args[1])?;
    out.integer(set.is_some_and(|set| set.contains(args[2])).into());
    Ok(())
}

fn smismember(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<Set>(args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        out.integer(set.is_some_and(|set| set.contains(member)).into());
    }
    Ok(())
}

fn smembers(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<Set>(args[1])?;
    out.set(set.map_or(0, Kind::len));
    set.into_iter().flat_map(Set::iter).try_for_each(|member| keys.meter.bulk(&member, out))
}

/// `SRANDMEMBER key [count]`.
fn srandmember(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let count = match args[2..] {
        [] => None,
        [count] => Some(random::count(count)?),
        _ => return Err(SYNTAX),
    };
    let set = keys.value::<Set>(args[1])?;
    match (count, set) {
        (None, None) => out.null(),
        (None, Some(set)) => keys.meter.bulk(&set.at(keys.draw(set.len())), out)?,
        (Some(_), None) => out.array(0),
        (Some(count), Some(set)) => {
            let chosen = random::elements(keys, count, set.len(), |index| {
                let member = set.at(index);
                let len = member.len();
                (member, len)
            })?;
            out.array(chosen.len());
            chosen.iter().try_for_each(|member| keys.meter.bulk(member, out))?;
        }
    }
    Ok(())
}

fn sscan(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let cursor = scan::cursor(args[2])?;
    let Some(set) = keys.value::<Set>(args[1])? else {
        scan::reply(0, 0, out);
        return Ok(());
    };
    let scan = Scan::new(&args[3..], false)?;
    let (found, next) = match set {
        Set::Integers(_) => (set.iter().collect(), 0),
        Set::Members(members) => {
            let (found, next) = members.scan(cursor, scan.count);
            (found.into_iter().map(|(member, _)| Cow::Borrowed(member)).collect::<Vec<_>>(), next)
        }
    };
    let found = scan.filter(found, |member| member, &keys.meter)?;
    scan::reply(next, found.len(), out);
    found.iter().try_for_each(|member| keys.meter.bulk(member, out))
}

fn sadd(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let new = keys.change_if(args[1], |set: &mut Set| {
        let new = args[2..].iter().filter(|member| set.insert(member)).count();
        (new, new > 0)
    })?;
    if new > 0 {
        keys.notify(SET, "sadd", args[1]);
    }
    out.integer(new as i64);
    Ok(())
}

fn srem(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let removed = keys.change_if(args[1], |set: &mut Set| {
        let removed = args[2..].iter().filter(|member| set.remove(member)).count();
        (removed, removed > 0)
    })?;
    if removed > 0 {
        keys.notify_removal(SET, "srem", args[1]);
    }
    out.integer(removed as i64);
    Ok(())
}

fn smove(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (source, target, member) = (args[1], args[2], args[3]);
    let exists = match keys.value::<Set>(source)? {
        Some(set) => {
            keys.value::<Set>(target)?;
            set.contains(member)
        }
        None => false,
    };
    if exists && source != target {
        keys.change_value(source, |set: &mut Set| set.remove(member))?;
        keys.notify_removal(SET, "srem", source);
        let is_new = keys.change_if(target, |set: &mut Set| {
            let is_new = set.insert(member);
            (is_new, is_new)
        })?;
        if is_new {
            keys.notify(SET, "sadd", target);
        }
    }
    out.integer(exists.into());
    Ok(())
}

/// `SPOP key [count]`. The random choice is seeded by the log entry.
fn spop(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let count = match args[2..] {
        [] => None,
        [count] => Some(super::parse_non_negative(count)?),
        _ => return Err(SYNTAX),
    };
    let Some(set) = keys.value::<Set>(args[1])? else {
        if count.is_some() {
            out.set(0);
        } else {
            out.null();
        }
        return Ok(());
    };

    let indices = random::indices(keys, count.unwrap_or(1), set.len())?;
    keys.meter.each(indices.len(), SEARCH)?;
    if count.is_some() {
        out.set(indices.len());
    }
    indices.iter().try_for_each(|&index| keys.meter.bulk(&set.at(index), out))?;
    keys.change_if(args[1], |set: &mut Set| {
        if indices.len() == set.len() {
            *set = Set::default();
        } else {
            // Remove from the back, so that the remaining indices stay valid.
            indices.iter().rev().for_each(|&index| set.remove_at(index));
        }
        ((), !indices.is_empty())
    })?;
    if !indices.is_empty() {
        keys.notify_removal(SET, "spop", args[1]);
    }
    Ok(())
}

/// `SINTER`, `SUNION` and `SDIFF`.
fn combined(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = combine(keys, args[0], &args[1..])?;
    out.set(set.len());
    set.iter().try_for_each(|member| keys.meter.bulk(&member, out))
}

/// `SINTERSTORE`, `SUNIONSTORE` and `SDIFFSTORE`.
fn store(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = combine(keys, args[0], &args[2..])?;
    out.integer(set.len() as i64);
    keys.store(args[1], set, SET, args[0]);
    Ok(())
}

/// Computes the intersection, union or difference, depending on the command name.
fn combine(keys: &Keyspace, name: &[u8], sources: Args<'_>) -> Result<Set, Error> {
    if name.starts_with(b"SI") {
        let mut common = Set::default();
        intersect(keys, sources, usize::MAX, |member| add(keys, &mut common, member))?;
        return Ok(common);
    }

    let sets = sources.iter().map(|key| keys.value::<Set>(key));
    let sets: Vec<Option<&Set>> = sets.collect::<Result<_, Error>>()?;
    let (first, others) =
        sets.split_first().map_or((None, &[][..]), |(first, rest)| (*first, rest));
    let others: Vec<&Set> = others.iter().flatten().copied().collect();
    if name.starts_with(b"SU") {
        // Share a large first set (copy-on-write). Rebuild a small one, because the result may fit
        // the integer encoding.
        let shared = first.filter(|set| set.len() > INTEGERS_MAX);
        let small = first.filter(|_| shared.is_none());
        keys.meter.grow(shared.map_or(0, Set::bytes))?;
        let mut union = shared.cloned().unwrap_or_default();
        for member in small.into_iter().chain(others).flat_map(Set::iter) {
            add(keys, &mut union, &member)?;
        }
        return Ok(union);
    }

    let mut rest = Set::default();
    for member in first.into_iter().flat_map(Set::iter) {
        if all_agree(keys, &others, &member, false)? {
            add(keys, &mut rest, &member)?;
        }
    }
    Ok(rest)
}

/// Adds a member to a result.
fn add(keys: &Keyspace, set: &mut Set, member: &[u8]) -> Done {
    keys.meter.insert(CHANGE, member)?;
    set.insert(member);
    Ok(())
}

/// Whether `member` is in all of `sets` (if `is_member`), or in none of them (otherwise).
fn all_agree(
    keys: &Keyspace,
    sets: &[&Set],
    member: &[u8],
    is_member: bool,
) -> Result<bool, Error> {
    keys.meter.charge(VISIT)?;
    for set in sets {
        keys.meter.element(SEARCH, member)?;
        if set.contains(member) != is_member {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Passes up to `len_max` members of the intersection to `found`, and returns their count.
fn intersect(
    keys: &Keyspace,
    sources: Args<'_>,
    len_max: usize,
    mut found: impl FnMut(&[u8]) -> Done,
) -> Result<usize, Error> {
    let sets = sources.iter().map(|key| keys.value::<Set>(key));
    let sets: Vec<Option<&Set>> = sets.collect::<Result<_, Error>>()?;
    let mut sets: Vec<&Set> = sets.into_iter().collect::<Option<_>>().unwrap_or_default();
    sets.sort_by_key(|set| set.len());
    let Some((smallest, others)) = sets.split_first() else { return Ok(0) };
    let mut len = 0;
    for member in smallest.iter() {
        if len == len_max {
            break;
        }
        if all_agree(keys, others, &member, true)? {
            found(&member)?;
            len += 1;
        }
    }
    Ok(len)
}

/// `SINTERCARD numkeys key ... [LIMIT limit]`.
fn sintercard(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (sources, options) = super::numbered_keys(&args[1..]).map_err(|error| match error {
        SYNTAX => "ERR Number of keys can't be greater than number of args",
        error => error,
    })?;
    let mut limit = 0;
    for option in options.chunks(2) {
        match option {
            [word, len_max] if is_keyword(word, "LIMIT") => {
                let len_max = number(len_max).ok().and_then(non_negative);
                limit = len_max.ok_or("ERR LIMIT can't be negative")?;
            }
            _ => return Err(SYNTAX),
        }
    }
    let len_max = if limit == 0 { usize::MAX } else { limit };
    out.integer(intersect(keys, sources, len_max, |_| Ok(()))? as i64);
    Ok(())
}
