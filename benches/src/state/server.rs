//! Benchmarks of `concord serve`: restart time compared with Redis, and peak memory under a limit.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::{Command, Stdio};

use super::process::{Process, free_addresses};
use super::resp::{Client, ROUND_KEYS};
use super::{Place, failed, figure, megabytes};
use crate::{Error, Round, Row, interleave};

const OURS: &str = "concord serve";
const REDIS: &str = "redis-server";

/// The workload of [`memory`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Limited {
    /// The size of the cluster.
    pub nodes: usize,
    /// `--memory-max`, in MiB.
    pub limit_mib: u64,
    /// The size of a value.
    pub value_bytes: usize,
    /// How often each key is overwritten, on average.
    pub overwrites: u64,
}

/// Writes `keys` keys with values of 16 bytes to one node, and measures the CPU time from its start
/// after `kill -9` until it reports all keys. Redis does the same from an RDB file, if it is
/// installed.
///
/// # Errors
///
/// A server exited, or did not recover its keys.
pub fn restart(
    concord: &Path,
    location: &Place,
    keys: u64,
    samples: usize,
) -> Result<Vec<Row>, Error> {
    let addresses = free_addresses(location.first_port, 2).map_err(failed(OURS))?;
    let mut ours = serve(concord, location, &addresses[..1], 0);
    let mut redis = Command::new(REDIS);
    let port = addresses[1].rsplit(':').next().unwrap_or_default();
    redis
        .args(["--bind", "127.0.0.1", "--port", port, "--save", "", "--dir"])
        .arg(&location.directory);
    redis.stdin(Stdio::null()).stdout(Stdio::null());

    fill(&mut ours, &addresses[0], keys).map_err(failed(OURS))?;
    let has_redis = match fill(&mut redis, &addresses[1], keys) {
        Err(error) if error.kind() == ErrorKind::NotFound => false,
        filled => filled.map(|()| true).map_err(failed(REDIS))?,
    };

    let timed = interleave(&[OURS, REDIS], samples, |index| {
        let cpu_s = match index {
            0 => load(&mut ours, &addresses[0], keys).map_err(failed(OURS))?,
            _ if has_redis => load(&mut redis, &addresses[1], keys).map_err(failed(REDIS))?,
            _ => return Err(Error::Unfinished { why: "not installed: NOT RUN".to_owned() }),
        };
        Ok(Round::new(cpu_s * 1e9))
    })?;
    Ok(Row::compare(&format!("restart with {keys} keys"), None, &timed))
}

/// Fills a cluster to 95 % of its memory limit, overwrites random keys, and reports the peak
/// resident memory of its largest node.
///
/// # Errors
///
/// A node exited, or rejected writes.
pub fn memory(concord: &Path, location: &Place, load: Limited) -> Result<Vec<Row>, Error> {
    let peak_bytes = overwrite(concord, location, load).map_err(failed(OURS))?;
    let Limited { limit_mib, value_bytes, .. } = load;
    let case = format!("peak memory, --memory-max {limit_mib}M, values of {value_bytes} bytes");
    let ratio = peak_bytes as f64 / (limit_mib << 20) as f64;
    let ratio = figure(OURS, &format!("{case}: peak/limit"), ratio, "factor");
    Ok(vec![megabytes(OURS, &case, peak_bytes), ratio])
}

fn overwrite(concord: &Path, location: &Place, load: Limited) -> io::Result<u64> {
    let limit_bytes = load.limit_mib << 20;
    let addresses = free_addresses(location.first_port, load.nodes)?;
    let start = |node| {
        let mut command = serve(concord, location, &addresses, node);
        Process::start(command.args(["--memory-max", &limit_bytes.to_string()]))
    };
    let mut nodes = (0..load.nodes).map(start).collect::<io::Result<Vec<_>>>()?;
    let first = &mut nodes[0];
    let mut client = first.retry(|| Client::connect(&addresses[0]))?;

    let value = "x".repeat(load.value_bytes);
    // No round may cross the limit, or writes would be rejected.
    let round = (limit_bytes / 64 / (load.value_bytes as u64 + 100)).clamp(1, ROUND_KEYS);
    let mut keys = 0;
    while client.info("used_memory")?.parse().is_ok_and(|used: u64| used < limit_bytes / 20 * 19) {
        first.retry(|| client.set(keys..keys + round, |index| index, &value))?;
        keys += round;
    }

    let random = |index: u64| (index.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24) % keys;
    for begin in (0..keys * load.overwrites).step_by(round as usize) {
        first.retry(|| client.set(begin..begin + round, random, &value))?;
    }
    nodes.iter().try_fold(0, |peak, node| Ok(node.peak_bytes()?.max(peak)))
}

/// Builds the command that starts node `node` of the cluster at `addresses`.
fn serve(concord: &Path, location: &Place, addresses: &[String], node: usize) -> Command {
    let mut command = Command::new(concord);
    command.args(["serve", "--node", &(node + 1).to_string(), "--data"]);
    command.arg(location.directory.join(format!("node{node}")));
    for (id, address) in (1..).zip(addresses) {
        command.args(["--member", &format!("{id}={address}")]);
    }
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

/// Starts a server, writes its keys, and kills it.
fn fill(command: &mut Command, address: &str, keys: u64) -> io::Result<()> {
    let mut server = Process::start(command)?;
    let mut client = server.retry(|| Client::connect(address))?;
    for begin in (0..keys).step_by(ROUND_KEYS as usize) {
        let end = keys.min(begin + ROUND_KEYS);
        server.retry(|| client.set(begin..end, |index| index, "0123456789abcdef"))?;
    }
    // Redis writes its file now. Concord has nothing to do.
    client.call("SAVE").map(drop)
}

/// Starts a server, and returns its CPU time when it first reports its keys.
fn load(command: &mut Command, address: &str, keys: u64) -> io::Result<f64> {
    let mut server = Process::start(command)?;
    let mut client = server.retry(|| Client::connect(address))?;
    let found = server.retry(|| client.call("DBSIZE"))?;
    if found != keys.to_string() {
        return Err(io::Error::other(format!("{found} of {keys} keys after the restart")));
    }
    server.cpu_s()
}
