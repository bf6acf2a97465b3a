//! The default memory limit, derived at each start from the memory that the process may use.

use std::path::Path;

/// The keys get this fraction of the memory. The rest covers snapshots, the log and lagging peers.
const DIVISOR: u64 = 4;

/// The memory that is assumed where the system does not report it.
const ASSUMED_BYTES: u64 = 8 << 30;

/// The default limit of one of `nodes` processes that share this machine or container.
pub(super) fn default_limit_bytes(nodes: u32) -> usize {
    let read = |path: &Path| std::fs::read_to_string(path).ok();
    let shared = shared_bytes(&read) / u64::from(nodes.max(1));
    let bytes = process_limit_bytes().map_or(shared, |own| own.min(shared));
    // Zero would mean no limit.
    usize::try_from(bytes / DIVISOR).unwrap_or(usize::MAX / DIVISOR as usize).max(1)
}

/// The physical memory, or the lowest limit of this process's control groups and their ancestors.
fn shared_bytes(read: &dyn Fn(&Path) -> Option<String>) -> u64 {
    let physical = read(Path::new("/proc/meminfo")).and_then(|text| {
        let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        line.trim().strip_suffix(" kB")?.parse::<u64>().ok()?.checked_mul(1 << 10)
    });

    let mut bytes = physical.unwrap_or(ASSUMED_BYTES);
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let [_, controllers, group] = line.splitn(3, ':').collect::<Vec<_>>()[..] else { continue };
        let (root, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => continue,
        };
        // A container may have its own group mounted as the root, which is the last ancestor.
        for ancestor in Path::new(group.trim_start_matches('/')).ancestors() {
            let text = read(&Path::new(root).join(ancestor).join(file));
            bytes = bytes.min(text.and_then(|it| it.trim().parse().ok()).unwrap_or(u64::MAX));
        }
    }
    bytes
}

/// The lower of `ulimit -d` and `ulimit -v`.
#[cfg(unix)]
fn process_limit_bytes() -> Option<u64> {
    let resources = [rlimit::Resource::DATA, rlimit::Resource::AS];
    resources.into_iter().filter_map(|resource| Some(resource.get().ok()?.0)).min()
}

#[cfg(not(unix))]
const fn process_limit_bytes() -> Option<u64> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shared(files: &[(&str, &str)]) -> u64 {
        let machine = [("/proc/meminfo", "MemTotal:       1000 kB\nMemFree: 1 kB\n")];
        shared_bytes(&|path| {
            let found = files.iter().chain(&machine).find(|file| Path::new(file.0) == path);
            found.map(|file| file.1.to_owned())
        })
    }

    #[test]
    fn lowest_limit_of_any_control_group_applies() {
        assert_eq!(shared_bytes(&|_| None), ASSUMED_BYTES);
        assert_eq!(shared(&[]), 1_024_000);

        let service = ("/proc/self/cgroup", "0::/system.slice/concord.service\n");
        let own = ("/sys/fs/cgroup/system.slice/concord.service/memory.max", "max\n");
        assert_eq!(shared(&[service, own]), 1_024_000);
        let slice = ("/sys/fs/cgroup/system.slice/memory.max", "5000\n");
        assert_eq!(shared(&[service, own, slice]), 5_000);

        let container = ("/proc/self/cgroup", "4:cpu:/docker/a\n3:memory:/docker/a\n");
        let limit = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "7000\n");
        assert_eq!(shared(&[container, limit]), 7_000);
    }
}
