//! Memory limit for reading and checking one file.

/// The part of the free memory that is used unless `--memory` says otherwise.
const FREE_PARTS: (u64, u64) = (3, 4);
/// The memory of a search unless `--memory` says otherwise. A search that needs more seldom ends in time.
const SEARCH_BYTES: u64 = 1 << 30;

/// How much memory may be used.
#[derive(Clone, Copy, Debug)]
pub(super) struct Memory {
    /// For the history and the search together.
    pub(super) bytes_max: usize,
    /// For the search alone.
    search_bytes_max: usize,
}

impl Memory {
    /// `megabytes` is that of `--memory`.
    pub(super) fn of(megabytes: Option<u32>) -> Self {
        let bytes = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
        if let Some(megabytes) = megabytes {
            let all = bytes(u64::from(megabytes) << 20);
            return Self { bytes_max: all, search_bytes_max: all };
        }
        let (part, parts) = FREE_PARTS;
        Self {
            bytes_max: bytes(free_bytes().map_or(u64::MAX, |free| free / parts * part)),
            search_bytes_max: bytes(SEARCH_BYTES),
        }
    }

    /// The memory left for a search, given the size of the history.
    pub(super) fn beside(self, history_bytes: usize) -> usize {
        let left = self.bytes_max.saturating_sub(history_bytes);
        left.min(self.search_bytes_max)
    }

    /// The message for reaching this limit.
    pub(super) fn reason(self) -> String {
        let megabytes = self.bytes_max >> 20;
        format!("memory bound reached ({megabytes} MB, --memory)")
    }
}

/// The memory available to this process: the machine's free memory, or the limit of its user or
/// container.
fn free_bytes() -> Option<u64> {
    let limits = [free_of_machine(), limit_of_container(), limit_of_process()];
    limits.into_iter().flatten().min()
}

fn free_of_machine() -> Option<u64> {
    let about = std::fs::read_to_string("/proc/meminfo").ok()?;
    let line = about.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let kilobytes: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kilobytes << 10)
}

fn limit_of_container() -> Option<u64> {
    let limit = std::fs::read_to_string("/sys/fs/cgroup/memory.max").ok()?;
    limit.trim().parse().ok()
}

#[cfg(unix)]
fn limit_of_process() -> Option<u64> {
    rlimit::getrlimit(rlimit::Resource::AS).ok().map(|(soft, _)| soft)
}

#[cfg(not(unix))]
const fn limit_of_process() -> Option<u64> {
    None
}
