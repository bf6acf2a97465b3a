//! Handling of the node's events: responses, Pub/Sub messages, and leader and membership changes.

use std::time::Instant;

use redis_commands::internal::{NOT_BEGUN, first_len};
use transport::{Ends, NodeId};

use super::long_replies::Answer;
use super::{EventLoop, LEADERLESS_MAX};
use crate::node::ANNOUNCEMENT;
use crate::node::relay::RELAY;
use crate::server::channels;
use crate::server::commands::sentinel;
use crate::server::connection::{Activity, Addition, Next, Part, Pending, Stage};
use crate::server::counters::Failure;
use crate::server::subscribers;
use crate::server::subscriptions::Kind;
use crate::server::warning::Warning;
use crate::{Event, News, Refusal};

/// What a leader of an earlier build answers to a command that it does not know.
const EARLY_REPLIES: [&[u8]; 2] =
    [b"-ERR not a command of the log\r\n", b"-ERR not a command that reads\r\n"];

/// A subscriber that has not read so many bytes loses its connection.
const SUBSCRIBER_BYTES_MAX: usize = 8 << 20;

impl EventLoop {
    /// Gives an answer to its connection, and returns the place of that.
    pub(super) fn settle(&mut self, event: Event) -> Option<usize> {
        if event.ends() == Some(subscribers::REPORT) {
            self.end_report();
            return None;
        }
        let (id, outcome) = match event {
            Event::Done { id: ANNOUNCEMENT, .. } => {
                self.shared.liveness.count_round(Instant::now());
                return None;
            }
            Event::Done { id: RELAY, .. } => return None,
            Event::Relayed { node, calls } => return self.hear_relayed(node, &calls),
            Event::Done { id, replies } => (id, Ok(replies)),
            Event::Refused { id, refusal: Refusal::NoLeader } => (id, Err(Failure::NoLeader)),
            Event::Refused { id, refusal: Refusal::Overloaded } => (id, Err(Failure::Overloaded)),
            Event::Refused { id, refusal: Refusal::TooLarge } => (id, Err(Failure::TooLarge)),
            Event::Refused { id, refusal: Refusal::Diverged } => (id, Err(Failure::Diverged)),
            Event::Unknown { id } => (id, Err(Failure::Unknown)),
            Event::Leader { leader } => {
                self.follow(leader);
                return None;
            }
            Event::Members { ids, joined } => {
                self.shared.renew_members(&ids, joined);
                return None;
            }
            Event::News(news) => {
                news.iter().for_each(|news| self.deliver(news));
                return None;
            }
            Event::Address(member) => {
                self.shared.hear_address(member.into());
                return None;
            }
            Event::NamedAddress(endpoint) => {
                self.shared.hear_address(endpoint);
                return None;
            }
            Event::LoggedNames(named) => {
                named.into_iter().for_each(|endpoint| self.shared.addresses.log(endpoint));
                return None;
            }
            Event::ScriptCalls(calls) => {
                self.shared.monitor.show_script_calls(&calls);
                return None;
            }
            // The node's thread has applied it.
            Event::Subscribers { .. } => return None,
            Event::Missed => {
                self.close_subscribers();
                return None;
            }
            Event::Ready { .. } => return None,
        };
        let place = self.place(id.0);
        let answer = self.parts.hear(id.0, outcome, place.is_some(), &self.shared.runtime);
        let at = place?;
        let outcome = match answer {
            Answer::Given(outcome) => outcome,
            Answer::Later => return None,
            Answer::Whole(long) => {
                self.answer(at, long.bytes());
                return Some(at);
            }
            Answer::OutOfReach(long) => {
                // The leader does not know where its clients connect.
                let text = format!("{}{}", long.error(), self.shared.leader_address());
                self.end_with(at, &text);
                return Some(at);
            }
        };
        match outcome {
            // The leader is of an earlier build.
            Ok(replies) if EARLY_REPLIES.contains(&&replies[..]) && !self.is_config(at) => {
                self.end_with(at, NOT_BEGUN);
            }
            Ok(replies) => self.answer(at, &replies),
            Err(Failure::NoLeader) => {
                let text = format!("{}{}", Failure::NoLeader.text(), self.shared.missing());
                self.refuse(at, Failure::NoLeader, Some(&text));
            }
            Err(failure) => self.refuse(at, failure, None),
        }
        Some(at)
    }

    /// Whether a connection waits for `CONFIG`, which has a reply under any cluster version.
    fn is_config(&self, at: usize) -> bool {
        let stage = self.connections[at].as_ref().map(|connection| &connection.stage);
        matches!(stage, Some(Stage::Waiting(Pending::Calls(_, additions)))
            if matches!(additions[..], [Addition { part: Part::Config(_), .. }]))
    }

