//! The text of `INFO`.

use std::fmt::{self, Write};
use std::sync::atomic::Ordering;
use std::time::{SystemTime, UNIX_EPOCH};

use redis_commands::internal::{Memory, Settings};
use replica::Readiness;
use transport::NodeId;

use crate::node::Totals;
use crate::server::counters::{Usage, resident_bytes};
use crate::server::probes;
use crate::server::shared::Shared;
use crate::server::subscriptions::Kind;
use crate::{Comparison, Digest};

/// The version whose commands and replies this server follows.
pub(super) const REDIS_VERSION: &str = "7.0.15";

/// Returns the named sections, or the default sections if `names` is empty.
pub(super) fn text(shared: &Shared, blocked: usize, names: &[&[u8]]) -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = write(shared, blocked, &mut text);

    let is_wanted = |section: &&str| {
        let title = section.lines().next().unwrap_or_default();
        let title = title.trim_start_matches("# ").as_bytes();
        let is_default = title != b"Commandstats";
        let is_named = |name: &&[u8]| {
            let is_requested = |word: &[u8]| word.eq_ignore_ascii_case(name);
            is_requested(title)
                || is_requested(b"all")
                || is_requested(b"everything")
                || is_default && is_requested(b"default")
        };
        names.is_empty() && is_default || names.iter().any(is_named)
    };
    let sections: Vec<&str> = text.trim_end().split("\r\n\r\n").filter(is_wanted).collect();
    let end = if sections.is_empty() { "" } else { "\r\n" };
    sections.join("\r\n\r\n") + end
}

/// A consistent view of the node's state.
struct NodeStatus {
    role: String,
    term: u64,
    commit: u64,
    applied: u64,
    keys: usize,
    expiring: usize,
    weight_bytes: usize,
    settings: Settings,
    is_loading: bool,
    open: usize,
    is_voter: bool,
    members: Vec<NodeId>,
    learners: Vec<NodeId>,
    readiness: Readiness,
    snapshots: (u64, u64),
    cluster_version: u32,
    totals: Totals,
    is_comparing: bool,
    comparisons: Vec<Comparison>,
}

fn node_status(node: &crate::Node) -> NodeStatus {
    let (raft, machine) = (node.raft(), node.machine());
    NodeStatus {
        role: format!("{:?}", raft.role()).to_lowercase(),
        term: raft.term().0,
        commit: raft.commit_index().0,
        applied: machine.applied().0,
        keys: machine.keys_len(),
        expiring: machine.expiring_len(),
        weight_bytes: machine.weight_bytes(),
        settings: *machine.settings(),
        is_loading: machine.loading().is_some(),
        open: node.open_len(),
        is_voter: raft.members().is_some_and(|members| members.is_voter(raft.config().id())),
        members: raft.members().map_or(Vec::new(), raft_core::Members::ids),
        learners: raft.members().map_or(Vec::new(), |members| members.learners().to_vec()),
        readiness: probes::readiness(node),
        snapshots: node.snapshots(),
        cluster_version: machine.cluster_version(),
        totals: node.totals().clone(),
        is_comparing: node.is_comparing(),
        comparisons: node.comparisons().to_vec(),
    }
}

