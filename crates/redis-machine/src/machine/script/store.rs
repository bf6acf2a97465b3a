//! The scripts that `EVALSHA` finds. They are part of the state: snapshots have them.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use crate::lua::Chunk;

/// So many scripts are kept, with so many bytes. Those that were not used for longest go.
const SCRIPTS_MAX: usize = 1_000;
const BYTES_MAX: usize = 8 << 20;

/// The longest script.
pub(super) const TEXT_MAX: usize = 128 << 10;

#[derive(Clone, Debug, Default)]
pub(in crate::machine) struct Scripts {
    /// By SHA-1, with the entry of the log that used them last.
    known: BTreeMap<Box<str>, (u64, Kept)>,
    bytes: usize,
    /// What the scripts of the present entry may still take.
    pub(super) steps: u64,
    /// How many scripts the present entry has run.
    runs: u32,
    /// Scripts of the present entry may not need more memory.
    pub(in crate::machine) is_memory_full: bool,
    /// The steps that all scripts of the present entry have taken.
    pub(in crate::machine) spent: u64,
    /// A script takes no step that would raise `spent` above this. Each entry starts without a bound.
    pub(in crate::machine) spent_max: u64,
    /// Whether one of our limits has rejected a script since this was last cleared.
    pub(in crate::machine) has_rejected: bool,
}

#[derive(Clone, Debug)]
struct Kept {
    text: Arc<[u8]>,
    /// Compiled when it is used first: after a snapshot, most are not used.
    script: OnceLock<Option<Script>>,
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) sha1: Arc<str>,
    pub(super) chunk: Chunk,
    pub(super) only_reads: bool,
}

/// The same scripts, whether they are compiled or not.
impl PartialEq for Scripts {
    fn eq(&self, other: &Self) -> bool {
        let all = |scripts: &Self| {
            let known = scripts.known.iter();
            known
                .map(|(sha1, (used, kept))| (sha1.clone(), *used, Arc::clone(&kept.text)))
                .collect::<Vec<_>>()
        };
        all(self) == all(other)
    }
}

impl Eq for Scripts {}

impl Scripts {
    /// Begins an entry of the log.
    pub(in crate::machine) const fn begin(&mut self) {
        (self.steps, self.runs) = (super::STEPS_MAX, 0);
        self.is_memory_full = false;
        (self.spent, self.spent_max, self.has_rejected) = (0, u64::MAX, false);
    }

    /// The seed for the random numbers of the next run.
    pub(super) const fn seed(&mut self, revision: u64) -> u32 {
        self.runs += 1;
        // Neighbours shall not look alike.
        let mixed = (revision << 12 ^ self.runs as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (mixed >> 32) as u32
    }

    /// The script with this SHA-1, in any case.
    pub(super) fn find(&mut self, sha1: &[u8], revision: u64) -> Option<Script> {
        let sha1 = std::str::from_utf8(sha1).ok()?.to_ascii_lowercase();
        let (used, kept) = self.known.get_mut(&*sha1)?;
        *used = revision;
        let compile = || compile(&sha1, &kept.text).ok();
        kept.script.get_or_init(compile).clone()
    }

    pub(super) fn contains(&self, sha1: &[u8]) -> bool {
        let sha1 = String::from_utf8_lossy(sha1).to_ascii_lowercase();
        self.known.contains_key(&*sha1)
    }

    /// Adds a script that compiles.
    pub(super) fn add(&mut self, text: &[u8], revision: u64) -> Result<Script, String> {
        if text.len() > TEXT_MAX {
            return Err(format!(
                "ERR the script has {} bytes, and may have {TEXT_MAX}",
                text.len()
            ));
        }
        let sha1 = sha1(text);
        let script = compile(&sha1, text)?;
        self.keep(&sha1, text, revision);
        if let Some((_, kept)) = self.known.get(&*sha1) {
            let _ = kept.script.set(Some(script.clone()));
        }
        while self.known.len() > SCRIPTS_MAX || self.bytes > BYTES_MAX {
            // Scripts of one entry are told apart by their names.
            let oldest = self.known.iter().min_by_key(|(sha1, (used, _))| (*used, *sha1));
            let Some(oldest) = oldest.map(|(sha1, _)| sha1.clone()) else { break };
            if let Some((_, kept)) = self.known.remove(&oldest) {
                self.bytes -= kept.text.len();
            }
        }
        Ok(script)
    }

    fn keep(&mut self, sha1: &str, text: &[u8], revision: u64) {
        let kept = Kept { text: text.into(), script: OnceLock::new() };
        if self.known.insert(sha1.into(), (revision, kept)).is_none() {
            self.bytes += text.len();
        }
    }

    pub(super) fn clear(&mut self) {
        (self.known, self.bytes) = (BTreeMap::new(), 0);
    }

    /// All scripts with the entries that used them last, for a snapshot.
    pub(in crate::machine) fn all(&self) -> Vec<(u64, Arc<[u8]>)> {
        self.known.values().map(|(used, kept)| (*used, Arc::clone(&kept.text))).collect()
    }

    /// Puts a script of a snapshot back.
    pub(in crate::machine) fn restore(&mut self, text: &[u8], used: u64) {
        self.keep(&sha1(text), text, used);
    }
}

fn compile(sha1: &str, text: &[u8]) -> Result<Script, String> {
    let only_reads = flags(text)?;
    let chunk = Chunk::compile(text)
        .map_err(|fault| format!("ERR Error compiling script (new function): {fault}"))?;
    Ok(Script { sha1: sha1.into(), chunk, only_reads })
}

/// Whether the first line, such as `#!lua flags=no-writes`, says that the script only reads.
fn flags(text: &[u8]) -> Result<bool, String> {
    let Some(line) = text.strip_prefix(b"#!") else {
        return Ok(false);
    };
    let line = line.split(|&byte| byte == b'\n').next().unwrap_or_default();
    let line = String::from_utf8_lossy(line);
    let mut words = line.split_whitespace();
    let engine = words.next().unwrap_or_default();
    if engine != "lua" {
        return Err(format!("ERR Unexpected engine in script shebang: {engine}"));
    }
    let mut only_reads = false;
    for word in words {
        let Some(flags) = word.strip_prefix("flags=") else {
            return Err(format!("ERR Unknown lua shebang option: {word}"));
        };
        for flag in flags.split(',') {
            match flag {
                "no-writes" => only_reads = true,
                "allow-oom" | "allow-stale" | "no-cluster" | "allow-cross-slot-keys" => {}
                _ => return Err(format!("ERR Unexpected flag in script shebang: {flag}")),
            }
        }
    }
    Ok(only_reads)
}

/// In 40 hexadecimal digits.
pub(super) fn sha1(text: &[u8]) -> String {
    sha1_smol::Sha1::from(text).digest().to_string()
}
