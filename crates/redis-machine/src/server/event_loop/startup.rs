//! The startup queue: holds requests until a new node has contacted the other initial members (see
//! `runtime::Runtime::awaited`).
//!
//! At the first start of a cluster this takes a moment. If a member stays missing, the held
//! requests time out with an error.
//!
//! The newest cluster version takes effect a moment later. An empty store holds all requests until
//! then, so that a new cluster never responds with the limits and results of an earlier version.
//! Other stores hold only commands that need a later version. During a rolling upgrade that version
//! may not take effect for a long time; the leader then responds with an error.

use std::time::{Duration, Instant};

use redis_commands::internal::{SETTINGS, V5};
use replica::{Released, StartupPhase};
use runtime::Runtime;
use transport::environment::Managed;
use transport::{NodeId, RequestId, Time};

use crate::{CommandSpec, Node, Request, find_command};

/// How long requests are held. It equals the timeout for finding a leader.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(4);

/// The startup state of a node, as last observed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Progress {
    /// The node waits for the other initial members.
    AwaitingMembers,
    /// The wait for these members has timed out.
    Missing(Vec<NodeId>),
    /// The node runs at an earlier cluster version.
    Upgrading { version: u32, is_empty: bool },
    /// The newest cluster version is in force, the wait for it has timed out, or the node has
    /// exited. This state is final.
    Ready,
}

impl Progress {
    /// Inspects the node of a server that started at `begin`.
    pub(super) fn of(runtime: &Runtime<Node>, begin: Instant) -> Self {
        match (runtime.has_begun(), begin.elapsed() > STARTUP_TIMEOUT) {
            (false, false) => Self::AwaitingMembers,
            (false, true) => Self::Missing(runtime.awaited()),
            (true, true) => Self::Ready,
            (true, false) => {
                let state = |node: &Node| {
                    (node.machine().cluster_version(), node.machine().keys_len() == 0)
                };
                match runtime.inspect(state) {
                    Some((version, is_empty)) if version < Node::CLUSTER_VERSION => {
                        Self::Upgrading { version, is_empty }
                    }
                    _ => Self::Ready,
                }
            }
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
        let version = needed_version(&request);
        match self.requests.push(request, version, Time::ZERO + STARTUP_TIMEOUT) {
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
            Progress::Upgrading { version, is_empty: false } => StartupPhase::Upgrading(version),
            Progress::Ready => StartupPhase::Running,
            _ => StartupPhase::Forming,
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

/// The first cluster version that has all commands of a request.
fn needed_version(request: &Request) -> u32 {
    let needed = request.calls.names().filter_map(|name| match name {
        SETTINGS => Some(V5),
        _ => find_command(name).map(CommandSpec::cluster_version),
    });
    needed.max().unwrap_or(0)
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
        for before in
            [Progress::AwaitingMembers, Progress::Upgrading { version: 1, is_empty: true }]
        {
            let mut queue = StartupQueue::new();
            assert!(queue.hold(request(1, &["INCR", "k"]), |_| before).is_none());
            assert!(queue.hold(request(2, &["INCR", "k"]), |_| Progress::Ready).is_none());
            assert_eq!(released(&mut queue, Progress::Ready), [(1, true), (2, true)]);
            assert!(queue.hold(request(3, &["INCR", "k"]), |_| unreachable!()).is_some());
        }
    }

    #[test]
    fn nonempty_store_holds_only_newer_commands() {
        let (mut queue, old) =
            (StartupQueue::new(), Progress::Upgrading { version: 1, is_empty: false });
        assert!(queue.hold(request(1, &["XADD", "s", "*", "f", "v"]), |_| old.clone()).is_none());
        assert!(queue.hold(request(2, &["INCR", "k"]), |_| old.clone()).is_some());
        assert_eq!(released(&mut queue, old), []);
        assert_eq!(released(&mut queue, Progress::Ready), [(1, true)]);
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
