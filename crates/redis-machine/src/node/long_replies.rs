//! Oversized replies: the leader stores a reply that does not fit into one message, and the
//! forwarding node fetches it in parts. Servers also do that with the reply to a log entry above
//! 2 MiB, which would keep heartbeats off the link for too long.
//!
//! | step | message |
//! |---|---|
//! | the reply is too long | an error that contains the reply's name: `(PART name)` |
//! | the forwarding node requests a part | `PART name offset` |
//! | the leader responds | `$` and the next bytes, or an error if it has dropped the reply |
//!
//! A `Node` without the server fetches parts only for blocking requests, and otherwise reports the
//! error.

use std::collections::VecDeque;
use std::time::Duration;

use transport::{Bytes, Time};

use crate::Calls;

/// The largest reply that is forwarded whole: the message limit of 16 MiB, minus overhead.
pub(super) const FORWARDED_BYTES_MAX: usize = (16 << 20) - 1_024;
/// The same between servers, for a reply that the forwarding node cannot compute itself.
pub(super) const SERVER_FORWARDED_BYTES_MAX: usize = 2 << 20;
/// The size of a part. It is limited because other messages queue behind it.
const PART_BYTES: usize = 1 << 20;
/// Older replies are dropped when the total size exceeds this limit. The latest is always kept.
const KEPT_BYTES_MAX: usize = 1 << 30;
/// The same for the replies that would fit into a message: 256 MiB of values, and their framing.
const KEPT_SHORTER_BYTES_MAX: usize = 257 << 20;
/// How long an unfetched reply is kept, not counting long steps of either node.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// The prefix of the error that replaces an oversized reply. The command was executed.
const LONG_REPLY: &str = "-ERR the command was executed, but its reply has ";

/// The replies that a leader keeps.
#[derive(Clone, Debug, Default)]
pub(super) struct LongReplies {
    kept: VecDeque<StoredReply>,
    /// A counter, and the wall clock at the node's start. Together they name a reply.
    count: u64,
    started_at: Time,
    /// The time of the last step.
    now: Time,
}

#[derive(Clone, Debug)]
struct StoredReply {
    /// Unique across nodes and restarts.
    name: String,
    reply: Bytes,
    last_access: Time,
}

impl LongReplies {
    /// Drops the replies whose fetch has timed out, whether or not the node still leads.
    /// `started_at` is the wall clock at startup, and is passed only in the first step.
    pub(super) fn advance(&mut self, started_at: Option<Time>, now: Time, step_limit: Duration) {
        self.started_at = started_at.unwrap_or(self.started_at);
        self.now = now;
        if !self.kept.is_empty() {
            self.kept.retain(|kept| now < kept.last_access + FETCH_TIMEOUT + 2 * step_limit);
        }
    }

    /// Returns the reply if it has at most `bytes_max`. Otherwise stores it and returns `count` errors,
    /// one per expected reply, which a node that cannot fetch parts sends to its client.
    pub(super) fn pass_on(
        &mut self,
        reply: Bytes,
        bytes_max: usize,
        node: u32,
        count: impl FnOnce() -> usize,
    ) -> Bytes {
        if reply.len() <= bytes_max {
            return reply;
        }

        self.count += 1;
        let (len, started_at) = (reply.len(), self.started_at.as_nanos());
        let name = format!("{node}-{started_at}-{}", self.count);
        let error = format!(
            "{LONG_REPLY}{len} bytes (PART {name}), and members pass on {bytes_max}: ask the leader\r\n"
        );
        self.kept.push_back(StoredReply { name, reply, last_access: self.now });
        self.drop_oldest(KEPT_SHORTER_BYTES_MAX, |len| len <= FORWARDED_BYTES_MAX);
        self.drop_oldest(KEPT_BYTES_MAX, |_| true);

        error.repeat(count()).as_str().into()
    }

    /// Drops the oldest of the replies whose size is `selected`, until they have at most `bytes_max`
    /// in total. The latest reply stays.
    fn drop_oldest(&mut self, bytes_max: usize, selected: impl Fn(usize) -> bool) {
        let sizes = self.kept.iter().map(|kept| kept.reply.len());
        let mut total: usize = sizes.filter(|&len| selected(len)).sum();
        let mut later = self.kept.len();
        self.kept.retain(|StoredReply { reply, .. }| {
            later -= 1;
            let is_dropped = total > bytes_max && later > 0 && selected(reply.len());
            if is_dropped {
                total -= reply.len();
            }
            !is_dropped
        });
    }

