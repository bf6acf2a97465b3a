//! `CONFIG`: the server's settings under their Redis names. Some clients check them before they
//! start.
//!
//! | setting | `CONFIG SET` |
//! |---|---|
//! | those of [`Settings::NAMES`] | is a log entry, and `CONFIG GET` is a linearizable read |
//! | client limit, slow log, latency monitor | applies to this node until it exits, once the cluster has accepted the other pairs |
//! | all others | accepts only the current value |

use redis_commands::internal::{SETTINGS, Settings, glob_matches};

use crate::server::arguments::parse;
use crate::server::connection::{Addition, CLIENTS_MAX, Connection, Next, Part, Pending, Stage};
use crate::server::shared::Shared;
use crate::server::slowlog;
use crate::server::subcommands;
use crate::{CallsBuilder, Replies, VALUE_BYTES_MAX};

/// A validated change to one setting.
enum Change {
    Nothing,
    ClientsMax(usize),
    LatencyThreshold(u64),
    Replicated(String, Vec<u8>),
    SlowerThan(i64),
    SlowlogLen(usize),
}

impl Shared {
    /// Executes `CONFIG` locally, or returns the request that the cluster must execute first.
    pub(super) fn config(&mut self, call: &[&[u8]], connection: &mut Connection) -> Option<Next> {
        let mut calls = CallsBuilder::default();
        let Some(part) = self.replicate_config(call, &mut calls) else {
            self.finish_config(call, b"", &mut connection.replies());
            return None;
        };
        connection.stage = Stage::Waiting(Pending::Calls(1, vec![Addition { index: 0, part }]));
        let is_read = call[1].eq_ignore_ascii_case(b"GET");
        Some(Next::Submit { calls: calls.finish(connection.protocol), is_read })
    }

    /// Appends the `SETTINGS` call that the cluster must execute for a valid `CONFIG` command, if
    /// one is needed. Pass its reply to [`Self::finish_config`].
    pub(super) fn replicate_config(
        &self,
        call: &[&[u8]],
        calls: &mut CallsBuilder,
    ) -> Option<Part> {
        match (&call[1].to_ascii_uppercase()[..], &call[2..]) {
            (b"GET", patterns)
                if Settings::NAMES.iter().any(|name| is_requested(patterns, name)) =>
            {
                calls.push([SETTINGS]);
            }
            (b"SET", pairs) if pairs.len().is_multiple_of(2) => {
                let changes = self.changes(pairs).ok()?;
                let mut arguments = vec![SETTINGS];
                for change in &changes {
                    if let Change::Replicated(name, value) = change {
                        arguments.extend([name.as_bytes(), value]);
                    }
                }
                (arguments.len() > 1).then(|| calls.push(arguments))?;
            }
            _ => return None,
        }
        Some(Part::Config(call.iter().map(|argument| argument.to_vec()).collect()))
    }

    /// Completes `CONFIG`. `cluster` is the successful reply to `SETTINGS`, or empty if none was
    /// needed.
    pub(in crate::server) fn finish_config(
        &mut self,
        call: &[&[u8]],
        cluster: &[u8],
        replies: &mut Replies<'_>,
    ) {
        let cluster = cluster.strip_prefix(b"+").and_then(|line| std::str::from_utf8(line).ok());
        match (&call[1].to_ascii_uppercase()[..], &call[2..]) {
            (b"GET", patterns) => {
                let words = || cluster.unwrap_or_default().split_whitespace();
                let has_default_limit = words().any(|word| word == Settings::DEFAULT_LIMIT);
                let mut found = self.local_settings(has_default_limit);
                found.retain(|(name, _)| is_requested(patterns, name));
                replies.map(found.len());
                for (name, own) in &found {
                    let value = words().find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
                    replies.bulk(name.as_bytes());
                    replies.bulk(value.unwrap_or(own).as_bytes());
                }
            }
            (b"SET", pairs) if pairs.len().is_multiple_of(2) => match self.changes(pairs) {
                Err(text) => replies.error(&text),
                Ok(changes) => {
                    changes.into_iter().for_each(|change| self.change(change));
                    replies.ok();
                }
            },
            (b"SET", _) => replies.error("ERR syntax error"),
            (b"RESETSTAT", _) => {
                self.reset_counts();
                replies.ok();
            }
            (b"REWRITE", _) => replies.error("ERR The server is running without a config file"),
            _ => subcommands::help("CONFIG", replies),
        }
    }

