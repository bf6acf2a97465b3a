//! `XCLAIM` and `XAUTOCLAIM`: transfer pending entries to another consumer.

use redis_types::stream::group::Pending;

use super::super::keyspace::Keyspace;
use super::super::meter::{Meter, SEARCH, VISIT};
use super::super::{Args, Done, Error, SYNTAX, is_keyword, non_negative, number};
use super::{DELIVERY_STEPS, Id, Stream, groups, notify, wall_ms, write_entry};
use crate::Replies;

/// The options of `XCLAIM` and `XAUTOCLAIM`.
#[derive(Clone, Copy, Default)]
struct Claim {
    min_idle_ms: u64,
    /// The new delivery time, in log time. `None` means now.
    delivered_ms: Option<u64>,
    deliveries: Option<u64>,
    /// `FORCE`: also claims entries that are not pending.
    is_forced: bool,
    only_ids: bool,
    last: Id,
}

/// The result of a claim for one entry.
enum Outcome {
    Claimed,
    /// The entry no longer exists, so it was removed from the pending entries list.
    Deleted,
    Kept,
}

impl Claim {
    /// `[IDLE ms] [TIME ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]`.
    fn option<'a>(&mut self, args: Args<'a>, keys: &Keyspace) -> Result<Args<'a>, String> {
        let read = |value: &[u8], word: &str| {
            number(value).map_err(|_| format!("ERR Invalid {word} option argument for XCLAIM"))
        };
        let (now_ms, wall) = (keys.now_ms(), wall_ms(keys));
        match args {
            [word, rest @ ..] if is_keyword(word, "FORCE") => {
                self.is_forced = true;
                Ok(rest)
            }
            [word, rest @ ..] if is_keyword(word, "JUSTID") => {
                self.only_ids = true;
                Ok(rest)
            }
            [word, value, rest @ ..] if is_keyword(word, "IDLE") => {
                let idle = u64::try_from(read(value, "IDLE")?).unwrap_or(0);
                self.delivered_ms = Some(now_ms.saturating_sub(idle));
                Ok(rest)
            }
            [word, value, rest @ ..] if is_keyword(word, "TIME") => {
                let time = u64::try_from(read(value, "TIME")?).unwrap_or(u64::MAX);
                self.delivered_ms = Some(now_ms.saturating_sub(wall.saturating_sub(time)));
                Ok(rest)
            }
            [word, value, rest @ ..] if is_keyword(word, "RETRYCOUNT") => {
                self.deliveries = u64::try_from(read(value, "RETRYCOUNT")?).ok();
                Ok(rest)
            }
            [word, value, rest @ ..] if is_keyword(word, "LASTID") => {
                self.last = Id::parse(value, 0)?;
                Ok(rest)
            }
            [word, ..] => {
                let word = String::from_utf8_lossy(word);
                Err(format!("ERR Unrecognized XCLAIM option '{word}'"))
            }
            [] => Err(SYNTAX.into()),
        }
    }

    fn take(
        &self,
        stream: &mut Stream,
        name: &[u8],
        consumer: &[u8],
        id: Id,
        now_ms: u64,
        meter: &Meter,
    ) -> Result<Outcome, Error> {
        meter.element(2 * DELIVERY_STEPS, consumer)?;
        meter.scan(name.len())?;
        let exists = stream.entries.get(id).is_some();
        let outcome = stream.change_group(name, |group| {
            let old = group.pending(id);
            if !exists {
                return if group.acknowledge(id) { Outcome::Deleted } else { Outcome::Kept };
            }
            let idle_ms = old.map(|old| now_ms.saturating_sub(old.delivered_ms));
            match idle_ms {
                None if !self.is_forced => return Outcome::Kept,
                Some(idle_ms) if idle_ms < self.min_idle_ms => return Outcome::Kept,
                _ => {}
            }
            let before = old.map_or(1, |old| old.deliveries);
            let deliveries = self.deliveries.unwrap_or(before + u64::from(!self.only_ids));
            let delivered_ms = self.delivered_ms.unwrap_or(now_ms);
            // A consumer is created only when it successfully claims an entry.
            let (consumer, _) = group.touch_consumer(consumer, now_ms);
            group.deliver(Pending { id, consumer, delivered_ms, deliveries });
            Outcome::Claimed
        });
        Ok(outcome.unwrap_or(Outcome::Kept))
    }

    fn reply(&self, stream: &Stream, ids: &[Id], meter: &Meter, out: &mut Replies<'_>) -> Done {
        meter.each(ids.len(), SEARCH)?;
        out.array(ids.len());
        for &id in ids {
            match stream.entries.get(id) {
                Some(entry) if !self.only_ids => write_entry(entry, meter, out)?,
                _ => out.bulk(&id.text()),
            }
        }
        Ok(())
    }
}

