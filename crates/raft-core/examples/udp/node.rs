//! The event loop of a durable node. It runs Raft, Paxos or any other process.

use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::mpsc::{Receiver, TryRecvError};

use raft_core::transport::codec::{Bincode, Codec};
use raft_core::transport::driver::{Driver, Output, SystemClock};
use raft_core::transport::serde::Serialize;
use raft_core::transport::serde::de::DeserializeOwned;
use raft_core::transport::{Limits, Recover, Stored};

use super::log::Log;
use super::socket::{MESSAGE_BYTES_MAX, Socket};

pub(crate) type Failure = Box<dyn Error + Send + Sync>;

/// Recovers a node from the log at `path`, and runs it until the sender of `requests` is dropped.
///
/// Use the [waker](Socket::waker) after sending a request, and after dropping the sender.
pub(crate) fn run<P>(
    config: &P::Config,
    path: &Path,
    mut socket: Socket<P::Message>,
    requests: &Receiver<P::Request>,
    mut on_event: impl FnMut(P::Event),
) -> Result<(), Failure>
where
    P: Recover,
    P::Message: DeserializeOwned + Serialize,
    P::Record: DeserializeOwned + Serialize,
{
    let node = socket.node();
    let (mut log, records) =
        Log::open(path).map_err(|error| format!("{}: {error}", path.display()))?;
    // Random, so that election timeouts differ between nodes and between restarts.
    let seed = RandomState::new().hash_one(node);
    let mut driver = Driver::<P>::recover(node, config, records, seed)
        .map_err(|error| format!("{}: {error}", path.display()))?;
    let clock = SystemClock::new();

    // `pump` would pass on the size limit alone. With the codec too, the process rejects a value
    // that is larger than its weight claims, or that could not be read back from the log.
    let limits = Limits::new(MESSAGE_BYTES_MAX as usize).chosen();
    driver.fit(limits.measured_by(encoded_bytes).verified_by(Bincode::verify))?;

    let mut has_client = true;
    while has_client {
        // Sleeps until a message, a deadline or the waker.
        driver.pump(&mut socket, || clock.now())?;

        while has_client && driver.has_room() {
            match requests.try_recv() {
                Ok(request) => {
                    driver.request(request, clock.now()).map_err(|busy| busy.to_string())?;
                }
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => has_client = false,
            }
        }

        // The driver holds back each message and event until its records are durable.
        while let Some(output) = driver.next_output(&mut socket)? {
            match output {
                Output::Write { token, record, .. } => log.append(&Stored { token, record })?,
                Output::Sync(token) => {
                    log.sync()?;
                    driver.durable(token, clock.now())?;
                }
                Output::Event(event) => on_event(event),
            }
        }
        while let Some(warning) = driver.next_warning() {
            eprintln!("{node}: {warning}");
        }
    }

    let shutdown = driver.shut_down(Vec::new(), clock.now());
    shutdown.warnings.iter().for_each(|warning| eprintln!("{node}: {warning}"));
    shutdown.events.into_iter().for_each(on_event);
    Ok(())
}

fn encoded_bytes<R: Serialize>(record: &R) -> usize {
    let mut bytes = Vec::new();
    Bincode.encode(record, &mut bytes, usize::MAX).map_or(usize::MAX, |()| bytes.len())
}
