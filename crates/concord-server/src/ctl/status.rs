//! `ctl status`: health check of every node.
//!
//! | problem | detection |
//! |---|---|
//! | unreachable, disk full, an unwritable `identity`, or a lost segment | the node's own `INFO` |
//! | no leader | no node reports that role; if a majority responds, not within [`LAG_MAX`] either |
//! | not ready, or not linked | [`health::problems`], after [`LAG_MAX`] |
//! | lagging | after [`LAG_MAX`], it still lacks entries that the leader had applied |
//! | clock skew | its clock and the majority's, each measured against this machine's |
//! | unfinished join or replacement | it does not vote, or the leader lists it as a learner. A replacement counts as a learner once the node that it replaces is removed |
//! | diverged, or different | the verdict on its digest, as reported by any node |
//! | removed | the queried node is not in its own list of members |

mod digests;

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use runtime::internal::health::{self, Problem};
use serde_json::json;
use transport::NodeId;

use super::client::{Client, info};
use super::members::{Entry, members, nodes};
use super::release;
use super::router::Router;
use crate::exit::Ending;
use crate::program;
use crate::say::say;
use digests::Report;
pub(super) use digests::divergence;

/// The lines of `INFO` that are shown, and their names in JSON.
const FIELDS: [(&str, &str); 6] = [
    ("raft_role", "role"),
    ("raft_is_voter", "votes"),
    ("raft_current_term", "term"),
    ("raft_applied_index", "applied"),
    ("log_bytes", "log_bytes"),
    ("disk_full", "disk_full"),
];

/// The time within which a healthy node applies a committed entry.
const LAG_MAX: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(50);
/// The largest tolerated clock skew, in seconds. With NTP, clocks differ by a few milliseconds.
const CLOCK_DIFFERENCE_MAX: f64 = 2.0;

/// A node's response to `INFO`.
#[derive(Debug, Default)]
struct NodeInfo {
    info: BTreeMap<String, String>,
    /// Its clock minus this machine's, in seconds. `None` if the reply lacks the time.
    clock: Option<f64>,
}

struct Row {
    entry: Entry,
    response: io::Result<NodeInfo>,
    /// The number of entries by which the node lags.
    behind: u64,
    health: Vec<Problem>,
    report: Option<Report>,
    problems: Vec<String>,
}

pub(super) fn run(
    client: &mut Client,
    router: &Router<'_>,
    is_json: bool,
    compares: bool,
) -> io::Result<Ending> {
    let mut entries = members(client)?;
    entries.sort_by_key(|entry| entry.node);
    let queried = number(&info(client)?, "raft_node_id");
    let is_removed = !entries.iter().any(|entry| Some(entry.node.into()) == queried);
    let nodes: Vec<u32> = entries.iter().map(|entry| entry.node).collect();
    let requested = compares.then(|| digests::compare(client, &nodes)).transpose()?;

    let query = |entry: Entry| {
        let response = NodeInfo::fetch(&entry, router);
        Row::new(entry, response)
    };
    let mut rows: Vec<Row> = entries.into_iter().map(query).collect();
    let has_leader = find_problems(&mut rows, router);
    find_differences(&mut rows, requested);

    let mut exists = |key| has_leader && matches!(client.request(&["GET", key]), Ok(Some(_)));
    let markers =
        [(redis_machine::Restore::MARKER, "a restore"), (super::import::MARKER, "an import")];
    let partial = markers.into_iter().find(|&(key, _)| exists(key));
    // The marker of a load may have been evicted.
    let is_loading = info(client)?.get("loading").is_some_and(|flag| flag == "1");
    let partial = partial.map(|(_, work)| work).or(is_loading.then_some("a restore or an import"));
    let mut is_healthy = has_leader && !is_removed && partial.is_none();
    let cluster_id = super::identity::of(client).ok().flatten().map(|id| format!("{id:016x}"));

    if !is_json {
        say!("node  clients at              role       votes  term  applied       keys");
    }
    for row in &rows {
        is_healthy &= row.problems.is_empty();
        if is_json {
            let mut object = row.object();
            object["cluster_id"] = cluster_id.as_deref().into();
            say!("{object}");
        } else {
            say!("{}", row.line());
        }
    }

    // The version of an unreachable node is unknown.
    let versions = rows.iter().filter_map(|row| {
        let info = &row.response.as_ref().ok()?.info;
        let versions = |name| number(info, name).and_then(|versions| versions.try_into().ok());
        Some((row.entry.node, versions("raft_rules_known")?, versions("raft_rules")?))
    });
    let versions: Vec<_> = versions.collect();
    if is_json {
        return Ok(if is_healthy { Ending::Holds } else { Ending::Violated });
    }

    if let Some(id) = cluster_id {
        say!("cluster ID: {id}");
    }
    let reports: Vec<_> = rows.iter().map(|row| row.report.as_ref()).collect();
    if let Some(agreement) = digests::agreement(&reports) {
        say!("{agreement}");
    }
    if let Some(upgrade_notice) = upgrade_notice(&versions) {
        say!("{upgrade_notice}");
    }
    if is_removed {
        let node = queried.unwrap_or_default();
        say!("the queried server, node {node}, was removed: query another one");
    }
    if let Some(work) = partial {
        say!("{work} is under way, or was interrupted: keys are missing until it has run again");
    }
    if !has_leader {
        say!("no node leads: the cluster answers nothing until a majority is up");
    }
    Ok(if is_healthy { Ending::Holds } else { Ending::Violated })
}

