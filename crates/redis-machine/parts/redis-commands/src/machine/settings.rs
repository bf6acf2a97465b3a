//! Replicated settings: the part of `CONFIG SET` that applies to the whole cluster.
//!
//! These calls exist from cluster version 5 on. They are not in the command table, so neither
//! clients nor scripts can send them.
//!
//! | call | effect | reply |
//! |---|---|---|
//! | `SETTINGS name value ...` | sets the values atomically | `OK` |
//! | `SETTINGS` | none | one line with `name=value` for each setting that has a value |
//! | `LIMIT bytes policy` | records the leader's options, which apply until `maxmemory` and `maxmemory-policy` are set | none |
//!
//! A cluster that was founded at version 9 or later stores that it has a default limit, but not the
//! number. A leader without the option writes its own default with `LIMIT`.

use std::ops::RangeInclusive;

use super::notifications::classes::{format_event_classes, parse_event_classes};
use super::{Args, number, saturated};
use crate::eviction::{Memory, MemoryOptions};
use crate::{CallsBuilder, Eviction, Replies};

/// The name of the call that reads and writes settings.
pub const SETTINGS: &[u8] = b"SETTINGS";

const SCRIPT_STEPS: RangeInclusive<i64> = 1_000..=10_000_000_000;

/// The settings in force. They are replicated state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The budget of one script.
    pub script_steps: u64,
    /// The classes of `notify-keyspace-events`. If it was never set, the default classes apply.
    pub(crate) event_classes: Option<u16>,
    /// `maxmemory`, if it was ever set.
    bytes_max: Option<u64>,
    /// `maxmemory-policy`, if it was ever set.
    eviction: Option<Eviction>,
    /// The options of the last leader that wrote `LIMIT`.
    leader_bytes_max: u64,
    leader_eviction: Eviction,
    /// Whether [`MemoryOptions::default_bytes_max`] applies.
    pub(super) has_default_limit: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            script_steps: 50_000_000,
            event_classes: None,
            bytes_max: None,
            eviction: None,
            leader_bytes_max: 0,
            leader_eviction: Memory::default().eviction,
            has_default_limit: false,
        }
    }
}

impl Settings {
    /// The names of the replicated settings.
    pub const NAMES: [&str; 4] =
        ["maxmemory", "maxmemory-policy", "notify-keyspace-events", "script-max-steps"];

    /// The word in the reply to `SETTINGS` of a cluster that has a default limit.
    pub const DEFAULT_LIMIT: &str = "default-limit";

    /// Sets one value. Errors use Redis' wording.
    pub fn set(&mut self, name: &[u8], value: &[u8]) -> Result<(), String> {
        match name {
            b"maxmemory" => {
                self.bytes_max = Some(size(value).ok_or("argument must be a memory value")?);
            }
            b"maxmemory-policy" => self.eviction = Some(policy(value)?),
            b"notify-keyspace-events" => {
                let invalid = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
                self.event_classes = Some(parse_event_classes(value).ok_or(invalid)?);
            }
            b"script-max-steps" => {
                let steps =
                    number(value).map_err(|_| "argument couldn't be parsed into an integer")?;
                if !SCRIPT_STEPS.contains(&steps) {
                    let (min, max) = SCRIPT_STEPS.into_inner();
                    return Err(format!("argument must be between {min} and {max} inclusive"));
                }
                self.script_steps = steps as u64;
            }
            _ => return Err("unknown setting".into()),
        }
        Ok(())
    }

    /// Executes `SETTINGS`.
    pub(super) fn execute(&mut self, pairs: Args<'_>, out: &mut Replies<'_>) {
        if pairs.is_empty() {
            return self.report(out);
        }
        let mut new = *self;
        let outcome = pairs.chunks(2).try_for_each(|pair| match pair {
            [name, value] => new.set(name, value),
            _ => Err("syntax error".into()),
        });
        match outcome {
            Ok(()) => {
                *self = new;
                out.ok();
            }
            Err(reason) => out.error(&format!("ERR {reason}")),
        }
    }

    /// Applies a `LIMIT` call from the log, or a snapshot call from [`write`](Self::write). Ignores
    /// other calls.
    pub(super) fn load(&mut self, call: Args<'_>) {
        match call {
            [b"LIMIT", bytes, name] => {
                if let (Some(bytes_max), Ok(eviction)) = (size(bytes), policy(name)) {
                    self.leader_bytes_max = bytes_max;
                    self.leader_eviction = eviction;
                }
            }
            [b"SETTING", b"event-classes", bits] => {
                self.event_classes = number(bits).ok().map(|bits| bits as u16);
            }
            [b"SETTING", b"default-limit"] => self.has_default_limit = true,
            [b"SETTING", name, value] => drop(self.set(name, value)),
            _ => {}
        }
    }

