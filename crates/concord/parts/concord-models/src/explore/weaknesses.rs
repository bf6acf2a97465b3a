//! Catalogue of the bugs that `--weaken` injects. Each has the name of a mutant in its crate's
//! `tests/mutants.toml`.

use super::run::Run;
use super::systems::System;
use super::text::wrap;
use super::{paxos, raft, registers, snapshot};

/// An injected bug: one disabled safety check.
#[derive(Clone, Copy, Debug)]
pub struct Weakness {
    /// The value of `--weaken`.
    pub name: &'static str,
    /// The safety check, with its source.
    pub check: &'static str,
    /// The configuration that detects the bug, if one does.
    pub own_run: Option<Run>,
    /// Why no small configuration detects the bug, and the test that does.
    pub unnoticed: Option<&'static str>,
}

const fn detected_by(run: Run, name: &'static str, check: &'static str) -> Weakness {
    Weakness { name, check, own_run: Some(run), unnoticed: None }
}

const fn undetected(name: &'static str, check: &'static str, reason: &'static str) -> Weakness {
    Weakness { name, check, own_run: None, unnoticed: Some(reason) }
}

/// The bugs that can be injected into a protocol.
pub const fn of(system: System) -> &'static [Weakness] {
    match system {
        System::Raft => RAFT,
        System::Paxos => PAXOS,
        System::Strong => STRONG,
        System::Snapshot => SNAPSHOT,
    }
}

/// Finds a bug by name, with its protocol.
pub fn find(name: &str) -> Option<(System, &'static Weakness)> {
    let all = System::ALL.into_iter();
    let mut all = all.flat_map(|system| of(system).iter().map(move |it| (system, it)));
    all.find(|(_, weakness)| weakness.name == name)
}

/// The error for a name that is not a bug of these protocols. It lists their bugs.
pub fn unknown(name: &str, systems: impl IntoIterator<Item = System>) -> String {
    let mut text = format!("no injected bug is called `{name}`. The names are:");
    for system in systems {
        let names: Vec<&str> = of(system).iter().map(|weakness| weakness.name).collect();
        text += &format!("\n  {}:", system.name());
        wrap(&names.join(" "), 76).iter().for_each(|line| text += &format!("\n    {line}"));
    }
    text
}

const RAFT: &[Weakness] = &[
    detected_by(
        raft::BASE_RUN,
        "votes-twice-in-a-term",
        "one vote per term, first come first served (§5.2)",
    ),
    detected_by(
        raft::BASE_RUN,
        "older-log-elected",
        "a voter denies its vote to a log less up to date than its own (§5.4.1)",
    ),
    detected_by(
        raft::TWO_NODES,
        "half-the-voters-elect",
        "any two elections of a term share a voter (§5.2)",
    ),
    detected_by(
        raft::FIGURE_8,
        "older-term-committed-by-counting",
        "a leader counts copies only of an entry of its own term (§5.4.2, figure 8)",
    ),
    detected_by(
        raft::READ,
        "stale-read-round-accepted",
        "a response to an older round confirms no newer read (dissertation §6.4)",
    ),
    detected_by(
        raft::READ,
        "read-before-the-blank-entry-commits",
        "a leader that has committed nothing of its term serves no read (dissertation §6.4)",
    ),
    detected_by(
        raft::CRASH,
        "vote-told-before-durable",
        "a vote is durable before it is sent (figure 2, persistent state)",
    ),
    detected_by(
        raft::CRASH,
        "own-append-counted-before-durable",
        "a leader's own copy counts once it is durable",
    ),
    detected_by(
        raft::KNOWN_TERM,
        "vote-not-recorded",
        "a vote in a term that the voter already knew survives a crash (figure 2)",
    ),
    detected_by(
        raft::SECOND_TRY,
        "stale-vote-counted",
        "a vote given in an older term does not count in this one (§5.2)",
    ),
    detected_by(
        raft::STALE_TAIL,
        "commit-beyond-what-matches",
        "a follower commits no further than the last entry known to match (figure 2)",
    ),
    undetected(
        "stale-append-answer-counted",
        "a response from an older term is ignored",
        "affects only a node that leads, loses entries, and leads again: four elections, too many states. The test \
         `stale_append_response_is_ignored` of raft-core shows it",
    ),
];