/// Finds the problems of all nodes. Returns whether there is a leader.
fn find_problems(rows: &mut Vec<Row>, router: &Router<'_>) -> bool {
    let fetch = |entry: &Entry| NodeInfo::fetch(entry, router);
    await_election(rows, fetch);

    let leader = leader(rows);
    let has_leader = leader.is_some();
    let applied = leader.and_then(|response| number(&response.info, "raft_applied_index"));
    let reference = reference_clock(rows, leader.and_then(|response| response.clock));
    let learners = leader.map_or(Vec::new(), |response| nodes(&response.info, "raft_learners"));
    let members = leader.map_or(Vec::new(), |response| nodes(&response.info, "raft_members"));

    // Add the members that only the leader knows so far.
    for &node in members.iter().chain(&learners) {
        if rows.iter().all(|row| row.entry.node != node) {
            let entry = Entry::without_address(node);
            let response = fetch(&entry);
            rows.push(Row::new(entry, response));
        }
    }

    settle(rows, applied.unwrap_or_default(), fetch);
    for row in rows {
        let response = match &row.response {
            Ok(response) => response,
            Err(error) => {
                row.problems.push(format!("does not answer: {error}"));
                let node = row.entry.node;
                if learners.contains(&node) {
                    row.problems.push(format!(
                        "its join is incomplete: start it again, or remove it: {} ctl remove {node}{}", program::name(), router.cluster_option()
                    ));
                }
                continue;
            }
        };

        if field_equals(&response.info, "disk_full", "1") {
            row.problems.push("its disk is full".into());
        }
        if field_equals(&response.info, "log_segment_missing", "1") {
            row.problems.push(
                "a file of its log was deleted or truncated: do not stop it, and run `ctl backup`"
                    .into(),
            );
        }
        if field_equals(&response.info, "identity_unwritable", "1") {
            row.problems
                .push("it cannot write its file `identity`: its disk is full or faulty".into());
        }
        if !field_equals(&response.info, "raft_is_voter", "1") || learners.contains(&row.entry.node)
        {
            row.problems.push("it is joining, and does not vote yet".into());
        } else if row.behind > 0 {
            row.problems.push(format!("behind by {} entries", row.behind));
        }

        for problem in &row.health {
            match problem {
                Problem::Unlinked(peer) => row.problems.push(format!("no link to node {}", peer.0)),
                // Each of the problems above is a more precise reason.
                Problem::NotReady if row.problems.is_empty() => {
                    let reason = response.info.get("raft_readiness").map_or("?", String::as_str);
                    row.problems.push(format!("not ready: {reason}"));
                }
                Problem::NotReady | Problem::Unreachable => {}
            }
        }

        if let (Some((clock, whose)), Some(own)) = (reference, response.clock)
            && (own - clock).abs() > CLOCK_DIFFERENCE_MAX
        {
            let (by, side) = ((own - clock).abs(), if own > clock { "ahead of" } else { "behind" });
            row.problems.push(format!("its clock is {by:.1} s {side} that of the {whose}"));
        }
    }
    has_leader
}

/// The response of the leader with the highest term.
fn leader(rows: &[Row]) -> Option<&NodeInfo> {
    let responses = rows.iter().filter_map(|row| row.response.as_ref().ok());
    let leaders = responses.filter(|response| field_equals(&response.info, "raft_role", "leader"));
    leaders.max_by_key(|response| number(&response.info, "raft_current_term"))
}

