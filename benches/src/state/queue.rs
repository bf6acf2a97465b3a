//! Snapshot benchmark for a large in-memory state, on three nodes of the `queue` example.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{io, mem, thread};

use super::example::{Node, peak_bytes};
use super::process::free_addresses;
use super::{Place, failed, figure, megabytes};
use crate::{Error, Row};

const OURS: &str = "queue";

const JOB_BYTES: u64 = 1_000;

/// How many jobs one log entry writes.
const FILL_JOBS: u64 = 500;

/// How long a snapshot may still take after the last write.
const SNAPSHOT_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// Fills the queue, and replaces its jobs until every node has taken two snapshots of the whole
/// state.
///
/// # Errors
///
/// A node exited, rejected a request, or lost jobs.
pub fn snapshots(queue: &Path, location: &Place, size_mb: u64) -> Result<Vec<Row>, Error> {
    run(queue, location, size_mb).map_err(failed(OURS))
}

fn run(queue: &Path, location: &Place, size_mb: u64) -> io::Result<Vec<Row>> {
    let addresses = free_addresses(location.first_port, 3)?;
    let start = |id: u32| {
        let directory = location.directory.join(id.to_string());
        let mut command = Command::new(queue);
        command.arg(&directory).arg(id.to_string()).args(&addresses);
        Node::start(&mut command, directory)
    };
    let mut nodes = [start(1)?, start(2)?, start(3)?];

    let jobs = size_mb * 1_000_000 / JOB_BYTES;
    let mut offsets = (0..jobs).step_by(FILL_JOBS as usize).cycle();
    let mut write = |node: &mut Node| {
        let first = offsets.next().unwrap_or(0);
        node.call(&format!("fill {first} {} {JOB_BYTES}", FILL_JOBS.min(jobs - first))).map(drop)
    };

    // The last snapshot that completes while the queue grows is the largest one.
    let (mut snapshot_counts, mut peak_ratio_fill) = (vec![0; nodes.len()], f64::NAN);
    let mut watch = |nodes: &mut [Node], written: u64| {
        for (node, before) in nodes.iter_mut().zip(&mut snapshot_counts) {
            let now = numbers(node, "snapshots")?[0];
            if mem::replace(before, now) < now {
                peak_ratio_fill = node.process.peak_bytes()? as f64 / (written * JOB_BYTES) as f64;
            }
        }
        io::Result::Ok(())
    };
    for first in (0..jobs).step_by(FILL_JOBS as usize) {
        write(&mut nodes[0])?;
        watch(&mut nodes, jobs.min(first + FILL_JOBS))?;
    }
    nodes.iter_mut().try_for_each(|node| node.check_len(jobs))?;
    thread::sleep(SNAPSHOT_GRACE_PERIOD);
    watch(&mut nodes, jobs)?;

    for (index, before) in snapshot_counts.into_iter().enumerate() {
        while numbers(&mut nodes[index], "snapshots")?[0] < before + 2 {
            write(&mut nodes[0])?;
        }
    }
    let peak_ratio_replace = peak_bytes(&nodes)? as f64 / (jobs * JOB_BYTES) as f64;

    let pauses = nodes.iter_mut().map(|node| numbers(node, "pause"));
    let pauses = pauses.collect::<io::Result<Vec<_>>>()?;
    let pause_s = pauses.iter().map(|pause| pause[0]).max().unwrap_or(0) as f64 / 1e9;
    let mut indexes: Vec<u64> = pauses.iter().map(|pause| pause[1]).collect();
    indexes.sort_unstable();
    let entries = indexes.windows(2).map(|pair| pair[1] - pair[0]).min().unwrap_or(0);

    let case = |what: &str| format!("{size_mb} MB in memory: {what}");
    Ok(vec![
        figure(OURS, &case("longest pause, CPU of the node's thread"), pause_s, "seconds"),
        megabytes(
            OURS,
            &case("minimum log distance between nodes' pauses"),
            entries * FILL_JOBS * JOB_BYTES,
        ),
        figure(OURS, &case("peak memory/state size, while filling"), peak_ratio_fill, "factor"),
        figure(
            OURS,
            &case("peak memory/state size, while overwriting"),
            peak_ratio_replace,
            "factor",
        ),
    ])
}

/// Sends a request, and parses the numbers in the response.
fn numbers(node: &mut Node, request: &str) -> io::Result<Vec<u64>> {
    node.call(request)?.split(' ').map(|it| it.parse().map_err(io::Error::other)).collect()
}
