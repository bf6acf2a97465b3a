//! `concord cap`: measures the consistency and availability of each protocol in partitions.

mod report;
mod table;

use clap::ValueEnum;
use concord_testbed::cap::{self, Protocol};
use indicatif::ProgressBar;

use crate::exit::{BadInput, Ending};
use crate::say::say;
use report::Report;

/// Measures the consistency and availability of each protocol in partitions.
///
/// Gilbert and Lynch proved that no service is both linearizable and available once messages between two sides can be
/// lost. Their construction runs here against every protocol, on every split into two sides and for every placement of
/// two clients. Each case ends with an operation without an answer, or with two answers that no order explains.
/// Controls must give no such witness: no partition, one node, or both clients on a side that the protocol promises to
/// serve. Then every operation is asked at every node in every kind of partition, and the answers are summed up in a
/// table. Time is virtual: the figures are the same on every machine.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord cap                                every protocol, 3 nodes
  concord cap --protocol raft --nodes 5
  concord cap --protocol eventual --explain  the witness behind every cell
  concord cap --json                         one object per protocol

Clients of the table keep to one node. Availability on a side:
  total         via any node of any side
  sticky        the same, but a client that changes nodes may miss its updates
  side          via any node of this side, not of every other
  partly        via some nodes of this side
  leader-bound  via one node, though others there have its links
  none          via no node
Latency is in link delays where messages alone caused it. The column `sees`
says whether an observer saw an update that had returned: lagging is late,
stale is not before the partition ends.

Exit codes: 0 every split is refuted and no control is, as the theorem says,
1 otherwise, 2 bad usage, 3 a run had no verdict.")]
pub(crate) struct Cap {
    /// The protocol to examine.
    #[arg(long, value_enum, default_value_t = Choice::All)]
    protocol: Choice,
    /// How many nodes the cluster has.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=7))]
    nodes: u32,
    /// The seed of all random choices: another seed may elect another leader.
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
    /// Print one JSON object per protocol.
    #[arg(long)]
    json: bool,
    /// Print the witness of every case, and every answer behind every cell.
    #[arg(long)]
    explain: bool,
}

/// The protocols, and all of them.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum Choice {
    /// The key-value store on Raft: write and read.
    Raft,
    /// Single-decree Paxos: propose and learn.
    Paxos,
    /// The strong store, registers on quorums: write and read.
    Strong,
    /// The partial store, reads from one node and writes to a majority: write and read.
    Partial,
    /// The eventual store: write and read.
    Eventual,
    /// Accounts with global snapshots: transfer and snapshot.
    Snapshot,
    /// All of these.
    All,
}

impl Choice {
    const fn protocols(self) -> &'static [Protocol] {
        match self {
            Self::Raft => &[Protocol::Raft],
            Self::Paxos => &[Protocol::Paxos],
            Self::Strong => &[Protocol::Strong],
            Self::Partial => &[Protocol::Partial],
            Self::Eventual => &[Protocol::Eventual],
            Self::Snapshot => &[Protocol::Snapshot],
            Self::All => &Protocol::ALL,
        }
    }
}

impl Cap {
    /// Puts every chosen protocol on trial; the ending is the worst verdict.
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let reports = self.protocol.protocols().iter().map(|&protocol| self.measure(protocol));
        let reports: Vec<Report> = reports.collect::<Result<_, _>>()?;
        if self.json {
            for report in &reports {
                say!("{}", report.json(self.explain));
            }
        } else {
            table::print_table(&reports, self.nodes);
            for report in &reports {
                report.print_verdict();
                if self.explain {
                    report.print_evidence();
                }
            }
        }
        let endings = reports.iter().map(Report::ending);
        Ok(endings.max().unwrap_or(Ending::Holds))
    }

    fn measure(&self, protocol: Protocol) -> Result<Report, BadInput> {
        let bar = ProgressBar::no_length();
        let results = cap::run(protocol, self.nodes, self.seed, &|jobs| {
            bar.set_length(jobs);
            bar.inc(1);
        });
        bar.finish_and_clear();
        Ok(Report { name: protocol.name(), nodes: self.nodes, results: results? })
    }
}
