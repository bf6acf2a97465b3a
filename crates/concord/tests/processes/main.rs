//! End-to-end tests of the release binary: HTML reports, plans and campaigns.

#[path = "../behaviour/common/mod.rs"]
mod common;

mod cap;
mod eventual;
mod explore;
mod learn;
mod page;
mod paxos;
mod plan;
mod plan_page;
mod redis;
mod run_page;
mod sim;
mod typed;
mod version;
