//! `SLOWLOG` and `LATENCY`.
//!
//! A command is timed from its arrival to its reply, which includes replication and fsync on a
//! majority. The last command of a pipeline represents the whole pipeline.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::arguments::parse;
use super::connection::Connection;
use super::subcommands;
use crate::Replies;

/// The upper bound on `slowlog-max-len`.
pub(super) const LEN_MAX: usize = 10_000;
const ARGUMENTS_MAX: usize = 32;
const ARGUMENT_BYTES_MAX: usize = 128;
/// The maximum number of latency samples.
const SAMPLES_MAX: usize = 160;
/// The only latency event that is monitored.
const EVENT: &str = "command";

#[derive(Debug)]
pub(super) struct SlowLog {
    /// `slowlog-log-slower-than`, in microseconds. A negative value disables the slow log.
    pub(super) slower_than_us: i64,
    /// `slowlog-max-len`.
    pub(super) len_max: usize,
    /// `latency-monitor-threshold`. Zero disables the latency monitor.
    pub(super) threshold_ms: u64,
    /// Newest first.
    entries: VecDeque<Entry>,
    next_id: i64,
    /// Latency samples: a Unix time in seconds, and the maximum latency in that second.
    samples: VecDeque<(u64, u64)>,
    longest_ms: u64,
}

#[derive(Debug)]
struct Entry {
    id: i64,
    begin_s: u64,
    time_us: i64,
    arguments: Vec<Vec<u8>>,
    address: String,
    name: Vec<u8>,
}

impl Default for SlowLog {
    fn default() -> Self {
        Self {
            slower_than_us: 10_000,
            len_max: 128,
            threshold_ms: 0,
            entries: VecDeque::new(),
            next_id: 0,
            samples: VecDeque::new(),
            longest_ms: 0,
        }
    }
}

fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

impl SlowLog {
    /// Whether a command of this duration reaches either threshold.
    pub(super) const fn wants(&self, time: Duration) -> bool {
        let is_slow = self.slower_than_us >= 0 && time.as_micros() as i64 >= self.slower_than_us;
        is_slow || self.threshold_ms > 0 && time.as_millis() as u64 >= self.threshold_ms
    }

    pub(super) fn set_len_max(&mut self, len_max: usize) {
        self.len_max = len_max;
        self.entries.truncate(len_max);
    }

    pub(super) fn record(&mut self, call: &[&[u8]], time: Duration, connection: &Connection) {
        let (time_us, time_ms) = (time.as_micros() as i64, time.as_millis() as u64);
        if self.threshold_ms > 0 && time_ms >= self.threshold_ms {
            self.record_sample(now_s(), time_ms);
        }
        if self.slower_than_us < 0 || time_us < self.slower_than_us || self.len_max == 0 {
            return;
        }

        let address = connection.peer_address();
        self.entries.push_front(Entry {
            id: self.next_id,
            begin_s: now_s(),
            time_us,
            arguments: shortened(call),
            address: address.map_or("?:0".to_owned(), |address| address.to_string()),
            name: connection.name.clone(),
        });
        self.next_id += 1;
        self.entries.truncate(self.len_max);
    }

    fn record_sample(&mut self, now_s: u64, time_ms: u64) {
        self.longest_ms = self.longest_ms.max(time_ms);
        match self.samples.back_mut() {
            Some((second, longest)) if *second == now_s => *longest = time_ms.max(*longest),
            _ => self.samples.push_back((now_s, time_ms)),
        }
        if self.samples.len() > SAMPLES_MAX {
            self.samples.pop_front();
        }
    }

    pub(super) fn slowlog(&mut self, call: &[&[u8]], replies: &mut Replies<'_>) {
        match (&call[1].to_ascii_uppercase()[..], &call[2..]) {
            (b"LEN", _) => replies.integer(self.entries.len() as i64),
            (b"RESET", _) => {
                self.entries.clear();
                replies.ok();
            }
            (b"GET", []) => self.list(10, replies),
            (b"GET", [count]) => match parse::<i64>(count).filter(|count| *count >= -1) {
                Some(count) => self.list(usize::try_from(count).unwrap_or(LEN_MAX), replies),
                None => replies.error("ERR count should be greater than or equal to -1"),
            },
            (b"HELP", _) => subcommands::help("SLOWLOG", replies),
            _ => replies.error(&subcommands::too_many("SLOWLOG", call[1])),
        }
    }

    fn list(&self, count: usize, replies: &mut Replies<'_>) {
        replies.array(count.min(self.entries.len()));
        for entry in self.entries.iter().take(count) {
            replies.array(6);
            replies.integer(entry.id);
            replies.integer(entry.begin_s as i64);
            replies.integer(entry.time_us);
            replies.array(entry.arguments.len());
            entry.arguments.iter().for_each(|argument| replies.bulk(argument));
            replies.bulk(entry.address.as_bytes());
            replies.bulk(&entry.name);
        }
    }

