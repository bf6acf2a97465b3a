//! The script cache that `EVALSHA` searches. It is replicated state, and part of snapshots.
//!
//! Changes to the cache and to the function libraries are journaled within a log entry, so that a
//! rejected script or transaction can be rolled back.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use redis_lua::{CHUNK, Chunk};

use super::super::history::{ClusterVersion, LUA_VARIANTS};
use super::super::keyspace::Keyspace;
use super::budget::{Failure, Limit};
use super::flags::Flags;
use super::libraries::{Functions, Library};

/// The cache capacity. Eviction is LRU, but scripts from `SCRIPT LOAD` are evicted last.
const SCRIPTS_MAX: usize = 1_000;
const BYTES_MAX: usize = 8 << 20;

/// The number of `EVAL` scripts that are protected from eviction, because clients send `EVALSHA`
/// right after `EVAL`.
const EVALUATED_MIN: usize = 32;

/// The maximum size of a script in bytes.
pub(super) const TEXT_MAX: usize = 128 << 10;

/// The rank bit that marks a script from `SCRIPT LOAD`. The other bits hold the log index of the
/// script's last use.
const LOADED: u64 = 1 << 62;

/// A SHA-1 in lowercase hexadecimal digits.
pub(super) type Sha1 = [u8; 40];

/// The script cache, and the state shared by the scripts of the current log entry.
#[derive(Clone, Debug, Default)]
pub(in crate::machine) struct Scripts {
    cache: Cache,
    journal: Vec<Change>,
    /// How many scripts the entry has run.
    runs: u32,
    /// Whether the store was over its memory limit when the entry was proposed.
    pub(in crate::machine) is_memory_full: bool,
    /// Whether a script is running.
    pub(in crate::machine) is_running: bool,
    /// The steps that all scripts of the entry have taken.
    pub(in crate::machine) spent: u64,
    /// The upper bound on `spent`. Each entry starts without a bound.
    pub(in crate::machine) spent_max: u64,
    /// Whether a script has exceeded a step, memory or size limit since this flag was cleared.
    pub(in crate::machine) has_rejected: bool,
    /// Whether `maxmemory` has rejected a script or one of its commands since this flag was
    /// cleared.
    pub(in crate::machine) lacked_memory: bool,
    /// Whether a script or a command has exceeded its growth bound since this flag was cleared.
    pub(in crate::machine) has_overgrown: bool,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
struct Cache {
    /// Each script with its rank. The lowest rank is evicted first.
    known: BTreeMap<Sha1, (u64, Arc<Source>)>,
    bytes: usize,
}

#[derive(Debug)]
struct Source {
    text: Arc<[u8]>,
    /// The script for each [variant](ClusterVersion::lua_variant), compiled on first use.
    compiled: [OnceLock<Option<Script>>; LUA_VARIANTS],
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) chunk: Chunk,
    pub(super) flags: Flags,
}

/// A journal record: the value that a change replaced.
#[derive(Clone, Debug)]
enum Change {
    Script(Sha1, Option<(u64, Arc<Source>)>),
    Scripts(Cache),
    Library(Box<str>, Option<Arc<Library>>),
    Libraries(Functions),
}

/// A rollback point for scripts and functions, valid until the end of its log entry.
#[derive(Clone, Debug)]
pub(in crate::machine) struct Checkpoint {
    journal_len: usize,
}

impl Keyspace {
    /// Marks the state of the scripts and functions, in constant time. Checkpoints nest, and need
    /// no commit.
    pub(in crate::machine) fn script_checkpoint(&self) -> Checkpoint {
        Checkpoint { journal_len: self.scripts.journal.len() }
    }

    /// Rolls the scripts and functions back to a checkpoint.
    pub(in crate::machine) fn roll_back_scripts(&mut self, checkpoint: Checkpoint) {
        let Scripts { cache, journal, .. } = &mut self.scripts;
        for change in journal.drain(checkpoint.journal_len..).rev() {
            match change {
                Change::Script(sha1, old) => drop(cache.replace(sha1, old)),
                Change::Scripts(old) => *cache = old,
                Change::Library(name, old) => drop(self.functions.replace(&name, old)),
                Change::Libraries(old) => self.functions = old,
            }
        }
    }

    /// Sets or removes a function library.
    pub(super) fn replace_library(&mut self, name: &str, new: Option<Arc<Library>>) {
        let old = self.functions.replace(name, new);
        self.scripts.journal.push(Change::Library(name.into(), old));
    }

    pub(super) fn clear_libraries(&mut self) {
        self.scripts.journal.push(Change::Libraries(std::mem::take(&mut self.functions)));
    }
}

impl PartialEq for Scripts {
    fn eq(&self, other: &Self) -> bool {
        self.cache == other.cache
    }
}

impl Eq for Scripts {}

impl PartialEq for Source {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Source {}

impl Scripts {
    /// The digest of each cached script, and its rank.
    pub(in crate::machine) fn digests(&self) -> Vec<(String, u64)> {
        let known = self.cache.known.iter();
        known.map(|(sha1, (rank, _))| (sha1.escape_ascii().to_string(), *rank)).collect()
    }

    /// Begins a log entry.
    pub(in crate::machine) fn begin(&mut self) {
        self.journal.clear();
        (self.runs, self.spent, self.spent_max) = (0, 0, u64::MAX);
        (self.is_memory_full, self.has_rejected, self.lacked_memory) = (false, false, false);
    }

