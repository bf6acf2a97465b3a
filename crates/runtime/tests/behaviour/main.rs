//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod common;
mod counter;
#[cfg(feature = "tls")]
mod expiry;
mod fake_peer;
#[cfg(unix)]
mod files;
mod health;
#[cfg(windows)]
mod in_use;
mod loopback;
mod loss_reports;
mod nodes;
mod notices;
mod origin;
#[cfg(unix)]
mod rewrite;
mod secrets;
mod starts;
mod storage_ids;
#[cfg(feature = "tls")]
mod tls;
mod two_logs;
