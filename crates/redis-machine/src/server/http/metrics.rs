//! The catalogue of `/metrics`. Names follow etcd's.

use std::sync::atomic::Ordering;
use std::time::SystemTime;

use replica::{MetricsPage as Page, Progress};
use runtime::{LinkStatus, Runtime, Status, Tls, Unavailable};
use transport::NodeId;

use super::STEP_WAIT_MAX;
use super::exchange::REQUEST_TIMEOUT;
use crate::node::Totals;
use crate::server::counters::{Counts, resident_bytes};
use crate::{Comparison, Node, Verdict};

/// The node state that `/metrics` reports.
pub(super) struct View {
    raft: raft_core::status::Status,
    progress: Progress,
    own: NodeId,
    open: usize,
    keys: usize,
    weight: usize,
    totals: Totals,
    comparisons: Vec<Comparison>,
    status: Status,
}

/// Inspects the node again. During a long step the previous view, if any, is kept.
pub(super) fn refresh<'a>(view: &'a mut Option<View>, runtime: &Runtime<Node>) -> Option<&'a View> {
    let timeout = if view.is_some() { STEP_WAIT_MAX } else { REQUEST_TIMEOUT };
    let new = runtime.status_within(timeout).and_then(|status| {
        runtime.inspect_within(timeout, |node| View {
            raft: node.raft().status(),
            progress: node.progress(),
            own: node.raft().config().id(),
            open: node.open_len(),
            keys: node.machine().keys_len(),
            weight: node.machine().weight_bytes(),
            totals: node.totals().clone(),
            comparisons: node.comparisons().to_vec(),
            status,
        })
    });
    match new {
        Ok(new) => *view = Some(new),
        Err(Unavailable::Busy) => {}
        Err(_) => *view = None,
    }
    view.as_ref()
}

pub(super) fn metrics(view: &View, counts: &Counts, tls: Option<&Tls>) -> String {
    let &View {
        ref raft, own, open, keys, weight, ref totals, ref comparisons, ref status, ..
    } = view;
    let mut page = Page::default();
    node(&mut page, raft, own);
    page.add_progress(&view.progress);

    let help = "Changes of the leader that this node has seen since its start.";
    let changes = counts.leader_changes() as f64;
    page.add("etcd_server_leader_changes_seen_total", "counter", help, changes);
    let clients = counts.clients.load(Ordering::Relaxed);
    page.add("concord_keys", "gauge", "Keys.", keys as f64);
    let help = "Memory that the keys may need, as the option memory-max counts it.";
    page.add("concord_keys_bytes", "gauge", help, weight as f64);
    page.add("concord_clients", "gauge", "Connected clients.", clients as f64);
    let refused = counts.clients_refused.load(Ordering::Relaxed);
    let help = "Clients turned away because too many were connected.";
    page.add("concord_clients_refused_total", "counter", help, refused as f64);

    let help = "Requests of clients that wait for an answer.";
    page.add("etcd_server_proposals_pending", "gauge", help, open as f64);
    let failures = counts.failures().map(|(failure, count)| (failure.label(), count as f64));
    let help = "Requests of clients that were not executed, or perhaps not, by the reason.";
    page.add_all(("concord_requests_failed_total", "reason"), "counter", help, failures);

    if let Some(bytes) = resident_bytes() {
        let help = "Resident memory of the process.";
        page.add("process_resident_memory_bytes", "gauge", help, bytes as f64);
    }
    if let Some(expires) = tls.and_then(Tls::expires) {
        let left = expires.duration_since(SystemTime::now()).unwrap_or_default().as_secs_f64();
        let help = "Time until the certificate of this node ends. A day has 86400 seconds. \
                    It covers the expiry of the intermediates and the CA too.";
        page.add("concord_certificate_remaining_seconds", "gauge", help, left.floor());
    }

    digests(&mut page, comparisons, own);
    commands(&mut page, totals);
    links(&mut page, status);
    log(&mut page, status);
    page.into_text()
}

fn node(page: &mut Page, raft: &raft_core::status::Status, own: NodeId) {
    let help = "Whether a leader is known.";
    page.add_flag("etcd_server_has_leader", help, raft.leader.is_some());
    let help = "Whether this node leads.";
    page.add_flag("etcd_server_is_leader", help, raft.leader == Some(own));
    let help = "Entries of the log known to be committed.";
    page.add("etcd_server_proposals_committed_total", "counter", help, raft.commit.0 as f64);
    let help = "Entries of the log that this node has applied.";
    page.add("etcd_server_proposals_applied_total", "counter", help, raft.applied.0 as f64);
    page.add("concord_raft_term", "gauge", "The term of this node.", raft.term.0 as f64);
}

