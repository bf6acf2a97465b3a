//! The rule `deadline`: a model of key expiry that shares no code with the state machine.
//!
//! The model does not track values. Instead it keeps the *set* of lifetimes that each key may have,
//! updates it for each command of an entry, and requires that the replies and the key's final state
//! agree with one of them.
//!
//! | command | the key's deadline |
//! |---|---|
//! | `SET`, `SETEX`, `GETEX`, `EXPIRE`, `PERSIST` and their variants | is set by the command, if its condition holds |
//! | `RENAME`, `COPY` | moves with the value |
//! | `MSET`, `GETSET`, a command that stores its result | is cleared |
//! | the return of a popped element | is restored from the time of the pop, if the key has since been removed |
//! | any other command, or a failed one | is unchanged |
//!
//! A key is absent from its deadline onwards, but from cluster version 8 a duration includes that
//! millisecond. Before that, a key disappears only by deletion, by eviction, or when its last element
//! is removed.

use redis_machine::{Access, Machine, find_command};
use simulator::Violation;
use transport::internal::SortedMap;

use super::entry::{Entry, Executed};
use super::features::Features;
use super::keys::{Expiry, KEYS_LEN, Key, KeySet};
use super::replies::{self, is_null, number};

/// From this cluster version on, a duration includes the millisecond of its deadline.
const INCLUSIVE_VERSION: i64 = 8;

/// Commands that always modify their key, and never remove it.
const ADDING: [&[u8]; 5] = [b"APPEND", b"INCR", b"LPUSH", b"RPUSH", b"XADD"];

/// Substrings of the names of commands that can remove the last element.
const REMOVING: [&str; 5] = ["HDEL", "MOVE", "POP", "REM", "TRIM"];

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Lifetime {
    Absent,
    Unlimited,
    UntilLogTime(i64),
    UntilUnixTime(i64),
}

use Lifetime::{Absent, Unlimited, UntilLogTime, UntilUnixTime};

#[derive(Clone, Copy, Default)]
struct Clock {
    now_ms: i64,
    wall_ahead_ms: i64,
    cluster_version: i64,
}

pub(super) struct Deadlines {
    possible: [Vec<Lifetime>; KEYS_LEN],
    clock: Clock,
    /// The lifetimes of the key at the last blocking pop of each client.
    popped: SortedMap<Vec<u8>, Vec<Lifetime>>,
    evicts: bool,
    evicts_any_key: bool,
    /// The keys that the current entry has certainly written.
    written: KeySet,
}

impl Deadlines {
    pub(super) fn new(features: &Features) -> Self {
        Self {
            possible: std::array::from_fn(|_| vec![Absent]),
            clock: Clock::default(),
            popped: SortedMap::new(),
            evicts: features.evicts(),
            evicts_any_key: features.evicts_any_key(),
            written: KeySet::default(),
        }
    }

    /// Resets the model to the observed keys after an entry of an old cluster version, in which all
    /// deadlines are durations.
    pub(super) fn adopt(&mut self, entry: &Entry<'_>, machine: &Machine) {
        self.clock.wall_ahead_ms = machine.wall_ahead_ms();
        self.clock.cluster_version = machine.cluster_version().into();
        for key in Key::all() {
            self.possible[key.0].clear();
            self.possible[key.0].push(match entry.after[key].expiry {
                Expiry::Absent => Absent,
                Expiry::Never => Unlimited,
                Expiry::At(due_ms) => UntilLogTime(due_ms),
            });
        }
    }

