//! Oversized replies: the leader stores a reply that does not fit into one message, and the
//! forwarding node fetches it in parts.
//!
//! | step | message |
//! |---|---|
//! | the reply is too long | an error that contains the reply's name: `(PART name)` |
//! | the forwarding node requests a part | `PART name offset` |
//! | the leader responds | `$` and the next bytes, or an error if it has dropped the reply |
//!
//! A node of an earlier release passes the error on to its client.

use std::collections::VecDeque;
use std::time::Duration;

use transport::{Bytes, Time};

use crate::Calls;

/// A message between nodes has 16 MiB at most, and some bytes besides the reply.
const PASSED_ON_MAX: usize = (16 << 20) - 1_024;
/// So many bytes travel at once: others wait behind them.
const PART_BYTES: usize = 4 << 20;
/// The last reply is kept however long it is; those before it only if all have this size at most.
const KEPT_BYTES_MAX: usize = 1 << 30;
/// How long a reply waits for the node that has asked for it, besides long steps of both nodes.
const PATIENCE: Duration = Duration::from_secs(10);

/// How the error begins that stands for a reply too long for a link. The command was executed.
const LONG_REPLY: &str = "-ERR the command was executed, but its reply has ";

/// The replies that a leader keeps.
#[derive(Clone, Debug, Default)]
pub(super) struct LongReplies {
    kept: VecDeque<Kept>,
    /// A counter, and the wall clock at the node's start. Together they name a reply.
    count: u64,
    life: Time,
    /// The time of the last step.
    now: Time,
}

#[derive(Clone, Debug)]
struct Kept {
    /// Unique across nodes and restarts.
    name: String,
    reply: Bytes,
    asked: Time,
}

impl LongReplies {
    /// Drops the replies that nobody fetches, whether or not the node still leads. `life` is the
    /// wall clock at the node's start, and is given only then.
    pub(super) fn pass(&mut self, life: Option<Time>, now: Time, step_limit: Duration) {
        self.life = life.unwrap_or(self.life);
        self.now = now;
        if !self.kept.is_empty() {
            self.kept.retain(|kept| now < kept.asked + PATIENCE + 2 * step_limit);
        }
    }

    /// The reply itself, or an error in its place. `count`: so many errors are replies for a node that knows no parts.
    pub(super) fn pass_on(
        &mut self,
        reply: Bytes,
        node: u32,
        count: impl FnOnce() -> usize,
    ) -> Bytes {
        if reply.len() <= PASSED_ON_MAX {
            return reply;
        }
        self.count += 1;
        let (len, life) = (reply.len(), self.life.as_nanos());
        let name = format!("{node}-{life}-{}", self.count);
        let error = format!(
            "{LONG_REPLY}{len} bytes (PART {name}), and members pass on {PASSED_ON_MAX}: ask the leader\r\n"
        );
        self.kept.push_back(Kept { name, reply, asked: self.now });
        let mut bytes = 0;
        let mut is_kept = |kept: &Kept| {
            bytes += kept.reply.len();
            bytes <= KEPT_BYTES_MAX
        };
        let kept = self.kept.iter().rev().take_while(|kept| is_kept(kept)).count().max(1);
        self.kept.drain(..self.kept.len() - kept);
        error.repeat(count()).as_str().into()
    }

    /// The answer to `PART`.
    pub(super) fn part(&mut self, calls: &Calls) -> Bytes {
        let call = calls.iter().next().unwrap_or_default();
        let word = |at: usize| std::str::from_utf8(call.get(at)?).ok();
        let (name, offset) = (word(1), word(2).and_then(|offset| offset.parse().ok()));
        let known = self.kept.iter().position(|kept| Some(&*kept.name) == name);
        let found = known.and_then(|at| {
            let kept = &mut self.kept[at];
            kept.asked = self.now;
            let rest = kept.reply.get(offset?..)?;
            let part = &rest[..rest.len().min(PART_BYTES)];
            Some((at, [b"$", part].concat(), part.len() == rest.len()))
        });
        match found {
            Some((at, part, is_last)) => {
                if is_last {
                    self.kept.remove(at);
                }
                part.into()
            }
            None => "-ERR the reply is gone\r\n".into(),
        }
    }
}

/// A reply that comes in parts, at the node that has asked for it.
#[cfg(feature = "server")]
#[derive(Debug)]
pub(crate) struct LongReply {
    /// The error that stands for it.
    error: String,
    name: String,
    len: usize,
    bytes: Vec<u8>,
}

#[cfg(feature = "server")]
impl LongReply {
    /// The reply for which these ones stand, if they do.
    pub(crate) fn announced(replies: &[u8]) -> Option<Self> {
        let text = replies.strip_prefix(LONG_REPLY.as_bytes())?;
        let end = text.iter().position(|&byte| byte == b'\r')?;
        let text = std::str::from_utf8(&text[..end]).ok()?;
        let len = text.split(' ').next()?.parse().ok()?;
        // A leader of an earlier build has no parts.
        let name = text.split_once("(PART ").and_then(|(_, rest)| rest.split_once(')'));
        let (name, hint) = name.unwrap_or(("", text));
        let hint = hint.trim_start_matches(|first: char| first != ',');
        let error = format!("{}{len} bytes{hint}", &LONG_REPLY[1..]);
        Some(Self { error, name: name.to_owned(), len, bytes: Vec::new() })
    }

