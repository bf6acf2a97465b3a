//! The names that alert rules depend on: metrics, their labels, and warning kinds.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Context, Node, Service, Status};
use testkit::process::wait_for;

use crate::nodes::{Cluster, wait};

/// A service that never clears its timer, and so raises a lasting warning.
#[derive(Default, Deserialize, Serialize)]
struct StuckTimer(Option<Duration>);

impl Service for StuckTimer {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): (), context: Context) {
        self.0 = Some(context.time);
    }

    fn next_timer(&self) -> Option<Duration> {
        self.0
    }
}

/// The first column of the guide's table of metrics.
fn documented_metrics() -> BTreeSet<String> {
    let (_, table) = include_str!("../../docs/monitoring.md").split_once("## Metrics").unwrap();
    let cells = table.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next());
    let names = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    names.map(|name| format!("concord_{name}")).collect()
}

/// The metrics of a status in the guide's notation: `name` or `name{label}`.
fn exported_metrics(status: &Status) -> BTreeSet<String> {
    let without_values = |sample: &str| match sample.split_once('=') {
        Some((name_and_label, _)) => format!("{name_and_label}}}"),
        None => sample.split_once(' ').unwrap().0.to_owned(),
    };
    let page = status.to_prometheus();
    page.lines().filter(|line| !line.starts_with('#')).map(without_values).collect()
}

#[test]
fn guide_lists_exactly_the_exported_metrics() {
    let cluster = Cluster::new(2);
    let nodes = [0, 1].map(|id| Node::<StuckTimer>::start(cluster.config(id)).unwrap());
    nodes[0].write_blocking(()).unwrap();

    // Only a leader with a follower and a warning exports every metric.
    let exports_all = |status: &Status| {
        status.members.iter().any(|member| member.lag.is_some()) && !status.warnings.is_empty()
    };
    let status = wait_for("a leader", || nodes.iter().map(Node::status).find(exports_all));
    assert_eq!(exported_metrics(&status), documented_metrics());
}

#[test]
fn timer_that_stays_due_raises_warning() {
    let cluster = Cluster::new(1);
    let node = Node::<StuckTimer>::start(cluster.config(0)).unwrap();
    node.write_blocking(()).unwrap();

    wait("the warning", || node.status().warnings.iter().any(|it| it.kind == "timer-stuck"));
}

#[test]
fn warning_without_subscriber_is_printed_once() {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "monitoring::timer_that_stays_due_raises_warning"])
        .output()
        .unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(text.matches("`next_timer` is still due").count(), 1, "{text}");
}