    /// Checks an entry, and returns the keys that it has certainly written.
    pub(super) fn check(
        &mut self,
        entry: &Entry<'_>,
        executed: &[Executed<'_>],
    ) -> Result<KeySet, Violation> {
        self.clock.now_ms = entry.time_ms;
        self.written = KeySet::default();
        self.expire_and_evict(self.evicts_any_key);

        for command in executed {
            if let Some([header, _]) = entry.attempt() {
                self.record_pop(header, command.reply);
            }
            self.execute(command);
            if let Some(key) = Key::all().find(|key| self.possible[key.0].is_empty()) {
                let (name, reply) = (command.call[0].escape_ascii(), command.reply.escape_ascii());
                let detail =
                    format!("answers {name} with `{reply}`, contradicting the lifetime of {key}");
                return Err(entry.violation("deadline", &detail));
            }
            self.expire_and_evict(self.evicts_any_key);
        }

        for key in Key::all() {
            let (clock, found) = (self.clock, entry.after[key].expiry);
            let possible = &mut self.possible[key.0];
            if possible.iter().all(|&it| clock.expiry(it) != found) {
                let expected: Vec<String> = possible.iter().map(|&it| clock.describe(it)).collect();
                let (found, expected) = (describe(found, clock.now_ms), expected.join(" or "));
                return Err(
                    entry.violation("deadline", &format!("leaves {key} {found}, not {expected}"))
                );
            }
            possible.retain(|&it| clock.expiry(it) == found);
        }
        Ok(self.written)
    }

    fn expire_and_evict(&mut self, evicts_any_key: bool) {
        for possible in &mut self.possible {
            for lifetime in possible.iter_mut().filter(|it| self.clock.has_passed(**it)) {
                *lifetime = Absent;
            }
            let is_evictable = |it: &Lifetime| evicts_any_key || self.evicts && it.is_limited();
            if possible.iter().any(is_evictable) {
                possible.push(Absent);
            }
            possible.sort_unstable();
            possible.dedup();
        }
    }

    fn record_pop(&mut self, header: &[&[u8]], reply: &[u8]) {
        let first = replies::elements(reply).and_then(|mut elements| elements.next());
        let name = first.and_then(|bulk| bulk.trim_ascii_end().rsplit(|&it| it == b'\n').next());
        if let Some(key) = name.and_then(Key::named) {
            self.popped.insert(header[1..3].join(&b' '), self.present(key));
        }
    }

    fn execute(&mut self, Executed { call, reply }: &Executed<'_>) {
        let clock = self.clock;
        let is_done = matches!(*reply, b"+OK\r\n" | b":1\r\n");
        match call[..] {
            [b"CLOCK", ahead_ms] => {
                self.clock.wall_ahead_ms = number(ahead_ms).expect("the leader writes a number");
            }
            [b"RULES", ..] => {
                self.clock.cluster_version = replies::integer(reply).expect("the version in force");
            }
            [b"SET", key, _, ref options @ ..] => self.set(key, options, reply),
            [b"SETNX" | b"MSETNX", key, _] => {
                self.require(key, |old| (old == Absent) == is_done);
                self.write_if(is_done, key, |_| Unlimited);
            }
            [b"GETSET" | b"MSET", key, _] => self.write_if(true, key, |_| Unlimited),
            [name @ (b"SETEX" | b"PSETEX"), key, time, _] => {
                self.write_if(true, key, |_| clock.lifetime(name, time));
            }
            [b"GET" | b"GETEX", key, ref options @ ..] => {
                self.require(key, |old| (old == Absent) == is_null(reply));
                if let [unit, time] = options {
                    self.write_if(!is_null(reply), key, |_| clock.lifetime(unit, time));
                } else if options == [b"PERSIST"] && !is_null(reply) {
                    self.replace(key, &[Unlimited]);
                }
            }
            [
                name @ (b"EXPIRE" | b"PEXPIRE" | b"EXPIREAT" | b"PEXPIREAT"),
                key,
                time,
                ref options @ ..,
            ] => {
                let new = clock.lifetime(name, time);
                self.require(key, |old| clock.may_replace(old, new, options) == is_done);
                self.write_if(is_done, key, |_| if clock.ttl_ms(new) > 0 { new } else { Absent });
            }
            [b"PERSIST", key] => {
                self.require(key, |old| old.is_limited() == is_done);
                self.write_if(is_done, key, |_| Unlimited);
            }
            [b"EXISTS", key] => self.require(key, |old| (old != Absent) == is_done),
            [b"PTTL", key] => {
                self.require(key, |old| Some(clock.ttl_ms(old)) == replies::integer(reply))
            }
            [name @ (b"RENAME" | b"RENAMENX" | b"COPY"), source, target, ..] => {
                if let Some(key) = Key::named(source).filter(|_| is_done && source != target) {
                    let moved = self.present(key);
                    self.replace(source, if name == b"COPY" { &moved } else { &[Absent] });
                    self.replace(target, &moved);
                    self.write_if(true, target, |new| new);
                }
            }
            [b"DEL" | b"UNLINK" | b"GETDEL" | b"FLUSHALL" | b"FLUSHDB", ..] => {
                KeySet::of(call).iter().for_each(|key| self.possible[key.0] = vec![Absent]);
            }
            [b"BITOP", _, target, ..] | [b"SORT", .., b"STORE", target] => {
                self.store(target, reply)
            }
            [name, target, ..] if name.ends_with(b"STORE") && name != b"RESTORE" => {
                self.store(target, reply);
            }
            [b"RETURN", node, client, _, key, ..] if is_done => {
                self.return_element([node, client], key)
            }
            [name, key, ..] if ADDING.contains(&name) => {
                self.write_if(true, key, |old| if old == Absent { Unlimited } else { old });
            }
            _ => self.edit(call),
        }
    }

    fn set(&mut self, key: &[u8], options: &[&[u8]], reply: &[u8]) {
        let has = |option: &[u8]| options.contains(&option);
        let condition_holds = |old| !has(if old == Absent { b"XX" } else { b"NX" });
        let new = match options {
            [.., unit @ (b"EX" | b"PX" | b"EXAT" | b"PXAT"), time] => {
                self.clock.lifetime(unit, time)
            }
            _ => Unlimited,
        };

        // The clients do not combine `GET` with a condition.
        let is_done = has(b"GET") || !is_null(reply);
        match has(b"GET") {
            true => self.require(key, |old| (old == Absent) == is_null(reply)),
            false => self.require(key, |old| condition_holds(old) == is_done),
        }
        self.write_if(is_done, key, |old| if has(b"KEEPTTL") && old != Absent { old } else { new });
    }

    /// An empty result deletes its target.
    fn store(&mut self, target: &[u8], reply: &[u8]) {
        match replies::integer(reply) {
            Some(0) => self.replace(target, &[Absent]),
            _ => self.write_if(true, target, |_| Unlimited),
        }
    }

    fn return_element(&mut self, client: [&[u8]; 2], name: &[u8]) {
        let Some(key) = Key::named(name) else { return };
        let mut possible = self.present(key);
        if self.possible[key.0].contains(&Absent) {
            let at_pop = self.popped.remove(&client.join(&b' ')).unwrap_or_default();
            possible.extend(at_pop.into_iter().filter(|&it| !self.clock.has_passed(it)));
        }
        self.possible[key.0] = possible;
    }

    /// Any other write may create its keys, and may remove their last elements.
    fn edit(&mut self, call: &[&[u8]]) {
        let Some(spec) = find_command(call[0]).filter(|it| it.access() == Access::Write) else {
            return;
        };
        let may_empty = REMOVING.iter().any(|part| spec.name.contains(part));
        for key in KeySet::of(&call[1..]).iter() {
            let possible = &mut self.possible[key.0];
            if possible.contains(&Absent) {
                possible.push(Unlimited);
            }
            possible.extend(may_empty.then_some(Absent));
        }
    }

    /// Drops the lifetimes that contradict a command's reply.
    fn require(&mut self, name: &[u8], agrees: impl Fn(Lifetime) -> bool) {
        if let Some(key) = Key::named(name) {
            self.possible[key.0].retain(|&old| agrees(old));
        }
    }

    fn write_if(&mut self, is_done: bool, name: &[u8], new: impl Fn(Lifetime) -> Lifetime) {
        if let Some(key) = Key::named(name).filter(|_| is_done) {
            self.possible[key.0].iter_mut().for_each(|lifetime| *lifetime = new(*lifetime));
            self.written = self.written.union([key].into_iter().collect());
        }
    }

    fn replace(&mut self, name: &[u8], possible: &[Lifetime]) {
        if let Some(key) = Key::named(name).filter(|key| !self.possible[key.0].is_empty()) {
            self.possible[key.0] = possible.to_vec();
        }
    }

    fn present(&self, key: Key) -> Vec<Lifetime> {
        self.possible[key.0].iter().copied().filter(|&it| it != Absent).collect()
    }
}

impl Lifetime {
    const fn is_limited(self) -> bool {
        matches!(self, UntilLogTime(_) | UntilUnixTime(_))
    }
}

impl Clock {
    /// The lifetime set by the command or option `name`, such as `PEXPIRE` or `EXAT`.
    fn lifetime(self, name: &[u8], time: &[u8]) -> Lifetime {
        let time = number(time).expect("an accepted time is a number");
        let time_ms = if name.starts_with(b"P") { time } else { 1_000 * time };
        if name.ends_with(b"AT") {
            UntilUnixTime(time_ms)
        } else {
            UntilLogTime(self.now_ms + time_ms)
        }
    }

