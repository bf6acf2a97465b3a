//! The source's side of an import: reads keys with ordinary commands, in parts of bounded size.
//!
//! The keys of a batch share their round trips: one for the types and deadlines, one for the
//! lengths, and one for the first parts of as many keys as fit into [`PREFETCH_BYTES`]. Only large
//! values and streams need more.

use std::io;

use redis_machine::{RestoreScan, VALUE_BYTES_MAX};

use super::progress::Progress;
use super::reply::{Failure, Page, Server};
use super::shard::Shard;
use super::stream;
use super::target::{Expected, Target, bytes, too_large};
use crate::ctl::client::Reply;

/// The intended size of a part of a value, and of a transaction.
pub(super) const PART_BYTES: usize = 256 << 10;
pub(super) const PART_ELEMENTS_MAX: u64 = 1_000;
const PREFETCH_BYTES: u64 = 4 << 20;
/// The assumed size of an element if the source denies `MEMORY USAGE`.
const ELEMENT_BYTES: u64 = 4 << 10;

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Kind {
    String,
    List,
    Set,
    Hash,
    SortedSet,
    Stream,
}

/// The metadata of a key in the source.
pub(super) struct Key<'a> {
    pub(super) name: &'a [u8],
    pub(super) kind: Kind,
    /// The length: in bytes for a string, and in elements for other types.
    pub(super) len: u64,
    /// The expiry time, as a Unix time.
    pub(super) deadline_ms: Option<i64>,
    /// An estimate of the value's size.
    pub(super) bytes: Option<u64>,
    /// The first part, once it is prefetched.
    first: Option<Result<Page, Failure>>,
}

/// A key, or the reason why it cannot be copied.
pub(super) type KeyResult<'a> = Result<Key<'a>, String>;

pub(super) struct Source {
    pub(super) server: Server,
    /// Whether it is a node of a Redis Cluster.
    pub(super) is_shard: bool,
    /// Its place in that cluster, if it has slots and permits `CLUSTER NODES`.
    pub(super) shard: Option<Shard>,
    /// Its error for `CLUSTER NODES`.
    pub(super) nodes_error: Option<String>,
    /// Whether it is a replica without a link to its primary, whose keys are old or missing.
    pub(super) is_stale: bool,
    /// Remarks on data that the import does not cover.
    pub(super) notes: Vec<String>,
    /// Whether the server supports `PEXPIRETIME` (Redis 7.0 and later).
    has_deadlines: bool,
    /// Whether hash fields can expire (Redis 7.4, Valkey 9 and later).
    has_field_deadlines: bool,
}

impl Source {
    /// Selects the database, and finds out what the server supports.
    pub(super) fn new(mut server: Server, database: u32) -> io::Result<Self> {
        let info = server.request(&[b"INFO"])?.lossy();
        if database != 0 {
            server.request(&[b"SELECT", database.to_string().as_bytes()])?;
        }

        let (mut is_shard, mut notes) = (false, Vec::new());
        for line in info.lines() {
            // A Concord cluster reports cluster mode too, but each node has all keys.
            if line == "cluster_enabled:1" && !is_concord(&info) {
                is_shard = true;
                notes.push("the other primaries of the source have their own keys".into());
            } else if let Some((other, rest)) =
                line.strip_prefix("db").and_then(|line| line.split_once(":keys="))
                && other != database.to_string()
            {
                let keys = rest.split(',').next().unwrap_or_default();
                notes.push(format!("database {other} has {keys} keys, which this run left out"));
            }
        }

        let nodes = is_shard.then(|| server.call(&[b"CLUSTER", b"NODES"])).transpose()?;
        let (shard, nodes_error) = match nodes {
            Some(Reply::Error(error)) => (None, Some(error)),
            nodes => (nodes.and_then(|nodes| Shard::parse(&nodes.lossy())), None),
        };

        // Probe for the commands: one that exists fails with an arity error instead.
        let has_deadlines = !server.call(&[b"PEXPIRETIME"])?.is_unknown_command();
        let has_field_deadlines = !server.call(&[b"HPTTL"])?.is_unknown_command();
        let is_stale = info.contains("\nmaster_link_status:down") && !is_concord(&info);
        Ok(Self {
            server,
            is_shard,
            shard,
            nodes_error,
            is_stale,
            notes,
            has_deadlines,
            has_field_deadlines,
        })
    }

