//! Server benchmark: compares `concord serve` and `service::Node` with etcd and Redis, by the
//! servers' CPU time per operation and by what clients observe.
//!
//! The servers are real processes on this machine, with a real disk. Every put is durable before
//! its response: on a majority of three nodes, or on the single node. The servers are measured in
//! turn, and all clients send to the leader.

mod client;
mod etcd;
mod redis;
mod servers;
mod service;

use std::time::{Duration, Instant};

pub use servers::{Kind, Servers};

use crate::Error;
use client::Client;

/// The size of a value.
pub const VALUE_BYTES: usize = 256;
const KEYS: u64 = 100_000;
/// Gets ask for few keys.
const HOT_KEYS: u64 = 64;

/// The work of the clients.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Work {
    /// Sets a random key.
    Put,
    /// Reads one of 64 keys, and sees every earlier put.
    Get,
}

/// The figures of a load, from clients and servers.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Outcome {
    /// Operations a second.
    pub rate: f64,
    /// The median time of an operation.
    pub median: Duration,
    /// 99 of 100 operations took at most so long.
    pub p99: Duration,
    /// CPU time of all servers for an operation.
    pub cpu: Duration,
    /// Bytes that one server wrote to its log for an operation, if it says so.
    pub log_bytes: Option<f64>,
}

/// Lets `clients` ask one operation after the other for this long.
///
/// # Errors
///
/// A server exited, or rejected an operation.
pub fn measure(
    servers: &Servers,
    work: Work,
    clients: usize,
    duration: Duration,
) -> Result<Outcome, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| servers.refused(&error))?;
    runtime.block_on(async {
        let leader = servers.leader().await?;
        let mut connected = Vec::new();
        for _ in 0..clients {
            connected.push(Client::connect(servers, leader).await?);
        }
        // The first operations warm caches and connections.
        let warm_up = duration / 5;
        let (connected, _) = ask(servers, connected, work, warm_up).await?;
        let (cpu, log) = (servers.cpu()?, servers.log_bytes(leader).await);
        let begin = Instant::now();
        let (_, mut times) = ask(servers, connected, work, duration).await?;
        let elapsed = begin.elapsed();
        let cpu = servers.cpu()?.saturating_sub(cpu);
        let log = log.zip(servers.log_bytes(leader).await);
        times.sort_unstable();
        let count = times.len().max(1);
        let at = |share: usize| times.get(times.len() * share / 100).copied();
        Ok(Outcome {
            rate: times.len() as f64 / elapsed.as_secs_f64(),
            median: at(50).unwrap_or_default(),
            p99: at(99).unwrap_or_default(),
            cpu: cpu.div_f64(count as f64),
            log_bytes: log.map(|(before, after)| (after - before) / count as f64),
        })
    })
}

/// All clients at once; the time of each operation.
async fn ask(
    servers: &Servers,
    clients: Vec<Client>,
    work: Work,
    duration: Duration,
) -> Result<(Vec<Client>, Vec<Duration>), Error> {
    let end = Instant::now() + duration;
    let mut tasks = Vec::new();
    for (number, mut client) in (1_u64..).zip(clients) {
        tasks.push(tokio::spawn(async move {
            let mut times = Vec::new();
            let mut random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            while Instant::now() < end {
                // xorshift64: any spread of the keys will do.
                random ^= random << 13;
                random ^= random >> 7;
                random ^= random << 17;
                let begin = Instant::now();
                match work {
                    Work::Put => client.put(random % KEYS).await?,
                    Work::Get => client.get(random % HOT_KEYS).await?,
                }
                times.push(begin.elapsed());
            }
            Ok::<_, std::io::Error>((client, times))
        }));
    }
    let (mut clients, mut all) = (Vec::new(), Vec::new());
    for task in tasks {
        let ended = task.await.map_err(|error| servers.refused(&error))?;
        let (client, times) = ended.map_err(|error| servers.refused(&error))?;
        clients.push(client);
        all.extend(times);
    }
    Ok((clients, all))
}