    /// The question for the next part. `None`: there is none.
    pub(crate) fn question(&self) -> Option<Calls> {
        let offset = self.bytes.len().to_string();
        (!self.name.is_empty()).then(|| Calls::new([&["PART", &self.name, &offset][..]]))
    }

    /// Takes the next part. `false`: the leader does not have it.
    pub(crate) fn add(&mut self, part: &[u8]) -> bool {
        let part = part.strip_prefix(b"$").filter(|part| !part.is_empty());
        let Some(part) = part.filter(|part| part.len() <= self.len - self.bytes.len()) else {
            return false;
        };
        self.bytes.extend_from_slice(part);
        true
    }

    /// Whether all parts have come.
    pub(crate) const fn is_whole(&self) -> bool {
        self.bytes.len() == self.len
    }

    /// The parts that have come.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The error for a client that cannot get its reply: the address of the leader follows.
    pub(crate) fn error(&self) -> &str {
        &self.error
    }
}

#[cfg(all(test, feature = "server"))]
mod tests {
    use transport::{Context, Effects, Input, NodeId, Process, Recover, Seeded};

    use super::*;
    use crate::{Node, NodeConfig};

    fn reply(len: usize) -> Bytes {
        let bytes: Vec<u8> = (0..len).map(|at| (at / 1_000) as u8).collect();
        bytes.into()
    }

    fn fetch(leader: &mut LongReplies, announced: &[u8]) -> Option<Vec<u8>> {
        let mut long = LongReply::announced(announced).unwrap();
        while !long.is_whole() {
            let part = leader.part(&long.question().unwrap());
            if !long.add(&part) {
                return None;
            }
        }
        Some(long.bytes)
    }

    #[test]
    fn a_reply_of_any_length_arrives_in_parts() {
        let mut leader = LongReplies::default();
        let short = reply(PASSED_ON_MAX);
        assert_eq!(leader.pass_on(short.clone(), 1, || 1).as_ptr(), short.as_ptr());
        let long = [reply(PASSED_ON_MAX + 1), reply(5 * PART_BYTES)];
        let announced = long.clone().map(|reply| leader.pass_on(reply, 1, || 3));
        for (reply, announced) in long.iter().zip(&announced).rev() {
            assert!(announced.len() < PASSED_ON_MAX);
            assert_eq!(fetch(&mut leader, announced).as_deref(), Some(&**reply));
        }
        assert!(leader.kept.is_empty(), "a reply that was fetched costs nothing");
        assert_eq!(fetch(&mut leader, &announced[0]), None);
    }

    #[test]
    fn a_leader_forgets_replies_that_nobody_fetches() {
        let mut leader = LongReplies::default();
        let announced = leader.pass_on(reply(PASSED_ON_MAX + 1), 1, || 1);
        leader.pass(None, Time::from_millis(11_999), Duration::from_secs(1));
        assert_eq!(leader.kept.len(), 1);
        leader.pass(None, Time::from_millis(12_000), Duration::from_secs(1));
        assert_eq!(fetch(&mut leader, &announced), None);
        // They share their memory here.
        let long = reply(PASSED_ON_MAX + 1);
        (0..100).for_each(|_| drop(leader.pass_on(long.clone(), 1, || 1)));
        assert_eq!(leader.kept.len(), KEPT_BYTES_MAX / long.len());
    }

    #[test]
    fn a_reply_that_nobody_fetches_goes_without_another_request() {
        let raft = raft_core::Config::new(NodeId(1), [NodeId(1)]).unwrap();
        let mut node = Node::recover(&NodeConfig::new(raft), vec![]).unwrap();
        node.routed.machine().long.borrow_mut().pass_on(reply(PASSED_ON_MAX + 1), 1, || 1);
        for (now_ms, kept) in [(9_999, 1), (10_000, 0)] {
            let (mut choices, mut effects) = (Seeded::new(1), Effects::new());
            let now = Time::from_millis(now_ms);
            node.step(Input::Wake, &mut Context::new(now, now, &mut choices, &mut effects));
            assert_eq!(node.routed.machine().long.borrow().kept.len(), kept);
        }
    }

    #[test]
    fn a_leader_of_an_earlier_build_has_no_parts() {
        let text = "-ERR the command was executed, but its reply has 20 bytes, and members pass on 10: ask the leader";
        let long = LongReply::announced(format!("{text}\r\n{text}\r\n").as_bytes()).unwrap();
        assert!(long.question().is_none());
        assert_eq!(long.error(), &text[1..]);
        let mut leader = LongReplies::default();
        let announced = leader.pass_on(reply(PASSED_ON_MAX + 1), 1, || 1);
        let error = LongReply::announced(&announced).unwrap().error;
        assert!(error.ends_with(" bytes, and members pass on 16776192: ask the leader"), "{error}");
        assert!(LongReply::announced(b"-ERR another error\r\n").is_none());
    }
}
