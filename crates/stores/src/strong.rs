//! A linearizable key-value store without consensus: multi-writer ABD registers on quorums.
//!
//! If you depend on `consistency`, write `consistency::` for `stores::` in the examples.
//!
//! The ABD algorithm (Attiya, Bar-Noy and Dolev 1995) implements an atomic register over message
//! passing, as long as a majority responds. Lynch and Shvartsman (1997) extend it to multiple
//! writers and to any intersecting read and write quorums. [`Store`] runs one such register per
//! key, as a sans-IO [`transport::Process`]. There is no leader, so a failed node causes no
//! failover.
//!
//! There is no compare-and-set, append or transaction, because registers cannot implement them
//! (Herlihy 1991). The Raft-based `kv` crate has compare-and-set.
//!
//! # Algorithm
//!
//! A *version* is a value with a (counter, node) *timestamp*. Each member keeps the newest version
//! of each key that it has received. A delete writes a tombstone, with a timestamp like any other
//! write.
//!
//! | phase | write | read |
//! |---|---|---|
//! | 1: query | collect timestamps from a read quorum, and wait until a write quorum has room for the key | collect versions from a read quorum |
//! | 2: update | choose a higher timestamp, store the version locally, and replicate it to a write quorum | write the newest version back to a write quorum |
//!
//! A read skips phase 2 if a write quorum already reported the newest version, or if no member of
//! the read quorum has the key.
//!
//! # Linearizability
//!
//! Every read quorum intersects every write quorum, so a query sees the version of every operation
//! that completed before it started. A write chooses a higher timestamp. A read returns that
//! version or a newer one, and leaves it on a write quorum. Timestamps of writes are unique.
//! Ordering operations by timestamp, with each write before the reads of its version, gives a legal
//! order that respects real time.
//!
//! # Rules
//!
//! In addition to those of every [register store](crate::registers#rules):
//!
//! 1. *Timestamps are unique.* The writer chooses one above all timestamps of its own replica,
//!    durable or not. It stores the version in the same step, and sends it once it is durable. So
//!    two writes of one node differ, even across a crash.
//! 2. *A response counts only for its own phase.* Its variant identifies the phase.
//! 3. *A request without effect is rejected.* This covers a read that times out, and a write that
//!    times out in phase 1. In phase 2 the outcome of a write is unknown.
//!
//! # The first start
//!
//! A node with an empty log runs the [founding handshake](transport::founding), so the first start
//! needs all members. Requests wait for it, and [`Store::founding`] names the members that are
//! missing. The log then records the members and their quorums. They cannot change: with others,
//! recovery fails with [`RecoverError::OtherMembers`].
//!
//! # Storage loss
//!
//! A node that has lost its storage would report keys as absent, so a read quorum that includes it
//! could miss an acknowledged write (palantir/atlasdb#1504). A node that starts empty in an
//! existing cluster therefore stays out: it emits [`Event::DiskLost`], and rejects requests. Mount
//! its disk, or restart it with [`Config::replaces_lost_disk`]. It then copies the versions of every
//! other member before it participates, so all of them must be up.
//!
//! **Never start a node from an old copy of its disk.** It serves stale data until it receives a
//! version of its own that it lacks, and only then stays out. After a restart with the setting, it
//! drops its versions and rejoins.
//!
//! On `runtime`, the peers must expect the new disk:
//!
//! 1. Stop the node, and empty its data directory.
//! 2. Restart the other nodes one at a time with `allow_lost_disks`, and wait for their links.
//!    With three or four nodes, each restart pauses the cluster.
//! 3. Start the node with `replaces_lost_disk`, and wait for its rejoin and its links.
//! 4. Restart the other nodes one at a time without `allow_lost_disks`.
//!
//! `crates/runtime/docs/lost-disk.md` has the details.
//!
//! Nodes may lose their disks repeatedly, but one at a time. A rejoining node whose limits exclude
//! a version of a peer warns (`rejoin-blocked`), and waits to be restarted with the peer's limits.
//!
//! # Full replicas
//!
//! A member with `keys_max` keys admits no new one, and reports that in phase 1 of a write. If the
//! members with room are not a write quorum, the write is rejected before anything is stored.
//!
//! Every member stores versions that others have admitted, even beyond `keys_max`. A read can
//! therefore always write back, and an acknowledged value stays readable while a quorum is up
//! (unlike scylladb#28125). Memory is still bounded: a writer first stores a new key locally, and
//! only below `keys_max`, so a replica holds at most members × `keys_max` keys.
//!
//! Tombstones count towards `keys_max` until they are purged. A purge begins every
//! [`Config::purge_interval`], or as soon as tombstones number 4,096 or take half of the room that
//! the values leave. A store without tombstones has no timer. Every tombstone is purged while all
//! members are up, even if some have missed its delete. A key is skipped while it has a
//! pending operation. After an outage, the repair of missed deletes starts within about 64
//! intervals, and then handles 4,096 tombstones or 1 MiB of values every four intervals. It may
//! briefly take a full replica beyond its limit.
//!
//! The interval may be shorter than a round trip. Repeated tombstones use at most 0.5 Mbit/s, so a
//! lost or blocked batch waits for at least 16 ms per kB and peer.

mod config;
pub use config::{Config, Intersecting};

mod display;

mod founding;

pub mod invariants;

mod message;
pub use message::{Answer, Message, Wanted};

mod operation;

mod purge;

mod rejoin;

mod repair;

mod store;
pub use store::Store;

#[doc(inline)]
pub use crate::registers::{
    ConfigError, Event, MEMBERS_MAX, OperationName, Purges, Record, RecoverError, Refusal, Request,
    Standing, Timestamp, Version,
};