/// Gives a majority that responds [`LAG_MAX`] to elect a leader, as after a start or during a
/// leadership transfer. Otherwise the report would blame a missing majority.
fn await_election(rows: &mut [Row], fetch: impl Fn(&Entry) -> io::Result<NodeInfo>) {
    let has_majority = 2 * rows.iter().filter(|row| row.response.is_ok()).count() > rows.len();
    let begin = Instant::now();
    while has_majority && leader(rows).is_none() && begin.elapsed() < LAG_MAX {
        std::thread::sleep(PAUSE);
        for row in rows.iter_mut().filter(|row| row.response.is_ok()) {
            if let Ok(again) = fetch(&row.entry) {
                row.response = Ok(again);
            }
        }
    }
}

/// Determines the lag and the health of each node that responds. A node gets [`LAG_MAX`] to catch
/// up with the leader's applied index, and to become ready and connected to its peers, for example
/// after a leadership transfer. A node that has just joined gets as long to announce its address.
fn settle(rows: &mut [Row], applied: u64, fetch: impl Fn(&Entry) -> io::Result<NodeInfo>) {
    let members: Vec<NodeId> = rows.iter().map(|row| NodeId(row.entry.node)).collect();
    let is_unannounced = |row: &Row| row.response.is_err() && !row.entry.has_address();
    let is_pending = |row: &Row| row.behind > 0 || !row.health.is_empty() || is_unannounced(row);
    let begin = Instant::now();
    loop {
        let problems = health::problems(&members, |node| {
            let row = rows.iter().find(|row| row.entry.node == node.0)?;
            Some(row.response.as_ref().ok()?.health(&members))
        });
        for row in &mut *rows {
            let Ok(NodeInfo { info, .. }) = &row.response else { continue };
            row.behind = applied.saturating_sub(number(info, "raft_applied_index").unwrap_or(0));
            let own = problems.iter().filter(|(node, _)| node.0 == row.entry.node);
            row.health = own.map(|&(_, problem)| problem).collect();
        }
        if !rows.iter().any(is_pending) || begin.elapsed() >= LAG_MAX {
            return;
        }

        std::thread::sleep(PAUSE);
        for row in rows.iter_mut().filter(|row| is_pending(row)) {
            if let Ok(again) = fetch(&row.entry) {
                row.response = Ok(again);
            }
        }
    }
}

/// Adds the results of the state digest comparison.
fn find_differences(rows: &mut [Row], requested: Option<u64>) {
    for index in 0..rows.len() {
        let infos = rows.iter().filter_map(|row| Some(&row.response.as_ref().ok()?.info));
        let own = rows[index].response.as_ref().ok().map(|response| &response.info);
        let infos: Vec<_> = infos.filter(|info| digests::is_comparable(own, info)).collect();
        let report = Report::latest(rows[index].entry.node, &infos);
        rows[index].problems.extend(digests::problem(report.as_ref(), requested));
        rows[index].report = report;
    }
}

/// Returns the reference clock for skew checks, and a label for its owner. It is the leader's
/// clock, unless a majority agrees on a different time.
fn reference_clock(rows: &[Row], leader: Option<f64>) -> Option<(f64, &'static str)> {
    let clocks: Vec<f64> =
        rows.iter().filter_map(|row| row.response.as_ref().ok()?.clock).collect();
    let has_majority = |clock: &f64| {
        let near = clocks.iter().filter(|&other| (other - clock).abs() <= CLOCK_DIFFERENCE_MAX);
        2 * near.count() > rows.len()
    };
    match clocks.iter().copied().find(has_majority) {
        Some(clock) if !leader.as_ref().is_some_and(has_majority) => Some((clock, "majority")),
        _ => leader.map(|clock| (clock, "leader")),
    }
}

fn field_equals(info: &BTreeMap<String, String>, name: &str, value: &str) -> bool {
    info.get(name).is_some_and(|found| found == value)
}

fn number(info: &BTreeMap<String, String>, name: &str) -> Option<u64> {
    info.get(name)?.parse().ok()
}

/// Names the members that need an upgrade, because they block a newer cluster version or do not
/// support the active one. Each member comes with the newest version that it supports and its
/// active version.
fn upgrade_notice(members: &[(u32, u32, u32)]) -> Option<String> {
    let newest = members.iter().map(|&(_, known, _)| known).max()?;
    let active = members.iter().map(|&(.., active)| active).max()?;
    let outdated = members.iter().filter(|&&(_, known, _)| known < newest);
    let outdated: Vec<String> = outdated.map(|(node, ..)| node.to_string()).collect();
    let nodes = outdated.join(", ");
    (!outdated.is_empty()).then(|| match active < newest {
        true => format!("cluster version {newest} takes effect when these nodes are upgraded: {nodes}"),
        false => format!("these nodes do not support cluster version {active}, and catch up when they are upgraded: {nodes}"),
    })
}

