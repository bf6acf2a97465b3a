//! Simulator workloads: the number of clients, and their requests in flight.

use std::fmt;
use std::str::FromStr;

/// A workload in which each client keeps a fixed number of requests in flight to one echo server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Load {
    /// The number of clients, each on its own node.
    pub clients: u32,
    /// The number of requests that each client keeps in flight.
    pub in_flight: u32,
}

impl Load {
    /// One client with one request in flight, so every message needs its own time step.
    pub const PING_PONG: Self = Self { clients: 1, in_flight: 1 };

    /// Four clients with 64 requests in flight each: many messages share a time step.
    pub const FOUR_CLIENTS: Self = Self { clients: 4, in_flight: 64 };

    /// Returns the round trips per client for about `messages` messages in total, and at least one
    /// per request in flight.
    ///
    /// ```
    /// use benches::simulator::Load;
    /// assert_eq!(Load::FOUR_CLIENTS.round_trips(8_000), 1_000);
    /// ```
    #[must_use]
    pub fn round_trips(&self, messages: u64) -> u64 {
        (messages / 2 / u64::from(self.clients)).max(u64::from(self.in_flight))
    }

    /// Returns the total number of messages if every client makes `round_trips` round trips.
    #[must_use]
    pub fn messages(&self, round_trips: u64) -> u64 {
        round_trips * 2 * u64::from(self.clients)
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}x{}", self.clients, self.in_flight)
    }
}

impl FromStr for Load {
    type Err = String;

    /// Reads `CLIENTSxIN_FLIGHT`.
    ///
    /// ```
    /// use benches::simulator::Load;
    /// assert_eq!("4x64".parse(), Ok(Load::FOUR_CLIENTS));
    /// assert!("4".parse::<Load>().is_err());
    /// ```
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("`{text}` is not CLIENTSxIN_FLIGHT with two positive integers");
        let (clients, in_flight) = text.split_once('x').ok_or_else(wrong)?;
        let number = |digits: &str| digits.parse().ok().filter(|number| *number > 0);
        Ok(Self {
            clients: number(clients).ok_or_else(wrong)?,
            in_flight: number(in_flight).ok_or_else(wrong)?,
        })
    }
}
