//! `concord cap`: measures the consistency and availability of each protocol in partitions.

mod report;
mod summary;
mod table;

use clap::ValueEnum;
use concord_models::cap::{self, Protocol};
use indicatif::ProgressBar;

use crate::exit::{BadInput, Ending};
use crate::say::say;
use report::Report;

/// Measures each protocol's consistency and availability under partitions.
///
/// Gilbert and Lynch proved that no service is both linearizable and available during a network
/// partition. This command runs their construction against each protocol, for every two-sided split
/// and every placement of two clients. Each case yields a witness: an operation without a response,
/// or a history that is not linearizable. The control experiments must yield none: they have no
/// partition, a single node, or both clients on a side that the protocol guarantees to serve.
///
/// It then sends every operation to every node in every kind of partition, and classifies each
/// protocol as CP, AP or neither.
///
/// Time is virtual, so the results are the same on every machine.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord cap                                one row per protocol, 3 nodes
  concord cap --protocol raft --table        every partition, side and operation
  concord cap --protocol eventual --explain  the witness of every split
  concord cap --json                         one object per protocol
  concord sim --scenario cap                 one partition, in chapters

With --table, each client uses one node. An operation is available at:
  all nodes       any node of any side
  all, sticky     the same, but a client that moves may miss its own updates
  this side only  any node of this side, but not of every side
  some nodes      some nodes of this side
  leader only     one node, although others have the same links
  no node         no node of this side
Visibility says when a read sees a completed write: immediate, delayed, or only
after the partition heals (stale).

Exit codes: 0 every split has a witness and no control has one, as the theorem
predicts, 1 otherwise, 2 bad usage, 3 a run had no verdict.")]
pub(crate) struct Cap {
    /// The protocol to measure.
    #[arg(long, value_enum, default_value_t = Choice::All)]
    protocol: Choice,
    /// Cluster size.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=7))]
    nodes: u32,
    /// Seed of all random choices. Another seed may elect another leader.
    #[arg(long, value_name = "S", default_value_t = 1)]
    seed: u64,
    /// Also print availability, latency and visibility for every partition, side and operation.
    #[arg(long)]
    table: bool,
    /// Print one JSON object per protocol.
    #[arg(long)]
    json: bool,
    /// Print the witness of every case; with --table or --json, also the responses behind every cell.
    #[arg(long)]
    explain: bool,
}

/// The values of `--protocol`.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum Choice {
    /// The key-value store on Raft: write and read.
    Raft,
    /// Single-decree Paxos: propose and learn.
    Paxos,
    /// Linearizable registers on quorums: write and read.
    Strong,
    /// Partial quorums, with R = 1 and W = a majority: write and read.
    Partial,
    /// The eventually consistent store: write and read.
    Eventual,
    /// Bank accounts with global snapshots: transfer and snapshot.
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
    /// Measures the selected protocols, and returns the worst verdict.
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let reports = self.protocol.protocols().iter().map(|&protocol| self.measure(protocol));
        let reports: Vec<Report> = reports.collect::<Result<_, _>>()?;

        if self.json {
            for report in &reports {
                say!("{}", report.json(self.explain));
            }
        } else {
            summary::print(&reports, self.nodes);
            reports.iter().for_each(Report::print_failures);
            if self.table {
                table::print_table(&reports, self.nodes);
            }
            if self.explain {
                reports.iter().for_each(Report::print_verdict);
                reports.iter().for_each(Report::print_evidence);
                if self.table {
                    reports.iter().for_each(Report::print_cell_evidence);
                }
            } else if !self.table {
                say!("More: --table, --explain, or `concord sim --scenario cap`.");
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
