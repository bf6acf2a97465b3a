//! Message constructors, for tests that impersonate a peer.

use raft_core::parts::{AppendResult, Entries};
use raft_core::{Batch, Index, Message, Position, Term};

pub(crate) fn append(
    term: u64,
    previous: Position,
    entries: &[Batch<u64>],
    commit: u64,
) -> Message<u64> {
    Message::Append {
        term: Term(term),
        previous,
        entries: Entries::new(entries.iter().cloned()).unwrap(),
        commit: Index(commit),
        round: 0,
    }
}

/// A catch-up response with entries.
pub(crate) fn log_response(term: u64, previous: Position, entries: &[Batch<u64>]) -> Message<u64> {
    let entries = Entries::new(entries.iter().cloned()).unwrap();
    Message::CatchUpReply { term: Term(term), previous, entries }
}

/// A leader's snapshot chunk, as the source of log catch-up would send it.
pub(crate) fn in_catch_up(chunk: Message<u64>) -> Message<u64> {
    let Message::InstallSnapshot { term, snapshot, previous, commands, is_last, .. } = chunk else {
        panic!("expected a chunk, got {chunk:?}");
    };
    Message::CatchUpChunk { term, snapshot, previous, commands, is_last }
}

pub(crate) fn reply(term: u64, round: u64, verdict: AppendResult) -> Message<u64> {
    let term = Term(term);
    Message::AppendReply { term, round, verdict }
}

pub(crate) fn matched(index: u64) -> AppendResult {
    let index = Index(index);
    AppendResult::Matched { index }
}

pub(crate) fn conflict(previous: u64, hint: Position) -> AppendResult {
    let previous = Index(previous);
    AppendResult::Conflict { previous, hint }
}

pub(crate) fn pre_vote(term: u64, last: Position) -> Message<u64> {
    let term = Term(term);
    Message::PreVote { term, last }
}

pub(crate) fn pre_vote_granted(term: u64) -> Message<u64> {
    let (term, granted) = (Term(term), true);
    Message::PreVoteReply { term, granted }
}

pub(crate) fn vote(term: u64, last: Position) -> Message<u64> {
    let term = Term(term);
    Message::Vote { term, last }
}

pub(crate) fn vote_reply(term: u64, granted: bool) -> Message<u64> {
    let term = Term(term);
    Message::VoteReply { term, granted }
}

/// Whether the single response grants the vote or pre-vote.
pub(crate) fn granted(responses: &[Message<u64>]) -> bool {
    match responses {
        [Message::PreVoteReply { granted, .. } | Message::VoteReply { granted, .. }] => *granted,
        other => panic!("expected one vote response, got {other:?}"),
    }
}

/// The verdict of the single `AppendReply`.
pub(crate) fn verdict(responses: &[Message<u64>]) -> AppendResult {
    match responses {
        [Message::AppendReply { verdict, .. }] => *verdict,
        other => panic!("expected one AppendReply, got {other:?}"),
    }
}