fn digests(page: &mut Page, comparisons: &[Comparison], own: NodeId) {
    let own = comparisons.iter().find(|row| row.node == own);
    let (verdict, index) = own.map_or((Verdict::Unknown, raft_core::Index(0)), Comparison::verdict);
    let help = "Whether this node has diverged from the majority, and does not serve.";
    page.add("concord_diverged", "gauge", help, u8::from(verdict == Verdict::Diverged).into());
    let differs =
        |row: &&Comparison| matches!(row.verdict().0, Verdict::Differs | Verdict::Diverged);
    let help = "Members whose state differs from another one's and is not that of a majority.";
    page.add(
        "concord_members_differing",
        "gauge",
        help,
        comparisons.iter().filter(differs).count() as f64,
    );
    let help = "The log entry of the last comparison that gave this node a verdict.";
    page.add("concord_compared_index", "gauge", help, index.0 as f64);
}

fn commands(page: &mut Page, totals: &Totals) {
    for (name, help, count) in [
        ("keyspace_hits", "Key lookups of reads at this node that found a key.", totals.hits),
        ("keyspace_misses", "Key lookups of reads at this node that found none.", totals.misses),
        ("evicted_keys", "Keys evicted because memory was full.", totals.evicted_keys),
        ("expired_keys", "Keys removed because they had expired.", totals.expired_keys),
        ("rejected_scripts", "Scripts that exceeded a limit.", totals.rejected_scripts),
        (
            "rejected_transactions",
            "Transactions rolled back because they exceeded a limit.",
            totals.rejected_transactions,
        ),
    ] {
        page.add(&format!("concord_{name}_total"), "counter", help, count as f64);
    }
}

fn links(page: &mut Page, status: &Status) {
    let is_up = |link: &LinkStatus| link.down.is_none();
    let up = status.links.iter().map(|link| (link.peer.0, u8::from(is_up(link)).into()));
    page.add_all(("concord_link_up", "node"), "gauge", "Whether the link to a member is up.", up);
    let clocks = status.links.iter();
    let clocks = clocks.filter_map(|it| Some((it.peer.0, it.clock_ahead_ms? as f64 / 1_000.0)));
    let help = "How far the clock of a member is ahead of that of this node; negative: behind.";
    page.add_all(("concord_member_clock_ahead_seconds", "node"), "gauge", help, clocks);
    let count = status.links.iter().filter(|link| is_up(link)).count();
    page.add("concord_links_up", "gauge", "Links to other members that are up.", count as f64);
    let help = "Messages to members that were dropped.";
    page.add("concord_messages_dropped_total", "counter", help, status.dropped as f64);
    let help = "Connections of members that were refused.";
    page.add("concord_links_refused_total", "counter", help, status.refused as f64);
}

fn log(page: &mut Page, status: &Status) {
    let is_full = u8::from(status.is_disk_full).into();
    page.add("concord_disk_full", "gauge", "Whether the disk has no room for the log.", is_full);
    let help = "Whether a lost file of the log would prevent a restart.";
    page.add(
        "concord_log_segment_missing",
        "gauge",
        help,
        u8::from(status.is_segment_missing).into(),
    );
    let help = "Whether the writes of the identity file keep failing.";
    let is_unwritable = u8::from(status.is_identity_unwritable).into();
    page.add("concord_identity_unwritable", "gauge", help, is_unwritable);

    let help = "Bytes written to the log.";
    page.add("etcd_disk_wal_write_bytes_total", "counter", help, status.log_bytes as f64);

    let name = "etcd_disk_wal_fsync_duration_seconds";
    page.begin(name, "histogram", "How long it took to write records to the log, and to sync it.");
    let bucket = format!("{name}_bucket");
    for (at, count) in status.syncs_within.iter().enumerate() {
        let bound = f64::from(1_u32 << at) / 1_000.0;
        page.sample(&bucket, Some(("le", &bound)), *count as f64);
    }
    page.sample(&bucket, Some(("le", &"+Inf")), status.syncs as f64);
    page.sample(&format!("{name}_sum"), None, status.sync_time.as_secs_f64());
    page.sample(&format!("{name}_count"), None, status.syncs as f64);
}