    /// Returns the response to `PART`.
    pub(super) fn part(&mut self, calls: &Calls) -> Bytes {
        let call = calls.iter().next().unwrap_or_default();
        let argument = |at: usize| std::str::from_utf8(call.get(at)?).ok();
        let (name, offset) = (argument(1), argument(2).and_then(|offset| offset.parse().ok()));
        let known = self.kept.iter().position(|kept| Some(&*kept.name) == name);
        let found = known.and_then(|at| {
            let kept = &mut self.kept[at];
            kept.last_access = self.now;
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

/// An oversized reply that the forwarding node is fetching in parts.
#[derive(Debug)]
pub(crate) struct LongReply {
    /// The error that replaces the reply if it cannot be fetched.
    error: String,
    name: String,
    len: usize,
    bytes: Vec<u8>,
}

impl LongReply {
    /// Parses the error that announces an oversized reply. Returns `None` for any other replies.
    pub(crate) fn announced(replies: &[u8]) -> Option<Self> {
        let text = replies.strip_prefix(LONG_REPLY.as_bytes())?;
        let end = text.iter().position(|&byte| byte == b'\r')?;
        let text = std::str::from_utf8(&text[..end]).ok()?;
        let len = text.split(' ').next()?.parse().ok()?;
        let (name, hint) = text.split_once("(PART ")?.1.split_once(')')?;
        let error = format!("{}{len} bytes{hint}", &LONG_REPLY[1..]);
        Some(Self { error, name: name.to_owned(), len, bytes: Vec::new() })
    }

    /// The request for the next part.
    pub(crate) fn next_request(&self) -> Calls {
        let offset = self.bytes.len().to_string();
        Calls::new([&["PART", &self.name, &offset][..]])
    }

    /// Appends the next part. Returns `false` if the leader does not have it.
    pub(crate) fn add(&mut self, part: &[u8]) -> bool {
        let part = part.strip_prefix(b"$").filter(|part| !part.is_empty());
        let Some(part) = part.filter(|part| part.len() <= self.len - self.bytes.len()) else {
            return false;
        };
        self.bytes.extend_from_slice(part);
        true
    }

    /// Whether all parts have arrived.
    pub(crate) const fn is_complete(&self) -> bool {
        self.bytes.len() == self.len
    }

    /// The bytes received so far.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The error for a client whose reply cannot be fetched. The caller appends the leader's
    /// address.
    pub(crate) fn error(&self) -> &str {
        &self.error
    }
}

#[cfg(test)]
mod tests {
    use transport::environment::Seeded;
    use transport::{Context, Effects, Input, NodeId, Process, Recover};

    use super::*;
    use crate::{Node, NodeConfig};

    fn reply(len: usize) -> Bytes {
        let bytes: Vec<u8> = (0..len).map(|at| (at / 1_000) as u8).collect();
        bytes.into()
    }

    fn fetch(leader: &mut LongReplies, announced: &[u8]) -> Option<Vec<u8>> {
        let mut long = LongReply::announced(announced).unwrap();
        while !long.is_complete() {
            let part = leader.part(&long.next_request());
            if !long.add(&part) {
                return None;
            }
        }
        Some(long.bytes)
    }

    #[test]
    fn oversized_reply_is_fetched_in_parts() {
        let mut leader = LongReplies::default();
        let short = reply(FORWARDED_BYTES_MAX);
        assert_eq!(
            leader.pass_on(short.clone(), FORWARDED_BYTES_MAX, 1, || 1).as_ptr(),
            short.as_ptr()
        );

        let long = [reply(FORWARDED_BYTES_MAX + 1), reply(20 * PART_BYTES)];
        let announced =
            long.clone().map(|reply| leader.pass_on(reply, FORWARDED_BYTES_MAX, 1, || 3));
        for (reply, announced) in long.iter().zip(&announced).rev() {
            assert!(announced.len() < FORWARDED_BYTES_MAX);
            assert_eq!(fetch(&mut leader, announced).as_deref(), Some(&**reply));
        }
        assert!(leader.kept.is_empty(), "fetched replies must be freed");
        assert_eq!(fetch(&mut leader, &announced[0]), None);
    }

    #[test]
    fn stored_replies_are_limited_by_age_and_size() {
        let mut leader = LongReplies::default();
        let announced =
            leader.pass_on(reply(FORWARDED_BYTES_MAX + 1), FORWARDED_BYTES_MAX, 1, || 1);
        leader.advance(None, Time::from_millis(11_999), Duration::from_secs(1));
        assert_eq!(leader.kept.len(), 1);
        leader.advance(None, Time::from_millis(12_000), Duration::from_secs(1));
        assert_eq!(fetch(&mut leader, &announced), None);

        // The clones share one allocation.
        let long = reply(FORWARDED_BYTES_MAX + 1);
        (0..100).for_each(|_| drop(leader.pass_on(long.clone(), FORWARDED_BYTES_MAX, 1, || 1)));
        assert_eq!(leader.kept.len(), KEPT_BYTES_MAX / long.len());

        let mut leader = LongReplies::default();
        let shorter = reply(4 << 20);
        for _ in 0..100 {
            leader.pass_on(shorter.clone(), SERVER_FORWARDED_BYTES_MAX, 1, || 1);
        }
        assert_eq!(leader.kept.len(), 64);
    }

    #[test]
    fn unfetched_reply_expires_on_idle_node() {
        let raft = raft_core::Config::new(NodeId(1), [NodeId(1)]).unwrap();
        let mut node = Node::recover(&NodeConfig::new(raft), vec![]).unwrap();
        node.routed.machine().long.borrow_mut().pass_on(
            reply(FORWARDED_BYTES_MAX + 1),
            FORWARDED_BYTES_MAX,
            1,
            || 1,
        );
        for (now_ms, kept) in [(9_999, 1), (10_000, 0)] {
            let (mut choices, mut effects) = (Seeded::new(1), Effects::new());
            let now = Time::from_millis(now_ms);
            node.step(Input::Wake, &mut Context::new(now, now, &mut choices, &mut effects));
            assert_eq!(node.routed.machine().long.borrow().kept.len(), kept);
        }
    }

    #[cfg(feature = "server")]
    #[test]
    fn long_element_returns_after_its_client_has_left() {
        use crate::{Event, Request};
        use transport::RequestId;

        let ids @ [leader, follower] = [NodeId(1), NodeId(2)];
        let config =
            |id| NodeConfig::new(raft_core::Config::new(id, ids).unwrap()).fetching_parts();
        let mut cluster = transport::cluster::Cluster::<Node>::new(ids, config).start().unwrap();
        cluster.wake(leader).unwrap();
        cluster.run(Duration::from_secs(2)).unwrap();
        let mut call = |node, request: Request| {
            let id = request.id;
            cluster.request(node, request).unwrap();
            cluster.run(Duration::from_millis(100)).unwrap();
            cluster.take_events(node).into_iter().find_map(|event| match event {
                Event::Done { id: done, replies } if done == id => Some(replies),
                _ => None,
            })
        };
        let write = |words: &[&str]| Request {
            id: RequestId(1),
            calls: Calls::new([words]),
            is_read: false,
        };

        let job = "x".repeat(3 << 20);
        call(leader, write(&["RPUSH", "jobs", &job]));
        let pop = Calls::new([&["BLPOP", "jobs", "0"][..]]);
        let popped = call(follower, Request::blocking(RequestId(2), &pop, None)).unwrap();
        assert!(popped.ends_with(format!("\n{job}\r\n").as_bytes()));

        call(follower, Request::abandon(RequestId(2)));
        assert_eq!(call(leader, write(&["LLEN", "jobs"])), Some(":1\r\n".into()));

        let announced = call(follower, write(&["LPOP", "jobs"])).unwrap();
        assert!(LongReply::announced(&announced).is_some(), "a server fetches this in parts");
    }

    #[test]
    fn error_omits_name_of_reply() {
        let mut leader = LongReplies::default();
        let announced =
            leader.pass_on(reply(FORWARDED_BYTES_MAX + 1), FORWARDED_BYTES_MAX, 1, || 1);
        let error = LongReply::announced(&announced).unwrap().error;
        assert!(error.ends_with(" bytes, and members pass on 16776192: ask the leader"), "{error}");
        assert!(LongReply::announced(b"-ERR another error\r\n").is_none());
    }
}
