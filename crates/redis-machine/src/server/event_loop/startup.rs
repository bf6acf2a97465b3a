//! The startup queue: holds requests until a new node has met the other initial members (see
//! `runtime::Runtime::awaited`).
//!
//! At the first start of a cluster this takes a moment. If a member stays missing, the held
//! requests time out with an error.
//!
//! The newest cluster version takes effect a moment later. An empty store holds all requests until
//! then, so that a new cluster never responds with the limits and results of an earlier version.
//! Other stores hold only commands that need a later version. During a rolling upgrade it may be far
//! off; the leader then responds with an error.

use std::time::{Duration, Instant};

use redis_commands::internal::{METERED, SETTINGS};
use runtime::Runtime;
use transport::{NodeId, Process, RequestId};

use crate::{CommandSpec, Node, Request, find_command};

/// How long a command waits, as for a leader.
const PATIENCE: Duration = Duration::from_secs(4);

#[derive(Debug)]
pub(super) struct StartupQueue {
    begin: Instant,
    /// One at most of each connection.
    requests: Vec<Request>,
    /// Whether the newest cluster version is in force. It never decreases.
    is_newest: bool,
}

impl StartupQueue {
    pub(super) fn new() -> Self {
        Self { begin: Instant::now(), requests: Vec::new(), is_newest: false }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Keeps the request if the node has not begun. An error is the reply to it.
    pub(super) fn hold(
        &mut self,
        request: Request,
        runtime: &Runtime<Node>,
    ) -> Option<Result<Request, String>> {
        let is_late = self.begin.elapsed() > PATIENCE;
        if runtime.has_begun() && (is_late || self.has_rules_for(&request, runtime)) {
            return Some(Ok(request));
        }
        if is_late {
            return Some(Err(waiting_for(&runtime.awaited())));
        }
        self.requests.push(request);
        None
    }

    /// Whether a request may run under the cluster version in force.
    fn has_rules_for(&mut self, request: &Request, runtime: &Runtime<Node>) -> bool {
        if self.is_newest {
            return true;
        }
        let state = |node: &Node| (node.machine().rules().0, node.machine().keys_len());
        let (rules, keys_len) = runtime.inspect(state).unwrap_or_default();
        self.is_newest = rules >= <Node as Process>::RULES;
        if keys_len == 0 {
            return self.is_newest;
        }
        let needed = request.calls.names().filter_map(|name| match name {
            SETTINGS => Some(METERED),
            _ => find_command(name).map(CommandSpec::rules),
        });
        needed.max().is_none_or(|needed| needed <= rules)
    }

    /// Drops a request. Returns whether it was held.
    pub(super) fn forget(&mut self, id: RequestId) -> bool {
        self.requests.extract_if(.., |request| request.id == id).count() > 0
    }

    /// The requests whose time has come.
    pub(super) fn take(&mut self, runtime: &Runtime<Node>) -> Vec<Request> {
        let is_due = runtime.has_begun() || self.begin.elapsed() > PATIENCE;
        if is_due { std::mem::take(&mut self.requests) } else { Vec::new() }
    }
}

fn waiting_for(awaited: &[NodeId]) -> String {
    let awaited: Vec<String> = awaited.iter().map(|id| id.0.to_string()).collect();
    let nodes = awaited.join(", ");
    format!(
        "CLUSTERDOWN This node takes no commands before it has met the others once. It waits for: {nodes}"
    )
}
