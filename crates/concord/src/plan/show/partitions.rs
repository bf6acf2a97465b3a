//! Table of availability under partitions. Sides with equal results share a line.

use crate::plan::table::{Column, lines, print, wrapped};
use crate::say::say;
use crate::terminal::{Tone, paint};
use planner::outcome::{Claim, PartitionRow};
use planner::text::rounded;

/// One table row: the availability on one side of a partition, or on several sides with equal
/// results.
struct SideGroup<'a> {
    kind: &'a str,
    shape: &'a str,
    side: &'a [String],
    read: Option<&'a PartitionRow>,
    write: Option<&'a PartitionRow>,
    /// The number of sides with this result.
    sides: usize,
    /// The minimum and maximum number of nodes on these sides.
    nodes: (usize, usize),
    /// The number of sides that need a leader change, and the longest median outage.
    outages: (usize, f64),
}

impl SideGroup<'_> {
    /// Sides with equal keys share a line. The key leaves out the names and the number of nodes,
    /// and whether the leader was among them.
    fn key(&self) -> (&str, [Option<Guarantees<'_>>; 2]) {
        (self.kind, [self.read, self.write].map(guarantees))
    }

    fn record_outage(&mut self, row: &PartitionRow) {
        if let Some(outage) = &row.outage_ms {
            self.outages = (1, self.outages.1.max(outage.p50));
        }
    }

    fn fold(&mut self, other: &Self) {
        self.sides += other.sides;
        self.nodes.0 = self.nodes.0.min(other.nodes.0);
        self.nodes.1 = self.nodes.1.max(other.nodes.1);
        self.outages.0 += other.outages.0;
        self.outages.1 = self.outages.1.max(other.outages.1);
    }

    fn nodes(&self) -> String {
        match self.nodes {
            (fewest, most) if fewest == most => fewest.to_string(),
            (fewest, most) => format!("{fewest}–{most}"),
        }
    }

    /// The outage of the slowest side. It is an upper bound if some sides keep their leader.
    fn outage(&self) -> Option<String> {
        let (sides, slowest) = self.outages;
        match sides {
            0 => None,
            _ if sides == self.sides => Some(format!("{slowest:.0} ms")),
            _ => Some(format!("≤{slowest:.0} ms")),
        }
    }
}

/// The availability, and the consistency model.
type Guarantees<'a> = (&'a str, Option<&'a str>);

fn guarantees(row: Option<&PartitionRow>) -> Option<Guarantees<'_>> {
    row.map(|row| (row.availability.as_str(), row.model.as_deref()))
}

/// Pairs the read and write rows of each side.
fn sides(rows: &[PartitionRow]) -> Vec<SideGroup<'_>> {
    let mut sides: Vec<SideGroup<'_>> = Vec::new();
    for row in rows {
        let known =
            sides.iter().position(|group| group.shape == row.shape && group.side == row.side);
        let index = known.unwrap_or(sides.len());
        if known.is_none() {
            sides.push(SideGroup {
                kind: &row.kind,
                shape: &row.shape,
                side: &row.side,
                read: None,
                write: None,
                sides: 1,
                nodes: (row.side.len(), row.side.len()),
                outages: (0, 0.0),
            });
        }
        if let Some(group) = sides.get_mut(index) {
            group.record_outage(row);
            match row.operation.as_str() {
                "read" => group.read = Some(row),
                _ => group.write = Some(row),
            }
        }
    }
    sides
}