const PAXOS: &[Weakness] = &[
    detected_by(
        paxos::BASE_RUN,
        "accepted-value-ignored",
        "a proposer that finds a value accepted proposes nothing else (Paxos Made Simple, P2c)",
    ),
    detected_by(
        paxos::BASE_RUN,
        "accepts-below-the-promise",
        "an acceptor accepts nothing below its promise (Paxos Made Simple, P1a)",
    ),
    detected_by(
        paxos::THIRD_BALLOT,
        "lowest-accepted-adopted",
        "a proposer adopts the value of the highest ballot accepted (Paxos Made Simple, P2c)",
    ),
    detected_by(
        paxos::CRASH,
        "promise-forgotten-at-restart",
        "an acceptor remembers its promise across a restart (Paxos Made Simple, §2.5)",
    ),
    detected_by(
        paxos::CRASH,
        "promise-not-recorded",
        "an acceptor records its promise before it answers (Paxos Made Simple, §2.5)",
    ),
    detected_by(
        paxos::SLOW_DISKS,
        "promise-told-before-durable",
        "a promise is durable before it is sent",
    ),
    detected_by(
        paxos::SLOW_DISKS,
        "acceptance-told-before-durable",
        "an acceptance is durable before it is sent",
    ),
    detected_by(
        paxos::SECOND_BALLOT,
        "stale-promise-counted",
        "a promise counts for the ballot it names and no other (Paxos Made Simple, §2.2)",
    ),
    undetected(
        "accept-raises-no-promise",
        "accepting a ballot promises it: no lower one may replace it",
        "is harmless with three nodes: where an acceptor was not asked about the higher ballot, the lower proposer was, and its \
         value is kept. The test `accept_above_promise_raises_promise` of paxos-core shows it",
    ),
    undetected(
        "ballot-used-again-after-restart",
        "a node's own promise is durable before it sends its ballot, so no ballot is used twice",
        "does no harm alone: an acceptance is durable before it is sent, so a ballot that is used again had no value. The \
         test `ballot_is_not_reused_after_restart` of paxos-core shows it",
    ),
    undetected(
        "ballots-mixed-by-the-learner",
        "acceptances of different ballots are never added up (Paxos Made Simple, §2.1)",
        "is harmless with three nodes: the proposer has accepted its own ballot, and with any other acceptance of it that is a \
         majority. The test `learner_does_not_combine_ballots` of paxos-core shows it",
    ),
    undetected(
        "own-acceptance-counted-early",
        "a node counts its own acceptance once it is durable",
        "does no harm alone: peers accept only after that record is durable, and a node that is a write \
         quorum by itself has no earlier record pending. The test \
         `own_votes_count_only_when_durable` of paxos-core shows it",
    ),
];

const STRONG: &[Weakness] = &[
    detected_by(
        registers::BASE_RUN,
        "abd-read-without-write-back",
        "a read writes back what it returns (Attiya, Bar-Noy, Dolev 1995)",
    ),
    detected_by(
        registers::BASE_RUN,
        "abd-write-quorum-one-short",
        "a write ends when a whole write quorum has stored it",
    ),
    detected_by(
        registers::BASE_RUN,
        "abd-read-quorum-one-short",
        "a query ends when a whole read quorum has answered",
    ),
    detected_by(
        registers::BASE_RUN,
        "abd-answer-to-an-earlier-phase-counted",
        "an answer to the query does not acknowledge the update",
    ),
    detected_by(
        registers::SECOND_WRITE,
        "abd-older-overwrites-newer",
        "a replica replaces a version only by a greater one",
    ),
    detected_by(
        registers::CRASH,
        "abd-replica-answers-before-durable",
        "a replica acknowledges and returns only what is durable",
    ),
    detected_by(
        registers::CRASH,
        "abd-timestamp-reused-after-restart",
        "no other node receives a timestamp before the writer has stored it durably",
    ),
];

const SNAPSHOT: &[Weakness] = &[
    detected_by(
        snapshot::BASE_RUN,
        "snapshot-marker-before-state",
        "a process records its state before it sends its markers (Chandy and Lamport 1985, 3.2)",
    ),
    detected_by(
        snapshot::BASE_RUN,
        "snapshot-records-after-marker",
        "a channel's state ends with its marker (Chandy and Lamport 1985, 3.2)",
    ),
    detected_by(
        snapshot::BASE_RUN,
        "snapshot-ids-mixed",
        "each snapshot has a recording of its own",
    ),
    detected_by(
        snapshot::PAID_INITIATOR,
        "snapshot-own-channels-not-recorded",
        "the initiator also records incoming messages",
    ),
];