impl NodeInfo {
    fn fetch(entry: &Entry, router: &Router<'_>) -> io::Result<Self> {
        let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64();
        let (text, round_trip) = router.request_timed(entry, &["INFO"])?;
        let middle = now() - round_trip.as_secs_f64() / 2.0;

        let lines = text.lines().filter_map(|line| line.split_once(':'));
        let mut info: BTreeMap<String, String> =
            lines.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        release::check_info(&info)?;

        let clock = number(&info, "server_time_usec").map(|time| time as f64 / 1e6 - middle);
        let keys = info.get("db0").and_then(|db| db.strip_prefix("keys="));
        let keys = keys.and_then(|keys| keys.split(',').next());
        let keys = keys.unwrap_or_default().to_owned();
        info.insert("keys".into(), keys);
        Ok(Self { info, clock })
    }

    fn health(&self, members: &[NodeId]) -> health::Report {
        let is_linked = |peer: &NodeId| field_equals(&self.info, &format!("link_{peer}"), "up");
        health::Report {
            is_ready: field_equals(&self.info, "raft_is_ready", "1"),
            linked: members.iter().copied().filter(is_linked).collect(),
        }
    }
}

impl Row {
    const fn new(entry: Entry, response: io::Result<NodeInfo>) -> Self {
        Self { entry, response, behind: 0, health: Vec::new(), report: None, problems: Vec::new() }
    }

    fn line(&self) -> String {
        let Entry { node, address, .. } = &self.entry;
        let problems = self.problems.join("; ");
        let Ok(response) = &self.response else {
            return format!("{node:<4}  {address:<22}  {problems}");
        };
        let value = |name: &str| response.info.get(name).map_or("?", String::as_str);
        let votes = if value("raft_is_voter") == "1" { "yes" } else { "no" };
        let line = format!(
            "{node:<4}  {address:<22}  {:<9}  {votes:<5}  {:<4}  {:<12}  {:<12}  {problems}",
            value("raft_role"),
            value("raft_current_term"),
            value("raft_applied_index"),
            value("keys"),
        );
        line.trim_end().to_owned()
    }

