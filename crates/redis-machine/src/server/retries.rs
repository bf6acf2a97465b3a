//! Error codes that make clients resend a pipeline.
//!
//! After `TRYAGAIN`, `CLUSTERDOWN` or `LOADING`, a client may resend its *whole* pipeline: go-redis
//! if that is the first reply, and the cluster client of redis-rs after any. So a request gets such
//! a code only if it is the whole pipeline. Otherwise [`REJECTED`] precedes the error, and no client
//! knows that code.
//!
//! The protocol does not delimit pipelines. Two requests belong to the same one if the second has
//! begun to arrive before the first ends.

use redis_commands::internal::first_len;

use super::connection::Connection;
use crate::phrases::REJECTED;

const LOADING: &[u8] = b"-LOADING ";

/// How much of its pipeline a request is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Extent {
    Whole,
    Part,
}

impl Connection {
    /// Records the end of a request. Call it before the replies are sent, so that a client which
    /// waits for them does not appear to pipeline.
    pub(super) fn end_request(&mut self, scratch: &mut [u8], is_stopping: bool) -> Extent {
        // A stopping server looks only for the rest of a long pipeline. A client that multiplexes
        // always has further commands, and resends them elsewhere if they get no reply.
        let looks_ahead = !is_stopping || self.was_read_long;
        if looks_ahead && !self.has_more_input() && self.stream.is_readable() {
            // The next read or write fails too.
            let _ = self.read_socket(scratch);
        }

        let has_earlier_part = self.is_mid_pipeline;
        self.is_mid_pipeline = self.has_more_input();
        if has_earlier_part || self.is_mid_pipeline { Extent::Part } else { Extent::Whole }
    }

    /// Marks the `LOADING` errors in the output from offset `begin` on, unless they are all the
    /// replies of a pipeline. Unlike other rejections, they apply to single commands.
    #[cold]
    pub(super) fn mark_loading(&mut self, begin: usize, extent: Extent) {
        let output = self.output.split_off(begin);
        let mut rest = &output[..];
        let replies = std::iter::from_fn(|| rest.split_off(..first_len(rest)?));
        let replies: Vec<&[u8]> = replies.collect();

        let is_loading = |reply: &&[u8]| reply.starts_with(LOADING);
        let is_part = extent == Extent::Part || !replies.iter().all(is_loading);
        for reply in replies {
            if is_part && is_loading(&reply) {
                self.output.extend([b"-", REJECTED.as_bytes(), &reply[1..]].concat());
            } else {
                self.output.extend_from_slice(reply);
            }
        }
        self.output.extend_from_slice(rest);
    }
}

/// Whether the first of these replies is a `LOADING` error.
pub(super) fn starts_with_loading(replies: &[u8]) -> bool {
    replies.starts_with(LOADING)
}

/// The error reply for a request that the server rejects with `text`.
pub(super) fn error_text(text: &str, extent: Extent) -> String {
    let is_retried = text.starts_with("TRYAGAIN ") || text.starts_with("CLUSTERDOWN ");
    let prefix = if is_retried && extent == Extent::Part { REJECTED } else { "" };
    format!("{prefix}{text}")
}
