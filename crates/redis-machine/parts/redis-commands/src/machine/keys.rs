//! Generic commands, which work on keys of any type.

use super::buckets::Entry;
use super::key_table::BUCKETS;
use super::keyspace::Keyspace;
use super::meter::{SEARCH, VISIT};
use super::notifications::classes::GENERIC;
use super::scan::Scan;
use super::table::{ALL, CommandSpec, NONE, ONE, SECOND, TWO, read, write};
use super::{Args, Done, Error, SYNTAX, V3, WRONG_COUNT, is_keyword, number, scan, strings};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("COPY", -3, TWO, copy).may_grow().since(V3).copies(),
    read("DBSIZE", 1, NONE, dbsize),
    write("DEL", -2, ALL, del),
    read("EXISTS", -2, ALL, exists),
    write("EXPIRE", -3, ONE, expire),
    write("EXPIREAT", -3, ONE, expire),
    read("EXPIRETIME", 2, ONE, ttl),
    write("FLUSHALL", -1, NONE, flush),
    write("FLUSHDB", -1, NONE, flush),
    read("KEYS", 2, NONE, list_keys),
    read("MEMORY", -2, SECOND, memory).since(V3),
    read("OBJECT", -2, SECOND, object).since(V3),
    write("PERSIST", 2, ONE, persist),
    write("PEXPIRE", -3, ONE, expire),
    write("PEXPIREAT", -3, ONE, expire),
    read("PEXPIRETIME", 2, ONE, ttl),
    read("PTTL", 2, ONE, ttl),
    read("RANDOMKEY", 1, NONE, random_key).since(V3),
    write("RENAME", 3, TWO, rename),
    write("RENAMENX", 3, TWO, rename),
    read("SCAN", -2, NONE, scan),
    read("TOUCH", -2, ALL, exists).since(V3),
    read("TTL", 2, ONE, ttl),
    read("TYPE", 2, ONE, type_of),
    write("UNLINK", -2, ALL, del),
    read("WATCH", -2, ALL, watch),
];

const NO_FREQUENCY: Error = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when \
                             switching between policies at runtime LRU and LFU data will take some time to adjust.";

/// The number of empty buckets skipped per step.
const STEP_BUCKETS: usize = 32;
/// The cost in steps of reading a key during a table scan, which is a CPU cache miss.
const KEY_STEPS: u64 = 4;
/// Above this many keys, probing random buckets finds a key faster than a table scan.
const SPARSE_KEYS_MAX: usize = 64;
const DRAWS_MAX: usize = 4_096;

impl Keyspace {
    /// Removes a key, publishes `del`, and returns whether the key existed.
    pub(super) fn delete(&mut self, key: &[u8]) -> bool {
        let was_present = self.remove(key).is_some();
        if was_present {
            self.notify(GENERIC, "del", key);
        }
        was_present
    }

    /// Charges for serialising a value.
    pub(super) fn charge_dump(&self, entry: &Entry) -> Done {
        let (len, bytes) = entry.size();
        self.meter.each(len, SEARCH)?;
        self.meter.grow(bytes)
    }

    /// Scans whole buckets from `cursor` until at least `count` keys are found or the table ends.
    /// Returns the keys and the next cursor.
    ///
    /// Expired keys are charged too. This is deterministic, because only log entries remove them
    /// and snapshots preserve them.
    fn walk(&self, cursor: usize, count: usize) -> Result<(Vec<&Entry>, usize), Error> {
        let (mut found, mut next) = (Vec::new(), BUCKETS);
        for (at, bucket) in self.table().occupied(cursor) {
            self.meter.each(bucket.len(), KEY_STEPS)?;
            found.extend(bucket.iter().filter(|entry| self.is_live(entry)));
            if found.len() >= count {
                next = at + 1;
                break;
            }
        }
        self.meter.each(next.saturating_sub(cursor) / STEP_BUCKETS, VISIT)?;
        Ok((found, next % BUCKETS))
    }

    /// A random key of a random bucket.
    fn draw_key(&self) -> Result<Option<&Entry>, Error> {
        for _ in 0..if self.len() > SPARSE_KEYS_MAX { DRAWS_MAX } else { 0 } {
            let bucket = &self.table()[self.draw(BUCKETS)];
            self.meter.each(1 + bucket.len(), VISIT)?;
            let found = bucket.iter().nth(self.draw(bucket.len()));
            if found.is_some_and(|entry| self.is_live(entry)) {
                return Ok(found);
            }
        }
        let (all, _) = self.walk(0, usize::MAX)?;
        Ok(all.get(self.draw(all.len())).copied())
    }
}

