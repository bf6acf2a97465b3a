//! Child processes under measurement: CPU time, peak memory, port selection and retries.

use std::io::{self, Error};
use std::net::TcpListener;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

/// The timeout of any operation on a node, including a full state transfer.
pub(super) const TIMEOUT: Duration = Duration::from_secs(900);

/// The offset of the peer port of `concord serve` from its client port.
const PEER_OFFSET: u16 = 1_000;

/// A child process that is killed on drop, as by `kill -9`.
pub(super) struct Process(pub(super) Child);

impl Process {
    pub(super) fn start(command: &mut Command) -> io::Result<Self> {
        command.spawn().map(Self).map_err(|error| {
            Error::new(error.kind(), format!("{}: {error}", command.get_program().display()))
        })
    }

    /// Repeats `attempt` until it succeeds. Fails at once if the process has exited.
    pub(super) fn retry<T>(&mut self, mut attempt: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        let begin = Instant::now();
        loop {
            let outcome = attempt();
            if outcome.is_ok() || begin.elapsed() > TIMEOUT {
                return outcome;
            }
            if let Some(status) = self.0.try_wait()? {
                return Err(Error::other(format!("the process exited: {status}")));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// User and system time of all its threads, in seconds.
    pub(super) fn cpu_s(&self) -> io::Result<f64> {
        let text = self.read("stat")?;
        // Skip the process name, which may contain any character. Fields 14 and 15 are `utime` and
        // `stime`, in hundredths of a second.
        let fields = text.rsplit_once(')').map_or("", |it| it.1).split_whitespace();
        let ticks: Result<f64, _> = fields.skip(11).take(2).map(str::parse::<f64>).sum();
        Ok(ticks.map_err(Error::other)? / 100.0)
    }

    /// The peak resident memory of the process.
    pub(super) fn peak_bytes(&self) -> io::Result<u64> {
        let text = self.read("status")?;
        let line = text.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.map(|kib| kib << 10).ok_or_else(|| Error::other("the process exited"))
    }

    fn read(&self, name: &str) -> io::Result<String> {
        std::fs::read_to_string(format!("/proc/{}/{name}", self.0.id()))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns free loopback addresses, starting at port `first`, whose peer ports are free too.
pub(super) fn free_addresses(first: u16, count: usize) -> io::Result<Vec<String>> {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let ports = (first..u16::MAX - PEER_OFFSET).take(PEER_OFFSET.into());
    let free = ports.filter(|&port| is_free(port) && is_free(port + PEER_OFFSET)).take(count);
    let free: Vec<String> = free.map(|port| format!("127.0.0.1:{port}")).collect();
    if free.len() == count { Ok(free) } else { Err(Error::other("no free ports")) }
}