    /// Evaluates the `NX`, `XX`, `GT` or `LT` condition of `EXPIRE`.
    fn may_replace(self, old: Lifetime, new: Lifetime, options: &[&[u8]]) -> bool {
        let [old_ms, new_ms] = [old, new].map(|it| match self.expiry(it) {
            Expiry::At(due_ms) => due_ms,
            Expiry::Absent | Expiry::Never => i64::MAX,
        });
        old != Absent
            && match options {
                [b"NX"] => old == Unlimited,
                [b"XX"] => old != Unlimited,
                [b"GT"] => new_ms > old_ms,
                [b"LT"] => new_ms < old_ms,
                _ => true,
            }
    }

    const fn expiry(self, lifetime: Lifetime) -> Expiry {
        match lifetime {
            Absent => Expiry::Absent,
            Unlimited => Expiry::Never,
            UntilLogTime(due_ms) => Expiry::At(due_ms),
            UntilUnixTime(unix_ms) => Expiry::At(unix_ms - self.wall_ahead_ms),
        }
    }

    const fn has_passed(self, lifetime: Lifetime) -> bool {
        match lifetime {
            UntilLogTime(due_ms) if self.cluster_version >= INCLUSIVE_VERSION => {
                due_ms < self.now_ms
            }
            _ => matches!(self.expiry(lifetime), Expiry::At(due_ms) if due_ms <= self.now_ms),
        }
    }

    const fn ttl_ms(self, lifetime: Lifetime) -> i64 {
        match self.expiry(lifetime) {
            Expiry::Absent => -2,
            Expiry::Never => -1,
            Expiry::At(due_ms) => due_ms - self.now_ms,
        }
    }

    fn describe(self, lifetime: Lifetime) -> String {
        describe(self.expiry(lifetime), self.now_ms)
    }
}

fn describe(expiry: Expiry, now_ms: i64) -> String {
    match expiry {
        Expiry::Absent => "absent".to_owned(),
        Expiry::Never => "without a deadline".to_owned(),
        Expiry::At(due_ms) => format!("with {} ms left", due_ms - now_ms),
    }
}
