//! Raft scripts for `concord sim --script`: runs in which the user chooses every event.
//!
//! A script has a *setup*, with the cluster size and the initial logs, followed by *commands*. The
//! guide `concord/docs/scripts.md` defines the language, and the directory `scripts` has examples.
//!
//! | module | contents |
//! |---|---|
//! | `parse` | the text of a script, with the checks of its initial logs |
//! | `run` | the cluster that executes the commands, draws them and checks the invariants |

mod parse;
mod run;

use simulator::diagram::space_time::SpaceTime;
use transport::NodeId;

/// The maximum length of a script.
pub const BYTES_MAX: usize = 64 << 10;

/// A valid script.
#[derive(Clone, Debug)]
pub struct Script {
    setup: Setup,
    commands: Vec<(Location, Command)>,
}

/// The result of a script.
#[derive(Debug)]
pub struct Played {
    /// The events up to the end.
    pub diagram: SpaceTime,
    /// Why the run ended.
    pub end: End,
}

/// The reason why a run ended.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum End {
    /// All commands ran, and every invariant held.
    Holds,
    /// This invariant was violated.
    Violated(String),
    /// A command was impossible in the state that the run had reached.
    Failed(ScriptError),
}

/// A mistake in a script.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("line {}, column {}: expected {expected}, {found}", .location.line, .location.column)]
pub struct ScriptError {
    location: Location,
    expected: String,
    /// A clause such as ``found `n7` ``.
    found: String,
}

/// A position in a script. Both numbers start at 1, and the column counts characters.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Location {
    line: usize,
    column: usize,
}

impl Location {
    fn error(self, expected: impl Into<String>, found: impl Into<String>) -> ScriptError {
        ScriptError { location: self, expected: expected.into(), found: found.into() }
    }
}

/// The initial state of the cluster.
#[derive(Clone, Debug)]
struct Setup {
    /// For each node, the terms of its entries.
    logs: Vec<Vec<u64>>,
    /// The current term of every node. No entry has a higher one.
    term: u64,
    has_catch_up: bool,
}

#[derive(Clone, Debug)]
enum Command {
    Timeout(NodeId),
    Propose { node: NodeId, count: u64 },
    DeliverAll,
    DeliverOldest(Link),
    DeliverUntilLeads(NodeId),
    DropAll,
    Drop(Link),
    Partition(Vec<NodeId>),
    Heal,
    Crash(NodeId),
    Restart(NodeId),
    Run { duration_ms: u64 },
    Chapter(String),
}

/// One direction between two nodes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Link {
    source: NodeId,
    target: NodeId,
}

impl Script {
    /// Parses a script.
    ///
    /// # Errors
    ///
    /// The first mistake, with its line and column.
    pub fn parse(bytes: &[u8]) -> Result<Self, ScriptError> {
        parse::script(bytes)
    }

    /// Runs the script until it ends, violates an invariant, or has an impossible command.
    pub fn play(&self, title: &str) -> Played {
        run::play(self, title)
    }
}
