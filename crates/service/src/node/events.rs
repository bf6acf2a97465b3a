//! The log of a node: `tracing` events. Without the feature or a subscriber, only warnings and
//! failures are logged, to standard error.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, Write as _};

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

/// The state of the link to each peer, as of the last sample.
#[derive(Default)]
pub(super) struct Links(BTreeMap<u32, Link>);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Link {
    NotUpYet,
    Up,
    /// Down in one sample only, which is not reported. Healthy peers close their links to a removed
    /// node, which learns of its removal only when it dials again.
    Interrupted,
    Down,
}

impl Links {
    /// Reports the changes in a sample, which says why the link to each peer is down.
    pub(super) fn report(&mut self, node: u32, errors: &BTreeMap<u32, Option<String>>) {
        self.0.retain(|peer, _| errors.contains_key(peer));
        for (&peer, error) in errors {
            let old = self.0.get(&peer).copied();
            let new = Link::after(old, error.is_none());
            self.0.insert(peer, new);

            let error = error.as_deref().unwrap_or_default();
            match new {
                _ if old == Some(new) => {}
                Link::NotUpYet => {
                    event!(info, "link not up yet", node = node, peer = peer, error = error);
                }
                Link::Up if old == Some(Link::Interrupted) => {}
                Link::Up => event!(info, "link up", node = node, peer = peer),
                Link::Interrupted => {}
                Link::Down => event!(warn, "link down", node = node, peer = peer, error = error),
            }
        }
    }
}

impl Link {
    const fn after(old: Option<Self>, is_up: bool) -> Self {
        match old {
            _ if is_up => Self::Up,
            None | Some(Self::NotUpYet) => Self::NotUpYet,
            Some(Self::Up) => Self::Interrupted,
            Some(Self::Interrupted | Self::Down) => Self::Down,
        }
    }
}

pub(super) fn warning(node: u32, kind: &str, warning: &dyn Display) {
    let detail = warning.to_string();
    print_if_unhandled(format_args!("warning: node {node}: {kind}: {detail}"));
    if kind == "segment-missing" {
        event!(error, "warning", node = node, kind = kind, detail = detail);
    } else {
        event!(warn, "warning", node = node, kind = kind, detail = detail);
    }
}

pub(super) fn stopped(node: u32, result: &Result<(), Failure>) {
    match result {
        Ok(()) => event!(info, "node stopped", node = node),
        Err(failure) => {
            print_if_unhandled(format_args!("error: node {node} has stopped: {failure}"));
            event!(error, "node failed", node = node, error = failure.to_string());
        }
    }
}

fn print_if_unhandled(line: impl Display) {
    #[cfg(feature = "tracing")]
    if !tracing::dispatcher::get_default(|it| it.is::<tracing::subscriber::NoSubscriber>()) {
        return;
    }
    // Unlike `eprintln!`, this does not panic if standard error is closed.
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_is_down_only_after_two_samples() {
        let mut links = Links::default();
        let mut sample = |error: Option<&str>| {
            links.report(1, &[(2, error.map(str::to_owned))].into());
            links.0[&2]
        };
        let closed = Some("it closed the connection");

        assert_eq!([closed, closed].map(&mut sample), [Link::NotUpYet; 2]);
        assert_eq!([None, closed, None].map(&mut sample), [Link::Up, Link::Interrupted, Link::Up]);
        assert_eq!([closed; 3].map(&mut sample), [Link::Interrupted, Link::Down, Link::Down]);
    }
}
