//! The server as its operators run it: real processes, on loopback or in namespaces.

mod addresses;
mod applications;
#[cfg(unix)]
mod backups;
mod care;
mod certificates;
mod cluster_identity;
mod compaction;
mod containers;
mod divergence;
#[cfg(unix)]
mod earlier_release;
mod go_redis;
mod guides;
mod handover;
mod harness;
mod hosts;
mod identity;
mod import;
mod joins;
mod journal;
mod listeners;
mod locks;
mod long_steps;
mod lost;
#[cfg(unix)]
mod lost_files;
mod operators;
#[cfg(unix)]
mod ordinary_day;
#[cfg(unix)]
mod passwords;
mod recovery;
#[cfg(unix)]
mod renewal;
#[cfg(unix)]
mod retries;
mod serve;
mod size;
mod slow_clients;
mod status;
mod stored;
mod tls;
mod upgrade;
