//! Memory limit and memory usage of this process. Only Linux reports both.

/// The fraction of the free memory that is used without `--memory`.
const DEFAULT_FRACTION: (u64, u64) = (3, 4);

/// A limit on the memory of this process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryLimit {
    /// The value of `--memory`, or the system's limit if that is lower.
    pub(crate) bytes: u64,
    /// The size of the address space at which to stop, if the system limits it (`ulimit -v`).
    address_bytes: Option<u64>,
}

impl MemoryLimit {
    /// `megabytes` is the value of `--memory`.
    pub(crate) fn of(megabytes: Option<u64>) -> Self {
        let (numerator, denominator) = DEFAULT_FRACTION;
        let container = container_limit().map(|limit| limit / denominator * numerator);
        let wanted = match megabytes {
            Some(megabytes) => Some(megabytes.saturating_mul(1 << 20)),
            None => read_size("/proc/meminfo", "MemAvailable:")
                .map(|free| free / denominator * numerator),
        };

        // A growing vector doubles its address space in one step, and a failed allocation aborts.
        let mapped = status("VmSize:").unwrap_or(0);
        let address_space = address_space_limit().map(|limit| limit.saturating_sub(mapped) / 2);

        let limits = [wanted, container, address_space].into_iter().flatten();
        Self {
            bytes: limits.min().unwrap_or(u64::MAX),
            address_bytes: address_space.map(|bytes| mapped + bytes),
        }
    }

    pub(crate) const fn megabytes(self) -> u64 {
        self.bytes >> 20
    }

    /// Whether the address space is limited. The allocator reserves 64 MB of it for each thread.
    pub(crate) const fn limits_addresses(self) -> bool {
        self.address_bytes.is_some()
    }

    /// Whether the process exceeds the limit by more than `margin_bytes`. Reads from `/proc`.
    pub(crate) fn is_exceeded(self, margin_bytes: u64) -> bool {
        let exceeds = |field, limit| status(field).is_some_and(|used| used >= limit);
        exceeds("VmRSS:", self.bytes.saturating_add(margin_bytes))
            || self.address_bytes.is_some_and(|limit| exceeds("VmSize:", limit))
    }
}

fn status(field: &str) -> Option<u64> {
    read_size("/proc/self/status", field)
}

/// Reads a field that `file` gives in kilobytes, and returns it in bytes.
fn read_size(file: &str, field: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(field))?;
    let kilobytes: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kilobytes << 10)
}

fn container_limit() -> Option<u64> {
    let limit = std::fs::read_to_string("/sys/fs/cgroup/memory.max").ok()?;
    limit.trim().parse().ok()
}

#[cfg(unix)]
fn address_space_limit() -> Option<u64> {
    let (soft, _) = rlimit::getrlimit(rlimit::Resource::AS).ok()?;
    (soft != rlimit::INFINITY).then_some(soft)
}

#[cfg(not(unix))]
const fn address_space_limit() -> Option<u64> {
    None
}
