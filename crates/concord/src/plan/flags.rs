//! Input of `concord plan` from command-line flags instead of a file.

use clap::ValueEnum;
use planner::{Candidate, Node, Plan};
use quorum::{Expression, ExpressionError};
use staleness::Fit;
use strategy::Objective;

use crate::exit::BadInput;

/// The maximum number of cluster sizes in one table.
const SIZES_MAX: usize = 64;

/// One candidate, from flags.
#[derive(clap::Args, Debug)]
pub(super) struct PlanFlags {
    /// The read quorums: `*` means all of, `+` any of, as in '(a*b)+(c*d)' or choose(2, a, b, c).
    #[arg(long, value_name = "EXPRESSION", conflicts_with_all = ["file", "replicas", "read", "write"])]
    expr: Option<String>,
    /// The write quorums. Default: the dual of --expr, which intersects every read quorum.
    #[arg(long, value_name = "EXPRESSION", requires = "expr")]
    writes: Option<String>,
    /// Number of replicas. A list such as 3,4,5 gives a table. Without --r and --w, quorums are
    /// majorities.
    #[arg(long = "n", allow_negative_numbers = true, value_name = "N", conflicts_with = "file", value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1..=64))]
    replicas: Vec<u32>,
    /// Number of replicas that must respond to a read.
    #[arg(long = "r", allow_negative_numbers = true, value_name = "R", requires = "replicas")]
    read: Option<u32>,
    /// Number of replicas that must acknowledge a write.
    #[arg(long = "w", allow_negative_numbers = true, value_name = "W", requires = "replicas")]
    write: Option<u32>,
    /// Number of servers, if the replicas of many ranges are spread over them. Adds the share of
    /// ranges that failures make unavailable.
    #[arg(long, value_name = "N", requires = "replicas")]
    servers: Option<u32>,
    /// Number of ranges (shards, partitions) on these servers.
    #[arg(long, value_name = "N", requires = "servers")]
    ranges: Option<u64>,
    /// Number of failed servers. Default: the fewest that can make a range unavailable.
    #[arg(long, value_name = "N", requires = "servers")]
    down: Option<u32>,
    /// Message delays as published for a real store: lnkd-ssd, lnkd-disk, ymmr or wan.
    #[arg(long, value_name = "FIT", conflicts_with = "file", value_parser = parse_fit)]
    fit: Option<Fit>,
    /// The probability that a node is down.
    #[arg(long, value_name = "P", conflicts_with = "file", value_parser = probability)]
    failure: Option<f64>,
    /// The share of reads among all operations.
    #[arg(long = "fr", allow_negative_numbers = true, value_name = "SHARE", conflicts_with = "file", value_parser = probability)]
    read_fraction: Option<f64>,
    /// Reads per second that each node can serve. Default: 1.
    #[arg(long, value_name = "C", conflicts_with = "file", value_parser = capacity)]
    read_capacity: Option<f64>,
    /// Writes per second that each node can serve. Default: 1.
    #[arg(long, value_name = "C", conflicts_with = "file", value_parser = capacity)]
    write_capacity: Option<f64>,
    /// The figure that the strategy minimizes. Default: load.
    #[arg(long, value_enum, conflicts_with = "file")]
    optimize: Option<Optimize>,
    /// Number of contacted nodes that may fail without requiring another request.
    #[arg(long = "f", allow_negative_numbers = true, value_name = "F", conflicts_with = "file")]
    failures: Option<u16>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Optimize {
    Load,
    Network,
    /// Always rejected, with an explanation.
    #[value(hide = true)]
    Latency,
}

impl Optimize {
    const fn objective(self) -> Objective {
        match self {
            Self::Load => Objective::Load,
            Self::Network => Objective::Network,
            Self::Latency => Objective::Latency,
        }
    }
}

fn parse_fit(name: &str) -> Result<Fit, String> {
    let found = Fit::ALL.into_iter().find(|fit| fit.name() == name);
    found.ok_or_else(|| format!("the fits are {}", Fit::ALL.map(Fit::name).join(", ")))
}

fn probability(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number| (0.0..=1.0).contains(number));
    number.ok_or_else(|| "expected a number from 0 to 1".to_owned())
}

fn capacity(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number| (1e-9..=1e12).contains(number));
    number.ok_or_else(|| "expected a number above 0 and at most 1e12".to_owned())
}

impl PlanFlags {
    /// Whether several cluster sizes are compared.
    pub(super) const fn is_table(&self) -> bool {
        self.replicas.len() > 1 && self.servers.is_none()
    }

    /// The title of a comparison of cluster sizes, such as `3, 4 and 5 nodes`.
    pub(super) fn title(&self) -> Option<String> {
        let (last, others) = self.replicas.split_last()?;
        let others: Vec<String> = others.iter().map(u32::to_string).collect();
        (!others.is_empty()).then(|| format!("{} and {last} nodes", others.join(", ")))
    }

