//! The flags that bound a search: cluster size and fault budget.

use concord_testbed::explore::{Bounds, Run, System};

#[derive(Clone, Copy, Debug, Eq, PartialEq, clap::ValueEnum)]
enum Disks {
    /// Records are durable at once.
    Fast,
    /// Records are durable at any later time, and a crash can lose them.
    Slow,
}

/// The size of the cluster, and the faults on one way.
#[derive(clap::Args, Clone, Copy, Debug)]
pub(super) struct Asked {
    /// How many nodes the cluster has. Default: 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=5))]
    nodes: Option<u32>,
    /// How many timers run out on a way. Default: 2 for raft, 0 for the others.
    #[arg(long, value_name = "K")]
    wakes: Option<u8>,
    /// How often much time passes at a node before its next step. Default: 0.
    #[arg(long, value_name = "K")]
    pauses: Option<u8>,
    /// How many messages are lost on a way. Default: 0.
    #[arg(long, value_name = "K")]
    losses: Option<u8>,
    /// How many messages arrive twice. Default: 0.
    #[arg(long, value_name = "K")]
    repeats: Option<u8>,
    /// How many nodes crash and recover on a way. Default: 0.
    #[arg(long, value_name = "K")]
    crashes: Option<u8>,
    /// How soon records are durable. Default: slow if nodes crash.
    #[arg(long, value_enum, value_name = "SPEED")]
    disks: Option<Disks>,
}

impl Asked {
    /// Whether any bound is given.
    pub(super) fn is_given(&self) -> bool {
        let Self { nodes, wakes, pauses, losses, repeats, crashes, disks } = self;
        let counts = [wakes, pauses, losses, repeats, crashes];
        nodes.is_some() || disks.is_some() || counts.into_iter().any(Option::is_some)
    }

    /// The run with these bounds; `None` if none is given.
    pub(super) fn run(&self, system: System) -> Option<Run> {
        if !self.is_given() {
            return None;
        }
        let Self { nodes, wakes, pauses, losses, repeats, crashes, disks } = *self;
        let usual = system.usual();
        let crashes = crashes.unwrap_or_default();
        let bounds = Bounds {
            nodes: nodes.unwrap_or(usual.bounds.nodes),
            wakes: wakes.unwrap_or(usual.bounds.wakes),
            pauses: pauses.unwrap_or_default(),
            losses: losses.unwrap_or_default(),
            repeats: repeats.unwrap_or_default(),
            crashes,
            crashing: None,
            has_slow_disks: disks.map_or(crashes > 0, |disks| disks == Disks::Slow),
        };
        let requests = if bounds.nodes == 1 { system.alone() } else { usual.requests };
        Some(Run { requests, bounds, ..usual })
    }

    /// Why the protocol cannot be checked within these bounds.
    pub(super) fn rules_out(&self, system: System) -> Option<&'static str> {
        let has = |count: Option<u8>| count.is_some_and(|count| count > 0);
        (system == System::Snapshot && (has(self.losses) || has(self.crashes)))
            .then_some("its banks keep no money in a crash, and its channels must not lose any")
    }

    /// The options that change nothing for this protocol.
    pub(super) fn idle(&self, system: System) -> Vec<&'static str> {
        let has = |count: Option<u8>| count.is_some_and(|count| count > 0);
        let is_ordered = matches!(system, System::Raft | System::Snapshot);
        let idle = [
            (is_ordered && has(self.repeats))
                .then_some("--repeats changes nothing: its links repeat no message"),
            (!is_ordered && has(self.losses))
                .then_some("--losses changes nothing: any message can be late for ever"),
            (self.disks == Some(Disks::Fast) && !has(self.crashes))
                .then_some("--disks changes nothing without --crashes"),
        ];
        idle.into_iter().flatten().collect()
    }
}
