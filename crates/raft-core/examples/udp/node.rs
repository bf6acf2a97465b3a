//! The event loop of a durable node. It runs Raft, Paxos or any other process.
//!
//! Heartbeats must be sent on time under any load, so disk writes run on a second thread, and each
//! iteration of the loop handles a bounded number of messages and requests.

use std::collections::VecDeque;
use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::io::Write as _;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::task::Waker;
use std::{io, mem, thread};

use raft_core::transport::codec::{Bincode, Codec};
use raft_core::transport::driver::{Driver, Output, SystemClock};
use raft_core::transport::serde::Serialize;
use raft_core::transport::serde::de::DeserializeOwned;
use raft_core::transport::{FinalEvent, Limits, Process, Recover, Stored, Token};

use super::log::{Log, Recovered};
use super::socket::{MESSAGE_BYTES_MAX, Socket};

pub(crate) type Failure = Box<dyn Error + Send + Sync>;

/// The maximum number of requests in flight. Further requests wait in their channel, which applies
/// backpressure to a fast client before the process would reject requests as overloaded.
const OPEN_REQUESTS_MAX: usize = 1_024;

/// Recovers a node from the log at `path`, and runs it until the sender of `requests` is dropped
/// and all requests have completed. `on_event` may return a request of its own, such as a snapshot.
///
/// Use the [waker](Socket::waker) after sending a request, and after dropping the sender.
pub(crate) fn run<P>(
    config: &P::Config,
    path: &Path,
    socket: Socket<P::Message>,
    requests: &Receiver<P::Request>,
    on_event: impl FnMut(P::Event) -> Option<P::Request>,
) -> Result<(), Failure>
where
    P: Recover<Event: FinalEvent>,
    P::Message: DeserializeOwned + Serialize,
    P::Record: DeserializeOwned + Serialize + Send,
{
    let node = socket.node();
    let name = path.display();
    let (log, Recovered { records, torn_bytes }) =
        Log::open(path, node).map_err(|error| format!("{name}: {error}"))?;
    if torn_bytes > 0 {
        _ = writeln!(
            io::stderr(),
            "{name}: truncated {torn_bytes} invalid bytes at the end; \
             unless a crash interrupted a write, acknowledged records are lost"
        );
    }

    // Random, so that election timeouts differ between nodes and between restarts.
    let seed = RandomState::new().hash_one(node);
    let mut driver = Driver::<P>::recover(node, config, records, seed)
        .map_err(|error| format!("{name}: {error}"))?;

    // By default, `pump` gives the process only the size limit. Given the codec as well, the
    // process also rejects a value that exceeds its weight (its declared size), or that could not
    // be read back from the log.
    let limits = Limits::new(MESSAGE_BYTES_MAX as usize).chosen();
    driver.fit(limits.measured_by(encoded_bytes).verified_by(Bincode::verify))?;

    // These channels need no limit of their own: the driver takes no more input while too many
    // effects wait for the disk.
    let (batches, batches_to_write) = mpsc::channel();
    let (results, synced) = mpsc::channel();
    let waker = socket.waker()?;
    thread::scope(|scope| {
        scope.spawn(move || write_batches(log, &batches_to_write, &results, &waker));
        let disk = Disk { batches, synced };
        drive(driver, socket, &disk, requests, on_event)
    })
}

/// The event loop's channels to and from the disk thread.
struct Disk<R> {
    batches: Sender<Vec<Write<R>>>,
    /// The last durable record after each fsync.
    synced: Receiver<io::Result<Token>>,
}

struct Write<R> {
    stored: Stored<R>,
    keep_from: Option<Token>,
}

fn drive<P>(
    mut driver: Driver<P>,
    mut socket: Socket<P::Message>,
    disk: &Disk<P::Record>,
    requests: &Receiver<P::Request>,
    mut on_event: impl FnMut(P::Event) -> Option<P::Request>,
) -> Result<(), Failure>
where
    P: Process<Event: FinalEvent>,
    P::Message: DeserializeOwned + Serialize,
{
    let clock = SystemClock::new();
    let mut batch = Vec::new();
    let mut own_requests = VecDeque::new();
    let mut open_requests = 0;
    let mut has_client = true;

    while has_client || open_requests > 0 {
        // Sleeps until a message arrives, a deadline expires or the waker fires.
        driver.pump(&mut socket, || clock.now())?;
        for result in disk.synced.try_iter() {
            let token = result.map_err(|error| format!("cannot write the log: {error}"))?;
            driver.durable(token, clock.now())?;
        }

        // The driver holds back each message and event until its records are durable.
        while let Some(output) = driver.next_output(&mut socket)? {
            match output {
                Output::Write { token, record, keep_from } => {
                    batch.push(Write { stored: Stored { token, record }, keep_from });
                }
                // If the disk thread has failed, the next iteration receives its error.
                Output::Sync(_) => drop(disk.batches.send(mem::take(&mut batch))),
                Output::Event(event) => {
                    open_requests -= usize::from(event.ends().is_some());
                    own_requests.extend(on_event(event));
                }
            }
        }
        while let Some(warning) = driver.next_warning() {
            // `eprintln!` would panic once the terminal is closed.
            _ = writeln!(io::stderr(), "{}: {warning}", socket.node());
        }

        // Accept requests last, to reuse the capacity freed by completed ones before sleeping.
        while open_requests < OPEN_REQUESTS_MAX && driver.has_room() {
            match own_requests.pop_front().map_or_else(|| requests.try_recv(), Ok) {
                Ok(request) => {
                    driver.request(request, clock.now()).map_err(|busy| busy.to_string())?;
                    open_requests += 1;
                }
                Err(error) => {
                    has_client = error != TryRecvError::Disconnected;
                    break;
                }
            }
        }
    }
    Ok(())
}

/// The disk thread. It stops after the first error, or when the loop ends.
fn write_batches<R: Serialize>(
    mut log: Log,
    batches: &Receiver<Vec<Write<R>>>,
    results: &Sender<io::Result<Token>>,
    waker: &Waker,
) {
    for mut batch in batches {
        // Group commit: one fsync covers everything that arrived during the previous one.
        batch.extend(batches.try_iter().flatten());
        let result = write_batch(&mut log, batch);

        let has_failed = result.is_err();
        let has_ended = results.send(result).is_err();
        waker.wake_by_ref();
        if has_failed || has_ended {
            return;
        }
    }
}

/// Makes the records durable, and returns the token of the last one.
fn write_batch<R: Serialize>(log: &mut Log, batch: Vec<Write<R>>) -> io::Result<Token> {
    let mut last = Token::NONE;
    for Write { stored, keep_from } in batch {
        log.append(&stored, keep_from)?;
        last = stored.token;
    }
    log.sync()?;
    Ok(last)
}

fn encoded_bytes<R: Serialize>(record: &R) -> usize {
    let mut bytes = Vec::new();
    Bincode.encode(record, &mut bytes, usize::MAX).map_or(usize::MAX, |()| bytes.len())
}
