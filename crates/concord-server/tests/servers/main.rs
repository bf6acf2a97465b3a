//! The server as its operators run it: real processes, on loopback or in namespaces.

mod addresses;
mod backups;
mod cluster_identity;
mod compaction;
mod containers;
mod divergence;
mod harness;
mod import;
mod slow_clients;
