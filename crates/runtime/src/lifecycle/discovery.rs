//! Cluster discovery: the timers, queries and storage of the bootstrap by name. The decisions are
//! made in `bootstrap::machine`.
//!
//! | a node that | queries |
//! |---|---|
//! | is not a member yet | all listed and known addresses, in rounds |
//! | lacks the address of a member | the same addresses, every second |
//! | is a member | the listed and member addresses to which it has no link, every second, so that an empty node there learns of the cluster |
//! | is the leader | the address of a joining node, before each membership change |
//!
//! A connection carries one query and one report. The response is immediate: the leader queues a
//! join request, and a later query fetches the verdict. Reports and requests contain only durable
//! state.
//!
//! An empty node listens for [`LISTEN_MIN`] before it or its peers create a cluster, and before it
//! joins one with another list. A member with another list and the same cluster name only blocks
//! the creation, until [`CALLER_TIMEOUT`] after its last query.

use std::collections::{BTreeSet, VecDeque};
use std::num::NonZeroU64;
use std::time::Duration;

use transport::codec::FrameError;
use transport::environment::{Change, ClusterIdentity};
use transport::{NodeId, Time, Warning};

use super::claim;
use super::connections::{QUERY_DIAL_TIMEOUT, State as ConnectionState};
use super::dialling::BACKOFF_MAX;
use super::hello::Greeting;
use super::{Action, ConnectionId, File, Files, Lifecycle, Settings, WARNING_INTERVAL, differ};
use crate::Error;
use crate::bootstrap::machine::{ADDRESSES_MAX, Machine, Query, Reply, Report, Stage, State};
use crate::bootstrap::text::{LINE_BYTES_MAX, QUERY, is_address};
use crate::bootstrap::{Assignment, View, Waiting};

const ROUND_INTERVAL: Duration = Duration::from_millis(100);
/// How long an empty node listens before it creates a cluster. The members of an existing cluster
/// dial it twice in that time.
const LISTEN_MIN: Duration = BACKOFF_MAX.saturating_mul(2);
/// A node that has queried this one is considered gone after this long. A slow target can delay its
/// query rounds by several seconds.
const CALLER_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before the first warning, and before one with a new reason, since nodes start at
/// different times.
const WARNING_DELAY: Duration = Duration::from_secs(3);
/// The maximum number of requests, and of verdicts, that a leader keeps.
const REQUESTS_MAX: usize = 64;

/// The configuration of a bootstrap by name: see
/// [`Bootstrap::open`](crate::bootstrap::Bootstrap::open).
#[derive(Clone, Debug)]
pub struct Names {
    /// The address of this node.
    pub address: String,
    /// The addresses of the initial members.
    pub initial_members: Vec<String>,
    /// Returns the `host:port` of the peer listener for an address.
    pub peer_address: fn(&str) -> String,
}

#[derive(Clone, Debug)]
pub(super) struct Discovery {
    pub(super) machine: Machine,
    peer_address: fn(&str) -> String,
    /// A checksum of the cluster name.
    cluster: u32,
    started: Time,

    /// The content of the file `member`.
    durable: State,
    storing: Option<State>,
    next_store: Time,

    /// The replies of the current round, in the order of its targets.
    round: Option<Vec<Option<Reply>>>,
    next_round: Time,

    /// The view of the running process, without its links.
    view: Option<View>,
    has_log: bool,
    /// The commit index when the process was last a follower, and whether it has advanced since.
    commit_as_follower: u64,
    has_committed_as_leader: bool,
    /// The peers that have advertised their addresses on a link that is still up.
    advertised: BTreeSet<NodeId>,

    /// Pending join requests, at most one per token.
    requests: VecDeque<Query>,
    /// The progress of the first request.
    admission: Admission,
    verdicts: VecDeque<(Query, Result<Stage, String>)>,

    /// The waiting reason in the last warning, and the time of that warning.
    warned: Option<Waiting>,
    warned_at: Time,
}

/// A query in flight.
#[derive(Clone, Debug)]
pub(super) struct Exchange {
    pub(super) line: String,
    target: String,
    purpose: Purpose,
}

#[derive(Clone, Copy, Debug)]
enum Purpose {
    /// The target has this index in the current round.
    Round(usize),
    /// The report is not needed.
    Notification,
    /// Fetches the initial member list of a node whose query omitted it, as queries from earlier
    /// releases do.
    Callback,
    Admission,
}