    /// Reads the type, the deadline and the size of each key.
    pub(super) fn read_metadata<'a>(
        &mut self,
        names: &'a [Vec<u8>],
    ) -> io::Result<Vec<KeyResult<'a>>> {
        for name in names {
            self.server.queue(&[b"TYPE", name]);
            if self.has_deadlines {
                self.server.queue(&[b"PEXPIRETIME", name]);
            } else {
                self.server.queue(&[b"PTTL", name]);
                self.server.queue(&[b"TIME"]);
            }
        }

        let mut replies = self.server.flush()?.into_iter();
        let mut keys = Vec::new();
        for name in names {
            let mut next = || replies.next().unwrap_or_default();
            let (kind, deadline) = (next(), next());
            let base_ms = if self.has_deadlines { Some(0) } else { next().time_ms() };
            let key = problem(Key::new(name, kind, deadline, base_ms))?;
            if let Ok(key) = &key {
                self.server.queue(&[key.kind.len_command(), name]);
                if key.kind != Kind::String {
                    self.server.queue(&[b"MEMORY", b"USAGE", name]);
                }
            }
            keys.push(key);
        }

        let mut replies = self.server.flush()?.into_iter();
        for result in &mut keys {
            if let Ok(key) = result
                && let Err(text) = problem(key.measure(&mut replies))?
            {
                *result = Err(text);
            }
        }
        Ok(keys)
    }

    /// Fetches the first part of `keys[0]` unless it is already there, and reads ahead for the
    /// other keys.
    pub(super) fn prefetch(&mut self, keys: &mut [KeyResult<'_>]) -> io::Result<()> {
        let needs_prefetch = |key: &Key<'_>| key.kind != Kind::Stream && key.first.is_none();
        if !matches!(keys.first(), Some(Ok(key)) if needs_prefetch(key)) {
            return Ok(());
        }

        let (mut chosen, mut total) = (Vec::new(), 0);
        for key in keys.iter_mut().flatten().filter(|key| needs_prefetch(key)) {
            if total >= PREFETCH_BYTES {
                break;
            }
            total += key.part_bytes();
            self.request_part(key, b"0");
            chosen.push(key);
        }

        for (key, reply) in chosen.iter_mut().zip(self.server.flush()?) {
            let page = key.page(reply, b"0");
            if let Ok((_, strings)) = &page {
                self.request_field_deadlines(key, strings);
            }
            key.first = Some(page);
        }

        let mut replies = self.server.flush()?.into_iter();
        for key in chosen {
            if let Some(Ok((_, strings))) = &key.first
                && self.may_have_field_deadlines(key, strings)
                && let Err(failure) = check_fields(replies.next().unwrap_or_default())
            {
                key.first = Some(Err(failure));
            }
        }
        Ok(())
    }

    /// Reads a whole key, and passes its writes and checks to `target`.
    pub(super) fn read(
        &mut self,
        key: &mut Key<'_>,
        target: &mut Target,
        progress: &mut Progress,
    ) -> Result<(), Failure> {
        if key.kind == Kind::Stream {
            return stream::read(&mut self.server, key, target, progress);
        }

        let (mut cursor, mut strings) = key.first.take().ok_or_else(Failure::changed)??;
        let size = key.name.len() + strings.iter().map(|string| bytes(&[string])).sum::<usize>();
        let is_small = cursor.is_none() && size <= PART_BYTES;
        let width = key.kind.width();
        // The transaction of a small value cannot be cancelled once it is queued, so check first.
        if is_small && key.kind != Kind::String && strings.len() as u64 != key.len * width as u64 {
            return Err(Failure::changed());
        }

        let name = target.begin(key, (!is_small).then(RestoreScan::default))?;
        let mut count = 0;
        loop {
            let mut rest = &strings[..];
            while !rest.is_empty() {
                let (part, later) = rest.split_at(part_len(rest, width));
                key.describe(&name, count, part, target)?;
                count += (part.len() / width) as u64;
                rest = later;
            }

            let Some(position) = cursor else { break };
            progress.advance(0);
            self.request_part(key, &position);
            let reply = self.server.flush()?.pop().unwrap_or_default();
            (cursor, strings) = key.page(reply, &position)?;
            self.request_field_deadlines(key, &strings);
            self.server.flush()?.into_iter().try_for_each(check_fields)?;
        }

        // A scan may return an element twice, but omits one only if it was removed.
        if key.kind != Kind::String && count < key.len {
            return Err(Failure::changed());
        }
        target.commit(key)
    }

    /// Queues the request for the part at `cursor`, which is an index for the ordered types.
    fn request_part(&mut self, key: &Key<'_>, cursor: &[u8]) {
        let count = key.part_elements();
        let last = (index(cursor) + count - 1).to_string();
        let (name, last, count) = (key.name, last.as_bytes(), count.to_string());
        match key.kind {
            Kind::String | Kind::Stream => self.server.queue(&[b"GET", name]),
            Kind::List => self.server.queue(&[b"LRANGE", name, cursor, last]),
            Kind::SortedSet => self.server.queue(&[b"ZRANGE", name, cursor, last, b"WITHSCORES"]),
            // A scan with a cursor can need a second call even for a few elements.
            Kind::Set if key.is_one_part() => self.server.queue(&[b"SMEMBERS", name]),
            Kind::Hash if key.is_one_part() => self.server.queue(&[b"HGETALL", name]),
            Kind::Set => self.server.queue(&[b"SSCAN", name, cursor, b"COUNT", count.as_bytes()]),
            Kind::Hash => self.server.queue(&[b"HSCAN", name, cursor, b"COUNT", count.as_bytes()]),
        }
    }

    fn request_field_deadlines(&mut self, key: &Key<'_>, strings: &[Vec<u8>]) {
        if self.may_have_field_deadlines(key, strings) {
            let count = (strings.len() / 2).to_string();
            let mut request = vec![&b"HPTTL"[..], key.name, b"FIELDS", count.as_bytes()];
            request.extend(strings.iter().step_by(2).map(Vec::as_slice));
            self.server.queue(&request);
        }
    }

    fn may_have_field_deadlines(&self, key: &Key<'_>, strings: &[Vec<u8>]) -> bool {
        self.has_field_deadlines && key.kind == Kind::Hash && !strings.is_empty()
    }
}

