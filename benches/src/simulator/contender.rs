//! The simulators under comparison, and the number of messages that each runs.

use std::fmt;

use super::concord::{Faults, run_load};
use super::{Child, Load};
use crate::{Error, Sample};

/// One simulator in one configuration.
pub struct Contender {
    /// Its name, version and configuration.
    pub name: &'static str,
    /// Whether it is our simulator or a competitor.
    pub side: Side,
    messages: MessagesPerRun,
    run: Box<Run>,
}

/// The side of the comparison that a contender is on.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Side {
    /// Our simulator.
    Ours {
        /// The label of its configuration.
        variant: &'static str,
    },
    /// A competitor.
    Peer,
}

/// The number of messages for each workload, chosen so that a run takes about 0.1 s.
#[derive(Clone, Copy)]
struct MessagesPerRun {
    ping_pong: u64,
    four_clients: u64,
}

/// Runs a workload for approximately the given number of messages.
type Run = dyn Fn(Load, u64) -> Result<Sample, Error>;

impl Contender {
    fn new(
        name: &'static str,
        side: Side,
        messages: MessagesPerRun,
        run: impl Fn(Load, u64) -> Result<Sample, Error> + 'static,
    ) -> Self {
        Self { name, side, messages, run: Box::new(run) }
    }

    /// Runs `load` once.
    ///
    /// # Errors
    ///
    /// The simulator stopped early or returned an error.
    pub fn run(&self, load: Load) -> Result<Sample, Error> {
        let MessagesPerRun { ping_pong, four_clients } = self.messages;
        (self.run)(load, if load == Load::PING_PONG { ping_pong } else { four_clients })
    }
}

impl fmt::Debug for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Contender")
            .field("name", &self.name)
            .field("side", &self.side)
            .finish_non_exhaustive()
    }
}

/// Returns the contenders in this build, ours first. Includes madsim if its binary is given.
///
/// ```
/// use benches::simulator::contenders;
/// let alone = contenders(None).len();
/// let child = benches::simulator::Child::new("simulator_madsim".as_ref());
/// assert_eq!(contenders(Some(child)).len(), alone + 1);
/// ```
#[must_use]
pub fn contenders(madsim: Option<Child>) -> Vec<Contender> {
    let ours = |variant, faults| {
        Contender::new(
            "simulator",
            Side::Ours { variant },
            MessagesPerRun { ping_pong: 4_000_000, four_clients: 4_000_000 },
            move |load, messages| run_load(load, messages, faults),
        )
    };
    let mut contenders = vec![ours("faults off", Faults::Off), ours("faults on", Faults::On)];

    #[cfg(feature = "peers")]
    {
        use super::turmoil_udp::{Latency, run};
        let one = Latency { min_ms: 1, max_ms: 1 };
        let ten = Latency { min_ms: 1, max_ms: 10 };
        contenders.push(Contender::new(
            "turmoil 0.7.2 UDP, 1 ms",
            Side::Peer,
            MessagesPerRun { ping_pong: 80_000, four_clients: 400_000 },
            move |load, messages| run(load, messages, one),
        ));
        contenders.push(Contender::new(
            "turmoil 0.7.2 UDP, 1-10 ms",
            Side::Peer,
            MessagesPerRun { ping_pong: 40_000, four_clients: 400_000 },
            move |load, messages| run(load, messages, ten),
        ));
    }

    if let Some(child) = madsim {
        contenders.push(Contender::new(
            "madsim 0.2.34 Endpoint, 1-10 ms",
            Side::Peer,
            MessagesPerRun { ping_pong: 150_000, four_clients: 150_000 },
            move |load, messages| child.run(load, messages),
        ));
    }
    contenders
}