    /// The plan that the flags describe, if any.
    pub(super) fn plan(&self) -> Result<Option<Plan>, BadInput> {
        if let Some(reads) = &self.expr {
            return self.of_expression(reads).map(Some);
        }
        let Some(most) = self.replicas.iter().copied().max() else {
            return Ok(None);
        };
        if self.replicas.len() > SIZES_MAX {
            let message = format!("at most {SIZES_MAX} cluster sizes");
            return Err(BadInput::at("--n", message));
        }

        let candidates = self.replicas.iter().map(|n| self.of_counts(*n));
        let candidates = candidates.collect::<Result<_, _>>()?;
        let nodes = (1..=most).map(|index| self.node(format!("n{index}")));
        self.plan_of(nodes.collect(), candidates).map(Some)
    }

    fn of_expression(&self, reads: &str) -> Result<Plan, BadInput> {
        let parsed = |flag: &str, text: &str| -> Result<Expression<String>, BadInput> {
            text.parse().map_err(|error| match error {
                ExpressionError::Syntax { .. } => {
                    BadInput::at(flag, format_args!("{error}; {}", Candidate::EXPRESSIONS))
                }
                _ => BadInput::at(flag, error),
            })
        };
        let read = parsed("--expr", reads)?;
        let writes = self.writes.as_deref();
        let write = writes.map(|text| parsed("--writes", text)).transpose()?;

        let names = read.nodes().chain(write.iter().flat_map(Expression::nodes));
        let mut names: Vec<String> = names.cloned().collect();
        names.sort();
        names.dedup();
        let is_number = |name: &&String| name.chars().all(|one| one.is_ascii_digit());
        if let Some(number) = names.iter().find(is_number)
            && !names.iter().all(|name| is_number(&name))
        {
            let message = format!(
                "{number} would be read as a node name: for weighted votes, use a file with \
                 construction = \"weighted\", or {number} of (a, b, c)"
            );
            return Err(BadInput::at("--expr", message));
        }

        let nodes: Vec<Node> = names.into_iter().map(|name| self.node(name)).collect();
        let flag = if write.is_some() { "--writes" } else { "--expr" };
        let candidate = Candidate::of_expressions(flag, reads, &read, write.as_ref(), &nodes)?;
        self.plan_of(nodes, vec![candidate])
    }

    /// Quorums of the given sizes. If only one is given, the other is the smallest that intersects
    /// it.
    fn of_counts(&self, replicas: u32) -> Result<Candidate, BadInput> {
        let majority = replicas / 2 + 1;
        let other = |count: u32| (replicas + 1).saturating_sub(count).max(1);
        let (r, w) = match (self.read, self.write) {
            (Some(r), Some(w)) => (r, w),
            (Some(r), None) => (r, other(r)),
            (None, Some(w)) => (other(w), w),
            (None, None) => (majority, majority),
        };

        for (flag, count) in [("--r", r), ("--w", w)] {
            if !(1..=replicas).contains(&count) {
                let message =
                    format!("expected 1 to {replicas}, the number of replicas, but found {count}");
                return Err(BadInput::at(flag, message));
            }
        }
        let name = format!("N={replicas} R={r} W={w}");
        Ok(Candidate::of_counts(&name, replicas, r, w)?)
    }

    fn node(&self, name: String) -> Node {
        let mut node = Node::new(name);
        let costs = &mut node.costs;
        costs.read_capacity = self.read_capacity.unwrap_or(costs.read_capacity);
        costs.write_capacity = self.write_capacity.unwrap_or(costs.write_capacity);
        node.failure = self.failure;
        node
    }

    fn plan_of(&self, nodes: Vec<Node>, candidates: Vec<Candidate>) -> Result<Plan, BadInput> {
        if matches!(self.optimize, Some(Optimize::Latency)) {
            let message = "latency is known only if each node has its `latency_ms`, in a file";
            return Err(BadInput::at("--optimize", message));
        }

        let objective = self.optimize.map_or(Objective::Load, Optimize::objective);
        let failures = self.failures.map_or(0, usize::from);
        let candidates = candidates.into_iter();
        let candidates =
            candidates.map(|candidate| candidate.with_strategy(objective, failures, "--f"));
        let mut plan = Plan::new(nodes, candidates.collect())?;
        if let Some(share) = self.read_fraction {
            plan = plan.with_reads(share)?;
        }
        if let Some(fit) = self.fit {
            plan = plan.with_fit(fit)?;
        }
        if let Some(servers) = self.servers {
            plan = plan.with_servers(servers, self.ranges, self.down)?;
        }

        plan.given.is_capacity = self.read_capacity.or(self.write_capacity).is_some();
        // Always show the load of an expression, since that is its main result.
        plan.given.is_workload |= self.expr.is_some();
        Ok(plan)
    }
}
