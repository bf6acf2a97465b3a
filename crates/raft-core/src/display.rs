//! Text descriptions of Raft messages, events and states, for transcripts, traces and diagrams.
//!
//! `3@4` is the entry with index 3 and term 4.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write as _;

use quorum::QuorumSystem;
use transport::{Describe, NodeId, Summary};

use crate::parts::{AppendResult, Entries};
use crate::raft::external::Offset;
use crate::{Command, Event, Index, Log, Members, Message, Outcome, Raft, Request, Role};

/// The number of trailing log entries whose terms are shown.
const ENTRIES_SHOWN: u64 = 24;

impl<T: Command> Describe for Raft<T> {
    fn message(message: &Message<T>) -> String {
        let yes_or_no = |granted: &bool| if *granted { "yes" } else { "no" };
        match message {
            Message::PreVote { term, last } => format!("pre-vote  in {term}, log ends {last}?"),
            Message::PreVoteReply { term, granted } => {
                format!("pre-vote  {term}: {}", yes_or_no(granted))
            }
            Message::Vote { term, last } => format!("vote      in {term}, log ends {last}?"),
            Message::VoteReply { term, granted } => {
                format!("vote      {term}: {}", yes_or_no(granted))
            }
            Message::TransferVote { term, last } => {
                format!("vote      in {term}, log ends {last}? The leader wants it")
            }
            Message::TimeoutNow { term } => format!("campaign  {term}, at once"),
            Message::ReadIndex { term, number } => format!("read      {term}, question {number}"),
            Message::ReadIndexReply { term, number, index } => {
                format!("read      {term}, question {number}: see {index}")
            }
            _ => replication(message),
        }
    }

    fn request(request: &Request<T>) -> String {
        let id = request.id();
        match request {
            Request::Propose { .. } => format!("{id}: propose a command"),
            Request::Read { .. } => format!("{id}: read"),
            Request::Snapshot { index, .. } => format!("{id}: store a snapshot at {index}"),
            Request::Change { members, .. } => format!("{id}: change the members to {members}"),
            Request::Transfer { to: None, .. } => format!("{id}: hand over the leadership"),
            Request::Transfer { to: Some(to), .. } => format!("{id}: hand the leadership to {to}"),
        }
    }

    fn event(event: &Event<T>) -> Option<String> {
        Some(match event {
            Event::Committed(batch) if batch.first() == batch.last() => {
                format!("commits {}", batch.first())
            }
            Event::Committed(batch) => format!("commits {}..{}", batch.first(), batch.last()),
            Event::Proposed { id, outcome } => match outcome {
                Outcome::Committed { index: Index(index), .. } => {
                    format!("answers {id}: committed at {index}")
                }
                Outcome::Lost { term } => format!("answers {id}: lost to {term}"),
                Outcome::Unknown { .. } => format!("answers {id}: unknown"),
            },
            Event::Readable { id, index } => format!("answers {id}: readable at {index}"),
            Event::Refused { request, refusal, .. } => {
                format!("refuses {}: {refusal}", request.id())
            }
            Event::Restore { position, is_last: true, .. } => {
                format!("restores the snapshot at {position}")
            }
            Event::Snapshotted { id } => format!("answers {id}: stored"),
            Event::Transferred { id } => format!("answers {id}: handed over"),
            Event::Members { members, .. } => format!("has the members {members}"),
            Event::Leader { .. } | Event::Restore { .. } => return None,
        })
    }

    fn summary(&self) -> Summary {
        let (role, rank) = match self.role() {
            Role::Follower => ("a follower", 0),
            Role::PreCandidate => ("a pre-candidate", 1),
            Role::Candidate => ("a candidate", 2),
            Role::Leader => ("the leader", Summary::LEADS),
        };

        let snapshot = self.snapshot().map(|it| format!("snapshot {}  ", it.position()));
        let snapshot = snapshot.unwrap_or_default();
        let rest = format!("commit {}  {snapshot}log {}", self.commit_index(), terms(self.log()));

        Summary {
            role: role.into(),
            rank,
            round: self.term().to_string(),
            rest: rest.trim_end().into(),
            news: String::new(),
        }
    }
}