#[derive(Clone, Debug)]
enum Admission {
    Idle,
    Verifying,
    Changing(Change),
}

impl Lifecycle {
    /// Begins the queries that are due, and warns of a long wait.
    pub(super) fn advance_discovery(&mut self) {
        let now = self.now;
        if self.discovery.as_ref().is_some_and(|it| it.is_round_due(now)) {
            self.share_peers();
            self.reconcile_links();
            self.begin_round();
        }

        let Some(discovery) = &mut self.discovery else { return };
        self.actions.extend(discovery.warning(now).map(Action::Warn));
        if let Some(query) = discovery.begin_admission() {
            let target = query.address.clone();
            let query = discovery.machine.query(discovery.has_log);
            self.begin_exchange(&query, target, Purpose::Admission);
        }
    }

    /// Passes the members that the process reports, and their link states, to the bootstrap.
    pub(super) fn share_peers(&mut self) {
        let connected = self.reachable_peers();
        let Some((discovery, peers)) = self.discovery.as_mut().zip(self.links.reported.as_ref())
        else {
            return;
        };
        discovery.advertised.retain(|peer| connected.contains(peer));

        // An advertised address overrides the log, and addresses are outdated during a replay.
        let mut view = View::of(peers, connected);
        view.addresses.retain(|(id, _)| peers.has_caught_up && !discovery.advertised.contains(id));
        discovery.observe_view(view);
    }

    /// Whether the first bytes of a connection may be a query. Greetings never have this prefix.
    pub(super) fn is_query(&self, bytes: &[u8]) -> bool {
        self.discovery.is_some() && bytes.iter().zip(QUERY.as_bytes()).all(|(a, b)| a == b)
    }

    pub(super) fn receive_query(
        &mut self,
        id: ConnectionId,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let Some((line, discovery)) = take_line(bytes).zip(self.discovery.as_mut()) else {
            return Ok(());
        };
        let Some((cluster, query)) = Query::decode(line) else {
            self.malformed_count += 1;
            self.close_connection(id, "");
            return Ok(());
        };

        let mut report = discovery.report(self.now);
        let is_foreign = differ(query.cluster_id, discovery.machine.cluster_id());
        let has_same_name = cluster == discovery.cluster;
        let warning = (has_same_name && is_foreign && query.is_member).then(|| {
            let text =
                "belongs to another cluster of the same name, which lists this node's address";
            Warning::new("foreign-cluster", format_args!("{} {text}", query.address))
        });

        let mut callback = None;
        if has_same_name && !is_foreign {
            let machine = &mut discovery.machine;
            if query.is_member && !machine.state.stage.is_added() {
                let Query { ref address, list_checksum, cluster_id, .. } = query;
                machine.handle_caller(address, list_checksum, cluster_id, self.now);
                callback = (list_checksum == 0).then(|| (machine.query(false), address.clone()));
            }
            report.verdict = discovery.handle_query(query);
        }

        self.actions.push_back(Action::Send(id, report.encode(discovery.cluster).into_bytes()));
        self.close_connection(id, "");
        warning.into_iter().for_each(|warning| self.warn(warning));

        if let Some((query, caller)) = callback
            && self.connections.len() < ADDRESSES_MAX
        {
            self.begin_exchange(&query, caller, Purpose::Callback);
        }
        Ok(())
    }

    pub(super) fn receive_report(
        &mut self,
        id: ConnectionId,
        bytes: &mut &[u8],
    ) -> Result<(), FrameError> {
        let Some((line, discovery)) = take_line(bytes).zip(self.discovery.as_ref()) else {
            return Ok(());
        };
        let report = match Report::decode(line) {
            Some((cluster, report)) if cluster == discovery.cluster => Ok(report),
            Some(_) => Err("it has another cluster name".to_owned()),
            None => Err("its response is not a report".to_owned()),
        };

        self.actions.push_back(Action::Close(id));
        if let Some(ConnectionState::Querying(exchange)) =
            self.connections.remove(&id).map(|connection| connection.state)
        {
            self.end_exchange(exchange, report);
        }
        Ok(())
    }

