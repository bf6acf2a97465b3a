//! Tests of the command line: one module per command, in one test binary.

mod answers;
mod check;
#[cfg(unix)]
mod cluster;
mod common;
mod ctl;
mod explore;
mod manual;
mod readings;
mod record;
mod replay;
mod shards;
mod snapshots;
mod ties;
mod trace;
mod traced;
mod verdicts;
