//! The startup queue: holds requests until a new node has contacted the other initial members (see
//! `runtime::Runtime::awaited`).
//!
//! At the first start of a cluster this takes a moment. If a member stays missing, the held
//! requests time out with an error.

use std::time::{Duration, Instant};

use replica::{Released, StartupPhase};
use runtime::Runtime;
use transport::{NodeId, RequestId, Time};

use crate::{Node, Request};

/// How long requests are held. It equals the timeout for finding a leader.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(4);

/// The startup state of a node, as last observed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Progress {
    /// The node waits for the other initial members.
    AwaitingMembers,
    /// The wait for these members has timed out.
    Missing(Vec<NodeId>),
    /// The process has started. This state is final.
    Ready,
}

impl Progress {
    /// Inspects the node of a server that started at `begin`.
    pub(super) fn of(runtime: &Runtime<Node>, begin: Instant) -> Self {
        if runtime.has_begun() {
            Self::Ready
        } else if begin.elapsed() > STARTUP_TIMEOUT {
            Self::Missing(runtime.awaited())
        } else {
            Self::AwaitingMembers
        }
    }
}

#[derive(Debug)]
pub(super) struct StartupQueue {
    begin: Instant,
    /// At most one request per connection.
    requests: replica::StartupQueue<Request>,
}

impl StartupQueue {
    pub(super) fn new() -> Self {
        Self { begin: Instant::now(), requests: replica::StartupQueue::default() }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Holds a new request and returns `None` if the node is not ready for it. Otherwise returns
    /// the request, or its error reply.
    pub(super) fn hold(
        &mut self,
        request: Request,
        observe: impl FnOnce(Instant) -> Progress,
    ) -> Option<Result<Request, String>> {
        if self.requests.phase() == StartupPhase::Running {
            return Some(Ok(request));
        }

        let is_first = self.requests.is_empty();
        // The leader waits for the cluster version, so no request names one here.
        match self.requests.push(request, 0, Time::ZERO + STARTUP_TIMEOUT) {
            None if is_first => self.release(observe).pop().map(|(_, outcome)| outcome),
            passed => passed.map(Ok),
        }
    }

    /// Removes the requests whose wait has ended, oldest first. A request that has timed out yields
    /// its error reply.
    pub(super) fn release(
        &mut self,
        observe: impl FnOnce(Instant) -> Progress,
    ) -> Vec<(RequestId, Result<Request, String>)> {
        if self.requests.is_empty() {
            return Vec::new();
        }

        let progress = observe(self.begin);
        let phase = match progress {
            Progress::AwaitingMembers | Progress::Missing(_) => StartupPhase::Forming,
            Progress::Ready => StartupPhase::Running,
        };

        // All requests share one deadline, and `Missing` means that it has passed.
        let (now, awaited) = match &progress {
            Progress::Missing(awaited) => (Time::MAX, &awaited[..]),
            _ => (Time::ZERO, &[][..]),
        };
        let outcome = |released: Released<Request>| match released {
            Released::Submit(request) => (request.id, Ok(request)),
            Released::TimedOut(request) => (request.id, Err(waiting_for(awaited))),
        };
        self.requests.advance(phase, now).into_iter().map(outcome).collect()
    }

    /// Drops all requests, and returns their IDs.
    pub(super) fn clear(&mut self) -> Vec<RequestId> {
        self.requests.cancel(|_| true).iter().map(|request| request.id).collect()
    }

    /// Drops a request. Returns whether it was held.
    pub(super) fn forget(&mut self, id: RequestId) -> bool {
        !self.requests.cancel(|request| request.id == id).is_empty()
    }
}

fn waiting_for(awaited: &[NodeId]) -> String {
    let awaited: Vec<String> = awaited.iter().map(|id| id.0.to_string()).collect();
    let nodes = awaited.join(", ");
    format!(
        "CLUSTERDOWN This node takes no commands before it has met the others once. It waits for: {nodes}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Calls;

    fn request(id: u64, command: &[&str]) -> Request {
        Request { id: RequestId(id), calls: Calls::new([command]), is_read: false }
    }

    fn released(queue: &mut StartupQueue, progress: Progress) -> Vec<(u64, bool)> {
        queue.release(|_| progress).iter().map(|(id, outcome)| (id.0, outcome.is_ok())).collect()
    }

    #[test]
    fn new_request_does_not_overtake_held_request() {
        let mut queue = StartupQueue::new();
        assert!(queue.hold(request(1, &["INCR", "k"]), |_| Progress::AwaitingMembers).is_none());
        assert!(queue.hold(request(2, &["INCR", "k"]), |_| Progress::Ready).is_none());
        assert_eq!(released(&mut queue, Progress::Ready), [(1, true), (2, true)]);
        assert!(queue.hold(request(3, &["INCR", "k"]), |_| unreachable!()).is_some());
    }

    #[test]
    fn requests_fail_while_member_is_missing() {
        let mut queue = StartupQueue::new();
        assert!(queue.hold(request(1, &["INCR", "k"]), |_| Progress::AwaitingMembers).is_none());
        assert_eq!(released(&mut queue, Progress::Missing(vec![NodeId(2)])), [(1, false)]);
        let outcome = queue.hold(request(2, &["INCR", "k"]), |_| Progress::Ready);
        assert!(outcome.is_some_and(|it| it.is_ok()));
    }
}
