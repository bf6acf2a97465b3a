//! Handling of the node's events: responses, Pub/Sub messages, and leader and membership changes.

use std::time::Instant;

use redis_commands::internal::first_len;
use transport::{FinalEvent, NodeId};

use super::{EventLoop, LEADERLESS_MAX, Phase};
use crate::node::ANNOUNCEMENT;
use crate::node::relay::RELAY;
use crate::server::channels;
use crate::server::commands::sentinel;
use crate::server::connection::{Activity, Addition, Next, Part, Pending, Stage};
use crate::server::counters::{Failure, TIMED_OUT, TIMED_OUT_UNKNOWN};
use crate::server::output_limit::SOFT_BYTES_MAX;
use crate::server::retries::starts_with_loading;
use crate::server::subscribers;
use crate::server::subscriptions::Kind;
use crate::server::warning::Warning;
use crate::{Event, Publication, Refusal};

impl EventLoop {
    /// Handles an event of the node. Returns the slot of the connection whose request it completes,
    /// if any.
    pub(super) fn dispatch_event(&mut self, event: Event) -> Option<usize> {
        if event.ends() == Some(subscribers::REPORT) {
            self.end_report();
            return None;
        }

        let has_timed_out = matches!(event, Event::Refused { refusal: Refusal::TimedOut, .. });
        let (id, outcome) = match event {
            Event::Done { id: ANNOUNCEMENT, .. } => {
                self.shared.liveness.count_round(Instant::now());
                return None;
            }
            Event::Done { id: RELAY, .. } => return None,
            Event::Relayed { node, calls } => return self.on_relayed(node, &calls),
            Event::Done { id, replies } => (id, Ok(replies)),
            Event::Refused { id, refusal: Refusal::NoLeader } => (id, Err(Failure::NoLeader)),
            Event::Refused { id, refusal: Refusal::Overloaded | Refusal::TimedOut } => {
                (id, Err(Failure::Overloaded))
            }
            Event::Refused { id, refusal: Refusal::TooLarge } => (id, Err(Failure::TooLarge)),
            Event::Refused { id, refusal: Refusal::Diverged } => (id, Err(Failure::Diverged)),
            Event::Unknown { id } => (id, Err(Failure::Unknown)),
            Event::Leader { leader } => {
                self.on_leader_change(leader);
                return None;
            }
            Event::Members { ids, joined } => {
                self.shared.update_members(&ids, joined);
                return None;
            }
            Event::Published(publications) => {
                publications.iter().for_each(|publication| self.deliver(publication));
                return None;
            }
            Event::Address(endpoint) => {
                self.shared.on_address(endpoint);
                return None;
            }
            Event::ScriptCalls(calls) => {
                self.shared.monitor.show_script_calls(&calls);
                return None;
            }
            // Already applied on the node's thread.
            Event::Subscribers { .. } => return None,
            Event::Missed => {
                self.close_subscribers();
                return None;
            }
            Event::Ready { .. } => return None,
        };

        let slot = self.slot_of(id.0)?;
        match outcome {
            Ok(replies) => self.write_response(slot, &replies),
            Err(Failure::NoLeader) if self.phase == Phase::Rejecting => {
                self.refuse(slot, Failure::Stopping, None);
            }
            Err(Failure::NoLeader) => {
                let text = format!("{}{}", Failure::NoLeader.text(), self.shared.missing());
                self.refuse(slot, Failure::NoLeader, Some(&text));
            }
            Err(Failure::Unknown) if self.has_kept_leader(slot) => {
                self.refuse(slot, Failure::Unknown, Some(TIMED_OUT_UNKNOWN));
            }
            Err(failure) => self.refuse(slot, failure, has_timed_out.then_some(TIMED_OUT)),
        }
        Some(slot)
    }

    /// Whether this node has had the same leader since the command of a connection began.
    fn has_kept_leader(&self, slot: usize) -> bool {
        let began = self.connections[slot].as_ref().map(|connection| connection.activity.last);
        self.shared.leader.is_some() && self.leader_changed_at < began
    }