impl<'a> Key<'a> {
    /// Parses the replies with a key's type and deadline. `deadline` is relative to `base_ms`.
    fn new(
        name: &'a [u8],
        kind: Reply,
        deadline: Reply,
        base_ms: Option<i64>,
    ) -> Result<Self, Failure> {
        if name.len() > VALUE_BYTES_MAX {
            return Err(too_large("its name", name.len() as u64));
        }

        let kind = match kind.accepted()?.text() {
            b"string" => Kind::String,
            b"list" => Kind::List,
            b"set" => Kind::Set,
            b"hash" => Kind::Hash,
            b"zset" => Kind::SortedSet,
            b"stream" => Kind::Stream,
            b"none" => return Err(Failure::changed()),
            other => {
                let other = other.escape_ascii();
                return Err(Failure::Key(format!("the type {other} is not supported")));
            }
        };

        let deadline_ms = match (deadline.accepted()?.number(), base_ms) {
            (Some(-1), _) => None,
            (Some(ms @ 0..), Some(base_ms)) => Some(ms.saturating_add(base_ms)),
            _ => return Err(Failure::changed()),
        };
        Ok(Self { name, kind, len: 0, deadline_ms, bytes: None, first: None })
    }

    /// How many elements to request at once.
    pub(super) fn part_elements(&self) -> u64 {
        (PART_BYTES as u64 / self.element_bytes()).clamp(1, PART_ELEMENTS_MAX)
    }

    /// Parses the key's length and, unless it is a string, its memory usage.
    fn measure(&mut self, replies: &mut dyn Iterator<Item = Reply>) -> Result<(), Failure> {
        let count = |reply: Reply| reply.number().map(i64::unsigned_abs);
        let len = replies.next().unwrap_or_default();
        if self.kind != Kind::String {
            self.bytes = replies.next().and_then(count);
        }
        self.len = count(len.accepted()?).ok_or_else(Failure::changed)?;
        match self.kind {
            Kind::String if self.len > VALUE_BYTES_MAX as u64 => {
                Err(too_large("its value", self.len))
            }
            Kind::String | Kind::Stream => Ok(()),
            _ if self.len == 0 => Err(Failure::changed()),
            _ => Ok(()),
        }
    }

    fn element_bytes(&self) -> u64 {
        self.bytes.map_or(ELEMENT_BYTES, |bytes| bytes / self.len.max(1)).max(1)
    }

    fn is_one_part(&self) -> bool {
        self.len <= self.part_elements()
    }

    /// The approximate size of the first part.
    fn part_bytes(&self) -> u64 {
        match self.kind {
            Kind::String => self.len,
            _ => self.len.min(self.part_elements()) * self.element_bytes(),
        }
    }

