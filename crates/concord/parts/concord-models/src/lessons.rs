//! Scenarios of `concord sim --scenario`: short scripted runs, explained in chapters.
//!
//! A script fixes requests and partitions, and the seed determines all timeouts and delays. Each
//! chapter has a condition that selects its event. A scenario uses the first seed in whose run
//! every chapter finds an event after that of the previous chapter, so the output is deterministic
//! and the text describes the run. If no seed qualifies, the error names the chapter.

mod cap;
mod clocks;
mod eventual;
mod paxos;
mod raft;
mod raft_driver;
mod snapshot;
mod two_stores;

use consistency::report::Finding;
use simulator::diagram::space_time::{Event, EventId, SpaceTime};
use simulator::{Delay, Environment, Inspector, Settings, Simulated, Tape, Workload};
use transport::{Describe, NodeId, Summary};

use crate::error::TestbedError;

/// The number of seeds that are tried. A split vote needs a few dozen.
const SEEDS_MAX: u64 = 2_000;

/// A scenario that explains one behaviour of a protocol.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Lesson {
    /// Raft: leader election and log replication.
    Election,
    /// Raft: a term without a leader.
    SplitVote,
    /// Raft: a leader in the minority of a partition.
    Partition,
    /// Raft: uncommitted entries are overwritten.
    LostLeader,
    /// Raft: a membership change by joint consensus.
    Members,
    /// Paxos: two competing proposers.
    Paxos,
    /// Chandy-Lamport: markers, and a message in transit.
    Snapshot,
    /// The eventually consistent store: siblings and vector clocks.
    Eventual,
    /// Lamport and vector timestamps of the same events.
    Clocks,
    /// The strong and the eventual store in the same partition.
    Cap,
}

/// The definition of a scenario.
struct Script {
    /// The value of `--scenario`.
    name: &'static str,
    /// The summary in `--help`.
    summary: &'static str,
    title: &'static str,
    about: &'static str,
    /// The notation of the protocol's messages and states.
    notation: &'static str,
    /// Runs the script with a title and a seed.
    run: fn(&str, u64) -> Result<SpaceTime, TestbedError>,
    /// Texts that the trace must contain, each exactly this many times.
    counts: &'static [(&'static str, usize)],
    chapters: &'static [Chapter],
}

struct Chapter {
    title: &'static str,
    /// Selects the event at which the chapter opens.
    when: fn(&Event<'_>) -> bool,
    /// The explanation. A placeholder such as `{2}` is replaced by the node at which the second
    /// chapter's event occurs.
    text: &'static str,
}

impl Lesson {
    /// All scenarios, in the order of `--help`.
    pub const ALL: [Self; 10] = [
        Self::Election,
        Self::SplitVote,
        Self::Partition,
        Self::LostLeader,
        Self::Members,
        Self::Paxos,
        Self::Snapshot,
        Self::Eventual,
        Self::Clocks,
        Self::Cap,
    ];

    /// Returns the name on the command line, and a summary for `--help`.
    pub const fn name_and_summary(self) -> (&'static str, &'static str) {
        (self.script().name, self.script().summary)
    }

    /// Runs the scenario, and returns its diagram with the chapters.
    ///
    /// # Errors
    ///
    /// No seed produces a run that matches the chapters.
    pub fn play(self) -> Result<SpaceTime, TestbedError> {
        self.script().play(SEEDS_MAX)
    }

    const fn script(self) -> &'static Script {
        match self {
            Self::Election => &raft::ELECTION,
            Self::SplitVote => &raft::SPLIT_VOTE,
            Self::Partition => &raft::PARTITION,
            Self::LostLeader => &raft::LOST_LEADER,
            Self::Members => &raft::MEMBERS,
            Self::Paxos => &paxos::SCRIPT,
            Self::Snapshot => &snapshot::SCRIPT,
            Self::Eventual => &eventual::SCRIPT,
            Self::Clocks => &clocks::SCRIPT,
            Self::Cap => &cap::SCRIPT,
        }
    }
}

impl Script {
    fn play(&self, seeds: u64) -> Result<SpaceTime, TestbedError> {
        let mut found_max = 0;
        for seed in 0..seeds {
            let mut diagram = (self.run)(self.title, seed)?;
            let events = self.events(&diagram);
            found_max = found_max.max(events.len());
            if events.len() == self.chapters.len() && self.has_counts(&diagram) {
                self.annotate(&mut diagram, &events);
                return Ok(diagram);
            }
        }

        let missing = match self.chapters.get(found_max) {
            Some(chapter) => format!("an event for the chapter {:?}", chapter.title),
            None => format!("the events {:?}", self.counts),
        };
        Err(TestbedError::at(self.title, format!("none of {seeds} seeds has {missing}")))
    }

