//! The server as its operators run it: real processes, on loopback or in namespaces.

mod addresses;
mod cluster_identity;
mod compaction;
mod containers;
mod divergence;
mod harness;
mod import;