    /// Handles a greeting while this node has no ID. A greeting carries no list, so it only delays
    /// cluster creation.
    pub(super) fn handle_greeting_without_id(&mut self, greeting: &Greeting) {
        let Some((discovery, claim)) = self.discovery.as_mut().zip(greeting.credentials.claim)
        else {
            return;
        };
        if greeting.hello.cluster == self.settings.cluster
            && claim.stage == claim::Stage::Member
            && !greeting.is_guess
        {
            let caller = format!("node {}", greeting.hello.source.0);
            discovery.machine.handle_caller(&caller, 0, 0, self.now);
        }
    }

    pub(super) fn end_exchange(&mut self, exchange: Exchange, report: Result<Report, String>) {
        if matches!(exchange.purpose, Purpose::Admission) {
            // The member with the same address may have connected since the last round.
            self.share_peers();
        }
        let Some(discovery) = &mut self.discovery else { return };

        match exchange.purpose {
            Purpose::Round(position) => {
                discovery.handle_reply(position, (exchange.target, report), self.now);
                self.reconcile_links();
            }
            Purpose::Notification => {}
            Purpose::Callback => {
                if let Ok(Report { address, state, .. }) = report
                    && state.stage != Stage::Empty
                {
                    let list = state.list_checksum();
                    discovery.machine.handle_caller(&address, list, state.cluster_id, self.now);
                }
            }
            Purpose::Admission => self.actions.extend(discovery.admit(report).map(Action::Change)),
        }
    }

    fn begin_round(&mut self) {
        let Some(discovery) = &mut self.discovery else { return };
        let machine = &discovery.machine;
        let connected = discovery.view.as_ref().map_or(&[][..], |view| &view.connected);
        discovery.next_round = self.now + BACKOFF_MAX;

        if machine.needs_round(discovery.view.as_ref()) {
            let targets = machine.targets();
            let queries: Vec<_> =
                targets.iter().map(|it| machine.query_for(it, discovery.has_log)).collect();
            discovery.round = Some(vec![None; targets.len()]);
            for (position, (target, query)) in targets.into_iter().zip(queries).enumerate() {
                self.begin_exchange(&query, target, Purpose::Round(position));
            }
        } else if discovery.has_log {
            let query = machine.query(true);
            let members = discovery.view.as_ref().map_or(&[][..], |view| &view.members);
            for target in machine.unconnected_addresses(members, connected) {
                if !self.is_querying(&target) {
                    self.begin_exchange(&query, target, Purpose::Notification);
                }
            }
        }
    }

    fn begin_exchange(&mut self, query: &Query, target: String, purpose: Purpose) {
        let Some(discovery) = &self.discovery else { return };
        let listener = discovery.listener_of(&target);
        let exchange = Exchange { line: query.encode(discovery.cluster), target, purpose };
        let id = self.add_connection(ConnectionState::Querying(exchange), QUERY_DIAL_TIMEOUT);
        self.actions.push_back(Action::Dial(id, listener));
    }

    fn is_querying(&self, target: &str) -> bool {
        self.connections.values().any(|connection| {
            matches!(&connection.state, ConnectionState::Querying(it) if it.target == target)
        })
    }
}

impl Discovery {
    /// Reads the file `member`, and updates it from the configuration. An empty data
    /// directory gets `token`.
    pub(super) fn open(
        names: Names,
        log_owner: Option<NodeId>,
        token: u64,
        now: Time,
        files: &mut dyn Files,
    ) -> Result<Self, Error> {
        let stored = match File::Member.read(files)? {
            Some(line) => Some(State::decode(&line).ok_or_else(|| File::Member.damaged())?),
            None => None,
        };
        let mut state = stored.clone().unwrap_or(State { token, ..State::default() });
        if let Some(owner) = log_owner.filter(|owner| state.stage.id() != Some(*owner)) {
            // The node was configured with an ID before.
            state = State { token, stage: Stage::Member(owner), ..State::default() };
        }

        let machine = Machine::new(names.address, names.initial_members, state);
        if stored.as_ref() != Some(&machine.state) {
            let written = files.replace(File::Member, machine.state.encode().as_bytes());
            written.map_err(|error| File::Member.write_error(error))?;
        }

        Ok(Self {
            durable: machine.state.clone(),
            machine,
            peer_address: names.peer_address,
            cluster: 0,
            started: now,
            storing: None,
            next_store: now,
            round: None,
            next_round: now,
            view: None,
            has_log: false,
            commit_as_follower: 0,
            has_committed_as_leader: false,
            advertised: BTreeSet::new(),
            requests: VecDeque::new(),
            admission: Admission::Idle,
            verdicts: VecDeque::new(),
            warned: None,
            warned_at: now,
        })
    }