/// `EXISTS` and `TOUCH`.
fn exists(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let present = args[1..].iter().filter(|key| keys.get(key).is_some());
    out.integer(present.count() as i64);
    Ok(())
}

fn type_of(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.status(keys.get(args[1]).map_or("none", |entry| entry.type_name()));
    Ok(())
}

fn random_key(keys: &Keyspace, _: Args<'_>, out: &mut Replies<'_>) -> Done {
    let found = if keys.version().meters_random_key() { keys.draw_key()? } else { keys.any() };
    keys.meter.optional(found.map(Entry::key), out)
}

/// `MEMORY USAGE key [SAMPLES count]`. Reports this server's own estimate, and ignores `SAMPLES`.
fn memory(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if !is_keyword(args[1], "USAGE") {
        return Err("ERR unknown subcommand of MEMORY: there is MEMORY USAGE key");
    }
    let key = match args[2..] {
        [key] => key,
        [key, word, count] if is_keyword(word, "SAMPLES") && number(count)? >= 0 => key,
        [] => return Err(WRONG_COUNT),
        _ => return Err(SYNTAX),
    };
    match keys.get(key) {
        Some(entry) => out.integer(entry.own_bytes() as i64),
        None => out.null(),
    }
    Ok(())
}

fn object(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let [subcommand, key] = args[1..] else {
        return Err(SYNTAX);
    };
    let Some(entry) = keys.get(key) else {
        out.null();
        return Ok(());
    };
    match () {
        () if is_keyword(subcommand, "ENCODING") => out.bulk(entry.encoding().as_bytes()),
        () if is_keyword(subcommand, "REFCOUNT") => {
            // Redis shares small integers, and reports a fixed reference count for them.
            let number = entry.as_text().and_then(|text| number(text).ok());
            let is_shared = number.is_some_and(|number| (0..10_000).contains(&number));
            let is_reported = is_shared && keys.version().reports_shared_integers();
            out.integer(if is_reported { i32::MAX.into() } else { 1 });
        }
        // The revision increases with every change, so it can serve as a fencing token.
        () if is_keyword(subcommand, "REVISION") => out.integer(entry.revision() as i64),
        () if is_keyword(subcommand, "IDLETIME") => return Err("ERR idle time is not tracked"),
        () if is_keyword(subcommand, "FREQ") => return Err(NO_FREQUENCY),
        () => return Err(SYNTAX),
    }
    Ok(())
}

/// `TTL`, `PTTL`, `EXPIRETIME` and `PEXPIRETIME`.
fn ttl(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let in_ms = matches!(args[0].first(), Some(b'P' | b'p'));
    let is_relative = args[0].len() <= 4;
    // The largest deadlines would overflow an `i64`.
    let origin = i128::from(strings::origin(is_relative, keys));
    let left = |deadline: u64| keys.exact_due_ms(deadline) - origin;
    out.integer(match keys.deadline(args[1]) {
        None => -2,
        Some(None) => -1,
        Some(Some(deadline)) if in_ms => left(deadline) as i64,
        Some(Some(deadline)) => ((left(deadline) + 500) / 1_000) as i64,
    });
    Ok(())
}

fn dbsize(keys: &Keyspace, _: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.integer(keys.len() as i64);
    Ok(())
}

fn list_keys(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (found, _) = keys.walk(0, usize::MAX)?;
    let found = Scan::all(args[1]).filter(found, |entry| entry.key(), &keys.meter)?;
    out.array(found.len());
    found.iter().try_for_each(|entry| keys.meter.bulk(entry.key(), out))
}

fn scan(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let cursor = scan::cursor(args[1])?;
    let scan = Scan::new(&args[2..], true)?;
    let (mut found, next) = keys.walk(usize::try_from(cursor).unwrap_or(usize::MAX), scan.count)?;
    found.retain(|entry| scan.kind.is_none_or(|kind| is_keyword(kind, entry.type_name())));
    let found = scan.filter(found, |entry| entry.key(), &keys.meter)?;
    scan::reply(next as u64, found.len(), out);
    found.iter().try_for_each(|entry| keys.meter.bulk(entry.key(), out))
}

/// `WATCH`: replies with the revision of each key, which the connection records.
fn watch(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    out.array(args.len() - 1);
    for key in &args[1..] {
        out.integer(keys.revision(key));
    }
    Ok(())
}

fn del(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let removed = args[1..].iter().filter(|key| keys.delete(key));
    out.integer(removed.count() as i64);
    Ok(())
}

