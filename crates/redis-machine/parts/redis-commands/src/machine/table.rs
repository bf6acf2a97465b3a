//! The command table: the metadata that `COMMAND` reports, and the handler of each command.

mod lookups;

use super::growth::Amplification;
use super::history::ClusterVersion;
use super::keyspace::Keyspace;
use super::meter::{CHANGE, SEARCH};
use super::{
    Args, Done, bits, blocking, connection, dump, hash, hyperloglog, keys, lcs, list,
    notifications, script, set, sort, stream, strings, zset,
};
use crate::Replies;

/// The metadata of a Redis command.
///
/// ```
/// # use redis_commands as redis_machine;
/// use redis_machine::{Access, find_command};
/// let get = find_command(b"get").unwrap();
/// assert_eq!((get.name, get.access()), ("GET", Access::Read));
/// assert!(get.takes(2) && !get.takes(3));
/// ```
#[derive(Clone, Copy, Debug)]
pub struct CommandSpec {
    /// The name, in uppercase.
    pub name: &'static str,
    /// The number of arguments, including the name. A negative value means at least that many.
    pub arity: i8,
    /// The index of the first key, the index of the last key, and the step between keys. A negative
    /// index counts from the end.
    pub keys: (i8, i8, i8),
    pub(super) run: Run,
    version: ClusterVersion,
    grows: bool,
    pub(super) amplification: Amplification,
    /// The fixed cost per argument, in addition to the cost of its bytes.
    argument_steps: u64,
}

/// The command tables of all modules.
const TABLES: &[&[CommandSpec]] = &[
    connection::COMMANDS,
    keys::COMMANDS,
    dump::COMMANDS,
    strings::COMMANDS,
    bits::COMMANDS,
    lcs::COMMANDS,
    sort::COMMANDS,
    list::COMMANDS,
    hash::COMMANDS,
    set::COMMANDS,
    blocking::COMMANDS,
    notifications::COMMANDS,
    script::COMMANDS,
    zset::COMMANDS,
    stream::COMMANDS,
    hyperloglog::COMMANDS,
];

/// The state that a command accesses.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Access {
    /// Only the connection or its node, which handles the command locally.
    Connection,
    /// It reads the keyspace.
    Read,
    /// It may change the replicated state, and takes a log entry.
    Write,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Run {
    Connection,
    Read(Reader),
    Write(Writer),
}

type Reader = fn(&Keyspace, Args<'_>, &mut Replies<'_>) -> Done;
type Writer = fn(&mut Keyspace, Args<'_>, &mut Replies<'_>) -> Done;

impl CommandSpec {
    /// Returns the state that the command accesses.
    #[must_use]
    #[inline]
    pub const fn access(&self) -> Access {
        match self.run {
            Run::Connection => Access::Connection,
            Run::Read(_) => Access::Read,
            Run::Write(_) => Access::Write,
        }
    }

    /// Returns the [cluster version](crate::Machine::cluster_version) that introduced the command.
    /// Under an earlier version, every node rejects it.
    ///
    /// ```
    /// # use redis_commands::find_command;
    /// assert_eq!(find_command(b"SET").unwrap().cluster_version(), 0);
    /// ```
    #[must_use]
    pub const fn cluster_version(&self) -> u32 {
        self.version.number()
    }

    /// Returns `true` if the command can need more memory, and is therefore rejected when memory is
    /// full.
    ///
    /// ```
    /// # use redis_commands::find_command;
    /// assert!(find_command(b"SET").unwrap().grows() && !find_command(b"DEL").unwrap().grows());
    /// ```
    #[must_use]
    #[inline]
    pub const fn grows(&self) -> bool {
        self.grows
    }

