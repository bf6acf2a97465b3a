//! Server benchmark: compares `concord serve` and `service::Node` with etcd and Redis, by server
//! CPU time per operation, throughput and latency.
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

use crate::{Error, Round};
use client::Client;

/// The size of a value.
pub const VALUE_BYTES: usize = 256;
const KEYS: u64 = 100_000;
/// The number of distinct keys that the `Get` workload reads.
const HOT_KEYS: u64 = 64;

/// The operation that the clients perform.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Work {
    /// Sets a random key.
    Put,
    /// Reads one of 64 keys linearizably.
    Get,
}

/// Runs `clients` closed-loop clients for `duration`. The time of the round is the CPU time of all
/// servers per operation.
///
/// # Errors
///
/// A server exited, or rejected an operation.
pub fn measure(
    servers: &Servers,
    work: Work,
    clients: usize,
    duration: Duration,
) -> Result<Round, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| servers.failure(&error))?;
    runtime.block_on(async {
        let leader = servers.leader().await?;
        let mut connected = Vec::new();
        for _ in 0..clients {
            connected.push(Client::connect(servers, leader).await?);
        }

        // The first operations warm caches and connections.
        let warm_up = duration / 5;
        let (connected, _) = run_clients(servers, connected, work, warm_up).await?;

        let (cpu, log) = (servers.cpu()?, servers.log_bytes(leader).await);
        let begin = Instant::now();
        let (_, mut latencies) = run_clients(servers, connected, work, duration).await?;
        let elapsed = begin.elapsed();
        let cpu = servers.cpu()?.saturating_sub(cpu);
        let log = log.zip(servers.log_bytes(leader).await);

        latencies.sort_unstable();
        let count = latencies.len().max(1) as f64;
        let percentile_ms = |percent: usize| {
            latencies.get(latencies.len() * percent / 100).map(|it| it.as_secs_f64() * 1e3)
        };
        Ok(Round::new(cpu.as_secs_f64() * 1e9 / count)
            .with_figure("throughput", latencies.len() as f64 / elapsed.as_secs_f64())
            .with_figure("median_ms", percentile_ms(50))
            .with_figure("p99_ms", percentile_ms(99))
            .with_figure("log_bytes", log.map(|(before, after)| (after - before) / count)))
    })
}

/// Runs all clients concurrently, and returns them with the latency of each operation.
async fn run_clients(
    servers: &Servers,
    clients: Vec<Client>,
    work: Work,
    duration: Duration,
) -> Result<(Vec<Client>, Vec<Duration>), Error> {
    let end = Instant::now() + duration;
    let mut tasks = Vec::new();
    for (number, mut client) in (1_u64..).zip(clients) {
        tasks.push(tokio::spawn(async move {
            let mut latencies = Vec::new();
            let mut random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            while Instant::now() < end {
                // xorshift64, because the exact key distribution does not matter.
                random ^= random << 13;
                random ^= random >> 7;
                random ^= random << 17;
                let begin = Instant::now();
                match work {
                    Work::Put => client.put(random % KEYS).await?,
                    Work::Get => client.get(random % HOT_KEYS).await?,
                }
                latencies.push(begin.elapsed());
            }
            Ok::<_, std::io::Error>((client, latencies))
        }));
    }

    let (mut clients, mut all) = (Vec::new(), Vec::new());
    for task in tasks {
        let result = task.await.map_err(|error| servers.failure(&error))?;
        let (client, latencies) = result.map_err(|error| servers.failure(&error))?;
        clients.push(client);
        all.extend(latencies);
    }
    Ok((clients, all))
}