    /// Interprets the reply to [`Source::request_part`].
    fn page(&self, reply: Reply, cursor: &[u8]) -> Result<Page, Failure> {
        let reply = reply.accepted()?;
        let (next, strings) = match self.kind {
            Kind::Set | Kind::Hash if !self.is_one_part() => {
                reply.into_page().ok_or_else(Failure::changed)?
            }
            kind => {
                let strings = reply.into_strings();
                if strings.is_empty() {
                    return Err(Failure::changed());
                }
                let next = index(cursor) + self.part_elements();
                let has_more = kind != Kind::String && next < self.len;
                (has_more.then(|| next.to_string().into_bytes()), strings)
            }
        };
        let is_complete = strings.len().is_multiple_of(self.kind.width());
        if is_complete { Ok((next, strings)) } else { Err(Failure::changed()) }
    }

    /// Passes the write and the check for these elements to `target`. `first` is the index of the
    /// first element.
    fn describe(
        &self,
        name: &[u8],
        first: u64,
        strings: &[Vec<u8>],
        target: &mut Target,
    ) -> Result<(), Failure> {
        let (write, check): (&[u8], &[u8]) = match self.kind {
            Kind::String | Kind::Stream => (b"SET", b"GET"),
            Kind::List => (b"RPUSH", b"LRANGE"),
            Kind::Set => (b"SADD", b"SMISMEMBER"),
            Kind::Hash => (b"HSET", b"HMGET"),
            Kind::SortedSet => (b"ZADD", b"ZMSCORE"),
        };

        let range = [first, first + strings.len() as u64 - 1].map(|index| index.to_string());
        let (mut write, mut check) = (vec![write, name], vec![check, self.name]);
        let mut expected = Vec::new();
        for element in strings.chunks(self.kind.width()) {
            let (head, tail) = (&element[0][..], &element[element.len() - 1][..]);
            match self.kind {
                Kind::Hash => write.extend([head, tail]),
                Kind::SortedSet => write.extend([tail, head]),
                _ => write.push(head),
            }
            if !matches!(self.kind, Kind::String | Kind::List) {
                check.push(head);
            }
            expected.push(match self.kind {
                Kind::Set => Expected::Text(b"1".to_vec()),
                Kind::SortedSet => Expected::Score(tail.to_vec()),
                _ => Expected::Text(tail.to_vec()),
            });
        }
        if self.kind == Kind::List {
            check.extend(range.iter().map(String::as_bytes));
        }

        target.write(&write)?;
        match self.kind {
            Kind::String => target.check("value", &check, expected.swap_remove(0)),
            _ => target.check("elements", &check, Expected::List(expected)),
        }
    }
}

impl Kind {
    pub(super) const fn len_command(self) -> &'static [u8] {
        match self {
            Self::String => b"STRLEN",
            Self::List => b"LLEN",
            Self::Set => b"SCARD",
            Self::Hash => b"HLEN",
            Self::SortedSet => b"ZCARD",
            Self::Stream => b"XLEN",
        }
    }

    /// The number of strings per element.
    const fn width(self) -> usize {
        if matches!(self, Self::Hash | Self::SortedSet) { 2 } else { 1 }
    }
}

/// Whether this is the `INFO` of a Concord node.
pub(super) fn is_concord(info: &str) -> bool {
    info.contains("\nraft_leader_id:")
}

/// The number of strings in the next write: as many whole elements as fit into [`PART_BYTES`], but
/// at least one.
fn part_len(strings: &[Vec<u8>], width: usize) -> usize {
    let mut total = 0;
    let fitting = strings.iter().take_while(|string| {
        total += bytes(&[string]);
        total <= PART_BYTES
    });
    (fitting.count() / width).max(1) * width
}

/// Checks the reply of `HPTTL`. A copy without the deadlines would keep such fields forever.
fn check_fields(reply: Reply) -> Result<(), Failure> {
    if reply.accepted()?.list().iter().all(|ttl| ttl.number() == Some(-1)) {
        return Ok(());
    }
    Err(Failure::Key("it has fields with deadlines, which are not supported".into()))
}

fn index(cursor: &[u8]) -> u64 {
    let index: Option<i64> = str::from_utf8(cursor).ok().and_then(|text| text.parse().ok());
    index.map_or(0, i64::unsigned_abs)
}

/// Separates a per-key failure from a fatal error.
fn problem<T>(outcome: Result<T, Failure>) -> io::Result<Result<T, String>> {
    match outcome {
        Ok(value) => Ok(Ok(value)),
        Err(Failure::Key(text)) => Ok(Err(text)),
        Err(Failure::Fatal(error)) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_with_expiring_field_is_rejected() {
        let ttls = |last: &str| Reply::List(["-1", last].map(|it| Reply::Text(it.into())).into());
        assert!(check_fields(ttls("-1")).is_ok());
        assert!(check_fields(ttls("5000")).is_err());
    }
}
