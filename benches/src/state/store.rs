//! Benchmark of an on-disk service: the `store` example of `service`, at two state sizes.

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use super::example::{Node, peak_bytes};
use super::process::free_addresses;
use super::{Place, failed, figure, median, megabytes};
use crate::{Error, Row};

const OURS: &str = "store";

const VALUE_BYTES: u64 = 4_000;

/// How many keys one request writes.
const FILL_KEYS: u64 = 500;

/// The write rate during a join: 0.5 MB/s. A transfer restarts if 64 MiB are written meanwhile.
const JOIN_KEYS: u64 = 25;
const JOIN_PAUSE: Duration = Duration::from_millis(200);

/// The measurements at one state size.
struct Run {
    writing_bytes: u64,
    joining_bytes: u64,
    log_bytes: u64,
    join_s: f64,
    start_s: f64,
    start_cpu_s: f64,
}

/// At both sizes: fills two nodes, restarts them after `kill -9`, and adds a third under writes.
///
/// # Errors
///
/// A node exited, rejected a request, or lost keys.
pub fn on_disk(
    store: &Path,
    location: &Place,
    sizes_mb: [u64; 2],
    samples: usize,
) -> Result<Vec<Row>, Error> {
    let (mut rows, mut runs) = (Vec::new(), Vec::new());
    for size_mb in sizes_mb {
        let location = Place { directory: location.directory.join("store"), ..*location };
        let run = run(store, &location, size_mb * 1_000_000 / VALUE_BYTES, samples);
        let removed = fs::remove_dir_all(&location.directory);
        let run = run.and_then(|run| removed.map(|()| run)).map_err(failed(OURS))?;

        let case = |what: &str| format!("{size_mb} MB on disk: {what}");
        rows.extend([
            megabytes(OURS, &case("peak memory under writes"), run.writing_bytes),
            megabytes(OURS, &case("peak memory during a join"), run.joining_bytes),
            figure(OURS, &case("duration of the join"), run.join_s, "seconds"),
            megabytes(OURS, &case("largest log directory"), run.log_bytes),
            figure(
                OURS,
                &case("start after kill -9, until the first read"),
                run.start_s,
                "seconds",
            ),
            figure(OURS, &case("start after kill -9, CPU of a node"), run.start_cpu_s, "seconds"),
        ]);
        runs.push(run);
    }

    let memory = |run: &Run| run.writing_bytes.max(run.joining_bytes) as f64;
    let (small, large) = (&runs[0], &runs[1]);
    rows.extend([
        figure(OURS, "large/small: peak memory", memory(large) / memory(small), "factor"),
        figure(OURS, "large/small: start", large.start_s / small.start_s, "factor"),
    ]);
    Ok(rows)
}

fn run(store: &Path, location: &Place, keys: u64, samples: usize) -> io::Result<Run> {
    let addresses = free_addresses(location.first_port, 3)?;
    let members = format!("1={},2={}", addresses[0], addresses[1]);
    let start = |id: usize| {
        let directory = location.directory.join(id.to_string());
        let mut command = Command::new(store);
        command.arg(id.to_string()).arg(&directory).args([&addresses[id - 1], &members]);
        Node::start(&mut command, directory)
    };

    let mut nodes = [start(1)?, start(2)?];
    let mut log_bytes = 0;
    for first in (0..keys).step_by(FILL_KEYS as usize) {
        nodes[0].fill(first, keys)?;
        log_bytes = nodes.iter().map(Node::log_bytes).fold(log_bytes, u64::max);
    }
    nodes.iter_mut().try_for_each(|node| node.check_len(keys))?;
    let writing_bytes = peak_bytes(&nodes)?;

    let (mut times, mut cpu) = (Vec::new(), Vec::new());
    for _ in 0..samples {
        // Leave uncommitted database changes, so that each restart has to recover.
        nodes[0].fill(0, keys)?;
        drop(nodes);
        let begin = Instant::now();
        nodes = [start(1)?, start(2)?];
        nodes[0].check_len(keys)?;
        times.push(begin.elapsed().as_secs_f64());
        cpu.push(nodes[0].process.cpu_s()?);
    }

    let begin = Instant::now();
    let ([mut writer, mut operator], mut new) = (nodes, start(3)?);
    thread::scope(|scope| {
        let joining = scope.spawn(|| {
            operator.call(&format!("add 3 {}", addresses[2]))?;
            new.check_len(keys)
        });
        let mut offsets = (0..keys).step_by(JOIN_KEYS as usize).cycle();
        while !joining.is_finished() {
            let first = offsets.next().unwrap_or(0);
            writer.fill(first, keys.min(first + JOIN_KEYS))?;
            thread::sleep(JOIN_PAUSE);
        }
        joining.join().unwrap_or_else(|_| Err(io::Error::other("the join thread panicked")))
    })?;

    let join_s = begin.elapsed().as_secs_f64();
    let joining_bytes = peak_bytes(&[writer, operator, new])?;
    let (start_s, start_cpu_s) = (median(&times), median(&cpu));
    Ok(Run { writing_bytes, joining_bytes, log_bytes, join_s, start_s, start_cpu_s })
}

impl Node {
    /// Writes up to [`FILL_KEYS`] keys from the start of the range `first..keys`.
    fn fill(&mut self, first: u64, keys: u64) -> io::Result<()> {
        self.call(&format!("fill {first} {} {VALUE_BYTES}", FILL_KEYS.min(keys - first))).map(drop)
    }
}
