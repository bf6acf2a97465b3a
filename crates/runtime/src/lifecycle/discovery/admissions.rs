//! Admissions: the queue of join requests at a leader, which handles one request at a time.
//!
//! | progress of the first request | waits for | next |
//! |---|---|---|
//! | idle | a request | verifying |
//! | verifying | a report from the sender's address | changing, or idle if the request is rejected |
//! | changing | the outcome of the membership change | idle |
//!
//! The sender fetches the verdict with a later query. Nothing here is stored, because a sender
//! repeats its request until it has succeeded.

use std::collections::VecDeque;

use transport::NodeId;
use transport::environment::Change;

use crate::bootstrap::Rejection;
use crate::bootstrap::machine::{Query, Stage};

/// The maximum number of requests, and of verdicts, that a leader keeps.
const REQUESTS_MAX: usize = 64;

/// The next stage of a joining node, or the reason why it must wait.
pub(super) type Verdict = Result<Stage, Rejection>;

/// Join requests and their verdicts. A sender is identified by the token of its data directory.
#[derive(Clone, Debug, Default)]
pub(super) struct Admissions {
    /// The pending requests, oldest first, and at most one per sender.
    requests: VecDeque<Query>,
    /// The progress of the first request. It is idle if there is none.
    progress: Progress,
    /// The last verdict of each sender, oldest first.
    decided: VecDeque<Decided>,
}

#[derive(Clone, Debug, Default)]
enum Progress {
    #[default]
    Idle,
    Verifying,
    Changing(Change),
}

#[derive(Clone, Debug)]
struct Decided {
    request: Query,
    verdict: Verdict,
}

impl Admissions {
    /// Returns the last verdict on a request. Also queues it, unless it has succeeded, its sender
    /// has one queued already, or the queue is full.
    pub(super) fn submit(&mut self, request: Query) -> Option<Verdict> {
        let is_same = |other: &Query| other.token == request.token && other.stage == request.stage;
        let decided = self.decided.iter().find(|decided| is_same(&decided.request));
        let verdict = decided.map(|decided| decided.verdict.clone());

        let has_succeeded = matches!(verdict, Some(Ok(_)));
        let is_queued = self.requests.iter().any(|queued| queued.token == request.token);
        if !has_succeeded && !is_queued && self.requests.len() < REQUESTS_MAX {
            self.requests.push_back(request);
        }
        verdict
    }

    /// Begins the next request, if one is due. Its address has to be verified first.
    pub(super) fn begin(&mut self) -> Option<&Query> {
        if !self.is_due() {
            return None;
        }
        self.progress = Progress::Verifying;
        self.first()
    }

    /// Records the membership change that the first request needs.
    pub(super) fn begin_change(&mut self, change: Change) {
        self.progress = Progress::Changing(change);
    }

    /// Ends the first request with the outcome of its membership change.
    pub(super) fn end_change(&mut self, outcome: Result<NodeId, String>) {
        if let Progress::Changing(change) = &self.progress {
            let verdict =
                outcome.map(|id| Stage::after(change, id)).map_err(Rejection::Other).transpose();
            self.end(verdict);
        }
    }

    /// Dequeues the first request. Without a verdict, admission resumes at the sender's next query.
    pub(super) fn end(&mut self, verdict: Option<Verdict>) {
        self.progress = Progress::Idle;
        let Some(request) = self.requests.pop_front() else { return };

        self.decided.retain(|decided| decided.request.token != request.token);
        if self.decided.len() == REQUESTS_MAX {
            self.decided.pop_front();
        }
        self.decided.extend(verdict.map(|verdict| Decided { request, verdict }));
    }

    /// Whether a request waits, and none is in progress.
    pub(super) fn is_due(&self) -> bool {
        matches!(self.progress, Progress::Idle) && !self.requests.is_empty()
    }

    /// The request that is in progress, or is next.
    pub(super) fn first(&self) -> Option<&Query> {
        self.requests.front()
    }
}