fn has_consumer(stream: &Stream, group: &[u8], name: &[u8]) -> bool {
    stream.group(group).is_some_and(|group| group.consumer(name).is_some())
}

fn parse_min_idle(argument: &[u8], error: Error) -> Result<u64, Error> {
    number(argument).map(|idle| u64::try_from(idle).unwrap_or(0)).map_err(|_| error)
}

/// `XCLAIM key group consumer idle-ms id ... [options]`.
pub(super) fn xclaim(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (key, name, consumer) = (args[1], args[2], args[3]);
    if groups::find(keys, key, name, out)?.is_none() {
        return Ok(());
    }
    let mut claim = Claim {
        min_idle_ms: parse_min_idle(args[4], "ERR Invalid min-idle-time argument for XCLAIM")?,
        ..Claim::default()
    };
    let ids: Vec<Id> = args[5..].iter().map_while(|id| Id::parse(id, 0).ok()).collect();
    let mut options = &args[5 + ids.len()..];
    while !options.is_empty() {
        options = match claim.option(options, keys) {
            Ok(rest) => rest,
            Err(text) => {
                out.error(&text);
                return Ok(());
            }
        };
    }

    let now_ms = keys.now_ms();
    let is_new = keys.change_metered(key, |stream: &mut Stream, meter| {
        stream.change_group(name, |group| group.last = group.last.max(claim.last));
        let existed = has_consumer(stream, name, consumer);
        let mut claimed = Vec::new();
        for id in ids {
            if let Outcome::Claimed = claim.take(stream, name, consumer, id, now_ms, meter)? {
                claimed.push(id);
            }
        }
        claim.reply(stream, &claimed, meter, out)?;
        Ok((!existed && has_consumer(stream, name, consumer), false))
    })?;
    if is_new {
        notify(keys, "xgroup-createconsumer", key);
    }
    Ok(())
}

/// `XAUTOCLAIM` scans at most `COUNT` times this many pending entries.
const SCAN_FACTOR: usize = 10;

/// `XAUTOCLAIM key group consumer idle-ms first [COUNT count] [JUSTID]`.
pub(super) fn xautoclaim(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let (key, name, consumer) = (args[1], args[2], args[3]);
    let mut claim = Claim {
        min_idle_ms: parse_min_idle(args[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM")?,
        ..Claim::default()
    };
    let first = Id::first(args[5])?;
    let (mut count, mut options) = (100, &args[6..]);
    while let Some((word, rest)) = options.split_first() {
        options = match rest {
            [limit, rest @ ..] if is_keyword(word, "COUNT") => {
                let limit = number(limit).ok();
                count = limit
                    .filter(|limit| (1..=COUNT_MAX).contains(limit))
                    .and_then(non_negative)
                    .ok_or("ERR COUNT must be > 0")?;
                rest
            }
            rest if is_keyword(word, "JUSTID") => {
                claim.only_ids = true;
                rest
            }
            _ => return Err(SYNTAX),
        };
    }

    let Some((_, group)) = groups::find(keys, key, name, out)? else { return Ok(()) };
    let now_ms = keys.now_ms();
    let candidates =
        group.pending_from(first).take(count.saturating_mul(SCAN_FACTOR).saturating_add(1));
    let ids: Vec<Id> = candidates.map(|pending| pending.id).collect();
    keys.meter.each(ids.len(), VISIT)?;
    let is_new = keys.change_metered(key, |stream: &mut Stream, meter| {
        let existed = has_consumer(stream, name, consumer);
        let (mut claimed, mut deleted, mut next) = (Vec::new(), Vec::new(), 0);
        while next < ids.len().min(count.saturating_mul(SCAN_FACTOR))
            && claimed.len() + deleted.len() < count
        {
            match claim.take(stream, name, consumer, ids[next], now_ms, meter)? {
                Outcome::Claimed => claimed.push(ids[next]),
                Outcome::Deleted => deleted.push(ids[next]),
                Outcome::Kept => {}
            }
            next += 1;
        }
        out.array(3);
        out.bulk(&ids.get(next).copied().unwrap_or_default().text());
        claim.reply(stream, &claimed, meter, out)?;
        out.array(deleted.len());
        deleted.iter().for_each(|id| out.bulk(&id.text()));
        Ok((!existed && has_consumer(stream, name, consumer), false))
    })?;
    if is_new {
        notify(keys, "xgroup-createconsumer", key);
    }
    Ok(())
}

/// Redis' maximum `COUNT`, which follows from its 16-byte IDs.
const COUNT_MAX: i64 = i64::MAX / 16;