    /// The node has executed what was asked.
    pub(super) fn answer(&mut self, at: usize, replies: &[u8]) {
        let Some(Some(connection)) = self.connections.get_mut(at) else {
            return;
        };
        let Stage::Waiting(question) = std::mem::replace(&mut connection.stage, Stage::Ready)
        else {
            return;
        };
        let begin = connection.output.len();
        let asked = connection.asked.take();
        let (question, replies) = connection.postpone(question, asked.as_ref(), replies);
        if !matches!(question, Pending::Pop(_)) {
            let Activity { command, last, .. } = connection.activity;
            let time = last.elapsed();
            self.shared.command_stats.end(command, time, replies, question.replies());
            let asked = asked.as_ref().filter(|_| self.shared.slow.wants(time));
            if let Some(call) = asked.and_then(|asked| asked.iter().last()) {
                self.shared.slow.note(&call, time, connection);
            }
        }
        match question {
            Pending::Calls(_, additions) if additions.is_empty() => {
                connection.output.extend_from_slice(replies);
            }
            Pending::Calls(len, additions) => self.complete(at, replies, len, additions),
            // A watched key has changed, or nothing was executed for another reason.
            Pending::Exec(_) if !replies.starts_with(b"*") || replies.starts_with(b"*-1") => {
                connection.output.extend_from_slice(replies);
            }
            Pending::Exec(additions) => {
                let own = additions.iter().filter(|it| matches!(it.part, Part::Call(_))).count();
                let head = replies.iter().position(|&byte| byte == b'\n').map_or(0, |end| end + 1);
                let len = std::str::from_utf8(&replies[1..head]).unwrap_or_default();
                let len = len.trim_end().parse().unwrap_or(0) + own;
                connection.replies().array(len);
                self.complete(at, &replies[head..], len, additions);
            }
            Pending::Watch(keys) => {
                let text = String::from_utf8_lossy(replies);
                let revisions = text.split("\r\n").skip(1).map(|line| {
                    let digits = line.trim_start_matches(':');
                    digits.parse().unwrap_or_default()
                });
                connection.watched.extend(keys.into_iter().zip(revisions));
                connection.replies().ok();
            }
            Pending::Subscribe(kind, names) => {
                let entry = replies
                    .strip_prefix(b":")
                    .and_then(|digits| std::str::from_utf8(digits).ok()?.trim_end().parse().ok());
                match entry {
                    Some(entry) => {
                        self.shared.channels.subscribe(kind, &names, entry, connection);
                        self.shared.tell_interest();
                    }
                    None => connection.output.extend_from_slice(replies),
                }
            }
            Pending::Pop(pop) => Self::popped(connection, pop, replies),
        }
        if let Some(Some(connection)) = self.connections.get_mut(at) {
            connection.suppress_reply(begin);
        }
    }

    /// Writes replies of the log together with those that this node adds.
    fn complete(&mut self, at: usize, mut replies: &[u8], len: usize, additions: Vec<Addition>) {
        let mut additions = additions.into_iter().peekable();
        for place in 0..len {
            let addition = additions.next_if(|addition| addition.place == place);
            if let Some(Addition { part: Part::Call(call), .. }) = &addition {
                let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                self.answer_in_place(at, &call);
                continue;
            }
            let reply;
            (reply, replies) = replies.split_at(first_len(replies).unwrap_or(replies.len()));
            let Some(Some(connection)) = self.connections.get_mut(at) else {
                return;
            };
            match addition {
                Some(Addition { part: Part::Receivers(count), .. }) if reply.starts_with(b":") => {
                    connection.replies().integer(count);
                }
                Some(Addition { part: Part::Config(call), .. }) => {
                    let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                    self.shared.finish_config(&call, reply, &mut connection.replies());
                }
                _ => connection.output.extend_from_slice(reply),
            }
        }
    }

    /// Answers a command of the connection inside a transaction.
    fn answer_in_place(&mut self, at: usize, call: &[&[u8]]) {
        let Some(Some(connection)) = self.connections.get_mut(at) else {
            return;
        };
        if let Some((kind, true)) = Kind::of(&call[0].to_ascii_uppercase()) {
            // The node has not applied the entries that come now, so their messages do.
            let entry = self.shared.runtime.inspect(|node| node.machine().applied().0);
            let names = channels::names(call);
            self.shared.channels.subscribe(kind, &names, entry.unwrap_or(0), connection);
            return self.shared.tell_interest();
        }
        if let Some(Next::Survey(call)) = self.shared.answer_here(call, connection) {
            let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
            self.survey(at, &call);
        }
    }

    /// Another node leads, or none.
    fn follow(&mut self, leader: Option<NodeId>) {
        self.shared.leader = leader;
        let cut_off_at = self.cut_off_at.unwrap_or_else(|| Instant::now() + LEADERLESS_MAX);
        self.cut_off_at = leader.is_none().then_some(cut_off_at);
        // A moment without any is no news for clients that wait for another master.
        let Some(new) = self.shared.leader_member() else { return };
        let old = self.shared.last_leader.replace(new);
        let (old, new) = (old.map(|old| self.shared.shown(&old)), self.shared.shown(&new));
        if let Some(old) = old.filter(|old| *old != new) {
            self.deliver(&sentinel::switched(old, new));
        }
    }

    /// Writes a message to all who listen. A client that does not read loses its connection: others must not wait for it.
    fn deliver(&mut self, news: &News) {
        for (id, kind, name) in self.shared.channels.deliver(news) {
            let Some(at) = self.place(id) else { continue };
            let Some(connection) = &mut self.connections[at] else { continue };
            channels::write(kind, &name, news, &mut connection.replies());
            if connection.unread_len() > SUBSCRIBER_BYTES_MAX {
                // What the socket takes now does not count, and a silent peer is no reason to lose a subscriber.
                connection.awaits_report = false;
                let _ = connection.write();
            }
            if connection.unread_len() > SUBSCRIBER_BYTES_MAX {
                connection.stage = Stage::Lost;
                let client = connection.peer_address().ok();
                self.shared.mailbox.warn(Warning::Subscriber { client });
            }
            self.woken.push(at);
        }
    }

    /// This node misses messages: it has loaded a snapshot in place of entries, or is cut off.
    pub(super) fn close_subscribers(&mut self) {
        for (at, connection) in self.connections.iter_mut().enumerate() {
            if let Some(connection) = connection
                && !connection.subscriptions.is_empty()
            {
                connection.stage = Stage::Lost;
                self.woken.push(at);
            }
        }
    }
}