    pub(super) fn configure(&mut self, settings: &Settings) {
        self.cluster = crc32fast::hash(settings.cluster.as_bytes());
        self.machine.configured_cluster = settings.cluster_id.map_or(0, NonZeroU64::get);
        self.machine.origin = settings.origin;
    }

    pub(super) fn observe_cluster(&mut self, cluster_view: &ClusterIdentity) {
        self.has_log = cluster_view.is_founded;
        if cluster_view.is_founded && cluster_view.was_member {
            self.machine.confirm_addition();
        }

        let own = self.machine.state.stage.id();
        if cluster_view.reign.is_none_or(|(_, leader)| Some(leader) != own) {
            self.commit_as_follower = cluster_view.commit;
        }
        self.has_committed_as_leader = cluster_view.commit > self.commit_as_follower;
    }

    pub(super) fn observe_view(&mut self, view: View) {
        // A learner can be elected while its promotion is uncommitted, and then lose both the
        // leadership and the promotion.
        let is_tentative = self.has_log && !self.has_committed_as_leader;
        if is_tentative && view.leader == self.machine.state.stage.id() {
            self.machine.observe(&View { leader: None, ..view.clone() });
        } else {
            self.machine.observe(&view);
        }
        self.view = Some(view);
    }

    /// Handles the address that a connected peer advertises. Returns whether it has changed.
    pub(super) fn handle_advertised_address(&mut self, peer: NodeId, name: &str) -> bool {
        let is_member = self.view.as_ref().is_some_and(|view| view.members.contains(&peer));
        if !is_member || !is_address(name) {
            return false;
        }
        self.advertised.insert(peer);
        self.machine.state.correct_address(peer, name)
    }

    /// The content for a background write, if one is due.
    pub(super) fn begin_store(&mut self, now: Time) -> Option<Vec<u8>> {
        if self.storing.is_some() || now < self.next_store || self.machine.state == self.durable {
            return None;
        }
        self.storing = Some(self.machine.state.clone());
        Some(self.machine.state.encode().into_bytes())
    }

    pub(super) fn end_store(&mut self, is_durable: bool, now: Time) {
        match self.storing.take() {
            Some(state) if is_durable => self.durable = state,
            _ => self.next_store = now + BACKOFF_MAX,
        }
    }

    pub(super) fn end_change(&mut self, outcome: Result<NodeId, String>) {
        if let Admission::Changing(change) = &self.admission {
            let verdict = outcome.map(|id| Stage::after(change, id)).transpose();
            self.end_admission(verdict);
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        if matches!(self.admission, Admission::Idle) && !self.requests.is_empty() {
            return Some(Time::ZERO);
        }
        if self.machine.state.stage != self.durable.stage {
            return self.storing.is_none().then_some(self.next_store);
        }
        self.round.is_none().then_some(self.next_round)
    }

    pub(super) fn assignment(&self) -> Option<Assignment> {
        let State { stage, initial_tokens, peers, .. } = &self.durable;
        let id = stage.id()?;
        let initial_members = (1..).map(NodeId).take(initial_tokens.len()).collect();
        Some(Assignment { id, initial_members, members: peers.clone() })
    }

    pub(super) const fn has_joined(&self) -> bool {
        matches!(self.durable.stage, Stage::Member(_))
    }

    /// The ID of the cluster that has admitted this node.
    pub(super) const fn cluster_id(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.durable.cluster_id)
    }

    pub(super) fn listener_of(&self, address: &str) -> String {
        (self.peer_address)(address)
    }

    fn is_round_due(&self, now: Time) -> bool {
        let is_durable = self.machine.state.stage == self.durable.stage;
        self.next_round <= now && self.round.is_none() && is_durable
    }