    /// `LATENCY`, except for `HISTOGRAM`.
    pub(super) fn latency(&mut self, call: &[&[u8]], replies: &mut Replies<'_>) {
        let is_known_event = call.get(2).is_some_and(|event| *event == EVENT.as_bytes());
        match &call[1].to_ascii_uppercase()[..] {
            b"LATEST" => {
                replies.array(self.samples.len().min(1));
                if let Some(&(second, time_ms)) = self.samples.back() {
                    replies.array(4);
                    replies.bulk(EVENT.as_bytes());
                    for number in [second, time_ms, self.longest_ms] {
                        replies.integer(number as i64);
                    }
                }
            }
            b"HISTORY" => {
                replies.array(if is_known_event { self.samples.len() } else { 0 });
                for &(second, time_ms) in self.samples.iter().filter(|_| is_known_event) {
                    replies.array(2);
                    for number in [second, time_ms] {
                        replies.integer(number as i64);
                    }
                }
            }
            b"RESET" => {
                let is_selected = call.len() == 2 || call[2..].contains(&EVENT.as_bytes());
                let count = usize::from(is_selected && !self.samples.is_empty());
                if is_selected {
                    (self.longest_ms, self.samples) = (0, VecDeque::new());
                }
                replies.integer(count as i64);
            }
            b"GRAPH" if is_known_event && !self.samples.is_empty() => {
                replies.bulk(self.graph().as_bytes())
            }
            b"GRAPH" => {
                let event = String::from_utf8_lossy(call[2]);
                replies.error(&format!("ERR No samples available for event '{event}'"));
            }
            b"DOCTOR" => replies.bulk(self.doctor().as_bytes()),
            _ => subcommands::help("LATENCY", replies),
        }
    }

    /// Draws one line for each of the latest samples.
    fn graph(&self) -> String {
        let now_s = now_s();
        let lines = self.samples.iter().rev().take(20).map(|&(second, time_ms)| {
            let bar = "#".repeat((40 * time_ms / self.longest_ms.max(1)) as usize);
            format!("{:>6} s ago {time_ms:>7} ms {bar}\n", now_s.saturating_sub(second))
        });
        format!("{EVENT} - the longest took {} ms\n", self.longest_ms) + &lines.collect::<String>()
    }

    fn doctor(&self) -> String {
        match (self.threshold_ms, self.samples.len()) {
            (0, _) => "Latency monitoring is disabled: CONFIG SET latency-monitor-threshold <milliseconds> enables it.".into(),
            (threshold, 0) => format!("No command took {threshold} ms or more."),
            (threshold, count) => format!(
                "In {count} of the seconds that are kept, a command took {threshold} ms or more, and the longest {} ms. SLOWLOG GET \
                 names commands. INFO has log_sync_mean_us, the mean time of a write to the disk of this node.",
                self.longest_ms
            ),
        }
    }
}

/// Truncates the arguments for the slow log, and redacts passwords.
fn shortened(call: &[&[u8]]) -> Vec<Vec<u8>> {
    let is_secret = call.first().is_some_and(|name| {
        name.eq_ignore_ascii_case(b"AUTH") || name.eq_ignore_ascii_case(b"HELLO")
    });
    let kept = if call.len() > ARGUMENTS_MAX { ARGUMENTS_MAX - 1 } else { call.len() };

    let mut arguments: Vec<Vec<u8>> = Vec::with_capacity(kept + 1);
    for (index, argument) in call[..kept].iter().enumerate() {
        arguments.push(match argument.get(..ARGUMENT_BYTES_MAX) {
            _ if is_secret && index > 0 => b"(redacted)".to_vec(),
            Some(begin) if argument.len() > begin.len() => {
                let rest = format!("... ({} more bytes)", argument.len() - begin.len());
                [begin, rest.as_bytes()].concat()
            }
            _ => argument.to_vec(),
        });
    }
    if kept < call.len() {
        arguments.push(format!("... ({} more arguments)", call.len() - kept).into_bytes());
    }
    arguments
}

/// A latency histogram, with buckets for up to 1, 2, 4 … microseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Histogram([u64; 32]);

impl Histogram {
    pub(super) fn add(&mut self, time: Duration, calls: u64) {
        let micros = (time.as_micros() as u64).max(1);
        let index = micros.next_power_of_two().trailing_zeros() as usize;
        self.0[index.min(31)] += calls;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0 == [0; 32]
    }

    pub(super) fn write(&self, replies: &mut Replies<'_>) {
        let steps = self.steps();
        replies.map(steps.len());
        for (micros, count) in steps {
            replies.integer(micros);
            replies.integer(count);
        }
    }

    /// The upper bound and the cumulative count of each nonempty bucket.
    fn steps(&self) -> Vec<(i64, i64)> {
        let mut sum = 0;
        let counts = self.0.iter().enumerate().filter(|(_, count)| **count > 0);
        counts
            .map(|(index, &count)| {
                sum += count as i64;
                (1 << index, sum)
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // The expected values are from redis-server 7.0.15.
    #[test]
    fn long_arguments_are_shortened() {
        let names: Vec<String> = (1..=40).map(|number| number.to_string()).collect();
        let mut call: Vec<&[u8]> = vec![b"del"];
        call.extend(names.iter().map(|name| name.as_bytes()));
        let kept = shortened(&call);
        assert_eq!((kept.len(), &kept[31][..]), (32, &b"... (10 more arguments)"[..]));
        let kept = shortened(&[b"set", b"k", &[b'x'; 200]]);
        assert!(kept[2].starts_with(&[b'x'; 128]) && kept[2].ends_with(b"x... (72 more bytes)"));
        assert_eq!(shortened(&[b"set", b"k", &[b'x'; 128]])[2], [b'x'; 128]);
        assert_eq!(shortened(&[b"auth", b"secret"])[1], b"(redacted)");
    }

    #[test]
    fn histogram_counts_are_cumulative() {
        let mut histogram = Histogram::default();
        for micros in [3, 4, 7, 1_000] {
            histogram.add(Duration::from_micros(micros), 1);
        }
        assert_eq!(histogram.steps(), [(4, 2), (8, 3), (1_024, 4)]);
    }
}