fn write(shared: &Shared, blocked: usize, text: &mut String) -> fmt::Result {
    let status = shared.runtime.inspect(node_status);
    server(shared, text)?;
    write!(
        text,
        "# Clients\r\nconnected_clients:{}\r\nmaxclients:{}\r\nblocked_clients:{blocked}\r\n\r\n",
        shared.clients(),
        shared.settings.clients_max,
    )?;

    let settings = status.as_ref().map(|status| status.settings).unwrap_or_default();
    let limit = settings.memory(shared.settings.memory);
    memory(limit, status.as_ref().map_or(0, |status| status.weight_bytes), text)?;

    let loading = u8::from(status.as_ref().is_some_and(|status| status.is_loading));
    // Every acknowledged write is durable, so nothing is ever left to save.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    write!(
        text,
        "# Persistence\r\nloading:{loading}\r\nrdb_changes_since_last_save:0\r\nrdb_bgsave_in_progress:0\r\n\
         rdb_last_save_time:{now}\r\nrdb_last_bgsave_status:ok\r\naof_enabled:1\r\naof_rewrite_in_progress:0\r\n\r\n"
    )?;

    let totals = status.as_ref().map(|status| status.totals.clone().since(&shared.totals_before));
    let totals = totals.unwrap_or_default();
    stats(shared, &totals, text)?;
    write!(
        text,
        "# Replication\r\nrole:master\r\nconnected_slaves:0\r\nmaster_repl_offset:{}\r\n\r\n",
        status.as_ref().map_or(0, |status| status.applied),
    )?;

    if let Some(usage) = Usage::now() {
        let Usage { system_seconds, user_seconds } = usage;
        write!(
            text,
            "# CPU\r\nused_cpu_sys:{system_seconds:.6}\r\nused_cpu_user:{user_seconds:.6}\r\n\r\n"
        )?;
    }

    shared.command_stats.write(&totals.script_calls, text)?;
    text.push_str("\r\n");

    let leader = shared.leader.map_or("none".into(), |leader| leader.to_string());
    write!(
        text,
        "# Cluster\r\ncluster_enabled:1\r\n\r\n\
         # Raft\r\nraft_node_id:{}\r\nraft_leader_id:{leader}\r\nraft_num_nodes:{}\r\n",
        shared.settings.id.0,
        shared.members().len(),
    )?;
    if let Some(status) = status {
        let (taken, loaded) = status.snapshots;
        write!(
            text,
            "raft_role:{}\r\nraft_current_term:{}\r\nraft_commit_index:{}\r\nraft_applied_index:{}\r\n\
             raft_open_requests:{}\r\nraft_is_voter:{}\r\nraft_learners:{}\r\n\
             raft_snapshots_taken:{taken}\r\nraft_snapshots_loaded:{loaded}\r\n\
             raft_rules:{}\r\nraft_rules_known:{}\r\n",
            status.role,
            status.term,
            status.commit,
            status.applied,
            status.open,
            u8::from(status.is_voter),
            list(&status.learners),
            status.cluster_version,
            <crate::Node as transport::environment::Managed>::CLUSTER_VERSION,
        )?;
        health(&status, shared.runtime.is_disk_full(), text)?;
        digests(&status, text)?;
        write!(
            text,
            "\r\n# Keyspace\r\ndb0:keys={},expires={},avg_ttl=0\r\n",
            status.keys, status.expiring
        )?;
    }

    log(shared, text)
}

fn health(status: &NodeStatus, is_disk_full: bool, text: &mut String) -> fmt::Result {
    let readiness = status.readiness.with_disk(is_disk_full);
    write!(
        text,
        "raft_members:{}\r\nraft_is_ready:{}\r\nraft_readiness:{readiness}\r\n",
        list(&status.members),
        u8::from(readiness.is_ready()),
    )
}

fn list(nodes: &[NodeId]) -> String {
    nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join(",")
}

fn digests(status: &NodeStatus, text: &mut String) -> fmt::Result {
    let (version, is_comparing) = (Digest::VERSION, u8::from(status.is_comparing));
    write!(text, "raft_digest_version:{version}\r\nraft_digest_in_progress:{is_comparing}\r\n")?;
    for row in &status.comparisons {
        let (verdict, verdict_index) = row.verdict();
        write!(
            text,
            "raft_digest_{}:index={},digest={},verdict={},verdict_index={}\r\n",
            row.node.0,
            row.index.0,
            row.digest,
            verdict.name(),
            verdict_index.0,
        )?;
    }
    Ok(())
}

