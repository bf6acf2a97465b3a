//! Oversized replies: fetches them from the leader in parts (see `node/long_replies.rs`).

use std::collections::BTreeMap;

use transport::{Bytes, RequestId};

use crate::Request;
use crate::node::LongReply;
use crate::server::counters::Failure;
use crate::server::node_handle::NodeHandle;

/// The replies that are being fetched, by connection ID.
#[derive(Debug, Default)]
pub(super) struct PartialReplies(BTreeMap<u64, LongReply>);

/// The state of the response to a request.
pub(super) enum Response {
    /// An ordinary response, unchanged.
    Direct(Result<Bytes, Failure>),
    /// An oversized reply, reassembled from its parts.
    Reassembled(LongReply),
    /// The command was executed, but its reply cannot be fetched.
    Unavailable(LongReply),
    /// The next part has been requested.
    Incomplete,
}

impl PartialReplies {
    /// Handles a response for the connection `id`. `is_open` is `false` if the client has
    /// disconnected.
    pub(super) fn on_response(
        &mut self,
        id: u64,
        outcome: Result<Bytes, Failure>,
        is_open: bool,
        runtime: &NodeHandle,
    ) -> Response {
        let long = match (self.0.remove(&id), &outcome) {
            (None, Ok(replies)) => match LongReply::announced(replies) {
                Some(long) => long,
                None => return Response::Direct(outcome),
            },
            (None, Err(_)) => return Response::Direct(outcome),
            (Some(mut long), part) => {
                if !part.as_ref().is_ok_and(|part| long.add(part)) {
                    return Response::Unavailable(long);
                }
                long
            }
        };
        if long.is_complete() {
            return Response::Reassembled(long);
        }

        let request = Request { id: RequestId(id), calls: long.next_request(), is_read: false };
        if !is_open || runtime.request(request).is_err() {
            return Response::Unavailable(long);
        }
        self.0.insert(id, long);
        Response::Incomplete
    }
}
