//! Raft, Paxos and snapshots on slow links, with default settings and large values.
//!
//! The rule: repeated sending never crowds out progress, and neither a timeout nor a competing
//! source restarts a transfer that advances. Where a single copy exceeds a timeout, the protocol
//! must recover once the load ends.
//!
//! Each protocol's module applies the rule on the networks of `testkit::network::Shape::matrix`,
//! and `ordinary` bounds what that may cost every protocol on other networks.
//!
//! The stores apply the rule in a binary of the same name in their crate. `cargo xtask integration`
//! runs both, and so does `cargo test --profile long --test links`.

mod ordinary;
mod paxos;
mod raft;
mod snapshot;