    /// The effective memory limit, given the leader's options as defaults.
    #[inline]
    pub fn memory(&self, options: MemoryOptions) -> Memory {
        let options = options.resolve(self.has_default_limit);
        Memory {
            bytes_max: self.bytes_max.map_or(options.bytes_max, saturated),
            eviction: self.eviction.unwrap_or(options.eviction),
        }
    }

    /// The memory limit that the machine enforces.
    pub fn memory_in_force(&self) -> Memory {
        let eviction = self.eviction.unwrap_or(self.leader_eviction);
        Memory { bytes_max: saturated(self.limit_in_force_bytes()), eviction }
    }

    /// The size of that limit, or zero. It does not depend on the pointer width.
    pub(super) fn limit_in_force_bytes(&self) -> u64 {
        self.bytes_max.unwrap_or(self.leader_bytes_max)
    }

    /// Appends the `LIMIT` call that replicates the leader's options.
    pub fn write_limit(&self, options: MemoryOptions, calls: &mut CallsBuilder) {
        let options = options.resolve(self.has_default_limit);
        push_limit(options.bytes_max as u64, options.eviction, calls);
    }

    /// Appends the snapshot calls. Defaults are included, so that a later release can change them.
    pub(super) fn write(&self, calls: &mut CallsBuilder) {
        push_limit(self.leader_bytes_max, self.leader_eviction, calls);
        // Store the bits, because the `CONFIG GET` format can omit a class.
        let classes = self.event_classes.map(|bits| ("event-classes", bits.to_string()));
        for (name, value) in self.limits().chain(classes) {
            calls.push([&b"SETTING"[..], name.as_bytes(), value.as_bytes()]);
        }
        if self.has_default_limit {
            calls.push(["SETTING", Self::DEFAULT_LIMIT].map(str::as_bytes));
        }
    }

    /// Writes the reply to `SETTINGS` without arguments.
    pub(super) fn report(&self, out: &mut Replies<'_>) {
        let events = ("notify-keyspace-events", format_event_classes(self.event_classes));
        let pairs = self.limits().chain([events]).map(|(name, value)| format!("{name}={value}"));
        let default = self.has_default_limit.then(|| Self::DEFAULT_LIMIT.to_owned());
        out.status(&pairs.chain(default).collect::<Vec<_>>().join(" "));
    }

    /// Appends the reply to `SETTINGS`, with the limit in force for the memory settings that the
    /// cluster lacks.
    pub fn report_in_force(&self, replies: &mut Vec<u8>) {
        let Memory { eviction, .. } = self.memory_in_force();
        let bytes_max = Some(self.limit_in_force_bytes());
        Self { bytes_max, eviction: Some(eviction), ..*self }.report(&mut Replies::new(replies, 2));
    }

    fn limits(&self) -> impl Iterator<Item = (&'static str, String)> {
        let limits = [
            self.bytes_max.map(|bytes| ("maxmemory", bytes.to_string())),
            self.eviction.map(|policy| ("maxmemory-policy", policy.name().into())),
            Some(("script-max-steps", self.script_steps.to_string())),
        ];
        limits.into_iter().flatten()
    }
}

fn push_limit(bytes_max: u64, eviction: Eviction, calls: &mut CallsBuilder) {
    calls.push([&b"LIMIT"[..], bytes_max.to_string().as_bytes(), eviction.name().as_bytes()]);
}

fn policy(name: &[u8]) -> Result<Eviction, String> {
    Eviction::from_name(&String::from_utf8_lossy(name).to_lowercase()).ok_or_else(|| {
        let names: Vec<&str> = Eviction::names().collect();
        format!("argument(s) must be one of the following: {}", names.join(", "))
    })
}

/// Parses a size in Redis' notation: `100`, `5k`, `5kb`, `2gb`.
fn size(value: &[u8]) -> Option<u64> {
    let text = std::str::from_utf8(value).ok()?.to_lowercase();
    let digits = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let unit = match &text[digits.len()..] {
        "" | "b" => 1,
        "k" => 1_000,
        "kb" => 1 << 10,
        "m" => 1_000_000,
        "mb" => 1 << 20,
        "g" => 1_000_000_000,
        "gb" => 1 << 30,
        _ => return None,
    };
    digits.parse::<u64>().ok()?.checked_mul(unit)
}

#[cfg(test)]
mod tests {
    use super::size;

    #[test]
    fn sizes_parse_as_in_redis() {
        let sizes = ["100", "5k", "5KB", "1gb", "-1", "mb", "5x", "99999999999gb"];
        let read = sizes.map(|text| size(text.as_bytes()));
        assert_eq!(read[..4], [Some(100), Some(5_000), Some(5_120), Some(1 << 30)]);
        assert_eq!(read[4..], [None; 4]);
    }
}
