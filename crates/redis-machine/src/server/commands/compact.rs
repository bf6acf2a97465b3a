//! `CLUSTER COMPACT`: replaces this node's log with a snapshot.
//!
//! | call | requests a snapshot that covers |
//! |---|---|
//! | `CLUSTER COMPACT` | the last applied entry |
//! | `CLUSTER COMPACT index` | that entry, or the last applied one if it is earlier |
//!
//! The reply is `done index` or `pending index`. A client repeats the call with that index, so that
//! later writes do not start one snapshot after another. While the disk is full, the reply is the
//! error `MISCONF`. The snapshot stays requested, and may still fit into the open segment.

use std::time::Duration;

use raft_core::Index;
use runtime::Runtime;
use transport::RequestId;

use crate::server::node_handle::NodeHandle;
use crate::{Calls, Compacting, Node, Replies, Request};

/// How long to wait for the node. All of its clients are blocked meanwhile.
const INSPECT_TIMEOUT: Duration = Duration::from_millis(250);

const DISK_FULL: &str = "MISCONF the disk is full: free space, and compact again. If interrupted \
    snapshot transfers have filled a follower's disk, compaction cannot free it: enlarge the volume, \
    or replace the node, but only while the other members are a healthy majority";

/// The ID of a request whose only purpose is its log entry. No connection awaits its reply.
const NO_OP: RequestId = RequestId(u64::MAX - 65);

pub(super) fn compact(arguments: &[&[u8]], runtime: &NodeHandle, replies: &mut Replies<'_>) {
    let index = match arguments {
        [] => Some(u64::MAX),
        [index] => std::str::from_utf8(index).ok().and_then(|index| index.parse().ok()),
        _ => None,
    };
    let Some(index) = index else {
        return replies.error("ERR syntax error");
    };

    let query = move |node: &Node| {
        let index = node.machine().applied().min(Index(index));
        (node.compact(index), index.0)
    };
    let lacks_segment = runtime.runtime().is_some_and(Runtime::lacks_segment);
    match runtime.inspect_within(INSPECT_TIMEOUT, query) {
        // The deleted segment may hold the snapshot itself, and a new one needs a newer entry.
        Ok((Compacting::Done, applied)) if lacks_segment && applied < index => {
            let calls = Calls::new([&["PING"][..]]);
            let _ = runtime.request(Request { id: NO_OP, calls, is_read: false });
            replies.error("TRYAGAIN the node is preparing to replace a deleted segment");
        }
        // Even a complete snapshot may never become durable.
        Ok((Compacting::Done | Compacting::Pending, _)) if runtime.is_disk_full() => {
            replies.error(DISK_FULL);
        }
        Ok((Compacting::Done, index)) => replies.status(&format!("done {index}")),
        // The index of the snapshot that is being loaded is not known yet.
        Ok((Compacting::Pending, 0)) => replies.error("TRYAGAIN the node is loading a snapshot"),
        Ok((Compacting::Pending, index)) => replies.status(&format!("pending {index}")),
        Ok((Compacting::Rejected, _)) => {
            replies.error("ERR the snapshot was rejected: the node's log has the reason");
        }
        Err(reason) => replies.error(&format!("TRYAGAIN {reason}")),
    }
}
