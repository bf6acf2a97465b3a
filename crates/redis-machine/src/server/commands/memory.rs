//! `MEMORY`, except for `USAGE`, which the state machine executes.

use crate::Replies;
use crate::server::counters;
use crate::server::shared::Shared;
use crate::server::subcommands;

impl Shared {
    pub(super) fn memory(&self, call: &[&[u8]], replies: &mut Replies<'_>) {
        match &call[1].to_ascii_uppercase()[..] {
            b"DOCTOR" => replies.bulk(self.doctor().as_bytes()),
            // Freed memory is already returned to the system.
            b"PURGE" => replies.ok(),
            b"MALLOC-STATS" => replies.bulk(b"Stats not supported for the current allocator"),
            b"STATS" => {
                let (weight, keys) = self.weight();
                let resident = counters::resident_bytes().unwrap_or(0) as i64;
                let stats = [
                    ("total.allocated", weight),
                    ("keys.count", keys),
                    ("keys.bytes-per-key", weight / keys.max(1)),
                    ("dataset.bytes", weight),
                    ("allocator.resident", resident),
                ];
                replies.map(stats.len());
                for (name, value) in stats {
                    replies.bulk(name.as_bytes());
                    replies.integer(value);
                }
            }
            _ => subcommands::help("MEMORY", replies),
        }
    }

    /// Returns the keys' estimated memory usage, and the key count.
    fn weight(&self) -> (i64, i64) {
        let query = |node: &crate::Node| {
            (node.machine().weight_bytes() as i64, node.machine().keys_len() as i64)
        };
        self.runtime.inspect(query).unwrap_or_default()
    }

    fn doctor(&self) -> String {
        let settings = self.runtime.inspect(|node| *node.machine().settings()).unwrap_or_default();
        let max = i64::try_from(settings.memory(self.settings.memory).bytes_max);
        let ((weight, keys), max) = (self.weight(), max.unwrap_or(i64::MAX));
        let share = 100 * weight / max.max(1);
        match max {
            0 => format!(
                "{keys} keys may need {weight} bytes. There is no limit: see --memory-max, or CONFIG SET maxmemory."
            ),
            _ if share >= 90 => format!(
                "{keys} keys may need {weight} bytes, {share}% of maxmemory. Beyond it, writes are refused that could need more."
            ),
            _ => format!("{keys} keys may need {weight} bytes, {share}% of maxmemory."),
        }
    }
}