    /// Finds the event of each chapter in order, and stops at the first chapter without a match.
    fn events(&self, diagram: &SpaceTime) -> Vec<EventId> {
        let mut previous = None;
        let find = |chapter: &Chapter| {
            previous = diagram.find(previous, &chapter.when);
            previous
        };
        self.chapters.iter().map_while(find).collect()
    }

    fn has_counts(&self, diagram: &SpaceTime) -> bool {
        let text = diagram.text();
        self.counts.iter().all(|&(part, times)| text.matches(part).count() == times)
    }

    fn annotate(&self, diagram: &mut SpaceTime, events: &[EventId]) {
        diagram.about(self.about);
        diagram.about(self.notation);
        for (chapter, event) in self.chapters.iter().zip(events) {
            let mut text = chapter.text.to_owned();
            for (number, other) in (1..).zip(events) {
                if let Some(node) = other.node() {
                    text = text.replace(&format!("{{{number}}}"), &format!("n{node}"));
                }
            }
            diagram.chapter(*event, chapter.title, text);
        }
    }
}

/// Records a run on a network with 4 to 8 ms of latency and no random faults.
fn record<P: Simulated + Describe + 'static>(
    title: &str,
    seed: u64,
    configs: &[P::Config],
    mut workload: impl Workload<P>,
    inspector: Inspector<P>,
) -> Result<SpaceTime, TestbedError> {
    let nodes = u32::try_from(configs.len()).map_err(TestbedError::new)?;
    let settings = Settings {
        delay: Delay::Uniform { min_ns: 4_000_000, max_ns: 8_000_000 },
        sync: Delay::Uniform { min_ns: 500_000, max_ns: 1_000_000 },
        chaos_ns: 60_000_000_000,
        ..Settings::new(nodes)
    };

    let diagram = SpaceTime::new(title, (0..nodes).map(|id| NodeId(id).to_string()));
    let tape = Tape::seeded(seed).unrecorded();
    let (outcome, mut diagram) = Environment::new()
        .record_with(&settings, configs, &mut workload, &mut (), tape, (diagram, inspector))
        .map_err(TestbedError::new)?;
    if let Some(violation) = outcome.violation {
        return Err(TestbedError::at(title, violation));
    }

    diagram.separate_notifications();
    diagram.end(Finding::Holds, "");
    Ok(diagram)
}

/// Whether the event's node becomes the leader.
fn is_election(event: &Event<'_>) -> bool {
    event.new_rank() == Some(Summary::LEADS)
}

/// Whether the event is the response to the request with this ID.
fn responds_to(event: &Event<'_>, request: u64) -> bool {
    event.responds_to() == Some(request)
}

/// Whether the text of the event contains `part`.
fn text_contains(event: &Event<'_>, part: &str) -> bool {
    event.text().contains(part)
}

/// Whether the event happens at `node`, and its text contains `part`.
fn text_contains_at(event: &Event<'_>, node: usize, part: &str) -> bool {
    event.node() == Some(node) && text_contains(event, part)
}

/// Whether the state of the event's node contains `part`.
fn state_contains(event: &Event<'_>, part: &str) -> bool {
    event.state().is_some_and(|state| state.rest.contains(part))
}

/// Whether the state text of every node has the suffix `end`.
fn all_states_end_with(event: &Event<'_>, end: &str) -> bool {
    event.states().all(|state| state.rest.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_chapter_matches_an_event() {
        for lesson in Lesson::ALL {
            let text = lesson.play().unwrap_or_else(|error| panic!("{error}")).text();
            let chapters = text.matches("\nChapter ").count();
            assert_eq!(chapters, lesson.script().chapters.len(), "{lesson:?}");
            assert!((5..=6).contains(&chapters), "{lesson:?}");
            let prose = text.lines().filter(|line| !line.contains(" ms  ")).collect::<String>();
            assert!(!prose.contains('{'), "{lesson:?} has a placeholder without a node");
        }
    }

    #[test]
    fn wrong_count_is_an_error() {
        // Without chapters, only a count can reject the run.
        let play = |counts| Script { chapters: &[], counts, ..raft::ELECTION }.play(1);
        assert!(play(&[("no such event", 0)]).is_ok());

        for counts in [&[("no such event", 1)], &[("is the leader", 0)]] {
            let error = play(counts).expect_err("a wrong count");
            assert!(error.to_string().contains(counts[0].0), "{error}");
        }
    }

    #[test]
    fn unmatched_chapter_is_an_error() {
        const CHAPTERS: &[Chapter] = &[
            Chapter { title: "Elected", when: is_election, text: "" },
            // This happens, but only before the previous chapter.
            Chapter {
                title: "Too early",
                when: |event| text_contains(event, "is a candidate"),
                text: "",
            },
        ];

        // Without counts, only the chapter can reject the run.
        let script = Script { chapters: CHAPTERS, counts: &[], ..raft::ELECTION };
        let error = script.play(1).expect_err("no event");
        assert!(error.to_string().contains("the chapter \"Too early\""), "{error}");
    }
}
