//! Oversized replies: fetches them from the leader in parts (see `node/long_replies.rs`).

use std::collections::BTreeMap;

use transport::{Bytes, RequestId};

use crate::Request;
use crate::node::LongReply;
use crate::server::counters::Failure;
use crate::server::node_handle::NodeHandle;

/// The replies that are coming, by the connections that wait for them.
#[derive(Debug, Default)]
pub(super) struct PartialReplies(BTreeMap<u64, LongReply>);

/// The answer to a request.
pub(super) enum Answer {
    /// As the node gave it.
    Given(Result<Bytes, Failure>),
    /// Put together.
    Whole(LongReply),
    /// The command was executed, and its reply cannot be had here.
    OutOfReach(LongReply),
    /// The next part is on its way.
    Later,
}

impl PartialReplies {
    /// Takes the answer to a request of a connection. `is_open`: its client waits for it.
    pub(super) fn hear(
        &mut self,
        id: u64,
        outcome: Result<Bytes, Failure>,
        is_open: bool,
        runtime: &NodeHandle,
    ) -> Answer {
        let long = match (self.0.remove(&id), &outcome) {
            (None, Ok(replies)) => match LongReply::announced(replies) {
                Some(long) => long,
                None => return Answer::Given(outcome),
            },
            (None, Err(_)) => return Answer::Given(outcome),
            (Some(mut long), part) => {
                if !part.as_ref().is_ok_and(|part| long.add(part)) {
                    return Answer::OutOfReach(long);
                }
                long
            }
        };
        if long.is_whole() {
            return Answer::Whole(long);
        }
        let question = long.question().filter(|_| is_open);
        let request = question.map(|calls| Request { id: RequestId(id), calls, is_read: false });
        if request.is_none_or(|request| runtime.request(request).is_err()) {
            return Answer::OutOfReach(long);
        }
        self.0.insert(id, long);
        Answer::Later
    }
}