    /// The command's category, as listed by `ACL CAT`.
    #[doc(hidden)]
    pub fn group(&self) -> &'static str {
        const GROUPS: &[(&str, &[CommandSpec])] = &[
            ("keyspace", keys::COMMANDS),
            ("keyspace", dump::COMMANDS),
            ("string", strings::COMMANDS),
            ("string", lcs::COMMANDS),
            ("bitmap", bits::COMMANDS),
            ("list", list::COMMANDS),
            ("list", sort::COMMANDS),
            ("hash", hash::COMMANDS),
            ("set", set::COMMANDS),
            ("sortedset", zset::COMMANDS),
            ("stream", stream::COMMANDS),
            ("hyperloglog", hyperloglog::COMMANDS),
            ("pubsub", notifications::COMMANDS),
            ("scripting", script::COMMANDS),
        ];
        let has = |table: &[Self]| table.iter().any(|spec| spec.name == self.name);
        let found = GROUPS.iter().find(|(_, table)| has(table));
        match found {
            Some(_) if self.name.starts_with("GEO") => "geo",
            Some((group, _)) => group,
            None if self.name.starts_with("BZ") => "sortedset",
            None if blocking::COMMANDS.iter().any(|spec| spec.name == self.name) => "list",
            None => "",
        }
    }

    /// Whether the command runs a script, which can call any other command.
    #[doc(hidden)]
    pub fn runs_scripts(&self) -> bool {
        self.name.starts_with("EVAL") || self.name.starts_with("FCALL")
    }

    /// Returns `true` if the command accepts `count` arguments, including its name.
    #[must_use]
    #[inline]
    pub const fn takes(&self, count: usize) -> bool {
        let arity = self.arity.unsigned_abs() as usize;
        if self.arity < 0 { count >= arity } else { count == arity }
    }
}

/// Returns all commands, sorted by name.
#[must_use]
pub const fn commands() -> &'static [CommandSpec] {
    COMMANDS
}

/// Looks up a command by name, ignoring case.
#[must_use]
pub fn find_command(name: &[u8]) -> Option<&'static CommandSpec> {
    let mut uppercase = [0; NAME_MAX];
    let uppercase = uppercase.get_mut(..name.len())?;
    uppercase.copy_from_slice(name);
    uppercase.make_ascii_uppercase();
    // Each request is looked up several times, so narrow the search by the first letter.
    let letter = usize::from(uppercase.first()?.checked_sub(b'A')?);
    let (begin, end) = (*LETTERS.get(letter)?, *LETTERS.get(letter + 1)?);
    let candidates = COMMANDS.get(begin..end)?;
    let found = candidates.binary_search_by(|spec| spec.name.as_bytes().cmp(uppercase));
    found.ok().map(|at| &candidates[at])
}

/// For each letter from `A`, the index at which its commands start.
const LETTERS: [usize; 27] = {
    let mut letters = [0; 27];
    let mut at = 0;
    while at < COMMANDS_LEN {
        // All later letters start after this command.
        let mut after = (COMMANDS[at].name.as_bytes()[0] - b'A') as usize + 1;
        at += 1;
        while after < letters.len() {
            letters[after] = at;
            after += 1;
        }
    }
    letters
};

const NAME_MAX: usize = 24;

/// A command that the server handles locally.
pub(super) const fn local(name: &'static str, arity: i8, keys: (i8, i8, i8)) -> CommandSpec {
    CommandSpec {
        name,
        arity,
        keys,
        run: Run::Connection,
        version: ClusterVersion::new(0),
        grows: false,
        amplification: Amplification::None,
        argument_steps: SEARCH,
    }
}

/// A command that only reads.
pub(super) const fn read(
    name: &'static str,
    arity: i8,
    keys: (i8, i8, i8),
    run: Reader,
) -> CommandSpec {
    CommandSpec { run: Run::Read(run), ..local(name, arity, keys) }
}

/// A command that is replicated through the log.
pub(super) const fn write(
    name: &'static str,
    arity: i8,
    keys: (i8, i8, i8),
    run: Writer,
) -> CommandSpec {
    CommandSpec { run: Run::Write(run), argument_steps: CHANGE, ..local(name, arity, keys) }
}

