//! Test of the CPU clock. It is a separate binary, because the clock counts every thread.

use std::time::Duration;

/// Wall-clock time would include the load of other processes.
#[cfg(unix)]
#[test]
fn cpu_time_excludes_sleep() {
    let ((), usage) = benches::measure(|| std::thread::sleep(Duration::from_millis(50)));
    assert!(usage.cpu_ns < 40_000_000, "{usage:?}");
    assert_eq!(benches::name_clock("{clock} is {time}"), "CPU is user and system time");
}

#[cfg(not(unix))]
#[test]
fn wall_time_is_not_called_cpu_time() {
    let ((), usage) = benches::measure(|| std::thread::sleep(Duration::from_millis(50)));
    assert!(usage.cpu_ns >= 40_000_000, "{usage:?}");
    assert_eq!(benches::name_clock("{clock} is {time}"), "wall is elapsed real time");
}