    fn object(&self) -> serde_json::Value {
        let mut object = json!({
            "node": self.entry.node,
            "address": self.entry.address,
            "problems": self.problems,
        });
        if let Some(Report { index, digest, verdict, verdict_index }) = &self.report {
            object["digest"] = digest.as_str().into();
            object["digest_index"] = (*index).into();
            object["verdict"] = verdict.as_str().into();
            object["verdict_index"] = (*verdict_index).into();
        }
        match &self.response {
            Err(error) => object["error"] = error.to_string().into(),
            Ok(response) => {
                object["behind"] = self.behind.into();
                for (name, key) in FIELDS.into_iter().chain([("keys", "keys")]) {
                    let value = response.info.get(name).map_or("", String::as_str);
                    object[key] = match value.parse::<u64>() {
                        Ok(flag) if matches!(key, "votes" | "disk_full") => (flag == 1).into(),
                        Ok(number) => number.into(),
                        Err(_) => value.into(),
                    };
                }
            }
        }
        object
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ctl::access::Access;

    fn row(node: u32, role: &str, applied: &str, clock: f64, more: (&str, &str)) -> Row {
        let entry = Entry { node, address: "127.0.0.1:1".into() };
        let info = [
            ("raft_role", role),
            ("raft_current_term", "3"),
            ("raft_applied_index", applied),
            ("raft_is_voter", "1"),
            ("raft_is_ready", "1"),
            more,
        ];
        let links = (1..=5).map(|peer| (format!("link_n{peer}"), "up".to_owned()));
        let info = info.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let info = links.chain(info).collect();
        Row::new(entry, Ok(NodeInfo { info, clock: Some(clock) }))
    }

    #[test]
    fn reports_problems_of_each_node() {
        let access = Access::read(None, None).expect("no files");
        let mut rows = vec![
            row(1, "leader", "10", 0.1, ("disk_full", "0")),
            row(2, "follower", "10", 0.3, ("disk_full", "1")),
            row(3, "follower", "4", 0.0, ("disk_full", "0")),
            row(4, "follower", "10", -5.9, ("disk_full", "0")),
            // A learner that is catching up.
            row(5, "follower", "2", 0.0, ("raft_is_voter", "0")),
        ];

        assert!(find_problems(&mut rows, &Router::direct(&access)));
        let problems: Vec<_> = rows.iter().map(|row| row.problems.join("; ")).collect();
        let clock = "its clock is 6.0 s behind that of the leader";
        let joining = "it is joining, and does not vote yet";
        assert_eq!(problems, ["", "its disk is full", "behind by 6 entries", clock, joining]);
        assert!(!find_problems(
            &mut vec![row(1, "candidate", "10", 0.0, ("disk_full", "0"))],
            &Router::direct(&access)
        ));
    }

    #[test]
    fn reports_unready_unlinked_and_unlisted_members() {
        let access = Access::read(None, None).expect("no files");
        let mut rows = vec![
            row(1, "leader", "10", 0.0, ("raft_members", "1,2,3,4,5")),
            row(2, "follower", "10", 0.0, ("raft_is_ready", "0")),
            row(3, "follower", "10", 0.0, ("link_n4", "refused")),
            row(4, "follower", "10", 0.0, ("link_n3", "refused")),
        ];
        let unready = &mut rows[1].response.as_mut().unwrap().info;
        unready.insert("raft_readiness".into(), "no leader".into());

        find_problems(&mut rows, &Router::direct(&access));
        let problems: Vec<_> = rows.iter().map(|row| row.problems.join("; ")).collect();
        let unlisted = "does not answer: its address is unknown";
        let unready = "not ready: no leader";
        assert_eq!(problems, ["", unready, "no link to node 4", "no link to node 3", unlisted]);
    }

    #[test]
    fn election_is_awaited_only_with_majority() {
        let row = |node, role| row(node, role, "10", 0.0, ("disk_full", "0"));
        let absent = |node| Row { response: Err(io::Error::other("refused")), ..row(node, "") };

        let mut rows = [row(1, "candidate"), row(2, "follower"), absent(3)];
        await_election(&mut rows, |entry| match entry.node {
            1 => row(1, "leader").response,
            node => row(node, "follower").response,
        });
        assert!(leader(&rows).is_some());

        let mut rows = [row(1, "candidate"), absent(2), absent(3)];
        await_election(&mut rows, |_| panic!("a minority elects no leader"));
    }

    #[test]
    fn new_member_gets_time_to_announce_address() {
        let row = |node, role| row(node, role, "10", 0.0, ("disk_full", "0"));
        let unannounced = Row::new(Entry::without_address(2), Err(io::Error::other("no link")));

        let mut rows = [row(1, "leader"), unannounced];
        settle(&mut rows, 10, |entry| row(entry.node, "follower").response);
        assert!(rows[1].response.is_ok());
    }

    #[test]
    fn clock_skew_is_attributed_to_leader() {
        let access = Access::read(None, None).expect("no files");
        let row = |node, role, clock| row(node, role, "10", clock, ("disk_full", "0"));
        let mut rows =
            vec![row(1, "leader", 60.0), row(2, "follower", 0.0), row(3, "follower", 0.2)];
        find_problems(&mut rows, &Router::direct(&access));
        let problems: Vec<_> = rows.iter().map(|row| row.problems.join("; ")).collect();
        assert_eq!(problems, ["its clock is 60.0 s ahead of that of the majority", "", ""]);
    }

    #[test]
    fn abandoned_join_suggests_remove_command() {
        let access = Access::read(None, None).expect("no files");
        let absent = |node| Row {
            response: Err(io::Error::other("refused")),
            ..row(node, "follower", "0", 0.0, ("disk_full", "0"))
        };
        let leader = row(1, "leader", "10", 0.0, ("raft_learners", "12,5"));
        let mut rows = vec![leader, absent(2), absent(5)];
        assert!(find_problems(&mut rows, &Router::direct(&access)));
        let problems: Vec<_> = rows.iter().map(|row| row.problems.join("; ")).collect();
        assert_eq!(problems[1], "does not answer: refused");
        assert!(problems[2].ends_with("remove it: concord ctl remove 5"), "{}", problems[2]);
        assert!(problems[3].ends_with("ctl remove 12"), "the queried node does not list it");
    }

    #[test]
    fn upgrade_notice_lists_outdated_nodes() {
        assert_eq!(upgrade_notice(&[(1, 8, 8), (2, 8, 8)]), None);
        let text = upgrade_notice(&[(1, 8, 8), (2, 9, 8), (3, 8, 8)]).unwrap();
        assert!(text.ends_with("upgraded: 1, 3"), "{text}");
        let text = upgrade_notice(&[(1, 9, 9), (4, 8, 8)]).unwrap();
        assert!(
            text.starts_with("these nodes do not support cluster version 9")
                && text.ends_with(": 4"),
            "{text}"
        );
    }
}