/// `EXPIRE`, `PEXPIRE`, `EXPIREAT` and `PEXPIREAT`.
fn expire(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let options = &args[3..];
    let is_known =
        |option: &[u8]| ["NX", "XX", "GT", "LT"].iter().any(|word| is_keyword(option, word));
    if let Some(option) = options.iter().find(|option| !is_known(option)) {
        let option = String::from_utf8_lossy(option);
        out.error(&format!("ERR Unsupported option {option}"));
        return Ok(());
    }

    let has = |word| options.iter().any(|option| is_keyword(option, word));
    let (is_new, is_old, is_later, is_earlier) = (has("NX"), has("XX"), has("GT"), has("LT"));
    if keys.version().rejects_conflicting_expire_options() {
        if is_new && (is_old || is_later || is_earlier) {
            return Err("ERR NX and XX, GT or LT options at the same time are not compatible");
        }
        if is_later && is_earlier {
            return Err("ERR GT and LT options at the same time are not compatible");
        }
    }

    let scale = if matches!(args[0].first(), Some(b'P' | b'p')) { 1 } else { 1_000 };
    let is_relative = !args[0].ends_with(b"AT") && !args[0].ends_with(b"at");
    let deadline = strings::deadline(number(args[2])?, scale, is_relative, keys)?;
    let old = keys.deadline(args[1]);
    // A key without a deadline counts as having an infinite TTL.
    let current = old.flatten().map_or(u64::MAX, |old| keys.due_ms(old));
    let due_ms = keys.due_ms(deadline);
    let should_apply = old.is_some()
        && (!is_new || current == u64::MAX)
        && (!is_old || current < u64::MAX)
        && (!is_later || due_ms > current)
        && (!is_earlier || due_ms < current);

    if should_apply && due_ms <= keys.now_ms() {
        keys.delete(args[1]);
    } else if should_apply {
        keys.set_deadline(args[1], Some(deadline));
        keys.notify(GENERIC, "expire", args[1]);
    }
    out.integer(should_apply.into());
    Ok(())
}

fn persist(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let has_deadline = keys.deadline(args[1]).flatten().is_some();
    if has_deadline {
        keys.set_deadline(args[1], None);
        keys.notify(GENERIC, "persist", args[1]);
    }
    out.integer(has_deadline.into());
    Ok(())
}

/// `COPY source target [DB 0] [REPLACE]`.
fn copy(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (source, target) = (args[1], args[2]);
    let (mut replaces, mut options) = (false, args[3..].iter());
    while let Some(option) = options.next() {
        match () {
            () if is_keyword(option, "REPLACE") => replaces = true,
            () if is_keyword(option, "DB") => {
                if number(options.next().ok_or(SYNTAX)?)? != 0 {
                    return Err("ERR DB index is out of range");
                }
            }
            () => return Err(SYNTAX),
        }
    }

    if source == target {
        return Err("ERR source and destination objects are the same");
    }
    let should_apply = keys.get(source).is_some() && (replaces || keys.get(target).is_none());
    if should_apply {
        // A copy shares the elements, but each key counts in the memory limit and in snapshots.
        keys.meter.grow(keys.get(source).map_or(0, |entry| entry.size().1))?;
        keys.notify_replaced(target);
        keys.copy(source, target);
        keys.notify(GENERIC, "copy_to", target);
    }
    out.integer(should_apply.into());
    Ok(())
}

/// `RENAME` and `RENAMENX`.
fn rename(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (source, target) = (args[1], args[2]);
    keys.get(source).ok_or("ERR no such key")?;
    let only_new = is_keyword(args[0], "RENAMENX");
    let should_apply = !only_new || keys.get(target).is_none();
    if should_apply && (source != target || !keys.version().ignores_writes_without_effect()) {
        // A string is stored with its key.
        keys.meter.copy(keys.text(source).ok().flatten().map_or(0, <[u8]>::len))?;
        keys.notify_replaced(target);
        keys.rename(source, target);
        keys.notify(GENERIC, "rename_from", source);
        keys.notify(GENERIC, "rename_to", target);
    }
    if only_new {
        out.integer(should_apply.into());
    } else {
        out.ok();
    }
    Ok(())
}

/// `FLUSHALL` and `FLUSHDB`.
fn flush(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    if args.len() > 2 && keys.version().rejects_extra_arguments() {
        return Err(SYNTAX);
    }
    if let Some(option) = args.get(1)
        && !is_keyword(option, "SYNC")
        && !is_keyword(option, "ASYNC")
    {
        return Err(SYNTAX);
    }
    keys.meter.each(keys.len() + BUCKETS / 8, KEY_STEPS)?;
    keys.clear();
    out.ok();
    Ok(())
}
