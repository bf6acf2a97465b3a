//! `tracing` events. Without the feature, these functions do nothing.

use std::collections::BTreeMap;
use std::fmt::Display;

use crate::{Failure, Status};

macro_rules! event {
    ($level:ident, $message:literal, $($field:ident = $value:expr),+) => {{
        #[cfg(feature = "tracing")]
        tracing::$level!(target: "service", $($field = $value),+, $message);
        #[cfg(not(feature = "tracing"))]
        let _ = (stringify!($level), $($value),+);
    }};
}

pub(super) fn status(old: &Status, new: &Status) {
    let (node, term) = (new.id, new.term);
    if (old.term, old.leader) != (term, new.leader) {
        match new.leader {
            Some(leader) => {
                event!(info, "leader elected", node = node, term = term, leader = leader)
            }
            None => event!(info, "no leader", node = node, term = term),
        }
    }
    let ids = |status: &Status, is_voter: bool| {
        let members = status.members.iter().filter(|member| member.is_voter == is_voter);
        format!("{:?}", members.map(|member| member.id).collect::<Vec<_>>())
    };
    let (voters, others) = (ids(new, true), ids(new, false));
    if voters != ids(old, true) || others != ids(old, false) {
        event!(info, "membership changed", node = node, voters = voters, non_voters = others);
    }
    if old.version != new.version {
        event!(info, "cluster version in force", node = node, version = new.version);
    }
    if old.snapshots_taken < new.snapshots_taken {
        event!(info, "snapshot taken", node = node, count = new.snapshots_taken);
    }
    if old.snapshots_loaded < new.snapshots_loaded {
        event!(info, "snapshot loaded", node = node, count = new.snapshots_loaded);
    }
}

pub(super) fn founded(node: u32) {
    event!(info, "new cluster founded", node = node);
}

/// Why the link to each peer is down.
type Links = BTreeMap<u32, Option<String>>;

pub(super) fn links(node: u32, old: &Links, new: &Links) {
    for (&peer, error) in new {
        match (old.get(&peer).map(Option::is_some), error) {
            (Some(true) | None, None) => event!(info, "link up", node = node, peer = peer),
            (Some(false), Some(error)) => {
                event!(warn, "link down", node = node, peer = peer, error = error.as_str());
            }
            (None, Some(error)) => {
                event!(info, "link not up yet", node = node, peer = peer, error = error.as_str());
            }
            _ => {}
        }
    }
}

pub(super) fn warning(node: u32, kind: &str, warning: &dyn Display) {
    let detail = warning.to_string();
    if kind == "segment-missing" {
        event!(error, "warning", node = node, kind = kind, detail = detail);
    } else {
        event!(warn, "warning", node = node, kind = kind, detail = detail);
    }
}

pub(super) fn stopped(node: u32, result: &Result<(), Failure>) {
    match result {
        Ok(()) => event!(info, "node stopped", node = node),
        Err(failure) => event!(error, "node failed", node = node, error = failure.to_string()),
    }
}
