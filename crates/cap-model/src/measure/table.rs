//! The table of a measurement: what the clients on each side see, summed over the seeds.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use objects::Model;

use super::{Consistency, Measurement};
use crate::evidence::{Answered, Outcome, Unanswered};
use crate::{Operation, Side};

const HEADER: [&str; 8] = [
    "clients at",
    "operation",
    "served",
    "rejected",
    "unknown",
    "silent",
    "latency",
    "consistency",
];

/// The results of one operation for the clients on one side. Each node of the side has one client in each
/// seed, which tries all nodes of the side.
///
/// ```
/// # use cap_model::{Adversary, Settings, Shape, Side, sample::SampleStore};
/// # use cap_model::transport::NodeId;
/// # let subject = SampleStore::majority(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let measured = adversary.measure(&Shape::split(3, Side::of([NodeId(0)])?)?)?;
/// let isolated = &measured.rows[0];
/// assert_eq!((isolated.name, isolated.served, isolated.silent), ("write", 0, 1));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Row {
    /// The side of the clients.
    pub side: Side,
    /// The operation.
    pub operation: Operation,
    /// [The subject's name](crate::Subject::operation_name) for the operation.
    pub name: &'static str,
    /// The number of clients whose operation completed within `Settings::horizon_ns`.
    pub served: u32,
    /// The number of other clients whose own node last replied with a rejection.
    pub rejected: u32,
    /// The number of other clients whose own node last reported an unknown outcome.
    pub unknown: u32,
    /// The number of other clients whose own node did not reply.
    pub silent: u32,
    /// The lowest and the highest latency of the served clients, in nanoseconds.
    pub latency_ns: Option<(u64, u64)>,
    /// The worst result of a pair with this operation on this side, or `None` if no pair completed.
    pub consistency: Option<Consistency>,
}

impl Row {
    pub(super) const fn new(side: Side, operation: Operation, name: &'static str) -> Self {
        Self {
            side,
            operation,
            name,
            served: 0,
            rejected: 0,
            unknown: 0,
            silent: 0,
            latency_ns: None,
            consistency: None,
        }
    }

    /// Adds the result of one client.
    pub(super) fn count<O>(&mut self, result: &Result<Answered<O>, Unanswered>) {
        match result {
            Ok(answered) => {
                let ns = answered.latency_ns();
                let (lowest, highest) = self.latency_ns.unwrap_or((ns, ns));
                self.latency_ns = Some((lowest.min(ns), highest.max(ns)));
                self.served += 1;
            }
            Err(unanswered) => match unanswered.attempts[0].outcome {
                Outcome::Refused(_) => self.rejected += 1,
                Outcome::Unknown(_) => self.unknown += 1,
                Outcome::Silent => self.silent += 1,
            },
        }
    }

    /// The texts under [`HEADER`].
    fn columns(&self) -> [String; 8] {
        let ms = |ns: u64| format!("{:.1}", ns as f64 / 1e6);
        let latency = match self.latency_ns.map(|(lowest, highest)| (ms(lowest), ms(highest))) {
            None => "-".to_string(),
            Some((lowest, highest)) if lowest == highest => format!("{lowest} ms"),
            Some((lowest, highest)) => format!("{lowest} to {highest} ms"),
        };
        [
            self.side.to_string(),
            self.name.to_string(),
            self.served.to_string(),
            self.rejected.to_string(),
            self.unknown.to_string(),
            self.silent.to_string(),
            latency,
            self.consistency.map_or("-".to_string(), |consistency| consistency.to_string()),
        ]
    }
}

/// The shape and the number of seeds, and then a table of the rows.
impl<M: Model> fmt::Display for Measurement<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.seeds == 1 { "" } else { "s" };
        write!(f, "{}, {} seed{plural}", self.shape, self.seeds)?;

        let mut lines = Vec::from([HEADER.map(String::from)]);
        lines.extend(self.rows.iter().map(Row::columns));
        let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max();
        let widths: [_; 8] = core::array::from_fn(|column| width(column).unwrap_or(0));

        for line in &lines {
            let padded = line.iter().zip(widths).map(|(text, width)| format!("{text:width$}  "));
            write!(f, "\n{}", padded.collect::<String>().trim_end())?;
        }
        Ok(())
    }
}
