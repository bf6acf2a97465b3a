//! The command line as its users meet it: a module for each command, in one program that is linked once.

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
mod trace;
mod traced;
mod verdicts;
