//! Formatting of a `ModelMap` as an ASCII table.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use super::{MapRow, ModelMap, Proof, Source};
use crate::Value;
use crate::causal::Certificate;
use crate::history::OperationId;
use crate::properties::Staleness;
use crate::verdict::{Anomaly, Consistency, Judgement};

/// The maximum number of operations listed for an anomaly. The rest are only counted.
const LISTED_MAX: usize = 8;

/// Formats the operations of an anomaly.
type FormatOperations<'a> = &'a dyn Fn(&[OperationId]) -> String;

impl fmt::Display for ModelMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, &|operations| {
            let names = operations.iter().map(ToString::to_string);
            format_list("operations", names.collect())
        })
    }
}

impl ModelMap {
    /// Formats the table, identifying operations by their position in the file instead of their
    /// number. `unit` names a position, such as "line".
    #[must_use]
    pub fn with_positions(&self, unit: &str, line: &dyn Fn(OperationId) -> Option<u64>) -> String {
        let mut text = String::new();
        let _ = self.write(&mut text, &|operations| {
            let names = operations.iter().map(|id| match line(*id) {
                Some(line) => line.to_string(),
                None => format!("of operation {id}"),
            });
            format_list(&format!("{unit}s"), names.collect())
        });
        text
    }

    fn write(
        &self,
        f: &mut dyn fmt::Write,
        format_operations: FormatOperations<'_>,
    ) -> fmt::Result {
        let mut lines: Vec<[String; 3]> =
            self.rows.iter().map(|row| line(row, format_operations)).collect();
        if let Some(staleness) = &self.staleness {
            lines.push(staleness_line(staleness, format_operations));
        }
        if let Some(convergence) = &self.convergence {
            let [verdict, explanation] =
                verdict(convergence, Source::Check, format_operations, &|found| {
                    let reads: usize = found.keys.iter().map(|key| key.reads.len()).sum();
                    match reads {
                        1 => "only 1 read follows the last write".into(),
                        _ => format!("{reads} reads after the last write agree"),
                    }
                });
            lines.push(["convergence".into(), verdict, explanation]);
        }

        let head = ["model", "verdict", "because"].map(String::from);
        let width = |column: usize| {
            let cells = lines.iter().chain([&head]);
            cells.filter_map(|it| Some(it.get(column)?.len())).max().unwrap_or(0)
        };
        let (first, second) = (width(0), width(1));
        let dashes = [first, second, 7].map(|width| "-".repeat(width));
        for [model, verdict, explanation] in [&head, &dashes].into_iter().chain(&lines) {
            writeln!(f, "{model:first$}  {verdict:second$}  {explanation}")?;
        }

        for found in self.named.iter().flat_map(|named| &named.anomalies) {
            let Anomaly { rule, operations, .. } = &found.anomaly;
            write!(f, "{}: {}", rule.name, format_operations(operations))?;
            match found.excludes {
                Some(level) => writeln!(f, ", excludes {level}")?,
                None => writeln!(f)?,
            }
        }

        let strongest = self.strongest();
        if strongest.is_empty() {
            return writeln!(f, "strongest: none was shown to hold");
        }
        let names: Vec<&str> = strongest.into_iter().map(Consistency::name).collect();
        writeln!(f, "strongest: {}", names.join(", "))
    }
}

fn line(row: &MapRow, format_operations: FormatOperations<'_>) -> [String; 3] {
    let [verdict, explanation] =
        verdict(&row.judgement, row.source, format_operations, &|it| proof(it, row.level));
    [row.level.to_string(), verdict, explanation]
}

fn verdict<W>(
    judgement: &Judgement<W>,
    source: Source,
    format_operations: FormatOperations<'_>,
    proof: &dyn Fn(&W) -> String,
) -> [String; 2] {
    let (verdict, explanation) = match (judgement, source) {
        (Judgement::Holds(_), Source::FollowsFrom(level)) => {
            ("holds", format!("follows from {level}"))
        }
        (Judgement::Holds(held), Source::Check) => ("holds", proof(held)),
        (Judgement::Violated(_), Source::FollowsFrom(level)) => {
            ("violated", format!("as {level} is"))
        }
        (Judgement::Violated(anomaly), Source::Check) => {
            let name = anomaly.rule.name;
            let meaning = meaning(name).map(|it| format!(" ({it})")).unwrap_or_default();
            ("violated", format!("{name}: {}{meaning}", format_operations(&anomaly.operations)))
        }
        (Judgement::Unknown(reason), _) => ("unknown", reason.to_string()),
        (Judgement::NotCheckable(reason), _) => ("not checkable", reason.to_string()),
    };
    [verdict.into(), explanation]
}

/// Explains the rules that are named after the patterns of Bouajjani et al. (2017).
fn meaning(rule: &str) -> Option<&'static str> {
    Some(match rule {
        "write-co-init-read" => "read of the initial value after a causally earlier write",
        "write-co-read" => "read of a causally overwritten value",
        "write-hb-init-read" | "write-pram-init-read" => {
            "read of the initial value after an observed write"
        }
        "cyclic-co" => "read of a causally later write",
        "cyclic-cf" => "no common order of concurrent writes",
        "cyclic-hb" | "cyclic-pram" => "one reader orders the same writes in two ways",
        _ => return None,
    })
}

fn proof(proof: &Proof, level: Consistency) -> String {
    match proof {
        Proof::OrderOfEachKey(orders) if orders.len() == 1 => "a valid order".into(),
        Proof::OrderOfEachKey(orders) => format!("a valid order for each of {} keys", orders.len()),
        Proof::Order(order) => {
            let noun = if level.is_transactional() { "committed transaction" } else { "operation" };
            format!("one order of {}", pluralize(order.len(), noun))
        }
        Proof::Causal(Certificate::Order(order)) => {
            format!("one order of {}", pluralize(order.len(), "operation"))
        }
        Proof::Causal(Certificate::Views(_)) => "a valid order for each reader".into(),
        Proof::Causal(_) => "no read violates it".into(),
        Proof::Stronger => "a stronger model holds".into(),
    }
}

fn staleness_line(
    staleness: &Judgement<Vec<Staleness>>,
    format_operations: FormatOperations<'_>,
) -> [String; 3] {
    let [mut verdict, explanation] =
        verdict(staleness, Source::Check, format_operations, &|keys| match keys
            .iter()
            .max_by_key(|key| (key.lower, key.upper))
        {
            Some(worst) if worst.key == Value::Nil || worst.upper == 1 => {
                "each read returns one of the k latest writes".into()
            }
            Some(worst) => format!("the worst key is {}", worst.key),
            None => "nothing was read or written".into(),
        });

    if let Judgement::Holds(keys) = staleness {
        let lower = keys.iter().map(|key| key.lower).max().unwrap_or(1);
        let upper = keys.iter().map(|key| key.upper).max().unwrap_or(1);
        verdict =
            if lower == upper { format!("k = {lower}") } else { format!("k = {lower} to {upper}") };
    }
    ["staleness".into(), verdict, explanation]
}

/// Joins the first [`LISTED_MAX`] names, and counts the rest.
fn format_list(noun: &str, mut names: Vec<String>) -> String {
    if let Some(more @ 1..) = names.len().checked_sub(LISTED_MAX) {
        names.truncate(LISTED_MAX);
        names.push(format!("and {more} more"));
    }
    format!("{noun} {}", names.join(", "))
}

fn pluralize(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
