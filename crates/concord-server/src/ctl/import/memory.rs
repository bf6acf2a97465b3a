//! Memory check before an import's first write: estimates whether the keys fit under the memory
//! limit.
//!
//! The source reports the size of a collection in its own encoding, so the estimate can be too
//! high. That is why the import only warns, and detects the actual `OOM` or eviction later.

use std::io;

use super::source::{Key, Kind};
use super::{Run, with_retries};
use crate::say::log;

/// The overhead of a key, in addition to its name and value.
const KEY_BYTES: u64 = 104;

impl Run {
    /// Warns if the keys may not fit. With `keeps_keys`, the cluster's existing keys count too.
    pub(super) fn warn_of_memory(&mut self, keeps_keys: bool) -> io::Result<()> {
        let mut limit_bytes = None;
        with_retries(&mut || {
            limit_bytes = self.target.server.memory_limit()?;
            Ok(())
        })?;
        let Some(limit_bytes) = limit_bytes else { return Ok(()) };

        let mut needed_bytes = self.measure()?;
        if keeps_keys {
            let info = self.target.server.request(&[b"INFO", b"memory"])?.lossy();
            let used =
                info.lines().find_map(|line| line.strip_prefix("used_memory:")?.parse().ok());
            needed_bytes = needed_bytes.saturating_add(used.unwrap_or(0));
        }

        if needed_bytes > limit_bytes as u64 {
            self.progress.clear();
            log!(
                "warning: the keys need a memory limit of about {needed_bytes} bytes, and the cluster has {limit_bytes}. \
                 The import may run out of memory, or evict keys: raise the limit now, with CONFIG SET maxmemory"
            );
        }
        Ok(())
    }

    /// Estimates the memory usage of all keys of the source, without reading their values.
    fn measure(&mut self) -> io::Result<u64> {
        let total = self.source.server.request(&[b"DBSIZE"])?.number().unwrap_or(0);
        self.progress.begin("measuring", total.unsigned_abs());

        let mut bytes = 0_u64;
        let mut cursor = Some(b"0".to_vec());
        while let Some(position) = cursor {
            let (next, names) = self.source.server.scan(&position)?;
            let keys = self.source.read_metadata(&names)?;
            bytes = keys.iter().flatten().map(weight_bytes).fold(bytes, u64::saturating_add);
            self.progress.advance(names.len());
            cursor = next;
        }
        Ok(bytes)
    }
}

/// The estimated memory usage of a key. The name and a string value count twice, and the elements
/// of a collection 4.5 times.
fn weight_bytes(key: &Key<'_>) -> u64 {
    // Without `MEMORY USAGE`, only the number of elements is known.
    let bytes = key.bytes.unwrap_or(key.len);
    let value_bytes = match key.kind {
        Kind::String => key.len.saturating_mul(2),
        _ => bytes.saturating_mul(9) / 2,
    };
    value_bytes.saturating_add(KEY_BYTES + 2 * key.name.len() as u64)
}