    /// Validates all new values. If one is rejected, none is applied.
    fn changes(&self, pairs: &[&[u8]]) -> Result<Vec<Change>, String> {
        let known = self.local_settings(false);
        let names =
            pairs.iter().step_by(2).map(|name| String::from_utf8_lossy(name).to_lowercase());
        let names: Vec<String> = names.collect();

        let mut changes = Vec::new();
        for (index, (name, value)) in names.iter().zip(pairs.iter().skip(1).step_by(2)).enumerate()
        {
            let Some((_, old)) = known.iter().find(|(own, _)| own == name) else {
                return Err(format!(
                    "ERR Unknown option or number of arguments for CONFIG SET - '{name}'"
                ));
            };
            let change = match names[..index].contains(name) {
                true => Err("duplicate parameter".to_owned()),
                false => change(name, old, value),
            };
            changes.push(change.map_err(|reason| {
                format!("ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}")
            })?);
        }
        Ok(changes)
    }

    fn change(&mut self, change: Change) {
        match change {
            Change::Nothing | Change::Replicated(..) => {}
            Change::ClientsMax(clients) => self.settings.clients_max = clients,
            Change::LatencyThreshold(threshold_ms) => self.slow.threshold_ms = threshold_ms,
            Change::SlowerThan(micros) => self.slow.slower_than_us = micros,
            Change::SlowlogLen(len) => self.slow.set_len_max(len),
        }
    }

    fn local_settings(&self, has_default_limit: bool) -> Vec<(&'static str, String)> {
        let memory = self.settings.memory.resolve(has_default_limit);
        let text = str::to_owned;
        vec![
            ("appendfsync", text("always")),
            ("appendonly", text("yes")),
            ("bind", self.address.ip().to_string()),
            ("cluster-enabled", text("yes")),
            ("databases", text("1")),
            ("latency-monitor-threshold", self.slow.threshold_ms.to_string()),
            ("maxclients", self.settings.clients_max.to_string()),
            ("maxmemory", memory.bytes_max.to_string()),
            ("maxmemory-policy", text(memory.eviction.name())),
            ("notify-keyspace-events", text("AKE")),
            ("port", self.address.port().to_string()),
            ("proto-max-bulk-len", VALUE_BYTES_MAX.to_string()),
            ("save", text("")),
            ("script-max-steps", Settings::default().script_steps.to_string()),
            ("slowlog-log-slower-than", self.slow.slower_than_us.to_string()),
            ("slowlog-max-len", self.slow.len_max.to_string()),
            ("timeout", text("0")),
        ]
    }
}

fn is_requested(patterns: &[&[u8]], name: &str) -> bool {
    patterns.iter().any(|pattern| glob_matches(&pattern.to_ascii_lowercase(), name.as_bytes()))
}

fn change(name: &str, old: &str, value: &[u8]) -> Result<Change, String> {
    let number = |min: i64, max: i64| {
        let number: i64 = parse(value).ok_or("argument couldn't be parsed into an integer")?;
        let is_valid = (min..=max).contains(&number);
        is_valid
            .then_some(number)
            .ok_or_else(|| format!("argument must be between {min} and {max} inclusive"))
    };

    Ok(match name {
        "latency-monitor-threshold" => Change::LatencyThreshold(number(0, i64::MAX)? as u64),
        "maxclients" => Change::ClientsMax(number(1, CLIENTS_MAX as i64)? as usize),
        "slowlog-log-slower-than" => Change::SlowerThan(number(-1, i64::MAX)?),
        "slowlog-max-len" => Change::SlowlogLen(number(0, slowlog::LEN_MAX as i64)? as usize),
        _ if Settings::NAMES.contains(&name) => {
            Settings::default().set(name.as_bytes(), value)?;
            Change::Replicated(name.into(), value.into())
        }
        _ if old.as_bytes() == value => Change::Nothing,
        _ => return Err("can't set immutable config".into()),
    })
}