fn stats(shared: &Shared, totals: &Totals, text: &mut String) -> fmt::Result {
    let refused = shared.mailbox.counts.clients_refused.load(Ordering::Relaxed);
    let names = |kind| shared.channels.names(kind).count() as u64;
    text.push_str("# Stats\r\n");
    for (field, value) in [
        ("total_connections_received", shared.accepted),
        ("total_commands_processed", shared.commands),
        ("instantaneous_ops_per_sec", shared.rate.per_second),
        ("rejected_connections", refused - shared.refused_before),
        ("expired_keys", totals.expired_keys),
        ("evicted_keys", totals.evicted_keys),
        ("keyspace_hits", totals.hits),
        ("keyspace_misses", totals.misses),
        ("pubsub_channels", names(Kind::Channel)),
        ("pubsub_patterns", names(Kind::Pattern)),
        ("pubsubshard_channels", names(Kind::Shard)),
        ("rejected_scripts", totals.rejected_scripts),
        ("rejected_transactions", totals.rejected_transactions),
    ] {
        write!(text, "{field}:{value}\r\n")?;
    }
    text.write_str("\r\n")
}

fn server(shared: &Shared, text: &mut String) -> fmt::Result {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let uptime = shared.begin.elapsed().as_secs();
    write!(
        text,
        "# Server\r\nredis_version:{REDIS_VERSION}\r\nredis_mode:standalone\r\nserver_name:concord\r\n\
         concord_version:{}\r\n\
         os:{} {}\r\narch_bits:{}\r\nprocess_id:{}\r\nrun_id:{}\r\ntcp_port:{}\r\nserver_time_usec:{}\r\n\
         uptime_in_seconds:{uptime}\r\nuptime_in_days:{}\r\n\r\n",
        env!("CARGO_PKG_VERSION"),
        std::env::consts::OS,
        std::env::consts::ARCH,
        usize::BITS,
        std::process::id(),
        super::cluster::name(shared.settings.id.0),
        shared.address.port(),
        now.as_micros(),
        uptime / 86_400,
    )
}

/// Writes the memory section. `used_memory` is the keys' estimated memory usage, which `maxmemory`
/// limits.
fn memory(limit: Memory, used: usize, text: &mut String) -> fmt::Result {
    let (used, max) = (used as u64, limit.bytes_max as u64);
    write!(text, "# Memory\r\nused_memory:{used}\r\nused_memory_human:{}\r\n", human(used))?;
    if let Some(resident) = resident_bytes() {
        write!(
            text,
            "used_memory_rss:{resident}\r\nused_memory_rss_human:{}\r\n",
            human(resident)
        )?;
    }
    write!(
        text,
        "maxmemory:{max}\r\nmaxmemory_human:{}\r\nmaxmemory_policy:{}\r\n\r\n",
        human(max),
        limit.eviction.name()
    )
}

fn log(shared: &Shared, text: &mut String) -> fmt::Result {
    let Some(status) = shared.runtime.status() else {
        return Ok(());
    };
    let micros = status.sync_time.as_micros() as u64 / status.syncs.max(1);
    write!(
        text,
        "\r\n# Log\r\nlog_bytes:{}\r\nlog_syncs:{}\r\nlog_sync_mean_us:{micros}\r\ndisk_full:{}\r\n",
        status.log_bytes,
        status.syncs,
        u8::from(status.is_disk_full)
    )?;
    let lacks_segment = shared.runtime.runtime().is_some_and(runtime::Runtime::lacks_segment);
    write!(text, "log_segment_missing:{}\r\n", u8::from(lacks_segment))?;
    write!(text, "identity_unwritable:{}\r\n", u8::from(status.is_identity_unwritable))?;
    for link in status.links {
        let state = link.down.as_deref().unwrap_or("up");
        write!(text, "link_{}:{state}\r\n", link.peer)?;
    }
    Ok(())
}

/// Formats a size in Redis's human-readable form, such as `1.50M`.
fn human(bytes: u64) -> String {
    let units = [("G", 1_u64 << 30), ("M", 1 << 20), ("K", 1 << 10)];
    match units.iter().find(|&&(_, size)| bytes >= size) {
        Some((unit, size)) => format!("{:.2}{unit}", bytes as f64 / *size as f64),
        None => format!("{bytes}B"),
    }
}

#[cfg(test)]
mod tests {
    use super::human;

    #[test]
    fn human_sizes_match_redis() {
        assert_eq!([0, 1_014_616, 12_574_720].map(human), ["0B", "990.84K", "11.99M"]);
    }
}
