//! `INFO commandstats`: call counts and latencies by command.

use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::time::Duration;

use redis_commands::internal::{CallCount, first_len};

use super::slowlog::Histogram;
use crate::{Access, CommandSpec, Replies};

/// Statistics by command name.
#[derive(Debug, Default)]
pub(super) struct CommandStats(BTreeMap<&'static str, Tally>);

#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    calls: u64,
    micros: u64,
    rejected: u64,
    failed: u64,
    times: Histogram,
}

impl CommandStats {
    /// Counts `calls` calls of a command.
    pub(super) fn count(&mut self, command: &'static str, calls: u64) {
        if calls > 0 {
            self.0.entry(command).or_default().calls += calls;
        }
    }

    /// Records the latency and errors of a completed request. A pipeline is attributed to its last
    /// command.
    pub(super) fn end(
        &mut self,
        command: &'static str,
        time: Duration,
        replies: &[u8],
        calls: usize,
    ) {
        let tally = self.0.entry(command).or_default();
        tally.micros += time.as_micros() as u64;
        tally.times.add(time, calls as u64);
        tally.failed += errors(replies, calls);
    }

    /// Records a command that was dispatched locally. For a keyspace command, an error here means
    /// that it was rejected without being executed.
    pub(super) fn record_local(&mut self, spec: &CommandSpec, is_error: bool) {
        let tally = self.0.entry(spec.name).or_default();
        let is_rejected = is_error && spec.access() != Access::Connection;
        tally.calls += u64::from(!is_rejected);
        tally.rejected += u64::from(is_rejected);
        tally.failed += u64::from(is_error && !is_rejected);
    }

    /// `LATENCY HISTOGRAM`, for the named commands, or for all if `names` is empty.
    pub(super) fn histograms(&self, names: &[&[u8]], replies: &mut Replies<'_>) {
        let is_requested = |name: &str| {
            names.is_empty() || names.iter().any(|it| it.eq_ignore_ascii_case(name.as_bytes()))
        };
        let found =
            self.0.iter().filter(|(name, tally)| is_requested(name) && !tally.times.is_empty());
        let found: Vec<_> = found.collect();

        replies.map(found.len());
        for (name, tally) in found {
            replies.bulk(name.to_lowercase().as_bytes());
            replies.map(2);
            replies.bulk(b"calls");
            replies.integer(tally.calls as i64);
            replies.bulk(b"histogram_usec");
            tally.times.write(replies);
        }
    }

    /// Writes the `INFO` section. The time of a command that a script calls is attributed to the
    /// script.
    pub(super) fn write(
        &self,
        script_calls: &BTreeMap<&'static str, CallCount>,
        text: &mut String,
    ) -> fmt::Result {
        let mut all = self.0.clone();
        for (command, count) in script_calls {
            let tally = all.entry(command).or_default();
            tally.calls += count.calls;
            tally.failed += count.failed;
        }

        text.push_str("# Commandstats\r\n");
        for (command, Tally { calls, micros, rejected, failed, .. }) in all {
            let each = micros as f64 / calls.max(1) as f64;
            let name = command.to_lowercase();
            write!(
                text,
                "cmdstat_{name}:calls={calls},usec={micros},usec_per_call={each:.2},rejected_calls={rejected},\
                 failed_calls={failed}\r\n"
            )?;
        }
        Ok(())
    }
}

/// Counts the error replies. If the replies are long, only the first is checked.
fn errors(mut replies: &[u8], calls: usize) -> u64 {
    if calls == 1 || replies.len() > 64 * calls {
        return replies.starts_with(b"-").into();
    }
    let mut count = 0;
    if !replies.contains(&b'-') {
        return count;
    }
    while let Some(len) = first_len(replies).filter(|_| !replies.is_empty()) {
        count += u64::from(replies[0] == b'-');
        replies = &replies[len..];
    }
    count
}

#[cfg(test)]
mod tests {
    use super::errors;

    #[test]
    fn errors_are_counted_among_short_replies() {
        assert_eq!(errors(b"-ERR a\r\n", 1), 1);
        assert_eq!(errors(b"+OK\r\n-ERR a\r\n:1\r\n-ERR b\r\n", 4), 2);
        assert_eq!(errors(b"", 2), 0);
    }
}
