//! The memory of this process: how much it may use, and whether it does. Only Linux reports both.

/// The part of the free memory that is used unless `--memory` says otherwise.
const FREE_PARTS: (u64, u64) = (3, 4);

/// A limit on the memory of this process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ceiling {
    /// That of `--memory`, or less if the system allows no more.
    pub(crate) bytes: u64,
    /// The size of the address space at which to stop, if the system limits it (`ulimit -v`).
    address_bytes: Option<u64>,
}

impl Ceiling {
    /// `megabytes` is that of `--memory`.
    pub(crate) fn of(megabytes: Option<u64>) -> Self {
        let (part, parts) = FREE_PARTS;
        let of_container = limit_of_container().map(|limit| limit / parts * part);
        let wanted = match megabytes {
            Some(megabytes) => Some(megabytes.saturating_mul(1 << 20)),
            None => kilobytes("/proc/meminfo", "MemAvailable:").map(|free| free / parts * part),
        };

        // A vector that grows doubles its addresses at once, and a failed allocation aborts.
        let mapped = status("VmSize:").unwrap_or(0);
        let of_addresses = limit_of_addresses().map(|limit| limit.saturating_sub(mapped) / 2);

        let limits = [wanted, of_container, of_addresses].into_iter().flatten();
        Self {
            bytes: limits.min().unwrap_or(u64::MAX),
            address_bytes: of_addresses.map(|bytes| mapped + bytes),
        }
    }

    pub(crate) const fn megabytes(self) -> u64 {
        self.bytes >> 20
    }

    /// Whether addresses are scarce. The allocator reserves 64 MB of them for each thread.
    pub(crate) const fn limits_addresses(self) -> bool {
        self.address_bytes.is_some()
    }

    /// Whether the process exceeds the limit by more than `margin_bytes`. It reads a file.
    pub(crate) fn is_exceeded(self, margin_bytes: u64) -> bool {
        let exceeds = |field, limit| status(field).is_some_and(|used| used >= limit);
        exceeds("VmRSS:", self.bytes.saturating_add(margin_bytes))
            || self.address_bytes.is_some_and(|limit| exceeds("VmSize:", limit))
    }
}

fn status(field: &str) -> Option<u64> {
    kilobytes("/proc/self/status", field)
}

/// The bytes of a field that a file gives in kilobytes.
fn kilobytes(file: &str, field: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(field))?;
    let kilobytes: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kilobytes << 10)
}

fn limit_of_container() -> Option<u64> {
    let limit = std::fs::read_to_string("/sys/fs/cgroup/memory.max").ok()?;
    limit.trim().parse().ok()
}

#[cfg(unix)]
fn limit_of_addresses() -> Option<u64> {
    let (soft, _) = rlimit::getrlimit(rlimit::Resource::AS).ok()?;
    (soft != rlimit::INFINITY).then_some(soft)
}

#[cfg(not(unix))]
const fn limit_of_addresses() -> Option<u64> {
    None
}