    fn handle_reply(&mut self, position: usize, reply: Reply, now: Time) {
        let Some(round) = &mut self.round else { return };
        round[position] = Some(reply);
        let Some(round) = self.round.take_if(|round| round.iter().all(Option::is_some)) else {
            return;
        };

        self.machine.is_listening = self.is_listening(now);
        self.machine.unknown_callers.retain(|_, last_call| now < *last_call + CALLER_TIMEOUT);
        self.machine.step(&round.into_iter().flatten().collect::<Vec<_>>());
        let is_member = matches!(self.machine.state.stage, Stage::Member(_));
        self.next_round = now + if is_member { BACKOFF_MAX } else { ROUND_INTERVAL };
    }

    fn is_listening(&self, now: Time) -> bool {
        now < self.started + LISTEN_MIN
    }

    fn report(&self, now: Time) -> Report {
        let has_leader = self.view.as_ref().is_some_and(|view| view.leader.is_some());
        Report {
            has_leader,
            is_listening: self.is_listening(now),
            ..self.machine.report(&self.durable)
        }
    }

    fn is_leader(&self) -> bool {
        let leader = self.view.as_ref().and_then(|view| view.leader);
        leader.is_some() && leader == self.durable.stage.id()
    }

    /// Queues the request in a query unless it has succeeded, and returns its last verdict.
    fn handle_query(&mut self, query: Query) -> Option<Result<Stage, String>> {
        if !query.is_request_to(self.durable.token) || !self.is_leader() {
            return None;
        }

        // Earlier releases omit the recipient. Ignore a request for a specific cluster ID while
        // this cluster has none.
        if query.recipient.is_none() && query.cluster_id != 0 && self.machine.cluster_id() == 0 {
            return None;
        }

        let is_same = |it: &Query| it.token == query.token && it.stage == query.stage;
        let verdict = self.verdicts.iter().find(|it| is_same(&it.0)).map(|it| it.1.clone());
        let is_queued = self.requests.iter().any(|it| it.token == query.token);
        if !matches!(verdict, Some(Ok(_))) && !is_queued && self.requests.len() < REQUESTS_MAX {
            self.requests.push_back(query);
        }
        verdict
    }

    /// The next request, whose address has to be verified first.
    fn begin_admission(&mut self) -> Option<&Query> {
        if !matches!(self.admission, Admission::Idle) || self.requests.is_empty() {
            return None;
        }
        self.admission = Admission::Verifying;
        self.requests.front()
    }

    /// The membership change for the first request. `probe` is the report from the sender's
    /// address.
    fn admit(&mut self, probe: Result<Report, String>) -> Option<Change> {
        let decision = match (&self.view, self.requests.front()) {
            (Some(view), Some(query)) if self.is_leader() => {
                Some(self.machine.state.admit(view, query, probe))
            }
            _ => None,
        };
        match decision {
            Some(Ok(change)) => {
                self.admission = Admission::Changing(change.clone());
                return Some(change);
            }
            Some(Err(reason)) => self.end_admission(Some(Err(reason))),
            None => self.end_admission(None),
        }
        None
    }

    /// Dequeues the first request. Without a verdict, admission resumes at the sender's next query.
    fn end_admission(&mut self, verdict: Option<Result<Stage, String>>) {
        self.admission = Admission::Idle;
        let Some(query) = self.requests.pop_front() else { return };

        self.verdicts.retain(|it| it.0.token != query.token);
        if self.verdicts.len() == REQUESTS_MAX {
            self.verdicts.pop_front();
        }
        self.verdicts.extend(verdict.map(|verdict| (query, verdict)));
    }

    /// Returns a warning if the waiting reason has changed, or if a reminder is due.
    fn warning(&mut self, now: Time) -> Option<Warning> {
        let waiting = self.machine.waiting.as_ref().filter(|waiting| !waiting.is_progress())?;
        let pause =
            if self.warned.as_ref() == Some(waiting) { WARNING_INTERVAL } else { WARNING_DELAY };
        if now < self.warned_at + pause {
            return None;
        }

        self.warned = Some(waiting.clone());
        self.warned_at = now;
        Some(Warning::new(waiting.kind(), format_args!("this node waits: {waiting}")))
    }
}

/// Consumes all bytes if they form a complete line, or exceed the maximum line length.
fn take_line<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    (bytes.ends_with(b"\n") || bytes.len() >= LINE_BYTES_MAX).then(|| std::mem::take(bytes))
}
