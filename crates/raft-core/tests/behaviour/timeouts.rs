//! Validation of the heartbeat interval, the election timeout and the lease duration.

use std::time::Duration;

use raft_core::{Config, ConfigError};
use transport::NodeId;

/// With the separate setters, the first pair fails in one order, and the second in the other.
#[test]
fn timeouts_are_validated_as_a_pair() {
    let ms = Duration::from_millis;
    let config = || Config::new(NodeId(1), [NodeId(1)]).unwrap();

    let slow = config().election_timeout(ms(1_000)).unwrap().heartbeat_interval(ms(300)).unwrap();
    assert_eq!(config().timeouts(ms(300), ms(1_000)), Ok(slow));
    let fast = config().heartbeat_interval(ms(2)).unwrap().election_timeout(ms(20)).unwrap();
    assert_eq!(config().timeouts(ms(2), ms(20)), Ok(fast));

    for heartbeat in [ms(0), ms(20)] {
        assert!(matches!(config().timeouts(heartbeat, ms(20)), Err(ConfigError::Timing { .. })));
    }
}

/// A lease that outlasts the election timeout would allow stale reads.
#[test]
fn shorter_timeouts_shorten_or_reject_the_lease() {
    let ms = Duration::from_millis;
    let config = || Config::new(NodeId(1), [NodeId(1)]).unwrap();

    let lease_first = config().lease_reads(10).unwrap().timeouts(ms(2), ms(20));
    assert_eq!(lease_first, config().timeouts(ms(2), ms(20)).unwrap().lease_reads(10));

    let explicit = config().lease_duration(ms(100)).unwrap().timeouts(ms(2), ms(20));
    assert!(matches!(explicit, Err(ConfigError::LeaseTooLong { .. })));
}

#[test]
fn errors_print_readable_durations() {
    let config = || Config::new(NodeId(1), [NodeId(1)]).unwrap();

    let error = config().timeouts(Duration::from_millis(1_500), Duration::from_micros(250));
    let text = error.unwrap_err().to_string();
    assert!(text.contains("interval (1.5s)") && text.contains("timeout (250µs)"), "{text}");

    let text = config().lease_duration(Duration::from_secs(2)).unwrap_err().to_string();
    assert_eq!(text, "the lease duration (2s) exceeds the election timeout (150ms)");
}