/// Key positions as `(first, last, step)`: see [`CommandSpec::keys`].
pub(super) const NONE: (i8, i8, i8) = (0, 0, 0);
pub(super) const ONE: (i8, i8, i8) = (1, 1, 1);
pub(super) const SECOND: (i8, i8, i8) = (2, 2, 1);
pub(super) const REST: (i8, i8, i8) = (2, -1, 1);
pub(super) const TWO: (i8, i8, i8) = (1, 2, 1);
pub(super) const ALL: (i8, i8, i8) = (1, -1, 1);
pub(super) const PAIRS: (i8, i8, i8) = (1, -1, 2);
pub(super) const BUT_LAST: (i8, i8, i8) = (1, -2, 1);

impl CommandSpec {
    /// Sets the cluster version that introduced the command.
    pub(super) const fn since(self, version: ClusterVersion) -> Self {
        Self { version, ..self }
    }

    /// Marks a command that can need more memory.
    pub(super) const fn may_grow(self) -> Self {
        Self { grows: true, ..self }
    }

    /// Marks a write with [`Amplification::Bounded`].
    pub(super) const fn amplifies(self) -> Self {
        Self { amplification: Amplification::Bounded, ..self }
    }

    /// Marks a write with [`Amplification::Unbounded`].
    pub(super) const fn copies(self) -> Self {
        Self { amplification: Amplification::Unbounded, ..self }
    }

    /// Overrides the cost per argument, which defaults to `SEARCH` for reads and `CHANGE` for
    /// writes.
    pub(super) const fn with_argument_cost(self, argument_steps: u64) -> Self {
        Self { argument_steps, ..self }
    }
}

impl Keyspace {
    /// Counts the lookups of a command whose arity is valid, and charges for its arguments.
    pub(super) fn begin_command(&self, spec: &CommandSpec, call: Args<'_>) -> Done {
        self.count_lookups(spec, call);
        self.meter.each((call.len() - 1).max(1), spec.argument_steps)?;
        let bytes = call[1..].iter().map(|argument| argument.len()).sum();
        if spec.grows { self.meter.grow(bytes) } else { self.meter.copy(bytes) }
    }
}

const COMMANDS: &[CommandSpec] = &joined();

const COMMANDS_LEN: usize = {
    let (mut len, mut table) = (0, 0);
    while table < TABLES.len() {
        len += TABLES[table].len();
        table += 1;
    }
    len
};

/// Merges and sorts all tables at compile time.
const fn joined() -> [CommandSpec; COMMANDS_LEN] {
    let mut all = [TABLES[0][0]; COMMANDS_LEN];
    let (mut len, mut table) = (0, 0);
    while table < TABLES.len() {
        let mut next = 0;
        while next < TABLES[table].len() {
            let spec = TABLES[table][next];
            let mut at = len;
            while at > 0 && is_before(spec.name.as_bytes(), all[at - 1].name.as_bytes()) {
                all[at] = all[at - 1];
                at -= 1;
            }
            all[at] = spec;
            len += 1;
            next += 1;
        }
        table += 1;
    }
    all
}

const fn is_before(name: &[u8], other: &[u8]) -> bool {
    let mut at = 0;
    while at < name.len() && at < other.len() {
        if name[at] != other[at] {
            return name[at] < other[at];
        }
        at += 1;
    }
    name.len() < other.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_finds_every_command_ignoring_case() {
        assert!(COMMANDS.is_sorted_by(|a, b| a.name < b.name));
        for spec in COMMANDS {
            let found = find_command(spec.name.to_lowercase().as_bytes());
            assert_eq!(found.map(|found| found.name), Some(spec.name));
        }
        for absent in ["", "@", "[", "A", "ZZ", "GETS", "an argument that is no name"] {
            assert_eq!(find_command(absent.as_bytes()).map(|found| found.name), None);
        }
    }
}
