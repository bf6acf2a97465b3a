//! Every protocol on slow links, with default settings and large values.
//!
//! The rule: repeated sending never crowds out progress, and neither a timeout nor a competing
//! source restarts a transfer that advances. Where a single copy exceeds a timeout, the protocol
//! must recover once the load ends.
//!
//! Each protocol's module applies the rule on the networks of `testkit::network::Shape::matrix`, and
//! `ordinary` bounds what that may cost on other networks.
//!
//! The binary belongs to `stores`, because the other protocols are in a lower layer.
//! `cargo xtask integration` runs it, and so does `cargo test -p stores --profile long --test links`.

mod ordinary;
mod paxos;
mod raft;
mod snapshot;
#[cfg(feature = "codec")]
mod stores;
