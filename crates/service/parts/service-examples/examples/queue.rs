//! One node of an in-memory job queue that measures its own pauses, for `cargo xtask bench state`.
//!
//! It prints one line of output for each line of input. Pauses are measured in CPU time, as Linux
//! reports it.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::Write;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fs, io, thread};

use serde::{Deserialize, Serialize};
use service::{Config, Context, Node, Service};

const USAGE: &str = "usage: queue DIRECTORY ID ADDRESS...; the IDs of the addresses count from 1
the commands are: fill FIRST COUNT BYTES, len, snapshots, pause";

#[derive(Default, Deserialize, Serialize)]
struct Queue(BTreeMap<u64, String>);

impl Service for Queue {
    type Command = Vec<(u64, String)>;
    type Reply = ();

    fn apply(&mut self, jobs: Self::Command, _: Context) {
        self.0.extend(jobs);
    }
}

/// The longest pause: the most CPU time that the node's thread has spent between two queries, and
/// the log index observed afterwards.
#[derive(Clone, Copy, Default)]
struct Pause {
    cpu_ns: u64,
    index: u64,
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [directory, id, addresses @ ..] = &arguments[..] else {
        println!("{USAGE}");
        return Ok(());
    };
    let id: u32 = id.parse()?;
    let address = addresses.get((id as usize).wrapping_sub(1)).ok_or(USAGE)?;
    // Disable replica comparisons, because they would pause the node too.
    let config = Config::new("queue", id, address, directory)
        .initial_members((1..).zip(addresses))
        .comparison_interval(Duration::ZERO);
    let node = Node::<Queue>::start(config)?;

    let longest = Arc::new(Mutex::new(Pause::default()));
    let (probed, pause) = (node.clone(), Arc::clone(&longest));
    thread::spawn(move || probe(&probed, &pause));
    for line in io::stdin().lines() {
        let response = execute(&node, &longest, &line?);
        // `println!` would panic if the output is closed, but the other members need this node.
        _ = writeln!(
            io::stdout(),
            "{}",
            response.unwrap_or_else(|error| format!("error: {error}"))
        );
    }
    Ok(node.shutdown_blocking()?)
}

fn execute(node: &Node<Queue>, pause: &Mutex<Pause>, line: &str) -> Result<String, Box<dyn Error>> {
    Ok(match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["fill", first, count, bytes] => {
            let (count, bytes): (u16, u16) = (count.parse()?, bytes.parse()?);
            let ids = (first.parse()?..u64::MAX).take(count.into());
            node.write_blocking(ids.map(|id| (id, "x".repeat(bytes.into()))).collect())?;
            "ok".to_owned()
        }
        ["len"] => node.read_blocking(|queue| queue.0.len())?.to_string(),
        ["snapshots"] => node.status().snapshots_taken.to_string(),
        ["pause"] => {
            let Pause { cpu_ns, index } = *pause.lock().map_err(|_| "the probe has panicked")?;
            format!("{cpu_ns} {index}")
        }
        _ => return Err(USAGE.into()),
    })
}

fn probe(node: &Node<Queue>, longest: &Mutex<Pause>) {
    let mut previous = None;
    loop {
        let now = node.read_stale_blocking(|_| thread_cpu_ns()).ok().flatten();
        if let (Some(before), Some(after), Ok(mut longest)) = (previous, now, longest.lock())
            && after - before > longest.cpu_ns
        {
            *longest = Pause { cpu_ns: after - before, index: node.status().applied };
        }
        previous = now.or(previous);
        thread::sleep(Duration::from_millis(5));
    }
}

fn thread_cpu_ns() -> Option<u64> {
    fs::read_to_string("/proc/thread-self/schedstat").ok()?.split(' ').next()?.parse().ok()
}