    /// Writes the replies to a request that the node has executed.
    pub(super) fn write_response(&mut self, slot: usize, replies: &[u8]) {
        let Some(Some(connection)) = self.connections.get_mut(slot) else {
            return;
        };
        let Stage::Waiting(pending) = std::mem::replace(&mut connection.stage, Stage::Ready) else {
            return;
        };

        let begin = connection.output.len();
        let submitted = connection.submitted.take();
        let (pending, replies) = connection.postpone(pending, submitted.as_ref(), replies);
        let extent = connection.end_request(&mut self.scratch, self.phase != Phase::Serving);
        // During a load, `PUBLISH` is the write that can precede an error, and it has an addition.
        let may_be_loading = starts_with_loading(replies)
            || matches!(&pending, Pending::Calls(_, additions) if !additions.is_empty())
                && replies.contains(&b'-');
        if !matches!(pending, Pending::Pop(_)) {
            let Activity { command, last, .. } = connection.activity;
            let time = last.elapsed();
            self.shared.command_stats.end(command, time, replies, pending.replies());
            let submitted = submitted.as_ref().filter(|_| self.shared.slow.wants(time));
            if let Some(call) = submitted.and_then(|submitted| submitted.iter().last()) {
                self.shared.slow.record(&call, time, connection);
            }
        }

        match pending {
            Pending::Calls(_, additions) if additions.is_empty() => {
                connection.output.extend_from_slice(replies);
            }
            Pending::Calls(len, additions) => self.complete(slot, replies, len, additions),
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
                self.complete(slot, &replies[head..], len, additions);
            }
            Pending::Watch(_) if replies.starts_with(b"-") => {
                connection.output.extend_from_slice(replies);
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
                        self.shared.update_interest();
                    }
                    None => connection.output.extend_from_slice(replies),
                }
            }
            Pending::Pop(pop) => Self::popped(connection, pop, replies),
        }

        if let Some(Some(connection)) = self.connections.get_mut(slot) {
            if may_be_loading {
                connection.mark_loading(begin, extent);
            }
            connection.suppress_reply(begin);
        }
    }

    /// Writes the state machine's replies, merged with the local additions.
    fn complete(&mut self, slot: usize, mut replies: &[u8], len: usize, additions: Vec<Addition>) {
        let mut additions = additions.into_iter().peekable();
        for index in 0..len {
            let addition = additions.next_if(|addition| addition.index == index);
            if let Some(Addition { part: Part::Call(call), .. }) = &addition {
                let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                self.execute_queued(slot, &call);
                continue;
            }

            let reply;
            (reply, replies) = replies.split_at(first_len(replies).unwrap_or(replies.len()));
            let Some(Some(connection)) = self.connections.get_mut(slot) else {
                return;
            };
            match addition {
                Some(Addition { part: Part::Receivers(count), .. }) if reply.starts_with(b":") => {
                    connection.replies().integer(count);
                }
                Some(Addition { part: Part::Config(call), .. }) if reply.starts_with(b"+") => {
                    let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                    self.shared.finish_config(&call, reply, &mut connection.replies());
                }
                _ => connection.output.extend_from_slice(reply),
            }
        }
    }

    /// Executes a connection command that was queued in a transaction.
    fn execute_queued(&mut self, slot: usize, call: &[&[u8]]) {
        let Some(Some(connection)) = self.connections.get_mut(slot) else {
            return;
        };
        if let Some((kind, true)) = Kind::of(&call[0].to_ascii_uppercase()) {
            // The subscription covers all entries that the node has not applied yet.
            let entry = self.shared.runtime.inspect(|node| node.machine().applied().0);
            let names = channels::names(call);
            self.shared.channels.subscribe(kind, &names, entry.unwrap_or(0), connection);
            return self.shared.update_interest();
        }

        if let Some(Next::Introspect(call)) = self.shared.execute_locally(call, connection) {
            let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
            self.introspect(slot, &call);
        }
    }

    /// Handles a change or loss of the leader.
    fn on_leader_change(&mut self, leader: Option<NodeId>) {
        self.shared.leader = leader;
        self.leader_changed_at = Some(Instant::now());
        let cut_off_at = self.cut_off_at.unwrap_or_else(|| Instant::now() + LEADERLESS_MAX);
        self.cut_off_at = leader.is_none().then_some(cut_off_at);

        // Publish `+switch-master` only once there is a new leader.
        let Some(new) = self.shared.leader_member() else { return };
        let old = self.shared.last_leader.replace(new);
        let (old, new) = (
            old.map(|old| self.shared.advertised_address(&old)),
            self.shared.advertised_address(&new),
        );
        if let Some(old) = old.filter(|old| *old != new) {
            self.deliver(&sentinel::switched(old, new));
        }
    }

    /// Writes a message to its subscribers. A client that does not read is disconnected, so that it
    /// cannot delay the others.
    fn deliver(&mut self, publication: &Publication) {
        for (id, kind, name) in self.shared.channels.deliver(publication) {
            let Some(slot) = self.slot_of(id) else { continue };
            let Some(connection) = &mut self.connections[slot] else { continue };
            channels::write(kind, &name, publication, &mut connection.replies());
            if connection.unread_len() > SOFT_BYTES_MAX {
                // Flush before enforcing the limit. Stop waiting for peers to acknowledge the
                // subscriber counts, so that an unresponsive peer cannot cause a disconnect.
                connection.awaits_report = false;
                let _ = connection.write();
                self.limit_subscriber(slot, Instant::now());
            }
            self.woken.push(slot);
        }
    }

    /// Disconnects a subscriber that has exceeded its output limit, or schedules the next check.
    fn limit_subscriber(&mut self, slot: usize, now: Instant) {
        let Some(connection) = &mut self.connections[slot] else { return };
        let unread_bytes = connection.unread_len();
        let Some(due) = connection.output_limit.exceeded_at(unread_bytes, now) else { return };

        if now < due {
            self.subscribers_due = Some(self.subscribers_due.map_or(due, |other| other.min(due)));
        } else if !matches!(connection.stage, Stage::Lost) {
            connection.stage = Stage::Lost;
            let client = connection.peer_address().ok();
            self.shared.mailbox.warn(Warning::Subscriber { client });
            self.woken.push(slot);
        }
    }

    /// Checks the subscribers above the soft limit, which may receive no further message.
    pub(super) fn limit_subscribers(&mut self, now: Instant) {
        for slot in 0..self.connections.len() {
            if self.connections[slot].as_ref().is_some_and(|it| it.output_limit.is_running()) {
                self.limit_subscriber(slot, now);
            }
        }
    }

    /// Disconnects all subscribers, because this node misses messages: it has installed a snapshot,
    /// or is cut off from the cluster.
    pub(super) fn close_subscribers(&mut self) {
        for (slot, connection) in self.connections.iter_mut().enumerate() {
            if let Some(connection) = connection
                && !connection.subscriptions.is_empty()
            {
                connection.stage = Stage::Lost;
                self.woken.push(slot);
            }
        }
    }
}
