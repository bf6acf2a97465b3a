//! The server as its operators run it: real processes, on loopback or in namespaces.

mod addresses;
#[cfg(unix)]
mod backups;
mod certificates;
mod cluster_identity;
mod compaction;
mod containers;
mod divergence;
mod handover;
mod harness;
mod import;
mod joins;
mod listeners;
#[cfg(unix)]
mod lost_files;
mod slow_clients;
mod status;
