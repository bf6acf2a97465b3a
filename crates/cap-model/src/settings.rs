//! Settings of the test harness: delays, client timeouts and limits.

/// The settings of the test harness. Durations are in nanoseconds of virtual time.
///
/// | field | default | reason to change it |
/// |---|---|---|
/// | `link_delay_ns` | 1,000,003 | to model another network; avoid multiples of the protocol's timers, so that a latency that is a multiple of the delay can be attributed to messages (the default is prime) |
/// | `durable_delay_ns` | 0 | to include the cost of a disk |
/// | `horizon_ns` | 5 s | a protocol that needs longer to recover |
/// | `settle_ns` | 2 s | a protocol that needs longer to spread an update |
/// | `warm_up_max_ns` | 20 s | a protocol that needs longer to reach a steady state |
/// | `timeout_ns` | 500 ms | clients that try the next node sooner, or later |
/// | `pause_ns` | 20 ms | clients that wait longer after a rejection |
/// | `events_max` | 1,000,000 | runs that take more steps |
/// | `in_flight_max` | 100,000 | more messages in flight at a time |
/// | `seed` | 1 | to vary the nodes' random choices |
/// | `seeds` | 8 | to measure more schedules, or to save time |
///
/// ```
/// use cap_model::Settings;
/// let settings = Settings { seed: 7, ..Settings::default() };
/// assert!(settings.horizon_ns > settings.settle_ns);
/// ```
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The one-way message delay. A value of 0 is treated as 1.
    pub link_delay_ns: u64,
    /// The time that a written record takes to become durable.
    pub durable_delay_ns: u64,
    /// The *horizon*: how long a client keeps trying before the operation counts as unavailable.
    pub horizon_ns: u64,
    /// The *settling time* between the return of the update and the observation. A connected
    /// cluster must propagate an update within this time.
    pub settle_ns: u64,
    /// The longest time that the connected cluster may take to reach a steady state.
    pub warm_up_max_ns: u64,
    /// The time that a client waits for a node before it also tries the next one.
    pub timeout_ns: u64,
    /// The client's backoff after a rejection. A value of 0 is treated as 1.
    pub pause_ns: u64,
    /// The maximum number of inputs of one run.
    pub events_max: u64,
    /// The maximum number of messages and records in flight at a time.
    pub in_flight_max: usize,
    /// The seed for the nodes' random choices.
    pub seed: u64,
    /// The number of seeds, from `seed` on, that a [measurement](crate::Adversary::measure) covers.
    /// A value of 0 is treated as 1.
    pub seeds: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            link_delay_ns: 1_000_003,
            durable_delay_ns: 0,
            horizon_ns: 5_000_000_000,
            settle_ns: 2_000_000_000,
            warm_up_max_ns: 20_000_000_000,
            timeout_ns: 500_000_000,
            pause_ns: 20_000_000,
            events_max: 1_000_000,
            in_flight_max: 100_000,
            seed: 1,
            seeds: 8,
        }
    }
}