/// Describes the messages that carry entries, and their responses.
fn replication<T>(message: &Message<T>) -> String {
    let is_loan = message.is_loan();
    match message {
        Message::AppendReply { verdict: AppendResult::Conflict { hint, .. }, .. } if is_loan => {
            format!("asks for the log after {hint}")
        }
        Message::Append { term, previous, entries, .. } if is_loan => {
            format!("lends     {term}, after {previous}{}", ranges(entries))
        }
        Message::Append { term, previous, entries, commit, round } => {
            let kind = if entries.is_empty() { "heartbeat" } else { "append   " };
            let entries = ranges(entries);
            format!(
                "{kind} {term}, after {previous}{entries}, commit {commit}{}",
                round_suffix(*round)
            )
        }
        Message::AppendReply { term, round, verdict } => {
            let text = match verdict {
                AppendResult::Matched { index } => format!("matched   {term}, up to {index}"),
                AppendResult::Conflict { previous, hint } => {
                    format!("conflict  {term}, at {previous}, try {hint}")
                }
            };
            text + &round_suffix(*round)
        }
        Message::AppendMembers { term, previous, entry, members, commit, .. } => {
            let entry = entry.0;
            format!("members   {term}, after {previous}, @{entry}: {members}, commit {commit}")
        }
        Message::InstallSnapshot { term, snapshot, previous, commands, is_last, .. } => {
            let position = snapshot.position;
            let end = if *is_last { ", the last" } else { "" };
            if let Some(Offset { parts, .. }) = Offset::decode(*previous) {
                let count = commands.len();
                return format!("snapshot  {term}, at {position}, {count} after part {parts}{end}");
            }

            let from = previous.next();
            let to = previous.plus(commands.len() as u64);
            format!("snapshot  {term}, at {position}, commands {from}..{to}{end}")
        }
        Message::SnapshotReply { term, position, held, .. } => match Offset::decode(*held) {
            Some(Offset { parts, .. }) => format!("holds     {term}, at {position}, {parts} parts"),
            None => format!("holds     {term}, at {position}, {held} commands"),
        },
        _ => String::new(),
    }
}

/// The index range of each batch, preceded by a comma.
fn ranges<T>(entries: &Entries<T>) -> String {
    let mut text = String::new();
    for batch in entries.batches() {
        let first = batch.first();
        let last = batch.last();
        let term = batch.term().0;
        let _ = if first == last {
            write!(text, ", {first}@{term}")
        } else {
            write!(text, ", {first}..{last}@{term}")
        };
    }
    text
}

fn round_suffix(round: u64) -> String {
    if round == 0 { String::new() } else { format!(", round {round}") }
}

/// The terms of the entries in the log.
fn terms<T>(log: &Log<T>) -> String {
    let base = log.base().index.0;
    let last = log.last().index.0;
    let from = base.max(last.saturating_sub(ENTRIES_SHOWN));

    let mut text = String::from(if from > base { "…" } else { "" });
    for index in from.saturating_add(1)..=last {
        let term = log.term_at(Index(index)).unwrap_or_default();
        let space = if text.is_empty() { "" } else { " " };
        let _ = write!(text, "{space}{}", term.0);
    }
    text
}

/// Displays the role in lower case.
impl core::fmt::Display for Role {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.pad(match self {
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        })
    }
}

impl core::fmt::Display for Members {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let names = |system: &QuorumSystem<NodeId>| joined(system.members());
        if let Some(outgoing) = self.outgoing() {
            write!(f, "{} and ", names(outgoing))?;
        }
        f.write_str(&names(self.voters()))?;
        match self.learners() {
            [] => Ok(()),
            learners => write!(f, ", learning: {}", joined(learners.iter())),
        }
    }
}

fn joined<'a>(ids: impl Iterator<Item = &'a NodeId>) -> String {
    let names: Vec<String> = ids.map(|id| id.0.to_string()).collect();
    names.join(" ")
}