/// One line for each shape and result, or a single line if all results are equal.
fn folded(sides: Vec<SideGroup<'_>>) -> Vec<SideGroup<'_>> {
    let mut folded: Vec<SideGroup<'_>> = Vec::new();
    for group in sides {
        match folded.iter_mut().find(|known| known.key() == group.key()) {
            Some(known) => known.fold(&group),
            None => folded.push(group),
        }
    }

    // Group the lines by kind, in order of first appearance.
    let kinds: Vec<&str> = folded.iter().map(|group| group.kind).collect();
    folded.sort_by_key(|group| kinds.iter().position(|kind| *kind == group.kind));

    let mut others = folded.iter();
    let are_all_equal = others.next().is_some_and(|first| {
        folded.len() > 1 && others.all(|group| group.key().1 == first.key().1)
    });
    if are_all_equal && let Some(mut all) = folded.pop() {
        for group in &folded {
            all.fold(group);
        }
        all.kind = "all of them";
        return vec![all];
    }
    folded
}

/// Describes how many nodes a side of a split needs for each operation. `None` if availability does
/// not depend on that number alone.
pub(super) fn describe_split(rows: &[PartitionRow]) -> Option<String> {
    let needed = |operation: &str| {
        let splits = || rows.iter().filter(|row| row.kind == "split" && row.operation == operation);
        let nodes = |is_available: bool| {
            let sides = splits().filter(move |row| (row.availability != "none") == is_available);
            sides.map(|row| row.side.len())
        };
        match (nodes(false).max(), nodes(true).min()) {
            (None, None) => None,
            (None, Some(_)) => Some("every side serves".to_owned()),
            (Some(_), None) => Some("no side serves".to_owned()),
            (Some(too_few), Some(enough)) => (too_few + 1 == enough)
                .then(|| format!("a side with at least {enough} nodes serves")),
        }
    };

    let (reads, writes) = (needed("read")?, needed("write")?);
    Some(if reads == writes {
        format!("in a split, {reads} reads and writes")
    } else {
        format!("in a split, {reads} reads, and {writes} writes")
    })
}

/// Prints the availability in each kind of shape and, with `explain`, the reasons.
pub(super) fn partitions(rows: &[PartitionRow], explain: bool) {
    let folded = folded(sides(rows));
    let cell = |row: Option<&PartitionRow>| {
        row.map(|row| match &row.model {
            Some(model) => format!("{}, {model}", row.availability),
            None => row.availability.clone(),
        })
    };
    let each = || folded.iter();
    print(&lines(&[
        Column::new("  partition", 22, each().map(|group| Some(format!("  {}", group.kind)))),
        Column::new("sides", 5, each().map(|group| Some(group.sides.to_string()))),
        Column::new("nodes", 7, each().map(|group| Some(group.nodes()))),
        Column::new("reads", 26, each().map(|group| cell(group.read))),
        Column::new("writes", 26, each().map(|group| cell(group.write))),
        Column::new("outage", 9, each().map(SideGroup::outage)),
    ]));

    if explain {
        for row in rows.iter().filter(|row| row.as_in.is_none()) {
            let side = row.side.join(" ");
            say!(
                "{}",
                wrapped(
                    &format!(
                        "{}, {} with {side}: {}: {}",
                        row.shape, row.operation, row.availability, row.because
                    ),
                    4
                )
            );
            if let Some(witness) = &row.witness {
                say!("{}", wrapped(witness, 6));
            }
        }
        let alike = rows.iter().filter(|row| row.as_in.is_some()).count();
        if alike > 0 {
            say!("    and {alike} more, which differ from one of these only in names");
        }
    }
}

/// Prints the PACELC classes of one operation.
pub(super) fn pacelc(claim: &Claim, explain: bool) {
    let (tone, mark) = if claim.is_confirmed {
        (Tone::Good, "confirmed")
    } else {
        (Tone::Doubtful, "not confirmed")
    };
    let otherwise = match &claim.else_of_most_hurt {
        Some(class) => format!("{}–{class}", claim.otherwise),
        None => claim.otherwise.clone(),
    };
    say!("  {:<5} {}/{otherwise}  {}", claim.operation, claim.in_partition, paint(tone, mark));
    if let Some(class) = &claim.else_of_most_hurt {
        let median = &claim.otherwise;
        say!("        {median} for the median client, {class} for the most affected");
    }
    if explain {
        say!("{}", wrapped(&sensitivity(claim), 4));
        say!("{}", wrapped(&claim.witness, 4));
    }
}

/// Describes how latency depends on message delay, and for which clients.
fn sensitivity(claim: &Claim) -> String {
    let (median, most) = (claim.delay_sensitivity, claim.delay_sensitivity_max);
    let others = if median == most {
        "which is also the maximum".to_owned()
    } else {
        format!("and the most affected client {} ms", rounded(most))
    };
    let delay = match claim.delay_order.as_deref() {
        Some("O(d_zone)" | "O(d_wan)") => "delay between zones",
        _ => "delay",
    };
    let median = rounded(median);
    format!("without a partition: each ms of {delay} costs the median client {median} ms, {others}")
}