    /// The seed for the random numbers of the next run.
    pub(super) const fn seed(&mut self, entry: u64) -> u32 {
        self.runs += 1;
        // Mix the bits, so that consecutive seeds are not correlated.
        let mixed = (entry << 12 ^ self.runs as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (mixed >> 32) as u32
    }

    /// Finds a script, and records its use.
    pub(super) fn find(&mut self, sha1: &Sha1, usage: Usage) -> Option<Script> {
        let (rank, source) = self.cache.known.get_mut(sha1)?;
        let new = usage.rank() | *rank & LOADED;
        if new != *rank {
            self.journal.push(Change::Script(*sha1, Some((*rank, Arc::clone(source)))));
            *rank = new;
        }
        let compile = || compile(&source.text, usage.version).ok();
        source.compiled(usage.version).get_or_init(compile).clone()
    }

    /// Adds a script, if it compiles.
    pub(super) fn add(
        &mut self,
        sha1: &Sha1,
        text: &[u8],
        usage: Usage,
    ) -> Result<Script, Failure> {
        if text.len() > TEXT_MAX {
            let error = format!("ERR the script has {} bytes, and may have {TEXT_MAX}", text.len());
            return Err(Failure::Limit(Limit::Size(error)));
        }
        let script = compile(text, usage.version)?;
        let source = Source::new(text);
        source.compiled(usage.version).get_or_init(|| Some(script.clone()));
        self.replace(*sha1, Some((usage.rank(), source)));
        while self.cache.known.len() > SCRIPTS_MAX || self.cache.bytes > BYTES_MAX {
            let Some(victim) = self.cache.victim(usage.version) else { break };
            self.replace(victim, None);
        }
        Ok(script)
    }

    fn replace(&mut self, sha1: Sha1, new: Option<(u64, Arc<Source>)>) {
        let old = self.cache.replace(sha1, new);
        self.journal.push(Change::Script(sha1, old));
    }

    pub(super) fn clear(&mut self) {
        self.journal.push(Change::Scripts(std::mem::take(&mut self.cache)));
    }

    /// Restores a script from a snapshot.
    pub(in crate::machine) fn restore(&mut self, text: &[u8], rank: u64) {
        self.cache.replace(sha1(text), Some((rank, Source::new(text))));
    }

    /// Returns the source of a script, without updating its rank.
    pub(super) fn text(&self, sha1: &[u8]) -> Option<&[u8]> {
        self.cache.known.get(&parse_sha1(sha1)?).map(|(_, source)| &*source.text)
    }

    /// All scripts with their ranks, for a snapshot.
    pub(in crate::machine) fn all(&self) -> Vec<(u64, Arc<[u8]>)> {
        self.cache.known.values().map(|(rank, source)| (*rank, Arc::clone(&source.text))).collect()
    }
}

/// One use of a script.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usage {
    entry: u64,
    version: ClusterVersion,
    is_load: bool,
}

impl Usage {
    pub(super) fn new(keys: &Keyspace, is_load: bool) -> Self {
        Self { entry: keys.entry(), version: keys.version(), is_load }
    }

    const fn rank(self) -> u64 {
        if self.is_load && self.version.prefers_loaded_scripts() {
            self.entry | LOADED
        } else {
            self.entry
        }
    }
}

impl Cache {
    fn replace(
        &mut self,
        sha1: Sha1,
        new: Option<(u64, Arc<Source>)>,
    ) -> Option<(u64, Arc<Source>)> {
        self.bytes += new.as_ref().map_or(0, |(_, source)| source.text.len());
        let old = match new {
            Some(new) => self.known.insert(sha1, new),
            None => self.known.remove(&sha1),
        };
        self.bytes -= old.as_ref().map_or(0, |(_, source)| source.text.len());
        old
    }

    /// The script to evict. Ties are broken by SHA-1.
    fn victim(&self, version: ClusterVersion) -> Option<Sha1> {
        let ranks = || self.known.iter().map(|(sha1, (rank, _))| (*rank, sha1));
        let evaluated = ranks().filter(|(rank, _)| *rank < LOADED).count();
        let lowest =
            if version.prefers_loaded_scripts() && evaluated <= EVALUATED_MIN { LOADED } else { 0 };
        ranks().filter(|(rank, _)| *rank >= lowest).min().map(|(_, sha1)| *sha1)
    }
}

impl Source {
    fn new(text: &[u8]) -> Arc<Self> {
        Arc::new(Self { text: text.into(), compiled: Default::default() })
    }

    fn compiled(&self, version: ClusterVersion) -> &OnceLock<Option<Script>> {
        &self.compiled[version.lua_variant()]
    }
}

fn compile(text: &[u8], version: ClusterVersion) -> Result<Script, String> {
    let flags = Flags::of_script(text, version)?;
    let chunk = super::compile_chunk(CHUNK, text, version)
        .map_err(|error| format!("ERR Error compiling script (new function): {error}"))?;
    Ok(Script { chunk, flags })
}

pub(super) fn sha1(text: &[u8]) -> Sha1 {
    let digest = sha1_smol::Sha1::from(text).digest().bytes();
    let digit = |at: usize| digest[at / 2] >> (4 - at % 2 * 4) & 15;
    std::array::from_fn(|at| b"0123456789abcdef"[usize::from(digit(at))])
}

/// Normalizes a client's SHA-1 to lowercase. Returns `None` if its length is wrong.
pub(super) fn parse_sha1(digits: &[u8]) -> Option<Sha1> {
    let mut sha1 = Sha1::try_from(digits).ok()?;
    sha1.make_ascii_lowercase();
    Some(sha1)
}
